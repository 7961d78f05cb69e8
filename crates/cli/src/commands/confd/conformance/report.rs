//! The report. It holds no addresses, secrets, or text from a daemon or a command.

use std::fmt;
use std::time::Instant;

use clap::ValueEnum;
use confd_ha::{Error, HandshakeReply};
use serde_json::json;

use super::checks::Check;
use crate::commands::confd::failure;
use crate::util::failure::{Exit, Failure};
use crate::util::log;
use crate::util::output::print;

/// The result of a check: if it passed, what else was observed.
pub(super) type Outcome = Result<Option<String>, Finding>;

/// Why a check did not pass.
#[derive(Debug)]
pub(super) enum Finding {
    /// The daemons contradict the assumption.
    Failed(String),
    /// The check could not establish its preconditions.
    Inconclusive(String),
    /// The check needs an option or a feature that is absent, or could not observe its case.
    Skipped(String),
}

impl Finding {
    /// A failure during setup says nothing about the assumption.
    pub(super) fn in_setup(self) -> Self {
        match self {
            Self::Failed(text) => Self::Inconclusive(format!("during setup: {text}")),
            other => other,
        }
    }
}

/// Logs the full message and keeps only its code for the report.
impl From<Error> for Finding {
    fn from(error: Error) -> Self {
        log::warn(failure::text(&error));
        Self::Failed(match error.status() {
            Some(code) => format!("a request was refused: {code}"),
            None => format!("a request failed: {:?}", error.kind()),
        })
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Failed(text) | Self::Inconclusive(text) | Self::Skipped(text)) = self;
        f.write_str(text)
    }
}

/// Returns `None` if the shell command for this step was not given.
pub(super) fn unless_skipped<T>(step: Result<T, Finding>) -> Result<Option<T>, Finding> {
    match step {
        Err(Finding::Skipped(_)) => Ok(None),
        step => step.map(Some),
    }
}

/// Formats how much later `time` is than `origin`, with a sign.
pub(super) fn offset(origin: Instant, time: Instant) -> String {
    match time.checked_duration_since(origin) {
        Some(later) => format!("+{:.3} s", later.as_secs_f64()),
        None => format!("-{:.3} s", (origin - time).as_secs_f64()),
    }
}

pub(super) fn ensure(holds: bool, otherwise: impl Into<String>) -> Result<(), Finding> {
    if holds { Ok(()) } else { Err(Finding::Failed(otherwise.into())) }
}

/// Prints results as they arrive.
pub(super) struct Report {
    json: bool,
    results: Vec<&'static str>,
    ok: bool,
    /// The result of [`Check::DECISIVE`], unless it was not selected.
    decisive: Option<&'static str>,
}

impl Report {
    pub(super) fn start(daemons: [HandshakeReply; 2], json: bool) -> Result<Self, Failure> {
        for (number, HandshakeReply { daemon, protocol, .. }) in (1..).zip(daemons) {
            if json {
                print(
                    json!({ "daemon": number, "version": daemon.to_string(), "protocol": protocol.0 }),
                )?;
            } else {
                print(format_args!("daemon {number}: version {daemon}, protocol {protocol}"))?;
            }
        }
        Ok(Self { json, results: Vec::new(), ok: true, decisive: None })
    }

    pub(super) fn add(&mut self, check: Check, outcome: &Outcome) -> Result<(), Failure> {
        let (result, detail) = match outcome {
            Ok(note) => ("passed", note.as_ref()),
            Err(Finding::Failed(text)) => ("failed", Some(text)),
            Err(Finding::Inconclusive(text)) => ("inconclusive", Some(text)),
            Err(Finding::Skipped(text)) => ("skipped", Some(text)),
        };
        self.results.push(result);
        self.ok &= matches!(outcome, Ok(_) | Err(Finding::Skipped(_)));
        if check == Check::DECISIVE {
            self.decisive = Some(result);
        }
        let value = check.to_possible_value().expect("no check is hidden");
        let (name, assumption) =
            (value.get_name(), value.get_help().cloned().unwrap_or_default().to_string());
        if self.json {
            return print(
                json!({ "check": name, "assumption": assumption, "result": result, "detail": detail }),
            );
        }
        print(format_args!("{result:<12} {name}: {assumption}"))?;
        detail.map_or(Ok(()), |detail| print(format_args!("{:<12} {detail}", "")))
    }

    /// Prints the totals. A run that skipped everything, or the decisive check, is not a success.
    pub(super) fn finish(self) -> Result<(), Failure> {
        let ok = self.ok && self.results.contains(&"passed") && self.decisive != Some("skipped");
        let count = |name| (name, self.results.iter().filter(|result| **result == name).count());
        let counts = ["passed", "failed", "inconclusive", "skipped"].map(count);
        if self.json {
            let mut totals = json!({ "ok": ok, "decisive": self.decisive.unwrap_or("excluded") });
            for (name, count) in counts {
                totals[name] = count.into();
            }
            print(totals)?;
        } else {
            print(counts.map(|(name, count)| format!("{count} {name}")).join(", "))?;
            match self.decisive {
                Some("skipped") => print(
                    "incomplete: silent-secondary, on which the agent's guarantees rest, was \
                     skipped; give --write, --pause and --resume",
                )?,
                None => print("partial: --only excluded silent-secondary, the decisive check")?,
                Some(_) => {}
            }
        }
        if ok { Ok(()) } else { Err(Failure::silent(Exit::Failed)) }
    }
}
