//! Whether a file changes the cipher, hash or key in effect, and what such a change needs.

use quorate_codec::cmap::conf::Conf;

use super::Difference;
use crate::model::state::Running;

/// The cipher and the hash that a configuration selects.
#[derive(Debug, Eq, PartialEq)]
pub(crate) struct Algorithms<'a> {
    cipher: &'a str,
    hash: &'a str,
}

impl<'a> Algorithms<'a> {
    /// `secauth: on` only provides the defaults.
    pub(crate) fn new(text: impl Fn(&str) -> Option<&'a str>) -> Self {
        match text("totem.secauth") {
            Some("on") => Self::with_defaults(text, "aes256", "sha256"),
            _ => Self::without_secauth(text),
        }
    }

    /// corosync 3.0.0 and 3.0.1 ignore `secauth`.
    fn without_secauth(text: impl Fn(&str) -> Option<&'a str>) -> Self {
        Self::with_defaults(text, "none", "none")
    }

    fn with_defaults(
        text: impl Fn(&str) -> Option<&'a str>,
        cipher: &'a str,
        hash: &'a str,
    ) -> Self {
        Self {
            cipher: text("totem.crypto_cipher").unwrap_or(cipher),
            hash: text("totem.crypto_hash").unwrap_or(hash),
        }
    }

    pub(crate) fn has_cipher(&self) -> bool {
        self.cipher != "none"
    }
}

/// Whether the `differences` of `conf` change the cipher, hash or key in effect.
pub(super) fn changes(conf: &Conf, differences: &[Difference], running: Running<'_>) -> bool {
    // A refused reload may have deleted the settings in effect from cmap.
    if running.config.has_reload_failed {
        return differences.iter().any(Difference::is_of_crypto);
    }
    let file = |key: &str| conf.text(key);
    let cmap = |key: &str| running.map.text(key);
    let is_of_key = |change: &Difference| matches!(&*change.key, "totem.key" | "totem.keyfile");
    let changes_key = conf.uses_key() && differences.iter().any(is_of_key);
    let changes_old_daemon = !running.is_recent()
        && Algorithms::without_secauth(file) != Algorithms::without_secauth(cmap);
    Algorithms::new(file) != Algorithms::new(cmap) || changes_key || changes_old_daemon
}

/// What to know before reloading such a change. `uses_key` tells whether a key is in use afterwards.
///
/// Without a `running` daemon, the members and the version are unknown.
pub(crate) fn precautions(running: Option<Running<'_>>, uses_key: bool) -> Vec<&'static str> {
    let has_peers = running.is_none_or(|running| running.members().len() > 1);
    let mut precautions = Vec::new();
    if has_peers {
        precautions.push(
            "reloading a change of encryption can briefly drop a member even if every file is \
             right, so suspend fencing first",
        );
    }
    let lists_peers = running.is_some_and(|running| running.config.nodes.len() > 1);
    if uses_key && (has_peers || lists_peers) {
        precautions.push("every node needs the same key, however old its key file is");
    }
    if !running.is_some_and(|running| running.is_recent()) {
        precautions.push(
            "before corosync 3.1, a reload does not change the encryption, and all nodes have to \
             restart together: check `corosync -v`",
        );
    }
    precautions
}
