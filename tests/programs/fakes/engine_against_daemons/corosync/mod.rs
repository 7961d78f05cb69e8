//! The engine answers as a live corosync does, whatever clients ask for.

mod device;
mod remote;
mod view;
mod world;

use quorate_codec::votequorum::Request;
use quorate_codec::votequorum::setexpected::SetExpected;
use quorate_codec::votequorum::setvotes::SetVotes;
use quorate_fixtures::corosync::engine::Config;
use quorate_fixtures::live::{self, Version};
use votequorum::NodeId;

use super::corosync::world::{Scenario, World};
use quorate_tests::random::Random;

fn available() -> bool {
    live::available(&["corosync"])
}

#[test]
fn votes() {
    if !available() {
        return;
    }
    let config = Config::new(1..=3);
    let mut world = World::new(Scenario { config, quorum: "" });
    let mut random = Random::new(1);
    change_votes(&mut world, &mut random, 80);
    world.cut_off(3);
    world.compare();
    change_votes(&mut world, &mut random, 60);
    world.heal(3);
    world.compare();
    change_votes(&mut world, &mut random, 40);
    world.stop(2);
    world.compare();
    change_votes(&mut world, &mut random, 30);
    world.start(2);
    world.compare();
    change_votes(&mut world, &mut random, 30);
    world.crash(1);
    world.compare();
    change_votes(&mut world, &mut random, 30);
}

fn change_votes(world: &mut World, random: &mut Random, steps: usize) {
    let nodes = world.nodes();
    // The engine refuses it, as corosync does since 3.0.4.
    let refuses_nothing = Version::installed().refuses_to_expect_nothing();
    for _ in 0..steps {
        let on = random.pick(&nodes);
        if random.index(2) == 0 {
            let votes = random.pick(&[0, 1, 1, 2, 2, 3, 4, 5, 6, 7, 8, 9, 10, 12, 20, 600]);
            if votes == 0 && !refuses_nothing {
                continue;
            }
            let request = Request::SetExpected(SetExpected { expected_votes: votes });
            world.ask(on, &request, async move |client| client.set_expected(votes).await);
        } else {
            let node = NodeId::new(random.pick(&[0, 1, 2, 3, 9]));
            let votes = random.pick(&[0, 1, 1, 1, 2, 3, 4, 300]);
            let request = Request::SetVotes(SetVotes { node, votes });
            world.ask(on, &request, async move |client| match node {
                NodeId::QDEVICE => client.set_qdevice_votes(votes).await,
                node => client.set_votes(node, votes).await,
            });
        }
    }
}
