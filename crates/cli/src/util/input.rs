//! Bounded reads of files and standard input.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::os::fd::AsFd;
use std::path::Path;
use std::{iter, thread};

use quorate_support::text;
use tokio::sync::mpsc;

use crate::util::bytes::quoted;
use crate::util::failure::Failure;

/// Reads a file of at most `limit` bytes; `-` is standard input.
pub(crate) fn read(path: &Path, limit: usize) -> Result<Vec<u8>, Failure> {
    if path == Path::new("-") {
        return read_all(io::stdin(), limit).map_err(|failure| failure.about("standard input"));
    }
    let bytes = File::open(path).map_err(Failure::from).and_then(|file| read_all(file, limit));
    bytes.map_err(|failure| failure.about(quoted(path.as_os_str().as_encoded_bytes())))
}

fn read_all(source: impl Read, limit: usize) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    source.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    within(bytes, limit)
}

/// Whether standard input is a regular file, which can be read to its end without waiting.
pub(crate) fn is_regular_file() -> bool {
    let file = io::stdin().as_fd().try_clone_to_owned().map(File::from);
    file.and_then(|file| file.metadata()).is_ok_and(|metadata| metadata.is_file())
}

/// The lines of standard input, byte for byte and without their LF, each of at most `limit` bytes.
pub(crate) fn lines(limit: usize) -> impl Iterator<Item = Result<Vec<u8>, Failure>> {
    let mut number = 0;
    iter::from_fn(move || {
        number += 1;
        next_line(io::stdin().lock(), number, limit)
    })
}

/// Like [`lines`], but decoded as text. `number` lines have been read already.
///
/// It reads ahead, so it takes all the rest of standard input.
pub(crate) fn text_lines(
    mut number: usize,
    limit: usize,
) -> impl Iterator<Item = Result<Vec<u8>, Failure>> {
    let mut source = BufReader::new(text::decoder(io::stdin()));
    iter::from_fn(move || {
        number += 1;
        next_line(&mut source, number, limit)
    })
}

fn next_line(
    source: impl BufRead,
    number: usize,
    limit: usize,
) -> Option<Result<Vec<u8>, Failure>> {
    let mut line = Vec::new();
    match source.take(limit as u64 + 1).read_until(b'\n', &mut line) {
        Ok(0) => return None,
        Ok(_) if line.ends_with(b"\n") => line.truncate(line.len() - 1),
        Ok(_) => {}
        Err(error) => return Some(Err(error.into())),
    }
    Some(within(line, limit).map_err(|failure| failure.about(format!("line {number}"))))
}

/// Runs blocking reads on their own thread, up to the first error.
pub(crate) fn in_background(
    reads: impl Iterator<Item = Result<Vec<u8>, Failure>> + Send + 'static,
) -> mpsc::Receiver<Result<Vec<u8>, Failure>> {
    let (sender, receiver) = mpsc::channel(8);
    thread::spawn(move || {
        for read in reads {
            let is_last = read.is_err();
            if sender.blocking_send(read).is_err() || is_last {
                break;
            }
        }
    });
    receiver
}

fn within(bytes: Vec<u8>, limit: usize) -> Result<Vec<u8>, Failure> {
    if bytes.len() > limit {
        return Err(Failure::usage(format!("exceeds the limit of {limit} bytes")));
    }
    Ok(bytes)
}
