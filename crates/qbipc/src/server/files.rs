//! The files of one connection, made by the server and given to the client.

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{chown, fchown};
use std::path::{Path, PathBuf};

use quorate_codec::qb::ring::{RingSize, file};
use rustix::fs::{self, FallocateFlags, Mode, OFlags};
use rustix::io::Errno;

use crate::PeerCredentials;
use crate::shm::{Mapped, MappedRing, RingHeader, anonymous};

/// How many random names are tried for a directory.
const NAMES_TRIED: usize = 16;

/// Who may use the files of a connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Access {
    uid: u32,
    gid: u32,
    /// The server chose `gid`.
    needs_group: bool,
    pub(super) mode: Mode,
}

impl Access {
    pub(super) fn new(client: PeerCredentials) -> Self {
        Self {
            uid: client.uid(),
            gid: client.gid(),
            needs_group: false,
            mode: Mode::RUSR | Mode::WUSR,
        }
    }

    pub(super) fn set_group(&mut self, gid: u32) {
        (self.gid, self.needs_group) = (gid, true);
    }

    fn dir_mode(self) -> Mode {
        let others = if self.mode.intersects(Mode::RWXO) { Mode::XOTH } else { Mode::empty() };
        Mode::RWXU | Mode::RWXG | others
    }

    /// Gives a file to the client. An unprivileged server keeps it, as with libqb, but a group that
    /// was asked for must be set: otherwise the mode would apply to the wrong one.
    fn assign(self, chown: impl Fn(Option<u32>, Option<u32>) -> io::Result<()>) -> io::Result<()> {
        match chown(Some(self.uid), Some(self.gid)) {
            Err(error) if Errno::from_io_error(&error) == Some(Errno::PERM) => {
                if self.needs_group {
                    chown(None, Some(self.gid))
                } else {
                    Ok(())
                }
            }
            result => result,
        }
    }
}

/// Where a ring keeps its messages.
#[derive(Clone, Copy, Debug)]
pub(super) enum Backing {
    /// In a file of the connection's directory.
    File,
    /// In an [`anonymous`] file, for a client in this process that has requested one.
    Anonymous,
}

/// A directory and the files in it, which are removed when this is dropped.
#[derive(Debug)]
pub(super) struct ConnectionDir {
    path: PathBuf,
    /// To be removed in the end.
    files: Vec<PathBuf>,
    access: Access,
}

impl ConnectionDir {
    /// Makes a directory for a client, named as libqb would, and gives it to the client's user.
    pub(super) fn create(
        root: &Path,
        peer: &PeerCredentials,
        fd: i32,
        access: Access,
    ) -> io::Result<Self> {
        let server = std::process::id();
        let client = peer.pid().unwrap_or(0);
        for _ in 0..NAMES_TRIED {
            // No other process can guess the name, and so make it first.
            let random = RandomState::new().hash_one(fd) >> 32;
            let path = root.join(format!("qb-{server}-{client}-{fd}-{random:08x}"));
            match fs::mkdir(&path, Mode::RWXU) {
                Ok(()) => {}
                Err(Errno::EXIST) => continue,
                Err(errno) => return Err(errno.into()),
            }
            let dir = Self { path, files: Vec::new(), access };
            fs::chmod(&dir.path, access.dir_mode())?;
            access.assign(|uid, gid| chown(&dir.path, uid, gid))?;
            return Ok(dir);
        }
        Err(Errno::EXIST.into())
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Makes a file of a fixed length, full of zeros, and gives it to the client's user.
    ///
    /// Its space is reserved: otherwise an access would raise `SIGBUS` once the file system is full.
    pub(super) fn create_file(&mut self, name: &str, len: usize) -> io::Result<OwnedFd> {
        let path = self.path.join(name);
        let flags = OFlags::RDWR | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        let mode = Mode::RUSR | Mode::WUSR;
        let fd = fs::open(&path, flags | OFlags::NOFOLLOW, mode)?;
        self.files.push(path);
        fs::fallocate(&fd, FallocateFlags::empty(), 0, len as u64)?;
        // The mode comes first: changing it takes another privilege once the file is given away.
        fs::fchmod(&fd, self.access.mode)?;
        self.access.assign(|uid, gid| fchown(&fd, uid, gid))?;
        Ok(fd)
    }

    /// Makes an anonymous file of a fixed length, full of zeros, and offers it to the client.
    fn create_anonymous_file(&mut self, name: &str, len: usize) -> io::Result<OwnedFd> {
        let path = self.path.join(name);
        let fd = anonymous::create(len)?;
        anonymous::offer(&path, fd.try_clone()?);
        self.files.push(path);
        Ok(fd)
    }

    /// Makes the two files of a ring; `name` is that of both, less what follows it.
    pub(super) fn create_ring(
        &mut self,
        name: &str,
        size: RingSize,
        backing: Backing,
    ) -> io::Result<MappedRing> {
        let header_name = format!("{name}-header");
        let data_name = format!("{name}-data");
        let header = self.create_file(&header_name, file::LEN)?;
        let data_len = usize::try_from(size.bytes()).map_err(|_| io::ErrorKind::InvalidInput)?;
        let data = match backing {
            Backing::File => self.create_file(&data_name, data_len)?,
            Backing::Anonymous => self.create_anonymous_file(&data_name, data_len)?,
        };
        let header = Mapped::<RingHeader>::new(&header)?;
        let path_of = |name: &str| self.path.join(name).as_os_str().as_bytes().to_vec();
        header.initialise(size, &path_of(&header_name), &path_of(&data_name));
        MappedRing::new(header, &data, size)
    }

    /// Takes the files out, so that they outlive the connection.
    pub(super) fn take(&mut self) -> Self {
        Self {
            path: std::mem::take(&mut self.path),
            files: std::mem::take(&mut self.files),
            access: self.access,
        }
    }

    pub(super) fn was_taken(&self) -> bool {
        self.path.as_os_str().is_empty()
    }
}

impl Drop for ConnectionDir {
    fn drop(&mut self) {
        // Either side may have removed them already.
        for file in &self.files {
            drop(anonymous::take(file));
            let _ = fs::unlink(file);
        }
        if !self.was_taken() {
            let _ = fs::rmdir(&self.path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_anonymous_file_that_no_client_took_is_closed_with_the_connection() {
        let (socket, _peer) = tokio::net::UnixStream::pair().unwrap();
        let peer = PeerCredentials::of_tokio(&socket).unwrap();
        let root = std::env::temp_dir();
        let mut dir = ConnectionDir::create(&root, &peer, 0, Access::new(peer)).unwrap();
        let path = dir.path().to_owned();
        dir.create_anonymous_file("taken", 4096).unwrap();
        dir.create_anonymous_file("left", 4096).unwrap();
        assert!(anonymous::take(&path.join("taken")).is_some());
        drop(dir);
        assert!(anonymous::take(&path.join("left")).is_none());
        assert!(!path.exists());
    }
}
