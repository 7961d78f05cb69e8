//! Bounded reads of files and standard input.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::os::fd::AsFd;
use std::path::Path;
use std::{iter, thread};

use quorate_support::{input, text};
use tokio::sync::mpsc;

use crate::util::bytes::quoted_excerpt;
use crate::util::failure::Failure;

/// Reads a file of at most `limit` bytes; `-` is standard input.
pub(crate) fn read(path: &Path, limit: usize) -> Result<Vec<u8>, Failure> {
    let failure = |error: io::Error| match error.kind() {
        io::ErrorKind::FileTooLarge => Failure::usage(error),
        _ => error.into(),
    };
    if path == Path::new("-") {
        return input::read(io::stdin(), limit)
            .map_err(|error| failure(error).about("standard input"));
    }
    let bytes = File::open(path).and_then(|file| input::read(file, limit));
    bytes.map_err(|error| failure(error).about(quoted_excerpt(path.as_os_str().as_encoded_bytes())))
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

/// Like [`lines`], but of any source, decoded as text, and with their numbers. `number` lines have been
/// read already.
///
/// It reads ahead, so it takes all the rest of the source.
pub(crate) fn text_lines(
    source: impl Read,
    mut number: usize,
    limit: usize,
) -> impl Iterator<Item = Result<(usize, Vec<u8>), Failure>> {
    let mut source = BufReader::new(text::decoder(source));
    iter::from_fn(move || {
        number += 1;
        Some(next_line(&mut source, number, limit)?.map(|line| (number, line)))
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
    if line.len() > limit {
        return Some(Err(Failure::usage(format!(
            "line {number}: exceeds the limit of {limit} bytes"
        ))));
    }
    Some(Ok(line))
}

/// Runs blocking reads on their own thread, up to the first error.
pub(crate) fn in_background<T: Send + 'static>(
    reads: impl Iterator<Item = Result<T, Failure>> + Send + 'static,
) -> mpsc::Receiver<Result<T, Failure>> {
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
