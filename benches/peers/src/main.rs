//! Measures quorate's clients against others on the same daemons, in alternating runs:
//! `peers [--rounds N] [--connections N] [--max-msg-size BYTES] [--only TEXT | --update FILE]`.
//!
//! Prints tables. `--update` also puts their summary between the markers of a file, unless the machine
//! is busy before or during any workload. `--only` selects the workloads whose title contains the text;
//! `--only instructions` selects the instruction counts. `--max-msg-size` replaces our default in the
//! sustained events of votequorum and cmap. The summary and every sample go to `results.json`,
//! beside the programs.

mod bench;
mod contender;
mod costs;
mod host;
mod load;
mod row;
mod setting;
mod spread;
mod summary;
mod wake_up;
mod workloads;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use serde_json::json;

use crate::bench::{Bench, Results};
use crate::contender::Programs;

/// Any error ends the program.
pub(crate) type Outcome<T> = Result<T, Box<dyn std::error::Error>>;

pub(crate) const TRANSPORTS: [&str; 2] = ["shm", "socket"];

fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("peers: {error}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Outcome<()> {
    let mut rounds = 5;
    let mut connections = 1000;
    let mut max_msg_size = None;
    let mut only = None;
    let mut update = None;
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        let value = arguments.next().ok_or(USAGE)?;
        match argument.as_str() {
            "--rounds" => rounds = value.parse()?,
            "--connections" => connections = value.parse()?,
            "--max-msg-size" => max_msg_size = Some(value.parse()?),
            "--only" => only = Some(value),
            "--update" => update = Some(PathBuf::from(value)),
            _ => return Err(USAGE.into()),
        }
    }
    if rounds == 0 || (update.is_some() && (only.is_some() || max_msg_size.is_some())) {
        return Err(USAGE.into());
    }
    let busy_cores = if let Some(file) = &update {
        // Fails now, not after the measurement.
        around_markers(file)?;
        load::wait_until_idle()?
    } else {
        load::busy_cores()?
    };
    let programs = Programs::find()?;
    let setting = setting::describe(rounds, busy_cores, wake_up::measure()?);
    eprintln!("{setting}");
    let mut bench = Bench::new(&programs, rounds, only.clone().unwrap_or_default());
    let completed = match only.as_deref() {
        Some(INSTRUCTIONS) => Ok(()),
        _ => workloads::all(&mut bench, connections, max_msg_size),
    };
    let counted = update.is_none() && only.as_deref().is_none_or(|only| only == INSTRUCTIONS);
    let costs = if counted && completed.is_ok() { costs::all(&programs)? } else { Vec::new() };
    let Results { rows, summary, spread, samples, disturbed } = bench.finish();
    if completed.is_ok() && rows.is_empty() && costs.is_empty() {
        return Err("--only matches no workload".into());
    }
    let tables = format!("{setting}{}{}", row::tables(&rows, &spread), costs::table(&costs));
    println!("{tables}");
    let summary = format!("{setting}{}", summary.tables(&spread));
    let results = json!({
        "setting": setting,
        "summary": summary,
        "costs": costs.iter().map(costs::Cost::json).collect::<Vec<_>>(),
        "samples": samples,
    });
    let path = programs.dir().join("results.json");
    fs::write(&path, format!("{results:#}\n"))?;
    eprintln!("all samples: {}", path.display());
    // A failure is reported last, so that the rows measured so far are still printed.
    completed?;
    let Some(file) = update else { return Ok(()) };
    if !disturbed.is_empty() {
        let workloads = disturbed.join("; ");
        return Err(format!(
            "the file is unchanged, because other processes were busy: {workloads}"
        )
        .into());
    }
    put_between_markers(&file, &summary)
}

/// Selects the counts, which unlike times are the same on a busy machine.
const INSTRUCTIONS: &str = "instructions";

const USAGE: &str = "usage: peers [--rounds N] [--connections N] [--max-msg-size BYTES] [--only TEXT | --update FILE]";

const BEGIN: &str = "<!-- printed by benches/peers/run: begin -->\n";
const END: &str = "<!-- printed by benches/peers/run: end -->";

/// Replaces what the last run has put into a file.
fn put_between_markers(file: &Path, tables: &str) -> Outcome<()> {
    let (before, after) = around_markers(file)?;
    Ok(fs::write(file, format!("{before}{BEGIN}\n{}\n\n{END}{after}", tables.trim()))?)
}

/// Returns the text of a file before its first marker, and after its second.
fn around_markers(file: &Path) -> Outcome<(String, String)> {
    let name = file.display();
    let text = fs::read_to_string(file).map_err(|error| format!("cannot read {name}: {error}"))?;
    let missing = |marker: &str| format!("{name} lacks the line {}", marker.trim_end());
    let (before, rest) = text.split_once(BEGIN).ok_or_else(|| missing(BEGIN))?;
    let (_, after) = rest.split_once(END).ok_or_else(|| missing(END))?;
    Ok((before.into(), after.into()))
}
