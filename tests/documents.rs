//! Documents are true where a program can tell: links lead somewhere, every page is in the book, every
//! example is compiled, and what is quoted exists.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn read(path: impl AsRef<Path>) -> String {
    let path = root().join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// All files below a directory whose names end so, as paths from the root.
fn files(directory: &str, ending: &str) -> Vec<PathBuf> {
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
    let top =
        ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "packaging/README.md"];
    let github = files(".github", ".md");
    top.map(PathBuf::from).into_iter().chain(github).chain(files("docs", ".md")).collect()
}

/// The lines of a page that are not code.
fn prose(page: &str) -> impl Iterator<Item = &str> {
    let mut is_code = false;
    page.lines().filter(move |line| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

/// The targets of `[text](target)` and of `[text]: target`.
fn links(page: &str) -> impl Iterator<Item = &str> {
    prose(page).flat_map(|line| {
        let inline = line.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
        let defined = line.strip_prefix('[').and_then(|line| Some(line.split_once("]: ")?.1));
        inline.chain(defined)
    })
}

/// The anchors of a page's headings, as GitHub and mdBook make them.
fn anchors(page: &str) -> BTreeSet<String> {
    let headings = prose(page).filter(|line| line.starts_with('#'));
    let anchor = |heading: &str| {
        let text = heading.trim_start_matches('#').trim().to_lowercase();
        let keeps = |c: &char| c.is_alphanumeric() || " -_".contains(*c);
        text.chars().filter(keeps).map(|c| if c == ' ' { '-' } else { c }).collect()
    };
    headings.map(anchor).collect()
}

/// What is wrong with a link of a page, if anything is. Addresses of others are not looked at.
fn problem(page: &Path, link: &str) -> Option<&'static str> {
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    if path.contains("://") {
        return None;
    }
    let target = if path.is_empty() { page.to_owned() } else { page.parent()?.join(path) };
    let Ok(target) = root().join(target).canonicalize() else { return Some("leads nowhere") };
    let book = root().join("docs").canonicalize().unwrap();
    if page.starts_with("docs") && !target.starts_with(book) {
        return Some("is not in the book: name the file in backticks");
    }
    let has_anchor = || anchors(&read(target)).contains(anchor);
    let is_page = path.is_empty() || path.ends_with(".md");
    (is_page && !anchor.is_empty() && !has_anchor())
        .then_some("has an anchor that no heading makes")
}

#[test]
fn links_lead_somewhere() {
    let (mut found, mut wrong) = (0, Vec::new());
    for page in pages() {
        for link in links(&read(&page)) {
            found += 1;
            let problem = problem(&page, link);
            wrong.extend(problem.map(|problem| format!("{}: {link} {problem}", page.display())));
        }
    }
    assert!(found > 100, "only {found} links were found");
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn links_that_lead_nowhere_are_found() {
    let problem = |link: &str| problem(Path::new("docs/wire/cfg.md"), link);
    for fine in ["#shutdown", "../README.md", "cmap.md#semantics", "https://example.org/nothing"] {
        assert_eq!(problem(fine), None, "{fine}");
    }
    for wrong in ["#nothing", "nothing.md", "../../SECURITY.md", "../README.md#nothing"] {
        assert!(problem(wrong).is_some(), "{wrong}");
    }
}

#[test]
fn every_page_is_in_the_book() {
    let summary = read("docs/SUMMARY.md");
    let listed: Vec<_> = links(&summary).map(|link| Path::new("docs").join(link)).collect();
    let pages = files("docs", ".md").into_iter().filter(|page| !page.ends_with("SUMMARY.md"));
    let missing: Vec<_> = pages.filter(|page| !listed.contains(page)).collect();
    assert!(missing.is_empty(), "not in docs/SUMMARY.md: {missing:?}");
}

/// The page about the architecture names files to start reading with, each below its crate.
#[test]
fn files_to_start_with_exist() {
    let page = read("docs/architecture.md");
    let mut found = 0;
    for row in page.lines().filter(|line| line.starts_with('|') && line.contains("(`crates/")) {
        let code: Vec<_> = row.split('`').skip(1).step_by(2).collect();
        let package = code.iter().find(|code| code.starts_with("crates/")).unwrap();
        for file in code.iter().filter(|code| code.starts_with("src/")) {
            found += 1;
            assert!(root().join(package).join(file).exists(), "there is no {package}/{file}");
        }
    }
    assert!(found > 10, "only {found} files were found");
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

/// The headings of the page about errors are parts of their texts, so that a search finds them.
#[test]
fn errors_are_quoted_as_they_are() {
    let page = read("docs/guide/troubleshooting.md");
    // Without tests and comments. Strings that go on in the next line are one.
    let code = |path: PathBuf| {
        let source = read(path);
        let lines = source.split("\nmod tests {").next().unwrap().lines().map(str::trim_start);
        lines
            .filter(|line| !line.starts_with("//"))
            .collect::<Vec<_>>()
            .join("\n")
            .replace("\\\n", "")
    };
    let is_product = |path: &PathBuf| !path.with_extension("").iter().any(|part| part == "tests");
    let mut sources: Vec<_> =
        files("crates", ".rs").into_iter().filter(is_product).map(code).collect();
    // Texts of the system and of tokio.
    sources.push(std::io::Error::from(rustix::io::Errno::ACCESS).to_string());
    sources.push(tokio::runtime::Handle::try_current().unwrap_err().to_string());
    let quoted = prose(&page).filter_map(|line| line.strip_prefix("### `")?.strip_suffix('`'));
    let quoted: Vec<_> = quoted.collect();
    assert!(quoted.len() > 10, "{quoted:?}");
    for text in quoted {
        // An error and its cause are joined by a colon.
        for part in text.split(": ") {
            let is_there = !part.is_empty() && sources.iter().any(|source| source.contains(part));
            assert!(is_there, "no error says {part:?} of {text:?}");
        }
    }
}

/// Times in the README are those of the last measurement.
#[test]
fn the_readme_quotes_the_benchmarks() {
    let (readme, benchmarks) = (read("README.md"), read("docs/benchmarks.md"));
    let quoted: Vec<_> = readme.lines().filter(|line| line.contains(" µs |")).collect();
    assert!(quoted.len() > 3, "only {} rows were found", quoted.len());
    for row in quoted {
        let is_measured = benchmarks.lines().any(|measured| measured.starts_with(row));
        assert!(is_measured, "not in docs/benchmarks.md: {row}");
    }
}

/// The workflow of GitHub has a job for each step of .ci/run.
#[test]
fn the_workflow_runs_every_step() {
    let script = read(".ci/run");
    let steps =
        script.lines().find_map(|line| line.strip_prefix("all=(")?.strip_suffix(')')).unwrap();
    let workflow = read(".github/workflows/ci.yml");
    let (_, matrix) = workflow.split_once(" step:\n").unwrap();
    let jobs: Vec<_> = matrix.lines().map_while(|line| line.trim().strip_prefix("- ")).collect();
    assert_eq!(jobs, steps.split(' ').collect::<Vec<_>>());
}
