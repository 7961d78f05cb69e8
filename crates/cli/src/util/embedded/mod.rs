//! `--embedded`: fake daemons inside this process.

#[cfg(feature = "fake")]
mod confd;
#[cfg(feature = "fake")]
mod corosync;
#[cfg(not(feature = "fake"))]
mod disabled;

#[cfg(not(feature = "fake"))]
pub(crate) use self::disabled::{Embedded, EmbeddedConfd};
#[cfg(feature = "fake")]
pub(crate) use self::{confd::EmbeddedConfd, corosync::Embedded};

/// How an embedded cluster loses and regains quorum.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Demo {
    Once,
    Repeated,
    /// Repeated, one step a minute, so that Prometheus sees each state.
    Slow,
}
