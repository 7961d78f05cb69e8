//! The example `quickstart`, which starts its own fakes.

use std::process::Command;

use quorate_tests::process::Running;

#[test]
fn quickstart_prints_a_partition_and_a_join() {
    let mut quickstart = Running::start(&mut Command::new(env!("CARGO_BIN_EXE_quickstart")));
    let lines: Vec<_> = std::iter::from_fn(|| quickstart.line()).collect();
    let expected = [
        "corosync: 3 of 3 nodes",
        "corosync: quorate",
        "corosync: 1 of 3 nodes",
        "corosync: not quorate",
        "ConfD node1: the node is primary",
        "ConfD node1: secondary node2 at 10.0.0.2 arrived",
        "ConfD node2: the node is a secondary, and kept its database",
    ];
    assert_eq!(lines, expected);
    assert_eq!(quickstart.wait(), Some(0));
}
