//! `Builder::from_env`, in child processes that have their own variables.

use std::process::{Command, Output};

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
        let output = run_child("environment::child_body_selects_nso", variables);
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
fn named_address_outlasts_nso_and_an_environment_that_names_none() {
    for variables in [&[][..], &[("NCS_IPC_ACCESS_FILE", "/dev/null")], &[("NCS_IPC_PORT", "x")]] {
        let output = run_child("environment::child_body_names_an_address", variables);
        assert!(stdout(&output).contains("1 passed"), "{variables:?}: {output:?}");
    }
}

#[test]
#[ignore = "the body of a child process"]
fn child_body_names_an_address() {
    let named = || Client::builder().unix("/named");
    let nso = || Client::builder().nso();
    for builder in [named().nso(), nso().unix("/named")] {
        assert_eq!(builder.selected_endpoint().to_string(), "/named");
        assert!(builder.events().is_ok());
    }
    if std::env::var_os("NCS_IPC_PORT").is_some() {
        assert!(nso().events().unwrap_err().to_string().contains("NCS_IPC_PORT"));
    } else {
        assert_eq!(named().from_env().selected_endpoint().to_string(), "/named");
    }
}

fn run_child(test: &str, variables: &[(&str, &str)]) -> Output {
    let mut child = Command::new(std::env::current_exe().unwrap());
    run_only(&mut child, test);
    for name in ADDRESS_VARIABLES {
        child.env_remove(name);
    }
    child.envs(variables.iter().copied()).output().unwrap()
}
