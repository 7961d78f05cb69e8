//! The samples of the README and the guide, on fakes and a paused clock.
//!
//! Each is a copy that `from_page!` compares with its page. The copy lacks comments and
//! `#[tokio::main]`, and has `on_fake` wherever the page would use a default address.

/// Collects a sample's output for [`harness::Program`].
macro_rules! println {
    ($($arguments:tt)*) => { crate::samples::harness::print(format!($($arguments)*)) };
}

macro_rules! eprintln {
    ($($arguments:tt)*) => { println!($($arguments)*) };
}

mod confd;
mod elections;
mod harness;
mod migration;
mod quorum;

#[test]
fn every_sample_of_these_pages_is_tested() {
    let tests = [include_str!("confd.rs"), include_str!("elections.rs"), include_str!("quorum.rs")]
        .concat();
    for page in [
        "README.md",
        "crates/confd-ha/README.md",
        "crates/votequorum/README.md",
        "docs/library/confd.md",
        "docs/library/elections.md",
        "docs/library/getting-started.md",
        "docs/library/quorum.md",
    ] {
        let text = std::fs::read_to_string(quorate_tests::root().join(page)).unwrap();
        let copies = tests.lines().filter(|line| line.contains("from_page!"));
        let tested = copies.filter(|line| line.contains(&format!("{page:?}"))).count();
        assert_eq!(text.matches("```rust").count(), tested, "{page}");
    }
}

/// The page quotes the handler in an `rs` block, since it is no program by itself.
#[test]
fn handler_in_getting_started_is_that_of_the_example() {
    let page = include_str!("../../../docs/library/getting-started.md");
    let (_, block) = page.split_once("```rs\n").unwrap();
    let (handler, _) = block.split_once("```").unwrap();
    assert!(include_str!("../../../examples/health/main.rs").contains(handler), "{handler}");
}
