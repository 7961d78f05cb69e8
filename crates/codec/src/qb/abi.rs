//! The C ABIs whose layouts libqb IPC has, and the choice among them.
//!
//! libqb and corosync exchange C structs as they lie in memory. Nearly all of their members have a
//! fixed width and are aligned to 8 bytes. The layouts of the others follow from [`Abi::HOST`]: the
//! handshake response, the header of a ring, and votequorum's ring id.
//!
//! | offset or length | 64-bit | armhf | i386 |
//! |---|---|---|---|
//! | the first path of the handshake response | 40 | 36 | 36 |
//! | the length of the semaphore, which is at 8208 | 32 | 16 | 16 |
//! | the semaphore's flag for sharing | 8216 | 8212 | 8212 |
//! | flow control | 8240 | 8224 | 8224 |
//! | the length of a ring's header file | 8252 | 8236 | 8236 |
//! | `seq` in votequorum's ring id | 8 | 8 | 4 |
//!
//! Everything else is the same, including the length of every message and the control file.

/// How a C compiler lays out the structs of libqb and corosync, apart from their byte order.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Abi {
    /// Any 64-bit architecture.
    Lp64,
    /// 32-bit ARM.
    Arm,
    /// 32-bit x86.
    I386,
}

impl Abi {
    /// The ABI of this build, which the codec reads and writes.
    ///
    /// A target without a corosync of a known layout, such as WebAssembly, gets that of 64-bit hosts.
    pub const HOST: Self = if cfg!(all(target_os = "linux", target_arch = "x86")) {
        Self::I386
    } else if cfg!(all(target_os = "linux", target_arch = "arm")) {
        Self::Arm
    } else {
        Self::Lp64
    };

    /// Returns the length of a pointer and of a `long`, in bytes.
    pub const fn pointer_len(self) -> usize {
        match self {
            Self::Lp64 => 8,
            Self::Arm | Self::I386 => 4,
        }
    }

    /// Returns the alignment of a `uint64_t` in a struct, in bytes.
    pub const fn u64_align(self) -> usize {
        match self {
            Self::Lp64 | Self::Arm => 8,
            Self::I386 => 4,
        }
    }
}

impl Default for Abi {
    fn default() -> Self {
        Self::HOST
    }
}
