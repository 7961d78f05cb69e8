//! What a run has measured: for how long clients had no primary, and what they lost.

use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::time::Duration;

use crate::cluster::Kind;
use crate::history::History;

/// All trials, in the order in which they first ran.
#[derive(Debug, Default)]
pub(crate) struct Results(Vec<Trials>);

/// One fault in one kind of cluster.
#[derive(Debug, Default)]
struct Trials {
    token: Duration,
    cluster: String,
    fault: String,
    outages: Vec<Duration>,
    /// How many acknowledged writes are gone.
    lost: usize,
    /// For how long a node took writes that had lost its primary.
    open_without_role: Duration,
    has_failed: bool,
}

impl Results {
    pub(crate) fn succeeded(&mut self, kind: Kind, fault: &str, history: &History) {
        let trials = self.trials(kind, fault);
        trials.outages.push(history.outage());
        trials.lost += history.lost().len();
        trials.open_without_role = trials.open_without_role.max(history.open_without_role());
    }

    pub(crate) fn failed(&mut self, kind: Kind, fault: &str) {
        self.trials(kind, fault).has_failed = true;
    }

    /// Returns a Markdown table of the scenarios in which no trial has failed.
    pub(crate) fn table(&self) -> String {
        let mut table = "| token | cluster | fault | no primary |\n|---|---|---|---|\n".to_owned();
        let mut open = Duration::ZERO;
        for trials in self.0.iter().filter(|trials| !trials.has_failed) {
            let Trials { token, cluster, fault, .. } = trials;
            let token = token.as_millis();
            writeln!(table, "| {token} ms | {cluster} | {fault} | {} |", trials.cell()).unwrap();
            open = open.max(trials.open_without_role);
        }
        format!(
            "{table}\nNodes that had lost their primary took writes, which are lost, for at most {} ms.\n",
            open.as_millis()
        )
    }

    fn trials(&mut self, kind: Kind, fault: &str) -> &mut Trials {
        let token = kind.token;
        let cluster = kind.name();
        let index = self.0.iter().position(|trials| {
            trials.token == token && trials.cluster == cluster && trials.fault == fault
        });
        let index = index.unwrap_or_else(|| {
            self.0.push(Trials { token, cluster, fault: fault.to_owned(), ..Trials::default() });
            self.0.len() - 1
        });
        &mut self.0[index]
    }
}

impl Trials {
    /// Median and maximum.
    fn cell(&self) -> String {
        let mut outages: Vec<_> = self.outages.iter().map(Duration::as_secs_f64).collect();
        outages.sort_by(f64::total_cmp);
        let (median, worst) = (outages[outages.len() / 2], outages[outages.len() - 1]);
        let lost = if self.lost > 0 { format!(", {} lost", self.lost) } else { String::new() };
        format!("{median:.2} / {worst:.2}{lost}")
    }
}

/// Replaces the text between the markers in a file.
pub(crate) fn update(file: &Path, report: &str) {
    const BEGIN: &str = "<!-- pacemaker-times: begin -->";
    const END: &str = "<!-- pacemaker-times: end -->";
    let text = fs::read_to_string(file).expect("the file is there");
    let (before, rest) = text.split_once(BEGIN).expect("the file has the first marker");
    let (_, after) = rest.split_once(END).expect("the file has the second marker");
    let updated = format!("{before}{BEGIN}\n\n{report}\n{END}{after}");
    fs::write(file, updated).expect("the file is writable");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::application::Application;

    #[test]
    fn a_cell_needs_all_its_trials() {
        let token = Duration::from_secs(1);
        let kind = Kind { application: Application::Confd, nodes: 3, token };
        let mut results = Results::default();
        results.succeeded(kind, "frozen", &History::default());
        results.succeeded(kind, "standby", &History::default());
        results.failed(kind, "standby");
        results.succeeded(kind, "standby", &History::default());
        let table = results.table();
        assert!(
            table.contains("| 1000 ms | ConfD, normal, 3 nodes | frozen | 0.00 / 0.00 |"),
            "{table}"
        );
        assert!(!table.contains("standby"), "{table}");
    }
}
