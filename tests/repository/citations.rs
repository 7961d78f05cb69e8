//! The tests and files that pages cite exist.

use std::path::{Path, PathBuf};

use quorate_tests::root;

use crate::documents::{files, pages, read};

/// Returns each page with each of its code spans and lines of code blocks.
fn code() -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    // The changelog also describes earlier releases.
    for page in pages().into_iter().filter(|page| !page.ends_with("CHANGELOG.md")) {
        for (index, part) in read(&page).split("```").enumerate() {
            let code: Vec<&str> = match index % 2 {
                0 => part.split('`').skip(1).step_by(2).collect(),
                _ => part.lines().collect(),
            };
            found.extend(code.into_iter().map(|code| (page.clone(), code.to_owned())));
        }
    }
    found
}

#[test]
fn cited_files_and_their_tests_exist() {
    let mut tests = 0;
    for (page, code) in code() {
        let (path, test) =
            code.split_once("::").map_or((&*code, None), |(path, test)| (path, Some(test)));
        let is_ours =
            ["benches/", "crates/", "lab/", "tests/"].iter().any(|top| path.starts_with(top));
        // A space begins the arguments of a script, and capitals are a placeholder.
        let path = path.split(' ').next().unwrap();
        if !is_ours || path.contains(|character: char| character.is_uppercase() || character == '*')
        {
            continue;
        }
        assert!(root().join(path).exists(), "{} cites {path}", page.display());
        if let Some(test) = test {
            assert!(read(path).contains(&format!("fn {test}(")), "{} cites {code}", page.display());
            tests += 1;
        }
    }
    assert!(tests >= 5, "only {tests} citations of tests were found");
}

/// Returns the source files of the test program with this name.
fn sources(program: &str) -> Vec<PathBuf> {
    let program = program
        .strip_suffix("_loom")
        .map_or_else(|| program.to_owned(), |model| format!("loom/{model}"));
    let found = ["tests", "crates/cli/tests", "crates/fixtures/tests", "lab"].map(|directory| {
        let program = Path::new(directory).join(&program);
        let mut files = files(directory, ".rs");
        files.retain(|file| file.starts_with(&program) || file.with_extension("") == program);
        files
    });
    found.concat()
}

/// Returns whether each part of `filter` is in the name of a file or of a function.
fn selects_a_test(sources: &[PathBuf], filter: &str) -> bool {
    filter.split("::").all(|part| {
        sources.iter().any(|file| {
            let is_function = |line: &str| line.contains("fn ") && line.contains(part);
            file.to_string_lossy().contains(part) || read(file).lines().any(is_function)
        })
    })
}

/// `cargo test` passes if a filter selects nothing.
#[test]
fn cited_commands_select_a_test() {
    let mut commands = 0;
    for (page, code) in code() {
        for selection in code.split("--test ").skip(1) {
            let mut words = selection.split_whitespace();
            let program = words.next().unwrap_or_default();
            if !program.starts_with(|character: char| character.is_ascii_lowercase()) {
                continue;
            }
            let filter = words.next().filter(|word| word.starts_with(char::is_lowercase));
            let is_found = selects_a_test(&sources(program), filter.unwrap_or_default());
            assert!(is_found, "{} cites {code}", page.display());
            commands += 1;
        }
    }
    assert!(commands >= 20, "only {commands} commands were found");
}

#[test]
fn filter_without_a_test_is_noticed() {
    assert!(selects_a_test(&sources("repository"), "citations::filter_without"));
    assert!(!selects_a_test(&sources("repository"), "citations::renamed"));
    assert!(!selects_a_test(&sources("renamed"), ""));
}
