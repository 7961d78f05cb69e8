//! Planned operations leave no problem behind, and fire no alert.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use quorate_fixtures::live::{available, wait_until};
use quorate_tests::history::{Conf, HOSTS, History, Mix, PLANNED_OPERATIONS, check};
use quorate_tests::host::has_programs;
use quorate_tests::live::skip_unless;
use quorate_tests::process::Running;
use quorate_tests::seeds::Seeds;
use quorate_tests::thorough::scaled;
use serde_json::json;

use super::operator::Operator;

/// The simulated duration of a step. It is short, since an outage of a minute should fire an alert.
const STEP_SECONDS: usize = 2;

/// How many steps the final state lasts, which is longer than any rule's `for`.
const AFTERMATH: usize = 11 * 60 / STEP_SECONDS;

/// A rolling restart, and then a restart of all nodes in the order in which they stopped.
const RESTARTS: &str = "nodes 1 2 3; start 1 2 3; stop 1; start 1; stop 2; start 2; stop 3; start 3; \
    stop 1 2 3; start 1 2 3";

/// Runs `property` on planned histories, which have to include each kind of operation.
fn check_planned(count: u32, property: impl Fn(&History)) {
    check(Seeds::histories(count).require(PLANNED_OPERATIONS), Mix::Planned, |history, tally| {
        property(history);
        tally.reach(history.planned_operations());
    });
}

#[test]
fn planned_histories_end_without_a_problem() {
    check_planned(scaled(2, 6), |history| {
        assert_healthy(&Operator::fake(&history.conf).after(&history.steps));
    });
}

#[test]
fn planned_histories_fire_no_alert_on_the_fake() {
    if has_programs(&["promtool"]) {
        check_planned(1, |history| assert_no_alert(Operator::fake, history));
    }
}

#[test]
#[ignore = "too slow for CI; the nightly workflow runs it"]
fn nightly_planned_histories_fire_no_alert_on_corosync() {
    if available(&["promtool", "corosync"]) {
        check_planned(2, |history| assert_no_alert(Operator::time_shared, history));
    }
}

#[test]
fn planned_restarts_fire_no_alert_on_corosync() {
    if available(&["promtool", "corosync"]) {
        assert_no_alert(Operator::live, &History::parse(RESTARTS));
    }
}

#[test]
fn a_crash_and_a_pause_fire_their_alerts() {
    skip_unless!(has_programs(&["promtool"]));
    let history = History::parse("nodes 1 2 3; start 1 2 3; crash 3; start 3; pause 2; resume 2");
    let alerts = unexpected_alerts(Operator::fake, &history).unwrap_err();
    for alert in ["CorosyncTokenLost", "CorosyncNodeRejoined", "CorosyncNodeWasOut"] {
        assert!(alerts.contains(alert), "{alerts}");
    }
}

