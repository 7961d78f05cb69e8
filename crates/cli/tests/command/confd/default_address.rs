//! A daemon of another user at ConfD's default address, in a network of its own.

use quorate_fixtures::confd::FakeConfd;
use quorate_fixtures::live::{Namespace, available};
use quorate_tests::host::can_switch_users;
use quorate_tests::live::skip_unless;
use quorate_tests::process::stderr;
use quorate_tests::runtime::Background;
use rustix::process::Uid;
use rustix::thread::set_thread_uid;

#[test]
fn another_user_gets_the_token_only_if_it_is_listed_or_its_address_is_named() {
    skip_unless!(available(&[]) && can_switch_users());
    let namespace = Namespace::new();
    let thread = namespace.run(|| Background::start(None));
    thread.call(|| set_thread_uid(Uid::from_raw(4242)).unwrap());
    let started = thread.handle().spawn(FakeConfd::builder().tcp("127.0.0.1:4565").start());
    let fake = quorate_tests::runtime::block_on(started).unwrap().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let confd = |words: &str| {
        let mut command = namespace.command(env!("CARGO_BIN_EXE_quorate"));
        command.arg("confd").args(words.split(' ')).current_dir(&directory);
        command.env("CONFD_HA_TOKEN", "secret").output().unwrap()
    };

    let refused = confd("be-primary n1");
    assert_eq!(refused.status.code(), Some(1));
    assert!(stderr(&refused).trim_end().ends_with("with --server-uid 4242"), "{refused:?}");
    let recorded = confd(
        "conformance --overwrite-databases --record run.json --peer-unix absent \
         --ha-address 127.0.0.1 --peer-ha-address 127.0.0.2",
    );
    assert!(stderr(&recorded).contains("--record cannot check who listens"), "{recorded:?}");
    assert_eq!(fake.connections(), 0);

    for words in ["be-primary n1 --server-uid 4242", "be-none --addr 127.0.0.1:4565"] {
        assert!(confd(words).status.success(), "{words}");
    }
}
