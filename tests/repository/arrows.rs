//! The arrows between the crates are those of docs/development/architecture.md.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

/// What each crate may depend on, of this workspace; development dependencies aside.
const ARROWS: &[(&str, &[&str])] = &[
    ("quorate-codec", &[]),
    ("quorate-support", &[]),
    ("qbipc", &["quorate-codec", "quorate-support"]),
    ("votequorum", &["qbipc", "quorate-codec", "quorate-support"]),
    (
        "corosync-cpg",
        &["corosync-cmap", "corosync-quorum", "qbipc", "quorate-codec", "quorate-support"],
    ),
    ("corosync-quorum", &["qbipc", "quorate-codec", "quorate-support", "votequorum"]),
    ("corosync-cmap", &["qbipc", "quorate-codec", "quorate-support"]),
    ("corosync-cfg", &["qbipc", "quorate-codec"]),
    ("confd-ha", &["quorate-codec", "quorate-support"]),
    ("quorate-architectures", &[]),
    ("quorate-benches", &[]),
    ("quorate-health", &["confd-ha", "votequorum"]),
    ("quorate-lab", &[]),
    (
        "quorate-tests",
        &[
            "confd-ha",
            "corosync-cfg",
            "corosync-cmap",
            "corosync-cpg",
            "corosync-quorum",
            "qbipc",
            "quorate",
            "quorate-codec",
            "quorate-fixtures",
            "quorate-support",
            "votequorum",
        ],
    ),
    ("quorate-models", &["corosync-cpg", "qbipc", "quorate-codec"]),
    ("quorate-fixtures", &["qbipc", "quorate-codec", "quorate-support"]),
    (
        "quorate-ocf",
        &["confd-ha", "corosync-cmap", "corosync-cpg", "quorate-support", "votequorum"],
    ),
    (
        "quorate-cli",
        &[
            "confd-ha",
            "corosync-cfg",
            "corosync-cmap",
            "corosync-cpg",
            "corosync-quorum",
            "qbipc",
            "quorate-codec",
            "quorate-fixtures",
            "quorate-support",
            "votequorum",
        ],
    ),
    (
        "quorate",
        &[
            "confd-ha",
            "corosync-cfg",
            "corosync-cmap",
            "corosync-cpg",
            "corosync-quorum",
            "quorate-codec",
            "votequorum",
        ],
    ),
];

/// The packages of the workspace, as cargo describes them.
fn packages() -> Vec<serde_json::Value> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version", "1", "--no-deps", "--offline", "--manifest-path"])
        .arg(quorate_tests::root().join("Cargo.toml"))
        .output()
        .expect("cargo runs this test");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    metadata["packages"].as_array().unwrap().clone()
}

fn name(value: &serde_json::Value) -> String {
    value["name"].as_str().unwrap().to_owned()
}

/// The dependencies of a package, development dependencies aside.
fn dependencies_of(package: &serde_json::Value) -> impl Iterator<Item = &serde_json::Value> {
    let all = package["dependencies"].as_array().unwrap();
    all.iter().filter(|dependency| dependency["kind"] != "dev")
}

#[test]
fn crates_depend_on_each_other_as_drawn() {
    let dependencies: BTreeMap<String, BTreeSet<String>> = packages()
        .iter()
        .map(|package| (name(package), dependencies_of(package).map(name).collect()))
        .collect();
    let crates: BTreeSet<_> = ARROWS.iter().map(|(name, _)| (*name).to_owned()).collect();
    let found: BTreeSet<_> = dependencies.keys().cloned().collect();
    assert_eq!(found, crates, "a crate is not in the drawing, or only there");
    for &(name, allowed) in ARROWS {
        let used: BTreeSet<_> = dependencies[name].intersection(&crates).cloned().collect();
        let allowed = allowed.iter().map(|name| (*name).to_owned()).collect();
        assert_eq!(used, allowed, "{name}");
    }
}

/// They use each other's hidden items, which may change in any release.
#[test]
fn crates_require_each_others_exact_version() {
    let packages = packages();
    let mut requirements = 0;
    for package in &packages {
        for dependency in package["dependencies"].as_array().unwrap() {
            let sibling = packages.iter().find(|sibling| name(sibling) == name(dependency));
            // cargo publishes no dependency that lacks a version.
            let Some(sibling) = sibling.filter(|_| dependency["req"] != "*") else { continue };
            let exact = format!("={}", sibling["version"].as_str().unwrap());
            assert_eq!(dependency["req"], exact, "{} needs {}", name(package), name(sibling));
            requirements += 1;
        }
    }
    assert!(requirements > 0);
}

/// Of tokio-util it has the traits of framing, and nothing that runs.
#[test]
fn the_codec_does_no_io() {
    let packages = packages();
    let codec = packages.iter().find(|package| name(package) == "quorate-codec").unwrap();
    for dependency in dependencies_of(codec) {
        let used = name(dependency);
        assert!(
            !["tokio", "rustix", "tracing"].contains(&used.as_str()),
            "the codec depends on {used}"
        );
        if used == "tokio-util" {
            assert_eq!(dependency["features"], serde_json::json!(["codec"]));
            assert_eq!(dependency["uses_default_features"], false);
        }
    }
}
