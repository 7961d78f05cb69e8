//! corosync.conf: its reader, `doctor`, `reload` and `fake corosync --config`.

mod effects;
mod encryption;
mod fake;
mod live;
mod pair;
mod precautions;
mod reader;
mod secrets;
mod values;
mod verdicts;

/// One of the configurations with which the fake is compared with real daemons.
fn sample(name: &str) -> String {
    let path = format!("crates/fixtures/tests/configurations/{name}.conf");
    std::fs::read_to_string(quorate_tests::root().join(path)).unwrap()
}

fn edited(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "no {from:?} in {text}");
    text.replacen(from, to, 1)
}
