//! `confd.conf` and `ncs.conf`.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use roxmltree::{Document, Node, ParsingOptions};

use super::variables::{Variables, expand};
use crate::error::Error;
use crate::files;

/// The leaves of the configuration by their paths, such as `ha/ticktimeout`.
///
/// Paths are in lower case and without hyphens, which makes ConfD's and NSO's names the same. The
/// value is `None` if it has a variable without a value, or if two files disagree about it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Configuration(BTreeMap<String, Option<String>>);

impl Configuration {
    /// Reads a file and the fragments in `FILE.d/*.conf`.
    pub(super) fn read(path: &Path, variables: &Variables) -> Result<Self, Error> {
        let mut configuration = Self::default();
        for path in [path.to_owned()].into_iter().chain(fragments(path)) {
            let text = files::read(&path)?;
            let text = text.ok_or_else(|| Error::file(&path)(ErrorKind::NotFound.into()))?;
            let options = ParsingOptions { allow_dtd: true, ..ParsingOptions::default() };
            let document = Document::parse_with_options(text.trim_start(), options);
            let document = document.map_err(|error| files::invalid(&path, error))?;
            configuration.add(&document, variables);
        }
        Ok(configuration)
    }

    fn add(&mut self, document: &Document<'_>, variables: &Variables) {
        let is_leaf =
            |node: &Node<'_, '_>| node.is_element() && node.first_element_child().is_none();
        for leaf in document.descendants().filter(is_leaf) {
            let below_root = leaf.ancestors().filter(|node| node.parent_element().is_some());
            let mut names: Vec<&str> = below_root.map(|node| node.tag_name().name()).collect();
            names.reverse();
            let text: String =
                leaf.children().filter(Node::is_text).filter_map(|it| it.text()).collect();
            let value = expand(text.trim(), variables);
            let entry = self.0.entry(names.join("/").replace('-', "").to_lowercase());
            entry
                .and_modify(|known| drop(known.take_if(|it| Some(&*it) != value.as_ref())))
                .or_insert(value);
        }
    }

    /// Whether the leaf is set, even if its value is unknown.
    pub(crate) fn has(&self, path: &str) -> bool {
        self.0.contains_key(path)
    }

    pub(crate) fn get(&self, path: &str) -> Option<&str> {
        self.0.get(path)?.as_deref()
    }

    pub(crate) fn flag(&self, path: &str) -> Option<bool> {
        crate::parameters::boolean(self.get(path)?)
    }

    /// The HA tick timeout, if it is known. Zero disables ticks.
    pub(crate) fn tick(&self) -> Option<Duration> {
        match self.0.get("ha/ticktimeout") {
            Some(text) => duration(text.as_deref()?),
            None => (!self.0.is_empty()).then_some(Duration::from_secs(20)),
        }
    }

    /// The setting by which the daemon loses its running datastore when it restarts.
    pub(crate) fn volatile_by(&self) -> Option<&'static str> {
        let settings = [("datastores/startup/enabled", true), ("cdb/persistent", false)];
        settings.into_iter().find(|(path, value)| self.flag(path) == Some(*value)).map(|it| it.0)
    }

    pub(crate) fn is_asynchronous(&self) -> bool {
        self.get("cdb/replication") == Some("async")
    }
}

/// The files `PATH.d/*.conf`, in the order of their names.
pub(super) fn fragments(path: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(format!("{}.d", path.display())).into_iter().flatten();
    let mut paths: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "conf"));
    paths.sort();
    paths
}

/// Reads an `xs:duration` below a day, such as `PT1M30S`. The manual also writes `PT0`.
fn duration(text: &str) -> Option<Duration> {
    let mut parts =
        text.strip_prefix("PT").filter(|it| !it.is_empty())?.split_inclusive(['H', 'M', 'S']);
    parts.try_fold(Duration::ZERO, |sum, part| {
        sum.checked_add(quorate_support::duration::parse(part).ok()?)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_spellings_are_understood() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (prefix, enabled, expected) in [
            (&b""[..], "${HA_ENABLED:-true}", Some(true)),
            (b"\xef\xbb\xbf", "<!-- x -->\r\n true", Some(true)),
            (b"<?xml version='1.0' encoding='ISO-8859-1'?><!-- \xf6 -->", "false", Some(false)),
            (b"", "${HA_ENABLED}", None),
        ] {
            let text = format!(
                "<c><ha><enabled>{enabled}</enabled><tick-timeout>PT1M0.5S</tick-timeout></ha></c>"
            );
            std::fs::write(&file, [prefix, text.as_bytes()].concat()).unwrap();
            let read = Configuration::read(file.path(), &Variables::new()).unwrap();
            assert_eq!(read.flag("ha/enabled"), expected, "{enabled}");
            assert_eq!(read.tick(), Some(Duration::from_millis(60_500)));
        }
    }
}
