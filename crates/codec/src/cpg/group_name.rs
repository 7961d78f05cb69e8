use std::fmt;
use std::str::FromStr;

use bytes::Bytes;

/// The name of a group: 1 to 127 bytes other than NUL, optionally followed by one NUL. It need not be
/// text.
///
/// The daemon compares length and bytes, so `"crmd"` and `"crmd\0"` are different groups. Pacemaker,
/// Proxmox and dlm include the NUL in their names.
///
/// The empty name is rejected because the daemon never removes the members of that group.
///
/// A name in a [decoded](super::Request::decode) request is not validated, and has 0 to 128 bytes.
#[derive(Clone, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
#[doc(alias = "cpg_name")]
pub struct GroupName(Bytes);

/// The error returned for an invalid [`GroupName`].
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
#[error("a group name has 1 to 127 bytes other than NUL, optionally followed by one NUL")]
pub struct InvalidGroupName(());

impl GroupName {
    /// The maximum length of a name in bytes, not counting a trailing NUL.
    #[doc(alias = "CPG_MAX_NAME_LENGTH")]
    pub const MAX_LEN: usize = 127;

    /// Creates a group name.
    ///
    /// # Errors
    ///
    /// Fails if, apart from one trailing NUL, the name is empty, longer than 127 bytes, or contains
    /// a NUL.
    pub fn new(name: impl Into<Bytes>) -> Result<Self, InvalidGroupName> {
        let name = name.into();
        let stem = name.strip_suffix(b"\0").unwrap_or(&name);
        if stem.is_empty() || stem.len() > Self::MAX_LEN || stem.contains(&0) {
            return Err(InvalidGroupName(()));
        }
        Ok(Self(name))
    }

    /// The name that a client has sent. The daemon checks whether a group may have it.
    pub(super) fn asked(name: Bytes) -> Self {
        Self(name)
    }

    /// Returns the bytes.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl AsRef<[u8]> for GroupName {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl TryFrom<&str> for GroupName {
    type Error = InvalidGroupName;

    fn try_from(name: &str) -> Result<Self, InvalidGroupName> {
        Self::new(Bytes::copy_from_slice(name.as_bytes()))
    }
}

impl FromStr for GroupName {
    type Err = InvalidGroupName;

    fn from_str(name: &str) -> Result<Self, InvalidGroupName> {
        Self::try_from(name)
    }
}

/// Formats the name, replacing invalid UTF-8.
impl fmt::Display for GroupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        String::from_utf8_lossy(&self.0).fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_hurts_a_daemon_is_no_name() {
        assert!(GroupName::try_from("").is_err());
        assert!(GroupName::try_from("a\0b").is_err());
        assert!(GroupName::new(vec![b'x'; 128]).is_err());
        assert_eq!(GroupName::new(vec![b'x'; 127]).unwrap().as_bytes().len(), 127);
        assert_eq!(GroupName::try_from("spygroup").unwrap().to_string(), "spygroup");
    }
}
