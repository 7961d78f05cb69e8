//! The rules that a daemon applies to its configuration when it starts.

use std::collections::BTreeMap;

use super::{Conf, Error, MAX_LINKS, Node, node_key, quoted};

/// `PROCESSOR_COUNT_MAX`.
const MAX_NODES: usize = 384;

/// The shortest timeout of totem, in milliseconds.
const MIN_TIMEOUT: u32 = 30;

impl Conf {
    /// Checks the rules that do not depend on the host: its addresses, names and files.
    ///
    /// This includes the rules of votequorum, which `corosync -t` does not check.
    ///
    /// # Errors
    ///
    /// Fails if no daemon would start with this file.
    pub fn check(&self) -> Result<(), Error> {
        let nodes = self.nodes();
        if self.settings.is_empty() {
            return Err(Error::new(None, "the file has no settings"));
        }
        self.check_logging()?;
        self.check_totem()?;
        self.check_nodes(&nodes)?;
        self.check_timeouts()?;
        match self.text("quorum.provider") {
            Some("corosync_votequorum") => self.check_votes(&nodes),
            None | Some("corosync_ykd") => Ok(()),
            Some(_) => self.refuse("quorum.provider", "must be corosync_votequorum"),
        }
    }

    /// Returns the token timeout in milliseconds, which grows with each node beyond two.
    ///
    /// `default` is 3000 since corosync 3.1, and 1000 before.
    pub fn token_timeout(&self, default: u32) -> u32 {
        let on_link_0 = self.nodes().iter().filter(|node| node.address(0).is_some()).count();
        let beyond_two = u32::try_from(on_link_0.saturating_sub(2)).unwrap_or(u32::MAX);
        let coefficient = self.number("totem.token_coefficient").unwrap_or(650);
        let token = self.number("totem.token").filter(|token| *token != 0).unwrap_or(default);
        token.wrapping_add(beyond_two.wrapping_mul(coefficient))
    }

    fn check_logging(&self) -> Result<(), Error> {
        for (names, values) in [
            ("to_logfile to_stderr to_syslog", &["yes", "no", "on", "off"][..]),
            ("blackbox fileline function_name", &["on", "off"]),
            ("debug", &["on", "off", "trace"]),
            ("timestamp", &["on", "off", "hires"]),
        ] {
            for key in names.split(' ').map(|name| format!("logging.{name}")) {
                if self.text(&key).is_some_and(|value| !values.contains(&value)) {
                    return self.refuse(&key, &format!("must be one of {}", values.join(", ")));
                }
            }
        }
        Ok(())
    }

    fn check_totem(&self) -> Result<(), Error> {
        if self.number("totem.version") != Some(2) {
            return self.refuse("totem.version", "must be 2");
        }
        if !["knet", "udpu", "udp"].contains(&self.transport()) {
            return self.refuse("totem.transport", "must be knet, udpu or udp");
        }
        if !matches!(self.text("totem.link_mode"), None | Some("passive" | "active" | "rr")) {
            return self.refuse("totem.link_mode", "must be passive, active or rr");
        }
        let is_secure = self.text("totem.secauth") == Some("on");
        let [cipher, hash] = ["totem.crypto_cipher", "totem.crypto_hash"]
            .map(|key| self.text(key).map_or(is_secure, |name| name != "none"));
        if cipher && !hash {
            return self.refuse("totem.crypto_hash", "must not be none with a crypto_cipher");
        }
        if hash && self.transport() != "knet" {
            return self.refuse("totem.transport", "must be knet with crypto_hash or secauth");
        }
        Ok(())
    }

