//! `Builder::from_env`, in child processes that have their own variables.

use std::process::Command;

use confd_ha::Client;
use quorate_tests::process::{run_only, stdout};
use quorate_tests::warnings::Warnings;

const ADDRESS_VARIABLES: [&str; 5] =
    ["CONFD_IPC_ADDR", "CONFD_IPC_PORT", "NCS_IPC_ADDR", "NCS_IPC_PATH", "NCS_IPC_PORT"];

#[test]
fn nso_warns_if_only_confds_variables_give_an_address() {
    let default = "/tmp/nso/nso-ipc or 127.0.0.1:4569";
    let confd_port = ("CONFD_IPC_PORT", "4600");
    for (variables, endpoint, warnings) in [
        (&[][..], default, 0),
        (&[("CONFD_IPC_PORT", "")], default, 0),
        (&[confd_port, ("NCS_IPC_PORT", "4700")], "127.0.0.1:4700", 0),
        (&[confd_port, ("NCS_IPC_PATH", "/run/nso")], "/run/nso", 0),
        (&[confd_port], default, 1),
        (&[("CONFD_IPC_ADDR", "127.0.0.1")], default, 1),
    ] {
        let mut child = Command::new(std::env::current_exe().unwrap());
        run_only(&mut child, "environment::child_body_selects_nso");
        for name in ADDRESS_VARIABLES {
            child.env_remove(name);
        }
        let output = child.envs(variables.iter().copied()).output().unwrap();
        let expected = format!("endpoint: {endpoint}, warnings: {warnings}");
        assert!(stdout(&output).contains(&expected), "{variables:?}: {output:?}");
    }
}

#[test]
#[ignore = "the body of a child process"]
fn child_body_selects_nso() {
    let warnings = Warnings::collect();
    let _confd = Client::builder().from_env();
    let nso = Client::builder().nso();
    assert_eq!(warnings.containing(""), [""; 0]);

    let nso = nso.from_env();
    let count = warnings.containing("CONFD_IPC_PORT").len();
    println!("endpoint: {}, warnings: {count}", nso.selected_endpoint());
}

#[test]
fn nso_warns_if_it_replaces_an_address() {
    let warnings = Warnings::collect();
    let _remote = Client::builder().nso().nso().tcp("192.0.2.1");
    let _same = Client::builder().tcp("127.0.0.1:4569").nso();
    assert_eq!(warnings.containing(""), [""; 0]);
    let _local = Client::builder().tcp("192.0.2.1:4569").nso();
    assert_eq!(warnings.containing("192.0.2.1:4569").len(), 1);
}
