# Checks that take too long for every change.
name: Scheduled
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    container:
      image: rust:1-bookworm
      options: --privileged --shm-size=1g
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: every Pacemaker scenario
            command: lab/pacemaker/run --trials 1
          - name: thread sanitizer
            command: rustup toolchain install nightly --profile minimal --component rust-src && .ci/tsan
    steps:
      - uses: actions/checkout@v4
      - run: ${{ matrix.command }}
