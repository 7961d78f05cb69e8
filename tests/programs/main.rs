//! Tests that start processes: the command, the binaries of the fixtures, and programs on libqb.

mod command;
mod examples;
mod fakes;
mod libqb;
