//! `quorate man`: the manual.

use std::fs::{self, create_dir_all};
use std::io;
use std::path::{Path, PathBuf};

use clap::Command;
use clap_mangen::Man;
use clap_mangen::roff::{Roff, bold, roman};
use quorate_codec::qb::CsError;

use crate::help::{self, Example};
use crate::util::failure::{Exit, Failure};
use crate::util::output::join;

/// Writes the manual into a directory, a page for each subcommand.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The directory, which is created if it does not exist.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

/// The section for a paragraph of the notes after a help, by its first words. The default is NOTES.
const SECTIONS: [(&str, &str); 7] = [
    ("The environment", "ENVIRONMENT"),
    ("With --json", "JSON OUTPUT"),
    ("The file", "FILE FORMAT"),
    ("A script", "SCRIPTS"),
    ("Commands", "COMMANDS"),
    ("Checks", "CHECKS"),
    ("The checks", "CHECKS"),
];

/// Related pages, by the first word of the subcommand.
const RELATED: [(&[&str], &str); 10] = [
    (&["status", "nodes", "top", "watch", "wait"], "quorate-doctor(1)"),
    (&["doctor", "top", "wait"], "quorate-status(1)"),
    (&["watch", "wait"], "quorate-notify(1)"),
    (&["", "doctor", "reload"], "corosync.conf(5)"),
    (&["", "status", "votes", "qdevice"], "votequorum(5)"),
    (&["notify"], "keepalived.conf(5)"),
    (&["cmap"], "cmap_keys(7)"),
    (&["status", "votes"], "corosync-quorumtool(8)"),
    (&["nodes", "reload", "reopen-logs", "kill", "shutdown"], "corosync-cfgtool(8)"),
    (&["cpg"], "corosync-cpgtool(8)"),
];

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let directory = &args.directory;
    let command = help::for_manual();
    create_dir_all(directory).and_then(|()| write_pages(&command, "", directory)).map_err(|error| {
        Failure::new(Exit::Failed, CsError::Library, format!("{}: {error}", directory.display()))
    })
}

fn write_pages(command: &Command, path: &str, directory: &Path) -> io::Result<()> {
    for subcommand in command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set()) {
        write_pages(subcommand, &help::path(path, subcommand), directory)?;
    }
    let man = Man::new(command.clone().override_usage(synopsis(command)))
        .source(concat!("quorate ", env!("CARGO_PKG_VERSION")));
    let mut page = Vec::new();
    man.render_title(&mut page)?;
    // No hyphenation and no justification: both garble options.
    page.extend(b".nh\n.ad l\n");
    man.render_name_section(&mut page)?;
    man.render_synopsis_section(&mut page)?;
    man.render_description_section(&mut page)?;
    man.render_options_section(&mut page)?;
    if command.has_subcommands() {
        man.render_subcommands_section(&mut page)?;
    }
    let mut roff = Roff::new();
    if let Some(text) = command.get_after_long_help().or_else(|| command.get_after_help()) {
        notes(&text.to_string(), &mut roff);
    }
    examples(path, &mut roff);
    see_also(path, &mut roff);
    roff.to_writer(&mut page)?;
    fs::write(directory.join(man.get_filename()), page)
}

/// clap's usage, with every option and its value in place of `[OPTIONS]`.
fn synopsis(command: &Command) -> String {
    let usage = command.clone().render_usage().to_string();
    let required: Vec<_> = usage.split([' ', '<', '>', '|']).collect();
    let options = command.get_arguments().filter(|arg| {
        let is_listed = |long| {
            !["help", "version"].contains(&long) && !required.contains(&&*format!("--{long}"))
        };
        !arg.is_hide_set() && arg.get_long().is_some_and(is_listed)
    });
    let options = join(options.map(|arg| format!("[{arg}]")), " ");
    usage.trim_start_matches("Usage: ").replacen("[OPTIONS]", &options, 1)
}

/// Converts the notes after a help. Indented lines are a list, in which two spaces end a term.
fn notes(text: &str, roff: &mut Roff) {
    let mut section = "";
    for paragraph in text.split("\n\n") {
        let title = SECTIONS.iter().find(|(start, _)| paragraph.starts_with(start));
        let title = title.map_or("NOTES", |(_, title)| title);
        if title == section {
            roff.control("PP", [])
        } else {
            roff.control("SH", [title])
        };
        section = title;
        let mut is_in_list = false;
        for line in paragraph.lines() {
            let text = line.trim_start();
            let indent = line.len() - text.len();
            let (term, rest) = text.split_once("  ").unwrap_or((text, ""));
            match indent {
                0 if is_in_list => roff.control("PP", []).text([roman(text)]),
                1 | 2 => roff.control("TP", []).text([bold(term)]),
                3.. if !rest.is_empty() => roff.control("br", []).text([bold(term)]),
                _ => roff.text([roman(text)]),
            };
            if indent > 0 && !rest.is_empty() {
                match rest.trim_start().split_once("  ") {
                    Some((value, rest)) => {
                        roff.text([bold(value)]).text([roman(rest.trim_start())])
                    }
                    None => roff.text([roman(rest.trim_start())]),
                };
            }
            is_in_list = indent > 0;
        }
    }
}

fn examples(path: &str, roff: &mut Roff) {
    for (number, Example { purpose, line }) in help::examples(path).enumerate() {
        if number == 0 {
            roff.control("SH", ["EXAMPLES"])
        } else {
            roff.control("PP", [])
        };
        roff.text([roman(format!("{purpose}:"))]).control("IP", ["\"\"", "2"]).control("nf", []);
        for line in line.lines() {
            roff.text([roman(line)]);
        }
        roff.control("fi", []);
    }
}

fn see_also(path: &str, roff: &mut Roff) {
    let first = path.split(' ').next().unwrap_or_default();
    let parent = format!("quorate-{first}(1)");
    let above = [(!path.is_empty()).then_some("quorate(1)"), (first != path).then_some(&*parent)];
    let related = RELATED.iter().filter(|(names, _)| names.contains(&first)).map(|(_, page)| *page);
    let pages = join(above.into_iter().flatten().chain(related), ", ");
    roff.control("SH", ["SEE ALSO"]).text([roman(pages)]);
}
