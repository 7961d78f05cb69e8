use bytes::Bytes;

use super::{Address, GroupName};

/// Selects whether an iteration lists groups or their members.
#[derive(Clone, Debug, Eq, PartialEq)]
#[doc(alias = "cpg_iteration_type_t")]
pub enum IterationType {
    /// All groups, without members.
    #[doc(alias = "CPG_ITERATION_NAME_ONLY")]
    NameOnly,
    /// The members of one group.
    #[doc(alias = "CPG_ITERATION_ONE_GROUP")]
    OneGroup(GroupName),
    /// The members of all groups.
    #[doc(alias = "CPG_ITERATION_ALL")]
    All,
}

/// ITERATIONINITIALIZE, request id 5. The reply is a handle to a snapshot.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 16 | `group_name` |
/// | 152 | `iteration_type` u32: 1, 2, or 3 |
#[derive(Clone, Debug, Eq, PartialEq)]
#[doc(alias = "cpg_iteration_initialize")]
pub struct IterationInitialize {
    /// The scope of the iteration.
    pub over: IterationType,
}

/// A group, or one of its members, as an iteration lists it.
///
/// # Wire format
///
/// The reply to ITERATIONNEXT.
///
/// | offset | field |
/// |---|---|
/// | 0 | header |
/// | 24 | `group_name` |
/// | 160 | `nodeid` u32 |
/// | 164 | `pid` u32 |
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
#[non_exhaustive]
#[doc(alias = "cpg_iteration_description_t")]
pub struct Iterated {
    /// The group's name, 0 to 128 bytes.
    pub group: Bytes,
    /// The member, or node 0 and pid 0 if only names were requested.
    pub member: Address,
}

impl Iterated {
    /// Creates an entry.
    pub fn new(group: impl Into<Bytes>, member: Address) -> Self {
        Self { group: group.into(), member }
    }
}

impl IterationInitialize {
    /// The number on the wire, and the name.
    pub(super) fn parts(&self) -> (u32, &[u8]) {
        match &self.over {
            IterationType::NameOnly => (1, &[]),
            IterationType::OneGroup(group) => (2, group.as_bytes()),
            IterationType::All => (3, &[]),
        }
    }
}