/// The fenced node returns with a higher ring number, which the others count as a missed ring.
#[test]
#[ignore = "slow"]
fn only_a_paused_node_was_out_on_corosync() {
    skip_unless!(available(&["promtool", "corosync"]));
    let alerts = |steps| {
        let history = History::parse(&format!("nodes 1 2 3; start 1 2 3; {steps}"));
        unexpected_alerts(Operator::live, &history).unwrap_err()
    };
    let fenced = alerts("partition 1,2 / 3; crash 3; merge; start 3");
    assert!(fenced.contains("CorosyncTokenLost"), "{fenced}");
    assert!(!fenced.contains("CorosyncNodeWasOut"), "{fenced}");
    let paused = alerts("pause 2; resume 2");
    assert!(paused.contains("CorosyncTokenLost"), "{paused}");
    assert_eq!(paused.matches("CorosyncNodeWasOut").count(), 1, "{paused}");
    assert!(paused.contains(r#""CorosyncNodeWasOut", alertstate="firing", instance="n2""#));
}

fn assert_healthy(operator: &Operator) {
    for node in operator.running() {
        operator.doctor(node).assert(0, &[]);
    }
}

fn assert_no_alert(create: fn(&Conf) -> Operator, history: &History) {
    if let Err(alerts) = unexpected_alerts(create, history) {
        panic!("{history}\n{alerts}");
    }
}

/// Runs a history beside an exporter on each host, and has promtool evaluate the shipped rules.
fn unexpected_alerts(create: fn(&Conf) -> Operator, history: &History) -> Result<(), String> {
    let directory = tempfile::tempdir().unwrap();
    let mut operator = create(&history.conf);
    let exporters = HOSTS.map(|host| Exporter::start(&operator, host, directory.path()));
    let mut samples = Samples::default();
    for step in &history.steps {
        operator.run(step);
        let running = operator.running();
        let is_paused = |host| operator.site().inspect(|cluster| cluster.is_paused(host));
        let targets = exporters.iter().filter(|exporter| {
            operator.file(exporter.host).nodes.contains_key(&exporter.host)
                && !is_paused(exporter.host)
        });
        let scrape = |exporter: &Exporter| {
            (exporter.host, exporter.scrape(running.contains(&exporter.host)))
        };
        samples.record(targets.map(scrape));
    }
    assert_healthy(&operator);

    let test = directory.path().join("test.yml");
    fs::write(&test, samples.to_rule_test()).unwrap();
    let output = Command::new("promtool").args(["test", "rules"]).arg(test).output().unwrap();
    match output.status.success() {
        true => Ok(()),
        false => Err(String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into()),
    }
}

/// An exporter that writes a file, which a test can read from outside the host's namespace.
struct Exporter {
    host: u32,
    path: PathBuf,
    _process: Running,
}

impl Exporter {
    fn start(operator: &Operator, host: u32, directory: &Path) -> Self {
        let path = directory.join(format!("n{host}.prom"));
        // A scrape that is in flight when corosync stops takes the whole timeout.
        let mut command = operator.command(host, "exporter --interval 200ms --timeout 2s");
        command.arg("--textfile").arg(&path).stderr(Stdio::null());
        Self { host, path, _process: Running::redirected(&mut command) }
    }

    /// Waits for metrics that were read after this call, and agree on whether corosync `is_up`.
    fn scrape(&self, is_up: bool) -> String {
        let read = || fs::read_to_string(&self.path).unwrap_or_default();
        let expected = match is_up {
            true => "ha_cluster_scrape_success{collector=\"corosync\"} 1",
            false => "quorate_up 0",
        };
        let mut text = read();
        // The duration of the scrape makes each text differ. The first may have been in flight.
        let mut updates = 0;
        wait_until("the exporter has caught up", || {
            let last = std::mem::replace(&mut text, read());
            updates += u32::from(last != text);
            updates >= 2 && text.contains(expected)
        });
        text
    }
}

/// The value of each series after each step.
#[derive(Default)]
struct Samples {
    series: BTreeMap<String, BTreeMap<usize, String>>,
    steps: usize,
}

impl Samples {
    fn record(&mut self, scrapes: impl Iterator<Item = (u32, String)>) {
        for (host, text) in scrapes {
            let lines =
                text.lines().filter(|line| !line.starts_with('#') && !line.contains("duration"));
            for (series, value) in lines.filter_map(|line| line.rsplit_once(' ')) {
                let target = format!("{{job=\"c\",instance=\"n{host}\"");
                let series = match series.split_once('{') {
                    Some((name, labels)) => format!("{name}{target},{labels}"),
                    None => format!("{series}{target}}}"),
                };
                self.series.entry(series).or_default().insert(self.steps, value.into());
            }
        }
        self.steps += 1;
    }

    /// A unit test for promtool, which expects that no alert has ever fired.
    fn to_rule_test(&self) -> String {
        let input = self.series.iter().map(|(series, values)| {
            let value = |step| values.get(&step).map_or("stale", String::as_str);
            let mut words: Vec<_> = (0..self.steps).map(|step| value(step).to_owned()).collect();
            words.extend(values.get(&(self.steps - 1)).map(|last| format!("{last}+0x{AFTERMATH}")));
            json!({ "series": series, "values": words.join(" ") })
        });
        let test = json!({
            "rule_files": [quorate_tests::root().join("packaging/prometheus/rules.yml")],
            "evaluation_interval": "10s",
            "tests": [{
                "interval": format!("{STEP_SECONDS}s"),
                "input_series": input.collect::<Vec<_>>(),
                "promql_expr_test": [{
                    "expr": "count_over_time(ALERTS{alertstate=\"firing\"}[1h])",
                    "eval_time": format!("{}s", (self.steps + AFTERMATH) * STEP_SECONDS),
                    "exp_samples": [],
                }],
            }],
        });
        // JSON is YAML.
        test.to_string()
    }
}
