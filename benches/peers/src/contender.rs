//! The processes of one run, and the sample they produce.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Map, Value};

use crate::Outcome;
use crate::host::Host;

/// `timeout` ends a process that runs for longer, such as a member whose peer has failed.
const TIME_LIMIT: &str = "120s";

/// The programs that are measured, all in one directory.
pub(crate) struct Programs {
    dir: PathBuf,
}

impl Programs {
    /// Returns those beside this program.
    pub(crate) fn find() -> Outcome<Self> {
        let dir = env::current_exe()?.parent().ok_or("it is in no directory")?.to_owned();
        Ok(Self { dir })
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }
}

/// Command lines that run at the same time, each on a node.
#[derive(Clone, Default, Eq, Hash, PartialEq)]
pub(crate) struct Contender {
    processes: Vec<(usize, String)>,
    processor: Option<&'static str>,
}

impl Contender {
    /// One process on the first node.
    pub(crate) fn new(line: impl Into<String>) -> Self {
        Self::default().and(0, line)
    }

    /// Adds a process.
    pub(crate) fn and(mut self, node: usize, line: impl Into<String>) -> Self {
        self.processes.push((node, line.into()));
        self
    }

    /// Pins every process to one processor, or to none.
    pub(crate) fn on(self, processor: Option<&'static str>) -> Self {
        Self { processor, ..self }
    }

    pub(crate) fn name(&self) -> &str {
        self.processes.first().map_or("", |(_, line)| line)
    }

    /// Runs all processes to their end.
    pub(crate) fn run(&self, programs: &Programs, host: &Host) -> Outcome<Sample> {
        let (started, daemon_time) = (Instant::now(), host.processor_time()?);
        let spawn = |(node, line): &(usize, String)| -> Outcome<Child> {
            let mut words = line.split_whitespace();
            let mut command = host.command_on(*node, "timeout");
            command.arg(TIME_LIMIT);
            if let Some(processor) = self.processor {
                command.args(["taskset", "--cpu-list", processor]);
            }
            command.arg(programs.path(words.next().ok_or("a command line is empty")?)).args(words);
            Ok(command.stdout(Stdio::piped()).spawn()?)
        };
        let children: Vec<_> = self.processes.iter().map(spawn).collect();
        // Every child is waited for before the first error is returned.
        let outputs: Vec<Outcome<_>> =
            children.into_iter().map(|child| Ok(child?.wait_with_output()?)).collect();
        let mut sample = Sample::default();
        for ((_, line), output) in self.processes.iter().zip(outputs) {
            let output = output?;
            if !output.status.success() {
                return Err(format!("{line}: {}", output.status).into());
            }
            sample.merge(serde_json::from_slice(&output.stdout)?);
        }
        sample.set_daemon_load(host.processor_time()? - daemon_time, started.elapsed());
        Ok(sample)
    }
}

/// The numbers that the processes of one run have printed.
#[derive(Clone, Default)]
pub(crate) struct Sample(Map<String, Value>);

impl Sample {
    /// Returns the mean of each number. Panics if there is no sample.
    pub(crate) fn mean(samples: &[Self]) -> Self {
        let mean = |key: &String| {
            let sum: f64 = samples.iter().map(|sample| sample.get(key)).sum();
            (key.clone(), Value::from(sum / samples.len() as f64))
        };
        Self(samples[0].0.keys().map(mean).collect())
    }

    /// Returns NaN for a key that no process has printed.
    pub(crate) fn get(&self, key: &str) -> f64 {
        self.0.get(key).and_then(Value::as_f64).unwrap_or(f64::NAN)
    }

    /// Returns the processors that the daemons have used, on average.
    pub(crate) fn daemon_load(&self) -> f64 {
        self.get("daemon_load")
    }

    pub(crate) fn json(&self) -> Value {
        self.0.clone().into()
    }

    fn set_daemon_load(&mut self, used: Duration, during: Duration) {
        self.0.insert("daemon_load".into(), used.div_duration_f64(during).into());
    }

    /// Processor time adds up. Of any other number, the largest counts.
    fn merge(&mut self, line: Map<String, Value>) {
        for (key, value) in line {
            let (old, new) = (self.get(&key), value.as_f64().unwrap_or(f64::NAN));
            let merged = if key == "cpu_ns" && !old.is_nan() { old + new } else { old.max(new) };
            self.0.insert(key, merged.into());
        }
    }
}
