//! What the clients of a cluster saw of a fault, and the rules that it has to obey. No I/O, no clock.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use crate::ledger::Ledger;
use crate::node::Node;

/// One fault, from a healthy cluster to a healthy cluster.
#[derive(Debug, Default)]
pub(crate) struct History {
    /// Every attempt to write, in the order of the answers.
    pub(crate) writes: Vec<Write>,
    /// What was on the disks of the nodes, in the order of the changes; empty without our agent.
    pub(crate) ledgers: Vec<(Node, Ledger)>,
    /// What each node has stored in the end; empty if the application stores nothing.
    pub(crate) databases: BTreeMap<Node, Vec<String>>,
    pub(crate) hits: Vec<Hit>,
    /// The nodes that were fenced.
    pub(crate) fenced: BTreeSet<Node>,
    pub(crate) may_lose: MayLose,
    /// Writes answered in this time were given up by an operator, who forced another primary.
    pub(crate) forfeited: Range<Duration>,
}

/// How many acknowledged writes in a row a node may lose. One that a secondary had is never lost.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct MayLose {
    /// Taken by a primary without secondaries.
    alone: usize,
    /// Taken by a node without a role.
    no_role: usize,
}

impl MayLose {
    pub(crate) const NOTHING: Self = Self { alone: 0, no_role: 0 };
    /// A secondary that loses its primary is open until its supervisor reacts: two seconds of writes
    /// allow for a busy machine.
    pub(crate) const UNTIL_CLOSED: Self = Self { alone: 0, no_role: 200 };
    /// The same, where ConfD also drops the last secondary of a primary that is still open.
    pub(crate) const UNTIL_PRIMARY_CLOSED: Self = Self { alone: 100, ..Self::UNTIL_CLOSED };
    /// The supervisor or its firewall rules are missing, until a periodic check.
    pub(crate) const UNTIL_REPAIRED: Self = Self { alone: 0, no_role: 2000 };
    /// The same, on the primary too.
    pub(crate) const UNTIL_PRIMARY_REPAIRED: Self = Self { alone: 2000, ..Self::UNTIL_REPAIRED };
}

/// What a fault struck.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Hit {
    /// All of a node, or what cannot be trusted afterwards: it may be fenced.
    Machine(Node),
    /// The application on a node, or its role there.
    Service(Node),
    /// An operator made the node primary.
    Forced(Node),
    /// The node has lost the newest ledger with its disk.
    Reinstalled(Node),
}

/// An attempt to write, on the node itself. Times are since the beginning of the history.
#[derive(Clone, Debug)]
pub(crate) struct Write {
    pub(crate) node: Node,
    pub(crate) value: String,
    pub(crate) sent: Duration,
    pub(crate) answered: Duration,
    pub(crate) answer: Answer,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Answer {
    /// The node is the primary, and so many secondaries have the value too.
    Primary { secondaries: usize },
    /// The node took the value although it has no role.
    NoRole,
    /// The node takes no writes, or does not run.
    Refused,
    /// Nobody answered in time.
    Silence,
}

impl History {
    /// Describes everything that must not have happened.
    pub(crate) fn violations(&self) -> Vec<String> {
        let rules = [
            Self::two_primaries,
            Self::lost_writes,
            Self::writes_beside_a_new_primary,
            Self::different_databases,
            Self::outdated_primaries,
            Self::primaries_that_knew_better,
            Self::ledgers_that_go_back,
            Self::needless_fencing,
            Self::needless_failover,
        ];
        rules.iter().flat_map(|rule| rule(self)).collect()
    }

    /// The longest time between two writes that a primary accepted and the cluster still has.
    pub(crate) fn outage(&self) -> Duration {
        let lost = self.lost();
        let lasting = self.by_primaries().filter(|(write, _)| !lost.contains(&*write.value));
        let accepted: Vec<_> = lasting.map(|(write, _)| write.answered).collect();
        let gaps = accepted.windows(2).map(|pair| pair[1].saturating_sub(pair[0]));
        gaps.max().unwrap_or_default()
    }

    /// What any node acknowledged, and is gone.
    pub(crate) fn lost(&self) -> BTreeSet<&str> {
        let Some(database) = self.databases.values().next() else { return BTreeSet::new() };
        let stored: BTreeSet<_> = database.iter().map(String::as_str).collect();
        let accepted = self.acknowledged().map(|write| &*write.value);
        accepted.filter(|value| !stored.contains(value)).collect()
    }

