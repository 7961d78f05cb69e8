//! A watch whose subscription is replaced, after `Client::reconnect` or an outage.

use std::pin::pin;
use std::time::Duration;

use confd_ha::{
    Client, ErrorCode, HaState, HaView, Monitor, Node, Reconnect, Synchronised, Wait, Watch,
    WatchState,
};
use quorate_codec::confd_ha::{OrderNumber, Refusal};
use quorate_fixtures::confd::{Cluster, FakeConfd, Reaction};
use tokio::time::{Instant, sleep, timeout};

use crate::common::{Daemon, LONG, node0};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3600);

/// A schedule whose pause is longer than any window for a report, and shorter than two minutes.
fn slow() -> Reconnect {
    Reconnect::new().first_pause(MINUTE).longest_pause(MINUTE)
}

async fn evict_and_reconnect(daemon: &Daemon, client: &Client) {
    let _rival = daemon.client().await;
    client.lost().await;
    client.reconnect().await.unwrap();
}

/// Polls the watch for some time, and returns its view.
async fn view_after(watch: &mut Watch, time: Duration) -> HaView {
    timeout(time, watch.wait_for(|_| false)).await.expect_err("the watch goes on");
    watch.now().known().expect("the role is known").clone()
}

fn assert_in_sync(view: &HaView) {
    assert_eq!((view.role, view.synchronised), (HaState::Secondary, Synchronised::Yes));
}

#[tokio::test(start_paused = true)]
async fn watch_sees_a_join_during_which_it_is_not_polled() {
    for copy in [2 * SECOND, MINUTE] {
        for is_evicted in [true, false] {
            let fake = FakeConfd::builder().peer(node0()).sync_delay(copy);
            let daemon = Daemon::on_stopped_clock(fake).await;
            let client = daemon.client().await;
            let mut watch = client.watch().await.unwrap();
            if is_evicted {
                evict_and_reconnect(&daemon, &client).await;
            } else {
                let hasty = client.with_timeout(SECOND);
                hasty.be_secondary("node1", node0(), Wait::ForSync).await.unwrap_err();
                client.reconnect().await.unwrap();
            }
            assert_eq!(watch.changed().await.unwrap(), WatchState::Unknown);
            client.be_secondary("node1", node0(), Wait::ForSync).await.unwrap();
            assert_in_sync(&view_after(&mut watch, LONG).await);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn status_that_failed_before_a_reconnect_does_not_hide_a_join() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder().peer(node0())).await;
    let client = daemon.client().await;
    let mut watch = client.watch().await.unwrap();
    client.be_secondary("node1", node0(), Wait::ForSync).await.unwrap();
    let _rival = daemon.client().await;
    client.lost().await;
    // This queries the status, and leaves the failure for the next poll.
    assert_eq!(watch.changed().await.unwrap(), WatchState::Unknown);
    client.reconnect().await.unwrap();
    client.be_none().await.unwrap();
    client.be_secondary("node1", node0(), Wait::ForSync).await.unwrap();
    assert_in_sync(&view_after(&mut watch, SECOND / 10).await);
}

#[tokio::test(start_paused = true)]
async fn monitor_sees_a_join_that_is_quicker_than_a_subscription() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder().peer(node0())).await;
    let client = daemon.client().await;
    let monitor = Monitor::spawn(client.watch().await.unwrap());
    daemon.react_to_subscriptions(Some(Reaction::Delay(SECOND)));
    evict_and_reconnect(&daemon, &client).await;
    client.be_secondary("node1", node0(), Wait::ForSync).await.unwrap();
    sleep(LONG).await;
    assert_in_sync(monitor.now().known().unwrap());
    assert_eq!(daemon.subscriptions().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn reconnect_leaves_the_backoff_of_a_watch_alone() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let path = daemon.unix_path().unwrap().to_owned();
    let client = daemon.builder().reconnect(slow()).connect().await.unwrap();
    let mut watch = client.watch().await.unwrap();
    daemon.fake.stop().await;
    assert_eq!(watch.changed().await.unwrap(), WatchState::Unknown);
    let _restarted = FakeConfd::builder().unix(&path).start().await.unwrap();
    client.reconnect().await.unwrap();
    client.be_primary("n1").await.unwrap();
    timeout(SECOND, watch.changed()).await.expect_err("the role stays unknown");
    assert_eq!(view_after(&mut watch, 2 * MINUTE).await.role, HaState::Primary);
}

