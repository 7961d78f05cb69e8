//! One interface to a released program with a replica, and to today's replica.

use std::process::Stdio;
use std::time::Duration;

use corosync_cpg::view::Replica;
use corosync_cpg::{Event, RingId};
use quorate_fixtures::corosync::engine::ServiceName;
use quorate_tests::host::has_commit;
use quorate_tests::process::Running;
use quorate_tests::testbed::Testbed;
use tokio::task::block_in_place;
use tokio::time::sleep;

use super::{Text, start};
use crate::cpg::released::{PREVIOUS_RELEASE, build};

pub(super) enum Program {
    Old { node: u32, process: Running },
    New { node: u32, replica: Replica<Text> },
}

impl Program {
    /// Builds the program against 0.3.0, and returns its path. Returns `None` if the test is skipped.
    pub(super) fn build_old() -> Option<String> {
        has_commit(PREVIOUS_RELEASE).then(|| build(PREVIOUS_RELEASE, "replica"))
    }

    pub(super) fn old(path: &str, bed: &Testbed, node: u32) -> Self {
        let uid = if bed.is_live() { 0 } else { bed.fake().uid() };
        let mut command = bed.command(node, path);
        command.arg(bed.options(node, ServiceName::Cpg).service_name()).arg(uid.to_string());
        Self::Old { node, process: Running::start(command.stdin(Stdio::piped())) }
    }

    pub(super) async fn new(bed: &Testbed, node: u32) -> Self {
        Self::New { node, replica: start(bed, node, Text::default(), |builder| builder).await }
    }

    pub(super) async fn stop(&mut self) {
        match self {
            Self::Old { process, .. } => _ = process.kill(),
            Self::New { replica, .. } => replica.clone().leave().await,
        }
    }

    /// Submits a command, unless it is empty, and returns the state.
    pub(super) async fn call(&mut self, command: &str) -> Result<String, String> {
        match self {
            Self::Old { process, .. } => {
                process.write_line(command);
                // The new replicas have to keep running for the old one to answer.
                let line = block_in_place(|| process.line()).unwrap();
                line.strip_prefix("ok ").map(Into::into).ok_or_else(|| line.clone())
            }
            Self::New { replica, .. } => {
                if !command.is_empty() {
                    replica.submit(command).await.map_err(|error| error.to_string())?;
                }
                let text = replica.read(|machine| machine.text.clone()).await;
                text.map(|text| String::from_utf8(text).unwrap()).map_err(|error| error.to_string())
            }
        }
    }

    pub(super) async fn read(&mut self) -> String {
        loop {
            match self.call("").await {
                Ok(text) => return text,
                Err(_) => sleep(Duration::from_millis(20)).await,
            }
        }
    }

    pub(super) async fn until_refused(&mut self, reason: &str) {
        while !self.call("").await.is_err_and(|error| error.contains(reason)) {
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Appends `letter` to `state`, exactly once.
    ///
    /// A busy machine can make corosync form a new ring at any moment, which ends the view. Only
    /// then may the command fail, and the next read has to show its outcome.
    async fn append(&mut self, bed: &Testbed, state: &str, letter: char) {
        let (Self::Old { node, .. } | Self::New { node, .. }) = *self;
        let appended = format!("{state}{letter}");
        loop {
            let ring = ring_id(bed, node).await;
            assert_eq!(self.read().await, state);
            let error = match self.call(&letter.to_string()).await {
                Ok(text) => return assert_eq!(text, appended),
                Err(error) => error,
            };
            let text = self.read().await;
            assert_ne!(
                ring_id(bed, node).await,
                ring,
                "the command failed in a stable ring: {error}"
            );
            if text == appended {
                return assert!(error.starts_with("outcome unknown"), "{error}");
            }
        }
    }
}

async fn ring_id(bed: &Testbed, node: u32) -> RingId {
    let (_member, mut events) = bed.join(node, "ring", |builder| builder).await.unwrap();
    loop {
        if let Event::Ring(ring) = events.next().await.unwrap().unwrap() {
            return ring.ring_id;
        }
    }
}

/// Waits until all have the `expected` state, and then lets each append a letter.
pub(super) async fn write_on(bed: &Testbed, programs: &mut [Program], expected: &mut String) {
    for program in programs.iter_mut() {
        assert_eq!(program.read().await, *expected);
    }
    for program in programs {
        let letter = char::from(b'a' + u8::try_from(expected.len() % 26).unwrap());
        program.append(bed, expected, letter).await;
        expected.push(letter);
    }
}
