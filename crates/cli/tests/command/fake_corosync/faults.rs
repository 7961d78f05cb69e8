//! Every fault of the fake corosync either lasts, or says that it has reached nobody.

use std::time::Duration;

use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::corosync::engine::{Config, MembershipError, ServiceName};
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use votequorum::{Client, Error};

/// The faults that last, each with the one that ends it.
const LASTING: [(Fault, Fault); 4] = [
    (Fault::KeepOut, Fault::LetIn),
    (Fault::DelayReplies(Duration::from_secs(3600)), Fault::DelayReplies(Duration::ZERO)),
    (Fault::StopReading, Fault::ResumeReading),
    (Fault::Congest, Fault::Relieve),
];

const MOMENTARY: [Fault; 14] = [
    Fault::DropReplies(1),
    Fault::CloseOnRequest,
    Fault::Die,
    Fault::Truncate,
    Fault::BadMagic,
    Fault::BadPointer,
    Fault::BadLength,
    Fault::ShortEvent,
    Fault::Unasked,
    Fault::BadResponseId,
    Fault::Garbage,
    Fault::UnknownNotification,
    Fault::OversizeEvent,
    Fault::Flood(1),
];

fn start(transport: ConnectionType) -> FakeCorosync {
    let builder = FakeCorosync::builder(Config::new([1, 2])).services(ServiceName::ALL);
    builder.unique_name().connection_type(transport).start().unwrap()
}

/// Returns a new client of `node`, after one successful call.
async fn served(fake: &FakeCorosync, node: u32) -> Result<Client, Error> {
    let name = fake.node(node).name_of(ServiceName::Votequorum);
    let client = Client::builder().service(name).server_uids([fake.uid()]).connect().await?;
    client.local_info().await?;
    Ok(client)
}

#[tokio::test(start_paused = true)]
async fn lasting_faults_reach_later_clients_of_their_node() {
    for transport in [ConnectionType::Shm, ConnectionType::Socket] {
        for (fault, end) in LASTING {
            let fake = start(transport);
            fake.node(2).try_inject(fault.clone()).unwrap();
            assert!(served(&fake, 2).await.is_err(), "{fault:?} over {transport:?}");
            served(&fake, 1).await.unwrap();
            fake.node(2).try_inject(end).unwrap();
            served(&fake, 2).await.unwrap();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn restart_ends_lasting_faults_except_keep_out() {
    for (fault, _) in LASTING {
        let fake = start(ConnectionType::Shm);
        fake.inject(fault.clone());
        fake.crash(1).unwrap();
        fake.join(1).unwrap();
        assert_eq!(served(&fake, 1).await.is_err(), fault == Fault::KeepOut, "{fault:?}");

        // A fault of a stopped node is one of its next daemon.
        fake.crash(1).unwrap();
        fake.inject(fault.clone());
        fake.join(1).unwrap();
        assert!(served(&fake, 1).await.is_err(), "{fault:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn death_ends_lasting_faults() {
    let fake = start(ConnectionType::Shm);
    let _client = served(&fake, 1).await.unwrap();
    fake.inject(Fault::StopReading);
    fake.try_inject(Fault::Die).unwrap();
    served(&fake, 1).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn momentary_faults_fail_without_a_client_on_their_node() {
    let fake = start(ConnectionType::Shm);
    let _elsewhere = served(&fake, 2).await.unwrap();
    for fault in MOMENTARY {
        let error = fake.try_inject(fault).unwrap_err();
        assert!(error.to_string().contains("reached nobody: node 1 has no"), "{error}");
    }
    served(&fake, 1).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn momentary_faults_fail_without_a_client_that_they_apply_to() {
    let fake = start(ConnectionType::Socket);
    let client = served(&fake, 1).await.unwrap();
    for fault in [Fault::BadMagic, Fault::BadPointer, Fault::Flood(1)] {
        assert!(fake.try_inject(fault.clone()).is_err(), "{fault:?}");
    }
    let _watch = client.watch().await.unwrap();
    fake.try_inject(Fault::Flood(1)).unwrap();
    fake.try_inject(Fault::Garbage).unwrap();
}

#[tokio::test]
async fn unknown_node_is_not_reported_as_stopped() {
    let fake = start(ConnectionType::Shm);
    for result in [fake.crash(9), fake.leave(9), fake.pause(9), fake.resume(9)] {
        assert_eq!(result, Err(MembershipError::UnknownNode(9.into())));
    }
    let error = fake.node(9).try_inject(Fault::Congest).unwrap_err();
    assert_eq!(error.to_string(), "node 9 is not configured");
    fake.crash(2).unwrap();
    assert_eq!(fake.crash(2), Err(MembershipError::NotRunning(2.into())));
}
