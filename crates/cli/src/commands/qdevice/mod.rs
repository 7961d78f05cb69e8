//! `quorate qdevice`: runs a quorum device, or sends a single request as one.

mod holder;
mod risks;
mod run;
mod signals;

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;

use clap::ValueEnum;
use qbipc::engine::{self, Builder};
use quorate_codec::votequorum::qdevice_master_wins::QdeviceMasterWins;
use quorate_codec::votequorum::qdevice_poll::QdevicePoll;
use quorate_codec::votequorum::qdevice_register::QdeviceRegister;
use quorate_codec::votequorum::qdevice_unregister::QdeviceUnregister;
use quorate_codec::votequorum::qdevice_update::QdeviceUpdate;
use quorate_codec::votequorum::{QdeviceName, Request, Votequorum};
use votequorum::{
    Client, Corosync3, Error, Event, ExtraInfo, MasterWins, RingId, TrackFlags, Vote,
};

use self::signals::until_second_signal;
use crate::util::bytes::{printable, unescaped, unhex};
use crate::util::cluster::{Cluster, Target};
use crate::util::consent::{Consent, Judgement, harmless, unpredictable};
use crate::util::failure::Failure;
use crate::util::node::NodeArg;
use crate::util::output::{done, print};
use crate::util::{explain, extra_info};

/// The action of `poll` and `run`, for their question.
const VOTE: &str = "vote in place of corosync-qdevice";

/// Runs a quorum device, or makes a single call as one.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Confirms that this corosync is 3.0 or later (see `corosync -v`), which the two commands for extra
    /// information need: corosync 2 aborts on these requests.
    #[arg(long = "corosync-3", global = true)]
    corosync_3: bool,
    #[command(flatten)]
    target: Target,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Run(run::Args),
    /// Registers a quorum device.
    ///
    /// Asks for confirmation, unless this node has a device already.
    ///
    /// If a node has just failed, corosync defers its reply, and uses freed memory if the command exits
    /// first. So while corosync answers pings, the command waits for up to 80 s, even after --timeout or a
    /// signal. A second signal ends it at once.
    Register {
        name: Name,
        #[command(flatten)]
        consent: Consent,
    },
    /// Unregisters a quorum device.
    ///
    /// Asks for confirmation if the device is alive, corosync-qdevice holds it, or this node may need its vote.
    Unregister {
        name: Name,
        #[command(flatten)]
        consent: Consent,
    },
    /// Renames a quorum device.
    ///
    /// Asks for confirmation, because the program behind the device can no longer vote by the old name.
    Update {
        old: Name,
        new: Name,
        #[command(flatten)]
        consent: Consent,
    },
    /// Reports that a quorum device is alive, and casts its vote. The vote lapses after the
    /// device's timeout.
    ///
    /// Asks for confirmation if corosync-qdevice holds the device.
    Poll {
        name: Name,
        vote: YesNo,
        /// The ring it votes for, as 1.14. Defaults to the current one.
        #[arg(long, value_name = "NODE.SEQ")]
        ring: Option<RingId>,
        #[command(flatten)]
        consent: Consent,
    },
    /// Sets whether a quorum device's vote alone makes a partition quorate.
    ///
    /// Asks for confirmation if that changes.
    MasterWins {
        name: Name,
        allow: YesNo,
        #[command(flatten)]
        consent: Consent,
    },
    /// Sets the extra information of this node's quorum device (since corosync 3.2). Needs
    /// --corosync-3.
    SetExtraInfo {
        /// Up to 4096 bytes; empty to remove it.
        info: String,
        /// INFO is hexadecimal.
        #[arg(long)]
        hex: bool,
    },
    /// Prints the extra information of a node's quorum device (since corosync 3.2). Needs
    /// --corosync-3.
    GetExtraInfo {
        /// Its id, name or address.
        node: NodeArg,
    },
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum YesNo {
    Yes,
    No,
}

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open_for_device()?;
    let connect = async || cluster.votequorum().connect().await;
    match &args.command {
        Command::Run(args) => return run::run(args, &cluster, json).await,
        Command::Register { name, consent } => {
            let request = Request::QdeviceRegister(QdeviceRegister { name: name.checked()? });
            change(&cluster, request, consent, "register the quorum device").await?;
        }
        Command::Unregister { name, consent } => {
            let request = Request::QdeviceUnregister(QdeviceUnregister { name: name.checked()? });
            change(&cluster, request, consent, "unregister the quorum device").await?;
        }
        Command::Update { old, new, consent } => {
            let old_name = old.checked()?;
            let new_name = new.checked()?;
            let request = Request::QdeviceUpdate(QdeviceUpdate { old_name, new_name });
            change(&cluster, request, consent, "rename the quorum device").await?;
        }
        Command::Poll { name, vote, ring, consent } => {
            let name = name.checked()?;
            let ring_id = match ring {
                Some(ring) => *ring,
                None => current_ring(&connect().await?).await?,
            };
            let vote = match vote {
                YesNo::Yes => Vote::Yes,
                YesNo::No => Vote::No,
            };
            let request = Request::QdevicePoll(QdevicePoll { name, vote, ring_id });
            change(&cluster, request, consent, VOTE).await?;
        }
        Command::MasterWins { name, allow, consent } => {
            let allow = match allow {
                YesNo::Yes => MasterWins::Allow,
                YesNo::No => MasterWins::Deny,
            };
            let name = name.checked()?;
            let request = Request::QdeviceMasterWins(QdeviceMasterWins { name, allow });
            change(&cluster, request, consent, "change master_wins").await?;
        }
        Command::SetExtraInfo { info, hex } => {
            let version = version(args)?;
            let info = if *hex { unhex(info) } else { Some(info.clone().into()) };
            let info = info.ok_or_else(|| Failure::usage("INFO is not hexadecimal"))?;
            harmless::set_extra_info(connect().await?.extra_info(version), info).await?;
        }
        Command::GetExtraInfo { node } => {
            let version = version(args)?;
            let node = node.id(&cluster).await?.get();
            let client = connect().await?;
            return print_extra_info(client.extra_info(version), node, json).await;
        }
    }
    done(json)
}

