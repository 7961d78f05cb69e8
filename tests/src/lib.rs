//! The harness that the integration tests share.
#![expect(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_panics_doc,
    reason = "it fails a test by panicking, and is not published"
)]

pub mod event_loop;
pub mod fake;
pub mod history;
pub mod live;
pub mod loopback;
pub mod process;
pub mod random;
pub mod runtime;
pub mod seeds;
pub mod sleeper;
pub mod stalled;
pub mod testbed;
pub mod thorough;
pub mod victim;
pub mod warnings;
pub mod watched;

use std::path::Path;

/// Returns the root of the repository.
pub fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("this package is a subdirectory")
}
