//! Text measured in the cells of a terminal.

use std::fmt::Display;

use anstyle::Style;
use textwrap::{Options, WordSplitter};
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use crate::util::bytes::printable;

/// A row of the screen. Its text has no control characters.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Line {
    text: String,
    pub(crate) style: Style,
}

impl Line {
    pub(crate) fn new(text: impl Display, style: Style) -> Self {
        Self { text: printable(text), style }
    }

    /// The text, with `~` in place of what exceeds `width`.
    pub(crate) fn clipped(&self, width: usize) -> String {
        if self.text.width() <= width {
            return self.text.clone();
        }
        fitting(self.text.chars(), width.saturating_sub(1)).chain(['~']).collect()
    }

    /// Breaks the line between words.
    pub(crate) fn wrapped(&self, width: usize) -> Vec<Self> {
        let options = Options::new(width).break_words(false);
        let lines = textwrap::wrap(&self.text, options.word_splitter(WordSplitter::NoHyphenation));
        lines.into_iter().map(|text| Self { text: text.into(), style: self.style }).collect()
    }
}

/// Shortens a text in the middle, because names and addresses tend to differ at their ends.
pub(crate) fn elided(text: &str, width: usize) -> String {
    if text.width() <= width {
        return text.into();
    }
    let start = fitting(text.chars(), width.saturating_sub(1) / 2);
    let end: Vec<_> = fitting(text.chars().rev(), width / 2).collect();
    start.chain(['~']).chain(end.into_iter().rev()).collect()
}

fn fitting(chars: impl Iterator<Item = char>, width: usize) -> impl Iterator<Item = char> {
    chars.scan(width, |left, char| {
        *left = left.checked_sub(char.width().unwrap_or(0))?;
        Some(char)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_measured_in_cells() {
        let line = Line::new("東京 node\x1b[2J", Style::new());
        assert_eq!(
            [16, 15, 4].map(|width| line.clipped(width)),
            [r"東京 node\x1b[2J", r"東京 node\x1b[~", "東~"]
        );
        assert_eq!([16, 15].map(|width| line.wrapped(width).len()), [1, 2]);
        assert_eq!(elided("2001:db8:0:1::17", 10), "2001~1::17");
        assert_eq!(elided("東京東京東京1", 8), "東~京1");
    }
}
