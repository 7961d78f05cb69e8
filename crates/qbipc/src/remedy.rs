//! What can be done about a failure to connect.

use std::io;

use quorate_codec::qb::errno;
use rustix::io::Errno;

use crate::ConnectError;
use crate::engine::{Hint, Setting};

/// The uid by which the kernel shows users that have no number in the user namespace.
const OVERFLOW_UID: u32 = 65534;

/// The servers that this library supports.
const SUPPORTED: &str = "the server must be 64-bit, with libqb 1.0.4 or later";

impl ConnectError {
    /// Returns the likely cause or a fix, if one is known.
    ///
    /// It refers to corosync only if the address is that of a corosync service.
    pub fn hint(&self) -> Option<Hint> {
        let service = match self {
            Self::Unavailable { address, .. }
            | Self::Refused { address, .. }
            | Self::Timeout { address, .. } => address.rsplit(['@', '/']).next(),
            // "...-SERVICE-request" or "...-SERVICE-event-tx"
            Self::Datagram { address, .. } => address.rsplit('-').find(|part| is_corosync(part)),
            _ => None,
        };
        self.hint_for(service.unwrap_or_default())
    }

    /// Returns advice as plain text, assuming that the server is corosync. Prefer
    /// [`hint`](Self::hint), which suits any server.
    pub fn remedy(&self) -> Option<&'static str> {
        let hint = self.hint_for("votequorum")?;
        Some(match hint.setting() {
            Some(Setting::ServerUids) => {
                "is this corosync? if so, accept its user with `server_uids`"
            }
            Some(Setting::ShmRoot) => {
                "the daemon's shared memory is not visible here: share /dev/shm with the container, \
                 or name the directory where it is mounted with `shm_root`"
            }
            _ => hint.text(),
        })
    }

    /// Returns the hint for a client of `service`, whatever its socket is called.
    pub(crate) fn hint_for(&self, service: &str) -> Option<Hint> {
        Some(Hint::new(match self {
            Self::ServiceName { .. } => "use the name of the service, not the path of its socket",
            Self::NoRuntime { .. } => {
                "call this within a tokio runtime that has the time and I/O drivers enabled"
            }
            Self::Unavailable { source, .. } => for_absence(source, service),
            Self::Denied { .. } => {
                "a security module (SELinux, AppArmor) or the permissions of the socket's directory \
                 forbid it: see the audit log, and allow this process to connect to the daemon"
            }
            Self::Untrusted { uid: OVERFLOW_UID, .. } => {
                "the server's user is not mapped in this user namespace: run in the namespace of \
                 the daemon, or map its user. Do not accept uid 65534: it stands for every \
                 unmapped user"
            }
            Self::Untrusted { .. } => {
                let hint = Hint::new("if this is the right server, accept its user");
                return Some(hint.with_setting(Setting::ServerUids));
            }
            Self::Refused { source, .. } => for_refusal(source, service)?,
            Self::Closed { .. } => "the daemon is stopping, or has crashed: see its log",
            Self::Answer { .. }
            | Self::Transport { .. }
            | Self::Unsupported { .. }
            | Self::MessageSize { .. }
            | Self::Path { .. } => SUPPORTED,
            Self::File { source, .. } => return for_file(source),
            Self::UnusableFile { .. } => {
                "another process has changed the daemon's shared memory, or the daemon is not \
                 supported: the server must be 64-bit, with libqb 1.0.4 or later"
            }
            Self::Datagram { source, .. } => for_datagram(source, service)?,
            Self::Timeout { source: Some(source), .. } => return source.hint_for(service),
            Self::Timeout { source: None, .. } => "the daemon is stopped or overloaded",
            Self::Listen { source, .. } => for_listening(source)?,
            Self::System { source, .. } => for_system(source)?,
        }))
    }
}

fn is_corosync(service: &str) -> bool {
    matches!(service, "votequorum" | "quorum" | "cpg" | "cmap" | "cfg")
}

