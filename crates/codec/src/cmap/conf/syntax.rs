//! Lines and sections.

use super::keys::Keys;
use super::{Conf, Error};

/// The longest line, without its LF: corosync reads into 512 bytes.
const MAX_LINE: usize = 510;

/// The longest path of a section or key.
const MAX_PATH: usize = 254;

enum Line<'a> {
    Blank,
    Open(&'a [u8]),
    Item(&'a [u8], &'a [u8]),
    Close,
}

pub(super) fn parse(bytes: &[u8]) -> Result<Conf, Error> {
    let mut keys = Keys::default();
    let mut path = Vec::new();
    // For each open section: its line, and the length of its parent's path.
    let mut open = Vec::new();
    for (number, line) in (1..).zip(bytes.split_inclusive(|byte| *byte == b'\n')) {
        let at = |reason: String| Error::new(number, reason);
        match classify(line).map_err(at)? {
            Line::Blank => {}
            Line::Open(name) => {
                open.push((number, path.len()));
                path = join(&path, name).map_err(at)?;
                keys.open(&path, number);
            }
            Line::Item(name, value) => {
                join(&path, name).map_err(at)?;
                keys.item(&path, name, value, number)?;
            }
            Line::Close => {
                let (start, parent) =
                    open.pop().ok_or_else(|| at("unexpected closing brace".into()))?;
                keys.close(&path, start)?;
                path.truncate(parent);
            }
        }
    }
    match open.pop() {
        Some((line, _)) => Err(Error::new(line, "missing closing brace of this section")),
        None => Ok(keys.finish()),
    }
}

/// Explains the failure of a file that an editor has saved in a form that corosync cannot read.
pub(super) fn blame_encoding(bytes: &[u8]) -> Option<Error> {
    let reason = match bytes {
        [0xef, 0xbb, 0xbf, ..] => "corosync does not accept a byte order mark; save it without one",
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [1..=0xff, 0, 1..=0xff, 0, ..] => {
            "the file is UTF-16; save it as UTF-8"
        }
        _ if bytes.contains(&b'\r') && !bytes.contains(&b'\n') => {
            "the lines end with CR; save it with LF or CRLF"
        }
        _ => return None,
    };
    Some(Error::new(1, reason))
}

fn classify(line: &[u8]) -> Result<Line<'_>, String> {
    // To corosync, a NUL ends the line before its LF.
    let line = match split(line, 0) {
        Some(([_, ..], [.., b'\n'])) => return Err("the line has a NUL byte".into()),
        Some((start, _)) => start,
        None => line.strip_suffix(b"\n").unwrap_or(line),
    };
    if line.len() > MAX_LINE {
        return Err(format!("the line is longer than {MAX_LINE} bytes"));
    }
    let line = trim(line.strip_suffix(b"\r").unwrap_or(line));
    if line.is_empty() || line.starts_with(b"#") {
        return Ok(Line::Blank);
    }
    // A brace opens a section even in a value.
    if let Some((name, rest)) = split(line, b'{') {
        return match (trim_name(name), trim(rest)) {
            ([], _) => Err("the section has no name; put it on the line of its `{`".into()),
            (name, []) => Ok(Line::Open(name)),
            _ => Err("text follows `{`; put it on its own line".into()),
        };
    }
    match split(line, b':') {
        Some((name, value)) => Ok(Line::Item(trim_name(name), trim(value))),
        None if line == b"}" => Ok(Line::Close),
        None if line.contains(&b'}') => Err("`}` must be on its own line".into()),
        None => Err("expected `key: value`, `section {` or `}`".into()),
    }
}

fn join(path: &[u8], name: &[u8]) -> Result<Vec<u8>, String> {
    if path.len() + name.len() >= MAX_PATH {
        return Err(format!("with its sections, the name is longer than {MAX_PATH} bytes"));
    }
    Ok(if path.is_empty() { name.to_vec() } else { [path, name].join(&b'.') })
}

fn split(line: &[u8], at: u8) -> Option<(&[u8], &[u8])> {
    let mut parts = line.splitn(2, |byte| *byte == at);
    parts.next().zip(parts.next())
}

/// Trims spaces, tabs and, as corosync does since 3.1.8, the no-break spaces of Latin-1.
fn trim(mut text: &[u8]) -> &[u8] {
    while let [b' ' | b'\t' | 0xa0, rest @ ..] = text {
        text = rest;
    }
    while let [rest @ .., last @ (b' ' | b'\t' | 0xa0)] = text {
        // The end of a character in UTF-8, such as `à`.
        if *last == 0xa0 && rest.last().is_some_and(|byte| !byte.is_ascii() && *byte != 0xa0) {
            break;
        }
        text = rest;
    }
    text
}

/// `totem: {` opens `totem`.
fn trim_name(name: &[u8]) -> &[u8] {
    let mut name = trim(name);
    while let [rest @ .., b':'] = name {
        if rest.is_empty() {
            break;
        }
        name = trim(rest);
    }
    name
}
