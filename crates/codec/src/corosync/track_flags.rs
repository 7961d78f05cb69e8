use bitflags::bitflags;

use super::flags_as_text;

bitflags! {
    /// Selects the notifications of a subscription (`CS_TRACK_*`).
    ///
    /// Formatted as names separated by ` | `, such as `CURRENT | CHANGES`. Unrecognized bits are
    /// hexadecimal, and no flags are `0x0`.
    #[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
    pub struct TrackFlags: u32 {
        /// The current state, once.
        #[doc(alias = "CS_TRACK_CURRENT")]
        const CURRENT = 1;
        /// The current state, then every change.
        #[doc(alias = "CS_TRACK_CHANGES")]
        const CHANGES = 1 << 1;
        /// Every change, without the current state.
        #[doc(alias = "CS_TRACK_CHANGES_ONLY")]
        const CHANGES_ONLY = 1 << 2;

        const _ = !0;
    }
}

impl TrackFlags {
    /// Returns `true` if notifications continue after the daemon's reply.
    pub const fn follows_changes(self) -> bool {
        self.intersects(Self::CHANGES.union(Self::CHANGES_ONLY))
    }

    /// Returns whether the daemon sends the current state first: a nodelist, then a quorum
    /// notification.
    pub const fn starts_with_current(self) -> bool {
        self.intersects(Self::CURRENT.union(Self::CHANGES))
    }
}

flags_as_text!(TrackFlags);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_text() {
        assert_eq!(TrackFlags::from_bits_retain(3).to_string(), "CURRENT | CHANGES");
        assert_eq!("CHANGES_ONLY".parse(), Ok(TrackFlags::CHANGES_ONLY));
    }
}
