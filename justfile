# The steps of .ci/run by name, as CI runs them. `just` lists them.

_default:
    @just --list

# Everything that has to pass before a change lands
ci:
    .ci/run

# What needs neither root nor corosync
quick:
    .ci/run --quick

# cargo fmt, for all workspaces
format:
    .ci/run format

# Words that are misspelt
spelling:
    .ci/run spelling

# Licences and known vulnerabilities of dependencies
dependencies:
    .ci/run dependencies

# clippy, with warnings denied
lints:
    .ci/run lints

# clippy, with every combination of features
features:
    .ci/run features

# rustdoc, with warnings denied
documentation:
    .ci/run documentation

# docs/ as a book, in target/book
book:
    .ci/run book

# The manual's first programs, in a crate of their own
samples:
    .ci/run samples

# All tests, with a real corosync
tests:
    .ci/run tests

# The README's two commands, as an unprivileged user on a restricted host
stranger:
    .ci/run stranger

# Only the build of `stranger`
stranger-build:
    .ci/run stranger-build

# The packaged conformance script, against the fake ConfD
conformance-script:
    .ci/run conformance-script

# What ocf:quorate:confd says of itself, against the schema of OCF
resource-agent:
    .ci/run resource-agent

# The Debian package, installed in a new system
debian-package:
    .ci/run debian-package

# Each crate with the oldest Rust and dependencies it promises
oldest-versions:
    .ci/run oldest-versions

# cargo publish, without publishing
packages:
    .ci/run packages

# shellcheck
scripts:
    .ci/run scripts

# The signatures of the newest release
quick-api:
    .ci/run quick-api

# Compatibility of the public API with the previous release
api:
    .ci/run api

# The longest tests that need no daemon, with their full counts
long-tests:
    .ci/run long-tests

# Every fuzz target for 15 seconds
fuzzing:
    .ci/run fuzzing

# How much of the code the tests run through
coverage:
    .ci/coverage

# Our clients beside the C libraries: docs/library/performance.md
benchmarks:
    benches/peers/run --update docs/library/performance.md
