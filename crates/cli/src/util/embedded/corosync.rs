//! A fake cluster inside this program, for machines without corosync.

use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use quorate_codec::qb::CsError;
use quorate_fixtures::corosync::engine::{Config, Device, ServiceName};
use quorate_fixtures::corosync::{FakeCorosync, Fault, Script, Step};
use tokio::sync::oneshot;

use super::Demo;
use crate::util::failure::{Exit, Failure};

/// Three fake nodes, on a thread of their own. They end when this is dropped.
#[derive(Debug)]
pub(crate) struct Embedded {
    fake: Arc<FakeCorosync>,
    stop: Option<oneshot::Sender<()>>,
    thread: Option<thread::JoinHandle<()>>,
}

impl Embedded {
    pub(crate) fn start(has_device: bool) -> Result<Self, Failure> {
        let (stop, stopped) = oneshot::channel();
        let (started, is_started) = mpsc::channel();
        let thread = thread::spawn(move || match start_fake(has_device) {
            Ok((runtime, fake)) => {
                let sent = started.send(Ok(fake));
                let _ = runtime.block_on(stopped);
                drop(sent);
            }
            Err(error) => drop(started.send(Err(error))),
        });
        let fake = is_started.recv().unwrap_or_else(|_| Err("it has panicked".into()));
        let fake = fake.map_err(|error| {
            let text = format!("cannot start the fake cluster: {error}");
            Failure::new(Exit::Failed, CsError::Library, text)
        })?;
        Ok(Self { fake, stop: Some(stop), thread: Some(thread) })
    }

    pub(crate) fn service(&self) -> &str {
        self.fake.service()
    }

    /// Sends `count` notifications to every client that tracks.
    pub(crate) fn flood(&self, count: u32) {
        self.fake.inject(Fault::Flood(count));
    }

    pub(crate) async fn play(&self, demo: Demo) -> Result<(), Failure> {
        let script = Script::short_story();
        let slow = |step: &Step| match step {
            Step::Wait(_) => Step::Wait(Duration::from_secs(60)),
            step => step.clone(),
        };
        let script = match demo {
            Demo::Once => script,
            Demo::Repeated => script.repeated(),
            Demo::Slow => Script::new(script.steps().iter().map(slow)).repeated(),
        };
        let played = script.play(&self.fake).await;
        played.map_err(|error| Failure::new(Exit::Failed, CsError::Library, error))
    }
}

type AnyError = Box<dyn std::error::Error + Send + Sync>;

fn start_fake(has_device: bool) -> Result<(tokio::runtime::Runtime, Arc<FakeCorosync>), AnyError> {
    let service = format!("quorate-embedded-{}", std::process::id());
    let config = Config::new([1, 2, 3]);
    let config = if has_device { config.device(Device::new().votes(1)) } else { config };
    let builder = FakeCorosync::builder(config).service(service).services(ServiceName::ALL);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let fake = runtime.block_on(async { builder.start() })?;
    Ok((runtime, Arc::new(fake)))
}

impl Drop for Embedded {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
