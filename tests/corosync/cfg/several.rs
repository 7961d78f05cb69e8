//! Several programs that take part in a shutdown.

use quorate::cfg::{
    Admin, Client, CsError, Error, ErrorKind, Event, Reconnect, ShutdownKind, ShutdownRequest,
    ShutdownRequests,
};
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::cfg::versions::connect;
use crate::cfg::{LONG, set_shutdown_timeout};
use quorate_tests::fake::on_fakes;
use quorate_tests::live::on_live_nodes;

async fn asked(requests: &mut ShutdownRequests) -> ShutdownRequest {
    match timeout(LONG, requests.next()).await.expect("in time").expect("not the end").unwrap() {
        Event::Requested(request) => request,
        other => panic!("{other:?}"),
    }
}

/// It is decided when all have answered, and one that refuses suffices. A listener that was dropped,
/// and one that stops while it is asked, agree. One that comes while it is pending is asked as well.
#[test]
fn all_have_a_say() {
    on_live_nodes(|node| {
        set_shutdown_timeout(node, LONG);
        node.run(async || {
            let admin = Admin::connect(Client::builder()).await.unwrap();
            let shut_down = || {
                let admin = admin.clone();
                tokio::spawn(async move { admin.shut_down(ShutdownKind::Request).await })
            };
            let mut listeners = Vec::new();
            for _ in 0..4 {
                let client = Client::connect().await.unwrap();
                listeners.push(client.shutdown_requests().await.unwrap());
            }
            let trying = shut_down();
            let first = asked(&mut listeners[0]).await;
            first.refuse().await.unwrap();
            for listener in &mut listeners[1..3] {
                asked(listener).await.allow().await.unwrap();
            }
            let _ = asked(&mut listeners[3]).await;
            // It waits for the last, and for no other call.
            for _ in 0..20 {
                admin.client().local_node().await.unwrap();
            }
            assert!(!trying.is_finished());
            listeners.pop();
            let refused = timeout(LONG, trying).await.unwrap().unwrap().unwrap_err();
            assert_eq!(refused.status(), Some(CsError::Busy));

            let trying = shut_down();
            let late = asked(&mut listeners[0]).await;
            let newcomer = Client::connect().await.unwrap();
            let mut newcomer = newcomer.shutdown_requests().await.unwrap();
            let last = asked(&mut newcomer).await;
            let stopping = listeners.pop().unwrap();
            stopping.stop().await.unwrap();
            asked(&mut listeners[1]).await.allow().await.unwrap();
            late.allow().await.unwrap();
            assert!(!trying.is_finished());
            last.allow().await.unwrap();
            timeout(LONG, trying).await.unwrap().unwrap().unwrap();
        });
        node.corosync().wait();
    });
}

async fn listener(fake: &FakeCorosync) -> Client {
    let builder = Client::builder().service(fake.name_of(ServiceName::Cfg));
    let builder = builder.server_uids([fake.uid()]).reconnect(Reconnect::default());
    builder.connect().await.unwrap()
}

fn shut_down(admin: &Admin) -> JoinHandle<Result<(), Error>> {
    let admin = admin.clone();
    tokio::spawn(async move { admin.shut_down(ShutdownKind::Request).await })
}

/// Returns when the daemon has asked its listeners, whose clients have received the question.
async fn is_asked(admin: &Admin, client: &Client) {
    let pending = admin.shut_down(ShutdownKind::Request).await.unwrap_err();
    assert_eq!(pending.status(), Some(CsError::Exist));
    client.local_node().await.unwrap();
}

/// corosync counts answers, and does not look at whose they are.
#[tokio::test(start_paused = true)]
async fn no_answer_counts_for_another_program() {
    on_fakes(Config::new([1, 2]), async |fake| {
        let (admin, client, other) =
            (connect(fake).await, listener(fake).await, listener(fake).await);
        let mut readers = Vec::new();
        for _ in 0..3 {
            readers.push(client.shutdown_requests().await.unwrap());
        }
        let mut others = other.shutdown_requests().await.unwrap();
        let trying = shut_down(&admin);
        let mut requests = Vec::new();
        for reader in &mut readers {
            requests.push(asked(reader).await);
        }
        // It cannot answer any more: it does not listen.
        drop(readers.pop());
        let gone = requests.pop().unwrap().allow().await.unwrap_err();
        assert_eq!(gone.kind(), ErrorKind::InvalidInput, "{gone}");
        requests.pop().unwrap().allow().await.unwrap();
        let again = requests.pop().unwrap().allow().await.unwrap_err();
        assert_eq!(again.kind(), ErrorKind::InvalidInput, "{again}");
        is_asked(&admin, &client).await;
        assert!(!trying.is_finished());
        asked(&mut others).await.allow().await.unwrap();
        trying.await.unwrap().unwrap();
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn no_answer_counts_for_the_next_shutdown() {
    on_fakes(Config::new([1, 2]), async |fake| {
        let (admin, client, other) =
            (connect(fake).await, listener(fake).await, listener(fake).await);
        let mut requests = client.shutdown_requests().await.unwrap();
        let mut others = other.shutdown_requests().await.unwrap();
        let trying = shut_down(&admin);
        let (late, _) = (asked(&mut requests).await, asked(&mut others).await);
        assert_eq!(trying.await.unwrap().unwrap_err().status(), Some(CsError::Busy));
        let trying = shut_down(&admin);
        asked(&mut others).await.allow().await.unwrap();
        is_asked(&admin, &client).await;
        // The next question is there, though it was not read.
        let late = late.allow().await.unwrap_err();
        assert_eq!(late.kind(), ErrorKind::InvalidInput, "{late}");
        is_asked(&admin, &client).await;
        asked(&mut requests).await.allow().await.unwrap();
        trying.await.unwrap().unwrap();
    })
    .await;
}

#[tokio::test]
async fn no_answer_goes_to_another_connection() {
    on_fakes(Config::new([1, 2]), async |fake| {
        let (admin, client, other) =
            (connect(fake).await, listener(fake).await, listener(fake).await);
        let mut requests = client.shutdown_requests().await.unwrap();
        let mut others = other.shutdown_requests().await.unwrap();
        let lose = async || {
            fake.inject(Fault::CloseOnRequest);
            assert_eq!(client.local_node().await.unwrap_err().kind(), ErrorKind::Lost);
            client.local_node().await.unwrap();
        };
        lose().await;
        let trying = shut_down(&admin);
        let last = asked(&mut others).await;
        is_asked(&admin, &client).await;
        lose().await;
        // It is read only now, when there is another connection.
        let stale = loop {
            match requests.next().await.unwrap().unwrap() {
                Event::Requested(request) => break request,
                Event::Lost { .. } | Event::Restored => {}
                other => panic!("{other:?}"),
            }
        };
        let error = stale.allow().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Lost, "{error}");
        // Neither this client nor the other has answered.
        is_asked(&admin, &client).await;
        assert!(!trying.is_finished());
        drop(last);
    })
    .await;
}
