//! `quorate reload`, and its dry run.

use std::io::{self, ErrorKind, IsTerminal, stdout};
use std::path::{Path, PathBuf};
use std::time::Duration;

use corosync_cfg::{Admin, CsError, Error};
use quorate_codec::cmap::conf::Conf;
use serde_json::{Value, json};

use crate::model::conf::{Checked, File, Takes};
use crate::model::consequences::{Change, Consequences, Edit, Refusal, Report, Verdict, predict};
use crate::model::state::{Map, Observed, Running, SlowPings, Split};
use crate::util::cluster::{Cluster, Target};
use crate::util::consent::{Consent, Judgement, unpredictable, warn};
use crate::util::failure::{Exit, Failure};
use crate::util::output::{done, join, print, wrap};
use crate::util::{explain, log};

const CLUSTER_NAME: &str = "totem.cluster_name";

/// Makes every member reload its own corosync.conf.
///
/// Asks for confirmation unless the reload is known to be harmless, like one that changes the logging, adds
/// a node or makes a small step of the timers. Fails if the local node rejects its file or reports that it
/// could not apply it. Run `quorate doctor` afterwards to compare the members' versions.
///
/// Reload from one node only: simultaneous reloads can crash corosync while any program lists cmap.
///
/// If a node refuses its file, reload the right file at once. Putting it back is not enough: the keys
/// that the refused file lacked can stay deleted from cmap until a reload succeeds.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Prints whether a reload is safe, risky, refused or unknown, and why. Changes nothing. Exits with 1
    /// if corosync would refuse it.
    #[arg(long)]
    dry_run: bool,
    /// With --dry-run, assumes this corosync.conf instead of the one that corosync uses.
    #[arg(long, value_name = "FILE", requires = "dry_run")]
    config: Option<PathBuf>,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    if args.dry_run {
        return Box::pin(dry_run(&cluster, args.config.as_deref(), json)).await;
    }
    Box::pin(reload(&cluster, &args.consent)).await?;
    done(json)
}

async fn reload(cluster: &Cluster, consent: &Consent) -> Result<(), Failure> {
    let admin = Admin::connect(cluster.cfg()).await?;
    // Afterwards, cmap has some values that the daemon does not use.
    let forecast = Box::pin(Forecast::read(cluster, consent.patience(cluster))).await;
    let Forecast { warnings, needs_consent, refusal } =
        forecast.unwrap_or_else(|error| Forecast::unknown(&explain::text(&error)));
    let judgement = match needs_consent {
        true => Judgement::Doubtful(warnings),
        false => {
            warn(&warnings);
            Judgement::Harmless
        }
    };
    let permit = consent.permit(judgement, "reload corosync.conf")?;
    permit.reload(&admin).await.map_err(|error| match (error.status(), refusal) {
        // corosync gives this answer before it tells any member to reload.
        (Some(CsError::TryAgain), _) => Failure::from(error).advise("nothing was reloaded"),
        (Some(_), Some(reason)) => Failure::from(error).advise(reason),
        _ => error.into(),
    })?;
    // Listing all of cmap could crash corosync if other nodes reload now too.
    match Map::fetch_below(cluster, &SlowPings::KEYS).await {
        Ok((map, config)) => {
            if let Some(message) = &config.reload_error {
                let text =
                    format!("corosync could not apply corosync.conf: {message}; see its log");
                return Err(Failure::new(Exit::Failed, CsError::FailedOperation, text));
            }
            let slow = SlowPings::in_use(&map, &config).filter(|slow| !slow.are_configured(&map));
            if let Some(slow) = slow {
                warn(&[format!("a second reload is needed: {slow}")]);
            }
        }
        Err(error) => log::warn(format_args!(
            "corosync accepted the file, but whether it could apply it is unknown: {}",
            explain::text(&error)
        )),
    }
    Ok(())
}

/// What this user can tell about a reload, without the delay of `corosync -t`.
struct Forecast {
    warnings: Vec<String>,
    needs_consent: bool,
    /// Why corosync will refuse the file.
    refusal: Option<String>,
}

