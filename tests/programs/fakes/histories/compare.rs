//! Runs one history on the fake and on corosync, and compares what clients see after each step.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::time::Duration;

use quorate_tests::history::{History, Lab, Outcome, Step};
use quorate_tests::runtime;
use tokio::time::{Instant, sleep};
use votequorum::{Error, NodeId};

use super::observer::{Facts, Observer};

const TOKEN: Duration = Duration::from_millis(500);

/// How long corosync may take to agree with the fake, once it has formed the same rings.
const PATIENCE: Duration = Duration::from_secs(15);

/// What the clients of all nodes have seen of one step.
struct Observation {
    facts: Facts,
    /// The rings that each node has gone through.
    rings: BTreeMap<u32, Vec<Vec<NodeId>>>,
}

pub(super) struct Difference {
    pub(super) report: String,
    /// Whether corosync had gone through other rings than the fake, as it does if a daemon is
    /// starved or a link is slow to come up. That is another history, with other results.
    pub(super) is_after_other_rings: bool,
}

/// A cluster with an observer on each running node.
struct Observed {
    observers: BTreeMap<u32, Observer>,
    /// Each node's count of lost tokens before the current step.
    tokens_lost: BTreeMap<u32, u64>,
    lab: Lab,
}

pub(super) fn compare(history: &History) -> Result<(), Difference> {
    let expected = runtime::paused().block_on(observe_fake(history));
    runtime::block_on(follow_live(history, &expected))
}

/// Returns what the clients of the fake see of the last step.
pub(super) fn last_facts_on_fake(history: &History) -> Facts {
    runtime::paused().block_on(observe_fake(history)).pop().unwrap().facts
}

async fn observe_fake(history: &History) -> Vec<Observation> {
    let mut fake = Observed::new(Lab::fake(&history.conf, TOKEN));
    let mut observations = Vec::new();
    for step in &history.steps {
        let outcome = fake.run(step).await.unwrap();
        // The clock is paused, so this returns when the fake and its clients are idle.
        sleep(TOKEN).await;
        observations.push(fake.observe(step, outcome).await.unwrap());
    }
    observations
}

async fn follow_live(history: &History, expected: &[Observation]) -> Result<(), Difference> {
    let mut live = Observed::new(Lab::live(&history.conf, TOKEN));
    let mut is_after_other_rings = false;
    for (index, (step, expected)) in history.steps.iter().zip(expected).enumerate() {
        let differences = match live.follow(step, expected).await {
            Ok(seen) if differences(expected, &seen).is_empty() => {
                is_after_other_rings |= seen.rings != expected.rings;
                continue;
            }
            Ok(seen) if has_lost_a_race(step, expected, &seen) => {
                println!("compared up to step {index}, `{step}`, in which corosync races");
                return Ok(());
            }
            Ok(seen) => {
                is_after_other_rings |= seen.rings != expected.rings;
                describe(expected, &seen)
            }
            Err(error) => error,
        };
        let so_far = History { conf: history.conf.clone(), steps: history.steps[..=index].into() };
        let report = format!("corosync and the fake differ after\n{so_far}\n{differences}");
        return Err(Difference { report, is_after_other_rings });
    }
    Ok(())
}

/// Returns `true` if only the votes differ, after a reload that has expelled a member.
///
/// The other members then announce their new votes only if the token gets round once more, which
/// depends on how quickly each of them reloads. Every later step would inherit the difference.
fn has_lost_a_race(step: &Step, fake: &Observation, live: &Observation) -> bool {
    let has_expelled = fake.rings.values().any(|rings| !rings.is_empty());
    let is_of_votes = |name: &&str| name.contains("quorum");
    matches!(step, Step::Reload(_))
        && has_expelled
        && fake.rings == live.rings
        && differences(fake, live).iter().all(is_of_votes)
}

/// Returns the names of the facts that differ.
fn differences<'a>(fake: &'a Observation, live: &'a Observation) -> BTreeSet<&'a str> {
    let names = fake.facts.keys().chain(live.facts.keys());
    names
        .filter(|name| fake.facts.get(*name) != live.facts.get(*name))
        .map(String::as_str)
        .collect()
}

fn describe(fake: &Observation, live: &Observation) -> String {
    let mut text = String::new();
    for name in differences(fake, live) {
        let [of_fake, of_live] =
            [fake, live].map(|side| side.facts.get(name).map_or("-", |value| value));
        writeln!(text, "{name}: fake {of_fake}, corosync {of_live}").unwrap();
    }
    if fake.rings != live.rings {
        writeln!(text, "rings: fake {:?}, corosync {:?}", fake.rings, live.rings).unwrap();
    }
    text
}

impl Observed {
    fn new(lab: Lab) -> Self {
        Self { observers: BTreeMap::new(), tokens_lost: BTreeMap::new(), lab }
    }

    async fn run(&mut self, step: &Step) -> Result<Outcome, String> {
        self.observers.values_mut().for_each(|observer| observer.begin_step(step));
        self.tokens_lost = self.count_lost_tokens().await.map_err(|error| error.to_string())?;
        let outcome = self.lab.apply(step).await;
        self.lab.settle().await?;
        self.observers
            .retain(|node, _| self.lab.inspect(|cluster| cluster.is_quorate(*node).is_some()));
        for node in self.lab.running() {
            if !self.observers.contains_key(&node) {
                let observer = Observer::connect(&self.lab, node).await;
                self.observers.insert(node, observer.map_err(|error| error.to_string())?);
            }
        }
        Ok(outcome)
    }

    /// Runs a step, polls until the clients have seen what is `expected`, and returns the last
    /// observation.
    async fn follow(&mut self, step: &Step, expected: &Observation) -> Result<Observation, String> {
        let outcome = self.run(step).await?;
        let deadline = Instant::now() + PATIENCE;
        loop {
            let seen = self.observe(step, outcome).await.map_err(|error| error.to_string())?;
            if seen.facts == expected.facts || Instant::now() > deadline {
                return Ok(seen);
            }
            sleep(Duration::from_millis(100)).await;
        }
    }

    async fn observe(&mut self, step: &Step, outcome: Outcome) -> Result<Observation, Error> {
        let stopped = if let Step::Stop(node) = step { Some(*node) } else { None };
        let mut seen = Observation { facts: Facts::new(), rings: BTreeMap::new() };
        seen.facts.insert("outcome".into(), format!("{outcome:?}"));
        for node in self.lab.running() {
            let observer = self.observers.get_mut(&node).unwrap();
            for (name, value) in observer.facts(stopped).await? {
                seen.facts.insert(format!("node {node}, {name}"), value);
            }
            seen.rings.insert(node, observer.rings().to_vec());
        }
        // Only the first node whose timer expires counts a lost token.
        let now = self.count_lost_tokens().await?;
        let has_risen =
            |(node, before): (&u32, &u64)| now.get(node).is_some_and(|now| now > before);
        let is_lost = self.tokens_lost.iter().any(has_risen);
        // A daemon that resumes may receive a message before its expired timer runs.
        if !matches!(step, Step::Resume(_)) {
            seen.facts.insert("stats: a token was lost".into(), is_lost.to_string());
        }
        Ok(seen)
    }

    async fn count_lost_tokens(&self) -> Result<BTreeMap<u32, u64>, Error> {
        let mut counts = BTreeMap::new();
        for node in self.lab.running() {
            counts.insert(node, self.observers[&node].tokens_lost().await?);
        }
        Ok(counts)
    }
}
