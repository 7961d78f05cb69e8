//! A key-value store with compare-and-set, and a check that its calls are linearizable.

use std::collections::BTreeMap;
use std::error::Error;

use bytes::{Buf, BufMut};
use corosync_cpg::view::{StateMachine, SubmitError};

/// The store. It also lists the commands that it has applied, as the order to check calls against.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Store {
    values: [u64; 2],
    /// The value that each command writes, which is unique.
    pub log: Vec<u64>,
}

/// What a client asks for. Each `value` is used once.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "the fields' names say it")]
pub enum Operation {
    /// Reads a key.
    Get { key: u8 },
    /// Sets a key, if it has the `expected` value or none is expected.
    Set { key: u8, expected: Option<u64>, value: u64 },
}

/// The value of the key before the call, and how many commands preceded the call.
pub type Outcome = Result<(u64, usize), SubmitError>;

/// A call, with times of a clock that all clients share.
#[derive(Clone, Debug)]
pub struct Call {
    /// What was asked.
    pub operation: Operation,
    /// When it was invoked.
    pub invoked: u64,
    /// When it returned, and its outcome. `None` if its process died first.
    pub returned: Option<(u64, Outcome)>,
}

/// All calls of a run.
#[derive(Debug, Default)]
pub struct History {
    /// In the order of their invocation.
    pub calls: Vec<Call>,
    clock: u64,
    /// The last value that a client has seen of each key.
    seen: [u64; 2],
}

impl Operation {
    /// Returns the command, unless this is a read.
    pub fn command(self) -> Option<Vec<u8>> {
        let Self::Set { key, expected, value } = self else { return None };
        let mut command = vec![key];
        command.put_u64(value);
        command.extend(expected.into_iter().flat_map(u64::to_be_bytes));
        Some(command)
    }

    /// Returns the key.
    pub fn key(self) -> u8 {
        let (Self::Get { key } | Self::Set { key, .. }) = self;
        key
    }
}

impl Store {
    /// Returns the value of a key, and the number of commands so far.
    pub fn get(&self, key: u8) -> (u64, usize) {
        (self.values[usize::from(key)], self.log.len())
    }
}

impl StateMachine for Store {
    type Output = (u64, usize);

    fn apply(&mut self, mut command: &[u8]) -> Self::Output {
        let (key, value) = (command.get_u8(), command.get_u64());
        let before = self.get(key);
        if command.try_get_u64().ok().is_none_or(|expected| expected == before.0) {
            self.values[usize::from(key)] = value;
        }
        self.log.push(value);
        before
    }

    fn snapshot(&self) -> Vec<u8> {
        self.values.iter().chain(&self.log).flat_map(|word| word.to_be_bytes()).collect()
    }

    fn restore(&mut self, mut snapshot: &[u8]) -> Result<(), Box<dyn Error + Send + Sync>> {
        self.values = [snapshot.try_get_u64()?, snapshot.try_get_u64()?];
        self.log = std::iter::from_fn(|| snapshot.try_get_u64().ok()).collect();
        Ok(())
    }
}

impl History {
    /// Records the start of a random call, and returns its number.
    pub fn invoke(&mut self, random: &mut fastrand::Rng) -> (usize, Operation) {
        let (key, value) = (random.u8(..2), self.calls.len() as u64 + 1);
        let operation = match random.u8(..3) {
            0 => Operation::Get { key },
            1 => Operation::Set { key, expected: None, value },
            _ => Operation::Set { key, expected: Some(self.seen[usize::from(key)]), value },
        };
        self.clock += 1;
        self.calls.push(Call { operation, invoked: self.clock, returned: None });
        (self.calls.len() - 1, operation)
    }

    /// Records the end of a call.
    pub fn complete(&mut self, call: usize, outcome: Outcome) {
        let call = &mut self.calls[call];
        if let Ok((value, _)) = outcome {
            self.seen[usize::from(call.operation.key())] = value;
        }
        self.clock += 1;
        call.returned = Some((self.clock, outcome));
    }

    /// Checks that the order of commands in `last`, the final state, explains every result and respects
    /// real time.
    ///
    /// # Errors
    ///
    /// With the first call that it does not explain.
    pub fn check(&self, last: &Store) -> Result<(), String> {
        let (mut store, mut states, mut positions) =
            (Store::default(), Vec::new(), BTreeMap::new());
        for (position, value) in last.log.iter().enumerate() {
            let call = usize::try_from(*value - 1).ok().and_then(|call| self.calls.get(call));
            let command = call.and_then(|call| call.operation.command());
            states.push(store.values);
            store.apply(&command.ok_or_else(|| format!("nobody wrote {value}"))?);
            if positions.insert(*value, position).is_some() {
                return Err(format!("{value} was written twice"));
            }
        }
        states.push(store.values);
        if store != *last {
            return Err("the final state is not the result of its commands".into());
        }
        // A read at a position precedes the command at that position.
        let mut order = Vec::new();
        for call in &self.calls {
            let (written, is_write) = match call.operation {
                Operation::Get { .. } => (None, false),
                Operation::Set { value, .. } => (positions.get(&value).copied(), true),
            };
            match &call.returned {
                Some((returned, Ok((value, position)))) => {
                    let key = usize::from(call.operation.key());
                    let is_right =
                        states.get(*position).is_some_and(|values| values[key] == *value);
                    if !is_right || (is_write && written != Some(*position)) {
                        return Err(format!("wrong result, or lost: {call:?}"));
                    }
                    order.push(((*position, is_write), call.invoked, *returned));
                }
                Some((_, Err(SubmitError::NotApplied(_)))) if written.is_some() => {
                    return Err(format!("applied after all: {call:?}"));
                }
                _ => order.extend(written.map(|at| ((at, true), call.invoked, u64::MAX))),
            }
        }
        order.sort_unstable();
        let mut invoked = 0;
        for (position, start, end) in order {
            invoked = invoked.max(start);
            if end < invoked {
                return Err(format!(
                    "the call at {position:?} returned before an earlier one began"
                ));
            }
        }
        Ok(())
    }
}
