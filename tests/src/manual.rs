//! Ties the code of a test to the manual.

/// Compiles code from one or more pages, and tests that each still has exactly that code.
#[macro_export]
macro_rules! from_page {
    ($($page:literal)+, $($code:tt)*) => {
        $($code)*

        #[test]
        fn code_matches_the_manual() {
            for page in [$($page),+] {
                $crate::manual::assert_on_page(page, stringify!($($code)*));
            }
        }
    };
}

/// Asserts that `code` is a whole block of a page, or a whole example file.
pub fn assert_on_page(page: &str, code: &str) {
    let without_layout = |code: &str| -> String {
        let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
        lines.flat_map(str::split_whitespace).collect()
    };
    let text = without_layout(&std::fs::read_to_string(crate::root().join(page)).unwrap());
    let text = text.replace("```rust,no_run", "```rust").replace("#[tokio::main]", "");
    let tested = without_layout(code).replace(".on_fake()", "").replace("_on_fake", "");
    let is_there = text == tested || text.contains(&format!("```rust{tested}```"));
    assert!(is_there, "{page} no longer has:\n{code}");
}
