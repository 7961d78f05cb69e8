//! The rules that a daemon applies to its configuration when it starts.

use super::{Conf, Error, Node, dscp};

/// The shortest timeout of totem, in milliseconds.
const MIN_TIMEOUT: u32 = 30;

/// The shortest `hold`, in milliseconds.
const MIN_HOLD: u32 = 14;

/// `KNET_MIN_KEY_LEN`, less the NUL that ends a string in cmap.
const MIN_KEY_LEN: usize = 127;

/// `LOGSYS_MAX_SUBSYS_NAMELEN`, less the NUL.
const MAX_SUBSYSTEM_LEN: usize = 63;

const FACILITIES: [&str; 20] = [
    "auth", "authpriv", "cron", "daemon", "ftp", "kern", "lpr", "mail", "news", "syslog", "user",
    "uucp", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7",
];

const PRIORITIES: [&str; 9] =
    ["emerg", "alert", "crit", "err", "error", "warning", "notice", "info", "debug"];

/// Settings of corosync 2 that have no effect, but that older parsers still convert to integers.
const REDUNDANT_RING: [&str; 5] = [
    "totem.rrp_autorecovery_check_timeout",
    "totem.rrp_problem_count_mcast_threshold",
    "totem.rrp_problem_count_threshold",
    "totem.rrp_problem_count_timeout",
    "totem.rrp_token_expired_timeout",
];

/// Versions of corosync that differ in the files they accept.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Release {
    /// corosync 3.0.
    V3_0,
    /// corosync 3.1.7.
    V3_1,
    /// The development branch after 3.1.10, with any of its build options.
    Development,
}

impl Conf {
    /// Checks the rules that depend neither on the host (its addresses, names, users and files) nor
    /// on the version.
    ///
    /// This includes the rules of votequorum, which `corosync -t` does not check.
    ///
    /// # Errors
    ///
    /// Fails if no daemon would start with this file.
    pub fn check(&self) -> Result<(), Error> {
        in_any_release(|release| self.check_for(release))
    }

    /// Like [`check`](Self::check), for one version.
    ///
    /// # Errors
    ///
    /// Fails if no daemon of that version would start with this file.
    pub fn check_for(&self, release: Release) -> Result<(), Error> {
        self.check_without_quorum(release)?;
        self.check_quorum()
    }

    /// Like [`check_for`](Self::check_for), without [`check_quorum`](Self::check_quorum).
    ///
    /// # Errors
    ///
    /// Fails if a daemon of that version would exit before it starts its services.
    pub fn check_without_quorum(&self, release: Release) -> Result<(), Error> {
        if self.settings.is_empty() {
            return Err(Error::new(None, "the file has no settings"));
        }
        self.check_logging()?;
        self.check_system()?;
        self.check_totem(release)?;
        self.check_crypto(release)?;
        self.check_links()?;
        self.check_links_at_start()?;
        self.check_timeouts(release)
    }

    /// Checks only the rules for which a daemon that runs with `transport` refuses a reload.
    ///
    /// # Errors
    ///
    /// Fails if no such daemon would reload this file, whatever its addresses are.
    pub fn check_reload(&self, transport: &str) -> Result<(), Error> {
        const KEY: &str = "totem.transport";
        let mut running = self.clone();
        running.insert(KEY, transport.into(), self.line(KEY).unwrap_or(1));
        running.check_links()?;
        in_any_release(|release| {
            running.check_crypto(release)?;
            running.check_timeouts(release)
        })
    }

    /// Checks only the rules of the quorum provider, which `corosync -t` does not check.
    ///
    /// # Errors
    ///
    /// Fails if the provider would not start.
    pub fn check_quorum(&self) -> Result<(), Error> {
        match self.text("quorum.provider") {
            Some("corosync_votequorum") => self.check_votes(&self.nodes()),
            None | Some("corosync_ykd") => Ok(()),
            Some(_) => self.refuse("quorum.provider", "must be corosync_votequorum"),
        }
    }

    /// Returns the token timeout in milliseconds, which grows with each node beyond two.
    ///
    /// `default` is 3000 since corosync 3.1, and 1000 before.
    pub fn token_timeout(&self, default: u32) -> u32 {
        let on_link_0 = self.nodes().iter().filter(|node| node.address(0).is_some()).count();
        self.token_timeout_of(on_link_0, default)
    }

    fn token_timeout_of(&self, members: usize, default: u32) -> u32 {
        let beyond_two = u32::try_from(members.saturating_sub(2)).unwrap_or(u32::MAX);
        let coefficient = self.number("totem.token_coefficient").unwrap_or(650);
        let token = self.nonzero("totem.token").unwrap_or(default);
        token.wrapping_add(beyond_two.wrapping_mul(coefficient))
    }

