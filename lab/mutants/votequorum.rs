//! The tests that cargo-mutants runs for `votequorum`. Their own programs take much longer to build.

#[path = "../../tests/corosync/votequorum"]
mod votequorum {
    mod calls;
    mod device_settings;
    mod device_votes;
    mod device_voting;
    mod display;
    mod extra_info;
    mod faults;
    mod monitor;
    mod monitor_limits;
    mod monitor_waking;
    mod options;
    mod overload;
    mod patience;
    mod qdevice;
    mod reconnect;
    mod registration;
    mod support;
    mod tracking;
    mod undecided;
    mod waiting;
    mod watch_evidence;
    mod watch_requests;
    mod watching;
}

#[path = "../../tests/library/watch_contract.rs"]
mod watch_contract;
