//! With a quorum device that clients register, poll and take away.

use std::time::Duration;

use quorate_codec::corosync::RingId;
use quorate_codec::votequorum::qdevice_master_wins::QdeviceMasterWins;
use quorate_codec::votequorum::qdevice_poll::QdevicePoll;
use quorate_codec::votequorum::qdevice_register::QdeviceRegister;
use quorate_codec::votequorum::qdevice_unregister::QdeviceUnregister;
use quorate_codec::votequorum::qdevice_update::QdeviceUpdate;
use quorate_codec::votequorum::{QdeviceName, Request};
use quorate_fixtures::corosync::engine::{Config, Device};
use votequorum::{Client, Event, MasterWins, TrackFlags, Vote};

use crate::fakes::engine_against_daemons::corosync::world::{Scenario, World};
use crate::fakes::engine_against_daemons::corosync::{available, change_votes};
use quorate_tests::random::Random;

/// Longer than the test takes, so that nothing depends on the time.
const TIMEOUT: Duration = Duration::from_secs(300);

#[test]
fn quorum_device() {
    if !available() {
        return;
    }
    let device = Device::new().votes(1).timeout(TIMEOUT).sync_timeout(TIMEOUT);
    let mut world = World::new(Scenario {
        config: Config::new(1..=3).device(device),
        quorum: " device {\n  model: net\n  votes: 1\n  timeout: 300000\n  sync_timeout: 300000\n }",
    });
    let mut random = Random::new(4);
    change_device(&mut world, &mut random, 120);
    change_votes(&mut world, &mut random, 20);
    change_device(&mut world, &mut random, 40);

    // A membership change waits for the devices that are alive.
    let known = world.cluster.local_info(1).unwrap().qdevice_name;
    let name = known.map_or_else(|| "Q".to_owned(), |name| name.to_string());
    for node in world.nodes() {
        register(&mut world, node, &name);
        poll(&mut world, node, &name, Vote::Yes, 3, 0);
    }
    world.cut_off(3);
    for (node, members) in [(1, 2), (2, 2), (3, 1)] {
        poll(&mut world, node, &name, Vote::Yes, members, 0);
    }
    world.heal(3);
    for node in [3, 1, 2] {
        poll(&mut world, node, &name, Vote::Yes, 3, 0);
    }
}

fn change_device(world: &mut World, random: &mut Random, steps: usize) {
    let nodes = world.nodes();
    for _ in 0..steps {
        let on = random.pick(&nodes);
        let name = random.pick(&["Q", "Q", "Q", "P"]);
        match random.index(7) {
            0 => register(world, on, name),
            1 if random.index(2) == 0 => unregister(world, on, name),
            1 | 2 => rename(world, on, name, random.pick(&["Q", "Q", "P"])),
            3 => master_wins(world, on, name, random.pick(&[MasterWins::Allow, MasterWins::Deny])),
            _ => {
                let vote = random.pick(&[Vote::Yes, Vote::Yes, Vote::No]);
                let wrong = u64::from(random.index(8) == 0);
                poll(world, on, name, vote, 3, wrong);
            }
        }
    }
}

fn register(world: &mut World, on: u32, device: &str) {
    let request = Request::QdeviceRegister(QdeviceRegister { name: name(device) });
    let device = device.to_owned();
    world.ask(on, &request, async move |client| client.qdevice_register(&device).await);
}

fn unregister(world: &mut World, on: u32, device: &str) {
    let request = Request::QdeviceUnregister(QdeviceUnregister { name: name(device) });
    let device = device.to_owned();
    world.ask(on, &request, async move |client| client.qdevice_unregister(&device).await);
}

fn rename(world: &mut World, on: u32, old: &str, new: &str) {
    let request =
        Request::QdeviceUpdate(QdeviceUpdate { old_name: name(old), new_name: name(new) });
    let [old, new] = [old, new].map(str::to_owned);
    world.ask(on, &request, async move |client| client.qdevice_update(&old, &new).await);
}

fn master_wins(world: &mut World, on: u32, device: &str, allow: MasterWins) {
    let request = QdeviceMasterWins { name: name(device), allow };
    let device = device.to_owned();
    world.ask(on, &Request::QdeviceMasterWins(request), async move |client| {
        client.qdevice_master_wins(&device, allow).await
    });
}

/// Polls with the ring of `members` members, which each side numbers differently, or with a wrong
/// one.
fn poll(world: &mut World, on: u32, device: &str, vote: Vote, members: usize, wrong: u64) {
    let (mut ring_id, _) = world.cluster.membership(on).unwrap();
    ring_id.seq += wrong;
    let request = Request::QdevicePoll(QdevicePoll { name: name(device), vote, ring_id });
    let device = device.to_owned();
    world.ask(on, &request, async move |client| {
        let mut ring = ring_of(client, members).await;
        ring.seq += wrong;
        client.qdevice_poll(&device, vote, ring).await
    });
}

/// Waits for a ring with `members` members.
async fn ring_of(client: &Client, members: usize) -> RingId {
    let mut track = client.track(TrackFlags::CHANGES, 0).await.unwrap();
    loop {
        match track.next().await.unwrap().unwrap() {
            Event::Nodelist(event) if event.nodes.len() == members => {
                track.stop().await.unwrap();
                return event.ring_id;
            }
            _ => {}
        }
    }
}

fn name(device: &str) -> QdeviceName {
    QdeviceName::new(device).unwrap()
}