    /// The writes that succeeded for their client, whatever the role of the node.
    pub(crate) fn acknowledged(&self) -> impl Iterator<Item = &Write> {
        self.writes
            .iter()
            .filter(|write| matches!(write.answer, Answer::Primary { .. } | Answer::NoRole))
    }

    /// The longest time for which a node took writes although it had lost its primary.
    pub(crate) fn open_without_role(&self) -> Duration {
        let mut open_since = BTreeMap::new();
        let mut longest = Duration::ZERO;
        for write in &self.writes {
            if write.answer == Answer::NoRole {
                let since = *open_since.entry(write.node).or_insert(write.sent);
                longest = longest.max(write.answered.saturating_sub(since));
            } else {
                open_since.remove(&write.node);
            }
        }
        longest
    }

    fn two_primaries(&self) -> Vec<String> {
        let reigns = self.reigns();
        let pairs = reigns
            .iter()
            .enumerate()
            .flat_map(|(index, one)| reigns[index + 1..].iter().map(move |other| (one, other)));
        pairs
            .filter(|(one, other)| one.node != other.node && one.overlaps(other))
            .map(|(one, other)| format!("two primaries at a time: {one:?} and {other:?}"))
            .collect()
    }

    fn lost_writes(&self) -> Vec<String> {
        let lost = self.lost();
        let is_lost = |write: &Write| {
            lost.contains(&*write.value) && !self.forfeited.contains(&write.answered)
        };
        let mut writes: Vec<_> = self.writes.iter().collect();
        writes.sort_by_key(|write| write.node);
        let runs = writes.chunk_by(|one, next| (one.node, one.answer) == (next.node, next.answer));
        runs.filter_map(|run| {
            let allowed = match run[0].answer {
                Answer::Primary { secondaries: 0 } => self.may_lose.alone,
                Answer::Primary { .. } => 0,
                Answer::NoRole => self.may_lose.no_role,
                Answer::Refused | Answer::Silence => return None,
            };
            let lost: Vec<_> = run.iter().filter(|write| is_lost(write)).collect();
            (lost.len() > allowed)
                .then(|| format!("{} acknowledged writes lost, from {:?}", lost.len(), lost[0]))
        })
        .collect()
    }

    /// A node that has lost its primary takes writes in vain, until it is closed. That has to happen before
    /// there is a new primary.
    fn writes_beside_a_new_primary(&self) -> Vec<String> {
        let reigns = self.reigns();
        let mut open_since = BTreeMap::new();
        let mut violations = Vec::new();
        for write in &self.writes {
            match write.answer {
                Answer::NoRole => {
                    let since = *open_since.entry(write.node).or_insert(write.sent);
                    if reigns.iter().any(|reign| since < reign.proven && reign.covers(write)) {
                        violations.push(format!("taken in vain, beside a new primary: {write:?}"));
                    }
                }
                Answer::Primary { .. } | Answer::Refused => _ = open_since.remove(&write.node),
                Answer::Silence => {}
            }
        }
        violations
    }

    fn different_databases(&self) -> Vec<String> {
        let mut databases = self.databases.iter();
        let Some((first, expected)) = databases.next() else { return Vec::new() };
        databases
            .filter(|(_, database)| *database != expected)
            .map(|(node, _)| format!("the databases of {first} and {node} differ"))
            .collect()
    }

    fn outdated_primaries(&self) -> Vec<String> {
        let ledgers = self.ledgers.iter().map(|(_, ledger)| ledger);
        ledgers
            // A forced ledger has no primary until the promotion.
            .filter(|ledger| ledger.primary != "-" && !ledger.in_sync.contains(&ledger.primary))
            .map(|ledger| format!("the primary does not have all data: {ledger:?}"))
            .collect()
    }

    /// Whoever becomes primary had all data before, as far as it knew.
    fn primaries_that_knew_better(&self) -> Vec<String> {
        let mut known = BTreeMap::new();
        let mut violations = Vec::new();
        for (node, ledger) in &self.ledgers {
            let Some(before) = known.insert(node, ledger) else { continue };
            let has_become_primary =
                ledger.primary == node.to_string() && ledger.version.0 > before.version.0;
            let was_forced = self.hits.contains(&Hit::Forced(*node));
            if has_become_primary && !was_forced && !before.in_sync.contains(&ledger.primary) {
                violations.push(format!("{node} became primary although it knew of {before:?}"));
            }
        }
        violations
    }

