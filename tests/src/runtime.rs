//! The runtimes that tests run on, all with I/O and timers.

use std::pin::{Pin, pin};
use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use quorate_fixtures::live::Namespace;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::oneshot;

/// Runs a future on a new single-threaded runtime.
pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    run_on(&current_thread(), future)
}

/// Like [`Runtime::block_on`], but erases the future's type, so that tokio is not compiled again for each test.
pub fn run_on<T>(runtime: &Runtime, future: impl Future<Output = T>) -> T {
    let future: Pin<Box<dyn Future<Output = T> + '_>> = Box::pin(future);
    runtime.block_on(future)
}

/// Runs a future on a plain executor, outside any runtime.
pub fn without_tokio<T>(future: impl Future<Output = T>) -> T {
    let (sender, wakes) = mpsc::channel();
    let waker = Waker::from(Arc::new(Notify(sender)));
    let mut future = pin!(future);
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(output) => return output,
            Poll::Pending => {
                wakes.recv_timeout(Duration::from_secs(60)).expect("the future is woken");
            }
        }
    }
}

pub fn current_thread() -> Runtime {
    build(&mut Builder::new_current_thread())
}

/// Returns a single-threaded runtime whose clock skips to the next timer whenever it is idle.
pub fn paused() -> Runtime {
    build(Builder::new_current_thread().start_paused(true))
}

pub fn multi_thread(workers: usize) -> Runtime {
    build(Builder::new_multi_thread().worker_threads(workers))
}

/// Returns a runtime whose two workers are in a network namespace.
pub fn multi_thread_in(namespace: &Arc<Namespace>) -> Runtime {
    let namespace = Arc::clone(namespace);
    build(Builder::new_multi_thread().worker_threads(2).on_thread_start(move || namespace.enter()))
}

struct Notify(mpsc::Sender<()>);

impl Wake for Notify {
    fn wake(self: Arc<Self>) {
        // The future may have completed.
        let _ = self.0.send(());
    }
}

fn build(builder: &mut Builder) -> Runtime {
    builder.enable_all().build().expect("a runtime can be built")
}

/// A single-threaded runtime on a thread of its own. Unlike a [`Runtime`], it can be dropped in async code.
#[derive(Debug)]
pub struct Background {
    handle: Handle,
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

impl Background {
    /// Starts the thread, in a network namespace if one is given.
    pub fn start(namespace: Option<&Arc<Namespace>>) -> Self {
        let namespace = namespace.cloned();
        let (stop, stopped) = oneshot::channel::<()>();
        let (send_handle, handle) = mpsc::channel();
        let thread = thread::spawn(move || {
            // The runtime's blocking threads inherit the namespace.
            if let Some(namespace) = namespace {
                namespace.enter();
            }
            let runtime = current_thread();
            send_handle.send(runtime.handle().clone()).expect("the caller waits for the handle");
            let _dropped = runtime.block_on(stopped);
            // A blocking task may be waiting for the thread that drops this.
            runtime.shutdown_background();
        });
        let handle = handle.recv().expect("the runtime starts");
        Self { handle, running: Some((stop, thread)) }
    }

    pub fn handle(&self) -> &Handle {
        &self.handle
    }

    /// Calls a function on the runtime's thread, and blocks until it returns.
    pub fn call<T: Send + 'static>(&self, function: impl FnOnce() -> T + Send + 'static) -> T {
        let (send_result, result) = mpsc::channel();
        self.handle.spawn(async move { send_result.send(function()).is_ok() });
        result.recv().expect("the function does not panic")
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.running.take() {
            drop(stop);
            // A panic on that thread has already been printed.
            let _ = thread.join();
        }
    }
}
