//! `quorate confd run -`: many commands on one connection.

use std::fmt::Display;
use std::io::{Cursor, Read, stdin};
use std::path::Path;

use clap::Parser;
use confd_ha::{Builder, Client, ErrorKind};
use quorate_support::input::excerpt;
use quorate_support::text;
use serde_json::Value;

use super::daemon::Daemon;
use super::failure;
use super::order::Order;
use crate::util::failure::{Exit, Failure, in_one_line};
use crate::util::input;
use crate::util::output::print;

const MAX_LINE: usize = 64 * 1024;
const MAX_FILE: usize = 16 * 1024 * 1024;

/// Executes commands from standard input, one per line, on one connection.
///
/// Each command is answered with a line of JSON. Blank lines and # comments are skipped. Lines from a pipe or
/// terminal are executed as they arrive; a regular file is checked whole first.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Only `-`, standard input.
    #[arg(value_parser = ["-"])]
    input: String,
    /// Waits for a daemon that does not run yet, and connects again when it is restarted.
    #[arg(long)]
    reconnect: bool,
}

/// A line of standard input.
#[derive(Debug, Parser)]
#[command(no_binary_name = true, disable_help_flag = true)]
struct Line {
    #[command(subcommand)]
    order: Order,
}

/// `skipped` is the number of lines that were read from standard input before.
pub(crate) async fn run(daemon: Daemon, args: &Args, skipped: usize) -> Result<(), Failure> {
    let source: Box<dyn Read + Send> = match input::is_regular_file() {
        // Before connecting, which evicts the daemon's controller.
        true => Box::new(Cursor::new(read_checked(skipped)?)),
        false => Box::new(stdin()),
    };
    daemon.announce_eviction("run");
    let connected = daemon.connect(args.reconnect, Builder::connect).await;
    let client = connected.map_err(|error| Failure::from(error).with("order", "connect"))?;
    let mut all_obeyed = true;
    // No read that blocks: the client looks after its connection while it waits for the next line.
    let mut commands = input::in_background(commands(source, skipped));
    while let Some((_, command)) = commands.recv().await.transpose()? {
        match send(&client, &command).await {
            Ok(answer) => print(answer)?,
            Err(failure) => {
                all_obeyed = false;
                let order = command.split_whitespace().next().map(excerpt);
                print(failure.with("order", order).to_json())?;
            }
        }
    }
    // The lines say why.
    if all_obeyed { Ok(()) } else { Err(Failure::silent(Exit::Failed)) }
}

/// Reads all of standard input, and fails unless each line is a command, a comment or blank.
fn read_checked(skipped: usize) -> Result<Vec<u8>, Failure> {
    let file = input::read(Path::new("-"), MAX_FILE).map_err(invalid)?;
    for command in commands(&file[..], skipped) {
        let (number, command) = command?;
        parse(&command).map_err(at(number))?;
    }
    Ok(file)
}

/// Returns the lines that are neither blank nor comments, with their numbers.
fn commands(
    source: impl Read,
    skipped: usize,
) -> impl Iterator<Item = Result<(usize, String), Failure>> {
    let lines = input::text_lines(source, skipped, MAX_LINE).map(|line| {
        let (number, line) = line.map_err(invalid)?;
        let command = text::command(&line).map_err(invalid).map_err(at(number))?;
        Ok((number, command.trim().to_owned()))
    });
    lines.filter(|line| !line.as_ref().is_ok_and(|(_, command)| command.is_empty()))
}

fn parse(command: &str) -> Result<Line, Failure> {
    let line = Line::try_parse_from(command.split_whitespace());
    line.map_err(|error| invalid(excerpt(&in_one_line(&error))))
}

fn at(number: usize) -> impl Fn(Failure) -> Failure {
    move |failure| failure.about(format!("line {number}"))
}

fn invalid(text: impl Display) -> Failure {
    failure::of(ErrorKind::InvalidInput, None, text)
}

async fn send(client: &Client, command: &str) -> Result<Value, Failure> {
    let line = parse(command)?;
    let status = line.order.send(client).await?;
    Ok(line.order.success_json(status.as_ref()))
}
