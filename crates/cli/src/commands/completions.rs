//! `quorate completions`: what a shell has to know to complete the command's words.

use clap_complete::{Shell, generate};

use crate::util::failure::Failure;
use crate::util::output::print;

/// Prints the completion script for a shell.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    shell: Shell,
}

pub(crate) fn run(args: &Args, command: clap::Command) -> Result<(), Failure> {
    // clap lists the words after `help` before it builds the deferred subcommands.
    let mut built = command.clone();
    built.build();
    let mut command = command.mut_subcommands(|deferred| {
        built.find_subcommand(deferred.get_name()).cloned().unwrap_or(deferred)
    });
    let mut script = Vec::new();
    generate(args.shell, &mut command, "quorate", &mut script);
    print(String::from_utf8_lossy(&script).trim_end())
}
