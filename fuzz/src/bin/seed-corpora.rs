//! Writes the seeds and the packed inputs to `fuzz/corpus/TARGET`, where libFuzzer reads them.

#[path = "../seeds/mod.rs"]
mod seeds;

use std::error::Error;
use std::fs;
use std::path::Path;

fn main() -> Result<(), Box<dyn Error>> {
    let fuzz = Path::new(env!("CARGO_MANIFEST_DIR"));
    for (target, inputs) in seeds::corpus(&fuzz.join("packed"))? {
        let directory = fuzz.join("corpus").join(target);
        fs::create_dir_all(&directory)?;
        for (name, bytes) in &inputs {
            fs::write(directory.join(name), bytes)?;
        }
        println!("{target}: {} inputs", inputs.len());
    }
    Ok(())
}
