//! The engine decides as the real one does, in the form of corosync-vqsim, whatever happens to the
//! membership.
//!
//! The simulator brings messages in another order than corosync ([`Carrier`]). The engine follows
//! it in that only where it makes a difference.

mod change;
mod device;
mod simulator;
mod world;

use std::panic::resume_unwind;
use std::time::Duration;

use quorate_codec::corosync::NodeId;
use quorate_fixtures::corosync::engine::{Carrier, Config, TieBreaker, WaitForAll};
use quorate_fixtures::live;

use super::vqsim::change::Change;
use super::vqsim::world::{Scenario, World};
use quorate_tests::random::Random;

fn available() -> bool {
    live::available(&["corosync-vqsim"])
}

/// How many changes each configuration goes through.
const CHANGES: usize = 40;

/// Goes through random changes.
fn compare(seed: u64, scenario: Scenario) {
    if !available() {
        return;
    }
    let nodes: Vec<_> = scenario.config.nodes().map(|node| node.get()).collect();
    let mut random = Random::new(seed);
    let mut world = World::new(&scenario);
    for _ in 0..CHANGES {
        let change = choose(&mut random, &world, &nodes);
        world.change(&change);
        world.compare();
    }
    println!("{}: agreed after each of {CHANGES} changes", scenario.name);
}

/// How many simulators to run side by side where most of the time is spent waiting.
const SIDE_BY_SIDE: u64 = 10;

/// How many changes each of them goes through.
const PARTINGS: u32 = 4;

/// A `last_man_standing` window that no machine is too slow to see the middle of.
const WINDOW: Duration = Duration::from_secs(3);

/// Goes through random changes that part nodes, each when the window of the one before is over.
///
/// Not all partitions expect the same votes then. If they met, what they would make of it depended
/// on whom a node heard first, which is up to chance in the simulator.
fn compare_parting(seed: u64, scenario: &Scenario) {
    if !available() {
        return;
    }
    let part_all = |seed| {
        let mut random = Random::new(seed);
        let mut world = World::new(scenario);
        world.pass(WINDOW + WINDOW / 6);
        for changes in 0..PARTINGS {
            let Some(change) = part(&mut random, &world) else { return changes };
            world.change(&change);
            world.compare();
            world.pass(WINDOW + WINDOW / 6);
            world.compare();
        }
        PARTINGS
    };
    let changes: u32 = side_by_side(SIDE_BY_SIDE, |number| part_all(seed + number)).iter().sum();
    println!("{}: agreed after each of {changes} changes", scenario.name);
}

/// Calls a function with every number below `count`, each on a thread of its own.
fn side_by_side<T: Send>(count: u64, function: impl Fn(u64) -> T + Sync) -> Vec<T> {
    std::thread::scope(|scope| {
        let function = &function;
        let threads: Vec<_> =
            (0..count).map(|number| scope.spawn(move || function(number))).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
            .collect()
    })
}

/// The end of a node, or some of a partition's nodes going to one of their own; `None` if there is
/// no partition left to part.
fn part(random: &mut Random, world: &World) -> Option<Change> {
    let partitions = world.partitions();
    let (together, empty): (Vec<_>, Vec<_>) =
        (0..partitions.len()).partition(|index| !partitions[*index].is_empty());
    let together: Vec<_> =
        together.into_iter().filter(|index| partitions[*index].len() > 1).collect();
    if together.is_empty() {
        return None;
    }
    let nodes = partitions[random.pick(&together)];
    if random.index(2) == 0 {
        return Some(Change::Down { node: random.pick(nodes) });
    }
    let mut parting = some_of(random, nodes);
    if parting.is_empty() || parting.len() == nodes.len() {
        parting = vec![random.pick(nodes)];
    }
    Some(Change::Move { nodes: parting, partition: random.pick(&empty) })
}

/// Something that may happen next, and leaves the nodes of every partition sorted: the simulator
/// keeps them in order of arrival and takes the first for representative, where totem sorts them.
fn choose(random: &mut Random, world: &World, nodes: &[u32]) -> Change {
    loop {
        let change = guess(random, world, nodes);
        if let Some(change) = change.filter(|change| world.allows(change)) {
            return change;
        }
    }
}

