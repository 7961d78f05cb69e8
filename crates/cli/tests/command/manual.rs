//! The manual and the completions cover every subcommand that `--help` shows.

use std::fs;
use std::process::{Command, Output};

use quorate_tests::process::stderr;

use crate::support::quorate;

fn help(command: &str) -> String {
    String::from_utf8(quorate(command).arg("--help").output().unwrap().stdout).unwrap()
}

/// Returns each heading of a command's help that lists subcommands, with their names.
fn groups_of(command: &str) -> Vec<(String, Vec<String>)> {
    let group = |paragraph: &str| {
        let (heading, list) = paragraph.split_once('\n')?;
        // A line that is indented more continues a description.
        let names = list.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        let names = names.filter(|name| !name.is_empty() && *name != "help").map(str::to_owned);
        let is_group =
            heading == "Commands:" || command.is_empty() && heading.ends_with("commands:");
        is_group.then(|| (heading.to_owned(), names.collect()))
    };
    help(command).split("\n\n").filter_map(group).collect()
}

fn subcommands_of(command: &str) -> Vec<String> {
    groups_of(command).into_iter().flat_map(|(_, names)| names).collect()
}

/// Returns every command that has subcommands, with their names.
fn families() -> Vec<(String, Vec<String>)> {
    let mut families = Vec::new();
    let mut commands = vec![String::new()];
    while let Some(command) = commands.pop() {
        let subcommands = subcommands_of(&command);
        if !subcommands.is_empty() {
            commands.extend(subcommands.iter().map(|name| format!("{command} {name}")));
            families.push((command, subcommands));
        }
    }
    assert!(families.len() > 3, "{families:?}");
    families
}

/// Runs a tool, or skips the test and returns `None` if it is not installed.
fn tool(command: &mut Command) -> Option<Output> {
    match command.output() {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            quorate_fixtures::live::skip(&format!("{command:?}: {error}"));
            None
        }
        output => Some(output.unwrap()),
    }
}

#[test]
fn the_help_has_groups_and_examples() {
    let groups = groups_of("");
    let heading =
        |name| &groups.iter().find(|(_, names)| names.iter().any(|n| n == name)).unwrap().0;
    let headings = ["status", "kill", "notify", "confd", "fake", "man"].map(heading);
    assert_eq!(Vec::from_iter(groups.iter().map(|(heading, _)| heading)), headings);
    assert_eq!(groups.last().unwrap().1, ["completions", "man"], "a subcommand has no group");
    for command in ["", "cmap", "cmap get", "notify"] {
        let help = help(command);
        let (_, examples) = help.split_once("\n\nExamples:\n").expect(&help);
        assert!(examples.contains(&format!("\n  quorate {command}")), "{help}");
    }
    assert!(help("notify").contains("MEMBER_NAMES") && help("status").contains("\nTesting:\n"));
}

#[test]
fn every_subcommand_has_a_page_that_renders() {
    let dir = tempfile::tempdir().unwrap();
    let pages = dir.path().join("share/man1");
    let written = quorate("man").arg(&pages).output().unwrap();
    assert!(written.status.success() && stderr(&written).is_empty(), "{written:?}");
    for (command, subcommands) in families() {
        for name in subcommands {
            let page = format!("quorate{command} {name}.1").replace(' ', "-");
            let text = fs::read_to_string(pages.join(&page)).expect(&page);
            assert!(text.contains("\n.SH EXAMPLES\n") && text.contains("SEE ALSO"), "{page}");
        }
    }
    let files = fs::read_dir(&pages).unwrap().map(|entry| entry.unwrap().path());
    let mut groff = Command::new("groff");
    if let Some(output) = tool(groff.args(["-man", "-ww", "-Tutf8", "-z"]).args(files)) {
        assert!(output.status.success() && stderr(&output).is_empty(), "{output:?}");
    }
    let mut groff = Command::new("groff");
    groff.args(["-man", "-Tascii", "-P-cbou"]).arg(pages.join("quorate-notify.1"));
    if let Some(output) = tool(&mut groff) {
        let text = String::from_utf8(output.stdout).unwrap();
        let text = Vec::from_iter(text.split_whitespace()).join(" ");
        for part in ["[--timeout <DURATION>]", "ENVIRONMENT The environment of CMD: QUORATE yes"] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
    let file = dir.path().join("file");
    fs::write(&file, "").unwrap();
    let refused = quorate("man").arg(&file).output().unwrap();
    assert_eq!(refused.status.code(), Some(1));
    assert!(stderr(&refused).contains(file.to_str().unwrap()), "{refused:?}");
}

/// Calls the completion function as bash does when Tab is pressed after each command.
#[test]
fn bash_completes_every_subcommand() {
    let dir = tempfile::tempdir().unwrap();
    let script = dir.path().join("quorate");
    let written = quorate("completions bash").output().unwrap();
    assert!(written.status.success() && stderr(&written).is_empty(), "{written:?}");
    fs::write(&script, written.stdout).unwrap();
    let Some(read) = tool(Command::new("bash").arg("-n").arg(&script)) else { return };
    assert!(read.status.success() && stderr(&read).is_empty(), "{read:?}");
    let values = [("cmap clear", "schedmiss"), ("cmap set app.weight", "u8")];
    let values = values.map(|(command, value)| (command.to_owned(), vec![value.to_owned()]));
    for (command, subcommands) in families().into_iter().chain(values) {
        let complete = format!(
            "source {}; COMP_WORDS=(quorate {command} ''); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1)); \
             _quorate quorate '' ''; echo ${{COMPREPLY[@]}}",
            script.display()
        );
        let output = Command::new("bash").args(["-c", &complete]).output().unwrap();
        let words = String::from_utf8(output.stdout).unwrap();
        for name in subcommands {
            assert!(words.split_whitespace().any(|word| word == name), "{command} {name}: {words}");
        }
    }
}

#[test]
fn other_shells_have_completions() {
    for shell in ["zsh", "fish", "elvish", "powershell"] {
        let output = quorate("completions").arg(shell).output().unwrap();
        let script = String::from_utf8(output.stdout).unwrap();
        assert!(script.contains("be-secondary"), "{shell}: {script}");
    }
}
