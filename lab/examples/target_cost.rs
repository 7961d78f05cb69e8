//! What the inputs of a fuzz target's corpus cost, in processor time, which does not depend on what else
//! the machine does: `target_cost confd_ha_session`, in the root of the repository.

use std::error::Error;
use std::fs;

use quorate_models::TARGETS;

const ROUNDS: u64 = 200;

fn main() -> Result<(), Box<dyn Error>> {
    for name in std::env::args().skip(1) {
        let target = TARGETS.iter().find(|target| target.name == name);
        let target = target.ok_or_else(|| format!("there is no target {name}"))?;
        let files = fs::read_dir(format!("fuzz/corpus/{name}"))?;
        let inputs: Vec<_> = files.map(|file| fs::read(file?.path())).collect::<Result<_, _>>()?;
        let before = processor_time()?;
        for input in (0..ROUNDS).flat_map(|_| &inputs) {
            (target.decode)(input);
            (target.check)(input);
        }
        let runs = ROUNDS * u64::try_from(inputs.len())?;
        let each = (processor_time()? - before) / runs.max(1);
        println!("{name}: {} inputs, {each} ns each", inputs.len());
    }
    Ok(())
}

/// Of this thread, in nanoseconds.
fn processor_time() -> Result<u64, Box<dyn Error>> {
    let times = fs::read_to_string("/proc/thread-self/schedstat")?;
    Ok(times.split_whitespace().next().ok_or("no time")?.parse()?)
}