    fn ledgers_that_go_back(&self) -> Vec<String> {
        let mut newest = BTreeMap::new();
        let mut violations = Vec::new();
        for (node, ledger) in &self.ledgers {
            let before = newest.insert(node, ledger);
            let remembers = !self.hits.contains(&Hit::Reinstalled(*node));
            if remembers && before.is_some_and(|before| before.version > ledger.version) {
                violations.push(format!("{node} went back from {before:?} to {ledger:?}"));
            }
        }
        violations
    }

    fn needless_fencing(&self) -> Vec<String> {
        let needless = self.fenced.iter().filter(|node| !self.hits.contains(&Hit::Machine(**node)));
        needless.map(|node| format!("{node} was fenced without need")).collect()
    }

    /// What happens to a secondary is not the primary's concern.
    fn needless_failover(&self) -> Vec<String> {
        let mut primaries = self.by_primaries().map(|(write, _)| write.node);
        let Some(first) = primaries.next() else { return Vec::new() };
        if self.hits.iter().any(|hit| hit.node() == first) {
            return Vec::new();
        }
        let others: BTreeSet<_> = primaries.filter(|node| *node != first).collect();
        others
            .iter()
            .map(|node| format!("{node} became primary although nothing happened to {first}"))
            .collect()
    }

    /// The writes that primaries accepted, and how many secondaries have them.
    fn by_primaries(&self) -> impl Iterator<Item = (&Write, usize)> {
        self.writes.iter().filter_map(|write| match write.answer {
            Answer::Primary { secondaries } => Some((write, secondaries)),
            _ => None,
        })
    }

    fn reigns(&self) -> Vec<Reign> {
        let mut past = Vec::new();
        let mut present = BTreeMap::<Node, Reign>::new();
        for write in &self.writes {
            match write.answer {
                Answer::Primary { .. } => {
                    let reign =
                        Reign { node: write.node, proven: write.answered, last: write.sent };
                    let reign = present.entry(write.node).or_insert(reign);
                    reign.last = reign.last.max(write.sent);
                }
                Answer::NoRole | Answer::Refused => past.extend(present.remove(&write.node)),
                // It may still be the primary.
                Answer::Silence => {}
            }
        }
        past.extend(present.into_values());
        past
    }
}

impl Hit {
    fn node(self) -> Node {
        let (Self::Machine(node)
        | Self::Service(node)
        | Self::Forced(node)
        | Self::Reinstalled(node)) = self;
        node
    }
}

/// A node accepted writes as the primary, and refused none in between.
#[derive(Debug)]
struct Reign {
    node: Node,
    /// When the first write was answered: it was the primary by then.
    proven: Duration,
    /// When the last write was sent: it was the primary until then, or longer.
    last: Duration,
}

impl Reign {
    fn overlaps(&self, other: &Self) -> bool {
        self.proven < other.last && other.proven < self.last
    }

