//! The group that `listen` and `send` join, and the harm that this can do.

use corosync_cpg::GroupName;

use super::group_name;
use crate::util::bytes::escaped;
use crate::util::cluster::Cluster;
use crate::util::consent::{Consent, Judgement, Permit};
use crate::util::failure::Failure;

/// Cluster software, its groups, and what another member does to it. A final `*` matches anything.
const OWNERS: [(&str, &[&str], &str); 5] = [
    (
        "Proxmox VE",
        &["pve_*"],
        "another member can block writes to /etc/pve on all nodes until it leaves, and a foreign message \
         can make pmxcfs leave the group",
    ),
    (
        "Pacemaker",
        &["attrd", "cib", "crmd", "pacemakerd", "pacemaker-*", "stonith-ng"],
        "it can take another member for its own daemon, and its exit for a failure, which can get this \
         node fenced",
    ),
    (
        "quorate's resource agent",
        &["quorate-*"],
        "the agent can take another member for a node that does not report, and then promotes no node \
         until that member leaves",
    ),
    (
        "dlm",
        &["dlm:*"],
        "another member can block locking, and with it GFS2 and shared LVM, on all nodes, and its exit \
         can get this node fenced",
    ),
    (
        "cluster storage or fencing",
        &["clvmd", "fenced:*", "gfs:*", "ocfs2:*", "sbd:*"],
        "another member can block it on all nodes, or be taken for a failed node",
    ),
];

#[derive(Debug, clap::Args)]
pub(super) struct Join {
    /// The group to join. Joining a group of cluster software can stop the cluster.
    ///
    /// Another member of Proxmox's pve_* can block writes to /etc/pve on all nodes. In dlm:* or a group of
    /// Pacemaker, it can block locking or get this node fenced. In quorate-*, the groups of the resource
    /// agent, it can prevent every promotion. For such groups this command asks for confirmation.
    /// `cpg members` does not join.
    #[arg(value_parser = group_name())]
    group: GroupName,
    #[command(flatten)]
    consent: Consent,
}

impl Join {
    /// Returns the group's name and the permit to join it. It asks if the group belongs to cluster software.
    pub(super) async fn confirmed(&self, cluster: &Cluster) -> Result<(&[u8], Permit), Failure> {
        let name = self.group.as_bytes();
        let group = escaped(name);
        let judgement = match owner(name) {
            Some((owner, harm)) => {
                // Without a daemon there is nothing to ask about.
                cluster.cpg().connect().await.map_err(Failure::or_embedded)?;
                Judgement::doubtful(format!("'{group}' names a group of {owner}: {harm}"))
            }
            None => Judgement::Harmless,
        };
        Ok((name, self.consent.permit(judgement, &format!("join '{group}'"))?))
    }
}

fn owner(name: &[u8]) -> Option<(&'static str, &'static str)> {
    // Programs differ in whether the terminator is part of the name.
    let name = name.strip_suffix(b"\0").unwrap_or(name);
    let matches = |pattern: &&str| match pattern.strip_suffix('*') {
        Some(prefix) => name.starts_with(prefix.as_bytes()),
        None => name == pattern.as_bytes(),
    };
    let found = OWNERS.into_iter().find(|(_, patterns, _)| patterns.iter().any(matches));
    found.map(|(owner, _, harm)| (owner, harm))
}
