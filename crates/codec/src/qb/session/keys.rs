use super::slots::Key;

/// Marks keys of calls.
#[derive(Debug)]
#[doc(hidden)]
pub enum CallKey {}

/// Marks keys of readers.
#[derive(Debug)]
#[doc(hidden)]
pub enum ReaderKey {}

/// Identifies a call, to [take](super::Session::take) its outcome or
/// [abandon](super::Session::abandon) it.
pub type Ticket = Key<CallKey>;

/// Identifies a reader of a subscription.
pub type ReaderId = Key<ReaderKey>;

/// Which subscription. Where a service allows only one per connection, that has number 0.
pub(super) type SubscriptionId = u64;
