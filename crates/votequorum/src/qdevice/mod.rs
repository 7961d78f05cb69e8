//! What a quorum device asks of corosync: its calls, and [`QuorumDevice`], which makes them in time.

mod extra_info;
mod quorum_device;

pub use extra_info::{Corosync3, ExtraInfo};
pub use quorum_device::{Membership, QuorumDevice};

use quorate_codec::votequorum::qdevice_master_wins::QdeviceMasterWins;
use quorate_codec::votequorum::qdevice_poll::QdevicePoll;
use quorate_codec::votequorum::qdevice_register::QdeviceRegister;
use quorate_codec::votequorum::qdevice_unregister::QdeviceUnregister;
use quorate_codec::votequorum::qdevice_update::QdeviceUpdate;
use quorate_codec::votequorum::{MasterWins, QdeviceName, Request, RingId, Vote};

#[expect(unused_imports, reason = "for the documentation")]
use crate::CsError;
use crate::{Client, Error};

/// Low-level quorum device calls. [`QuorumDevice`] wraps them.
///
/// A device is registered with the daemon, not with the connection: it stays registered when the
/// connection closes, and any connection may poll in its name. A name must be 1 to 254 bytes long,
/// without NUL. Invalid names are rejected before anything is sent.
impl Client {
    /// Registers a quorum device.
    ///
    /// Returns when the registration has propagated to all nodes. Other calls on this connection
    /// wait until then, because their replies would overtake this one and could not be told from
    /// it.
    ///
    /// QDEVICE_REGISTER, request id 5.
    ///
    /// # Errors
    ///
    /// - [`CsError::Exist`]: a device with a different name is registered, here or on another node.
    /// - [`CsError::TryAgain`]: another registration is in progress on this node.
    /// - [`CsError::Access`]: the daemon's device configuration is not valid.
    ///
    /// # Cancel safety
    ///
    /// The device may be registered even if the future is dropped.
    #[doc(alias = "votequorum_qdevice_register")]
    pub async fn qdevice_register(&self, name: &str) -> Result<(), Error> {
        let name = Self::device_name(name)?;
        self.inner.send(Request::QdeviceRegister(QdeviceRegister { name })).await
    }

    /// Unregisters a quorum device.
    ///
    /// QDEVICE_UNREGISTER, request id 6.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`]: no device is registered.
    /// - [`CsError::InvalidParam`]: the registered device has a different name.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_qdevice_unregister")]
    pub async fn qdevice_unregister(&self, name: &str) -> Result<(), Error> {
        let name = Self::device_name(name)?;
        self.inner.send(Request::QdeviceUnregister(QdeviceUnregister { name })).await
    }

    /// Renames a quorum device.
    ///
    /// Returns before the new name has propagated to all nodes.
    ///
    /// QDEVICE_UPDATE, request id 7.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`]: no device is registered.
    /// - [`CsError::InvalidParam`]: the registered device is not named `old_name`.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_qdevice_update")]
    pub async fn qdevice_update(&self, old_name: &str, new_name: &str) -> Result<(), Error> {
        let (old_name, new_name) = (Self::device_name(old_name)?, Self::device_name(new_name)?);
        self.inner.send(Request::QdeviceUpdate(QdeviceUpdate { old_name, new_name })).await
    }

    /// Reports that the quorum device is alive, and casts its vote.
    ///
    /// Must be repeated within `quorum.device.timeout`, which defaults to 10 s. After a membership
    /// change the daemon waits for a poll with the new ring id, which arrives in an
    /// [`Event::Nodelist`](crate::Event::Nodelist), before it decides on quorum: at most for
    /// `quorum.device.sync_timeout`, which defaults to 30 s.
    ///
    /// QDEVICE_POLL, request id 8.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`]: no device is registered.
    /// - [`CsError::MessageError`]: `ring_id` is not the current one.
    /// - [`CsError::InvalidParam`]: the registered device has a different name.
    /// - [`CsError::Access`]: the daemon's device configuration is not valid.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_qdevice_poll")]
    pub async fn qdevice_poll(&self, name: &str, vote: Vote, ring_id: RingId) -> Result<(), Error> {
        let name = Self::device_name(name)?;
        self.inner.send(Request::QdevicePoll(QdevicePoll { name, vote, ring_id })).await
    }

    /// Sets whether the quorum device's vote alone makes a partition quorate.
    ///
    /// QDEVICE_MASTER_WINS, request id 9.
    ///
    /// # Errors
    ///
    /// - [`CsError::NotExist`]: no device is registered.
    /// - [`CsError::InvalidParam`]: the registered device has a different name.
    /// - [`CsError::Access`]: the daemon's device configuration is not valid.
    ///
    /// # Cancel safety
    ///
    /// See [`Client`].
    #[doc(alias = "votequorum_qdevice_master_wins")]
    pub async fn qdevice_master_wins(&self, name: &str, allow: MasterWins) -> Result<(), Error> {
        let name = Self::device_name(name)?;
        self.inner.send(Request::QdeviceMasterWins(QdeviceMasterWins { name, allow })).await
    }

    /// A device's name, checked.
    fn device_name(name: &str) -> Result<QdeviceName, Error> {
        QdeviceName::new(name).map_err(Error::invalid_input)
    }
}
