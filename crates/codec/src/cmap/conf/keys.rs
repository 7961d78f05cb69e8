//! The key and the type that each item gets in cmap.

use std::mem::take;

use bytes::Bytes;

use super::{Conf, Error, NamedUser, Setting, quoted};
use crate::cmap::{Key, Value};

#[derive(Clone, Copy)]
enum Type {
    U8,
    U16,
    U32,
    I32,
    U64,
    OneOf(&'static str),
}

/// Sections, and the names in them that are not arbitrary strings.
const TYPES: &[(&str, &str, Type)] = &[
    (
        "totem",
        "consensus downcheck fail_recv_const heartbeat_failures_allowed hold join \
         knet_compression_threshold knet_mtu knet_pmtud_interval max_messages max_network_delay \
         merge miss_count_const netmtu nodeid send_join seqno_unchanged_const threads token \
         token_coefficient token_retransmit token_retransmits_before_loss_const token_warning \
         version window_size",
        Type::U32,
    ),
    ("totem", "knet_compression_level", Type::I32),
    ("totem", "config_version", Type::U64),
    ("totem", "ip_version", Type::OneOf("ipv4 ipv6 ipv4-6 ipv6-4")),
    ("totem", "crypto_model", Type::OneOf("nss openssl gcrypt")),
    (
        "totem",
        "crypto_cipher",
        Type::OneOf("none aes256 aes192 aes128 aes256-ctr aes192-ctr aes128-ctr"),
    ),
    ("totem", "crypto_hash", Type::OneOf("none md5 sha1 sha256 sha384 sha512")),
    ("totem", "knet_compression_model", Type::OneOf("none zlib lz4 lz4hc lzo2 lzma bzip2 zstd")),
    (INTERFACE, "knet_link_priority linknumber ttl", Type::U8),
    (INTERFACE, "mcastport", Type::U16),
    (
        INTERFACE,
        "knet_ping_interval knet_ping_precision knet_ping_timeout knet_pong_count",
        Type::U32,
    ),
    (NODE, "nodeid quorum_votes", Type::U32),
    ("quorum", "expected_votes last_man_standing_window leaving_timeout votes", Type::U32),
    (
        "quorum",
        "allow_downscale auto_tie_breaker expected_votes_tracking last_man_standing two_node \
         wait_for_all",
        Type::U8,
    ),
    ("quorum.device", "sync_timeout timeout votes", Type::U32),
    ("quorum.device", "master_wins", Type::U8),
    ("system", "qb_ipc_type", Type::OneOf("native shm socket")),
    ("system", "allow_knet_handle_fallback sched_rr", Type::OneOf("yes no")),
    ("system", "move_to_root_cgroup", Type::OneOf("yes no auto")),
    ("resources", "watchdog_timeout", Type::U32),
    ("resources.system", "poll_period", Type::U64),
    ("resources.process", "poll_period", Type::U64),
];

const INTERFACE: &str = "totem.interface";
const MEMBER: &str = "totem.interface.member";
const NODE: &str = "nodelist.node";
const SUBSYSTEM: &str = "logging.logger_subsys";
const DAEMON: &str = "logging.logging_daemon";

/// The names in an interface that are stored under its link number.
const OF_LINK: &str = "bindnetaddr broadcast knet_link_priority knet_ping_interval \
    knet_ping_precision knet_ping_timeout knet_pong_count knet_transport mcastaddr mcastport ttl";

#[derive(Default)]
pub(super) struct Keys {
    conf: Conf,
    /// The position of the current node.
    node: u32,
    link: i128,
    /// Items whose keys are known only at the end of their section.
    pending: Vec<(String, Setting)>,
    members: Vec<Setting>,
}

impl Keys {
    pub(super) fn open(&mut self, path: &[u8], line: usize) {
        match &*latin1(path) {
            "nodelist" => self.node = 0,
            INTERFACE => self.link = 0,
            inner if inner != NODE && is_in(inner, NODE) => {
                self.conf.section_in_node.get_or_insert(line);
            }
            _ => {}
        }
    }

