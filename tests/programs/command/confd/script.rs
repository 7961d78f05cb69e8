//! `packaging/conformance`, with `fake-confd` and stand-ins for the vendor's other tools.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::Command;

use quorate_tests::{program, root};

use crate::command::process::json_lines;

const SCRIPT: &str = "packaging/conformance/quorate-confd-conformance";

const COMPILER: &str = r#"test -s "$4" && touch "$3""#;

const CMD: &str = r#"set -- $2
case $1 in
mset) exec fake-confd tell --timeout 120 cdb write "$2" "$3" ;;
get) fake-confd tell cdb read "$2" || echo unset ;;
*) exit 127 ;;
esac"#;

const SETUP: &str = r#"mkdir -p "$2/cdb"
cat >"$2/ncs.conf" <<XML
<ncs-config xmlns="http://tail-f.com/yang/tailf-ncs-config">
  <cdb><db-dir>./cdb</db-dir></cdb>
</ncs-config>
XML"#;

#[test]
fn the_script_runs_every_check_and_leaves_nothing() {
    let (tools, scratch) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    symlink(program("quorate"), tools.path().join("quorate")).unwrap();
    for name in ["fake-confd", "confd", "ncs"] {
        symlink(program("fake-confd"), tools.path().join(name)).unwrap();
    }
    let stand_ins = [
        ("confdc", COMPILER),
        ("ncsc", COMPILER),
        ("confd_cmd", CMD),
        ("ncs_cmd", CMD),
        ("ncs-setup", SETUP),
    ];
    for (name, text) in stand_ins {
        let path = tools.path().join(name);
        fs::write(&path, format!("#!/bin/sh\n{text}\n")).unwrap();
        fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
    }
    for words in ["confd --tick 4", "nso --tick 0 --wait 10"] {
        let mut command = Command::new(root().join(SCRIPT));
        command.args(words.split(' ')).arg("--json").env_clear().env("TMPDIR", scratch.path());
        command.env("PATH", format!("{}:/usr/bin:/bin:/usr/sbin", tools.path().display()));
        command.envs(["CONFD_DIR", "NCS_DIR"].map(|name| (name, tools.path())));
        let output = command.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let lines = json_lines(&output);
        assert_eq!(lines.last().unwrap()["decisive"], "passed");
        for line in lines.iter().filter(|line| line["result"] == "skipped") {
            assert!(!line["detail"].to_string().contains("needs --"), "{line}");
        }
        assert_eq!(fs::read_dir(scratch.path()).unwrap().count(), 0);
    }
}
