//! Times a command from its start to its exit: `repeat N PROGRAM ARGUMENT..`.

#[path = "shared/meter.rs"]
mod meter;

use std::error::Error;
use std::process::{Command, Stdio};

use crate::meter::Meter;

fn main() -> Result<(), Box<dyn Error>> {
    let words: Vec<_> = std::env::args().skip(1).collect();
    let [n, program, arguments @ ..] = words.as_slice() else {
        return Err("usage: repeat N PROGRAM ARGUMENT..".into());
    };
    let n = n.parse()?;
    let mut meter = Meter::new();
    meter.start();
    for _ in 0..n {
        let status = Command::new(program).args(arguments).stdout(Stdio::null()).status()?;
        if !status.success() {
            return Err(format!("{program}: {status}").into());
        }
    }
    meter.stop();
    println!("{}", meter.line(n));
    Ok(())
}
