use std::fmt;

/// The error returned when a message is malformed.
///
/// It names the message, the invalid field, the field's offset from the start of the message, and
/// the problem.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DecodeError {
    message: &'static str,
    field: &'static str,
    offset: usize,
    problem: Problem,
}

impl DecodeError {
    #[cold]
    pub(crate) fn new(
        message: &'static str,
        field: &'static str,
        offset: usize,
        problem: Problem,
    ) -> Self {
        Self { message, field, offset, problem }
    }

    /// Returns the name of the message.
    pub fn message(&self) -> &'static str {
        self.message
    }

    /// Returns the name of the invalid field.
    pub fn field(&self) -> &'static str {
        self.field
    }

    /// Returns the field's offset from the start of the message, in bytes.
    pub fn offset(&self) -> usize {
        self.offset
    }

    /// Returns the problem with the field.
    pub fn problem(&self) -> &Problem {
        &self.problem
    }

    /// Returns whether a ConfD frame announced a length above the limit.
    #[cfg(feature = "confd")]
    pub fn is_oversized_frame(&self) -> bool {
        self.message == crate::confd_ha::frame::FRAME
    }

    /// Returns whether the malformed message is a ConfD HA event, which a synchronous subscriber
    /// must still acknowledge.
    #[cfg(feature = "confd")]
    pub fn is_in_ha_event(&self) -> bool {
        self.message == crate::confd_ha::notification::HA_EVENT
    }
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { message, field, offset, problem } = self;
        write!(f, "{message}: {field} at offset {offset}: {problem}")
    }
}

impl std::error::Error for DecodeError {}

/// The problem with a malformed field.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Problem {
    /// The message ends inside the field.
    Truncated {
        /// The number of bytes that the field needs.
        needed: usize,
        /// The number of bytes that remain.
        left: usize,
    },
    /// Bytes follow the last field.
    Trailing {
        /// The number of trailing bytes.
        bytes: usize,
    },
    /// A number is out of range.
    Number {
        /// The value found.
        found: i128,
        /// A description of the valid values.
        expected: &'static str,
    },
    /// The field has an invalid format.
    Form {
        /// A description of the valid format.
        expected: &'static str,
    },
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Truncated { needed, left } => {
                write!(f, "{needed} bytes needed, {left} left")
            }
            Self::Trailing { bytes } => write!(f, "{bytes} bytes too many"),
            Self::Number { found, expected } => write!(f, "found {found}, expected {expected}"),
            Self::Form { expected } => write!(f, "expected {expected}"),
        }
    }
}