    pub(super) fn item(
        &mut self,
        section: &[u8],
        name: &[u8],
        text: &[u8],
        line: usize,
    ) -> Result<(), Error> {
        let (section, name) = (&*latin1(section), latin1(name));
        let path = if section.is_empty() { name.clone() } else { format!("{section}.{name}") };
        let value = typed(section, &name, text).map_err(|expected| {
            let hint = if text.contains(&b'#') { "; a comment needs its own line" } else { "" };
            Error::new(line, format!("{name} must be {expected}, not {}{hint}", quoted(text)))
        })?;
        let setting = Setting { value, line };
        match (section, &*name) {
            (INTERFACE, "linknumber") => self.link = setting.value.as_integer().unwrap_or(0),
            (INTERFACE, _) if lists(OF_LINK, &name) => self.pending.push((name, setting)),
            (SUBSYSTEM | DAEMON, _) => self.pending.push((name, setting)),
            (MEMBER, "memberaddr") => self.members.push(setting),
            (MEMBER, _) => return Err(Error::new(line, "`member` can have only memberaddr")),
            ("uidgid", "uid" | "gid") => self.user(name, text, line)?,
            ("uidgid", _) => return Err(Error::new(line, "`uidgid` can have only uid and gid")),
            _ => match path.strip_prefix("nodelist.node.").filter(|_| is_in(section, NODE)) {
                Some(name) => self.set(&format!("{NODE}.{}.{name}", self.node), setting)?,
                None => self.set(&path, setting)?,
            },
        }
        Ok(())
    }

    /// Ends the section that began in `line`.
    pub(super) fn close(&mut self, path: &[u8], line: usize) -> Result<(), Error> {
        let missing = |name| Error::new(line, format!("the section has no {name}"));
        let (prefix, is_logging) = match &*latin1(path) {
            NODE => {
                self.node += 1;
                return Ok(());
            }
            INTERFACE => {
                let members = take(&mut self.members).into_iter().rev().enumerate();
                self.pending.extend(members.map(|(n, member)| (format!("member.{n}"), member)));
                (format!("{INTERFACE}.{}", self.link), false)
            }
            SUBSYSTEM => {
                let subsystem = self.pending("subsys").ok_or_else(|| missing("subsys"))?;
                (format!("{SUBSYSTEM}.{subsystem}"), true)
            }
            DAEMON => {
                let daemon = self.pending("name").ok_or_else(|| missing("name"))?;
                self.pending.retain(|(name, _)| name != "name" || daemon != "corosync");
                let prefix = match (&*daemon, self.pending("subsys")) {
                    ("corosync", None) => "logging".to_owned(),
                    ("corosync", Some(subsystem)) => format!("{SUBSYSTEM}.{subsystem}"),
                    (_, None) => format!("{DAEMON}.{daemon}"),
                    (_, Some(subsystem)) => format!("{DAEMON}.{daemon}.{subsystem}"),
                };
                (prefix, true)
            }
            _ => return Ok(()),
        };
        let mut items = take(&mut self.pending);
        // Here the first of two items with one name counts, and elsewhere the last.
        if is_logging {
            items.reverse();
            items.sort_by_key(|(name, setting)| lists("name subsys", name).then_some(setting.line));
        }
        items.into_iter().try_for_each(|(name, item)| self.set(&format!("{prefix}.{name}"), item))
    }

    pub(super) fn finish(self) -> Conf {
        self.conf
    }

    /// Adds an entry of `uidgid`.
    fn user(&mut self, kind: String, text: &[u8], line: usize) -> Result<(), Error> {
        let name = String::from_utf8_lossy(text).into_owned();
        // No host can have such a name, and corosync mistakes the largest id for an error.
        let is_name = !name.is_empty() && !name.contains([':', '"']) && !name.contains(" #");
        match integer(text).map(u32::try_from) {
            Some(Ok(id)) if id != u32::MAX => self.conf.admit(&kind, id, line),
            None if is_name => self.conf.named_users.push(NamedUser { kind, name, line }),
            _ => {
                let reason = format!("{kind} must be a name or an id, not {}", quoted(text));
                return Err(Error::new(line, reason));
            }
        }
        Ok(())
    }

    fn pending(&self, name: &str) -> Option<String> {
        match &self.pending.iter().rfind(|(other, _)| other == name)?.1.value {
            Value::String(text) => Some(latin1(text)),
            _ => None,
        }
    }

