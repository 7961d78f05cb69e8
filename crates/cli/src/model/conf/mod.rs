//! corosync.conf: whether corosync would start with it, and how it differs from what runs.

pub(crate) mod crypto;
mod device;
mod diff;
mod dry_run;
mod file;
mod host;
mod links;
mod mistakes;
pub(crate) mod secret;
pub(crate) mod table;
pub(crate) mod timers;
mod users;

use std::io;

use quorate_codec::cmap::conf::Conf;

pub(crate) use self::device::{needs_single_votes, running_algorithm, uses_ffsplit};
pub(crate) use self::diff::Difference;
pub(crate) use self::dry_run::{Outcome, program};
pub(crate) use self::file::File;
pub(crate) use self::host::{Address, Host, Key, PROXMOX_FILE, Proxmox, is_foreign};
use self::table::Apart;
pub(crate) use self::table::Takes;
use crate::model::state::{Map, Running};
use crate::util::bytes::printable;
use crate::util::cluster::Cluster;

/// A corosync.conf that has been read and checked.
pub(crate) struct Checked {
    /// The path to show.
    pub(crate) name: String,
    /// The settings, or why they cannot be read.
    pub(crate) conf: Result<Conf, String>,
    /// The answer of `corosync -t`.
    pub(crate) test: Outcome,
    pub(crate) host: Host,
    /// Like `moved_name`, this is empty until [`compare`](Self::compare) is called.
    pub(crate) differences: Vec<Difference>,
    /// What corosync accepts, although it breaks a node, the quorum device or the tie breaker.
    /// [`compare`](Self::compare) adds the mistakes that only the running state shows.
    pub(crate) mistakes: Vec<String>,
    /// Describes a name that the file moves from one node to another.
    pub(crate) moved_name: Option<String>,
    /// Whether the differences can change the cipher, hash or key in effect.
    pub(crate) changes_crypto: bool,
    /// Whether the daemon may need a key for this file, if only because it encrypts by default.
    pub(crate) uses_key: bool,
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
        Self {
            name: printable(file.name.display()),
            uses_key: conf.as_ref().is_ok_and(Conf::uses_key),
            conf,
            test,
            host: Host::default(),
            differences: Vec::new(),
            mistakes: Vec::new(),
            moved_name: None,
            changes_crypto: false,
        }
    }

    /// Parses the content of `file`, and inspects what it points to.
    pub(crate) async fn inspected(cluster: &Cluster, file: &File, bytes: &[u8]) -> Self {
        let mut checked = Self::parse(file, bytes);
        if let Ok(conf) = &checked.conf {
            checked.host = Host::inspect(file, conf, cluster.timeout).await;
            checked.mistakes = mistakes::find(conf, &checked.host, None);
        }
        checked
    }

    /// Like [`inspected`](Self::inspected), and has `corosync -t` test it where that is possible.
    pub(crate) async fn tested(cluster: &Cluster, file: &File, bytes: &[u8]) -> Self {
        let mut checked = Self::inspected(cluster, file, bytes).await;
        if let Ok(conf) = &checked.conf {
            checked.test = dry_run::run(file, bytes, conf, cluster.timeout).await;
        }
        if matches!(checked.test, Outcome::Accepted) {
            // corosync may have resolvers that this program lacks.
            checked.host.names.retain(|_, addresses| !addresses.is_empty());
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
            Outcome::Rejected(message) => {
                let reason = match broken_rule() {
                    Some(rule) => format!("{rule} (`corosync -t`: {})", printable(message)),
                    None => printable(message),
                };
                // Such a section can separate a node's id from its address.
                Some(match mistakes::section_in_node(conf) {
                    Some(section) => format!("{}. Also, {section}", reason.trim_end_matches('.')),
                    None => reason,
                })
            }
            Outcome::NotRun(_) => {
                broken_rule().or_else(|| self.host.error(conf, conf.ip_version()))
            }
        }
    }

    /// Finds the differences from the running configuration.
    pub(crate) async fn compare(&mut self, cluster: &Cluster, running: Running<'_>) {
        self.compare_with(running);
        let is_knet = self.conf.as_ref().is_ok_and(|conf| conf.transport() == "knet");
        if is_knet && hides_transport(cluster, running.map).await {
            self.differences.push(Difference::of_transport());
        }
    }

    /// The part of [`compare`](Self::compare) that needs no more requests.
    pub(crate) fn compare_with(&mut self, running: Running<'_>) {
        let Ok(conf) = &self.conf else { return };
        self.uses_key = crypto::may_use_key(conf, running);
        if !self.uses_key {
            self.host.key = Key::Unchanged;
        }
        self.differences = diff::find(conf, &self.host, running);
        self.changes_crypto = crypto::changes(conf, &self.differences, running);
        self.mistakes = mistakes::find(conf, &self.host, Some(running));
        self.moved_name = mistakes::moved_name(conf, running);
    }

    /// Why the key in use may differ from the key file, if that is in doubt and matters.
    pub(crate) fn key_doubt(&self, running: Running<'_>) -> Option<&'static str> {
        match self.host.key {
            _ if running.config.nodes.len() < 2 => None,
            Key::Modified if running.map.was_reloaded() => Some(
                "the key file was modified after corosync started, and corosync does not record \
                 whether a reload has read it since",
            ),
            Key::Touched => Some(
                "the key file's ctime is later than the start of corosync (possible causes: another \
                 mode or owner, or an older file in its place)",
            ),
            _ => None,
        }
    }

    /// Whether a reload may change the cipher, hash or key in effect.
    pub(crate) fn may_change_crypto(&self, running: Running<'_>) -> bool {
        self.changes_crypto || self.key_doubt(running).is_some()
    }

    /// Whether a reload may depend on a key that another node lacks.
    pub(crate) fn needs_same_key(&self, running: Running<'_>) -> bool {
        self.uses_key && self.may_change_crypto(running)
    }

    /// Whether it needs a key file that this process cannot reach.
    fn hides_key(&self) -> bool {
        self.host.key == Key::Unseen && self.uses_key
    }

    /// What to know before a reload that changes the cipher, hash or key in effect.
    pub(crate) fn crypto_warnings(&self, running: Running<'_>) -> Vec<String> {
        if !self.changes_crypto {
            return Vec::new();
        }
        crypto::precautions(Some(running), self.uses_key).into_iter().map(Into::into).collect()
    }

    /// The same as a sentence to append, if only [the key is in doubt](Self::key_doubt).
    pub(crate) fn key_caveat(&self, running: Running<'_>) -> Option<String> {
        let is_in_doubt = !self.changes_crypto && self.key_doubt(running).is_some();
        let precautions = crypto::precautions(Some(running), true);
        (is_in_doubt && !precautions.is_empty())
            .then(|| format!(". If the key is new: {}", precautions.join("; ")))
    }

    /// Whether quorum options need a restart of all nodes, and no other setting does.
    pub(crate) fn restarts_all_for_quorum(&self) -> bool {
        self.has(Takes::FullRestart)
            && self.taking(Takes::FullRestart).all(|change| change.apart == Apart::Disagree)
    }

    /// What to check about the values that a reload applies, unless they are known to be harmless.
    pub(crate) fn value_doubts(&self, running: Running<'_>) -> Vec<String> {
        let Ok(conf) = &self.conf else { return Vec::new() };
        let unjudged = self.taking(Takes::Reload).filter(|change| change.apart == Apart::Unknown);
        let unjudged = Difference::list(unjudged).map(|list| {
            format!(
                "whether the cluster works with {list}: check such values against corosync.conf(5), \
                 and try them on a test cluster"
            )
        });
        let doubts = timers::doubts(conf, running).into_iter().chain(unjudged);
        doubts.chain(links::doubts(conf, running)).collect()
    }

    /// What cannot be told of this file's effect, whatever the state of the quorum is.
    pub(crate) fn doubts(&self, running: Running<'_>) -> Vec<String> {
        let Ok(conf) = &self.conf else { return Vec::new() };
        let mut doubts = self.value_doubts(running);
        if let Some(list) = Difference::list(self.taking(Takes::Unknown)) {
            doubts.push(format!(
                "the effect of {list}: quorate does not know such settings, so see corosync.conf(5)"
            ));
        }
        if let Some(doubt) = self.key_doubt(running) {
            let caveat = self.key_caveat(running).unwrap_or_default();
            doubts.push(format!(
                "whether the key changes: {doubt}. A member with another key is cut off, so compare \
                 the key files of all nodes first{caveat}"
            ));
        }
        doubts.extend(self.host.users.as_ref().and_then(|users| users::doubt(users, running)));
        if self.hides_key() {
            let advice = match conf.uses_key() {
                true => "",
                false => ". corosync 3.2 can encrypt by default, so set `secauth`",
            };
            doubts.push(format!(
                "whether the key changes: its file is not visible from here{advice}"
            ));
        }
        let mut names = host::addresses(conf).map(|(.., name)| name);
        if let Some(name) = names.find(|name| self.host.resolve(name, "") == Address::Unknown) {
            doubts.push(format!(
                "the addresses of host names such as {:?}: they were not resolved",
                secret::shown(name)
            ));
        }
        doubts
    }

    pub(crate) fn has(&self, takes: Takes) -> bool {
        self.taking(takes).next().is_some()
    }

    /// The differences that need the same step.
    pub(crate) fn taking(&self, takes: Takes) -> impl Iterator<Item = &Difference> {
        self.differences.iter().filter(move |difference| difference.takes == takes)
    }
}

/// Returns `true` if cmap implies knet, but knet does not run: a reload deletes `totem.transport`
/// along with its line.
pub(crate) async fn hides_transport(cluster: &Cluster, map: &Map) -> bool {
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
