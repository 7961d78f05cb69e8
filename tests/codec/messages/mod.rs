//! Every message of every service: round trip, length, offsets of fields, every truncation, trailing bytes.

mod cfg;
mod cmap;
mod cpg;
mod held;
mod quorum;
mod sample;
mod votequorum;
