//! The tests that cargo-mutants runs for the engine, beside the unit tests of `qbipc` and the codec.
//! Their own program takes much longer to build.

#[path = "../../tests/codec"]
mod codec {
    mod cpg_session;
    mod session;
    mod session_allocations;
    mod session_model;
}
