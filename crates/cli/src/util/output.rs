//! Standard output.

use std::fmt::Display;
use std::io::{self, IsTerminal, Write};

use anstyle::{AnsiColor, Style};
use chrono::{Local, SecondsFormat};
use serde_json::json;
use textwrap::{Options, WordSplitter};
use tokio::task::spawn_blocking;

use crate::util::bytes::printable;
use crate::util::failure::Failure;

/// The style of what an operator should look at.
pub(crate) const BAD: Style = AnsiColor::Red.on_default();

/// Prints a line, or several, at once: what reads them need not wait for more.
pub(crate) fn print(text: impl Display) -> Result<(), Failure> {
    let mut out = io::stdout().lock();
    Ok(writeln!(out, "{text}").and_then(|()| out.flush())?)
}

/// As [`print`], for events as they come. While the output waits for its reader, other tasks go on: corosync
/// gets rid of its events.
pub(crate) async fn stream(text: String) -> Result<(), Failure> {
    spawn_blocking(|| print(text)).await.map_err(io::Error::from)?
}

/// Writes bytes unchanged, except that control characters are escaped for a terminal.
pub(crate) fn write(bytes: &[u8]) -> Result<(), Failure> {
    let mut out = io::stdout().lock();
    if out.is_terminal() {
        let text = join(String::from_utf8_lossy(bytes).split('\n').map(printable), "\n");
        return Ok(write!(out, "{text}").and_then(|()| out.flush())?);
    }
    Ok(out.write_all(bytes).and_then(|()| out.flush())?)
}

/// Prints text with styles, which are left out unless it goes to a terminal that has them.
pub(crate) fn print_styled(text: impl Display) -> Result<(), Failure> {
    let mut out = anstream::stdout().lock();
    Ok(writeln!(out, "{text}").and_then(|()| out.flush())?)
}

/// Says that it is done, to programs: people see that there was no error.
pub(crate) fn done(json: bool) -> Result<(), Failure> {
    if json { print(json!({ "ok": true })) } else { Ok(()) }
}

/// Like [`stream`], for text with styles.
pub(crate) async fn stream_styled(text: String) -> Result<(), Failure> {
    spawn_blocking(|| print_styled(text)).await.map_err(io::Error::from)?
}

#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct Timestamps {
    /// Prefixes each event with the local time (RFC 3339). With --json, adds the key `time`.
    #[arg(long)]
    timestamps: bool,
}

impl Timestamps {
    /// Adds the time to an event, if requested. With `json`, the line must be a non-empty object.
    pub(crate) fn add(self, line: impl Display, json: bool) -> String {
        let line = line.to_string();
        if !self.timestamps {
            return line;
        }
        match line.strip_prefix('{').filter(|_| json) {
            Some(keys) => format!("{{\"time\":\"{}\",{keys}", now()),
            None => format!("{} {line}", now()),
        }
    }
}

/// The local time in RFC 3339 format.
pub(crate) fn now() -> String {
    Local::now().to_rfc3339_opts(SecondsFormat::Millis, false)
}

/// Wraps `text`, which has no control characters, and indents it to the end of `lead`.
pub(crate) fn wrap(text: &str, lead: &str, width: usize) -> Vec<String> {
    /// The no-break space, which keeps a command on one line.
    const GLUE: &str = "\u{a0}";
    let parts = text.split('`').enumerate().map(|(index, part)| {
        let is_glued = index % 2 == 1 && part.len() + lead.len() + 5 <= width;
        if is_glued { part.replace(' ', GLUE) } else { part.into() }
    });
    let (text, indent) = (join(parts, "`"), " ".repeat(lead.len()));
    let options = Options::new(width).initial_indent(lead).subsequent_indent(&indent);
    let lines = textwrap::wrap(&text, options.word_splitter(WordSplitter::NoHyphenation));
    lines.iter().map(|line| line.replace(GLUE, " ")).collect()
}

/// Joins the items with a separator.
pub(crate) fn join(items: impl IntoIterator<Item = impl Display>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}
