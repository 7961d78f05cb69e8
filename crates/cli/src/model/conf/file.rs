//! Finds and reads the corosync.conf of the local daemon.

use std::ffi::OsStr;
use std::fs;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use quorate_codec::cmap::conf::MAX_LEN;

use crate::util::cluster::Cluster;
use crate::util::process::Process;

const DEFAULT: &str = "/etc/corosync/corosync.conf";

/// The location of a corosync.conf.
#[derive(Debug)]
pub(crate) struct File {
    /// The path to show.
    pub(crate) name: PathBuf,
    /// The path by which this process reaches it.
    pub(crate) path: PathBuf,
    /// Like `path`, but of the file that corosync reads even if the user has named another.
    pub(super) installed: PathBuf,
    /// The directory that corosync has as `/`. `None` if this process cannot reach it.
    pub(crate) root: Option<PathBuf>,
    /// Whether corosync belongs to this host, rather than to a container or a fake.
    pub(crate) is_native: bool,
    /// The corosync that runs in this network namespace, if it is visible.
    pub(crate) daemon: Option<Process>,
}

impl File {
    /// Returns the file that corosync reads unless it is given another.
    pub(crate) fn standard() -> Self {
        let root = Some("/".into());
        let [name, path, installed] = [DEFAULT; 3].map(PathBuf::from);
        Self { name, path, installed, root, is_native: true, daemon: None }
    }

    /// Like [`of_neighbour`](Self::of_neighbour), if that is the daemon of `cluster`.
    pub(crate) fn of_daemon(cluster: &Cluster) -> Option<Self> {
        cluster.is_corosync().then(|| Self::of_neighbour(cluster))?
    }

    /// Returns the file of the corosync in this network namespace, if its process is visible.
    pub(crate) fn of_neighbour(cluster: &Cluster) -> Option<Self> {
        let own = Process::own(cluster.shm_root())?;
        let daemon = own.neighbour("corosync")?;
        let process = daemon.path();
        let arguments = fs::read(process.join("cmdline")).ok()?;
        let name = PathBuf::from(config_argument(&arguments).unwrap_or_else(|| DEFAULT.as_ref()));
        let is_native = daemon.directory(Path::new("/")) == own.directory(Path::new("/"));
        let root = Some(process.join("root")).filter(|root| root.exists());
        let path = match (name.strip_prefix("/"), &root) {
            (Err(_), _) => process.join("cwd").join(&name),
            (Ok(_), None) if is_native => name.clone(),
            (Ok(relative), _) => process.join("root").join(relative),
        };
        Some(Self { name, installed: path.clone(), path, root, is_native, daemon: Some(daemon) })
    }

    /// Returns a file that the user has named in place of the `daemon`'s.
    pub(crate) fn given(path: &Path, daemon: Option<Self>, is_native: bool) -> Self {
        let file = daemon.unwrap_or_else(|| Self { is_native, ..Self::standard() });
        Self { name: path.into(), path: path.into(), ..file }
    }

    /// Returns `true` if a file that this process does not find is missing for the daemon too.
    pub(crate) fn is_seen_as_by_daemon(&self) -> bool {
        self.root.is_some() && self.name.is_absolute()
    }

    /// Returns the path by which this process reaches another file of the running daemon.
    pub(crate) fn locate(&self, path: &str) -> Option<PathBuf> {
        let relative = path.strip_prefix('/').filter(|_| self.daemon.is_some())?;
        let root = self.root.as_deref().or_else(|| self.is_native.then(|| Path::new("/")))?;
        Some(root.join(relative.trim_start_matches('/')))
    }

    pub(crate) fn read(&self) -> io::Result<Vec<u8>> {
        read(&self.path)
    }
}

/// Reads at most one byte more than the parser accepts.
pub(super) fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    fs::File::open(path)?.take(MAX_LEN as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The value of the last `-c` in `/proc/PID/cmdline`. No other option of corosync takes a value.
fn config_argument(cmdline: &[u8]) -> Option<&OsStr> {
    let (mut arguments, mut file) = (cmdline.split(|byte| *byte == 0).skip(1), None);
    while let Some(argument) = arguments.next() {
        let options = argument.strip_prefix(b"-").unwrap_or_default();
        match options.splitn(2, |option| *option == b'c').nth(1) {
            Some([]) => file = arguments.next(),
            Some(attached) => file = Some(attached),
            None => {}
        }
    }
    file.map(OsStr::from_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_is_found_in_every_form_of_the_option() {
        for (cmdline, file) in [
            ("corosync -f", None),
            ("corosync -f -c /a", Some("/a")),
            ("corosync -fc /a", Some("/a")),
            ("corosync -c/etc/c -f", Some("/etc/c")),
            ("corosync -c /a -c /b", Some("/b")),
        ] {
            let cmdline = cmdline.replace(' ', "\0") + "\0";
            assert_eq!(config_argument(cmdline.as_bytes()), file.map(OsStr::new), "{cmdline}");
        }
    }
}