fn for_absence(error: &io::Error, service: &str) -> &'static str {
    match Errno::from_io_error(error) {
        Some(Errno::AGAIN) => "the daemon is stopped or overloaded: too many clients are waiting",
        _ if service == "votequorum" => {
            "corosync is not running, does not provide this service (votequorum needs `provider: \
             corosync_votequorum` in `quorum`), or runs in another network namespace"
        }
        _ if is_corosync(service) => {
            "corosync is not running, or runs in another network namespace"
        }
        _ => "the daemon is not running, or runs in another network namespace",
    }
}

fn for_refusal(error: &io::Error, service: &str) -> Option<&'static str> {
    let number = error.raw_os_error()?;
    if errno::is_access(number) {
        return Some(if is_corosync(service) {
            "run as root, or name the user as `uid` in a section `uidgid` of corosync.conf or of a \
             file in /etc/corosync/uidgid.d, then run `corosync-cfgtool -R`"
        } else {
            "run as a user or in a group that the daemon authorizes"
        });
    }
    if errno::is_starting(number) {
        return Some("the daemon is starting or stopping");
    }
    Some(match Errno::from_raw_os_error(number) {
        Errno::NOSPC => {
            "/dev/shm of the daemon is full: remove the files of dead processes, or enlarge it"
        }
        Errno::NOMEM => "the daemon is out of memory",
        Errno::MFILE | Errno::NFILE => "the daemon is out of file descriptors: raise its limit",
        Errno::ROFS | Errno::NOENT => {
            "the daemon cannot write to its /dev/shm: check its mount options"
        }
        Errno::NOSYS => "the daemon does not provide the service",
        _ => return None,
    })
}

fn for_file(error: &io::Error) -> Option<Hint> {
    Some(Hint::new(match Errno::from_io_error(error)? {
        Errno::NOENT | Errno::NOTDIR => {
            let hint = Hint::new(
                "the daemon has just stopped, or its shared memory is not visible here: share \
                 /dev/shm with the container, or name the directory where it is mounted",
            );
            return Some(hint.with_setting(Setting::ShmRoot));
        }
        Errno::ACCESS | Errno::PERM => {
            "the daemon's shared memory is not accessible: does the container map user ids, or does \
             a security module (SELinux, AppArmor) forbid it?"
        }
        Errno::ROFS => "/dev/shm is mounted read-only here: mount it writable",
        Errno::MFILE | Errno::NFILE => "this process is out of file descriptors: raise its limit",
        Errno::NOMEM => "not enough memory to map it",
        Errno::LOOP => "another process has changed the daemon's shared memory",
        _ => return None,
    }))
}

fn for_datagram(error: &io::Error, service: &str) -> Option<&'static str> {
    match Errno::from_io_error(error)? {
        Errno::CONNREFUSED if !is_corosync(service) => {
            Some("the daemon uses sockets: run in its network namespace")
        }
        Errno::CONNREFUSED => Some(
            "the daemon uses sockets, which only processes of its network namespace reach: run \
             there, or set `qb_ipc_type: shm` in `system` of corosync.conf",
        ),
        _ => for_system(error),
    }
}

fn for_listening(error: &io::Error) -> Option<&'static str> {
    match Errno::from_io_error(error)? {
        Errno::ADDRINUSE => Some("another server is listening there"),
        Errno::EXIST => Some("the existing file is not a socket: remove it if it is not needed"),
        Errno::ACCESS | Errno::PERM => Some("this process may not create a socket there"),
        Errno::NOENT | Errno::NOTDIR => Some("the directory does not exist"),
        Errno::ROFS => Some("the directory is mounted read-only"),
        _ => for_system(error),
    }
}

