//! One subscription shared by the clones of a watch.

use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll, Wake, Waker};

use futures_core::Stream;
use qbipc::engine::Reader;
use quorate_codec::votequorum::Votequorum;

/// A reader whose events wake every clone, whichever one consumes them.
#[derive(Debug)]
pub(super) struct SharedReader {
    reader: Arc<Mutex<Reader<Votequorum>>>,
    wakers: Arc<Wakers>,
    slot: Arc<Slot>,
}

type Slot = Mutex<Option<Waker>>;

#[derive(Debug, Default)]
struct Wakers(Mutex<Vec<Weak<Slot>>>);

impl SharedReader {
    pub(super) fn new(reader: Reader<Votequorum>) -> Self {
        Self::attach(Arc::new(Mutex::new(reader)), Arc::default())
    }

    fn attach(reader: Arc<Mutex<Reader<Votequorum>>>, wakers: Arc<Wakers>) -> Self {
        let slot = Arc::default();
        let mut slots = lock(&wakers.0);
        slots.retain(|slot| slot.strong_count() > 0);
        slots.push(Arc::downgrade(&slot));
        drop(slots);
        Self { reader, wakers, slot }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Reader<Votequorum>> {
        lock(&self.reader)
    }

    /// Discards pending events, which the reader has folded into its view. Ready at their end.
    pub(super) fn poll_end(&self, cx: &Context<'_>) -> Poll<Option<crate::Error>> {
        let _previous = lock(&self.slot).replace(cx.waker().clone());
        let all = Waker::from(Arc::clone(&self.wakers));
        let mut reader = self.lock();
        loop {
            match std::task::ready!(
                Pin::new(&mut *reader).poll_next(&mut Context::from_waker(&all))
            ) {
                Some(Ok(_)) => {}
                end => return Poll::Ready(end.and_then(Result::err)),
            }
        }
    }
}

impl Clone for SharedReader {
    fn clone(&self) -> Self {
        Self::attach(Arc::clone(&self.reader), Arc::clone(&self.wakers))
    }
}

impl Wake for Wakers {
    fn wake(self: Arc<Self>) {
        let slots: Vec<_> = lock(&self.0).iter().filter_map(Weak::upgrade).collect();
        slots.iter().filter_map(|slot| lock(slot).take()).for_each(Waker::wake);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
