//! The health endpoint of "Getting started", with each row of its table of faults.

use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

use confd_ha::{Node, Wait};
use quorate_fixtures::confd::Greeting;

use super::harness::{
    BindOnFake, OnFake, Program, SETTLED, SignalOnFake, evict, fake_confd, listener_address,
    send_signal, three_nodes,
};

quorate_tests::from_page! { "docs/library/getting-started.md",
    use std::error::Error;
    use std::sync::{Arc, OnceLock};

    use confd_ha::{Client, HaState, Reconnect};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::signal::unix::{SignalKind, signal};

    struct Daemons {
        quorum: votequorum::Monitor,
        role: confd_ha::Monitor,
        confd: Client,
    }

    async fn main() -> Result<(), Box<dyn Error>> {
        let listener = TcpListener::bind_on_fake("127.0.0.1:8080").await?;
        let daemons = Arc::new(OnceLock::new());
        tokio::try_join!(connect(&daemons), elect(&daemons), serve(listener, &daemons))?;
        Ok(())
    }

    async fn connect(daemons: &OnceLock<Daemons>) -> Result<(), Box<dyn Error>> {
        let quorum = votequorum::Monitor::builder().on_fake().start().await;
        if let Some(error) = quorum.last_error() {
            eprintln!("{error}");
        }
        let reconnect = Reconnect::new().including_first();
        let confd = Client::builder().on_fake().token("secret").reconnect(reconnect).connect().await?;
        let role = confd_ha::Monitor::spawn(confd.watch().await?);
        daemons.get_or_init(|| Daemons { quorum, role, confd });
        Ok(())
    }

    async fn elect(daemons: &OnceLock<Daemons>) -> Result<(), Box<dyn Error>> {
        let mut requests = signal(SignalKind::user_defined1())?.on_fake();
        while requests.recv().await.is_some() {
            promote(daemons).await.unwrap_or_else(|error| eprintln!("{error}"));
        }
        Ok(())
    }

    async fn promote(daemons: &OnceLock<Daemons>) -> Result<(), Box<dyn Error>> {
        let confd = &daemons.get().ok_or("not connected to ConfD yet")?.confd;
        confd.reconnect().await?;
        Ok(confd.be_primary("n1").await?)
    }

    async fn serve(listener: TcpListener, daemons: &Arc<OnceLock<Daemons>>) -> Result<(), Box<dyn Error>> {
        loop {
            let (mut socket, _) = listener.accept().await?;
            let daemons = Arc::clone(daemons);
            tokio::spawn(async move {
                let _request = socket.read(&mut [0; 1024]).await?;
                let is_healthy = daemons.get().is_some_and(|Daemons { quorum, role, .. }| {
                    quorum.now().is_quorate()
                        && role.now().known().is_some_and(|view| view.role == HaState::Primary)
                });
                let status = if is_healthy { "200 OK" } else { "503 Service Unavailable" };
                socket.write_all(format!("HTTP/1.0 {status}\r\n\r\n").as_bytes()).await
            });
        }
    }
}

const AT_ONCE: Duration = Duration::from_millis(100);

type Endpoint = Program<'static, Result<(), Box<dyn Error>>>;

/// Returns the HTTP status that the endpoint gives after `delay`.
async fn status_after(endpoint: &mut Endpoint, delay: Duration) -> u16 {
    endpoint.run_for(delay).await;
    let address = listener_address();
    let request = move || {
        let mut socket = TcpStream::connect(address)?;
        socket.set_read_timeout(Some(SETTLED))?;
        socket.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
        std::io::read_to_string(socket)
    };
    let response = endpoint.run_during(request).await.unwrap();
    response.split(' ').nth(1).unwrap().parse().unwrap()
}

async fn status_after_promotion(endpoint: &mut Endpoint) -> u16 {
    send_signal();
    status_after(endpoint, SETTLED).await
}

async fn healthy_endpoint() -> Endpoint {
    let mut endpoint = Program::new(main());
    assert_eq!(status_after(&mut endpoint, SETTLED).await, 503);
    assert_eq!(status_after_promotion(&mut endpoint).await, 200);
    endpoint
}

#[tokio::test(start_paused = true)]
async fn answers_503_until_confd_has_started() {
    let _corosync = three_nodes();
    let mut endpoint = Program::new(main());
    assert_eq!(status_after(&mut endpoint, AT_ONCE).await, 503);
    let confd = fake_confd().phase0().start().await.unwrap();
    for greeting in [Greeting::Silent, Greeting::Unavailable, Greeting::Accept] {
        confd.greet(greeting);
        assert_eq!(status_after(&mut endpoint, SETTLED).await, 503);
    }
    assert_eq!(status_after_promotion(&mut endpoint).await, 503);
    confd.leave_phase0();
    assert_eq!(status_after_promotion(&mut endpoint).await, 200);
}

