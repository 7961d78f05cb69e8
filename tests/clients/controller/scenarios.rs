//! One test for each rule of the controller. In all of them, the cluster checks every write.

use std::fs;
use std::time::Duration;

use confd_ha::{ErrorCode, HaState};
use quorate_codec::confd_ha::Order;
use quorate_tests::history::{Conf, Lab};
use quorate_tests::live::{TOKEN, has_corosync};

use super::cluster::{Cluster, SECOND, with_paused_clock, with_real_clock};
use super::example::State;

const LONG_COPY: Duration = Duration::from_secs(30);

fn three_nodes() -> Cluster {
    let conf = Conf::parse("nodes 1 2 3");
    Cluster::new(Lab::fake(&conf, TOKEN), &conf)
}

/// Runs a test on three nodes that are in sync, with node 1 as the primary.
fn on_three_nodes(test: impl AsyncFnOnce(&mut Cluster)) {
    with_paused_clock(async {
        let mut cluster = three_nodes();
        cluster.steps("start 1 2 3").await;
        for id in [1, 2, 3] {
            cluster.start(id).await;
        }
        assert_eq!(cluster.settle_complete().await, 1);
        test(&mut cluster).await;
    });
}

async fn power_off(cluster: &mut Cluster, id: u32) {
    cluster.kill_controller(id).await;
    cluster.stop_confd(id).await;
    cluster.steps(&format!("crash {id}")).await;
}

async fn power_on(cluster: &mut Cluster, id: u32) {
    cluster.start(id).await;
    cluster.steps(&format!("start {id}")).await;
}

#[track_caller]
fn assert_blocked(cluster: &Cluster, id: u32, reason: &str) {
    let state = cluster.state(id).unwrap();
    assert!(matches!(&state, State::Blocked(text) if text.contains(reason)), "{state}");
    assert_eq!(cluster.confd(id).write("key", "value"), Err(ErrorCode::NotWritable));
}

/// Leaves node 3 in the middle of a long copy from node 1.
async fn begin_long_copy(cluster: &mut Cluster) {
    cluster.confd(3).set_sync_delay(LONG_COPY);
    cluster.confd(3).lose_primary(ErrorCode::HaClosed);
    cluster.pass(5 * SECOND).await;
    assert_eq!(cluster.state(3), Some(State::Copying { primary: 1 }));
}

#[test]
fn a_first_start_needs_a_name_and_every_node() {
    with_paused_clock(async {
        let mut cluster = three_nodes();
        cluster.first = None;
        for id in [1, 2, 3] {
            cluster.start_confd(id).await;
            cluster.confd(id).write("owner", &id.to_string()).unwrap();
            power_on(&mut cluster, id).await;
        }
        assert_eq!(cluster.settle().await, None);
        assert_blocked(&cluster, 1, "--first");

        cluster.first = Some(2);
        power_off(&mut cluster, 3).await;
        for id in [1, 2] {
            cluster.kill_controller(id).await;
            cluster.start_controller(id);
        }
        assert_eq!(cluster.settle().await, None);
        power_on(&mut cluster, 3).await;
        assert_eq!(cluster.settle_complete().await, 2);
        assert_eq!(cluster.confd(1).data()["owner"], "2");
    });
}

#[test]
fn writes_are_blocked_while_corosync_has_never_run() {
    with_paused_clock(async {
        let mut cluster = three_nodes();
        cluster.start(1).await;
        cluster.pass(2 * SECOND).await;
        assert_blocked(&cluster, 1, "waiting for corosync");
    });
}

#[test]
fn a_returning_primary_follows_its_successor() {
    for (fault, repair) in [
        ("partition 1 / 2,3", "merge"),
        ("firewall 1 in", "merge"),
        ("pause 1", "resume 1"),
        ("crash 1", "start 1"),
        ("stop 1", "start 1"),
    ] {
        println!("{fault}");
        on_three_nodes(async |cluster| {
            cluster.steps(fault).await;
            let successor = cluster.settle().await.expect("the majority has a primary");
            assert_ne!(successor, 1);
            assert_eq!(cluster.confd(1).status().state, HaState::None);
            cluster.steps(repair).await;
            assert_eq!(cluster.settle_complete().await, successor);
        });
    }
}

