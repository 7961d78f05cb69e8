//! A foreign event loop.

use std::os::fd::AsFd;

use rustix::event::{PollFd, PollFlags, Timespec, poll};

/// Blocks the thread, calling `try_next` whenever `fd` is readable, until that yields an event.
pub fn dispatch<T>(fd: &impl AsFd, mut try_next: impl FnMut() -> Option<T>) -> T {
    loop {
        let timeout = Timespec { tv_sec: 60, tv_nsec: 0 };
        let ready = rustix::io::retry_on_intr(|| {
            poll(&mut [PollFd::new(fd, PollFlags::IN)], Some(&timeout))
        });
        assert_eq!(ready, Ok(1), "the descriptor did not become readable");
        if let Some(event) = try_next() {
            return event;
        }
    }
}
