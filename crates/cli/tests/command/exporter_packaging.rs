//! The documentation, the dashboard and the alert rules use only metrics that the exporter has.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::Command;

use quorate_tests::host::has_programs;
use quorate_tests::live::skip_unless;
use quorate_tests::process::{Running, output_with_input};

use crate::exporter_process::Exporter;
use crate::support::{quorate, service};

fn path(name: &str) -> PathBuf {
    quorate_tests::root().join(name)
}

fn text(name: &str) -> String {
    std::fs::read_to_string(path(name)).unwrap()
}

/// Returns the type and the labels of each metric in the documentation's table.
fn documented() -> BTreeMap<String, (String, BTreeSet<String>)> {
    let text = text("docs/operations/monitoring.md");
    let section = text.split("\n## ").find(|section| section.starts_with("Metrics\n")).unwrap();
    let table = section.lines().skip_while(|line| !line.starts_with("| metric |"));
    let rows = table.filter_map(|line| line.strip_prefix("| `"));
    let rows = rows.map(|row| {
        let cells: Vec<_> = row.split('|').map(str::trim).collect();
        let labels = cells[2].split(", ").map(|label| label.trim_matches('`').to_owned());
        let labels = labels.filter(|label| !label.is_empty()).collect();
        (cells[0].trim_matches('`').to_owned(), (cells[1].to_owned(), labels))
    });
    rows.collect()
}

#[test]
fn the_documentation_has_every_metric() {
    let service = service("every-metric");
    let _fake = Running::serving(quorate("fake corosync --device-votes 1 --service").arg(&service));
    let metrics = Exporter::start(&format!("--service {service}")).scrape_all();
    let found = metrics.types.iter().map(|(name, kind)| {
        let labels = metrics.labels(name).into_iter().map(str::to_owned).collect();
        (name.clone(), (kind.clone(), labels))
    });
    assert_eq!(documented(), found.collect());
}

/// Returns the words of `text` that have the prefix of a metric.
fn names(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("quorate_") || word.starts_with("ha_cluster_")).collect()
}

#[test]
fn dashboard_and_rules_use_only_documented_metrics() {
    let documented = documented();
    let exists = |name: &str| {
        let of_histogram = name.strip_suffix("_bucket").map(|name| documented.get(name));
        documented.contains_key(name)
            || of_histogram.flatten().is_some_and(|(kind, _)| kind == "histogram")
    };
    for file in ["dashboard.json", "rules.yml", "rules.test.yml"] {
        let text = text(&format!("packaging/prometheus/{file}"));
        let names = names(&text);
        assert!(names.len() > 5, "{file}: {names:?}");
        for name in names {
            assert!(exists(name), "{file} names {name}");
        }
    }
}

/// A range query would keep showing the last value of a node that has died.
#[test]
fn stat_panels_show_only_current_values() {
    let dashboard: serde_json::Value = text("packaging/prometheus/dashboard.json").parse().unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let stats = panels.filter(|panel| panel["type"] == "stat");
    let targets: Vec<_> = stats.flat_map(|panel| panel["targets"].as_array().unwrap()).collect();
    assert!(
        !targets.is_empty() && targets.iter().all(|target| target["instant"] == true),
        "{targets:?}"
    );
}

#[test]
fn promtool_accepts_the_metrics_and_the_rules() {
    skip_unless!(has_programs(&["promtool"]));
    let promtool = |arguments: &[&str], input: &str| {
        let mut promtool = Command::new("promtool");
        promtool.args(arguments).current_dir(path("packaging/prometheus"));
        let output = output_with_input(&mut promtool, input.as_bytes());
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        output
    };
    let metrics = Exporter::start("--embedded").get("/metrics", "accept: */*").body;
    let lint = promtool(&["check", "metrics"], &metrics);
    assert!(lint.stderr.is_empty() && lint.stdout.is_empty(), "{lint:?}");
    promtool(&["check", "rules", "rules.yml"], "");
    promtool(&["test", "rules", "rules.test.yml"], "");
}
