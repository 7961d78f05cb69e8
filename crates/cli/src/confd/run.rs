//! `quorate confd run -`: many orders on one connection.

use std::fmt::Display;

use clap::Parser;
use confd_ha::{Builder, Client, ErrorKind};
use serde_json::Value;

use super::daemon::Daemon;
use super::failure;
use super::order::Order;
use crate::bytes::quoted;
use crate::failure::{Exit, Failure, in_one_line};
use crate::input;
use crate::output::print;

const MAX_LINE: usize = 64 * 1024;

/// Executes commands from standard input, one per line, on one connection.
///
/// Each line is executed as it arrives and answered with a line of JSON. Blank lines and # comments are skipped.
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

pub(crate) async fn run(daemon: Daemon, args: &Args) -> Result<(), Failure> {
    let connected = daemon.connect(args.reconnect, Builder::connect).await;
    let client = connected.map_err(|error| Failure::from(error).with("order", "connect"))?;
    let mut all_obeyed = true;
    // No read that blocks: the client looks after its connection while it waits for the next line.
    let mut lines = input::in_background(input::lines(MAX_LINE));
    while let Some(line) = lines.recv().await.transpose().map_err(invalid)? {
        let Some(line) = input::statement(&line).map_err(invalid)? else { continue };
        let line = std::str::from_utf8(line)
            .map_err(|_| invalid(format!("{} is not UTF-8", quoted(line))))?;
        let words: Vec<&str> = line.split_whitespace().collect();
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

fn invalid(text: impl Display) -> Failure {
    failure::of(ErrorKind::InvalidInput, None, text)
}

async fn send(client: &Client, words: &[&str]) -> Result<Value, Failure> {
    let line = Line::try_parse_from(words).map_err(|error| invalid(in_one_line(&error)))?;
    let status = line.order.send(client).await?;
    Ok(line.order.obeyed(status.as_ref()))
}
