//! Makes cargo build the binaries that `tests/programs` starts.
//!
//! Cargo builds a package's binaries only for that package's own integration tests. So each package
//! with binaries lists this file as a test named `programs`, which `--test programs` selects too.
