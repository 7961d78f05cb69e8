use quorate_fixtures::live::{QbIpcType, available, c_program};

use super::daemon::{Fake, Judged, TOOLS, start_live};

/// The program; `None` if it cannot be built here, which is printed.
fn program() -> Option<String> {
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/programs/fakes/tools/c/cpg.c");
    available(&TOOLS).then(|| c_program(source, "cpg", env!("CARGO_TARGET_TMPDIR"))).flatten()
}

/// Without what libcpg itself prints when it waits.
fn story(daemon: &impl Judged, program: &str) -> String {
    let said = daemon.run_tool(program, &[]);
    let lines = said.lines().filter(|line| !line.is_empty() && !line.starts_with("sleep."));
    lines.map(|line| format!("{line}\n")).collect()
}

/// Joining, messages of all sizes, questions and leaving.
#[test]
fn a_member_sees_the_same() {
    let Some(program) = program() else { return };
    for qb_ipc_type in [QbIpcType::Shm, QbIpcType::Socket] {
        let live = story(&start_live(qb_ipc_type), &program);
        let fake = story(&Fake::start(qb_ipc_type, 1), &program);
        assert!(live.ends_with("finalize 1\n"), "a real corosync over {qb_ipc_type:?}:\n{live}");
        assert_eq!(fake, live, "over {qb_ipc_type:?}");
    }
}

#[test]
fn a_cluster_is_seen() {
    let Some(program) = program() else { return };
    let said = story(&Fake::start(QbIpcType::Shm, 3), &program);
    assert!(said.lines().any(|line| line == "ring 1: 1 2 3"), "{said}");
    assert!(said.ends_with("finalize 1\n"), "{said}");
}
