//! Consequences in words.

use votequorum::NodeId;

use super::{Consequences, Outdated, Refusal, Running};
use crate::output::join;
use crate::state::Split;

impl Consequences {
    /// What is wrong with the file, so that it should not be applied as it is. Each has its fix.
    pub(crate) fn obstacles(&self, running: Running<'_>) -> Vec<String> {
        let mut obstacles = Vec::new();
        obstacles.extend(self.outdated.as_ref().map(|outdated| outdated.text(running)));
        if !self.unlisted.is_empty() {
            obstacles.push(self.unlisted_text(running));
        }
        if !self.stranded.is_empty() {
            obstacles.push(format!(
                "a reload may expel {}, which only the removed links reach: repair another link",
                running.names(&self.stranded)
            ));
        }
        obstacles
    }

    fn unlisted_text(&self, running: Running<'_>) -> String {
        let nodes = running.names(&self.unlisted);
        let ids = join(&self.unlisted, ", ");
        let effect = match self.expelled.is_empty() {
            true => format!("corosync would go on running on {nodes}"),
            false => format!("a reload expels {nodes}"),
        };
        format!(
            "{effect}, as the file has no nodeid {ids}. Restore that; or, to remove or renumber a node, \
             stop its corosync first"
        )
    }

    /// What the change costs or risks.
    pub(crate) fn costs(&self, running: Running<'_>) -> Vec<String> {
        let loss = match (self.was_quorate, self.is_quorate) {
            _ if self.is_interrupted => {
                Some("this partition may lose its quorum while a node is down")
            }
            (Some(true), Some(false)) if !self.added.is_empty() => {
                Some("this partition loses its quorum until enough other nodes join")
            }
            (Some(true), Some(false)) => Some("this partition loses its quorum"),
            (Some(true), None) => Some("this partition may lose its quorum"),
            (None, _) => Some("the effect on the quorum is unknown, because it is not decided"),
            _ => None,
        };
        loss.map(String::from).into_iter().chain(self.split_text(running)).collect()
    }

    fn split_text(&self, running: Running<'_>) -> Option<String> {
        const KEEP_OFF: &str = "Keep the missing nodes off until they can join this partition";
        let is_gain = self.was_quorate == Some(false) && self.may_gain();
        let gain = match self.is_quorate {
            Some(true) => "this partition gains quorum",
            _ => "this partition may gain quorum",
        };
        let absent = [&self.missing[..], &self.removed].concat();
        let risk = match self.split {
            Split::Now if self.adds_split => {
                "two partitions may be quorate at once (split brain)".to_owned()
            }
            Split::Later if self.adds_split => {
                "two partitions can both be quorate if nodes lose each other (split brain)"
                    .to_owned()
            }
            _ if is_gain && !absent.is_empty() => {
                let missing = running.names(&absent);
                return Some(format!(
                    "{gain} without {missing}, whose votes cannot be seen from here"
                ));
            }
            _ => return None,
        };
        let risk = if is_gain { format!("{gain}, and {risk}") } else { risk };
        Some(if self.missing.is_empty() { risk } else { format!("{risk}. {KEEP_OFF}") })
    }

    /// Everything to warn of.
    pub(crate) fn warnings(&self, running: Running<'_>) -> Vec<String> {
        if let Refusal::Certain(reason) = &self.refusal {
            return vec![format!("corosync refuses this: {reason}")];
        }
        let mut warnings = Vec::new();
        if let Some(error) = &self.start_error {
            warnings.push(format!("corosync would not start with this file: {error}"));
        }
        warnings.extend(self.obstacles(running));
        // Without votequorum there is no quorum to lose.
        if running.quorum.is_some() {
            warnings.extend(self.costs(running));
        }
        if self.needs_same_file {
            warnings.push("this node may lose its quorum unless every member has this file".into());
        }
        warnings
    }
}

impl Outdated {
    fn text(&self, running: Running<'_>) -> String {
        let Self { version, newest, source } = self;
        let fix = match source {
            Some(node) => format!("Fetch the current file from {}", running.config.name(*node)),
            None => "Restore the current file, or raise config_version in this one".into(),
        };
        format!(
            "the file is outdated: it has config_version {version}, and the cluster runs {newest}. {fix}"
        )
    }
}

impl Running<'_> {
    pub(crate) fn names(&self, nodes: &[NodeId]) -> String {
        join(nodes.iter().map(|node| self.config.name(*node)), ", ")
    }
}