    fn check_logging(&self) -> Result<(), Error> {
        for key in ["logging.blackbox", "logging.fileline", "logging.function_name"] {
            self.check_one_of(key, &["on", "off"])?;
        }
        self.check_one_of("logging.timestamp", &["on", "off", "hires"])?;
        self.check_logger("logging")?;
        for (key, _) in self.settings() {
            let Some(section) = key.as_str().strip_suffix(".subsys") else { continue };
            let name = section.strip_prefix("logging.logger_subsys.").unwrap_or_default();
            // corosync skips a name that it cannot split off the key.
            if name.is_empty() || name.contains('.') {
                continue;
            }
            if name.len() > MAX_SUBSYSTEM_LEN {
                let rule = format!("is longer than {MAX_SUBSYSTEM_LEN} bytes");
                return self.refuse(key.as_str(), &rule);
            }
            self.check_logger(section)?;
        }
        Ok(())
    }

    /// Checks the settings that `logging` and each of its subsystems have.
    fn check_logger(&self, section: &str) -> Result<(), Error> {
        let key = |name: &str| format!("{section}.{name}");
        for name in ["to_file", "to_logfile", "to_stderr", "to_syslog"] {
            self.check_one_of(&key(name), &["yes", "no", "on", "off"])?;
        }
        self.check_not_empty(&key("logfile"))?;
        self.check_one_of(&key("debug"), &["on", "off", "trace"])?;
        self.check_one_of(&key("syslog_facility"), &FACILITIES)?;
        for key in ["logfile_priority", "syslog_level", "syslog_priority"].map(key) {
            let priority = self.text(&key).map(str::to_ascii_lowercase);
            if priority.is_some_and(|priority| !PRIORITIES.contains(&priority.as_str())) {
                return self.refuse(&key, &one_of(&PRIORITIES));
            }
        }
        Ok(())
    }

    fn check_system(&self) -> Result<(), Error> {
        self.check_not_empty("system.state_dir")?;
        match self.text("system.priority") {
            None | Some("" | "max" | "min") => Ok(()),
            Some(number) if number.parse::<i32>().is_ok() => Ok(()),
            Some(_) => self.refuse("system.priority", "must be max, min or an integer"),
        }
    }

    fn check_totem(&self, release: Release) -> Result<(), Error> {
        if self.number("totem.version") != Some(2) {
            return self.refuse("totem.version", "must be 2");
        }
        if !["knet", "udpu", "udp"].contains(&self.transport()) {
            return self.refuse("totem.transport", "must be knet, udpu or udp");
        }
        if !matches!(self.text("totem.link_mode"), None | Some("passive" | "active" | "rr")) {
            return self.refuse("totem.link_mode", "must be passive, active or rr");
        }
        if release == Release::Development {
            if self.text("totem.ip_dscp").is_some_and(|class| dscp(class).is_none()) {
                return self.refuse("totem.ip_dscp", "must be 0 to 63, or a class such as af41");
            }
            return Ok(());
        }
        for key in REDUNDANT_RING {
            if self.text(key).is_some_and(|text| text.parse::<u32>().is_err()) {
                return self.refuse(key, "must be an integer");
            }
        }
        Ok(())
    }

    fn check_crypto(&self, release: Release) -> Result<(), Error> {
        let secauth = self.text("totem.secauth");
        let cipher = self.text("totem.crypto_cipher");
        let hash = self.text("totem.crypto_hash");
        if release != Release::Development && cipher.is_some_and(|name| name.ends_with("-ctr")) {
            return self.refuse("totem.crypto_cipher", "must be none, aes256, aes192 or aes128");
        }
        let is_secure = secauth == Some("on");
        let is_on = |name: Option<&str>| name.map_or(is_secure, |name| name != "none");
        // Unless `secauth` resets it, the development branch defaults to sha256.
        let has_default = release == Release::Development && secauth.is_none() && hash.is_none();
        if is_on(cipher) && !is_on(hash) && !has_default {
            return self.refuse("totem.crypto_hash", "must not be none with a crypto_cipher");
        }
        if !is_on(cipher) && !is_on(hash) {
            return Ok(());
        }
        if self.transport() != "knet" {
            return self.refuse("totem.transport", "must be knet with crypto_hash or secauth");
        }
        if self.get("totem.keyfile").is_some() {
            return self.check_not_empty("totem.keyfile");
        }
        if self.text("totem.key").is_some_and(|key| key.len() < MIN_KEY_LEN) {
            return self.refuse("totem.key", &format!("must have at least {MIN_KEY_LEN} bytes"));
        }
        Ok(())
    }

