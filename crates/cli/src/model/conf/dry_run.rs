//! Runs `corosync -t`, which also checks addresses, the key and directories.

use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use std::{env, fs, io};

use quorate_codec::cmap::conf::{Conf, Setting};
use rustix::fs::Access;
use tokio::process::Command;

use super::file::File;
use super::host::DEFAULT_KEY_FILE;
use super::secret;

pub(crate) enum Outcome {
    Accepted,
    /// With corosync's message.
    Rejected(String),
    /// With the reason.
    NotRun(String),
}

impl Outcome {
    /// corosync's message, if it is from the parser or about the key. A reload runs that code too.
    pub(crate) fn reload_error(&self) -> Option<&str> {
        const STARTS: [&str; 6] = [
            "parser error",
            "Could not open",
            "Could not read",
            "Could only read",
            "key is too",
            "crypto_cipher requires",
        ];
        let Self::Rejected(message) = self else { return None };
        STARTS.iter().any(|start| message.starts_with(start)).then_some(message)
    }
}

/// Returns the installed corosync. Its directory is not in every user's search path.
pub(crate) fn program() -> Option<PathBuf> {
    let path = env::var_os("PATH").unwrap_or_default();
    let directories = env::split_paths(&path).chain(["/usr/sbin".into()]);
    let mut programs = directories.map(|directory| directory.join("corosync"));
    programs.find(|program| program.is_absolute() && program.is_file())
}

pub(super) async fn run(file: &File, bytes: &[u8], conf: &Conf, timeout: Duration) -> Outcome {
    let not_run = |reason: &str| Outcome::NotRun(format!("`corosync -t` {reason}"));
    let Some(program) = program().filter(|_| file.is_native) else {
        return not_run("has to run where corosync is installed");
    };
    // For another user, it fails on the key and the log.
    let Some(root) = file.root.as_ref().filter(|_| rustix::process::geteuid().is_root()) else {
        return not_run("needs root");
    };
    let copy = [bytes, &overrides(conf, root)].concat();
    // If it is killed, it leaves shared memory behind.
    match tokio::time::timeout(timeout.max(Duration::from_secs(5)), test(&program, file, &copy))
        .await
    {
        Ok(Ok(None)) => Outcome::Accepted,
        Ok(Ok(Some(message))) => {
            let prefix = root.to_string_lossy();
            let message = if prefix == "/" { message } else { message.replace(&*prefix, "") };
            Outcome::Rejected(secret::cut(&message, bytes))
        }
        Ok(Err(error)) => not_run(&format!("failed: {error}")),
        Err(_) => not_run("timed out, perhaps while resolving a host name"),
    }
}

/// Settings to append. They keep the test out of the daemon's logs, where it would look like an exit,
/// and point it to the daemon's files.
fn overrides(conf: &Conf, root: &Path) -> Vec<u8> {
    let inside = |path: &str| root.join(path.trim_start_matches('/'));
    let mut text = Vec::new();
    let mut set = |section: &str, name: &str, value: &[u8]| {
        text.extend([format!("\n{section} {{\n{name}: ").as_bytes(), value, b"\n}"].concat());
    };
    for (name, value) in [("to_stderr", "yes"), ("to_syslog", "no")] {
        // A value that corosync rejects stays, for the test to find.
        let is_valid =
            |given: &Setting| matches!(given.value.as_str(), Some("yes" | "no" | "on" | "off"));
        if conf.get(&format!("logging.{name}")).is_none_or(is_valid) {
            set("logging", name, value.as_bytes());
        }
    }
    // corosync does not start if it cannot open its log file, so the test must fail too.
    if let Some(log) = conf.text("logging.logfile").map(inside) {
        let path = if is_writable(&log) { Path::new("/dev/null") } else { &log };
        set("logging", "logfile", path.as_os_str().as_bytes());
    }
    let default_key = conf.get("totem.key").is_none().then_some(DEFAULT_KEY_FILE);
    for (section, name, default) in
        [("totem", "keyfile", default_key), ("system", "state_dir", None)]
    {
        let path = conf.text(&format!("{section}.{name}"));
        // The default is a build option, so it is only a guess.
        let path = path.or_else(|| default.filter(|default| inside(default).exists()));
        if let Some(path) = path.filter(|path| path.starts_with('/')) {
            set(section, name, inside(path).as_os_str().as_bytes());
        }
    }
    text
}

/// Returns `true` if `path` can be appended to, or created.
fn is_writable(path: &Path) -> bool {
    let may_write = |path: &Path| rustix::fs::access(path, Access::WRITE_OK).is_ok();
    match fs::metadata(path) {
        Ok(metadata) => !metadata.is_dir() && may_write(path),
        Err(_) => path.parent().is_some_and(|directory| directory.is_dir() && may_write(directory)),
    }
}

/// Returns corosync's complaint about `copy`, if it has one.
async fn test(program: &Path, file: &File, copy: &[u8]) -> io::Result<Option<String>> {
    // The file may contain the key.
    let directory =
        tempfile::Builder::new().permissions(PermissionsExt::from_mode(0o700)).tempdir()?;
    let [path, users, alias] =
        ["corosync.conf", "uidgid.d", "conf-test"].map(|name| directory.path().join(name));
    fs::write(&path, copy)?;
    symlink(std::path::absolute(file.path.with_file_name("uidgid.d"))?, &users)?;
    // Under its own name, it would pass for a running daemon.
    symlink(program, &alias)?;
    let mut command = Command::new(alias);
    command.args(["-t", "-c"]).arg(&path).stdin(Stdio::null()).kill_on_drop(true);
    let output = command.output().await?;
    if output.status.success() {
        return Ok(None);
    }
    let log = String::from_utf8_lossy(&output.stderr);
    // Exit status 1 is for unknown options: `-c` requires corosync 3.
    let message = complaint(&log).filter(|_| output.status.code().is_some_and(|code| code > 1));
    let message = message.ok_or_else(|| io::Error::other(output.status.to_string()))?;
    let rename = |message: &str, copy: &Path, original: &Path| {
        message.replace(&*copy.to_string_lossy(), &original.to_string_lossy())
    };
    let message = rename(message, &path, &file.name);
    Ok(Some(rename(&message, &users, &file.name.with_file_name("uidgid.d"))))
}

/// The last message before the notice of the exit, without its time, level and subsystem.
fn complaint(log: &str) -> Option<&str> {
    const EXIT: &str = "Corosync Cluster Engine exiting";
    let messages = log.lines().map(|line| line.split_once("] ").map_or(line, |(_, text)| text));
    let mut messages = messages.rev().map(str::trim);
    let message = messages.find(|message| !message.is_empty() && !message.contains(EXIT))?;
    Some(message.trim_start_matches("parse error in config: "))
}
