//! No command waits in vain, and none runs after its connection was abandoned.

use confd_ha::{Builder, ErrorKind, HaState, Wait};
use quorate_fixtures::confd::Greeting;
use tokio::time::{sleep, timeout};

use crate::site::{SECOND, Site, builder, primary, reconnecting, side_by_side};

#[test]
#[ignore = "slow"]
fn short_faults() {
    side_by_side![
        join_fails_if_it_is_sent_to_a_dead_host(reconnecting(), ErrorKind::Lost),
        join_fails_if_it_is_sent_to_a_dead_host(builder(), ErrorKind::Evicted),
        join_fails_if_it_is_sent_after_an_unseen_eviction(),
        join_outlasts_an_eviction(reconnecting()),
        join_outlasts_an_eviction(builder()),
        join_that_the_daemon_has_read_outlasts_a_reset(),
        abandoned_read_only_request_is_not_retransmitted(),
        abandoned_promotion_is_not_retransmitted_after_a_drop(),
        abandoned_join_is_not_retransmitted(Ending::Drop),
        abandoned_join_is_not_retransmitted(Ending::Reconnect),
        join_without_waiting_is_delivered_after_a_drop(),
    ];
}

/// Heals the network, and leaves time for TCP to retransmit.
async fn heal_and_wait(site: &Site) {
    // Lets the client's task close its socket first.
    sleep(SECOND / 10).await;
    site.heal();
    sleep(5 * SECOND).await;
}

async fn join_fails_if_it_is_sent_to_a_dead_host(mut site: Site, confd: Builder, kind: ErrorKind) {
    let client = confd.connect().await.unwrap();
    sleep(SECOND).await;
    site.power_off();
    site.power_on().await;
    let join = client.be_secondary_joined("n1", primary());
    let error = timeout(15 * SECOND, join).await.unwrap().unwrap_err();
    assert_eq!((error.kind(), error.may_have_executed()), (kind, true), "{error}");
}

async fn join_fails_if_it_is_sent_after_an_unseen_eviction(site: Site) {
    let client = site.client().await;
    site.filter("tcp flags & fin == fin drop");
    let _rival = site.take_over().await;
    let join = client.be_secondary_joined("n1", primary());
    let error = timeout(15 * SECOND, join).await.unwrap().unwrap_err();
    assert_eq!((error.kind(), error.may_have_executed()), (ErrorKind::Evicted, true), "{error}");
}

async fn join_outlasts_an_eviction(site: Site, confd: Builder) {
    site.daemon().set_sync_delay(6 * SECOND);
    let client = confd.connect().await.unwrap();
    let (joined, _rival) = tokio::join!(client.be_secondary_joined("n1", primary()), async {
        site.daemon().wait_for_orders(1).await;
        site.take_over().await
    });
    joined.unwrap();
    assert_eq!(client.lost().await.kind(), ErrorKind::Evicted);
}

async fn join_that_the_daemon_has_read_outlasts_a_reset(site: Site) {
    site.daemon().set_sync_delay(6 * SECOND);
    let client = site.client().await;
    let ports = site.ports();
    let (joined, _lost) = tokio::join!(client.be_secondary_joined("n1", primary()), async {
        site.daemon().wait_for_orders(2).await;
        client.status().await.unwrap();
        site.reset(&ports);
        tokio::join!(client.lost(), client.status())
    });
    joined.unwrap();
}

async fn abandoned_read_only_request_is_not_retransmitted(site: Site) {
    let confd = builder().call_timeout(SECOND);
    builder().set_read_only(true).await.unwrap();
    site.daemon().greet(Greeting::Delay(4 * SECOND));
    let (result, ()) = tokio::join!(confd.set_read_only(false), async {
        sleep(SECOND / 2).await;
        site.filter("tcp dport 4565 drop");
    });
    let error = result.unwrap_err();
    assert!(error.is_timeout() && error.may_have_executed(), "{error}");
    heal_and_wait(&site).await;
    assert!(site.daemon().is_read_only());
}

async fn abandoned_promotion_is_not_retransmitted_after_a_drop(site: Site) {
    let client = site.client().await.with_timeout(SECOND);
    site.partition();
    assert!(client.be_primary("n1").await.unwrap_err().may_have_executed());
    drop(client);
    heal_and_wait(&site).await;
    assert_eq!(site.daemon().status().state, HaState::None);
}

enum Ending {
    Drop,
    Reconnect,
}

async fn abandoned_join_is_not_retransmitted(site: Site, ending: Ending) {
    let client = site.client().await.with_timeout(2 * SECOND);
    for port in site.ports() {
        site.filter(&format!("tcp sport {port} drop"));
    }
    assert!(client.be_secondary_joined("n1", primary()).await.unwrap_err().may_have_executed());
    match ending {
        Ending::Drop => drop(client),
        Ending::Reconnect => client.reconnect().await.unwrap(),
    }
    heal_and_wait(&site).await;
    assert_eq!(site.daemon().status().state, HaState::None);
}

async fn join_without_waiting_is_delivered_after_a_drop(site: Site) {
    let client = site.client().await;
    client.be_primary("n1").await.unwrap();
    site.partition();
    client.be_secondary("n1", primary(), Wait::No).await.unwrap();
    // A watch follows each join with a status query.
    client.with_timeout(SECOND / 10).status().await.unwrap_err();
    drop(client);
    heal_and_wait(&site).await;
    site.daemon().wait_for_status(|status| status.state == HaState::Secondary).await;
}