/// `reconnect` would replace a socket with a cancelled query, and so cause the next cancellation.
#[tokio::test(start_paused = true)]
async fn periodic_query_on_the_new_socket_is_not_cancelled() {
    let daemon =
        Daemon::on_stopped_clock(FakeConfd::builder().peer(node0()).sync_delay(HOUR)).await;
    let client = daemon.client().await;
    let mut watch = client.watch().await.unwrap();
    watch.set_refresh_interval(SECOND);
    let hasty = client.with_timeout(2 * SECOND);
    hasty.be_secondary("node1", node0(), Wait::ForSync).await.unwrap_err();
    // The query waits for the cancelled join, and then goes to the new socket.
    timeout(SECOND / 10, watch.wait_for(|_| false)).await.unwrap_err();
    daemon.react(OrderNumber::Status, Reaction::Delay(SECOND));
    client.reconnect().await.unwrap();
    timeout(SECOND / 10, watch.wait_for(|_| false)).await.unwrap_err();
    let connections = daemon.connections();
    client.reconnect().await.unwrap();
    assert_eq!(daemon.connections(), connections);
}

/// That socket may lead to a host that has lost power since.
#[tokio::test(start_paused = true)]
async fn attempt_that_began_before_a_reconnect_is_replaced() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = daemon.client().await;
    let events = client.events().reconnect(Reconnect::new()).subscribe().await.unwrap();
    let mut watch = Watch::new(events).ask(&client);
    daemon.react_to_subscriptions(Some(Reaction::Delay(2 * SECOND)));
    daemon.close_event_sockets();
    timeout(SECOND, watch.wait_for(|_| false)).await.unwrap_err();
    evict_and_reconnect(&daemon, &client).await;
    // The first subscription, the watch's attempt, and the replacement that the watch discards.
    assert_eq!(daemon.subscriptions().len(), 3);
    assert_eq!(view_after(&mut watch, LONG).await.role, HaState::None);
    assert_eq!(daemon.subscriptions().len(), 4);
}

#[tokio::test(start_paused = true)]
async fn reconnect_subscribes_only_for_a_watch_that_needs_it() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = daemon.client().await;
    let mut ended = client.watch().await.unwrap();
    daemon.close_event_sockets();
    ended.wait_for(|_| false).await.unwrap_err();
    drop(client.watch().await.unwrap());
    let unpolled = client.watch().await.unwrap();
    client.reconnect().await.unwrap();
    assert_eq!(daemon.subscriptions().len(), 3);

    for evictions in 1..=3 {
        evict_and_reconnect(&daemon, &client).await;
        client.reconnect().await.unwrap();
        assert_eq!(daemon.subscriptions().len(), 3 + evictions);
        // Until it is polled, the watch has its first socket, and the newest.
        assert_eq!(unpolled.now(), WatchState::Unknown);
        sleep(SECOND).await;
        timeout(LONG, daemon.wait_for_subscribers(2)).await.unwrap();
    }
    ended.changed().await.unwrap_err();

    let _newer_than_the_socket = client.watch().await.unwrap();
    client.reconnect().await.unwrap();
    assert_eq!(daemon.subscriptions().len(), 7);
    evict_and_reconnect(&daemon, &client).await;
    assert_eq!(daemon.subscriptions().len(), 9);
}

#[tokio::test(start_paused = true)]
async fn reconnect_succeeds_even_if_a_watch_cannot_subscribe() {
    for reaction in [Reaction::Silent, Reaction::Refuse(Refusal::new(ErrorCode::BadState))] {
        let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
        let client = daemon.builder().connect_timeout(SECOND).connect().await.unwrap();
        let events = daemon.builder().connect_timeout(HOUR).events().unwrap();
        let mut watch = Watch::new(events.subscribe().await.unwrap()).ask(&client);
        daemon.react_to_subscriptions(Some(reaction));
        let start = Instant::now();
        evict_and_reconnect(&daemon, &client).await;
        assert!(start.elapsed() < 2 * SECOND);
        client.be_primary("node1").await.unwrap();
        assert!(watch.wait_for(|state| state.known().is_some()).await.unwrap_err().is_closed());
    }
}

#[tokio::test(start_paused = true)]
async fn refresh_waits_for_a_subscription_that_outlasts_the_reconnect() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = daemon.builder().connect_timeout(SECOND).connect().await.unwrap();
    let events = daemon.builder().connect_timeout(HOUR).events().unwrap();
    let mut watch = Watch::new(events.subscribe().await.unwrap()).ask(&client);
    daemon.react_to_subscriptions(Some(Reaction::Delay(MINUTE)));
    evict_and_reconnect(&daemon, &client).await;
    assert_eq!(watch.refresh().await.unwrap().known().unwrap().role, HaState::None);
}

