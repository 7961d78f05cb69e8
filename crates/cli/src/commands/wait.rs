//! `quorate wait`: blocks until the partition is quorate.

use std::time::Duration;

use quorate_codec::qb::CsError;
use tokio::time::sleep;

use crate::model::state::{Quorate, Quorum, warn_of_unknown_age};
use crate::util::cluster::{Cluster, Target};
use crate::util::ending::Ending;
use crate::util::failure::{Exit, Failure};
use crate::util::output::done;

/// Waits until this partition is quorate, for ExecStartPre= and scripts.
///
/// It also waits for corosync to start. On timeout the exit status is 4, or 3 if corosync is unavailable.
#[derive(Debug, clap::Args)]
#[command(mut_arg("timeout", |arg| arg.help("How long to wait in total. Defaults to 60s")))]
pub(crate) struct Args {
    /// Waits for quorum. This is the default.
    #[arg(long = "quorate")]
    _quorate: bool,
    #[command(flatten)]
    target: Target,
}

const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) async fn run(args: &Args, json: bool) -> Result<(), Failure> {
    let cluster = args.target.open()?;
    let mut ending = Ending::after(Some(args.target.timeout.unwrap_or(Duration::from_secs(60))))?;
    let mut obstacle = Failure::new(Exit::NotThere, CsError::Timeout, "corosync has not answered");
    let waiting = async {
        loop {
            match poll(&cluster, &mut obstacle).await {
                Err(failure) if failure.is_not_there() => obstacle = failure,
                outcome => return outcome,
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    ending.or(Box::pin(waiting)).await.ok_or_else(|| obstacle.about("stopped waiting"))??;
    done(json)
}

/// Polls one connection until there is quorum, keeping the latest reason against it in `obstacle`.
async fn poll(cluster: &Cluster, obstacle: &mut Failure) -> Result<(), Failure> {
    let client = cluster.votequorum().connect().await?;
    let mut monitor = cluster.monitor().start().await;
    loop {
        let quorum = Quorum::read(&client, &mut monitor).await?;
        if quorum.quorate == Quorate::Yes {
            warn_of_unknown_age(quorum.token_error.as_ref());
            return Ok(());
        }
        let not_quorate = || format!("this partition is not quorate: {}", quorum.votes());
        let text = quorum.why_undecided().unwrap_or_else(not_quorate);
        *obstacle = Failure::new(Exit::NotQuorate, CsError::Timeout, text);
        sleep(POLL_INTERVAL).await;
    }
}
