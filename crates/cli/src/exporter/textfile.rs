use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::time::{MissedTickBehavior, interval};

use super::metrics::Metrics;
use crate::failure::Failure;
use crate::guard;
use crate::replace::replace;

/// Reads the name of the file.
pub(super) fn parse(text: &str) -> Result<PathBuf, &'static str> {
    let path = PathBuf::from(text);
    let is_read = path.extension().is_some_and(|extension| extension == "prom");
    is_read.then_some(path).ok_or("node_exporter reads only files whose names end in .prom")
}

/// Writes the metrics to a file at an interval. The file is removed when the future is dropped, or when it
/// cannot be written: what is in it would be read for ever.
pub(super) async fn write(path: &Path, every: Duration, metrics: &Metrics) -> Result<(), Failure> {
    let _file = Removed(path);
    // For SIGKILL. A container without a shell does without it.
    let _guard = guard::command(r#"rm -f -- "$1""#).arg(path).kill_on_drop(true).spawn();
    let mut ticks = interval(every.max(Duration::from_millis(100)));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let text = metrics.text(Duration::MAX).await;
        // node_exporter is another user.
        replace(path, &text, |file| file.set_permissions(Permissions::from_mode(0o644)))?;
    }
}

/// A file that is removed when this is dropped.
struct Removed<'a>(&'a Path);

impl Drop for Removed<'_> {
    fn drop(&mut self) {
        // It may not have been written.
        let _ = fs::remove_file(self.0);
    }
}
