//! What a run has measured: for how long clients had no primary, and what they lost.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::cluster::Kind;
use crate::history::History;
use crate::report::{Place, Report};

/// All trials, by the cell of the report that they are for.
#[derive(Debug, Default)]
pub(crate) struct Results(BTreeMap<Place, Trials>);

/// One fault in one kind of cluster.
#[derive(Debug, Default)]
struct Trials {
    outages: Vec<Duration>,
    /// How many acknowledged writes are gone.
    lost: usize,
    /// For how long a node took writes that had lost its primary.
    open_without_role: Duration,
    has_failed: bool,
}

impl Results {
    pub(crate) fn succeeded(&mut self, kind: Kind, fault: &str, history: &History) {
        let trials = self.0.entry(Place::of(kind, fault)).or_default();
        trials.outages.push(history.outage());
        trials.lost += history.lost().len();
        trials.open_without_role = trials.open_without_role.max(history.open_without_role());
    }

    pub(crate) fn failed(&mut self, kind: Kind, fault: &str) {
        self.0.entry(Place::of(kind, fault)).or_default().has_failed = true;
    }

    /// Those of which no trial has failed. `setting` is a line about what they depend on.
    pub(crate) fn report(&self, setting: &str) -> Report {
        let complete = || self.0.iter().filter(|(_, trials)| !trials.has_failed);
        let open = complete().map(|(_, trials)| trials.open_without_role).max();
        Report {
            settings: vec![setting.to_owned()],
            cells: complete().map(|(place, trials)| (place.clone(), trials.cell())).collect(),
            open_without_role: open.unwrap_or_default(),
        }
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
        let cells: Vec<_> = results.report("").cells.into_iter().collect();
        assert_eq!(cells, [(Place::of(kind, "frozen"), "0.00 / 0.00".to_owned())]);
    }
}
