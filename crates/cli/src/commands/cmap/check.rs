//! Asks before writes that can cost the quorum, or split the cluster.

use crate::model::consequences::has_votequorum;
use crate::model::state::{Observed, Running};
use crate::model::writes::{self, Write};
use crate::util::cluster::Cluster;
use crate::util::consent::{Consent, unpredictable};
use crate::util::explain;
use crate::util::failure::Failure;

/// Fails unless all `writes` are harmless, or the operator consents.
pub(super) async fn confirm(
    cluster: &Cluster,
    consent: &Consent,
    writes: impl IntoIterator<Item = Write<'_>>,
) -> Result<(), Failure> {
    let writes: Vec<_> = writes.into_iter().filter(|write| write.concerns_quorum()).collect();
    if writes.is_empty() {
        return Ok(());
    }
    let risks = match Box::pin(Observed::read(cluster, consent.patience(cluster))).await {
        Ok(observed) => risks(Running::from(&observed), &writes),
        Err(error) => vec![unpredictable(&explain::text(&error))],
    };
    consent.ask_about(&risks, "change cmap")
}

fn risks(running: Running<'_>, writes: &[Write<'_>]) -> Vec<String> {
    match running.quorum {
        None if !has_votequorum(running) => Vec::new(),
        None => vec![unpredictable("votequorum does not answer")],
        Some(_) if running.config.has_reload_failed => {
            vec![unpredictable("the last reload has failed, and may have deleted nodes from cmap")]
        }
        Some(quorum) => writes::risks(running, quorum, writes),
    }
}
