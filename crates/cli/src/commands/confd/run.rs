//! `quorate confd run -`: many commands on one connection.

use std::fmt::Display;

use clap::Parser;
use confd_ha::{Builder, Client, ErrorKind};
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
    let lines = input::text_lines(skipped, MAX_LINE);
    // Before connecting, which evicts the daemon's controller.
    let lines: Box<dyn Iterator<Item = _> + Send> = match input::is_regular_file() {
        true => Box::new(checked(lines, skipped)?.into_iter().map(Ok)),
        false => Box::new(lines),
    };
    let connected = daemon.connect(args.reconnect, Builder::connect).await;
    let client = connected.map_err(|error| Failure::from(error).with("order", "connect"))?;
    let mut all_obeyed = true;
    let mut number = skipped;
    // No read that blocks: the client looks after its connection while it waits for the next line.
    let mut lines = input::in_background(lines);
    while let Some(line) = lines.recv().await.transpose().map_err(invalid)? {
        number += 1;
        let words = words(&line).map_err(at(number))?;
        let Some(first) = words.first() else { continue };
        match send(&client, &words).await {
            Ok(answer) => print(answer)?,
            Err(failure) => {
                all_obeyed = false;
                print(failure.with("order", *first).to_json())?;
            }
        }
    }
    // The lines say why.
    if all_obeyed { Ok(()) } else { Err(Failure::silent(Exit::Failed)) }
}

/// Reads all lines, and fails unless each is a command, a comment or blank.
fn checked(
    lines: impl Iterator<Item = Result<Vec<u8>, Failure>>,
    skipped: usize,
) -> Result<Vec<Vec<u8>>, Failure> {
    let mut all = Vec::new();
    let mut size = 0;
    for (number, line) in (skipped + 1..).zip(lines) {
        let line = line.map_err(invalid)?;
        size += line.len() + 1;
        if size > MAX_FILE {
            return Err(invalid(format!("standard input exceeds the limit of {MAX_FILE} bytes")));
        }
        let words = words(&line).map_err(at(number))?;
        if !words.is_empty() {
            parse(&words).map_err(at(number))?;
        }
        all.push(line);
    }
    Ok(all)
}

/// The words of a line; none for a comment.
fn words(line: &[u8]) -> Result<Vec<&str>, Failure> {
    Ok(text::command(line).map_err(invalid)?.split_whitespace().collect())
}

fn parse(words: &[&str]) -> Result<Line, Failure> {
    Line::try_parse_from(words).map_err(|error| invalid(in_one_line(&error)))
}

fn at(number: usize) -> impl Fn(Failure) -> Failure {
    move |failure| failure.about(format!("line {number}"))
}

fn invalid(text: impl Display) -> Failure {
    failure::of(ErrorKind::InvalidInput, None, text)
}

async fn send(client: &Client, words: &[&str]) -> Result<Value, Failure> {
    let line = parse(words)?;
    let status = line.order.send(client).await?;
    Ok(line.order.success_json(status.as_ref()))
}
