//! The inputs that fuzzing starts with. `seed-corpora` writes them, and `tests/library/fuzz_replay.rs` runs them.
//!
//! Seeds are generated from the captures. The other inputs are in `fuzz/packed/TARGET.hex`, one a line.
//! A line with a name before its bytes is a written case, which `fuzz/minimise` keeps; fuzzers found the rest.
//! The `operation` modules of `tests/models` say what the bytes mean.

mod conf;
mod confd;
mod confd_content;
mod confd_read_only;
mod confd_sessions;
mod corosync;
mod services;

use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;

use quorate_models::TARGETS;

/// Inputs by target and name.
pub(crate) type Corpus = BTreeMap<&'static str, BTreeMap<String, Vec<u8>>>;

/// Returns the seeds, and the inputs in the directory `packed`. One without a name is `packed-LINE`.
pub(crate) fn corpus(packed: &Path) -> Result<Corpus, Box<dyn Error>> {
    let mut seeds = Seeds::default();
    corosync::add(&mut seeds)?;
    services::add(&mut seeds)?;
    conf::add(&mut seeds);
    confd::add(&mut seeds)?;
    confd_read_only::add(&mut seeds);
    for target in TARGETS.iter().map(|target| target.name) {
        let file = packed.join(target).with_extension("hex");
        let name = file.display();
        let text = std::fs::read_to_string(&file).map_err(|error| format!("{name}: {error}"))?;
        for (number, line) in (1..).zip(text.lines()) {
            let unnamed = format!("packed-{number}");
            let (input, digits) = line.split_once(' ').unwrap_or((&unnamed, line));
            let bytes = hex::decode(digits).map_err(|error| format!("{name}:{number}: {error}"))?;
            seeds.add(target, input, &bytes);
        }
    }
    Ok(seeds.targets)
}

/// Of messages with the same name and length, this many are enough.
const MOST_ALIKE: usize = 3;

#[derive(Debug, Default)]
pub(crate) struct Seeds {
    targets: Corpus,
    alike: BTreeMap<(&'static str, String, usize), usize>,
}

impl Seeds {
    /// Adds an input with a name of its own.
    pub(crate) fn add(&mut self, target: &'static str, name: &str, bytes: &[u8]) {
        let name = file_name(name);
        let before = self.targets.entry(target).or_default().insert(name.clone(), bytes.to_vec());
        assert!(before.is_none(), "{target} has two inputs {name}");
    }

    /// Adds a captured message, unless there are enough like it; a number makes its name its own.
    pub(crate) fn add_message(&mut self, target: &'static str, name: &str, bytes: &[u8]) {
        let of_target = self.targets.entry(target).or_default();
        let alike = self.alike.entry((target, name.to_owned(), bytes.len())).or_default();
        if *alike == MOST_ALIKE || of_target.values().any(|other| other == bytes) {
            return;
        }
        *alike += 1;
        let with_name = |number: &usize| format!("{}-{number}", file_name(name));
        let free =
            (1..).map(|number| with_name(&number)).find(|name| !of_target.contains_key(name));
        of_target.extend(free.map(|name| (name, bytes.to_vec())));
    }
}

/// Lower case, and hyphens in place of what has no place in a file name.
fn file_name(name: &str) -> String {
    let plain = |symbol: char| if symbol.is_ascii_alphanumeric() { symbol } else { '-' };
    name.to_ascii_lowercase().chars().map(plain).collect()
}
