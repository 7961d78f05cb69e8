//! Which text of corosync.conf may be printed.
//!
//! The file can hold the cluster's key, and a typing error can put it anywhere. So text is printed only
//! if it is known to be something else: it belongs to a setting that is understood, and is too short to
//! be a key. Otherwise a message gives the number of the line.

use std::collections::HashSet;

use quorate_codec::cmap::conf::MIN_KEY_LEN;

use super::table::{Takes, effect};

const NOT_SHOWN: &str = "[not shown]";

/// How many equal bytes mean that a message quotes a line.
const QUOTE_LEN: usize = 12;

/// Returns a value of a setting that is no secret, unless it is long enough to hold one.
pub(crate) fn shown(value: &str) -> &str {
    if value.len() < MIN_KEY_LEN { value } else { NOT_SHOWN }
}

/// Like [`shown`], for any setting. A command may have a password, and a number is no key.
pub(super) fn shown_value<'a>(key: &str, value: &'a str) -> &'a str {
    let is_secret = key == "totem.key" || key.starts_with("quorum.device.heuristics.exec_");
    let is_understood = effect(key).0 != Takes::Unknown || value.parse::<u32>().is_ok();
    if is_understood && !is_secret { shown(value) } else { NOT_SHOWN }
}

/// Returns the name of a setting, unless a key with a colon may have been split into it and its value.
pub(super) fn shown_name<'a>(key: &str, name: &'a str, value_len: usize) -> &'a str {
    if key == "totem.key" || key.len() + value_len < MIN_KEY_LEN { name } else { "a long setting" }
}

/// Ends a message of corosync where it begins to quote a line of `file` that can hold a key.
pub(super) fn cut(message: &str, file: &[u8]) -> String {
    let lines = file.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    let long = lines.filter(|line| line.len() >= MIN_KEY_LEN && !line.starts_with(b"#"));
    let pieces: HashSet<_> = long.flat_map(|line| line.windows(QUOTE_LEN)).collect();
    let bytes = message.as_bytes();
    match bytes.windows(QUOTE_LEN).position(|piece| pieces.contains(piece)) {
        Some(start) => {
            format!("{} {NOT_SHOWN}", String::from_utf8_lossy(&bytes[..start]).trim_end())
        }
        None => message.into(),
    }
}
