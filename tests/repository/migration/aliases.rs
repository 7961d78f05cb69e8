//! The names under which the documentation of the crates that programs depend on finds something.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const OF_USERS: [&str; 6] = ["votequorum", "cpg", "quorum", "cmap", "cfg", "confd-ha"];

/// Every name in a `#[doc(alias)]` of these crates, and of what they export of the crates below them.
pub(crate) fn findable(crates: &Path) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let mut exported = BTreeSet::new();
    for name in OF_USERS {
        let directory = crates.join(name).join("src");
        exported.extend(exports(&fs::read_to_string(directory.join("lib.rs")).unwrap()));
        for text in sources(&directory) {
            let lines: Vec<_> = text.lines().collect();
            names.extend(aliases(&lines).into_iter().flat_map(|(_, names)| names));
        }
    }
    for text in ["codec", "qbipc"].iter().flat_map(|name| sources(&crates.join(name).join("src"))) {
        let lines: Vec<_> = text.lines().collect();
        let findable = aliases(&lines).into_iter().filter(|(at, _)| is_of(&lines, *at, &exported));
        names.extend(findable.flat_map(|(_, names)| names));
    }
    names
}

fn sources(directory: &Path) -> Vec<String> {
    let mut texts = Vec::new();
    let mut paths: Vec<PathBuf> = vec![directory.to_owned()];
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            texts.push(fs::read_to_string(path).unwrap());
        }
    }
    texts
}

/// What a crate exports of the crates below it.
fn exports(text: &str) -> BTreeSet<String> {
    let uses = text.split("\npub use ").skip(1).filter_map(|rest| rest.split(';').next());
    let of_others =
        uses.filter(|path| path.starts_with("quorate_codec") || path.starts_with("qbipc"));
    let lists = of_others.filter_map(|path| path.rsplit("::").next());
    let names = lists.flat_map(|list| list.split(|c: char| !(c.is_alphanumeric() || c == '_')));
    names.filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// The number of each line where aliases begin, and these.
fn aliases(lines: &[&str]) -> Vec<(usize, Vec<String>)> {
    let mut found = Vec::new();
    let mut of_wire = false;
    for (at, line) in lines.iter().enumerate() {
        of_wire = *line == "wire_enum! {" || of_wire && *line != "}";
        let text = if line.trim_start().starts_with("#[doc(alias") {
            lines[at..].split_inclusive(|line| line.contains(']')).next().unwrap().concat()
        } else if of_wire && line.contains("=> \"") {
            // `wire_enum` makes an alias of the name of each variant.
            (*line).to_owned()
        } else {
            continue;
        };
        found.push((at, text.split('"').skip(1).step_by(2).map(str::to_owned).collect()));
    }
    found
}

/// Whether an attribute belongs to one of these items, or to a part of it.
fn is_of(lines: &[&str], at: usize, items: &BTreeSet<String>) -> bool {
    let indent = |line: &str| line.len() - line.trim_start().len();
    let declares = |line: &str| {
        let head = line.split(['(', ':', '{', '=']).next().unwrap_or_default();
        // After `pub` or `impl`: a variant may have the name of an item.
        head.split_whitespace().skip(1).any(|word| items.contains(word))
    };
    let is_code = |line: &&&str| !line.trim_start().starts_with(['#', '/']);
    let mut outer = indent(lines[at]);
    let item = lines[at..].iter().find(is_code);
    let around = lines[..at].iter().rev().filter(is_code).filter(|line| {
        let is_around = !line.is_empty() && indent(line) < outer;
        outer = if is_around { indent(line) } else { outer };
        is_around
    });
    item.into_iter().chain(around).any(|line| declares(line))
}