    fn set(&mut self, key: &str, setting: Setting) -> Result<(), Error> {
        let key = Key::new(key).map_err(|_| {
            let blank = key.chars().find(|byte| !byte.is_ascii_graphic());
            let hint = blank.map(|byte| format!(", not the byte {:#04x}", u32::from(byte)));
            let rule = "it takes 3 to 255 of A-Z a-z 0-9 . _ - / :";
            let reason = format!("the name is not a valid key: {rule}{}", hint.unwrap_or_default());
            Error::new(setting.line, reason)
        })?;
        self.conf.settings.insert(key, setting);
        Ok(())
    }
}

/// Converts a value of `totem.ip_dscp` as corosync does since 3.1.10. Older versions store the text.
///
/// Returns `None` unless it is the name of a class, or a number up to 63.
pub fn dscp(text: &str) -> Option<u8> {
    let number = match text.as_bytes() {
        b"" => 0,
        b"ef" => 46,
        [b'c', b's', class @ b'0'..=b'7'] => u32::from(class - b'0') * 8,
        [b'a', b'f', class @ b'1'..=b'4', drop @ b'1'..=b'3'] => {
            u32::from(class - b'0') * 8 + u32::from(drop - b'0') * 2
        }
        _ => c_literal(text.strip_prefix('+').unwrap_or(text))?,
    };
    u8::try_from(number).ok().filter(|number| *number <= 63)
}

/// Parses a decimal, octal or hexadecimal number in the notation of C, without a sign.
pub(super) fn c_literal(text: &str) -> Option<u32> {
    let (digits, radix) = match text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) {
        Some(digits) => (digits, 16),
        None if text.starts_with('0') => (text, 8),
        None => (text, 10),
    };
    u32::from_str_radix(digits, radix).ok().filter(|_| !digits.starts_with('+'))
}

/// Converts a value. The error describes what was expected.
fn typed(section: &str, name: &str, text: &[u8]) -> Result<Value, String> {
    let mut types = TYPES
        .iter()
        .filter(|(of, _, _)| *of == section || (of.starts_with("resources") && is_in(section, of)));
    let string = || Value::String(Bytes::copy_from_slice(text));
    let Some((_, _, kind)) = types.find(|(_, names, _)| lists(names, name)) else {
        return Ok(string());
    };
    match *kind {
        Type::U8 => ranged(text, u8::MIN, u8::MAX),
        Type::U16 => ranged(text, u16::MIN, u16::MAX),
        Type::U32 => ranged(text, u32::MIN, u32::MAX),
        Type::I32 => ranged(text, i32::MIN, i32::MAX),
        // `strtoull` wraps a negative number.
        Type::U64 => match integer(text).filter(|n| *n < 0).map(|n| n.unsigned_abs().try_into()) {
            Some(Ok(magnitude)) => Ok(Value::U64(u64::wrapping_neg(magnitude))),
            _ => ranged(text, u64::MIN, u64::MAX),
        },
        Type::OneOf(words) if lists(words, &latin1(text)) => Ok(string()),
        Type::OneOf(words) => Err(format!("one of {}", words.replace(' ', ", "))),
    }
}

fn ranged<T>(text: &[u8], min: T, max: T) -> Result<Value, String>
where
    T: TryFrom<i128> + Into<Value> + std::fmt::Display,
{
    let value = integer(text).and_then(|number| T::try_from(number).ok());
    value.map(Into::into).ok_or_else(|| format!("an integer from {min} to {max}"))
}

/// Parses a decimal number as `strtoll` does.
fn integer(text: &[u8]) -> Option<i128> {
    let text = std::str::from_utf8(text).ok()?;
    text.trim_start_matches([' ', '\t', '\x0b', '\x0c', '\r']).parse().ok()
}

fn lists(words: &str, word: &str) -> bool {
    words.split(' ').any(|other| other == word)
}

/// Returns `true` for `section` itself and its subsections.
fn is_in(path: &str, section: &str) -> bool {
    path.strip_prefix(section).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Maps each byte to a character, so that an error can show the bytes of an invalid key.
fn latin1(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}
