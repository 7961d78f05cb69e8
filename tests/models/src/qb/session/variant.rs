//! The variants of the test service.

use std::fmt::Debug;

use quorate_codec::qb::service::{Multiplicity, Overflow, Snapshot};

/// What distinguishes services.
pub trait Variant: Clone + Debug + Send + 'static {
    /// How many subscriptions one connection can have.
    const SUBSCRIPTIONS: Multiplicity;
    /// When the daemon sends the current state.
    const SNAPSHOT: Snapshot;
    /// What happens to a reader that is too slow.
    const OVERFLOW: Overflow;
    /// Whether events name the instance they belong to.
    const HAS_INSTANCES: bool;
    /// Whether a subscription needs a preparatory request.
    const PREPARES: bool;
    /// Whether a request ends a subscription; otherwise the end of the connection does.
    const CLOSES: bool;
    /// Whether the service has a keep-alive request.
    const PINGS: bool;
    /// Whether a connection stays open for a late reply, and is pinged meanwhile.
    const AWAITS_LATE_REPLY: bool;
}

macro_rules! variants {
    ($($(#[doc = $doc:literal])+ $name:ident:
        $subscriptions:ident, $snapshot:ident, $overflow:ident,
        instances $instances:literal, prepares $prepares:literal,
        closes $closes:literal, pings $pings:literal, awaits $awaits:literal;)+) => {$(
        $(#[doc = $doc])+
        #[derive(Clone, Debug)]
        pub enum $name {}

        impl Variant for $name {
            const SUBSCRIPTIONS: Multiplicity = Multiplicity::$subscriptions;
            const SNAPSHOT: Snapshot = Snapshot::$snapshot;
            const OVERFLOW: Overflow = Overflow::$overflow;
            const HAS_INSTANCES: bool = $instances;
            const PREPARES: bool = $prepares;
            const CLOSES: bool = $closes;
            const PINGS: bool = $pings;
            const AWAITS_LATE_REPLY: bool = $awaits;
        }
    )+};
}

variants! {
    /// Like votequorum.
    Tracked: One, BeforeReply, Lag, instances true, prepares false, closes true, pings true, awaits true;
    /// Like cpg.
    Group: One, AfterReply, End, instances false, prepares true, closes false, pings false, awaits false;
    /// Like cmap.
    Keyed: Many, None, Lag, instances true, prepares false, closes true, pings true, awaits false;
    /// Like quorum.
    Stepped: One, BeforeReply, Lag, instances false, prepares true, closes true, pings true, awaits false;
    /// Like cfg.
    Plain: One, None, Lag, instances false, prepares false, closes true, pings false, awaits false;
    /// A combination that no real service has.
    Strict: Many, AfterReply, End, instances true, prepares true, closes true, pings true, awaits true;
}
