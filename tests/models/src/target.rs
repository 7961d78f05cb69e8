/// A fuzz target.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// Its name: that of its binary in `fuzz/fuzz_targets` and of its directory in `fuzz/corpus`.
    pub name: &'static str,
    /// Panics if the input violates an invariant.
    pub check: fn(&[u8]),
    /// Decodes the input as a peer's bytes, and drops the result. A session model runs in full
    /// here, since that needs no more memory.
    pub decode: fn(&[u8]),
    /// The memory limit of `decode`.
    pub memory: Memory,
}

/// A limit on peak memory.
#[derive(Clone, Copy, Debug)]
pub struct Memory {
    /// Bytes for each byte of the input.
    pub per_byte: u64,
    /// Bytes regardless of the input.
    pub beside: u64,
}

/// Measured memory use.
#[derive(Clone, Copy, Debug)]
pub struct Allocated {
    /// The peak, in bytes.
    pub most: u64,
    /// The bytes that were not freed.
    pub left: i64,
}

impl Target {
    /// Runs all checks on `bytes`. `measure` runs a closure, and returns what it allocated.
    ///
    /// # Panics
    ///
    /// If something does not hold.
    pub fn run(&self, bytes: &[u8], measure: impl FnOnce(&mut dyn FnMut()) -> Allocated) {
        let allocated = measure(&mut || (self.decode)(bytes));
        let Memory { per_byte, beside } = self.memory;
        let len = u64::try_from(bytes.len()).unwrap_or(u64::MAX);
        let allowed = per_byte.saturating_mul(len).saturating_add(beside);
        let most = allocated.most;
        assert!(most <= allowed, "{len} bytes took {most} of memory where {allowed} are allowed");
        assert_eq!(allocated.left, 0, "memory was not given back");
        (self.check)(bytes);
    }
}