#[tokio::test(start_paused = true)]
async fn now_acknowledges_the_events_of_a_new_synchronous_subscription() {
    let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
    let client = daemon.client().await;
    let watch = Watch::new(client.events().sync().subscribe().await.unwrap()).ask(&client);
    evict_and_reconnect(&daemon, &client).await;
    let commands = async {
        client.be_primary("node1").await.unwrap();
        client.be_none().await.unwrap();
        client.be_primary("node1").await.unwrap();
    };
    let reader = async {
        loop {
            watch.now();
            sleep(SECOND / 10).await;
        }
    };
    tokio::select! {
        finished = timeout(LONG, commands) => finished.expect("the daemon is not blocked"),
        () = reader => {}
    }
}

#[tokio::test(start_paused = true)]
async fn synchronous_watch_blocks_a_restarted_daemon_only_until_it_is_read_or_dropped() {
    for is_dropped in [false, true] {
        let daemon = Daemon::on_stopped_clock(FakeConfd::builder()).await;
        let path = daemon.unix_path().unwrap().to_owned();
        let client = daemon.client().await;
        let watch = Watch::new(client.events().sync().subscribe().await.unwrap()).ask(&client);
        daemon.fake.stop().await;
        client.lost().await;
        let _restarted = FakeConfd::builder().unix(&path).peer(node0()).start().await.unwrap();
        client.reconnect().await.unwrap();

        let mut joined = pin!(client.be_secondary_joined("node1", node0()));
        timeout(SECOND, &mut joined).await.expect_err("nobody acknowledges the events");
        if is_dropped {
            drop(watch);
        } else {
            assert_eq!(watch.now(), WatchState::Unknown);
        }
        timeout(LONG, joined).await.expect("the daemon goes on").unwrap();
    }
}

#[test]
fn reconnect_keeps_its_time_limit_in_a_runtime_without_timers() {
    let home = quorate_tests::runtime::multi_thread(1);
    let daemon = home.block_on(Daemon::start(FakeConfd::builder()));
    let client = home.block_on(daemon.builder().connect_timeout(SECOND).connect()).unwrap();
    let events = daemon.builder().connect_timeout(HOUR).events().unwrap();
    let _watch = Watch::new(home.block_on(events.subscribe()).unwrap()).ask(&client);
    daemon.react_to_subscriptions(Some(Reaction::Silent));
    let _rival = home.block_on(daemon.client());

    let without_timers = tokio::runtime::Builder::new_current_thread().build().unwrap();
    without_timers.block_on(async {
        client.lost().await;
        client.reconnect().await.unwrap();
        client.be_primary("node1").await.unwrap();
    });
}

#[test]
fn new_subscription_does_not_depend_on_the_runtime_of_the_client() {
    let has_role =
        |role| move |state: &WatchState| state.known().is_some_and(|view| view.role == role);
    for is_dropped in [false, true] {
        let home = quorate_tests::runtime::multi_thread(1);
        let other = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let daemon = home.block_on(Daemon::start(FakeConfd::builder().peer(node0())));
        let client = other.block_on(daemon.client());
        let events = home.block_on(daemon.events());
        let mut watch = Watch::new(events).ask(&client);
        other.block_on(async {
            client.be_secondary("node1", node0(), Wait::ForSync).await.unwrap();
            evict_and_reconnect(&daemon, &client).await;
        });
        let resubscribed = home.spawn(async move {
            watch.wait_for(has_role(HaState::Secondary)).await.unwrap();
            watch
        });
        let mut watch = other.block_on(resubscribed).unwrap();
        let _idle = (!is_dropped).then_some(other);
        home.block_on(async {
            let mut waiting = pin!(timeout(LONG, watch.wait_for(has_role(HaState::None))));
            assert!(futures::poll!(&mut waiting).is_pending());
            daemon.lose_primary(ErrorCode::HaNoTick);
            waiting.await.expect("the event wakes the watch").unwrap();
        });
    }
}

/// A watched node 1, and node 2, whose reports the watch receives.
struct Pair {
    n1: Daemon,
    n2: Daemon,
    client: Client,
    n2_client: Client,
    watch: Watch,
}

