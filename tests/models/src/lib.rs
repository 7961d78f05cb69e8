//! Models and properties of quorate's codecs, sans-IO sessions and rings. libFuzzer runs them from
//! `fuzz/`, and tests replay its findings.
//!
//! They use only exported items, and panic when a property is violated.

#![forbid(unsafe_code)]
#![expect(
    clippy::exhaustive_enums,
    clippy::exhaustive_structs,
    reason = "the crate is not published"
)]

pub mod conf;
pub mod confd;
pub mod cpg;
mod expect;
mod input;
pub mod qb;
pub mod services;
mod target;
pub mod views;
pub mod votequorum;

pub use input::Input;
pub use target::{Allocated, Memory, Target};

/// Everything that is fuzzed.
pub const TARGETS: &[Target] = &[
    qb::SETUP,
    qb::RING,
    qb::SESSION,
    votequorum::REQUESTS,
    votequorum::RESPONSES,
    votequorum::NOTIFICATIONS,
    votequorum::STATE,
    services::QUORUM,
    services::CMAP,
    services::CFG,
    conf::FILE,
    cpg::MESSAGES,
    cpg::ASSEMBLER,
    cpg::SESSION,
    views::FRAMES,
    confd::TERMS,
    confd::NODE_IDS,
    confd::READ_ONLY,
    confd::FRAMES,
    confd::MESSAGES,
    confd::HANDSHAKE,
    confd::HA_SESSION,
    confd::EVENT_SESSION,
];
