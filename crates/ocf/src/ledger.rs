//! The ledger: the record of the primary and of the in-sync set.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use crate::error::Error;

/// A set of node names.
pub(crate) type Names = BTreeSet<String>;

/// The epochs in a generation. Forcing a primary begins a new generation. It is part of the epoch,
/// so that every version of the agent orders ledgers in the same way.
const GENERATION: u64 = 1_000_000;

/// Which nodes may be promoted without losing data. Newer ledgers compare as greater.
///
/// Each node stores the newest one it has seen, and the CIB has a copy.
#[derive(Clone, Debug)]
pub(crate) struct Ledger {
    /// Grows with each promotion.
    pub(crate) epoch: u64,
    /// Grows with each change. Of two claims to an epoch, the one that has seen more changes wins.
    sequence: u64,
    /// The node that is, or last was, primary; `None` after or before an operator's decision.
    pub(crate) primary: Option<String>,
    /// The nodes that have everything the primary has acknowledged.
    pub(crate) in_sync: Names,
    /// Identifies the bootstrap from which it descends. Older agents drop it, so it is not compared.
    origin: Option<u64>,
}

impl Ledger {
    /// The first ledger of a cluster. `now` is the time since the Unix epoch.
    pub(crate) fn first(primary: &str, now: Duration) -> Self {
        Self {
            epoch: 1,
            sequence: 0,
            primary: Some(primary.to_owned()),
            in_sync: [primary.to_owned()].into(),
            origin: now.as_millis().try_into().ok(),
        }
    }

    /// Makes one node's data authoritative. The generation is the time, so that it also exceeds
    /// those of decisions that `known` has missed.
    pub(crate) fn forced(known: Option<&Self>, node: &str, now: Duration) -> Self {
        let generation = now.as_secs().max(known.map_or(0, Self::generation) + 1);
        Self {
            epoch: generation.saturating_mul(GENERATION),
            primary: None,
            origin: known.and_then(|known| known.origin),
            ..Self::first(node, now)
        }
    }

    /// Begins an epoch. The in-sync set stays, since the new primary has taken no write yet.
    pub(crate) fn with_primary(&self, primary: &str) -> Self {
        Self { primary: Some(primary.to_owned()), in_sync: self.in_sync.clone(), ..self.disputed() }
    }

    pub(crate) fn with_in_sync(&self, in_sync: Names) -> Self {
        Self { sequence: self.sequence.saturating_add(1), in_sync, ..self.clone() }
    }

    /// Gives an origin to a ledger that an older agent has begun; `None` if it has one.
    pub(crate) fn with_origin(&self, now: Duration) -> Option<Self> {
        let origin = now.as_millis().try_into().ok();
        self.origin.is_none().then(|| Self { origin, ..self.with_in_sync(self.in_sync.clone()) })
    }

    /// Begins an epoch in which no node may be promoted until an operator forces one.
    pub(crate) fn disputed(&self) -> Self {
        let epoch = self.epoch.saturating_add(1);
        Self { epoch, primary: None, ..self.with_in_sync(Names::new()) }
    }

    pub(crate) fn is_led_by(&self, node: &str) -> bool {
        self.primary.as_deref() == Some(node)
    }

    pub(crate) fn has_only(&self, node: &str) -> bool {
        self.in_sync.iter().eq([node])
    }

    /// Whether it records an operator's decision for this node.
    pub(crate) fn forces(&self, node: &str) -> bool {
        self.primary.is_none() && self.has_only(node)
    }

    /// Whether the two are known to describe unrelated databases.
    pub(crate) fn is_foreign(&self, other: &Self) -> bool {
        self.origin.zip(other.origin).is_some_and(|(ours, theirs)| ours != theirs)
    }

    /// Whether it can be a successor of `other`, with no bootstrap or forced primary in between.
    pub(crate) fn has_lineage_of(&self, other: &Self) -> bool {
        (other.origin.is_none() || self.origin == other.origin)
            && self.generation() == other.generation()
    }

    fn generation(&self) -> u64 {
        self.epoch / GENERATION
    }

