//! One subscription shared by the clones of a watch.

use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker, ready};

use futures_core::Stream;
use qbipc::engine::Reader;
use quorate_codec::votequorum::Votequorum;
use tokio::sync::Notify;
use tokio::sync::futures::OwnedNotified;

/// A reader whose events wake every clone, whichever one consumes them.
#[derive(Debug)]
pub(super) struct SharedReader {
    reader: Arc<Mutex<Reader<Votequorum>>>,
    wake_all: Arc<WakeAll>,
    notified: Pin<Box<OwnedNotified>>,
}

#[derive(Debug, Default)]
struct WakeAll(Arc<Notify>);

impl SharedReader {
    pub(super) fn new(reader: Reader<Votequorum>) -> Self {
        Self::attach(Arc::new(Mutex::new(reader)), Arc::default())
    }

    fn attach(reader: Arc<Mutex<Reader<Votequorum>>>, wake_all: Arc<WakeAll>) -> Self {
        let notified = Box::pin(Arc::clone(&wake_all.0).notified_owned());
        Self { reader, wake_all, notified }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Reader<Votequorum>> {
        self.reader.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Discards pending events, which the reader has folded into its view. Ready at their end.
    pub(super) fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<Option<crate::Error>> {
        while self.notified.as_mut().poll(cx).is_ready() {
            self.notified.set(Arc::clone(&self.wake_all.0).notified_owned());
        }
        let all = Waker::from(Arc::clone(&self.wake_all));
        let mut reader = self.lock();
        loop {
            match ready!(Pin::new(&mut *reader).poll_next(&mut Context::from_waker(&all))) {
                Some(Ok(_)) => {}
                end => return Poll::Ready(end.and_then(Result::err)),
            }
        }
    }
}

impl Clone for SharedReader {
    fn clone(&self) -> Self {
        Self::attach(Arc::clone(&self.reader), Arc::clone(&self.wake_all))
    }
}

impl Wake for WakeAll {
    fn wake(self: Arc<Self>) {
        self.0.notify_waiters();
    }
}
