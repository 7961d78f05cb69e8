//! The guide's failover service.

#![expect(dead_code, reason = "`run` waits for signals, and uses the default addresses")]

use quorate_fixtures::confd::{Cluster, FakeConfd};
use quorate_fixtures::corosync::{
    FakeCorosync,
    engine::{Config, ServiceName},
};

quorate_tests::from_page! { "docs/library/elections.md",
    use std::time::Duration;

    use confd_ha::role::{Goal, Holder, State};
    use confd_ha::{Client, Node};
    use tokio::signal::unix::{SignalKind, signal};
    use tokio::sync::mpsc;
    use tokio::time::timeout;
    use votequorum::{Monitor, MonitorBuilder, NodeId, Verdict};

    type Failure = Box<dyn std::error::Error + Send + Sync>;

    async fn run(id: u32, is_primary: bool, elected: mpsc::Receiver<Goal>) -> Result<(), Failure> {
        let mut stop = signal(SignalKind::terminate())?;
        let mut restart = signal(SignalKind::user_defined2())?;
        let confd = Client::builder().from_env().token_file("/etc/confd/ha-token");
        let (quorum, confd) = start(id, is_primary, Monitor::builder(), confd).await;
        let served = tokio::select! {
            served = serve(quorum.clone(), confd.clone(), elected) => served,
            _ = stop.recv() => Ok(()),
            _ = restart.recv() => {
                if quorum.now().is_quorate() && confd.now().state == State::Open {
                    confd.detach().await;
                    return Ok(());
                }
                Ok(())
            }
        };
        confd.close().await?;
        served
    }

    async fn start(id: u32, is_primary: bool, corosync: MonitorBuilder, confd: confd_ha::Builder) -> (Monitor, Holder) {
        let quorum = timeout(Duration::from_secs(1), corosync.start()).await;
        let is_quorate = quorum.as_ref().is_ok_and(|quorum| quorum.now().is_quorate());
        let confd = Holder::builder(confd, format!("n{id}")).keep_primary(is_primary && is_quorate).spawn();
        match quorum {
            Ok(quorum) => (quorum, confd),
            Err(_) => (corosync.start().await, confd),
        }
    }

    async fn serve(mut quorum: Monitor, mut confd: Holder, mut elected: mpsc::Receiver<Goal>) -> Result<(), Failure> {
        let mut rejoin = None;
        loop {
            let (verdict, goal) = tokio::select! {
                goal = elected.recv() => {
                    let Some(goal) = goal else { return Ok(()) };
                    rejoin = matches!(goal, Goal::Secondary(_)).then(|| goal.clone());
                    (quorum.now(), Some(goal))
                }
                verdict = quorum.changed() => (verdict?, rejoin.clone()),
                report = confd.changed() => {
                    println!("ConfD: {}", report?);
                    (quorum.now(), rejoin.clone())
                }
            };
            let Verdict::Yes(view) = verdict else {
                confd.set_goal(Goal::Closed);
                continue;
            };
            if let Some(goal) = goal {
                confd.set_goal(goal);
            }
            drop_absent_secondaries(&confd, &view.members);
        }
    }

    fn drop_absent_secondaries(confd: &Holder, members: &[NodeId]) {
        let is_member = |node: &Node| members.iter().any(|member| node.id == format!("n{member}").into());
        for node in confd.now().secondaries.into_iter().filter(|node| !is_member(node)) {
            let confd = confd.clone();
            tokio::spawn(async move {
                if let Err(error) = confd.secondary_dead(node.id.clone()).await {
                    println!("commits may wait for {node}: {error}");
                }
            });
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_primary_outlasts_a_secondary_and_a_restart_but_not_its_quorum() {
    let config = Config::new([1, 2, 3]).realistic_timing();
    let corosync =
        FakeCorosync::builder(config).unique_name().services(ServiceName::ALL).start().unwrap();
    let replication = Cluster::new();
    let socket = |id: u32| std::env::temp_dir().join(format!("confd-{}-{id}", std::process::id()));
    let daemon = async |id: u32| {
        let fake =
            FakeConfd::builder().cluster(&replication).ha_address(format!("10.0.0.{id}").as_str());
        fake.unix(socket(id)).start().await.unwrap()
    };
    let service = async |id: u32, is_primary: bool| {
        let quorum = Monitor::builder().connect_options(corosync.node(id).connect_options());
        let (quorum, confd) =
            start(id, is_primary, quorum, Client::builder().unix(socket(id)).token("secret")).await;
        let (election, elected) = mpsc::channel(1);
        tokio::spawn(serve(quorum, confd.clone(), elected));
        (confd, election)
    };
    let reaches = async |holder: &Holder, state| {
        let mut holder = holder.clone();
        timeout(Duration::from_secs(15), holder.wait_for(|now| now.state == state))
            .await
            .unwrap()
            .unwrap()
    };
    let primary = daemon(1).await;
    let secondary = daemon(2).await;
    let (n1, election) = service(1, false).await;
    election.send(Goal::Primary).await.unwrap();
    reaches(&n1, State::Open).await;
    let (n2, election) = service(2, false).await;
    election.send(Goal::Secondary(Node::new("n1", "10.0.0.1"))).await.unwrap();
    reaches(&n2, State::InSync).await;

    // The service of node 1 restarts.
    n1.detach().await;
    let (n1, _election) = service(1, true).await;
    assert_eq!(reaches(&n1, State::Open).await.secondaries.len(), 1);

    // Node 2 is cut off. Without the service, this commit would wait for a minute.
    replication.partition([&secondary]);
    corosync.partition(&[vec![1, 3], vec![2]]).unwrap();
    let commit = timeout(Duration::from_secs(15), primary.commit("key", "alone"));
    assert_eq!(commit.await.unwrap().unwrap().secondaries, 0);
    reaches(&n2, State::Closed).await;

    replication.heal();
    corosync.merge();
    reaches(&n2, State::InSync).await;
    assert_eq!(secondary.data(), primary.data());

    // Node 1 is cut off while its service restarts.
    n1.detach().await;
    corosync.partition(&[vec![1], vec![2, 3]]).unwrap();
    tokio::time::sleep(Duration::from_secs(15)).await;
    let (n1, election) = service(1, true).await;
    reaches(&n1, State::Closed).await;

    // Node 1 is elected again, and then loses its quorum.
    corosync.merge();
    tokio::time::sleep(Duration::from_secs(15)).await;
    election.send(Goal::Primary).await.unwrap();
    reaches(&n1, State::Open).await;
    corosync.partition(&[vec![1], vec![2, 3]]).unwrap();
    reaches(&n1, State::Closed).await;
    assert!(primary.write("key", "lost").is_err());
}
