//! Times a command from its start to its exit: `repeat N PROGRAM ARGUMENT..`.

use std::error::Error;
use std::fs;
use std::process::{Command, Stdio};
use std::time::Instant;

use rustix::param::clock_ticks_per_second;
use serde_json::json;

fn main() -> Result<(), Box<dyn Error>> {
    let words: Vec<_> = std::env::args().skip(1).collect();
    let [n, program, arguments @ ..] = words.as_slice() else {
        return Err("usage: repeat N PROGRAM ARGUMENT..".into());
    };
    let n: u64 = n.parse()?;
    let start = Instant::now();
    for _ in 0..n {
        let status = Command::new(program).args(arguments).stdout(Stdio::null()).status()?;
        if !status.success() {
            return Err(format!("{program}: {status}").into());
        }
    }
    let ns = u64::try_from(start.elapsed().as_nanos())?;
    println!("{}", json!({ "ops": n, "ns": ns, "cpu_ns": children_cpu_ns()? }));
    Ok(())
}

/// Returns the sum of `cutime` and `cstime`, the fields 16 and 17 of the process's status.
fn children_cpu_ns() -> Result<u64, Box<dyn Error>> {
    let status = fs::read_to_string("/proc/self/stat")?;
    let ticks: u64 =
        status.split(' ').skip(15).take(2).map(str::parse::<u64>).sum::<Result<_, _>>()?;
    Ok(ticks * 1_000_000_000 / clock_ticks_per_second())
}
