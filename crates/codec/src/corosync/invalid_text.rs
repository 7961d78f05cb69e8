/// The error returned when text cannot be parsed as the requested type.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("expected {expected}")]
pub struct InvalidText {
    expected: &'static str,
}

impl InvalidText {
    pub(crate) const fn new(expected: &'static str) -> Self {
        Self { expected }
    }

    /// Returns a description of the expected format.
    pub fn expected(&self) -> &'static str {
        self.expected
    }
}