/// Sends a request that changes the device, once it is known to be harmless or has consent.
async fn change(
    cluster: &Cluster,
    request: Request,
    consent: &Consent,
    action: &str,
) -> Result<(), Failure> {
    let client = connect_engine(cluster).await?;
    let risks = Box::pin(risks::of(cluster, &request, consent.patience(cluster))).await;
    let risks = risks.unwrap_or_else(|error| vec![unpredictable(&explain::text(&error))]);
    let permit = consent.permit(Judgement::predicted(risks), action)?;
    let is_registration = matches!(request, Request::QdeviceRegister(_));
    let sent = async { Ok(permit.send(&client, request).await?) };
    if is_registration { until_second_signal(sent).await } else { sent.await }
}

async fn connect_engine(cluster: &Cluster) -> Result<engine::Client<Votequorum>, Error> {
    cluster.configure(Builder::<Votequorum>::new().small()).connect().await
}

/// Returns the current ring id, which votequorum reports only in notifications.
async fn current_ring(client: &Client) -> Result<RingId, Error> {
    let mut current = client.track(TrackFlags::CURRENT, 0).await?;
    let mut ring_id = RingId::default();
    while let Some(event) = current.next().await {
        if let Event::Nodelist(nodelist) = event? {
            ring_id = nodelist.ring_id;
        }
    }
    Ok(ring_id)
}

/// The user has to know the daemon's version: votequorum has no request for it.
fn version(args: &Args) -> Result<Corosync3, Failure> {
    args.corosync_3.then_some(Corosync3).ok_or_else(|| {
        Failure::usage(
            "corosync 2 aborts on requests for extra information, and its node leaves the cluster. \
             If this corosync is 3.0 or later (`corosync -v`), use --corosync-3",
        )
    })
}

async fn print_extra_info(all: ExtraInfo<'_>, node: u32, json: bool) -> Result<(), Failure> {
    let info = all.get(node).await?;
    if !json {
        return print(extra_info::as_text(&info));
    }
    let mut object = extra_info::as_json(node, &info);
    object["ok"] = true.into();
    print(object)
}

/// The name of a quorum device as an argument. The escapes that `status` prints, in text or JSON,
/// are decoded; any other argument is taken literally.
#[derive(Clone, Debug)]
struct Name(Vec<u8>);

impl From<OsString> for Name {
    fn from(word: OsString) -> Self {
        let word = word.into_vec();
        let bytes = unescaped(&word);
        let is_printed = QdeviceName::new(&bytes).is_ok_and(|name| {
            [name.to_string(), printable(&name)].iter().any(|text| text.as_bytes() == word)
        });
        Self(if is_printed { bytes } else { word })
    }
}

impl Name {
    fn checked(&self) -> Result<QdeviceName, Error> {
        QdeviceName::new(&self.0).map_err(Error::invalid_input)
    }

    fn as_str(&self) -> Option<&str> {
        std::str::from_utf8(&self.0).ok()
    }
}
