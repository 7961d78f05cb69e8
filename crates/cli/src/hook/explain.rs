//! Why a command cannot be started.

use std::env;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;

use rustix::io::Errno;

use crate::bytes::quoted;

/// Names the cause where the kernel's error is misleading.
pub(super) fn explain(error: io::Error, program: &OsStr) -> io::Error {
    let is_missing = error.kind() == io::ErrorKind::NotFound;
    let is_unknown_format = Errno::from_io_error(&error) == Some(Errno::NOEXEC);
    let cause = match first_line(program) {
        Some(line) if line.starts_with("\u{feff}#!".as_bytes()) => {
            "a byte order mark precedes its interpreter line".to_owned()
        }
        Some(line) if is_missing && line.starts_with(b"#!") => {
            let fault = match line.ends_with(b"\r") {
                true => "ends in CRLF; convert the file to LF",
                false => "names a program that does not exist",
            };
            format!("its interpreter line {} {fault}", quoted(&line))
        }
        Some(line) if line.starts_with(b"#!") || line.starts_with(b"\x7fELF") => return error,
        _ if is_unknown_format => "it has no interpreter line; start it with #!/bin/sh".into(),
        None if is_missing && program.as_bytes().contains(&b' ') => {
            "no such program; --exec does not use a shell, so pass separate words or use sh -c"
                .into()
        }
        _ => return error,
    };
    io::Error::new(error.kind(), cause)
}

fn first_line(program: &OsStr) -> Option<Vec<u8>> {
    let path = match program.as_bytes().contains(&b'/') {
        true => Some(PathBuf::from(program)).filter(|path| path.is_file()),
        false => env::split_paths(&env::var_os("PATH")?)
            .map(|dir| dir.join(program))
            .find(|path| path.is_file()),
    };
    BufReader::new(File::open(path?).ok()?.take(256)).split(b'\n').next()?.ok()
}
