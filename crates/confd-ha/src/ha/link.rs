//! What the driver publishes to the handles of a client.

use tokio::sync::watch;

use super::History;
use crate::Error;

/// The state of the HA socket.
#[derive(Clone, Debug)]
pub(super) enum LinkState {
    Open {
        /// The cause of the outage that this socket has ended.
        last_loss: Option<Error>,
    },
    /// The socket was lost, and the driver is reconnecting.
    Lost(Error),
    /// The socket stays closed until a caller reconnects.
    Closed(Error),
}

impl LinkState {
    /// Records a new socket, and returns whether that ends an outage.
    pub(super) fn reopen(&mut self) -> bool {
        let (Self::Lost(reason) | Self::Closed(reason)) = self else { return false };
        *self = Self::Open { last_loss: Some(reason.clone()) };
        true
    }
}

/// The state of the HA socket, as clients see it.
#[derive(Clone, Debug)]
pub(crate) struct Link {
    state: watch::Receiver<LinkState>,
    history: watch::Receiver<History>,
}

impl Link {
    pub(super) fn new(state: &watch::Sender<LinkState>, history: &watch::Sender<History>) -> Self {
        Self { state: state.subscribe(), history: history.subscribe() }
    }

    /// Whether the driver is running. It stops with its runtime.
    pub(crate) fn is_running(&self) -> bool {
        self.history.has_changed().is_ok()
    }

    /// Calls `report` with the cause whenever the client is closed, until the driver stops.
    pub(crate) async fn for_each_close(mut self, report: impl Fn(Error)) {
        self.state.mark_changed();
        while self.state.changed().await.is_ok() {
            let state = self.state.borrow_and_update().clone();
            if let LinkState::Closed(reason) = state {
                report(reason);
            }
        }
    }

    /// Waits until there is no HA socket, and returns why.
    pub(crate) async fn lost(&self) -> Error {
        let mut receiver = self.state.clone();
        let is_open = matches!(*receiver.borrow_and_update(), LinkState::Open { .. });
        if is_open && receiver.changed().await.is_err() {
            return Error::runtime_gone();
        }
        // The outage may be over by now.
        match &*receiver.borrow() {
            LinkState::Lost(reason) | LinkState::Closed(reason) => reason.clone(),
            LinkState::Open { last_loss } => last_loss.clone().unwrap_or_else(Error::runtime_gone),
        }
    }

    /// Waits until there is no HA socket. Unlike [`lost`](Self::lost), it does not wait for the cause.
    pub(crate) async fn ended(&self) {
        drop(self.history.clone().wait_for(|history| history.outage().is_some()).await);
    }

    /// Returns the history. The driver waits while it is borrowed.
    pub(crate) fn history(&self) -> watch::Ref<'_, History> {
        self.history.borrow()
    }

    /// Waits until the history changes after this call, or the driver has stopped.
    pub(crate) fn history_changed(&self) -> impl Future<Output = ()> + Send + Sync + use<> {
        let mut receiver = self.history.clone();
        receiver.mark_unchanged();
        async move { receiver.changed().await.unwrap_or_default() }
    }

    /// Waits until the HA socket is open. Fails if it is closed for good.
    pub(crate) async fn restored(&self) -> Result<(), Error> {
        let mut receiver = self.state.clone();
        let restored = receiver.wait_for(|state| !matches!(state, LinkState::Lost(_))).await;
        match restored.as_deref() {
            Ok(LinkState::Open { .. }) => Ok(()),
            Ok(LinkState::Closed(reason)) => Err(reason.clone()),
            _ => Err(Error::runtime_gone()),
        }
    }
}
