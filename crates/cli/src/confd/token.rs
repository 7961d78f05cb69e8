//! Where the cluster's token comes from: not from an argument, which every user of the machine can read.

use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::{env, io};

use confd_ha::Token;

use crate::failure::Failure;
use crate::log;

const VARIABLE: &str = "CONFD_HA_TOKEN";

/// Reads the token from a file or from the environment, if it is there.
pub(crate) fn read(file: Option<&Path>) -> Result<Option<Token>, Failure> {
    let token = match (file, env::var_os(VARIABLE)) {
        // The buffer is shared by the whole process, so later lines are left for `run -`.
        (Some(path), _) if path == Path::new("-") => Token::from_line(io::stdin().lock())?,
        (Some(path), _) => Token::from_file(path)?,
        (None, Some(value)) => {
            Token::new(value.as_bytes()).map_err(|error| Failure::from(error).about(VARIABLE))?
        }
        (None, None) => return Ok(None),
    };
    if let Some(warning) = token.warning() {
        log::warn(format_args!("warning: {warning}"));
    }
    Ok(Some(token))
}