impl Pair {
    async fn start() -> Self {
        let cluster = Cluster::new();
        let fake = |address| FakeConfd::builder().cluster(&cluster).ha_address(address);
        let n1 = Daemon::on_stopped_clock(fake("192.0.2.1").peer(node0())).await;
        let n2 = Daemon::on_stopped_clock(fake("192.0.2.2").peer(node0())).await;
        let client = n1.client().await;
        let n2_client = n2.client().await;
        let events = client.events().reconnect(slow()).subscribe().await.unwrap();
        let mut watch = Watch::new(events).ask(&client).add_secondary("n2", n2.events().await);
        watch.refresh().await.unwrap();
        Self { n1, n2, client, n2_client, watch }
    }

    async fn promoted() -> Self {
        let pair = Self::start().await;
        pair.client.be_primary("n1").await.unwrap();
        pair
    }

    /// Node 2 is ready on a report that follows no announcement, because the watch has read two of
    /// its joins in one backlog.
    async fn joined_twice() -> Self {
        let mut pair = Self::promoted().await;
        pair.join().await;
        pair.client.secondary_dead("n2").await.unwrap();
        pair.join().await;
        assert_eq!(pair.n2_after(SECOND).await, Some(Synchronised::Yes));
        pair
    }

    async fn join(&self) {
        self.n2_client.be_secondary("n2", node1(), Wait::ForSync).await.unwrap();
        sleep(SECOND).await;
    }

    /// Starts a copy that outlasts the test. Node 2 reports nothing.
    async fn start_copy(&self, primary: Node) {
        self.n2.set_sync_delay(HOUR);
        self.n2_client.be_secondary("n2", primary, Wait::No).await.unwrap();
        sleep(SECOND / 10).await;
    }

    async fn n2_after(&mut self, time: Duration) -> Option<Synchronised> {
        let view = view_after(&mut self.watch, time).await;
        view.secondary(&"n2".into()).map(|secondary| secondary.synchronised)
    }
}

fn node1() -> Node {
    Node::new("n1", "192.0.2.1")
}

/// The old subscription and the new one both carry the announcement.
#[tokio::test(start_paused = true)]
async fn secondary_that_joins_before_the_watch_is_polled_again_is_ready() {
    for is_before_reconnect in [true, false] {
        let mut pair = Pair::promoted().await;
        if is_before_reconnect {
            pair.join().await;
        }
        evict_and_reconnect(&pair.n1, &pair.client).await;
        pair.join().await;
        assert_eq!(pair.watch.now(), WatchState::Unknown);
        // No status can confirm the report any more.
        sleep(LONG).await;
        assert_eq!(pair.n2_after(LONG).await, Some(Synchronised::Yes));
    }
}

#[tokio::test(start_paused = true)]
async fn secondary_whose_join_is_read_without_a_poll_is_ready() {
    let mut pair = Pair::promoted().await;
    evict_and_reconnect(&pair.n1, &pair.client).await;
    pair.n2.set_sync_delay(3 * SECOND);
    pair.n2_client.be_secondary("n2", node1(), Wait::No).await.unwrap();
    // The first read finds the announcement, and the second the report.
    for _ in 0..2 {
        sleep(SECOND).await;
        assert_eq!(pair.watch.now(), WatchState::Unknown);
        sleep(LONG).await;
    }
    assert_eq!(pair.n2_after(LONG).await, Some(Synchronised::Yes));
}

#[tokio::test(start_paused = true)]
async fn report_from_before_a_reconnect_does_not_count_for_a_later_announcement() {
    // A status lists the node in time, or too late.
    for pause in [Duration::ZERO, LONG] {
        let mut pair = Pair::promoted().await;
        pair.n1.close_event_sockets();
        pair.n2_client.be_secondary("n2", node0(), Wait::ForSync).await.unwrap();
        evict_and_reconnect(&pair.n1, &pair.client).await;
        pair.start_copy(node1()).await;
        assert!(futures::poll!(pin!(pair.watch.changed())).is_pending());
        sleep(pause).await;
        assert_eq!(pair.n2_after(2 * MINUTE).await, Some(Synchronised::No));
    }
}

/// The first status lacks the node, and the announcement overtakes it. The second lists the node.
#[tokio::test(start_paused = true)]
async fn report_that_was_read_before_a_join_does_not_count_for_it() {
    for is_evicted_again in [false, true] {
        let mut pair = Pair::promoted().await;
        assert_eq!(pair.n2_after(SECOND).await, None);
        pair.n2_client.be_secondary("n2", node0(), Wait::ForSync).await.unwrap();
        evict_and_reconnect(&pair.n1, &pair.client).await;
        assert_eq!(pair.watch.changed().await.unwrap(), WatchState::Unknown);
        sleep(SECOND / 10).await;
        if is_evicted_again {
            evict_and_reconnect(&pair.n1, &pair.client).await;
        }
        pair.start_copy(node1()).await;
        assert_eq!(pair.n2_after(MINUTE).await, Some(Synchronised::No));
    }
}

