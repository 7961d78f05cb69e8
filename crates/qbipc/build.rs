//! Sets `cfg(in_workspace)`, for unit tests that need unpublished crates or the repository's files.
//!
//! Packages omit this script, so their other unit tests compile.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-cfg=in_workspace");
}
