//! Whether a change of the timers is harmless, even if only one node makes it.
//!
//! Live tests take these rules to their limits.

use quorate_codec::cmap::conf::{Conf, token_timeout};

use crate::model::state::{Config, Running, SlowPings};

/// A timeout must change by less than this factor.
///
/// The lowest node holds an idle token for a fifth of its own timeout, so the ring breaks at a factor
/// of five. Below two, there is still time to retransmit a lost token.
const FACTOR: u64 = 2;

/// No token timeout is shortened below this, in milliseconds. It was the default before corosync 3.1.
const MIN_TOKEN: u64 = 1000;

/// By how many milliseconds a ping can be late: knet sends and checks them every 200 ms.
const PING_DELAY: u64 = 250;

/// A timer's name, and its value in milliseconds.
type Timer<'a> = (&'a str, u64);

/// Looks up the number that a key has after the change.
type Settings<'a> = &'a dyn Fn(&str) -> Option<u32>;

/// A timer as it is in use, and as the change leaves it.
#[derive(Clone, Copy)]
struct Change {
    old: u64,
    new: u64,
}

struct Timers<'a> {
    settings: Settings<'a>,
    running: Running<'a>,
    token: Change,
    /// The numbers of knet's links.
    links: Vec<u8>,
}

/// Says what to check, unless the timers stay as they are or change within the tested range.
pub(super) fn doubts(conf: &Conf, running: Running<'_>) -> Vec<String> {
    let links = conf.nodes().first().map(|node| node.links()).unwrap_or_default();
    let settings = |key: &str| conf.number(key);
    let timers = Timers::new(&settings, conf.token_timeout(default_token(running)), links, running);
    let second_reload = timers.slow_pings().map(|slow| {
        format!(
            "whether one reload is enough: before corosync 3.2, a second one is needed. Until then, {slow}"
        )
    });
    timers.doubt().into_iter().chain(second_reload).collect()
}

/// Like [`doubts`], for `settings` that are written to cmap.
pub(crate) fn doubt_about_cmap(settings: Settings<'_>, running: Running<'_>) -> Option<String> {
    let nodes = &running.config.nodes;
    let on_link_0 = nodes.iter().filter(|node| node.addresses.contains_key(&0)).count();
    let token = token_timeout(settings, on_link_0, default_token(running));
    let links = nodes.iter().take(1).flat_map(|node| node.addresses.keys().copied());
    let timers = Timers::new(settings, token, links.collect(), running);
    let doubt = timers.doubt()?;
    Some(match timers.slow_pings() {
        Some(slow) => format!(
            "{doubt}. Only a reload adapts the pings to the token timeout. Until then, {slow}"
        ),
        None => doubt,
    })
}

fn default_token(running: Running<'_>) -> u32 {
    if running.is_recent() { 3000 } else { 1000 }
}

impl<'a> Timers<'a> {
    fn new(settings: Settings<'a>, token: u32, mut links: Vec<u8>, running: Running<'a>) -> Self {
        let new = token.into();
        let token = Change { old: running.map.get(Config::TOKEN).unwrap_or(new), new };
        links.retain(|_| running.transport() == "knet");
        Self { settings, running, token, links }
    }

    fn doubt(&self) -> Option<String> {
        let check_links = || self.links.iter().try_for_each(|link| self.check_link(*link));
        let reason = self.check_ring().and_then(|()| check_links()).err()?;
        Some(format!("whether the ring holds: {reason}"))
    }

    fn check_ring(&self) -> Result<(), String> {
        let token = self.token.new;
        let least_consensus = token + token / 5;
        let consensus = self.change("consensus", least_consensus);
        if self.token.is_none() && consensus.is_none() {
            return Ok(());
        }
        self.token.check("the token timeout", MIN_TOKEN)?;
        let retransmits = self.given("token_retransmits_before_loss_const").unwrap_or(4);
        let retransmit = self.given("token_retransmit").unwrap_or(token / retransmits);
        let hold = self.given("hold").unwrap_or(0);
        let join = self.given("join").unwrap_or(0);
        in_order(("hold", hold), ("token_retransmit", retransmit))?;
        in_order(("4 times token_retransmit", 4 * retransmit), ("the token timeout", token))?;
        in_order(("join", join), ("the token timeout", token))?;
        in_order(("1.2 times the token timeout", least_consensus), ("consensus", consensus.new))?;
        consensus.check("consensus", 0)
    }

