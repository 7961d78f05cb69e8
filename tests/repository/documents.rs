//! Every page is in the book, and every example is compiled.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_tests::root;

pub(crate) fn read(path: impl AsRef<Path>) -> String {
    let path = root().join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// All files below a directory whose names end so, as paths from the root.
pub(crate) fn files(directory: &str, ending: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut directories = vec![root().join(directory)];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                directories.push(path);
            } else if path.to_string_lossy().ends_with(ending) {
                found.push(path.strip_prefix(root()).unwrap().to_owned());
            }
        }
    }
    found.sort();
    found
}

/// The pages that people read, but for the READMEs of crates, which have rules of their own.
pub(crate) fn pages() -> Vec<PathBuf> {
    let top = [
        "README.md",
        "CHANGELOG.md",
        "CONTRIBUTING.md",
        "SECURITY.md",
        "fuzz/README.md",
        "packaging/README.md",
    ];
    let github = files(".github", ".md");
    top.map(PathBuf::from).into_iter().chain(github).chain(files("docs", ".md")).collect()
}

#[test]
fn every_page_is_in_the_book() {
    let summary = read("docs/SUMMARY.md");
    let is_listed = |page: &Path| summary.contains(&format!("]({})", page.display()));
    let mut missing = files("docs", ".md");
    missing.retain(|page| {
        !page.ends_with("SUMMARY.md") && !is_listed(page.strip_prefix("docs").unwrap())
    });
    assert!(missing.is_empty(), "not in docs/SUMMARY.md: {missing:?}");
}

#[test]
fn every_example_is_compiled() {
    let compiled = read("src/lib.rs");
    let is_compiled = |page: &Path| compiled.contains(&format!("\"../{}\"", page.display()));
    let has_examples = |page: &PathBuf| read(page).contains("\n```rust");
    let pages = files("docs", ".md").into_iter().filter(has_examples);
    let missing: Vec<_> = pages.filter(|page| !is_compiled(page)).collect();
    assert!(missing.is_empty(), "not in src/lib.rs: {missing:?}");
}
