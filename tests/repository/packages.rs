//! The crates and the container image get the files that they need, and every test file runs.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_tests::root;

use crate::documents::files;

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The directories of all crates that are published but the root's, whose README is that of the
/// repository.
fn crates() -> Vec<PathBuf> {
    let entries = fs::read_dir(root().join("crates")).unwrap();
    let is_published = |path: &PathBuf| !read(&path.join("Cargo.toml")).contains("publish = false");
    let crates: Vec<_> = entries.map(|entry| entry.unwrap().path()).filter(is_published).collect();
    assert!(!crates.is_empty());
    crates
}

/// A README, and the sources that rustdoc makes pages of.
fn pages(package: &Path) -> Vec<PathBuf> {
    let mut pages = vec![package.join("README.md")];
    let mut directories = vec![package.join("src")];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                directories.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                pages.push(path);
            }
        }
    }
    pages
}

#[test]
fn each_crate_has_the_licences() {
    for package in crates() {
        for name in ["LICENSE-MIT", "LICENSE-APACHE"] {
            let same = read(&package.join(name)) == read(&root().join(name));
            assert!(same, "{}: not that of the repository: {name}", package.display());
        }
    }
}

/// The project has no public address, and its crates are not published.
#[test]
fn nothing_links_to_an_unpublished_address() {
    let mut addresses = vec!["github.com/quorate".to_owned()];
    let mut files = crate::documents::pages();
    for package in crates().into_iter().chain([root().to_owned()]) {
        let manifest = read(&package.join("Cargo.toml"));
        let name = manifest.lines().find_map(|line| line.strip_prefix("name = ")).unwrap();
        let name = name.trim_matches('"');
        addresses.extend([format!("docs.rs/{name}"), format!("crates.io/crates/{name}")]);
        files.extend(pages(&package));
        files.push(package.join("Cargo.toml"));
    }
    files.retain(|file| {
        let text = read(&root().join(file));
        addresses.iter().any(|address| text.contains(address))
    });
    assert!(files.is_empty(), "{files:#?}");
}

/// A file that no module declares would never run.
#[test]
fn every_test_file_is_in_a_program() {
    let directories =
        ["tests", "crates/cli/tests", "crates/fixtures/tests", "lab/loom", "lab/pacemaker"];
    let files = directories.map(|directory| files(directory, ".rs")).concat();
    assert!(files.len() > 200, "only {} files were found", files.len());
    let manifests =
        ["tests", "lab"].map(|package| read(&root().join(package).join("Cargo.toml"))).concat();
    for file in files.iter().filter(|file| !file.ends_with("src/lib.rs")) {
        let in_package: PathBuf = file.iter().skip(1).collect();
        // Cargo finds `tests/NAME/main.rs` in a crate by itself.
        let is_found = file.ends_with("main.rs")
            && file.ancestors().nth(2).unwrap().ends_with("tests")
            && file.starts_with("crates");
        let is_program = is_found || manifests.contains(&format!("path = {in_package:?}"));
        let module = if file.ends_with("mod.rs") { file.parent().unwrap() } else { file };
        let declaration = format!("mod {};", module.file_stem().unwrap().to_str().unwrap());
        let directory = root().join(module.parent().unwrap());
        let parents = ["mod.rs", "main.rs", "lib.rs"].map(|name| directory.join(name));
        let mut parents = parents.into_iter().chain([directory.with_extension("rs")]);
        let is_declared = parents.any(|path| path.exists() && read(&path).contains(&declaration));
        // A script builds it against a released commit.
        let (script, name) = (directory.join("build"), file.file_name().unwrap().to_str().unwrap());
        let is_built = script.is_file() && read(&script).contains(name);
        assert!(is_program || is_declared || is_built, "{} is in no test program", file.display());
    }
}

/// cargo needs every member of the workspace, even to build only one.
#[test]
fn the_container_build_gets_every_source_file() {
    let recipe = read(&root().join("packaging/container/Containerfile"));
    assert!(recipe.lines().any(|line| line == "COPY . ."), "it copies only some files");
    let untracked = read(&root().join(".gitignore"));
    for pattern in read(&root().join(".dockerignore")).lines() {
        let is_untracked = pattern == "/.git" || untracked.lines().any(|line| line == pattern);
        assert!(is_untracked, ".dockerignore hides {pattern}, and .gitignore does not");
    }
}
