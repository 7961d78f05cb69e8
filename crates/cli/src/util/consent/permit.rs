//! The changes that can do harm.
#![expect(clippy::disallowed_methods, reason = "they need a permit here")]

use corosync_cfg::{Admin, ShutdownKind};
use corosync_cmap::{Key, Value, Watched};
use corosync_cpg::{Events, Member};
use qbipc::engine::{self, Error};
use quorate_codec::votequorum::{Request, Votequorum};
use votequorum::{NodeId, QuorumDevice, Vote};

/// Shows that a change is harmless, or has the operator's consent.
///
/// Only [`Consent::permit`](super::Consent::permit) creates one.
pub(crate) struct Permit(pub(super) ());

impl Permit {
    pub(crate) async fn reload(&self, admin: &Admin) -> Result<(), Error> {
        admin.reload_config().await
    }

    pub(crate) async fn kill(
        &self,
        admin: &Admin,
        node: NodeId,
        reason: &str,
    ) -> Result<(), Error> {
        admin.kill_node(node, reason).await
    }

    pub(crate) async fn shut_down(&self, admin: &Admin, kind: ShutdownKind) -> Result<(), Error> {
        admin.shut_down(kind).await
    }

    pub(crate) async fn set_expected(
        &self,
        client: &votequorum::Client,
        votes: u32,
    ) -> Result<(), Error> {
        client.set_expected(votes).await
    }

    /// Sets the votes of a node, or of the quorum device.
    pub(crate) async fn set_votes(
        &self,
        client: &votequorum::Client,
        voter: NodeId,
        votes: u32,
    ) -> Result<(), Error> {
        match voter {
            NodeId::QDEVICE => client.set_qdevice_votes(votes).await,
            node => client.set_votes(node, votes).await,
        }
    }

    /// Sends a request directly, because [`votequorum::Client`] takes only device names in UTF-8.
    pub(crate) async fn send(
        &self,
        client: &engine::Client<Votequorum>,
        request: Request,
    ) -> Result<(), Error> {
        match request {
            Request::QdeviceRegister(_) => client.send_before_exit(request).await,
            _ => client.send(request).await,
        }
    }

    pub(crate) async fn run_device<F: Future<Output = Vote>>(
        &self,
        name: &str,
        client: &votequorum::Client,
        shutdown: impl Future<Output = ()>,
        vote: impl Fn() -> F,
    ) -> Result<(), Error> {
        QuorumDevice::new(name).run(client, shutdown, |_| vote()).await
    }

    pub(crate) async fn set(
        &self,
        client: &corosync_cmap::Client,
        key: &Key,
        value: Value,
    ) -> Result<(), Error> {
        client.set(key, value).await
    }

    pub(crate) async fn adjust(
        &self,
        client: &corosync_cmap::Client,
        key: &Key,
        step: i32,
    ) -> Result<(), Error> {
        client.adjust(key, step).await
    }

    pub(crate) async fn delete(
        &self,
        client: &corosync_cmap::Client,
        key: &Key,
    ) -> Result<(), Error> {
        client.delete(key).await
    }

    /// Lets a watch cover any key.
    pub(crate) fn unrestricted(&self, watched: Watched) -> Watched {
        watched.allow_daemon_crash()
    }

    pub(crate) async fn join(
        &self,
        client: &corosync_cpg::Client,
        group: &[u8],
    ) -> Result<(Member, Events), Error> {
        client.join(group).await
    }
}