/// The watch cannot tell this from a node that has stayed.
#[tokio::test(start_paused = true)]
async fn confirmed_report_does_not_count_for_a_node_that_returned_during_an_outage() {
    for is_confirmed_before in [true, false] {
        let mut pair =
            if is_confirmed_before { Pair::joined_twice().await } else { Pair::promoted().await };
        pair.n1.close_event_sockets();
        sleep(SECOND).await;
        if !is_confirmed_before {
            pair.join().await;
        }
        timeout(SECOND, pair.watch.wait_for(|_| false)).await.unwrap_err();
        pair.start_copy(node0()).await;
        pair.start_copy(node1()).await;
        assert_eq!(pair.n2_after(2 * MINUTE).await, Some(Synchronised::No));
    }
}

#[tokio::test(start_paused = true)]
async fn secondary_of_a_relay_stays_ready_after_a_reconnect() {
    let mut pair = Pair::start().await;
    pair.client.be_secondary("n1", node0(), Wait::ForSync).await.unwrap();
    pair.client.be_relay().await.unwrap();
    pair.watch.set_refresh_interval(SECOND);
    assert_eq!(pair.n2_after(LONG).await, None);
    pair.join().await;
    assert_eq!(pair.n2_after(LONG).await, Some(Synchronised::Yes));
    evict_and_reconnect(&pair.n1, &pair.client).await;
    assert_eq!(pair.n2_after(LONG).await, Some(Synchronised::Yes));
}

#[tokio::test(start_paused = true)]
async fn confirmed_report_outlasts_a_reconnect_but_not_another_announcement() {
    let mut pair = Pair::joined_twice().await;
    sleep(LONG).await;
    evict_and_reconnect(&pair.n1, &pair.client).await;
    assert_eq!(pair.n2_after(SECOND).await, Some(Synchronised::Yes));
    pair.start_copy(node0()).await;
    pair.start_copy(node1()).await;
    assert_eq!(pair.n2_after(SECOND).await, Some(Synchronised::No));
}

#[tokio::test(start_paused = true)]
async fn confirmed_report_does_not_count_for_a_node_that_left_and_returned_unannounced() {
    // The node leaves while its announcement may still be late, or long after that.
    for pause in [Duration::ZERO, LONG] {
        let mut pair = Pair::joined_twice().await;
        sleep(pause).await;
        pair.start_copy(node0()).await;
        assert_eq!(pair.n2_after(SECOND).await, None);
        pair.n1.close_event_sockets();
        sleep(SECOND).await;
        pair.start_copy(node1()).await;
        assert_eq!(pair.n2_after(2 * MINUTE).await, Some(Synchronised::No));
    }
}

#[tokio::test(start_paused = true)]
async fn confirmed_report_does_not_count_after_a_status_without_the_node() {
    let mut pair = Pair::joined_twice().await;
    pair.n1.close_event_sockets();
    sleep(SECOND).await;
    pair.start_copy(node0()).await;
    assert_eq!(pair.watch.refresh().await.unwrap(), WatchState::Unknown);
    pair.start_copy(node1()).await;
    assert_eq!(pair.n2_after(2 * MINUTE).await, Some(Synchronised::No));
}

#[tokio::test(start_paused = true)]
async fn confirmed_report_does_not_count_after_a_restart() {
    let mut pair = Pair::joined_twice().await;
    // Only the primary reports this, and the watch never receives that.
    pair.n1.close_event_sockets();
    sleep(SECOND).await;
    pair.start_copy(node0()).await;
    let path = pair.n1.unix_path().unwrap().to_owned();
    pair.n1.fake.stop().await;
    pair.client.lost().await;
    pair.n1.fake = FakeConfd::builder().unix(path).start().await.unwrap();
    // The watch queries the status, but its subscription is not restored yet.
    pair.n1.react_to_subscriptions(Some(Reaction::Close));
    pair.client.reconnect().await.unwrap();
    timeout(5 * SECOND, pair.watch.wait_for(|_| false)).await.unwrap_err();
    pair.n1.react_to_subscriptions(None);
    pair.client.be_primary("n1").await.unwrap();
    pair.n1.arrive(Node::new("n2", "192.0.2.2"));
    assert_eq!(pair.n2_after(2 * MINUTE).await, Some(Synchronised::No));
}
