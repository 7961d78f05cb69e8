//! The environment that the vendor's own start gives the daemon.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::error::Error;
use crate::files;

pub(crate) type Variables = BTreeMap<String, String>;

/// Adds what a shell script such as `ncsrc` sets, if it exists. It runs as its owner.
pub(super) fn source(
    path: &Path,
    search_path: &str,
    variables: &mut Variables,
) -> Result<(), Error> {
    let Ok(metadata) = path.metadata() else { return Ok(()) };
    let mut shell = Command::new("/bin/sh");
    shell
        .args(["-c", r#"set -a; . "$0" >&2; exec /usr/bin/env -0"#])
        .arg(path)
        .stdin(Stdio::null());
    shell.env_clear().env("PATH", search_path);
    if rustix::process::geteuid().is_root() {
        shell.uid(metadata.uid()).gid(metadata.gid());
    }
    let output = shell.current_dir("/").output().map_err(Error::file(path))?;
    if !output.status.success() {
        return Err(files::invalid(path, String::from_utf8_lossy(&output.stderr).trim()));
    }
    for entry in String::from_utf8_lossy(&output.stdout).split('\0') {
        match entry.split_once('=') {
            None | Some(("PWD" | "OLDPWD" | "SHLVL" | "_", _)) => {}
            Some(("PATH", value)) if value == search_path => {}
            Some((name, value)) => {
                drop(variables.insert(name.into(), value.trim_end_matches('\r').into()));
            }
        }
    }
    Ok(())
}

/// Reads `NAME=VALUE` lines as systemd does, skipping all others. Nothing is expanded.
pub(super) fn assignments(text: &str) -> Variables {
    let unquote = |(name, value): (String, String)| {
        let unquoted = shlex::split(&value).filter(|_| value.starts_with(['"', '\'']));
        (name, unquoted.map_or(value, |words| words.join(" ")))
    };
    assignment_list(text).into_iter().map(unquote).collect()
}

/// The same in order, with repetitions and with quotes.
pub(super) fn assignment_list(text: &str) -> Vec<(String, String)> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n").replace("\\\n", "");
    let assignment = |line: &str| {
        let (name, value) = line.trim().trim_start_matches("export ").split_once('=')?;
        let name = name.trim();
        let is_name = name.starts_with(|first: char| !first.is_ascii_digit())
            && name.chars().all(|next| next.is_ascii_alphanumeric() || next == '_');
        is_name.then(|| (name.to_owned(), value.trim().to_owned()))
    };
    text.lines().filter_map(assignment).collect()
}

/// Replaces `${NAME}` and `${NAME:-default}`. Returns `None` if one has no value.
pub(super) fn expand(mut text: &str, variables: &Variables) -> Option<String> {
    let mut expanded = String::new();
    while let Some((before, rest)) = text.split_once("${") {
        let (reference, after) = rest.split_once('}')?;
        let (name, default) = match reference.split_once(":-") {
            Some((name, default)) => (name, Some(default)),
            None => (reference, None),
        };
        let value = variables.get(name).cloned().or_else(|| std::env::var(name).ok());
        expanded = expanded + before + value.as_deref().or(default)?;
        text = after;
    }
    Some(expanded + text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_environment_file_is_not_a_script() {
        let text = "# A=0\r\nA=one two\r\n\r\n export B = \"x y\"\nC=$(id)\n[Service]\nD=a\\\nb";
        let read = assignments(text);
        assert_eq!(
            expand("${A}|${B}|${C}|${D:-no}|${E:-e}", &read).unwrap(),
            "one two|x y|$(id)|ab|e"
        );
        assert_eq!((read.len(), expand("${E}", &read)), (4, None));
    }
}
