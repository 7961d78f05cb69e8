//! corosync.conf: whether corosync would start with it, and how it differs from what runs.

mod diff;
mod dry_run;
mod file;

use std::io;

use quorate_codec::cmap::conf::Conf;

pub(crate) use self::diff::{Difference, Takes};
pub(crate) use self::dry_run::{Outcome, program};
pub(crate) use self::file::File;
use crate::bytes::printable;
use crate::cluster::Cluster;
use crate::state::{Map, Quorum};

/// A corosync.conf that has been read and checked.
pub(crate) struct Checked {
    /// The path to show.
    pub(crate) name: String,
    /// The settings, or why they cannot be read.
    pub(crate) conf: Result<Conf, String>,
    /// The answer of `corosync -t`.
    pub(crate) test: Outcome,
    /// Empty until [`compare`](Self::compare) is called.
    pub(crate) differences: Vec<Difference>,
}

impl Checked {
    /// Parses the content of `file`.
    pub(crate) fn parse(file: &File, bytes: &[u8]) -> Self {
        Self::new(file, Conf::parse(bytes).map_err(|error| error.to_string()))
    }

    /// A file that corosync cannot read either.
    pub(crate) fn unreadable(file: &File, error: &io::Error) -> Self {
        Self::new(file, Err(error.to_string()))
    }

    fn new(file: &File, conf: Result<Conf, String>) -> Self {
        let test = Outcome::NotRun("`corosync -t` was not run".into());
        Self { name: printable(file.name.display()), conf, test, differences: Vec::new() }
    }

    /// Parses the content of `file`, and has `corosync -t` test it where that is possible.
    pub(crate) async fn tested(cluster: &Cluster, file: &File, bytes: &[u8]) -> Self {
        let mut checked = Self::parse(file, bytes);
        if let Ok(conf) = &checked.conf {
            checked.test = dry_run::run(file, bytes, conf, cluster.timeout).await;
        }
        checked
    }

    /// Why corosync would not start with this file.
    ///
    /// The rules differ between releases, so the installed corosync decides if it was asked. Its test
    /// ends before votequorum reads the file.
    pub(crate) fn start_error(&self) -> Option<String> {
        let conf = match &self.conf {
            Ok(conf) => conf,
            Err(error) => return Some(error.clone()),
        };
        // Unlike corosync's, these messages name the line.
        let broken_rule = || conf.check().err().map(|error| error.to_string());
        match &self.test {
            Outcome::Accepted => conf.check_quorum().err().map(|error| error.to_string()),
            Outcome::Rejected(message) => Some(match broken_rule() {
                Some(rule) => format!("{rule} (`corosync -t`: {})", printable(message)),
                None => printable(message),
            }),
            Outcome::NotRun(_) => broken_rule(),
        }
    }

    /// Finds the differences from the running configuration.
    pub(crate) async fn compare(&mut self, cluster: &Cluster, map: &Map, quorum: Option<&Quorum>) {
        let Ok(conf) = &self.conf else { return };
        self.differences = diff::with_cmap(conf, map);
        if let Some(quorum) = quorum {
            diff::add_flags(&mut self.differences, conf, quorum.local.flags);
        }
        if conf.transport() == "knet" && hides_transport(cluster, map).await {
            self.differences.push(Difference::of_transport());
        }
    }

    /// The differences that need the same step.
    pub(crate) fn taking(&self, takes: Takes) -> impl Iterator<Item = &Difference> {
        self.differences.iter().filter(move |difference| difference.takes == takes)
    }
}

/// Returns `true` if cmap implies knet, but knet does not run: a reload deletes `totem.transport`
/// along with its line.
async fn hides_transport(cluster: &Cluster, map: &Map) -> bool {
    let is_possible = map.text("totem.transport").is_none() && map.was_reloaded();
    let local = map.number("runtime.votequorum.this_node_id");
    let Some(local) = local.filter(|_| is_possible) else { return false };
    let Ok(stats) = cluster.stats().connect().await else { return false };
    stats.entries(format!("stats.knet.node{local}.")).await.is_ok_and(|links| links.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start_error(totem: &str, quorum: &str, test: Outcome) -> Option<String> {
        let text = format!(
            "totem {{\nversion: 2\n{totem}\n}}\nnodelist {{\nnode {{\nnodeid: 1\nring0_addr: ::1\n}}\n}}\n\
             quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\n"
        );
        Checked { test, ..Checked::parse(&File::standard(), text.as_bytes()) }.start_error()
    }

    #[test]
    fn the_installed_corosync_decides_on_all_but_votequorum() {
        let not_run = || Outcome::NotRun(String::new());
        assert!(start_error("link_mode: new", "", not_run()).is_some());
        assert_eq!(start_error("link_mode: new", "", Outcome::Accepted), None);

        let cipher = "crypto_cipher: aes128";
        assert_eq!(start_error(cipher, "", not_run()), None);
        assert_eq!(
            start_error(cipher, "", Outcome::Rejected("no hash".into())).unwrap(),
            "no hash"
        );

        let conflict = "two_node: 1\ndevice {\nmodel: net\n}";
        assert!(start_error("", conflict, Outcome::Accepted).unwrap().contains("two_node"));
    }
}