    fn check_link(&self, link: u8) -> Result<(), String> {
        let name = |name| format!("interface.{link}.knet_{name}");
        let pongs = self.pongs(link);
        let derive = |token: u64| {
            let interval = self.change(&name("ping_interval"), token / pongs / 2);
            (interval, self.change(&name("ping_timeout"), token / pongs))
        };
        let (interval, timeout) = derive(self.token.new);
        let is_new = self.in_use(&name("ping_timeout")).is_none();
        if !is_new && self.token.is_none() && interval.is_none() && timeout.is_none() {
            return Ok(());
        }
        let check = |(interval, timeout): (Change, Change)| {
            let limit = ("knet_ping_timeout", timeout.new);
            in_order(("twice knet_ping_interval", 2 * interval.new), limit)?;
            in_order(limit, ("the token timeout", self.token.new))?;
            timeout.check("knet_ping_timeout", MIN_TOKEN / 2)?;
            // For a moment, knet combines the old value of one with the new value of the other.
            let (gap, patience) = (interval.old.max(interval.new), timeout.old.min(timeout.new));
            match gap + PING_DELAY <= patience {
                true => Ok(()),
                false => Err(format!(
                    "a knet_ping_interval of {gap} ms meets a knet_ping_timeout of {patience} ms, \
                     which can take the link down. Check both, and change them in smaller steps"
                )),
            }
        };
        // corosync 3.1.7 derives them from the previous token timeout, until the next reload.
        check((interval, timeout))
            .and_then(|()| check(derive(self.token.old)))
            .map_err(|reason| format!("on link {link}, {reason}"))
    }

    /// The ping timeouts that corosync derives from the old token timeout, if they outlast the new one.
    fn slow_pings(&self) -> Option<SlowPings> {
        let is_derived =
            |link: &&u8| self.given(&format!("interface.{link}.knet_ping_timeout")).is_none();
        let derived = self.links.iter().filter(is_derived);
        SlowPings::among(
            derived.map(|link| (*link, self.token.old / self.pongs(*link))),
            self.token.new,
        )
    }

    fn pongs(&self, link: u8) -> u64 {
        self.given(&format!("interface.{link}.knet_pong_count")).unwrap_or(2)
    }

    /// `derived` is the timer's value unless the file sets it.
    fn change(&self, name: &str, derived: u64) -> Change {
        let new = self.given(name).unwrap_or(derived);
        Change { old: self.in_use(name).unwrap_or(new), new }
    }

    /// corosync takes 0 for the default.
    fn given(&self, name: &str) -> Option<u64> {
        (self.settings)(&format!("totem.{name}")).filter(|value| *value != 0).map(u64::from)
    }

    fn in_use(&self, name: &str) -> Option<u64> {
        self.running.map.get(&format!("runtime.config.totem.{name}"))
    }
}

impl Change {
    fn is_none(self) -> bool {
        self.old == self.new
    }

    fn check(self, name: &str, least: u64) -> Result<(), String> {
        let Self { old, new } = self;
        if new < old && new < least {
            Err(format!("{name} falls to {new} ms. Check that no node or packet is ever that late"))
        } else if new != old && new.max(old) >= FACTOR * new.min(old) {
            Err(format!(
                "{name} changes from {old} to {new} ms, by a factor of {FACTOR} or more. Check that \
                 every node gets this value, and prefer smaller steps"
            ))
        } else {
            Ok(())
        }
    }
}

fn in_order((name, value): Timer<'_>, (limit_name, limit): Timer<'_>) -> Result<(), String> {
    match value <= limit {
        true => Ok(()),
        false => Err(format!(
            "{name} ({value} ms) exceeds {limit_name} ({limit} ms). Check both against \
             corosync.conf(5)"
        )),
    }
}