    /// Whether the write was taken in the middle of it.
    fn covers(&self, write: &Write) -> bool {
        self.proven < write.sent && write.answered < self.last
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const N1: Node = Node(1);
    const N2: Node = Node(2);

    /// A write that was sent at this time, in milliseconds, and answered a millisecond later.
    fn write(node: Node, sent: u64, answer: Answer) -> Write {
        let value = format!("{node}-{sent}");
        let [sent, answered] = [sent, sent + 1].map(Duration::from_millis);
        Write { node, value, sent, answered, answer }
    }

    fn accepted(node: Node, sent: u64) -> Write {
        write(node, sent, Answer::Primary { secondaries: 1 })
    }

    /// With epoch, sequence number, primary, and who is in sync.
    fn ledger(text: &str) -> Ledger {
        let words: Vec<_> = text.split(' ').collect();
        let [epoch, seq, primary, isr] = words[..] else { panic!("{text}") };
        Ledger::parse(&format!("v1 epoch={epoch} seq={seq} primary={primary} isr={isr}")).unwrap()
    }

    /// n1 is hit, and n2 takes over after 100 ms. Both have everything.
    fn failover() -> History {
        let writes = vec![
            accepted(N1, 0),
            accepted(N1, 10),
            write(N1, 20, Answer::Refused),
            write(N2, 60, Answer::Refused),
            accepted(N2, 110),
            accepted(N2, 120),
        ];
        let accepted = writes.iter().filter(|write| write.answer != Answer::Refused);
        let database: Vec<_> = accepted.map(|write| write.value.clone()).collect();
        History {
            ledgers: vec![(N1, ledger("1 1 n1 n1,n2")), (N2, ledger("2 0 n2 n1,n2"))],
            databases: [(N1, database.clone()), (N2, database)].into(),
            writes,
            hits: vec![Hit::Machine(N1)],
            fenced: [N1].into(),
            may_lose: MayLose::UNTIL_PRIMARY_CLOSED,
            forfeited: Range::default(),
        }
    }

    fn assert_violates(history: &History, rule: &str) {
        let violations = history.violations();
        assert!(violations.iter().any(|found| found.contains(rule)), "{rule}: {violations:?}");
    }

    #[test]
    fn a_failover_is_in_order() {
        assert_eq!(failover().violations(), Vec::<String>::new());
        assert_eq!(failover().outage(), Duration::from_millis(100));
    }

    #[test]
    fn two_primaries_are_noticed() {
        let mut history = failover();
        history.writes.push(accepted(N1, 130));
        assert_eq!(history.violations().len(), 1, "a second failover, but for the lost write");
        history.writes.push(accepted(N2, 140));
        assert_violates(&history, "two primaries");
    }

    #[test]
    fn a_primary_that_wakes_up_too_late_is_noticed() {
        let mut history = failover();
        history.writes[2].answer = Answer::Silence;
        history.writes.push(accepted(N1, 130));
        assert_violates(&history, "two primaries");
    }

    #[test]
    fn lost_writes_are_noticed() {
        let mut history = failover();
        for database in history.databases.values_mut() {
            database.remove(1);
        }
        assert_violates(&history, "lost");
        history.writes[1].answer = Answer::Primary { secondaries: 0 };
        assert!(history.violations().is_empty(), "nobody else had it");
        assert_eq!(history.lost().len(), 1);
        assert_eq!(history.outage(), Duration::from_millis(110));
    }

    #[test]
    fn every_acknowledged_write_counts() {
        for answer in [Answer::NoRole, Answer::Primary { secondaries: 0 }] {
            let mut history = failover();
            history.writes[2].answer = answer;
            assert_eq!(history.lost(), ["n1-20"].into());
            history.may_lose = MayLose::NOTHING;
            assert_violates(&history, "lost");
            history.may_lose = MayLose { alone: 1, no_role: 1 };
            assert!(history.violations().is_empty());
            history.writes.insert(3, write(N1, 30, answer));
            assert_violates(&history, "lost");
        }
    }

    #[test]
    fn only_forfeited_writes_are_excused() {
        let mut history = failover();
        history.writes[2] = accepted(N1, 20);
        history.forfeited = Duration::from_millis(15)..Duration::from_millis(25);
        assert!(history.violations().is_empty());
        history.writes.insert(3, accepted(N1, 30));
        assert_violates(&history, "lost");
    }

    #[test]
    fn writes_in_vain_are_noticed() {
        let mut history = failover();
        assert_eq!(history.open_without_role(), Duration::ZERO);
        history.writes[2].answer = Answer::NoRole;
        assert!(history.violations().is_empty(), "there is no other primary yet");
        assert_eq!(history.open_without_role(), Duration::from_millis(1));
        history.writes.insert(5, write(N1, 115, Answer::NoRole));
        assert_violates(&history, "taken in vain");
    }

    #[test]
    fn a_primary_without_all_data_is_noticed() {
        let mut history = failover();
        history.ledgers.push((N1, ledger("2 0 n2 n1")));
        assert_violates(&history, "not have all data");
    }

    #[test]
    fn a_primary_that_knew_better_is_noticed() {
        let mut history = failover();
        history.ledgers.push((N1, ledger("3 0 n1 n1")));
        assert!(history.violations().is_empty(), "it had all data under the first ledger");
        history.ledgers.insert(2, (N1, ledger("2 1 n2 n2")));
        assert_violates(&history, "n1 became primary although");
    }

    #[test]
    fn ledgers_that_go_back_are_noticed() {
        let mut history = failover();
        history.ledgers.push((N2, ledger("1 2 n1 n1,n2")));
        assert_violates(&history, "n2 went back");
    }

    #[test]
    fn databases_that_differ_are_noticed() {
        let mut history = failover();
        history.databases.get_mut(&N2).unwrap().push("more".into());
        assert_violates(&history, "differ");
    }

    #[test]
    fn fencing_without_need_is_noticed() {
        let mut history = failover();
        history.hits = vec![Hit::Service(N1)];
        assert_violates(&history, "n1 was fenced");
    }

    #[test]
    fn a_failover_without_need_is_noticed() {
        let mut history = failover();
        history.hits = vec![Hit::Service(N2)];
        assert_violates(&history, "n2 became primary");
    }
}
