//! The environments that Pacemaker 2.1.5 gave its actions, and what follows from them.

use super::*;
use crate::notification::Duty;

/// The variables of a recorded action.
fn recorded(name: &str) -> Environment {
    let path = format!("{}/src/environment/recorded/{name}", env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"));
    let variables: Vec<_> = text.lines().filter_map(|line| line.split_once('=')).collect();
    let find = |name: &str| variables.iter().find(|(other, _)| *other == name);
    Environment::read(|name| find(name).map(|(_, value)| (*value).to_owned())).unwrap()
}

#[test]
fn an_action_knows_its_resource_node_and_time() {
    let promote = recorded("promote");
    assert_eq!((promote.resource.as_str(), promote.node.as_str()), ("app", "pk3"));
    assert_eq!(promote.timeout, Duration::from_secs(20));
    assert_eq!(promote.run_directory, PathBuf::from("/run/resource-agents/quorate-app"));
    assert!(recorded("monitor").is_recurring && !promote.is_recurring);
}

#[test]
fn notifications_are_a_reason_for_little() {
    let duty = |name: &str, me: &str| recorded(name).notification.duty(me);
    assert_eq!(duty("notify.post-promote", "pk2"), Some(Duty::Settle));
    let forget = Duty::Forget(["pk1".to_owned()].into());
    assert_eq!(duty("notify.post-stop", "pk2"), Some(forget));
    assert_eq!(duty("notify.post-stop", "pk1"), None, "it has stopped itself");
    assert_eq!(duty("notify.pre-promote", "pk2"), Some(Duty::Yield));
    assert_eq!(duty("notify.pre-promote", "pk1"), None, "Pacemaker demotes it");
    assert_eq!(duty("notify.pre-promote", "pk3"), None, "it is being promoted");
    for name in ["pre-start", "post-start", "pre-demote", "post-demote", "pre-stop"] {
        assert_eq!(duty(&format!("notify.{name}"), "pk2"), None, "{name}");
    }
}

#[test]
fn without_pacemaker_nothing_is_done() {
    let outcome = Environment::read(|_| None).unwrap_err();
    assert_eq!(outcome.code, Code::Arguments);
    assert!(outcome.reason.contains("OCF_RESOURCE_INSTANCE"));
}