#[test]
fn a_secondary_takes_over_from_a_stopped_confd() {
    on_three_nodes(async |cluster| {
        cluster.stop_confd(1).await;
        let successor = cluster.settle().await.expect("the majority has a primary");
        cluster.start_confd(1).await;
        assert_eq!(cluster.settle_complete().await, successor);
    });
}

#[test]
fn an_empty_node_is_not_promoted_although_first_still_names_it() {
    on_three_nodes(async |cluster| {
        cluster.wipe(1).await;
        cluster.start_confd(1).await;
        assert_ne!(cluster.settle_complete().await, 1);
    });
}

#[test]
fn a_node_that_loses_its_subscription_and_its_primary_takes_no_writes() {
    on_three_nodes(async |cluster| {
        // Not even if somebody has made it writable.
        let socket = cluster.confd(2).unix_path().unwrap();
        confd_ha::Client::builder().unix(socket).set_read_only(false).await.unwrap();
        cluster.confd(2).close_event_sockets();
        cluster.confd(2).lose_primary(ErrorCode::HaClosed);
        cluster.pass(SECOND / 2).await;
        assert_eq!(cluster.confd(2).status().state, HaState::None);
        assert_blocked(cluster, 2, "");
        assert_eq!(cluster.settle_complete().await, 1);
    });
}

#[test]
fn a_node_steps_down_during_a_copy() {
    on_three_nodes(async |cluster| {
        begin_long_copy(cluster).await;
        // Unlike a partition, this leaves ConfD's connection intact.
        cluster.steps("stop 3").await;
        assert_eq!(cluster.settle().await, Some(1));
        assert_blocked(cluster, 3, "not connected to corosync");
        assert_eq!(cluster.confd(1).status().nodes.len(), 1, "the copy has ended");
    });
}

#[test]
fn half_a_copy_is_not_promoted() {
    on_three_nodes(async |cluster| {
        // Node 2 stays behind in an earlier term than node 3.
        cluster.confd(2).set_sync_delay(LONG_COPY);
        cluster.confd(2).lose_primary(ErrorCode::HaClosed);
        cluster.pass(5 * SECOND).await;
        begin_long_copy(cluster).await;
        power_off(cluster, 1).await;
        assert_eq!(cluster.settle().await, None);
        assert_blocked(cluster, 3, "no node is known to have all writes");

        // Not even by the operator.
        cluster.accept_term = Some(cluster.record(3).load().unwrap().synced.number);
        cluster.kill_controller(3).await;
        cluster.start_controller(3);
        assert_eq!(cluster.settle().await, None);

        cluster.confd(2).set_sync_delay(SECOND);
        cluster.confd(3).set_sync_delay(SECOND);
        power_on(cluster, 1).await;
        assert_eq!(cluster.settle_complete().await, 1);
    });
}

#[test]
fn a_stale_node_and_an_empty_one_promote_nobody() {
    on_three_nodes(async |cluster| {
        power_off(cluster, 1).await;
        let successor = cluster.settle().await.unwrap();
        let emptied = if successor == 2 { 3 } else { 2 };
        power_off(cluster, successor).await;
        cluster.wipe(emptied).await;
        cluster.start_confd(emptied).await;
        power_on(cluster, 1).await;
        assert_eq!(cluster.settle().await, None);
        assert_blocked(cluster, 1, "most nodes are absent or have never been in sync");
        power_on(cluster, successor).await;
        assert_eq!(cluster.settle_complete().await, successor);
    });
}

