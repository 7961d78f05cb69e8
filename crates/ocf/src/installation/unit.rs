//! The daemon's systemd unit, which describes its needs even if it is disabled.

use std::path::{Path, PathBuf};

use super::configuration::fragments;
use super::variables::{Variables, assignment_list, assignments};
use crate::files;

#[derive(Debug, Default)]
pub(super) struct Unit {
    pub(super) path: PathBuf,
    pub(super) user: Option<String>,
    pub(super) max_files: Option<String>,
    pub(super) environment: Variables,
    pub(super) environment_files: Vec<PathBuf>,
}

impl Unit {
    /// Reads a unit and its drop-ins, if they exist. An empty value resets a setting.
    pub(super) fn read(path: &Path) -> Self {
        let mut unit = Self { path: path.to_owned(), ..Self::default() };
        let paths = [path.to_owned()].into_iter().chain(fragments(path));
        let texts = paths.filter_map(|path| files::read(&path).ok()?);
        for (name, value) in texts.flat_map(|text| assignment_list(&text)) {
            let words = shlex::split(&value).unwrap_or_default();
            match name.as_str() {
                "User" => unit.user = words.first().cloned(),
                "LimitNOFILE" => unit.max_files = words.first().cloned(),
                "Environment" if words.is_empty() => unit.environment.clear(),
                "Environment" => unit.environment.extend(assignments(&words.join("\n"))),
                "EnvironmentFile" if words.is_empty() => unit.environment_files.clear(),
                "EnvironmentFile" => {
                    unit.environment_files.push(value.trim_start_matches('-').into());
                }
                _ => {}
            }
        }
        unit
    }
}
