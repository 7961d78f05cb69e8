//! Why the command failed: a sentence for people, a code for programs, and an exit status.

use std::fmt::{self, Display};
use std::io;
use std::process::ExitCode;

use qbipc::engine::{Error, ErrorKind};
use quorate_codec::qb::CsError;
use serde_json::{Value, json};

use crate::util::explain;

/// What the exit status says. 0 is success.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[repr(u8)]
pub(crate) enum Exit {
    /// Refused, or failed.
    Failed = 1,
    /// The arguments make no sense. Nothing was done.
    Usage = 2,
    /// corosync or ConfD does not run, or does not answer.
    NotThere = 3,
    /// `status --check` or `wait`: not quorate, or undecided.
    NotQuorate = 4,
}

/// Why the command failed.
#[derive(Debug)]
pub(crate) struct Failure {
    status: u8,
    /// Empty if nothing is to be said.
    text: String,
    /// What programs are shown beside the text.
    fields: Vec<(&'static str, Value)>,
}

impl Failure {
    /// A failure with the code that corosync's C libraries have for it.
    pub(crate) fn new(exit: Exit, status: CsError, text: impl Display) -> Self {
        let name = status.name().unwrap_or("CS_ERR_UNKNOWN");
        Self::without_code(exit, text).with("code", status.code()).with("name", name)
    }

    pub(crate) fn without_code(exit: Exit, text: impl Display) -> Self {
        Self { status: exit as u8, text: text.to_string(), fields: Vec::new() }
    }

    /// Shows programs one more field.
    pub(crate) fn with(mut self, name: &'static str, value: impl Into<Value>) -> Self {
        self.fields.push((name, value.into()));
        self
    }

    /// The arguments make no sense.
    pub(crate) fn usage(text: impl Display) -> Self {
        Self::new(Exit::Usage, CsError::InvalidParam, text)
    }

    /// Whether corosync or ConfD does not run, or does not answer. It may again.
    pub(crate) fn is_not_there(&self) -> bool {
        self.status == Exit::NotThere as u8
    }

    /// Ends with this status, and says nothing: what there was to say is printed.
    pub(crate) fn silent(exit: Exit) -> Self {
        Self::without_code(exit, "")
    }

    /// Exits silently with a status of another convention, such as that of Nagios plugins.
    pub(crate) fn with_status(status: u8) -> Self {
        Self { status, ..Self::silent(Exit::Failed) }
    }

    /// Appends advice.
    pub(crate) fn advise(mut self, advice: impl Display) -> Self {
        self.text = format!("{}; {advice}", self.text);
        self
    }

    /// Says what it is about first.
    pub(crate) fn about(mut self, subject: impl Display) -> Self {
        self.text = format!("{subject}: {}", self.text);
        self
    }

    /// A failed connection; says that there is a fake cluster too, if there is no corosync.
    pub(crate) fn or_embedded(error: Error) -> Self {
        let is_missing = error.kind() == ErrorKind::Unavailable;
        let mut failure = Self::from(error);
        if is_missing && cfg!(feature = "fake") {
            failure.text += ". To see a fake cluster, use --embedded";
        }
        failure
    }

    /// What the command's process returns.
    pub(crate) fn exit_code(&self) -> ExitCode {
        ExitCode::from(self.status)
    }

    /// What programs are shown.
    pub(crate) fn to_json(&self) -> Value {
        let mut json = json!({ "ok": false });
        for (name, value) in &self.fields {
            json[name] = value.clone();
        }
        json["error"] = self.text.as_str().into();
        json
    }
}

impl Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        let exit = match error.kind() {
            ErrorKind::Unavailable | ErrorKind::Timeout | ErrorKind::Lost | ErrorKind::Closed => {
                Exit::NotThere
            }
            ErrorKind::InvalidInput => Exit::Usage,
            _ => Exit::Failed,
        };
        Self::new(exit, error.as_cs_error(), explain::about_corosync(&error))
    }
}

/// Of standard output, or of the system.
impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        // `| head` has read enough, and wants no complaint about it.
        if error.kind() == io::ErrorKind::BrokenPipe {
            return Self::silent(Exit::Failed);
        }
        Self::new(Exit::Failed, CsError::Library, error)
    }
}

/// What is wrong with the words of a command, without the help that comes after it.
pub(crate) fn in_one_line(error: &clap::Error) -> String {
    let error = error.to_string();
    let error = error.split("\n\n").next().unwrap_or_default();
    let words: Vec<&str> = error.split_whitespace().collect();
    words.join(" ").trim_start_matches("error: ").to_owned()
}
