//! Each crate has its README and licences, and runs all of its test files.

use std::fs;
use std::path::{Path, PathBuf};

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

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

/// The targets of `[text](target)`.
fn links(text: &str) -> impl Iterator<Item = &str> {
    text.split("](").skip(1).filter_map(|rest| rest.split_once(')')).map(|(target, _)| target)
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

#[test]
fn links_of_a_readme_lead_somewhere() {
    for package in crates() {
        let readme = package.join("README.md");
        let text = read(&readme);
        assert!(links(&text).next().is_some(), "{} links to nothing", readme.display());
        for link in links(&text) {
            let exists = package.join(link.split('#').next().unwrap()).exists();
            assert!(exists || link.starts_with("https://"), "{}: {link}", readme.display());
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

/// Test programs are listed in the manifests, so a file that none includes would never run.
#[test]
fn every_test_file_is_in_a_program() {
    let mut found = 0;
    for package in crates().into_iter().chain([root().to_owned()]) {
        let (manifest, tests) = (read(&package.join("Cargo.toml")), package.join("tests"));
        if !manifest.contains("autotests = false") {
            continue;
        }
        let programs = manifest.split("[[test]]\nname = \"").skip(1);
        let programs: Vec<_> = programs.map(|rest| rest.split('"').next().unwrap()).collect();
        let roots = programs.iter().map(|name| tests.join(name).with_extension("rs"));
        let roots: String = roots.filter(|path| path.exists()).map(|path| read(&path)).collect();
        for path in fs::read_dir(&tests).unwrap().map(|entry| entry.unwrap().path()) {
            let is_file = path.extension().is_some_and(|extension| extension == "rs");
            if is_file || path.join("mod.rs").exists() || path.join("main.rs").exists() {
                found += 1;
                let name = path.file_stem().unwrap().to_str().unwrap();
                let runs = programs.contains(&name) || roots.contains(&format!("mod {name};"));
                assert!(runs, "{} is in no test program", path.display());
            }
        }
    }
    assert!(found > 50, "only {found} files were found");
}
