//! Advice on resolving an error, kept apart from its message.

use std::{fmt, io};

use quorate_codec::confd_ha::ErrorCode;
use quorate_codec::confd_ha::access::AccessCheck;
use quorate_codec::confd_ha::session::HandshakeFailure;

use super::{Cause, SecretProblem};
use crate::Endpoint;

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
    /// [`Builder::server_uids`](crate::Builder::server_uids).
    ServerUids,
    /// [`Builder::trust_any_listener`](crate::Builder::trust_any_listener).
    TrustAnyListener,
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
            Self::ServerUids => "server_uids",
            Self::TrustAnyListener => "trust_any_listener",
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

pub(super) fn for_cause(cause: &Cause, may_have_executed: bool) -> Option<Hint> {
    const RAISE_LIMIT: Hint = Hint::set(Setting::MaxFrame, "raise the limit");
    Some(match cause {
        Cause::NoToken => Hint::set(Setting::Token, "set it"),
        Cause::Token { problem: SecretProblem::Mode(_), .. }
        | Cause::AccessFile { problem: SecretProblem::Mode(_), .. } => {
            Hint::new("chmod it to 640 or less")
        }
        Cause::TooLong { .. } => RAISE_LIMIT,
        Cause::Malformed(error) if error.is_oversized_frame() => RAISE_LIMIT,
        Cause::Connect { endpoint, error, is_nso } => for_connect(endpoint, error, *is_nso)?,
        Cause::ConnectTimeout(_) => Hint::new(
            "possible causes: the daemon is busy or hangs, its host is down or behind a firewall, \
             or another program listens there",
        ),
        Cause::Untrusted { .. } => {
            Hint::set(Setting::ServerUids, "if this is the right daemon, accept its user")
        }
        Cause::UnknownListener { lacks_netlink: true, .. } => Hint::set(
            Setting::TrustAnyListener,
            "use the daemon's Unix socket, or allow netlink sockets in the sandbox (for systemd, add \
             AF_NETLINK to RestrictAddressFamilies; gVisor, WSL 1 and qemu-user cannot). If no \
             other user can listen there, turn this check off",
        ),
        Cause::UnknownListener { .. } => Hint::set(
            Setting::TrustAnyListener,
            "possible causes: DNAT redirects the address, a namespace hides the daemon, or it is \
             stopping. If no other user can listen there, turn this check off",
        ),
        Cause::Handshake { failure, request, .. } => for_handshake(failure, request.access)?,
        Cause::ClosedInHandshake { access, .. } => for_access_mismatch(*access),
        Cause::ClosedInSubscription(_) => Hint::set(
            Setting::SubscriptionForm,
            "unless the daemon is stopping, try the older four-field subscription format",
        ),
        Cause::Refused { refusal, is_nso, .. } => for_refusal(refusal.code, *is_nso)?,
        Cause::OrderTimeout(_) | Cause::Busy(_) if !may_have_executed => Hint::new(
            "possible causes: a sync subscriber has not read and acknowledged an event, a join is \
             still copying, or the daemon is slow or hangs. Try again, or reconnect if it hangs",
        ),
        Cause::OrderTimeout(_) | Cause::Busy(_) => Hint::new(
            "possible causes: a sync subscriber has not read and acknowledged an event, a join is \
             still copying, or the daemon is slow or hangs. Check the status, or reconnect if it hangs",
        ),
        Cause::SyncTimeout => Hint::new(
            "the copy may still be running, or a sync subscriber may not have acknowledged an \
             event; check the status",
        ),
        Cause::JoinNotSent => Hint::new("try again, with a longer timeout"),
        Cause::ReadOnlyTimeout => Hint::new("the request is safe to repeat"),
        Cause::Evicted { answered: true } => Hint::new(
            "a daemon has one HA socket, so decide which controller owns it; within a program, \
             use clones of one client",
        ),
        Cause::RuntimeGone => Hint::RECONNECT,
        Cause::AlreadyClosed(first) => first.hint()?,
        _ => return None,
    })
}

fn for_connect(endpoint: &Endpoint, error: &io::Error, is_nso: bool) -> Option<Hint> {
    let text = match error.kind() {
        io::ErrorKind::ConnectionRefused => {
            "start it, or check its address (ConfD's default port is 4565, NSO's 4569 up to 6.6; \
             NSO 6.7 listens on /tmp/nso/nso-ipc)"
        }
        io::ErrorKind::NotFound => {
            "NSO 6.7 listens on /tmp/nso/nso-ipc or the ncs-local-ipc path in ncs.conf; ConfD and \
             NSO up to 6.6 listen on TCP"
        }
        io::ErrorKind::PermissionDenied if !endpoint.has_file() => {
            "possible causes: a firewall, a route, or a security module (SELinux, AppArmor)"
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
        HandshakeFailure::Malformed(_) => {
            Hint::new("possibly another program listens there; check the daemon's IPC address")
        }
        _ => return None,
    })
}

/// The daemon may expect a different access check than the one requested, or not be there at all.
fn for_access_mismatch(requested: Option<AccessCheck>) -> Hint {
    match requested {
        None => Hint::set(
            Setting::AccessFile,
            "possible causes: the daemon wants a secret, is stopping or is an NSO that grants this \
             user no local_ipc_access, or another program listens there. Supply a secret",
        ),
        Some(AccessCheck::Md5) => Hint::set(
            Setting::AccessCheck,
            "possible causes: the daemon does not check access (connect without a secret) or lacks \
             MD5, or another program listens there. For a daemon without MD5, select SHA-256",
        ),
        Some(_) => Hint::set(
            Setting::AccessCheck,
            "possible causes: the daemon does not check access (connect without a secret) or is too \
             old, or another program listens there. For ConfD or NSO before 5.4, select MD5",
        ),
    }
}

/// A daemon that is not known to be NSO may be either product, so its hints name both.
fn for_refusal(code: ErrorCode, is_nso: bool) -> Option<Hint> {
    Some(Hint::new(match code {
        ErrorCode::BadState if is_nso => {
            "possible causes: HA is disabled (set /ncs-config/ha/enabled, and disable ha-raft), the \
             daemon is still starting, or its role does not allow this command"
        }
        ErrorCode::BadState => {
            "possible causes: HA is disabled (set ha/enabled in confd.conf or ncs.conf), the daemon \
             is still starting, or its role does not allow this command"
        }
        ErrorCode::HaConnect => {
            "possible causes: the other daemon is not primary yet, or its HA port cannot be reached \
             at this address. Also check on NSO the primary's node id, and TLS (ha/ssl)"
        }
        ErrorCode::HaClosed => {
            "possible causes: the primary closed the connection, or did not answer in time; see its \
             log"
        }
        ErrorCode::HaNoTick => {
            "the other node was silent for three ticks; check it and the network between the \
             nodes; if it has failed, make another node primary"
        }
        ErrorCode::HaAbort => "a role change aborted the request; check the status, then retry",
        ErrorCode::HaBadFxs => "load the same data models on both nodes",
        ErrorCode::HaBadToken => "connect to both nodes' daemons with the same token",
        ErrorCode::HaBadName if is_nso => {
            "possible causes: a duplicate node id, or the primary still has this node's old \
             connection (wait, or report this node dead there)"
        }
        ErrorCode::HaBadName => {
            "possible causes: a duplicate node id, the primary still has this node's old connection \
             (wait, or report this node dead there), or on ConfD, the primary has another id"
        }
        ErrorCode::HaBind => {
            "possible causes: another process uses the daemon's HA port, or its HA address is not \
             this host's"
        }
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
