//! What the help and the manual add to the definitions of the subcommands: groups and examples.

mod examples;

use std::fmt::Write;

use clap::{Arg, Command, CommandFactory};

pub(crate) use self::examples::{Example, of as examples};
use crate::cli::Cli;

/// The groups of the main help. Subcommands that are not listed come last.
const GROUPS: [(&str, &[&str]); 6] = [
    ("Status", &["status", "nodes", "top", "watch", "doctor"]),
    ("Administration", &["reload", "reopen-logs", "votes", "kill", "shutdown", "cmap", "cpg"]),
    ("Integration", &["wait", "notify", "exporter", "qdevice"]),
    ("ConfD and NSO", &["confd"]),
    ("Testing", &["fake", "bench"]),
    ("Other", &["completions", "man"]),
];

/// Returns the command as the manual describes it.
pub(crate) fn for_manual() -> Command {
    in_groups(Cli::command().disable_help_subcommand(true))
}

/// Builds the command, and orders its subcommands and their options.
fn in_groups(mut command: Command) -> Command {
    command.build();
    let command = command.mut_subcommands(|subcommand| {
        let mut names = GROUPS.iter().flat_map(|(_, names)| *names);
        let position = names.position(|name| *name == subcommand.get_name());
        subcommand.display_order(position.unwrap_or(100))
    });
    map_all(command, "", &|command, _| command.mut_args(with_heading))
}

/// Returns the command as `--help` describes it.
pub(crate) fn for_terminal() -> Command {
    let command = map_all(in_groups(Cli::command()), "", &with_examples);
    let list = command.clone().help_template("{subcommands}").render_help().to_string();
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n");
    let mut groups = GROUPS.iter().peekable();
    for line in list.lines() {
        let name = line.strip_prefix("  ").and_then(|line| line.split(' ').next());
        if let Some((title, _)) = groups.next_if(|(_, names)| names.contains(&name.unwrap_or(""))) {
            let _ = writeln!(template, "\n{title} commands:");
        }
        let _ = writeln!(template, "{line}");
    }
    command.help_template(template + "\nOptions:\n{options}{after-help}")
}

/// Returns the path of a subcommand, such as `cmap get`. That of `quorate` itself is empty.
pub(crate) fn path(parent: &str, subcommand: &Command) -> String {
    format!("{parent} {}", subcommand.get_name()).trim_start().to_owned()
}

fn map_all(command: Command, own: &str, map: &dyn Fn(Command, &str) -> Command) -> Command {
    map(command, own).mut_subcommands(|subcommand| {
        let path = path(own, &subcommand);
        map_all(subcommand, &path, map)
    })
}

fn with_heading(arg: Arg) -> Arg {
    if arg.get_long() == Some("embedded") { arg.help_heading("Testing") } else { arg }
}

fn with_examples(mut command: Command, path: &str) -> Command {
    let mut text = String::new();
    for Example { purpose, line } in examples(path) {
        let _ = write!(text, "\n  # {purpose}\n  {}", line.replace('\n', "\n  "));
    }
    if text.is_empty() {
        return command;
    }
    if let Some(notes) = command.get_after_long_help().map(ToString::to_string) {
        command = command.after_long_help(format!("{notes}\n\nExamples:{text}"));
    }
    let notes = command.get_after_help().map(|notes| format!("{notes}\n\n")).unwrap_or_default();
    command.after_help(format!("{notes}Examples:{text}"))
}