    fn check_timeouts(&self, release: Release) -> Result<(), Error> {
        let too_short =
            |key: &str, min: u32| self.refuse(key, &format!("must be at least {min} ms"));
        for name in
            ["consensus", "downcheck", "join", "max_network_delay", "merge", "token_retransmit"]
        {
            let key = format!("totem.{name}");
            if self.nonzero(&key).is_some_and(|ms| ms < MIN_TIMEOUT) {
                return too_short(&key, MIN_TIMEOUT);
            }
        }
        if self.nonzero("totem.hold").is_some_and(|ms| ms < MIN_HOLD) {
            return too_short("totem.hold", MIN_HOLD);
        }
        if self.number("totem.token_warning").is_some_and(|percent| percent > 100) {
            return self.refuse("totem.token_warning", "must be a percentage from 0 to 100");
        }
        let default = if release == Release::V3_0 { 1000 } else { 3000 };
        let token = self.token_timeout_of(self.counted_members(), default);
        if token < MIN_TIMEOUT {
            return too_short("totem.token", MIN_TIMEOUT);
        }
        self.check_derived_retransmit(token)?;
        self.check_consensus(token)
    }

    /// Returns the number of members from which corosync derives the token timeout. It counts a node
    /// twice if it has to generate its id.
    fn counted_members(&self) -> usize {
        let count = |node: &Node<'_>| if self.is_on(&node.key("nodeid")) { 1 } else { 2 };
        self.nodes().iter().filter(|node| node.address(0).is_some()).map(count).sum()
    }

    fn check_derived_retransmit(&self, token: u32) -> Result<(), Error> {
        const RETRANSMITS: &str = "totem.token_retransmits_before_loss_const";
        let retransmits = self.nonzero(RETRANSMITS).unwrap_or(4);
        // In floating point, as in corosync: 66 / 2.2 is less than 30.
        let derived = f64::from(token) / (f64::from(retransmits) + 0.2);
        if self.is_on("totem.token_retransmit") || derived >= f64::from(MIN_TIMEOUT) {
            return Ok(());
        }
        let reason = format!(
            "a token timeout of {token} ms is too short for {retransmits} retransmits that are at \
             least {MIN_TIMEOUT} ms apart; raise totem.token, or lower {RETRANSMITS}"
        );
        Err(Error::new(self.line("totem.token").or_else(|| self.line(RETRANSMITS)), reason))
    }

    fn check_consensus(&self, token: u32) -> Result<(), Error> {
        let derived = token.saturating_add(token / 5);
        let consensus = self.nonzero("totem.consensus").unwrap_or(derived);
        let join = self.nonzero("totem.join").unwrap_or(50);
        if consensus >= join {
            return Ok(());
        }
        let keys = ["totem.consensus", "totem.join", "totem.token"];
        let reason = format!(
            "totem.consensus ({consensus} ms) must not be less than totem.join ({join} ms)"
        );
        Err(Error::new(keys.into_iter().find_map(|key| self.line(key)), reason))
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
        let expected = self.nonzero("quorum.expected_votes");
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

    /// Returns a number for which 0 selects the default.
    fn nonzero(&self, key: &str) -> Option<u32> {
        self.number(key).filter(|number| *number != 0)
    }

    pub(super) fn check_one_of(&self, key: &str, words: &[&str]) -> Result<(), Error> {
        let is_listed = self.text(key).is_some_and(|word| words.contains(&word));
        if is_listed || self.get(key).is_none() { Ok(()) } else { self.refuse(key, &one_of(words)) }
    }

    fn check_not_empty(&self, key: &str) -> Result<(), Error> {
        if self.text(key) == Some("") { self.refuse(key, "must not be empty") } else { Ok(()) }
    }

    pub(super) fn refuse<T>(&self, key: &str, rule: &str) -> Result<T, Error> {
        Err(Error::new(self.line(key), format!("{key} {rule}")))
    }
}

/// Returns the error of 3.1, unless another version passes `check`.
fn in_any_release(check: impl Fn(Release) -> Result<(), Error>) -> Result<(), Error> {
    check(Release::V3_1).or_else(|error| {
        check(Release::V3_0).or_else(|_| check(Release::Development)).map_err(|_| error)
    })
}

fn one_of(words: &[&str]) -> String {
    format!("must be one of {}", words.join(", "))
}
