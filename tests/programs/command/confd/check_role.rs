//! `check-role`, and the primary's address in `be-secondary`.

use quorate_tests::loopback::own_address;
use serde_json::json;

use super::{Fake, confd};
use crate::command::process::{complaint, json_lines};

#[test]
fn the_exit_status_tells_the_role() {
    let fake = Fake::start("");
    let check = |roles: &str| {
        let output = fake.confd(&format!("check-role {roles}")).output().unwrap();
        assert!(complaint(&output).contains("takes the daemon's HA socket"), "{output:?}");
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };
    assert_eq!(check("none"), (0, "none\n".into()));
    assert_eq!(check("primary secondary relay"), (4, "none\n".into()));
    assert!(fake.confd("be-primary n1").status().unwrap().success());
    assert_eq!(check("secondary primary"), (0, "primary\n".into()));
    let output = fake.confd("--json check-role secondary").output().unwrap();
    let expected = json!({ "order": "check-role", "ok": false, "state": "primary" });
    assert_eq!((json_lines(&output), output.status.code()), (vec![expected], Some(4)));
}

#[test]
fn an_unknown_role_is_never_a_success() {
    let code = |mut command: std::process::Command| command.output().unwrap().status.code();
    // It accepts connections and never answers.
    let silent = std::net::TcpListener::bind(own_address()).unwrap();
    let address = silent.local_addr().unwrap();
    let check = || confd(&format!("--addr {address} --timeout 0.2 check-role none primary"));
    assert_eq!(code(check()), Some(3));
    drop(silent);
    assert_eq!(code(check()), Some(3));
    for wrong in ["check-role", "check-role master"] {
        assert_eq!(code(confd(&format!("--addr {address} {wrong}"))), Some(2));
    }
}

#[test]
fn the_name_of_a_primary_is_resolved_and_other_text_is_not_sent_in_silence() {
    let join = |address: &str| {
        let fake = Fake::start("--peer p=127.0.0.1");
        let output = fake.confd(&format!("be-secondary s p {address}")).output().unwrap();
        (output.status.success(), complaint(&output).contains("external IPC address"))
    };
    assert_eq!(join("127.0.0.1"), (true, false));
    assert_eq!(join("localhost"), (true, false));
    assert_eq!(join("127.0.0.1:4569"), (false, true));
    assert_eq!(join("text:localhost"), (false, false));
}
