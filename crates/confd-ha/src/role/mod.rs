//! Keeps a daemon in the role that the program has chosen.
//!
//! The program gives a [`Holder`] a [`Goal`]. The holder brings the daemon to that goal, and [reports](Report) the
//! daemon's state. The holder runs no election, does not fence, and stores nothing.
//!
//! A daemon is *closed* when it is read-only and in the role none. A primary is *open* when it accepts writes. A daemon
//! *joins* a primary to become its secondary, and starts with a *copy* of the primary's database.
//!
//! **The holder has never run against a real daemon**, like the rest of this crate. It relies on read-only
//! mode and on how a daemon evicts a controller, so run `quorate confd conformance` on yours.
//!
//! # Examples
//!
//! ```
//! use confd_ha::Client;
//! use confd_ha::role::{Goal, Holder, Report, State};
//!
//! # use quorate_fixtures::confd::FakeConfd;
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let mut fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await?;
//! # let address = fake.tcp_addr().ok_or("no TCP listener")?.to_string();
//! let daemon = Client::builder().tcp(address).token("secret");
//! # let daemon = daemon.trust_any_listener(true);
//! let mut confd = Holder::spawn(daemon, "n1");
//! confd.set_goal(Goal::Primary);
//! assert_eq!(confd.wait_for(Report::is_at_goal).await?.state, State::Open);
//!
//! # fake.restart().await?;
//! // Once the daemon restarts, another node may be primary.
//! let now = confd.wait_for(|now| now.state == State::Closed).await?;
//! assert_eq!(now.goal, Goal::Closed);
//! confd.close().await?;
//! # Ok(())
//! # }
//! ```
//!
//! # Changes of role
//!
//! Every change of role begins in the role none. The holder blocks writes before each command and again
//! after it, since the command may clear read-only mode. It opens a primary only after the daemon has
//! accepted the promotion, and its status shows the role.
//!
//! A daemon that is starting refuses commands with `BADSTATE`. The holder repeats such a command until the daemon
//! accepts it or stops, and shows the refusal as [`Report::last_error`].
//!
//! # Faults
//!
//! A fault is a command that fails, or a daemon that restarts, hangs or loses its role. After any fault the
//! holder blocks writes, and retries the request four times a second until the daemon confirms. Other steps that keep
//! failing are retried with exponential backoff, up to an interval of 8 s.
//!
//! - A primary's goal falls back to closed. **A holder never promotes again by itself**, because another node may
//!   have become primary.
//! - A secondary joins again, after at least a second in the state closed. A join that has no outcome is sent
//!   again after 30 s, and then at doubling intervals.
//!
//! # Restarts and evictions
//!
//! The daemon belongs to the controller that has its HA socket. To restart your program without closing a
//! primary, [detach](Holder::detach) the old holder, and let the new holder
//! [keep the primary](HolderBuilder::keep_primary). The new holder may also start first, and evict the old holder.
//!
//! An evicted holder sends nothing more, and ends. Its last report is [`State::MayTakeWrites`], and
//! [`Holder::changed`] then fails with [`Reason::Evicted`]. **If the evicting program is no controller, such as a
//! status query, nothing closes the daemon until you spawn another holder.**
//!
//! Like a [reconnecting client](crate::Builder::reconnect), a holder misses a takeover while it is disconnected, or if
//! the daemon stops or hangs within a second of the takeover, and then restarts. A daemon that is stopping counts as
//! taken over if it still admits clients a second after it has closed the HA socket.
//!
//! # Limits
//!
//! A state lags behind a fault by the time that it takes to notice the fault.
//!
//! - A restarted daemon is writable until the holder reaches it, unless you start the daemon in phases.
//! - A hang, or a host that has lost power, is noticed within one and a half
//!   [heartbeats](HolderBuilder::heartbeat). An evicted holder ends within 5 s, if the daemon admits clients.
//! - If another program turns read-only mode off, the mode stays off until the next heartbeat. If another program
//!   turns the mode on, the holder neither sees nor undoes that: the state stays `Open`, and writes are refused.
//! - An earlier holder can change read-only mode in the same way, in two cases. The daemon may be late in executing a
//!   request that the earlier holder sent before its eviction. And a holder that is disconnected, as after a restart,
//!   blocks writes without knowing that a new holder has taken over.
//! - Nothing happens while the process is paused or its runtime is blocked.
//! - A transaction that was open before writes were blocked may still commit.

mod daemon;
mod holder;
mod report;
mod reporter;
mod session;
mod task;

pub use self::holder::{Holder, HolderBuilder};
pub use self::report::{Goal, Reason, Report, State};
