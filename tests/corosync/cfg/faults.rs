//! Late replies and shutdown deadlines, on the fake.

use std::time::Duration;

use quorate::cfg::{Admin, Client, CsError, ErrorKind, Event, ShutdownKind};
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_fixtures::corosync::{FakeCorosync, Fault};
use tokio::time::{Instant, sleep};

use crate::cfg::versions::connect;
use quorate_tests::fake::on_fakes;

/// How long a message between the nodes takes here.
const SLOW: Duration = Duration::from_secs(2);

async fn listener(fake: &FakeCorosync) -> Client {
    let builder = Client::builder().service(fake.name_of(ServiceName::Cfg));
    builder.server_uids([fake.uid()]).connect().await.unwrap()
}

fn shut_down(admin: &Admin) -> tokio::task::JoinHandle<Result<(), quorate::cfg::Error>> {
    let admin = admin.clone();
    tokio::spawn(async move { admin.shut_down(ShutdownKind::Request).await })
}

#[tokio::test(start_paused = true)]
async fn late_replies_do_not_delay_other_calls() {
    on_fakes(Config::new([1, 2]).bus_delay(SLOW), async |fake| {
        let admin = connect(fake).await;
        let requests = listener(fake).await;
        let mut requests = requests.shutdown_requests().await.unwrap();
        let reload = admin.clone();
        let reload = tokio::spawn(async move { reload.reload_config().await });
        let shutdown = shut_down(&admin);
        let Some(Ok(Event::Requested(request))) = requests.next().await else { panic!("asked") };
        for _ in 0..10 {
            assert_eq!(admin.client().local_node().await.unwrap().get(), 1);
            admin.reopen_log_files().await.unwrap();
        }
        assert!(!reload.is_finished() && !shutdown.is_finished());
        // A second one is refused at once.
        let second = shut_down(&admin).await.unwrap().unwrap_err();
        assert_eq!(second.status(), Some(CsError::Exist));
        request.refuse().await.unwrap();
        assert_eq!(shutdown.await.unwrap().unwrap_err().status(), Some(CsError::Busy));
        reload.await.unwrap().unwrap();
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_shutdown_requests_deadline_counts_from_its_arrival() {
    on_fakes(Config::new([1, 2]), async |fake| {
        let requests = listener(fake).await;
        let mut requests = requests.shutdown_requests().await.unwrap();
        requests.set_timeout(Duration::from_secs(5));
        let shutdown = shut_down(&connect(fake).await);
        let asked = Instant::now();
        // Its task is busy with something else.
        sleep(Duration::from_secs(3)).await;
        let Some(Ok(Event::Requested(request))) = requests.next().await else { panic!("asked") };
        let left = request.deadline() - Instant::now();
        assert_eq!(request.deadline() - asked, Duration::from_secs(5), "{left:?} are left");
        drop(request);
        assert_eq!(shutdown.await.unwrap().unwrap_err().status(), Some(CsError::Busy));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn shut_down_waits_for_the_configured_shutdown_timeout() {
    on_fakes(Config::new([1, 2]), async |fake| {
        let cmap = quorate::cmap::Client::builder().service(fake.name_of(ServiceName::Cmap));
        let cmap = cmap.server_uids([fake.uid()]).connect().await.unwrap();
        cmap.set("cfg.shutdown_timeout", 30_000u32).await.unwrap();
        let requests = listener(fake).await;
        let _requests = requests.shutdown_requests().await.unwrap();
        let mut admin = connect(fake).await;
        admin.set_shutdown_timeout(Duration::from_secs(30));
        let refused = shut_down(&admin).await.unwrap().unwrap_err();
        assert_eq!(refused.status(), Some(CsError::Busy), "{refused}");
        let admin = connect(fake).await;
        let late = shut_down(&admin).await.unwrap().unwrap_err();
        assert_eq!(late.kind(), ErrorKind::Timeout, "{late}");
        assert!(late.to_string().contains("cfg.shutdown_timeout"), "{late}");
    })
    .await;
}

/// The request never reaches the listener, so it is not answered.
#[tokio::test(start_paused = true)]
async fn a_listener_with_blocked_events_makes_the_shutdown_fail() {
    on_fakes(Config::new([1, 2]), async |fake| {
        let requests = listener(fake).await;
        let _requests = requests.shutdown_requests().await.unwrap();
        fake.inject_newest(Fault::OversizeEvent);
        let shutdown = shut_down(&connect(fake).await).await.unwrap();
        assert_eq!(shutdown.unwrap_err().status(), Some(CsError::Busy));
        assert_eq!(requests.local_node().await.unwrap().get(), 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn the_longest_timeout_gives_a_distant_deadline() {
    on_fakes(Config::new([1]), async |fake| {
        let mut requests = listener(fake).await.shutdown_requests().await.unwrap();
        requests.set_timeout(Duration::MAX);
        let _shutdown = shut_down(&connect(fake).await);
        let Some(Ok(Event::Requested(request))) = requests.next().await else { panic!("asked") };
        assert!(request.deadline() > Instant::now() + Duration::from_secs(365 * 86_400));
    })
    .await;
}
