//! Everything the fuzzers have learnt, without a fuzzer: each input of their corpora, and each that
//! has once made something crash.

#[path = "../../fuzz/src/seeds/mod.rs"]
mod seeds;

use std::collections::BTreeSet;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};

use quorate_models::{Allocated, TARGETS, Target};

fn targets() -> impl Iterator<Item = &'static Target> {
    TARGETS.iter()
}

fn directory(name: &str) -> PathBuf {
    quorate_tests::root().join("fuzz").join(name)
}

/// What is in a directory, by name.
fn list(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).unwrap_or_else(|error| panic!("{directory:?}: {error}"));
    let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

fn names(directory: &Path) -> BTreeSet<String> {
    let name = |path: PathBuf| path.file_stem().unwrap().to_string_lossy().into_owned();
    list(directory).into_iter().map(name).collect()
}

fn run(target: &Target, bytes: &[u8]) {
    target.run(bytes, |run| {
        // A panic that unwinds through `measure` leaves it open, and many of those abort the process.
        let mut outcome = Ok(());
        let info = allocation_counter::measure(|| outcome = catch_unwind(AssertUnwindSafe(run)));
        if let Err(panic) = outcome {
            resume_unwind(panic);
        }
        Allocated { most: info.bytes_max, left: info.bytes_current }
    });
}

/// Runs the inputs of every target, and returns how many there are.
fn replay(inputs: &seeds::Corpus) -> usize {
    let (mut count, mut failed) = (0, Vec::new());
    for target in targets() {
        for (name, bytes) in inputs.get(target.name).into_iter().flatten() {
            count += 1;
            if catch_unwind(AssertUnwindSafe(|| run(target, bytes))).is_err() {
                failed.push(format!("{}/{name}", target.name));
            }
        }
    }
    assert!(failed.is_empty(), "see above for what is wrong with {failed:#?}");
    count
}

#[test]
fn every_input_of_the_corpora() {
    let count = replay(&seeds::corpus(&directory("packed")).unwrap());
    println!("{count} inputs");
    assert!(count > 3000);
}

#[test]
fn every_crash_of_the_past() {
    let read = |file: PathBuf| {
        (file.file_name().unwrap().to_string_lossy().into_owned(), fs::read(&file).unwrap())
    };
    let crashes = targets()
        .map(|target| (target.name, directory("crashes").join(target.name)))
        .filter(|(_, directory)| directory.exists())
        .map(|(target, directory)| (target, list(&directory).into_iter().map(read).collect()));
    assert!(replay(&crashes.collect()) > 0, "there were some");
}

/// A target that is not replayed here, or not fuzzed, would not be missed.
#[test]
fn every_target_is_fuzzed_and_replayed() {
    let known: BTreeSet<_> = targets().map(|target| target.name.to_owned()).collect();
    assert_eq!(known.len(), targets().count(), "two targets have the same name");
    assert_eq!(names(&directory("fuzz_targets")), known);
    assert_eq!(names(&directory("packed")), known);
    assert!(names(&directory("crashes")).is_subset(&known));
    let corpus = seeds::corpus(&directory("packed")).unwrap();
    for name in &known {
        assert!(
            corpus.get(name.as_str()).is_some_and(|inputs| !inputs.is_empty()),
            "{name} has no inputs"
        );
    }
}

/// The limits on memory can be exceeded: they are not beyond everything.
#[test]
fn memory_is_limited() {
    let target = targets().find(|target| target.name == "votequorum_requests").unwrap();
    let greedy = Target { decode: |bytes| drop(vec![0_u8; 100 * bytes.len()]), ..*target };
    catch_unwind(|| run(&greedy, &[0; 100])).expect_err("a hundred bytes for each");
    let leaky = Target { decode: |bytes| bytes.to_vec().leak().fill(0), ..*target };
    catch_unwind(|| run(&leaky, &[0; 100])).expect_err("memory that is not given back");
    run(target, &[0; 100]);
}