fn guess(random: &mut Random, world: &World, nodes: &[u32]) -> Option<Change> {
    let running = world.running();
    let down: Vec<_> = nodes.iter().copied().filter(|node| !running.contains(node)).collect();
    let partition = random.index(3);
    match random.index(4) {
        0 if !down.is_empty() => Some(Change::Up { node: random.pick(&down), partition }),
        1 if running.len() > 1 && down.len() < 2 => {
            Some(Change::Down { node: random.pick(&running) })
        }
        2 => Some(Change::Move { nodes: some_of(random, &running), partition }),
        3 => Some(Change::Join { into: partition, from: random.index(3) }),
        _ => None,
    }
}

/// Each of the nodes or not.
fn some_of(random: &mut Random, nodes: &[u32]) -> Vec<u32> {
    nodes.iter().copied().filter(|_| random.index(2) == 0).collect()
}

#[test]
fn three_nodes() {
    let config = Config::new(1..=3);
    let scenario = Scenario { name: "three", config, quorum: "", votes: &[] };
    compare(3, scenario);
}

#[test]
fn five_nodes_that_differ() {
    let config = Config::new(1..=5).node_votes(1, 3).node_votes(3, 2).expected_votes(9);
    let quorum = "expected_votes: 9";
    let scenario = Scenario { name: "five", config, quorum, votes: &[3, 1, 2] };
    compare(5, scenario);
}

#[test]
fn two_node() {
    let config = Config::new(1..=2).two_node();
    let scenario = Scenario { name: "two-node", config, quorum: "two_node: 1", votes: &[] };
    compare(2, scenario);
}

#[test]
fn wait_for_all() {
    // Whether a node still waits depends on when it decides.
    let config = Config::new(1..=4).wait_for_all(WaitForAll::Yes).carrier(Carrier::Vqsim);
    let quorum = "wait_for_all: 1";
    compare(4, Scenario { name: "all", config, quorum, votes: &[] });
}

#[test]
fn auto_tie_breaker_lowest() {
    let config = Config::new(1..=4).auto_tie_breaker(TieBreaker::Lowest);
    let quorum = "auto_tie_breaker: 1";
    compare(6, Scenario { name: "lowest", config, quorum, votes: &[] });
}

#[test]
fn auto_tie_breaker_highest() {
    let config = Config::new(1..=6).auto_tie_breaker(TieBreaker::Highest);
    let quorum = "auto_tie_breaker: 1\n auto_tie_breaker_node: highest";
    compare(7, Scenario { name: "highest", config, quorum, votes: &[] });
}

#[test]
fn auto_tie_breaker_list() {
    let nodes = [4, 2, 1].map(NodeId::new).to_vec();
    let config = Config::new(1..=4).auto_tie_breaker(TieBreaker::Nodes(nodes));
    let quorum = "auto_tie_breaker: 1\n auto_tie_breaker_node: 4 2 1";
    compare(8, Scenario { name: "list", config, quorum, votes: &[] });
}

/// Both at the same time, since most of it is waiting for windows to end.
#[test]
fn last_man_standing() {
    let config = Config::new(1..=7).last_man_standing(WINDOW);
    let quorum = "last_man_standing: 1\n last_man_standing_window: 3000";
    let alone = Scenario { name: "last", config, quorum, votes: &[] };

    let config = Config::new(1..=6).last_man_standing(WINDOW).auto_tie_breaker(TieBreaker::Lowest);
    let quorum = "last_man_standing: 1\n last_man_standing_window: 3000\n auto_tie_breaker: 1";
    let with_tie_breaker = Scenario { name: "last-tie", config, quorum, votes: &[] };

    std::thread::scope(|scope| {
        scope.spawn(|| compare_parting(9, &alone));
        scope.spawn(|| compare_parting(20, &with_tie_breaker));
    });
}