#[test]
fn a_restarted_secondary_that_missed_a_write_is_not_promoted() {
    on_three_nodes(async |cluster| {
        // Nodes 1 and 3 get a write before the primary's controller hears of the loss of node 2.
        cluster.stop_confd(2).await;
        cluster.kill_controller(1).await;
        cluster.hosts.write_everywhere();
        cluster.start_confd(2).await;
        cluster.pass(3 * SECOND).await;
        power_off(cluster, 1).await;
        assert_eq!(cluster.settle().await, Some(3));
        power_on(cluster, 1).await;
        assert_eq!(cluster.settle_complete().await, 3);
    });
}

#[test]
fn forced_votes_do_not_make_a_minority_writable() {
    on_three_nodes(async |cluster| {
        cluster.steps("partition 1 / 2,3; expected 1 1").await;
        let successor = cluster.settle().await.unwrap();
        assert_blocked(cluster, 1, "without a majority");
        cluster.steps("merge").await;
        assert_eq!(cluster.settle_complete().await, successor);
    });
}

#[test]
fn restarting_a_controller_changes_no_role() {
    on_three_nodes(async |cluster| {
        let role_changes = |cluster: &Cluster| {
            let orders = [1, 2, 3].into_iter().flat_map(|id| cluster.confd(id).orders());
            orders.filter(|order| *order != Order::Status).count()
        };
        let before = role_changes(cluster);
        cluster.kill_controller(1).await;
        assert_eq!(cluster.settle().await, None);
        assert_blocked(cluster, 2, "node 1 was primary, and may still take writes");
        cluster.start_controller(1);
        assert_eq!(cluster.settle_complete().await, 1);

        cluster.kill_controller(2).await;
        assert_eq!(cluster.settle().await, Some(1));
        cluster.start_controller(2);
        assert_eq!(cluster.settle_complete().await, 1);
        assert_eq!(role_changes(cluster), before);
    });
}

#[test]
fn a_hung_primary_is_replaced_only_once_it_is_stopped() {
    on_three_nodes(async |cluster| {
        cluster.set_hung(1, true);
        cluster.pass(15 * SECOND).await;
        assert_eq!(cluster.settle().await, None);
        assert_blocked(cluster, 2, "node 1 was primary, and may still take writes");
        cluster.stop_confd(1).await;
        assert!(cluster.settle().await.is_some());
    });
}

#[test]
fn a_hung_secondary_does_not_stop_the_primary() {
    on_three_nodes(async |cluster| {
        cluster.set_hung(3, true);
        cluster.pass(15 * SECOND).await;
        assert_eq!(cluster.settle().await, Some(1));
        cluster.set_hung(3, false);
        assert_eq!(cluster.settle_complete().await, 1);
    });
}

#[test]
fn after_a_power_failure_a_secondary_is_promoted_only_if_the_operator_accepts_its_term() {
    on_three_nodes(async |cluster| {
        for id in [1, 2, 3] {
            cluster.kill_controller(id).await;
        }
        for id in [1, 2, 3] {
            power_off(cluster, id).await;
        }
        let term = cluster.record(3).load().unwrap().synced.number;
        cluster.accept_term = Some(term + 1);
        power_on(cluster, 2).await;
        power_on(cluster, 3).await;
        assert_eq!(cluster.settle().await, None);
        assert_blocked(cluster, 3, &format!("all writes of term {term}; node 1 had them"));

        cluster.accept_term = Some(term);
        cluster.kill_controller(3).await;
        cluster.start_controller(3);
        assert_eq!(cluster.settle().await, Some(3));
        power_on(cluster, 1).await;
        assert_eq!(cluster.settle_complete().await, 3);
    });
}

