//! Advice on resolving an error, kept apart from its message.

use std::{fmt, io};

use quorate_codec::confd_ha::ErrorCode;
use quorate_codec::confd_ha::access::AccessCheck;
use quorate_codec::confd_ha::session::HandshakeFailure;

use super::{Cause, SecretProblem};

/// Advice on resolving an [`Error`](super::Error).
///
/// `Display` names the [`Builder`](crate::Builder) method to call. A program with its own flags can
/// print [`text`](Self::text), then "with" and its name for the [`setting`](Self::setting).
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub struct Hint {
    text: &'static str,
    setting: Option<Setting>,
    /// Advice on reaching NSO, which only `Display` adds.
    nso_advice: Option<&'static str>,
}

/// A [`Builder`](crate::Builder) setting that a [`Hint`] suggests changing.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Setting {
    /// [`Builder::token`](crate::Builder::token).
    Token,
    /// [`Builder::access_file`](crate::Builder::access_file).
    AccessFile,
    /// [`Builder::access_check`](crate::Builder::access_check).
    AccessCheck,
    /// [`Builder::protocol`](crate::Builder::protocol).
    Protocol,
    /// [`Builder::sizes`](crate::Builder::sizes).
    Sizes,
    /// [`Builder::subscription_form`](crate::Builder::subscription_form).
    SubscriptionForm,
    /// [`Builder::max_frame`](crate::Builder::max_frame).
    MaxFrame,
}

impl Hint {
    pub(super) const RECONNECT: Self = Self::new("connect again");
    pub(super) const CHECK_STATUS: Self = Self::new("check the status");
    pub(crate) const USE_IP_ADDRESS: Self = Self::new(
        "the primary's address was sent as text for an external IPC driver; unless the daemon has \
         one, give an IP address, with no port and no host name",
    );

    const fn new(text: &'static str) -> Self {
        Self { text, setting: None, nso_advice: None }
    }

    const fn set(setting: Setting, text: &'static str) -> Self {
        Self { text, setting: Some(setting), nso_advice: None }
    }

    /// Returns the advice as a complete clause that names no Rust identifier.
    pub const fn text(&self) -> &'static str {
        self.text
    }

    /// Returns the setting to change, if any.
    pub const fn setting(&self) -> Option<Setting> {
        self.setting
    }

    /// Returns whether `Display` adds advice on reaching NSO. The command replaces that with its own.
    #[doc(hidden)]
    pub const fn has_nso_advice(&self) -> bool {
        self.nso_advice.is_some()
    }
}

impl Setting {
    /// Returns the name of the builder method.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Token => "token",
            Self::AccessFile => "access_file",
            Self::AccessCheck => "access_check",
            Self::Protocol => "protocol",
            Self::Sizes => "sizes",
            Self::SubscriptionForm => "subscription_form",
            Self::MaxFrame => "max_frame",
        }
    }
}

impl fmt::Display for Hint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text)?;
        if let Some(advice) = self.nso_advice {
            write!(f, "; {advice}")?;
        }
        self.setting.map_or(Ok(()), |setting| write!(f, " with Builder::{setting}"))
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

pub(super) fn for_cause(cause: &Cause) -> Option<Hint> {
    const RAISE_LIMIT: Hint = Hint::set(Setting::MaxFrame, "raise the limit");
    Some(match cause {
        Cause::NoToken => Hint::set(Setting::Token, "set it"),
        Cause::Token { problem: SecretProblem::Mode(_), .. }
        | Cause::AccessFile { problem: SecretProblem::Mode(_), .. } => {
            Hint::new("chmod it to 640 or less")
        }
        Cause::TooLong { .. } => RAISE_LIMIT,
        Cause::Malformed(error) if error.is_oversized_frame() => RAISE_LIMIT,
        Cause::Connect { error, is_nso, .. } => for_connect(error, *is_nso)?,
        Cause::ConnectTimeout(_) => {
            Hint::new("the daemon is unresponsive, or another program listens there")
        }
        Cause::AmbiguousNso { .. } => Hint {
            nso_advice: Some("call Builder::unix or Builder::tcp after Builder::nso"),
            ..Hint::new("any user can create that socket, so give the address of your NSO")
        },
        Cause::Handshake { failure, request } => for_handshake(failure, request.access)?,
        Cause::ClosedInHandshake { access, .. } => for_access_mismatch(*access),
        Cause::ClosedInSubscription(_) => Hint::set(
            Setting::SubscriptionForm,
            "unless the daemon is stopping, try the older four-field subscription format",
        ),
        Cause::Refused { refusal, is_nso, .. } => for_refusal(refusal.code, *is_nso)?,
        Cause::OrderTimeout(_) => {
            Hint::new("check the status, or reconnect if the daemon is unresponsive")
        }
        Cause::SyncTimeout => {
            Hint::new("the synchronisation may still be running, so check the status")
        }
        Cause::Evicted { answered: true } => {
            Hint::new("a daemon has one HA socket, so decide which controller owns it")
        }
        Cause::RuntimeGone => Hint::RECONNECT,
        Cause::AlreadyClosed(first) => first.hint()?,
        _ => return None,
    })
}