    fn check_nodes(&self, nodes: &[Node<'_>]) -> Result<(), Error> {
        let first = nodes.first().ok_or_else(|| Error::new(None, "nodelist has no node"))?;
        if let Some(extra) = nodes.get(MAX_NODES) {
            return Err(Error::new(extra.line, format!("there are more than {MAX_NODES} nodes")));
        }
        for (key, _) in self.settings() {
            let link = node_key(key.as_str()).and_then(|(_, name)| {
                name.strip_prefix("ring")?.strip_suffix("_addr")?.parse::<u32>().ok()
            });
            if link.is_some_and(|link| link >= MAX_LINKS.into()) {
                return self.refuse(key.as_str(), "is beyond the last link, which is 7");
            }
        }
        let is_knet = self.transport() == "knet";
        // corosync counts the addresses on each link, and so tolerates a node that has none.
        let links = nodes.iter().map(Node::links).find(|links| !links.is_empty());
        let links = links.ok_or_else(|| Error::new(first.line, "the node has no ring0_addr"))?;
        if links.len() > 1 && !is_knet {
            return self.refuse("totem.transport", "must be knet with several links");
        }
        let mut ids = BTreeMap::new();
        for node in nodes {
            let refuse = |reason: &str| Err(Error::new(node.line, reason));
            let (own, id) = (node.links(), node.id());
            let line = self.line(&node.key("nodeid")).unwrap_or(node.line);
            if let Some((id, other)) = id.and_then(|id| Some((id, ids.insert(id, line)?))) {
                let reason = format!("Nodeid {id} appears twice, also in line {other}");
                return Err(Error::new(line, reason));
            }
            if own.is_empty() {
                continue;
            }
            if is_knet && id.is_none_or(|id| id > u16::MAX.into()) {
                return refuse("with knet, the node needs a nodeid from 1 to 65535");
            }
            if own != links {
                return refuse(&format!("the node has the links {own:?}, but others {links:?}"));
            }
            if links.len() > 1 && self.get(&node.key("name")).is_none() {
                return refuse("with several links, the node needs a name");
            }
            for address in own.iter().map(|link| node.key(&format!("ring{link}_addr"))) {
                let text = self.text(&address).unwrap_or_default();
                if text.contains(['#', '"', ';', ',']) {
                    let text = quoted(text.as_bytes());
                    return self.refuse(&address, &format!("is no address or host name: {text}"));
                }
            }
        }
        Ok(())
    }

    fn check_timeouts(&self) -> Result<(), Error> {
        for name in ["consensus", "downcheck", "join", "max_network_delay", "merge"] {
            let key = format!("totem.{name}");
            if self.number(&key).is_some_and(|ms| (1..MIN_TIMEOUT).contains(&ms)) {
                return self.refuse(&key, &format!("must be at least {MIN_TIMEOUT} ms"));
            }
        }
        if self.token_timeout(3000) < MIN_TIMEOUT {
            return self.refuse("totem.token", &format!("must be at least {MIN_TIMEOUT} ms"));
        }
        Ok(())
    }

    fn check_votes(&self, nodes: &[Node<'_>]) -> Result<(), Error> {
        let is_on = |name: &str| self.is_on(&format!("quorum.{name}"));
        let votes = nodes.iter().map(Node::votes).fold(0, u32::wrapping_add);
        let waits =
            self.number("quorum.wait_for_all").map_or_else(|| is_on("two_node"), |on| on != 0);
        // With odd votes, corosync turns the tie breaker off unless it waits for all.
        let breaks_ties = votes % 2 == 0 || waits;
        if is_on("auto_tie_breaker") && !breaks_ties && is_on("last_man_standing") {
            let rule = "needs wait_for_all with last_man_standing and an odd number of votes";
            return self.refuse("quorum.auto_tie_breaker", rule);
        }
        if !self.has_device() {
            return Ok(());
        }
        for name in ["two_node", "last_man_standing", "auto_tie_breaker", "allow_downscale"] {
            if is_on(name) && (name != "auto_tie_breaker" || breaks_ties) {
                let rule = "cannot be combined with a quorum device";
                return self.refuse(&format!("quorum.{name}"), rule);
            }
        }
        let expected = self.number("quorum.expected_votes").filter(|votes| *votes != 0);
        let needs_votes = |rule| Err(Error::new(self.line("quorum.device.model"), rule));
        match (self.number("quorum.device.votes"), expected) {
            (None, Some(_)) => needs_votes("the device needs `votes` with expected_votes"),
            (None, None) if usize::try_from(votes) != Ok(nodes.len()) => {
                needs_votes("the device needs `votes` unless every node has one vote")
            }
            (Some(device @ 1..), Some(expected)) if expected.saturating_sub(device) < 2 => {
                self.refuse("quorum.expected_votes", "must exceed the device's votes by 2 or more")
            }
            _ => Ok(()),
        }
    }

    fn refuse(&self, key: &str, rule: &str) -> Result<(), Error> {
        Err(Error::new(self.line(key), format!("{key} {rule}")))
    }
}
