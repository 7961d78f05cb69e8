//! Whether the command `close` has run since the boot, and before the daemon started.
//!
//! With `mode=roles`, nothing else keeps clients from a daemon that a service manager starts at a boot.
//! The record lists the daemons that were already running at the first `close`. Until then, the record
//! holds `null`.

use std::fs::File;
use std::io::Write;

use crate::daemon::{Mark, Marks};
use crate::environment::run_directory;
use crate::error::Error;
use crate::flavour::Flavour;
use crate::process::Process;
use crate::{files, firewall, program};

pub(crate) const RECORD: &str = "first-close";

/// Records the daemons that are running now. Only the first `close` since the boot writes the record.
pub(crate) fn record(marks: &Marks) -> Result<(), Error> {
    if earlier_daemons(marks).is_some() {
        return Ok(());
    }
    let running = [program::daemons(None, Flavour::Confd)?, program::daemons(None, Flavour::Nso)?];
    files::write_json(&marks.beside(RECORD), &running.concat())
}

/// Whether `close` has run, and none of `daemons` was running by then.
pub(crate) fn precedes(marks: &Marks, mut daemons: impl Iterator<Item = Process>) -> bool {
    earlier_daemons(marks).is_some_and(|earlier| !daemons.any(|daemon| earlier.contains(&daemon)))
}

/// The name of a resource for which `close` has run.
pub(crate) fn any_resource() -> Option<String> {
    run_directory("", |_| None).parent()?.read_dir().ok()?.flatten().find_map(|entry| {
        let name = entry.file_name().into_string().ok()?;
        let resource = name.strip_prefix("quorate-")?.strip_suffix(&format!(":{RECORD}"))?;
        files::read_json::<Vec<Process>>(&entry.path()).map(|_| resource.to_owned())
    })
}

/// Writes the record that 0.3.0 did not keep. Call this before closing the node.
///
/// If there is no record, only 0.3.0 can have started the resource or left firewall rules since the boot.
pub(crate) async fn migrate(marks: &Marks, resource: &str) {
    let path = marks.beside(RECORD);
    if path.exists() {
        return;
    }
    let has_run = marks.has(Mark::Active) || firewall::has_table(resource).await;
    let text = if has_run { "[]" } else { "null" };
    // `close` may have written the record meanwhile.
    let _tried_again = File::create_new(path).and_then(|mut file| file.write_all(text.as_bytes()));
}

fn earlier_daemons(marks: &Marks) -> Option<Vec<Process>> {
    files::read_json(&marks.beside(RECORD))
}