impl Forecast {
    async fn read(cluster: &Cluster, patience: Duration) -> Result<Self, Error> {
        let mut observed = Observed::read(cluster, patience).await?;
        // Its file has other rules.
        if observed.config.nodes.may_be_corosync_2() {
            return Ok(Self::unknown("this may be corosync 2, or its first ring has not formed"));
        }
        let mut file = match File::of_daemon(cluster).map(|file| (file.read(), file)) {
            Some((Ok(bytes), file)) => Checked::inspected(cluster, &file, &bytes).await,
            Some((Err(error), file)) => match missing(&file, &error) {
                Ok(file) => file,
                Err(why) => return Ok(Self::unknown(&why)),
            },
            None if is_fake(cluster, &observed.map) => {
                return Ok(Self::of_fake(cluster, observed).await);
            }
            None => {
                return Ok(Self::unknown("corosync's process is not visible, nor is its file"));
            }
        };
        let consequences = predict_reload(cluster, &mut observed, &mut file).await;
        Ok(Self::new(Running::from(&observed), Some(&file), &consequences))
    }

    /// A fake does not tell where its file is, and has no cluster to lose.
    async fn of_fake(cluster: &Cluster, mut observed: Observed) -> Self {
        observed.restore_nodes(cluster, None).await;
        let running = Running::from(&observed);
        // Even an unchanged file undoes changes of votes.
        let consequences = predict(running, Change::Reload(None, &Edit::None));
        let forecast = Self::new(running, None, &consequences);
        let assume = |warning| format!("if corosync.conf is unchanged, {warning}");
        Self { warnings: forecast.warnings.iter().map(assume).collect(), ..forecast }
    }

    fn new(running: Running<'_>, file: Option<&Checked>, consequences: &Consequences) -> Self {
        let change = Change::Reload(file, &Edit::None);
        Self {
            warnings: consequences.concerns(running, change),
            needs_consent: consequences.needs_consent(running, change),
            refusal: match &consequences.refusal {
                Refusal::Certain(reason) => Some(reason.clone()),
                Refusal::No | Refusal::Possible(_) => None,
            },
        }
    }

    fn unknown(why: &str) -> Self {
        Self { warnings: vec![unpredictable(why)], needs_consent: true, refusal: None }
    }
}

/// Whether a fake answers. A recorder has other sockets too, but relays to the corosync beside it.
fn is_fake(cluster: &Cluster, map: &Map) -> bool {
    let is_other_cluster = |file: File| {
        let conf = file.read().ok().and_then(|bytes| Conf::parse(&bytes).ok());
        conf.is_some_and(|conf| conf.text(CLUSTER_NAME) != map.text(CLUSTER_NAME))
    };
    cluster.has_other_sockets() && File::of_neighbour(cluster).is_none_or(is_other_cluster)
}

async fn predict_reload(
    cluster: &Cluster,
    observed: &mut Observed,
    file: &mut Checked,
) -> Consequences {
    observed.restore_nodes(cluster, file.conf.as_ref().ok()).await;
    let running = Running::from(&*observed);
    file.compare(cluster, running).await;
    predict(running, Change::Reload(Some(file), &Edit::None))
}

async fn dry_run(cluster: &Cluster, given: Option<&Path>, json: bool) -> Result<(), Failure> {
    let mut observed = Observed::read(cluster, cluster.timeout).await?;
    if observed.config.nodes.may_be_corosync_2() {
        let reason = "it requires corosync 3.0 or later, with its first ring formed";
        return Err(Error::not_supported("--dry-run", reason).into());
    }
    let mut file = Box::pin(read(cluster, given)).await?;
    let consequences = predict_reload(cluster, &mut observed, &mut file).await;
    let running = Running::from(&observed);
    let report = Report::new(running, &file, &consequences);
    let dry_run = DryRun { running, file: &file, consequences: &consequences, report: &report };
    let columns = stdout().is_terminal().then(textwrap::termwidth);
    if json { print(dry_run.to_json()) } else { print(dry_run.to_text(columns)) }?;
    match report.verdict {
        Verdict::Refused => Err(Failure::silent(Exit::Failed)),
        Verdict::Safe | Verdict::Unknown | Verdict::Risky => Ok(()),
    }
}

/// Reads the `given` file, or the daemon's.
async fn read(cluster: &Cluster, given: Option<&Path>) -> Result<Checked, Failure> {
    let fail = |text: String| Failure::new(Exit::Failed, CsError::NotExist, text);
    let file = match (given, File::of_daemon(cluster)) {
        (Some(path), daemon) => File::given(path, daemon, false),
        (None, Some(file)) => file,
        (None, None) => {
            let text = "corosync's process is not visible: name its corosync.conf with --config";
            return Err(fail(text.into()));
        }
    };
    match file.read() {
        Ok(bytes) => Ok(Checked::tested(cluster, &file, &bytes).await),
        Err(error) if given.is_some() => Err(Failure::usage(error).about(file.name.display())),
        Err(error) => missing(&file, &error).map_err(fail),
    }
}

