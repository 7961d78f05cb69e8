//! The daemon that a command talks to, and how to connect to it.

use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{env, io};

use clap::ValueEnum;
use confd_ha::{
    AccessCheck, BadVersion, Builder, Client, Error, ErrorKind, ProtocolVersion, Reconnect, Sizes,
    Token,
};

use super::failure;
use crate::util::embedded::EmbeddedConfd;
use crate::util::failure::Failure;
use crate::util::{log, seconds};

const TOKEN_VARIABLE: &str = "CONFD_HA_TOKEN";

/// Where the daemon is, and how to talk to it.
///
/// Without an address it is where the environment says, as for ConfD's and NSO's own tools.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Connection")]
pub(crate) struct Target {
    /// The address of the daemon. Defaults to that in CONFD_IPC_ADDR and CONFD_IPC_PORT, or in the
    /// variables of NSO, or to 127.0.0.1:4565.
    #[arg(long, value_name = "HOST:PORT", global = true, conflicts_with_all = ["unix", "embedded", "nso"])]
    addr: Option<String>,
    /// The unix socket of the daemon.
    #[arg(long, value_name = "PATH", global = true, conflicts_with_all = ["embedded", "nso"])]
    unix: Option<PathBuf>,
    /// Connects to NSO: at NCS_IPC_PATH, or else at NCS_IPC_ADDR and NCS_IPC_PORT. Defaults to its
    /// local socket, or else 127.0.0.1:4569.
    #[arg(long, global = true, conflicts_with = "embedded")]
    nso: bool,
    /// A user that a local daemon may run as, besides root and our own; can be given several times.
    /// Nothing is sent to other users.
    #[arg(long = "server-uid", value_name = "UID", global = true)]
    server_uids: Vec<u32>,
    /// Does not check who listens, as behind DNAT. Any local user who can listen at the address then
    /// gets the token.
    #[arg(long, global = true)]
    trust_any_listener: bool,
    /// Uses a fake daemon inside this program.
    #[arg(long, global = true)]
    embedded: bool,
    /// Timeout for connecting and for each request. It does not apply to be-secondary.
    #[arg(long, value_name = "DURATION", value_parser = seconds::positive, default_value = "5", global = true)]
    timeout: Duration,
    /// The file with the cluster's token; `-` is the first line of
    /// standard input. Defaults to the environment variable CONFD_HA_TOKEN.
    #[arg(long, value_name = "FILE", global = true)]
    token_file: Option<PathBuf>,
    /// The file with the secret of the access check. Defaults to that in CONFD_IPC_ACCESS_FILE or
    /// NCS_IPC_ACCESS_FILE.
    #[arg(long, value_name = "FILE", global = true)]
    access_file: Option<PathBuf>,
    /// The access check to ask for. Defaults to md5 for ConfD and to sha256 for NSO.
    #[arg(long, value_name = "VERSION", global = true)]
    access_check: Option<Check>,
    /// The protocol version to send first, as 87 for NSO 6.7. Defaults to 78.
    #[arg(long, value_name = "N", global = true)]
    protocol: Option<u16>,
    /// The sizes to send: MAXDEPTH/MAXKEYLEN. Defaults to 0/0, which is not checked.
    #[arg(long, value_name = "DEPTH/KEYS", value_parser = parse_sizes, global = true)]
    sizes: Option<Sizes>,
}

impl Target {
    /// Returns how many lines of standard input hold the token.
    pub(crate) fn token_lines(&self) -> usize {
        self.token_file.as_ref().is_some_and(|path| path.as_os_str() == "-").into()
    }

