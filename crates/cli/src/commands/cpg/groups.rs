//! `quorate cpg groups` and `quorate cpg members`.

use corosync_cpg::{Address, CsError, GroupName, IterationType, NodeId};
use serde_json::{Map, Value, json};

use super::{group_name, pair};
use crate::util::bytes::{escaped, quoted, text_or_base64};
use crate::util::cluster::Cluster;
use crate::util::failure::{Exit, Failure};
use crate::util::output::print;

/// Prints all groups with their members, as `corosync-cpgtool`.
#[derive(Debug, clap::Args)]
pub(crate) struct Groups {
    /// Prints their names alone.
    #[arg(long, short)]
    names: bool,
}

/// Prints the members of a group, as NODE:PID.
#[derive(Debug, clap::Args)]
pub(crate) struct Members {
    #[arg(value_parser = group_name())]
    group: GroupName,
}

impl Groups {
    pub(super) async fn run(&self, cluster: &Cluster, json: bool) -> Result<(), Failure> {
        let client = cluster.cpg().connect().await.map_err(Failure::or_embedded)?;
        let mut groups: Vec<(_, Vec<Address>)> = Vec::new();
        for entry in client.iterate(IterationType::All).await? {
            match groups.last_mut() {
                Some((name, members)) if *name == entry.group => members.push(entry.member),
                _ => groups.push((entry.group, vec![entry.member])),
            }
        }
        if json {
            let groups = groups.iter().map(|(name, members)| as_json(name, members));
            return print(json!({ "groups": groups.collect::<Vec<_>>() }));
        }
        if self.names {
            return groups.iter().try_for_each(|(name, _)| print(escaped(name)));
        }
        let cfg = cluster.cfg().connect().await?;
        let mut table = format!("Group Name\t{:>10}\t{:>10}", "PID", "Node ID");
        for (name, members) in &groups {
            table += &format!("\n{}", escaped(name));
            for Address { node, pid } in members {
                table +=
                    &format!("\n\t\t{pid:>10}\t{node:>10} ({})", addresses(&cfg, *node).await?);
            }
        }
        print(table)
    }
}

impl Members {
    pub(super) async fn run(&self, cluster: &Cluster, json: bool) -> Result<(), Failure> {
        let client = cluster.cpg().connect().await.map_err(Failure::or_embedded)?;
        let members = client.membership(self.group.as_bytes()).await?;
        if members.is_empty() {
            let text = format!("no process is in the group {}", quoted(self.group.as_bytes()));
            let failure = Failure::new(Exit::Failed, CsError::NotExist, text);
            let with_nul = [self.group.as_bytes(), b"\0"].concat();
            return Err(match client.membership(&with_nul[..]).await {
                Ok(members) if !members.is_empty() => {
                    failure.advise(format!("did you mean '{}'?", escaped(&with_nul)))
                }
                _ => failure,
            });
        }
        if json {
            return print(as_json(self.group.as_bytes(), &members));
        }
        members.iter().try_for_each(print)
    }
}

/// A group for programs.
fn as_json(name: &[u8], members: &[Address]) -> Value {
    let members = members.iter().map(pair).collect();
    Map::from_iter([text_or_base64("group", name), ("members".into(), members)]).into()
}

/// The network addresses of a node, if it is still there.
async fn addresses(cfg: &corosync_cfg::Client, node: NodeId) -> Result<String, Failure> {
    match cfg.addresses(node).await {
        Ok(found) => {
            let addresses: Vec<_> = found.addresses().map(|address| address.to_string()).collect();
            Ok(addresses.join(" "))
        }
        Err(error) if error.status().is_some() => Ok(String::new()),
        Err(error) => Err(error.into()),
    }
}
