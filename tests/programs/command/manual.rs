//! The manual and the completions cover every subcommand that `--help` shows.

use std::fs;
use std::process::{Command, Output};

use crate::command::process::{complaint, quorate};

/// What `--help` of a command names as its subcommands.
fn subcommands_of(command: &str) -> Vec<String> {
    let output = quorate(command).arg("--help").output().unwrap();
    let help = String::from_utf8(output.stdout).unwrap();
    let lines = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    // A line that is indented more goes on with the description.
    let names = lines.take_while(|line| !line.is_empty()).filter_map(|line| {
        let line = line.strip_prefix("  ")?;
        line.split(' ').next().filter(|name| !name.is_empty() && *name != "help")
    });
    names.map(str::to_owned).collect()
}

/// All commands that have subcommands, and these.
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

/// What a tool prints; `None` if it is not installed.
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
fn every_subcommand_has_a_page_that_renders() {
    let dir = tempfile::tempdir().unwrap();
    let pages = dir.path().join("share/man1");
    let written = quorate("man").arg(&pages).output().unwrap();
    assert!(written.status.success() && complaint(&written).is_empty(), "{written:?}");
    for (command, subcommands) in families() {
        for name in subcommands {
            let page = format!("quorate{command} {name}.1").replace(' ', "-");
            assert!(pages.join(&page).exists(), "there is no {page}");
        }
    }
    let files = fs::read_dir(&pages).unwrap().map(|entry| entry.unwrap().path());
    let mut groff = Command::new("groff");
    if let Some(output) = tool(groff.args(["-man", "-ww", "-Tutf8", "-z"]).args(files)) {
        assert!(output.status.success() && complaint(&output).is_empty(), "{output:?}");
    }
    let file = dir.path().join("file");
    fs::write(&file, "").unwrap();
    let refused = quorate("man").arg(&file).output().unwrap();
    assert_eq!(refused.status.code(), Some(1));
    assert!(complaint(&refused).contains(file.to_str().unwrap()), "{refused:?}");
}

/// As bash does when the tabulator is pressed after each command.
#[test]
fn bash_completes_every_subcommand() {
    let dir = tempfile::tempdir().unwrap();
    let script = dir.path().join("quorate");
    let written = quorate("completions bash").output().unwrap();
    assert!(written.status.success() && complaint(&written).is_empty(), "{written:?}");
    fs::write(&script, written.stdout).unwrap();
    let Some(read) = tool(Command::new("bash").arg("-n").arg(&script)) else { return };
    assert!(read.status.success() && complaint(&read).is_empty(), "{read:?}");
    for (command, subcommands) in families() {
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