    /// Applies the options to a builder. With `--embedded`, it also starts the fake daemon.
    pub(crate) async fn open(&self, sends_token: bool) -> Result<Daemon, Failure> {
        let fake = if self.embedded { Some(EmbeddedConfd::start().await?) } else { None };
        let mut builder = match &fake {
            Some(fake) => fake.builder(),
            None if self.nso => Client::builder().nso().from_env(),
            None => Client::builder().from_env(),
        };
        builder = builder.connect_timeout(self.timeout).call_timeout(self.timeout);
        if let Some(address) = &self.addr {
            builder = builder.tcp(address);
        }
        if let Some(path) = &self.unix {
            builder = builder.unix(path);
        }
        builder = builder.server_uids(self.server_uids.iter().copied());
        // Nobody else can have the fake's port, so that needs no netlink.
        let is_at_fake = self.embedded && self.addr.is_none() && self.unix.is_none();
        builder = builder.trust_any_listener(self.trust_any_listener || is_at_fake);
        if sends_token && let Some(token) = read_token(self.token_file.as_deref())? {
            builder = builder.token(&token);
        }
        if let Some(path) = &self.access_file {
            builder = builder.access_file(path);
        }
        if let Some(check) = self.access_check {
            builder = builder.access_check(match check {
                Check::Md5 => AccessCheck::Md5,
                Check::Sha256 => AccessCheck::Sha256,
            });
        }
        if let Some(version) = self.protocol {
            builder = builder.protocol(ProtocolVersion(version));
        }
        if let Some(sizes) = self.sizes {
            builder = builder.sizes(sizes);
        }
        Ok(Daemon { builder, fake })
    }
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Check {
    Md5,
    Sha256,
}

/// A daemon, and how to connect to it.
#[derive(Debug)]
pub(crate) struct Daemon {
    pub(crate) builder: Builder,
    /// The fake daemon of `--embedded`.
    pub(crate) fake: Option<EmbeddedConfd>,
}

impl Daemon {
    /// Says what `command` evicts. Call this before opening the HA socket.
    pub(crate) fn announce_eviction(&self, command: &str) {
        if self.fake.is_none() {
            log::warn(format_args!(
                "note: {command} takes the daemon's HA socket from any controller that has it, such as \
                 the resource agent, and replaces the daemon's token; watch does neither"
            ));
        }
    }

    /// Connects. With `reconnect`, it waits for the daemon to start, and the result of `connect`
    /// survives restarts of the daemon.
    pub(crate) async fn connect<T>(
        &self,
        reconnect: bool,
        connect: impl AsyncFn(Builder) -> Result<T, Error>,
    ) -> Result<T, Error> {
        if !reconnect {
            return negotiate(&self.builder, connect).await;
        }
        // The client negotiates by itself, since the daemon may return as another release.
        let builder = self.builder.clone();
        match connect(builder.clone().reconnect(Reconnect::new())).await {
            Err(error) if error.is_retryable() => {
                log::warn(format_args!("{}; waiting for it", failure::text(&error)));
            }
            connected => return connected,
        }
        connect(builder.reconnect(Reconnect::new().including_first())).await
    }
}

/// Calls `connect`, and repeats it with the daemon's protocol version if ours is refused.
///
/// The client would do that silently. A daemon logs each refusal as an error, so this says how to
/// avoid it.
pub(crate) async fn negotiate<T>(
    builder: &Builder,
    connect: impl AsyncFn(Builder) -> Result<T, Error>,
) -> Result<T, Error> {
    let builder = builder.clone().bad_version(BadVersion::Fail);
    let refusal = match connect(builder.clone()).await {
        Err(error) if error.kind() == ErrorKind::BadVersion => error,
        result => return result,
    };
    let Some(protocol) = refusal.daemon().map(|daemon| daemon.protocol) else {
        return Err(refusal);
    };
    let connected = connect(builder.protocol(protocol)).await?;
    log::warn(format_args!(
        "note: the daemon refused the first handshake, and may log that as an error; \
         --protocol {} avoids it",
        protocol.0
    ));
    Ok(connected)
}

fn parse_sizes(text: &str) -> Result<Sizes, &'static str> {
    let sizes = text.split_once('/').and_then(|(depth, keys)| {
        Some(Sizes { max_depth: depth.parse().ok()?, max_keys: keys.parse().ok()? })
    });
    sizes.ok_or("expected two numbers up to 255, as 60/18")
}

/// Reads the token from a file or from the environment, if either has one.
///
/// There is no argument for the token, because every user of the machine can read arguments.
fn read_token(file: Option<&Path>) -> Result<Option<Token>, Failure> {
    let token = match (file, env::var_os(TOKEN_VARIABLE)) {
        // The buffer is shared by the whole process, so later lines are left for `run -`.
        (Some(path), _) if path == Path::new("-") => {
            let token = Token::from_line(io::stdin().lock())?;
            // With such line endings, all of the input is one line.
            if token.as_bytes().contains(&b'\r') {
                let text =
                    "a carriage return is inside the token's line; end lines with LF or CRLF";
                return Err(failure::of(ErrorKind::InvalidInput, None, text));
            }
            token
        }
        (Some(path), _) => Token::from_file(path)?,
        (None, Some(value)) => Token::new(value.as_bytes())
            .map_err(|error| Failure::from(error).about(TOKEN_VARIABLE))?,
        (None, None) => return Ok(None),
    };
    if let Some(warning) = token.warning() {
        log::warn(format_args!("warning: {warning}"));
    }
    Ok(Some(token))
}
