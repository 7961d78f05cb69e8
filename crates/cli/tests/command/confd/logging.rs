//! The log that `RUST_LOG` selects.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::process::Output;

use quorate_codec::confd_ha::{ErrorCode, OrderNumber, Refusal};
use quorate_fixtures::confd::{Cluster, FakeConfd, Reaction};
use quorate_tests::process::{stderr, stdout};
use quorate_tests::runtime;

use super::confd;

fn embedded_status(filter: Option<&str>) -> Output {
    let mut command = confd("status --embedded");
    command.envs(filter.map(|filter| ("RUST_LOG", filter))).output().unwrap()
}

#[test]
fn variable_selects_a_log_on_standard_error() {
    let plain = embedded_status(None);
    let traced = embedded_status(Some("confd_ha=trace"));
    assert_eq!((stdout(&traced), traced.status), (stdout(&plain), plain.status));
    assert!(stderr(&traced).contains("sending order=Status"), "{traced:?}");
    let informed = embedded_status(Some("confd_ha=info"));
    assert!(stderr(&informed).contains("HA socket open"), "{informed:?}");
    assert!(!stderr(&informed).contains("sending"), "{informed:?}");
}

#[test]
fn empty_or_invalid_variable_changes_nothing() {
    let plain = embedded_status(None);
    assert!(plain.status.success() && plain.stderr.is_empty(), "{plain:?}");
    for filter in ["", "confd_ha=loud", "trace,a=b=c", "other_program=trace"] {
        assert_eq!(embedded_status(Some(filter)), plain, "{filter:?}");
    }
}

#[test]
fn log_of_a_conformance_run_has_no_secret_and_no_control_character() {
    const TOKEN: &str = "ha-token-XYZ";
    const SECRET: &str = "access-secret-XYZ";
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    fs::write(path("secret"), SECRET).unwrap();
    fs::set_permissions(path("secret"), Permissions::from_mode(0o600)).unwrap();
    let runtime = runtime::multi_thread(1);
    let cluster = Cluster::new();
    let daemons = ["1", "2"].map(|name| {
        let fake = FakeConfd::builder().cluster(&cluster).access_secret(SECRET.as_bytes());
        let fake = fake.ha_address(format!("10.0.0.{name}").as_str()).unix(path(name));
        runtime.block_on(fake.start()).unwrap()
    });
    let refusal = Refusal { code: ErrorCode::HaBind, reason: Some("\x1b[2Jforeign".into()) };
    daemons[0].react(OrderNumber::BePrimary, Reaction::Refuse(refusal));

    let mut command = confd(
        "conformance --overwrite-databases --timeout 30 --ha-address 10.0.0.1 \
         --peer-ha-address 10.0.0.2 --only be-primary,wrong-token,new-controller,read-only-request",
    );
    for (option, name) in
        [("--unix", "1"), ("--peer-unix", "2"), ("--access-file", "secret"), ("--record", "run")]
    {
        command.arg(option).arg(path(name));
    }
    let output = command.env("CONFD_HA_TOKEN", TOKEN).env("RUST_LOG", "trace").output().unwrap();
    assert!(stdout(&output).contains("3 passed, 1 failed"), "{output:?}");

    let log = stderr(&output);
    assert!(log.contains("sending order=BeSecondary") && log.contains("foreign"), "{log}");
    assert!(!log.contains('\x1b'), "{log}");
    for secret in [TOKEN, SECRET] {
        let bytes = format!("{:?}", secret.as_bytes());
        for form in [secret, &hex::encode(secret), bytes.trim_matches(['[', ']'])] {
            assert!(!log.contains(form), "{form} in {log}");
        }
    }
}
