//! The integration tests of the codec and of libqb IPC, without the dependencies of `quorate-tests`.

extern crate self as quorate_tests;

#[path = "../../tests/library/codec/mod.rs"]
mod codec;
#[path = "../../tests/library/server/mod.rs"]
mod server;

/// What those tests use of the harness.
mod runtime {
    pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.expect("a runtime can be built").block_on(future)
    }
}