    fn key(&self) -> (u64, u64, &Option<String>, &Names) {
        (self.epoch, self.sequence, &self.primary, &self.in_sync)
    }
}

impl Ord for Ledger {
    fn cmp(&self, other: &Self) -> Ordering {
        self.key().cmp(&other.key())
    }
}

impl PartialOrd for Ledger {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Ledger {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl Eq for Ledger {}

impl fmt::Display for Ledger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { epoch, sequence, primary, in_sync, origin } = self;
        let primary = primary.as_deref().unwrap_or("-");
        let in_sync: Vec<&str> = in_sync.iter().map(String::as_str).collect();
        write!(f, "v1 epoch={epoch} seq={sequence} primary={primary} isr={}", in_sync.join(","))?;
        origin.map_or(Ok(()), |origin| write!(f, " origin={origin:x}"))
    }
}

impl FromStr for Ledger {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let malformed =
            |problem: &str| Error::Ledger { text: text.to_owned(), problem: problem.to_owned() };
        let mut words = text.split_whitespace();
        if words.next() != Some("v1") {
            return Err(malformed(
                "it begins with v1, unless a later version of this agent wrote it",
            ));
        }
        let mut field = |name: &str| {
            let value = words.next().and_then(|word| word.strip_prefix(name)?.strip_prefix('='));
            value.ok_or_else(|| malformed(&format!("{name}= is missing")))
        };
        let number = |name, value: &str| {
            value.parse().map_err(|_| malformed(&format!("{name}={value} is not a number")))
        };
        let (epoch, sequence) = (number("epoch", field("epoch")?)?, number("seq", field("seq")?)?);
        let primary = Some(field("primary")?).filter(|name| *name != "-").map(str::to_owned);
        let nodes = field("isr")?.split(',').filter(|name| !name.is_empty());
        // Further words are extensions, which every version skips unless it knows them.
        let origin = field("origin").ok().and_then(|origin| u64::from_str_radix(origin, 16).ok());
        Ok(Self { epoch, sequence, primary, in_sync: nodes.map(str::to_owned).collect(), origin })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ledger_is_read_as_it_was_written() {
        let text = "v1 epoch=7 seq=3 primary=n1 isr=n1,n2";
        let ledger: Ledger = text.parse().unwrap();
        assert_eq!((ledger.epoch, ledger.sequence, ledger.in_sync.len()), (7, 3, 2));
        assert!(ledger.is_led_by("n1") && !ledger.is_led_by("n2"));
        assert_eq!(ledger.to_string(), text);
        let blessed = Ledger::forced(Some(&ledger), "n3", Duration::from_secs(9));
        assert_eq!(blessed.to_string(), "v1 epoch=9000000 seq=0 primary=- isr=n3");
        assert_eq!(blessed.to_string().parse().ok(), Some(blessed));
    }

    #[test]
    fn what_is_malformed_is_named() {
        for (text, problem) in [
            ("", "begins with v1"),
            ("v2 epoch=1", "begins with v1"),
            ("v1 epoch=x seq=1 primary=- isr=", "epoch=x is not a number"),
            ("v1 epoch=1 primary=- isr=", "seq= is missing"),
            ("v1 epoch=1 seq=1 primary=-", "isr= is missing"),
        ] {
            let error = text.parse::<Ledger>().unwrap_err().to_string();
            assert!(error.contains(problem), "{error}");
        }
    }

    #[test]
    fn each_change_makes_it_newer() {
        let first = Ledger::first("n1", Duration::ZERO);
        let grown = first.with_in_sync(["n1", "n2"].map(str::to_owned).into());
        let next = grown.with_primary("n2");
        assert!(first < grown && grown < next);
        assert_eq!(next.in_sync, grown.in_sync);
        assert!(Ledger::forced(Some(&first), "n3", Duration::ZERO) > next.with_primary("n9"));
    }

    #[test]
    fn the_origin_survives_as_text() {
        let born = |at| Ledger::first("n1", Duration::from_secs(at)).with_primary("n2");
        let read: Ledger = born(1).to_string().parse().unwrap();
        assert!(read.is_foreign(&born(2)) && !read.is_foreign(&born(1)));
    }
}
