//! No cancelled call or killed client blocks the daemon.
//!
//! A daemon that waits for one client serves no other meanwhile: see `quorate_tests::watched`.

mod dropped;
mod killed;
mod unanswered;