fn for_connect(error: &io::Error, is_nso: bool) -> Option<Hint> {
    let text = match error.kind() {
        io::ErrorKind::ConnectionRefused => {
            "start it, or check its address (ConfD's default port is 4565, NSO's 4569 up to 6.6; \
             NSO 6.7 listens on /tmp/nso/nso-ipc)"
        }
        io::ErrorKind::NotFound => {
            "NSO 6.7 listens on /tmp/nso/nso-ipc or the ncs-local-ipc path in ncs.conf; ConfD and \
             NSO up to 6.6 listen on TCP"
        }
        io::ErrorKind::PermissionDenied => {
            "run as root or as the daemon's user, or check the permissions of the socket and its \
             directory"
        }
        _ => return None,
    };
    let nso_advice = match error.kind() {
        io::ErrorKind::ConnectionRefused | io::ErrorKind::NotFound if is_nso => Some(
            "if the address comes from the environment, check NCS_IPC_PATH, NCS_IPC_ADDR and \
             NCS_IPC_PORT",
        ),
        io::ErrorKind::ConnectionRefused => {
            Some("for a local NSO, use Client::builder().nso().from_env()")
        }
        _ => None,
    };
    Some(Hint { text, setting: None, nso_advice })
}

fn for_handshake(failure: &HandshakeFailure, access: Option<AccessCheck>) -> Option<Hint> {
    Some(match failure {
        HandshakeFailure::BadVersion(_) => Hint::set(Setting::Protocol, "set the daemon's version"),
        HandshakeFailure::BadSizes(_) => Hint::set(Setting::Sizes, "set the daemon's sizes"),
        HandshakeFailure::AccessDenied if access == Some(AccessCheck::Md5) => Hint::set(
            Setting::AccessCheck,
            "use the daemon's own file, including any final newline; for a daemon without MD5, \
             select SHA-256",
        ),
        HandshakeFailure::AccessDenied if access.is_some() => Hint::set(
            Setting::AccessCheck,
            "use the daemon's own file, including any final newline; for ConfD or NSO before 5.4, \
             select MD5",
        ),
        HandshakeFailure::AccessDenied | HandshakeFailure::NotChallenged(_) => {
            for_access_mismatch(access)
        }
        HandshakeFailure::Unavailable => Hint::new("try again"),
        _ => return None,
    })
}

/// The daemon may expect a different access check than the one requested.
fn for_access_mismatch(requested: Option<AccessCheck>) -> Hint {
    match requested {
        None => Hint::set(
            Setting::AccessFile,
            "it is stopping, or is an NSO that grants this user no local_ipc_access, or may want a \
             secret: supply one",
        ),
        Some(AccessCheck::Md5) => Hint::set(
            Setting::AccessCheck,
            "if it does not check access, connect without a secret; for a daemon without MD5, \
             select SHA-256",
        ),
        Some(_) => Hint::set(
            Setting::AccessCheck,
            "if it does not check access, connect without a secret; for ConfD or NSO before 5.4, \
             select MD5",
        ),
    }
}

/// A daemon that is not known to be NSO may be either product, so its hints name both.
fn for_refusal(code: ErrorCode, is_nso: bool) -> Option<Hint> {
    Some(Hint::new(match code {
        ErrorCode::BadState if is_nso => {
            "HA is disabled (set /ncs-config/ha/enabled, and disable ha-raft), or the daemon is \
             still in start phase 0 or starting phase 2 (wait until it has started), or its role \
             does not allow this command"
        }
        ErrorCode::BadState => {
            "HA is disabled (set ha/enabled in confd.conf or ncs.conf), or the daemon is still in \
             start phase 0 or starting phase 2 (wait until it has started), or its role does not \
             allow this command"
        }
        ErrorCode::HaConnect => {
            "the primary cannot be reached; check that its daemon is primary, its address, the \
             route to its HA port, on NSO the primary's node id, and on NSO 6.7 or later both nodes' \
             TLS certificates (ha/ssl)"
        }
        ErrorCode::HaClosed => {
            "the primary closed the connection, or did not answer the synchronisation in time; \
             see the primary's log"
        }
        ErrorCode::HaNoTick => {
            "the other node was silent for three ticks; check it and the network between the \
             nodes; if it has failed, make another node primary"
        }
        ErrorCode::HaAbort => "a role change aborted the request; check the status, then retry",
        ErrorCode::HaBadFxs => "load the same data models on both nodes",
        ErrorCode::HaBadToken => "connect to both nodes' daemons with the same token",
        ErrorCode::HaBadName if is_nso => {
            "a duplicate node id: another node uses it, or the primary still has this node's old \
             connection (wait until it drops that, or report this node dead there)"
        }
        ErrorCode::HaBadName => {
            "a duplicate node id: another node uses it, or the primary still has this node's old \
             connection (wait until it drops that, or report this node dead there); or, on ConfD, the \
             primary has another id"
        }
        ErrorCode::HaBind => "the daemon cannot bind its HA port; check which process uses it",
        ErrorCode::HaBadVsn => "run compatible versions on both nodes",
        ErrorCode::HaBadConfig if is_nso => {
            "give both nodes the same /ncs-config/ha/tick-timeout and notification streams"
        }
        ErrorCode::HaBadConfig => {
            "give both nodes the same tick timeout (ha/tickTimeout in confd.conf, ha/tick-timeout \
             in ncs.conf) and notification streams, and on ConfD the same \
             cdb/operational/persistent"
        }
        ErrorCode::HaWithUpgrade => "finish the upgrade first, even an in-service one",
        ErrorCode::NotImplemented => {
            "this daemon does not support the command (newer releases removed be-relay)"
        }
        _ => return None,
    }))
}
