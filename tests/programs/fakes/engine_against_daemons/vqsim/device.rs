//! With a quorum device on the first node.
//!
//! The simulator's device polls every half timeout, the first time after a whole one. It does not
//! learn of a new ring before the change is over, so that every change takes the device's sync
//! timeout, and it gives up when a poll fails: it has to be turned off and on again.

use std::time::Duration;

use quorate_codec::votequorum::qdevice_poll::QdevicePoll;
use quorate_codec::votequorum::qdevice_register::QdeviceRegister;
use quorate_codec::votequorum::{QdeviceName, Request, Vote};
use quorate_fixtures::corosync::engine::{Config, ConnectionId, Device};

use crate::fakes::engine_against_daemons::vqsim::world::{Scenario, World};
use crate::fakes::engine_against_daemons::vqsim::{available, choose, side_by_side};
use quorate_tests::random::Random;

/// Twice as long as the simulator may be late with a poll.
const TIMEOUT: Duration = Duration::from_secs(4);
const SYNC_TIMEOUT: Duration = Duration::from_millis(500);

/// For what a program needs to notice that time has passed.
const MARGIN: Duration = Duration::from_secs(1);

/// How many simulators run side by side; most of the time is spent waiting for a device to poll.
const SIDE_BY_SIDE: u64 = 5;

/// How many changes each goes through.
const CHANGES: usize = 3;

#[test]
fn quorum_device() {
    if !available() {
        return;
    }
    side_by_side(SIDE_BY_SIDE, |number| change_with_device(11 + number));
}

fn change_with_device(seed: u64) {
    let device = Device::new().votes(1).timeout(TIMEOUT).sync_timeout(SYNC_TIMEOUT);
    let mut world = World::new(&Scenario {
        name: "device",
        config: Config::new(1..=4).device(device),
        quorum: " device {\n  model: net\n  votes: 1\n  timeout: 4000\n  sync_timeout: 500\n }",
        votes: &[],
    });
    let mut random = Random::new(seed);
    let client = world.cluster.connect(1).unwrap();
    let name = QdeviceName::new("VQsim_qdevice").unwrap();
    world.command("qdevice on 0:1");
    world.cluster.request(client, &Request::QdeviceRegister(QdeviceRegister { name }));
    world.all_form_anew();
    world.pass(TIMEOUT + MARGIN);
    poll(&mut world, client, Vote::Yes);
    world.compare();
    for _ in 0..CHANGES {
        // The first node keeps running, and its device with it.
        let change = loop {
            let change = choose(&mut random, &world, &[1, 2, 3, 4]);
            if !change.ends(1) {
                break change;
            }
        };
        world.change(&change);
        world.cluster.advance(world.cluster.now() + SYNC_TIMEOUT);
        world.compare();
        revive(&mut world, client);
        world.compare();
    }
}

fn revive(world: &mut World, client: ConnectionId) {
    world.command("qdevice off 0:1");
    poll(world, client, Vote::No);
    world.all_form_anew();
    world.command("qdevice on 0:1");
    world.all_form_anew();
    // Shorter here, lest the engine's device dies before the simulator's polls.
    std::thread::sleep(TIMEOUT / 2 + MARGIN);
    poll(world, client, Vote::Yes);
}

fn poll(world: &mut World, client: ConnectionId, vote: Vote) {
    let name = QdeviceName::new("VQsim_qdevice").unwrap();
    let (ring_id, _) = world.cluster.membership(1).unwrap();
    let poll = QdevicePoll { name, vote, ring_id };
    world.cluster.request(client, &Request::QdevicePoll(poll));
    world.cluster.advance(world.cluster.now());
}
