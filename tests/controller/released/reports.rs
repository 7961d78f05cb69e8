//! What a node stores about its database, and what it tells the other nodes. No decisions.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::pin::pin;

use quorate::cpg::view::{Event, Group, ViewId};
use quorate::cpg::{Address, Bytes, ConnectOptions, Reconnect};
use serde::{Deserialize, Serialize};

pub(crate) type Error = Box<dyn std::error::Error + Send + Sync>;

const GROUP: &str = "confd-controller";

/// A record takes about 100 bytes.
const MAX_RECORD: u64 = 4096;

/// A period with one primary, in which no node has dropped out. Later terms are greater.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub(crate) struct Term {
    pub(crate) number: u64,
    pub(crate) primary: u32,
}

impl Term {
    /// Before the first term. No node has the id 0.
    pub(crate) const NONE: Self = Self { number: 0, primary: 0 };
}

/// What has to survive a restart.
#[derive(Clone, Copy, Debug, Default, Deserialize, PartialEq, Serialize)]
pub(crate) struct Record {
    /// The node follows no other primary of an earlier term.
    pub(crate) promised: Term,
    /// The last term in which the node was in sync.
    pub(crate) synced: Term,
    /// A copy has begun since then, so the database may be incomplete.
    pub(crate) copying: bool,
}

/// What a controller knows of its node.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Facts {
    pub(crate) record: Record,
    pub(crate) is_primary: bool,
    /// ConfD is a secondary of the primary of `record.synced`, and its copy is complete.
    pub(crate) following: bool,
    /// Since it was last following, the node has lost neither ConfD, its controller, nor the majority.
    pub(crate) uninterrupted: bool,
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
}

impl Report {
    pub(crate) fn facts(&self) -> Option<&Facts> {
        match self {
            Self::Running(facts) => Some(facts),
            Self::Closed | Self::Unknown => None,
        }
    }
}

/// The file of a [`Record`]. It is read anew each time, because it is deleted with the database.
#[derive(Clone)]
pub(crate) struct RecordFile {
    directory: PathBuf,
}

impl RecordFile {
    pub(crate) fn in_directory(directory: impl Into<PathBuf>) -> Self {
        Self { directory: directory.into() }
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.directory.join("controller.json")
    }

    pub(crate) fn load(&self) -> Result<Record, Error> {
        self.read()
            .map_err(|error| format!("cannot read {}: {error}", self.path().display()).into())
    }

    /// Changes the record, and returns once that is on the disk.
    pub(crate) fn update(&self, change: impl FnOnce(&mut Record)) -> Result<(), Error> {
        let mut record = self.load()?;
        change(&mut record);
        let written = self.write(&record);
        written.map_err(|error| format!("cannot write {}: {error}", self.path().display()).into())
    }

    /// Records a complete copy, unless the database has been deleted since it began.
    pub(crate) fn finish_copy(&self, term: Term) -> Result<(), Error> {
        self.update(|record| {
            if record.copying {
                record.synced = term;
                record.copying = false;
            }
        })
    }

    fn read(&self) -> io::Result<Record> {
        let mut json = Vec::new();
        match File::open(self.path()) {
            Ok(file) => file.take(MAX_RECORD).read_to_end(&mut json)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Record::default()),
            Err(error) => return Err(error),
        };
        Ok(serde_json::from_slice(&json)?)
    }

    fn write(&self, record: &Record) -> io::Result<()> {
        let new = self.path().with_extension("new");
        let mut file = File::create(&new)?;
        file.write_all(&serde_json::to_vec(record)?)?;
        file.sync_all()?;
        fs::rename(new, self.path())?;
        File::open(&self.directory)?.sync_all()
    }
}

/// The latest report of every controller in this partition, kept current through a process group.
pub(crate) struct Exchange {
    group: Group,
    own: Report,
    /// The last report that was sent in this view.
    sent: Option<Report>,
    /// The reports by node, or why there are none.
    reports: Result<BTreeMap<u32, Report>, String>,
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

    pub(crate) fn reports(&self) -> Result<&BTreeMap<u32, Report>, &str> {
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

fn by_node(states: &BTreeMap<Address, Bytes>) -> Result<BTreeMap<u32, Report>, String> {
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
