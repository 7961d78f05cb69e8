//! Assertions about what a user reads.

use std::fmt::Display;

/// Asserts that a text has all of `said`, and none of `unsaid`.
#[track_caller]
pub fn assert_says(text: &impl Display, said: &[&str], unsaid: &[&str]) {
    let text = text.to_string();
    for part in said {
        assert!(text.contains(part), "no {part:?} in: {text}");
    }
    for part in unsaid {
        assert!(!text.contains(part), "{part:?} in: {text}");
    }
}
