//! `quorate man`: the manual.

use std::fs::create_dir_all;
use std::path::PathBuf;

use quorate_codec::qb::CsError;

use crate::failure::{Exit, Failure};

/// Writes the manual into a directory, a page for each subcommand.
///
/// To read them: quorate man /usr/local/share/man/man1, then man quorate-status
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The directory, which is created if it does not exist.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

pub(crate) fn run(args: &Args, command: clap::Command) -> Result<(), Failure> {
    let directory = &args.directory;
    create_dir_all(directory).and_then(|()| clap_mangen::generate_to(command, directory)).map_err(
        |error| {
            let text = format!("{}: {error}", directory.display());
            Failure::new(Exit::Failed, CsError::Library, text)
        },
    )
}
