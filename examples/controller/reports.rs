//! What the controllers tell each other. No decisions.
//!
//! Nodes are upgraded one at a time, so a new field needs a default. A report that cannot be read
//! counts as [`Report::Unknown`].

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;

use quorate::cpg::view::{Event, Group, ViewId};
use quorate::cpg::{Address, Bytes, ConnectOptions, Reconnect};
use serde::{Deserialize, Serialize};

use super::Error;
use super::record::Record;

const GROUP: &str = "confd-controller";

/// The latest report of each controller, by node.
pub(crate) type Reports = BTreeMap<u32, Report>;

/// What a controller knows of its node.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Facts {
    pub(crate) record: Record,
    pub(crate) is_primary: bool,
    /// ConfD is a secondary of the primary of `record.synced`, and its copy is complete.
    pub(crate) following: bool,
    /// The node followed for as long as any other secondary, so it may replace the primary.
    pub(crate) uninterrupted: bool,
    /// The nodes that were not known to follow when this node last did.
    #[serde(default)]
    pub(crate) outlasted: BTreeSet<u32>,
    /// The last attempt to join the promised primary has failed.
    #[serde(default)]
    pub(crate) cannot_join: bool,
    /// The secondaries that are connected, whether or not they are in sync.
    pub(crate) secondaries: BTreeSet<u32>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) enum Report {
    Running(Facts),
    /// The node cannot take part, and takes no writes.
    Closed,
    /// The node cannot take part, and may take writes.
    Unknown,
    /// Like `Unknown`, and ConfD does not answer in time, so it may hold up the primary's commits.
    Hung,
}

impl Report {
    pub(crate) fn is_under_control(&self) -> bool {
        matches!(self, Self::Running(_) | Self::Closed)
    }

    pub(crate) fn facts(&self) -> Option<&Facts> {
        match self {
            Self::Running(facts) => Some(facts),
            Self::Closed | Self::Unknown | Self::Hung => None,
        }
    }
}

/// The latest report of every controller in this partition, kept current through a process group.
pub(crate) struct Exchange {
    group: Group,
    own: Report,
    /// The last report that was sent in this view.
    sent: Option<Report>,
    /// The reports by node, or why there are none.
    reports: Result<Reports, String>,
}

impl Exchange {
    /// Joins the group, as soon as corosync runs.
    pub(crate) async fn join(corosync: ConnectOptions) -> Result<Self, Error> {
        let rejoin = Reconnect::new().including_first();
        let group = Group::builder().connect_options(corosync).rejoin(rejoin).join(GROUP).await?;
        let reports = Err("waiting for the other controllers".to_owned());
        Ok(Self { group, own: Report::Unknown, sent: None, reports })
    }

    /// Identifies the current members. Reports never carry over from one view to the next.
    pub(crate) fn view(&self) -> Option<ViewId> {
        self.group.view().map(|view| view.id)
    }

    pub(crate) fn reports(&self) -> Result<&Reports, &str> {
        self.reports.as_ref().map_err(String::as_str)
    }

    /// Sets this node's report. The next call to [`changed`](Self::changed) sends it.
    pub(crate) fn publish(&mut self, report: Report) {
        self.own = report;
    }

    /// Waits until the view or a report changes. This method is cancel safe.
    pub(crate) async fn changed(&mut self) -> Result<(), Error> {
        loop {
            self.send()?;
            match self.group.next().await.ok_or("this controller has left its group")?? {
                Event::View(_) | Event::Ended => {
                    self.sent = None;
                    self.reports = Err("the membership is changing".to_owned());
                }
                Event::States(_, states) => self.reports = by_node(&states),
                Event::Message(message) => {
                    if let Ok(reports) = &mut self.reports {
                        reports.insert(message.from.node.get(), decode(&message.payload));
                    }
                }
                Event::RingBroken if self.reports.is_err() => {
                    self.reports = Err("the ring is broken, or corosync is congested".to_owned());
                }
                Event::Stalled(members) if self.reports.is_err() => {
                    let nodes: Vec<_> = members.iter().map(|member| member.node.get()).collect();
                    self.reports = Err(format!("the controllers of nodes {nodes:?} do not answer"));
                }
                Event::Disconnected(error) => self.reports = Err(error.to_string()),
                _ => continue,
            }
            return Ok(());
        }
    }

    /// Awaits `future`, and meanwhile answers the other controllers, which would stall otherwise.
    pub(crate) async fn during<T>(&mut self, future: impl Future<Output = T>) -> Result<T, Error> {
        let mut future = pin!(future);
        loop {
            tokio::select! {
                output = &mut future => return Ok(output),
                changed = self.changed() => changed?,
            }
        }
    }

    /// A view begins with everybody's report, and continues with the changes.
    fn send(&mut self) -> Result<(), Error> {
        let Some(view) = self.view() else { return Ok(()) };
        let json = serde_json::to_vec(&self.own)?;
        match &self.sent {
            None => self.group.share(view, json)?,
            Some(sent) if *sent != self.own && self.reports.is_ok() => self.group.send(json)?,
            Some(_) => return Ok(()),
        }
        self.sent = Some(self.own.clone());
        Ok(())
    }
}

fn by_node(states: &BTreeMap<Address, Bytes>) -> Result<Reports, String> {
    let mut reports = BTreeMap::new();
    for (member, state) in states {
        if reports.insert(member.node.get(), decode(state)).is_some() {
            return Err(format!("node {} runs two controllers", member.node));
        }
    }
    Ok(reports)
}

fn decode(json: &[u8]) -> Report {
    serde_json::from_slice(json).unwrap_or(Report::Unknown)
}