/// By the time that ConfD starts, another node may have been elected.
#[tokio::test(start_paused = true)]
async fn promotion_while_confd_is_down_fails_and_is_not_made_later() {
    let _corosync = three_nodes();
    let mut endpoint = Program::new(main());
    for outage in ["before the first start", "during a restart"] {
        endpoint.settle().await;
        send_signal();
        assert_eq!(endpoint.settle().await.len(), 1, "{outage}");
        let confd = fake_confd().start().await.unwrap();
        assert_eq!(status_after(&mut endpoint, SETTLED).await, 503, "{outage}");
        assert_eq!(confd.status().state, HaState::None, "{outage}");
        confd.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn answers_503_until_corosync_has_started() {
    let corosync = three_nodes();
    corosync.crash(1).unwrap();
    let _confd = fake_confd().start().await.unwrap();
    let mut endpoint = Program::new(main());
    assert_eq!(endpoint.settle().await.len(), 1, "it prints the cause");
    assert_eq!(status_after(&mut endpoint, SETTLED).await, 503);
    assert_eq!(status_after_promotion(&mut endpoint).await, 503);
    corosync.join(1).unwrap();
    assert_eq!(status_after(&mut endpoint, SETTLED).await, 200);
}

#[tokio::test(start_paused = true)]
async fn answers_503_during_each_fault_of_corosync() {
    let corosync = three_nodes();
    let _confd = fake_confd().start().await.unwrap();
    let mut endpoint = healthy_endpoint().await;

    corosync.crash(1).unwrap();
    assert_eq!(status_after(&mut endpoint, AT_ONCE).await, 503);
    corosync.join(1).unwrap();
    assert_eq!(status_after(&mut endpoint, SETTLED).await, 200);

    corosync.pause(1).unwrap();
    assert_eq!(status_after(&mut endpoint, Duration::from_secs(4)).await, 503);
    corosync.resume(1).unwrap();
    assert_eq!(status_after(&mut endpoint, SETTLED).await, 200);

    corosync.partition(&[vec![1], vec![2, 3]]).unwrap();
    assert_eq!(status_after(&mut endpoint, Duration::from_millis(8500)).await, 503);
    corosync.merge();
    assert_eq!(status_after(&mut endpoint, SETTLED).await, 200);
}

#[tokio::test(start_paused = true)]
async fn answers_503_while_confd_hangs_and_after_its_restart() {
    let _corosync = three_nodes();
    let confd = fake_confd().start().await.unwrap();
    let mut endpoint = healthy_endpoint().await;

    confd.hang();
    assert_eq!(status_after(&mut endpoint, Duration::from_secs(15)).await, 503);
    confd.recover();
    assert_eq!(status_after(&mut endpoint, SETTLED).await, 200);

    confd.stop().await;
    assert_eq!(status_after(&mut endpoint, AT_ONCE).await, 503);
    let confd = fake_confd().start().await.unwrap();
    assert_eq!(status_after(&mut endpoint, SETTLED).await, 503);
    assert_eq!(confd.status().state, HaState::None);
    assert_eq!(status_after_promotion(&mut endpoint).await, 200);
}

#[tokio::test(start_paused = true)]
async fn answers_503_after_an_eviction_and_a_failed_join() {
    let _corosync = three_nodes();
    let confd = fake_confd().start().await.unwrap();
    let mut endpoint = healthy_endpoint().await;

    let operator = evict().await;
    assert_eq!(status_after(&mut endpoint, AT_ONCE).await, 503);
    operator.be_secondary("n1", Node::new("n2", "10.0.0.2"), Wait::ForSync).await.unwrap_err();
    assert_eq!(status_after(&mut endpoint, SETTLED).await, 503);
    assert_eq!(confd.status().state, HaState::None);
    assert_eq!(status_after_promotion(&mut endpoint).await, 200);
}

#[tokio::test(start_paused = true)]
async fn a_restart_of_the_program_keeps_either_role() {
    let _corosync = three_nodes();
    let successor = Node::new("n2", "10.0.0.2");
    let confd = fake_confd().peer(successor.clone()).start().await.unwrap();
    drop(healthy_endpoint().await);
    assert_eq!(status_after(&mut Program::new(main()), SETTLED).await, 200);

    evict().await.be_secondary("n1", successor, Wait::ForSync).await.unwrap();
    assert_eq!(status_after(&mut Program::new(main()), SETTLED).await, 503);
    assert_eq!(confd.status().state, HaState::Secondary);
}
