//! The memory two processes share: the only unsafe code of this project.
//!
//! What is mapped can change at any time. So nothing here hands out a reference to bytes: what is
//! mapped is viewed as atomics and nothing else. Payloads are copied in assembly.
//!
//! Cutting a mapped file short makes an access to the lost part raise `SIGBUS`; only root and
//! processes with our own uid can do that to the files used here (see SECURITY.md).

#![expect(
    unsafe_code,
    reason = "no safe code maps a file, views it as atomics, or copies what others may write"
)]

pub(crate) mod anonymous;
mod control;
mod mapping;
mod ring;
mod semaphore;
mod word;

pub(crate) use control::Control;
pub(crate) use mapping::{Mapped, MappedWords};
pub(crate) use ring::{MappedRing, RingHeader};
pub(crate) use word::SharedWord;
