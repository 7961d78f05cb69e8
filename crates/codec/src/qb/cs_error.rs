use std::fmt;

use crate::wire_enum::wire_enum;

wire_enum! {
    /// The status code of a corosync response (`cs_error_t`).
    ///
    /// It is sent in the `error` field of every response. Success is **1**, not 0.
    pub enum CsError(i32) {
        /// Success.
        Ok = 1 => "CS_OK",
        /// The library or the connection failed.
        Library = 2 => "CS_ERR_LIBRARY",
        /// Versions do not match.
        Version = 3 => "CS_ERR_VERSION",
        /// The service is not initialised.
        Init = 4 => "CS_ERR_INIT",
        /// Timed out.
        Timeout = 5 => "CS_ERR_TIMEOUT",
        /// The service is temporarily unavailable; retry later.
        TryAgain = 6 => "CS_ERR_TRY_AGAIN",
        /// A parameter is invalid, or the daemon does not recognize the request.
        InvalidParam = 7 => "CS_ERR_INVALID_PARAM",
        /// Out of memory.
        NoMemory = 8 => "CS_ERR_NO_MEMORY",
        /// The handle is not valid.
        BadHandle = 9 => "CS_ERR_BAD_HANDLE",
        /// The resource is busy.
        Busy = 10 => "CS_ERR_BUSY",
        /// Access denied.
        Access = 11 => "CS_ERR_ACCESS",
        /// The object does not exist.
        NotExist = 12 => "CS_ERR_NOT_EXIST",
        /// A name is too long.
        NameTooLong = 13 => "CS_ERR_NAME_TOO_LONG",
        /// The object already exists.
        Exist = 14 => "CS_ERR_EXIST",
        /// Out of space.
        NoSpace = 15 => "CS_ERR_NO_SPACE",
        /// Interrupted.
        Interrupt = 16 => "CS_ERR_INTERRUPT",
        /// No such name, or no such node.
        NameNotFound = 17 => "CS_ERR_NAME_NOT_FOUND",
        /// A resource ran out; the message could not be sent to the cluster.
        NoResources = 18 => "CS_ERR_NO_RESOURCES",
        /// Not supported.
        NotSupported = 19 => "CS_ERR_NOT_SUPPORTED",
        /// The operation is not valid in this context.
        BadOperation = 20 => "CS_ERR_BAD_OPERATION",
        /// The operation failed.
        FailedOperation = 21 => "CS_ERR_FAILED_OPERATION",
        /// The message is invalid. For a quorum device poll, the ring id is stale.
        MessageError = 22 => "CS_ERR_MESSAGE_ERROR",
        /// A queue is full.
        QueueFull = 23 => "CS_ERR_QUEUE_FULL",
        /// A queue is not available.
        QueueNotAvailable = 24 => "CS_ERR_QUEUE_NOT_AVAILABLE",
        /// Flags are not valid.
        BadFlags = 25 => "CS_ERR_BAD_FLAGS",
        /// The message or value is too large.
        TooBig = 26 => "CS_ERR_TOO_BIG",
        /// No more sections.
        NoSections = 27 => "CS_ERR_NO_SECTIONS",
        /// No such context.
        ContextNotFound = 28 => "CS_ERR_CONTEXT_NOT_FOUND",
        /// Too many groups.
        TooManyGroups = 30 => "CS_ERR_TOO_MANY_GROUPS",
        /// A security check failed.
        Security = 100 => "CS_ERR_SECURITY",
    }
}

impl CsError {
    /// Converts the status into a `Result`.
    ///
    /// # Errors
    ///
    /// Returns `self` unless it is [`CsError::Ok`].
    pub fn into_result(self) -> Result<(), Self> {
        match self {
            Self::Ok => Ok(()),
            error => Err(error),
        }
    }
}

/// Formats the C name and the number, or only the number if it is unknown.
impl fmt::Display for CsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.name() {
            Some(name) => write!(f, "{name} ({})", self.code()),
            None => write!(f, "cs_error {}", self.code()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn success_is_one() {
        assert_eq!(CsError::from(1).into_result(), Ok(()));
        assert_eq!(CsError::from(0).into_result(), Err(CsError::Unknown(0)));
    }

    #[test]
    fn the_gap_at_29_is_unknown_and_kept() {
        assert_eq!(CsError::from(29), CsError::Unknown(29));
        assert_eq!(CsError::from(30), CsError::TooManyGroups);
        assert_eq!(CsError::from(-5).code(), -5);
        assert_eq!(CsError::from(29).to_string(), "cs_error 29");
        assert_eq!(CsError::Exist.to_string(), "CS_ERR_EXIST (14)");
    }
}
