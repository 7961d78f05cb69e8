//! The tests that cargo-mutants runs for `confd-ha`. Their own programs take much longer to build.

#[path = "../../tests/confd"]
mod confd {
    mod cluster;
    pub(crate) mod common;
    mod connecting;
    mod controller;
    mod deadlines;
    mod delays;
    mod diagnosis;
    mod display;
    mod events;
    mod eviction;
    mod liveness;
    mod monitor;
    mod newer_protocol;
    mod orders;
    mod read_only;
    mod reconnect;
    mod refusals;
    mod replay;
    mod resubscribe;
    mod secondary;
    mod sync;
    mod watch;
}

#[path = "../../tests/hostile"]
mod hostile {
    mod confd;
    #[expect(dead_code, reason = "other tests use the rest")]
    pub(crate) mod leaks;
}

#[path = "../../tests/library/watch_contract.rs"]
mod watch_contract;

use self::confd::common;
use self::hostile::leaks;