/// Returns a file that corosync does not find either, or else why only this process cannot read it.
fn missing(file: &File, error: &io::Error) -> Result<Checked, String> {
    match error.kind() == ErrorKind::NotFound && file.is_seen_as_by_daemon() {
        true => Ok(Checked::unreadable(file, error)),
        false => Err(format!("{}: {error}", file.name.display())),
    }
}

/// The report of `--dry-run`.
struct DryRun<'a> {
    running: Running<'a>,
    file: &'a Checked,
    consequences: &'a Consequences,
    report: &'a Report,
}

impl DryRun<'_> {
    fn to_json(&self) -> Value {
        let Self { file, consequences, report, .. } = *self;
        let is_refused = match consequences.refusal {
            Refusal::No => Some(false),
            Refusal::Possible(_) => None,
            Refusal::Certain(_) => Some(true),
        };
        let changes = file.differences.iter().map(|difference| {
            json!({ "what": difference.to_string(), "needs": difference.takes.name() })
        });
        json!({
            "verdict": report.verdict.name(),
            "ok": is_refused != Some(true),
            "file": file.name,
            "refused": is_refused,
            "quorate_before": consequences.was_quorate,
            "quorate_after": consequences.is_quorate,
            "expected_votes": consequences.expected_votes,
            "may_split": consequences.may_split(),
            "expelled": consequences.expelled.iter().map(|node| node.get()).collect::<Vec<_>>(),
            "changes": changes.collect::<Vec<_>>(),
            "warnings": report.warnings,
            "unknown": report.unknown,
        })
    }

    /// Without a number of `columns`, each entry is one line.
    fn to_text(&self, columns: Option<usize>) -> String {
        let Self { file, consequences, report, .. } = *self;
        let reason = match (report.verdict, &consequences.refusal) {
            (_, Refusal::Certain(reason)) => reason,
            (Verdict::Safe, _) => "this node sees no risk in a reload of this file",
            (Verdict::Unknown, _) => "the outcome depends on what this node cannot see",
            _ => "read the warnings before you reload",
        };
        let verdict = format!("{}: {reason}", report.verdict.name());
        let mut lines = vec![("verdict", verdict), ("file", file.name.clone())];
        let changes = file.differences.iter();
        lines.extend(changes.map(|change| match change.takes {
            Takes::Unknown => ("change", change.to_string()),
            takes => ("change", format!("{change}: needs {}", takes.text())),
        }));
        if file.differences.is_empty() && file.conf.is_ok() {
            lines.push(("change", "none: it matches the running configuration".into()));
        }
        let is_refused = report.verdict == Verdict::Refused;
        lines.extend((!is_refused).then(|| ("quorum", self.quorum())));
        // The verdict has the reason of a refusal, which is the first warning.
        let warnings = report.warnings.iter().skip(is_refused.into());
        lines.extend(warnings.map(|text| ("warning", text.clone())));
        lines.extend(report.unknown.iter().map(|text| ("unknown", text.clone())));
        let lines = lines.iter().flat_map(|(kind, text)| match columns {
            Some(columns) => wrap(text, &format!("{kind:<8} "), columns.max(32)),
            None => vec![format!("{kind:<8} {text}")],
        });
        join(lines, "\n")
    }

    fn quorum(&self) -> String {
        let Consequences { was_quorate, is_quorate, expected_votes, split, adds_split, .. } =
            self.consequences;
        let needs_same_key =
            self.file.needs_same_key(self.running) && self.running.members().len() > 1;
        let mut text = String::from(match (was_quorate, is_quorate) {
            (Some(true), Some(true)) if needs_same_key => {
                "this partition stays quorate if every member has this key"
            }
            (Some(true), Some(true)) if self.consequences.needs_same_file => {
                "this partition stays quorate if every member has this file"
            }
            (Some(true), Some(true)) => "this partition stays quorate",
            (Some(true), Some(false)) => "this partition is quorate now, but not afterwards",
            (Some(false), Some(true)) => "this partition becomes quorate",
            (Some(false), Some(false)) => "this partition stays without quorum",
            _ => "unknown",
        });
        if let Some(votes) = expected_votes {
            text += &format!("; expected votes: {votes}");
        }
        if *split != Split::Impossible && !adds_split {
            text += "; as now, two partitions can both be quorate";
        }
        text
    }
}
