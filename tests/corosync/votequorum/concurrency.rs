//! Many calls at a time on one connection.

use std::num::NonZeroU8;
use std::time::Duration;

use quorate_tests::live::for_both_transports;
use tokio::task::JoinSet;
use votequorum::{Client, CsError, Error, NodeId};

use crate::votequorum::support::{connect, daemons, on_every_daemon};

/// Makes one of four calls, each with a different result, and checks that result.
async fn call(client: &Client, number: u32) -> Result<(), Error> {
    match number % 4 {
        0 => assert_eq!(client.get_info(1).await?.node_id, NodeId::new(1)),
        1 => {
            let error = client.get_info(1000 + number).await.unwrap_err();
            assert_eq!(error.status(), Some(CsError::NotExist));
        }
        2 => {
            let error = client.set_votes(1000 + number, 1).await.unwrap_err();
            assert_eq!(error.status(), Some(CsError::NameNotFound));
        }
        _ => {
            let error = client.set_votes(1, 0).await.unwrap_err();
            assert_eq!(error.status(), Some(CsError::InvalidParam));
        }
    }
    Ok(())
}

/// Longer than these calls take on the slowest machine, under the slowest tool.
const TIMEOUT: Duration = Duration::from_secs(120);

async fn call_from_256_tasks(client: Client) {
    let mut tasks = JoinSet::new();
    for number in 0..256 {
        let client = client.clone();
        tasks.spawn(async move {
            for round in 0..20 {
                call(&client, number + round).await.unwrap();
            }
        });
    }
    while let Some(task) = tasks.join_next().await {
        task.unwrap();
    }
}

#[test]
fn pipelined_calls_get_their_own_replies() {
    on_every_daemon(async |bed| {
        for window in [1, 2, 64, 255] {
            let window = NonZeroU8::new(window).unwrap();
            let builder = bed.votequorum(1).window(window).call_timeout(TIMEOUT);
            call_from_256_tasks(connect(builder).await).await;
        }
    });
}

#[test]
fn calls_behind_a_registration_get_their_own_replies() {
    on_every_daemon(async |bed| {
        let client = connect(bed.votequorum(1)).await;
        for _ in 0..5 {
            let (registered, info, unknown, refused) = tokio::join!(
                client.qdevice_register("Q"),
                client.get_info(1),
                client.get_info(99),
                client.set_votes(99, 1),
            );
            registered.unwrap();
            assert_eq!(info.unwrap().node_id, NodeId::new(1));
            assert_eq!(unknown.unwrap_err().status(), Some(CsError::NotExist));
            assert_eq!(refused.unwrap_err().status(), Some(CsError::NameNotFound));
            client.qdevice_unregister("Q").await.unwrap();
        }
    });
}

#[test]
fn calls_from_many_threads_get_their_own_replies() {
    for_both_transports(|transport| {
        for bed in daemons(transport) {
            bed.block_on_multi_thread(async || {
                let client = connect(bed.votequorum(1).call_timeout(TIMEOUT)).await;
                tokio::spawn(call_from_256_tasks(client)).await.unwrap();
            });
        }
    });
}
