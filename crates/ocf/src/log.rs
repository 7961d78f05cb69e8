//! The log, where Pacemaker's agents write theirs: to syslog, and to the file of `HA_LOGFILE`.

use std::fmt::Display;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use chrono::{DateTime, Local};

use crate::environment::Environment;

/// Facility `daemon`, severity `notice` or `err`, as numbers of syslog's protocol.
const NOTICE: u8 = 3 * 8 + 5;
const ERROR: u8 = 3 * 8 + 3;

/// Further lines are dropped while this many wait.
const BACKLOG: usize = 1024;

/// How long a process that exits waits for its log.
const FLUSH_LIMIT: Duration = Duration::from_millis(200);

/// Hands lines to a thread, so that a stuck syslog or disk never blocks the caller.
#[derive(Clone, Debug)]
pub(crate) struct Log(SyncSender<Entry>);

enum Entry {
    Line(DateTime<Local>, String),
    /// Dropped once all earlier lines are written.
    Flush(SyncSender<()>),
}

impl Log {
    pub(crate) fn open(environment: &Environment) -> Self {
        let name = format!("quorate-confd({})[{}]", environment.resource, std::process::id());
        Self::to("/dev/log".into(), environment.log_file.clone(), environment.node.clone(), name)
    }

    #[cfg(test)]
    pub(crate) fn discarding() -> Self {
        Self(sync_channel(0).0)
    }

    fn to(syslog: PathBuf, file: Option<PathBuf>, node: String, name: String) -> Self {
        let (sender, entries) = sync_channel(BACKLOG);
        let socket = UnixDatagram::unbound().ok().filter(|it| it.set_nonblocking(true).is_ok());
        // Both are opened for each line, which survives a restart of syslog and log rotation.
        let write = move |entry: Entry| match entry {
            Entry::Flush(done) => drop(done),
            Entry::Line(time, text) => {
                let priority = if text.starts_with("error: ") { ERROR } else { NOTICE };
                let line = format!("<{priority}>{name}: {text}");
                let _lost = socket.as_ref().map(|socket| socket.send_to(line.as_bytes(), &syslog));
                let line = format!("{} {node} {name}: {text}\n", time.format("%b %d %H:%M:%S%.3f"));
                let file = file.as_ref().map(|path| OpenOptions::new().append(true).open(path));
                let _lost = file.map(|file| file?.write_all(line.as_bytes()));
            }
        };
        let _no_log = thread::Builder::new().spawn(move || entries.into_iter().for_each(write));
        Self(sender)
    }

    pub(crate) fn note(&self, text: impl Display) {
        let text = text.to_string().replace(char::is_control, " ");
        let _dropped = self.0.try_send(Entry::Line(Local::now(), text));
    }

    pub(crate) fn error(&self, text: impl Display) {
        self.note(format_args!("error: {text}"));
    }

    pub(crate) fn flush(&self) {
        let (done, flushed) = sync_channel(0);
        drop(self.0.try_send(Entry::Flush(done)));
        let _late = flushed.recv_timeout(FLUSH_LIMIT);
    }
}

#[cfg(test)]
mod tests {
    use rustix::fs::{CWD, FileType, Mode, mknodat};

    use super::*;

    #[test]
    fn nobody_has_to_read_the_log() {
        let directory = tempfile::tempdir().unwrap();
        let [socket, fifo] = ["log", "fifo"].map(|name| directory.path().join(name));
        let syslog = UnixDatagram::bind(&socket).unwrap();
        mknodat(CWD, &fifo, FileType::Fifo, Mode::RWXU, 0).unwrap();
        let log = Log::to(socket, Some(fifo), "n1".into(), "agent".into());
        (0..10 * BACKLOG).for_each(|line| log.error(line));
        log.flush();
        let mut first = [0; 64];
        let length = syslog.recv(&mut first).unwrap();
        assert_eq!(&first[..length], b"<27>agent: error: 0");
    }
}
