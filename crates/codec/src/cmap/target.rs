use bytes::BufMut;

use super::{Key, Prefix, name};
use crate::qb::layout::Field;
use crate::{DecodeError, Fields};

/// The key or keys to track.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub enum Target {
    /// One key, whether or not it exists.
    Key(Key),
    /// All keys with this prefix.
    #[doc(alias = "CMAP_TRACK_PREFIX")]
    Prefix(Prefix),
}

bitflags::bitflags! {
    /// The kinds of change to track.
    #[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
    pub struct ChangeKinds: u32 {
        /// A key is deleted.
        #[doc(alias = "CMAP_TRACK_DELETE")]
        const DELETE = 1;
        /// A value changes, or its type.
        #[doc(alias = "CMAP_TRACK_MODIFY")]
        const MODIFY = 2;
        /// A key is created.
        #[doc(alias = "CMAP_TRACK_ADD")]
        const ADD = 4;
    }
}

/// The error returned for a target whose tracking would corrupt the daemon's memory.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error(
    "corosync overwrites its own memory when the name of a client's process is tracked; read it, or \
     track the keys that begin with `stats.ipcs.`"
)]
pub struct Untrackable;

/// In the bits of a TRACK_ADD: the name is a prefix.
pub(super) const PREFIX: u32 = 8;

impl Target {
    /// Fails for text among the statistics: a daemon copies the value of a statistic that is tracked
    /// to where there is room for a number. The names of its clients' processes are the only text.
    pub(super) fn check(&self) -> Result<(), Untrackable> {
        let name = match self {
            Self::Key(key) => key.as_str(),
            Self::Prefix(prefix) => prefix.as_str(),
        };
        let is_text = name.starts_with("stats.") && name.ends_with(".procname");
        if is_text { Err(Untrackable) } else { Ok(()) }
    }

    /// The bit that marks a prefix.
    pub(super) fn bit(&self) -> u32 {
        match self {
            Self::Key(_) => 0,
            Self::Prefix(_) => PREFIX,
        }
    }

    pub(super) fn write(&self, out: &mut impl BufMut) {
        match self {
            Self::Key(key) => key.put(out),
            Self::Prefix(prefix) => prefix.put(out),
        }
    }

    /// Reads the name; whether it is a prefix is known only later.
    pub(super) fn read(fields: &mut Fields<'_>) -> Result<(Key, Prefix), DecodeError> {
        let mut again = fields.clone();
        let (len, _) = name::read_asked(&mut again.clone(), "key_name")?;
        let key = Key::take(fields, "key_name")?;
        Ok((if len == 0 { Key::none() } else { key }, Prefix::take(&mut again, "prefix")?))
    }
}
