//! The tests that cargo-mutants runs for `votequorum`. Their own programs take much longer to build.

#[path = "../../tests/corosync/votequorum"]
mod votequorum {
    mod device_settings;
    mod device_voting;
    mod monitor;
    mod monitor_limits;
    mod patience;
    mod registration;
    #[expect(dead_code, reason = "other tests use the rest")]
    mod support;
    mod undecided;
    mod watch_requests;
    mod watching;
}

#[path = "../../tests/library/watch_contract.rs"]
mod watch_contract;