fn for_system(error: &io::Error) -> Option<&'static str> {
    Some(match Errno::from_io_error(error)? {
        Errno::AFNOSUPPORT => {
            "unix sockets are not available to this process: allow AF_UNIX in its sandbox \
             (`RestrictAddressFamilies=` of systemd)"
        }
        Errno::ACCESS | Errno::PERM => {
            "a security module (SELinux, AppArmor) or sandbox forbids it: see the audit log"
        }
        Errno::MFILE | Errno::NFILE => "this process is out of file descriptors: raise its limit",
        Errno::NOBUFS | Errno::NOMEM => "the system is out of memory",
        Errno::NAMETOOLONG => "a socket path is limited to 107 bytes",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn errors(errno: Errno) -> [ConnectError; 6] {
        let source = || io::Error::from(errno);
        let address = || "@cpg".to_owned();
        let path = || "/dev/shm/qb-1".into();
        [
            ConnectError::Unavailable { address: address(), source: source(), elsewhere: None },
            ConnectError::Denied { address: address(), source: source() },
            ConnectError::Refused { address: address(), source: source() },
            ConnectError::File { path: path(), source: source() },
            ConnectError::Datagram { address: address(), source: source() },
            ConnectError::System { address: address(), source: source() },
        ]
    }

    /// What a client can meet, each at the step where it does.
    #[test]
    fn what_can_happen_has_a_remedy() {
        let [unavailable, denied, refused, file, datagram, system] = [0, 1, 2, 3, 4, 5];
        for (step, errno) in [
            (unavailable, Errno::CONNREFUSED),
            (unavailable, Errno::NOENT),
            (unavailable, Errno::AGAIN),
            (denied, Errno::ACCESS),
            (denied, Errno::PERM),
            (refused, Errno::ACCESS),
            (refused, Errno::AGAIN),
            (refused, Errno::NOSPC),
            (refused, Errno::NOMEM),
            (refused, Errno::MFILE),
            (refused, Errno::NOSYS),
            (refused, Errno::ROFS),
            (file, Errno::NOENT),
            (file, Errno::ACCESS),
            (file, Errno::PERM),
            (file, Errno::ROFS),
            (file, Errno::MFILE),
            (datagram, Errno::CONNREFUSED),
            (datagram, Errno::AFNOSUPPORT),
            (system, Errno::AFNOSUPPORT),
            (system, Errno::MFILE),
        ] {
            let error = errors(errno).into_iter().nth(step).unwrap();
            assert!(error.remedy().is_some(), "{error}");
            let text = error.to_string();
            assert!(text.contains("@cpg") || text.contains("/dev/shm/qb-1"), "{text}");
            assert!(text.contains(&io::Error::from(errno).to_string()), "{text}");
        }
    }

    #[test]
    fn other_servers_get_no_advice_about_corosync() {
        for error in (1..134).map(Errno::from_raw_os_error).flat_map(errors) {
            let hint = error.hint_for("cib_ro");
            assert!(hint.is_none_or(|hint| !hint.text().contains("corosync")), "{hint:?}");
        }
        for (address, expected) in [("@cpg", true), ("/run/cmap", true), ("@cib_ro", false)] {
            let error =
                ConnectError::Refused { address: address.into(), source: Errno::ACCESS.into() };
            assert_eq!(error.hint().unwrap().text().contains("corosync"), expected, "{address}");
        }
    }

    #[test]
    fn a_user_that_is_not_mapped_is_not_to_be_accepted() {
        let remedy =
            |uid| ConnectError::Untrusted { address: "@cpg".into(), uid }.remedy().unwrap();
        assert!(remedy(1000).contains("accept its user"));
        assert!(remedy(OVERFLOW_UID).contains("Do not accept"));
        assert!(!remedy(OVERFLOW_UID).contains("accept its user"));
    }

    #[test]
    fn a_timeout_has_the_remedy_of_its_cause() {
        let timeout = |source: Option<ConnectError>| {
            let (address, within) = ("@cpg".to_owned(), std::time::Duration::from_secs(1));
            ConnectError::Timeout { address, within, source: source.map(Box::new) }
        };
        let starting = || errors(Errno::AGAIN).into_iter().nth(2);
        assert_eq!(timeout(starting()).remedy(), starting().unwrap().remedy());
        assert!(timeout(starting()).to_string().contains("Resource temporarily unavailable"));
        assert!(timeout(None).remedy().is_some());
    }
}
