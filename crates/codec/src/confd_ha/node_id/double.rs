use std::fmt;

/// A finite float.
#[derive(Clone, Copy)]
pub struct Double(f64);

/// The error returned for an infinite or NaN value, which cannot be encoded.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("a node id of type double has to be a finite number")]
pub struct NotFinite;

impl Double {
    /// Creates a `Double`.
    ///
    /// # Errors
    ///
    /// Returns [`NotFinite`] if the number is infinite or NaN.
    pub fn new(value: f64) -> Result<Self, NotFinite> {
        if value.is_finite() { Ok(Self(value)) } else { Err(NotFinite) }
    }

    /// Returns the number.
    pub fn get(self) -> f64 {
        self.0
    }
}

/// Compares bit patterns, so 0.0 and -0.0 are different ids.
impl PartialEq for Double {
    fn eq(&self, other: &Self) -> bool {
        self.0.to_bits() == other.0.to_bits()
    }
}

impl Eq for Double {}

impl std::hash::Hash for Double {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.0.to_bits().hash(state);
    }
}

impl fmt::Debug for Double {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Display for Double {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}