#[test]
fn a_damaged_record_is_named_and_left_alone() {
    on_three_nodes(async |cluster| {
        let path = cluster.record(1).path();
        let record = fs::read(&path).unwrap();
        let damaged = [&b""[..], &record[..record.len() / 2], b"{}", b"\xff\xfe", &[b' '; 10_000]];
        for bytes in damaged {
            fs::write(&path, bytes).unwrap();
            assert!(cluster.settle().await.is_some());
            assert_blocked(cluster, 1, &format!("cannot read {}", path.display()));
            assert_eq!(fs::read(&path).unwrap(), bytes);
        }
        fs::remove_file(path).unwrap();
        assert_ne!(cluster.settle_complete().await, 1);
    });
}

#[test]
fn a_write_that_a_secondary_missed_is_in_a_later_term() {
    on_three_nodes(async |cluster| {
        // Only the replication link of node 2 fails, and its controller cannot begin a copy.
        cluster.confd(2).hold_orders(true);
        cluster.confd(2).lose_primary(ErrorCode::HaClosed);
        cluster.pass(2 * SECOND).await;
        cluster.stop_confd(1).await;
        cluster.pass(SECOND / 2).await;
        cluster.confd(2).hold_orders(false);
        assert_eq!(cluster.settle().await, Some(3));
    });
}

#[test]
fn a_secondary_takes_over_although_the_other_was_copying() {
    on_three_nodes(async |cluster| {
        begin_long_copy(cluster).await;
        cluster.stop_confd(1).await;
        cluster.pass(5 * SECOND).await;
        assert_eq!(cluster.state(3), Some(State::Copying { primary: 2 }));
        assert_blocked(cluster, 2, "waiting until most nodes are in sync");
        cluster.pass(LONG_COPY).await;
        assert_eq!(cluster.settle().await, Some(2));
    });
}

#[test]
fn accepting_an_earlier_term_promotes_nobody() {
    on_three_nodes(async |cluster| {
        power_off(cluster, 2).await;
        assert_eq!(cluster.settle().await, Some(1));
        power_off(cluster, 1).await;
        cluster.settle().await;
        cluster.accept_term = Some(cluster.record(2).load().unwrap().synced.number);
        power_on(cluster, 2).await;
        assert_eq!(cluster.settle().await, None);
    });
}

#[test]
fn a_term_does_not_count_until_most_nodes_have_promised() {
    on_three_nodes(async |cluster| {
        cluster.confd(2).hold_orders(true);
        cluster.confd(3).hold_orders(true);
        cluster.confd(3).lose_primary(ErrorCode::HaClosed);
        cluster.pass(2 * SECOND).await;
        assert_blocked(cluster, 1, "waiting for the others");
        let record = cluster.record(1).load().unwrap();
        assert!(record.synced < record.promised);
    });
}

#[test]
fn a_secondary_that_has_not_noticed_its_removal_copies_again() {
    on_three_nodes(async |cluster| {
        cluster.confd(2).report(Some(cluster.confd(2).status()));
        cluster.confd(2).lose_primary(ErrorCode::HaClosed);
        assert_eq!(cluster.settle_complete().await, 1);
    });
}

#[test]
fn on_real_corosync_failovers_and_a_power_failure_lose_no_write() {
    if !has_corosync() {
        return;
    }
    let conf = Conf::parse("nodes 1 2 3");
    let mut cluster = Cluster::new(Lab::live(&conf, TOKEN), &conf);
    with_real_clock(async move {
        for id in [1, 2, 3] {
            power_on(&mut cluster, id).await;
        }
        let first = cluster.settle_complete().await;
        cluster.steps(&format!("partition {first}; expected {first} 1")).await;
        // On a busy machine the other two can lose each other as well, and then promote nobody.
        assert_ne!(cluster.settle().await, Some(first));
        cluster.steps("merge").await;
        let second = cluster.settle_complete().await;

        cluster.stop_confd(second).await;
        cluster.settle().await;
        for id in [1, 2, 3] {
            power_off(&mut cluster, id).await;
        }
        for id in [1, 2, 3] {
            power_on(&mut cluster, id).await;
        }
        cluster.settle_complete().await;
        assert!(cluster.hosts.failovers > 0);
    });
}
