use super::keys::{ReaderId, Ticket};

/// A readiness notification for a call or reader.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Output {
    /// The call has completed, and its outcome can be taken.
    Completed(Ticket),
    /// The reader has items to take, or its connection state has changed.
    Readable(ReaderId),
    /// The last reader was removed from a subscription that can only be closed by disconnecting.
    Leave,
}
