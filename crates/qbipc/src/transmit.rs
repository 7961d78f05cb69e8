use crate::{ChannelError, Connection, TransmitError};

/// A batch of outgoing requests.
///
/// Over shared memory, a server that has read a request blocks until its notification byte arrives.
/// So this guard commits the requests and sends their bytes in one step, on
/// [`finish`](Self::finish) or on drop, even during a panic.
#[derive(Debug)]
#[must_use = "requests are sent when this is finished or dropped"]
pub struct Transmit<'a> {
    connection: &'a mut Connection,
    finished: bool,
}

impl<'a> Transmit<'a> {
    pub(crate) fn new(connection: &'a mut Connection) -> Self {
        Self { connection, finished: false }
    }

    /// Adds a request: `head`, followed by `body`, which may be empty. Both are copied once.
    ///
    /// # Errors
    ///
    /// Returns [`TransmitError::Busy`] if the request has to wait, [`TransmitError::TooLong`] if it
    /// is longer than [`largest_request`](Connection::largest_request), [`TransmitError::Channel`]
    /// if the connection is unusable. On error this request is not sent, but earlier ones are.
    pub fn push(&mut self, head: &[u8], body: &[u8]) -> Result<(), TransmitError> {
        self.connection.stage(head, body)
    }

    /// Sends the requests.
    ///
    /// Also retries notification bytes that the kernel did not accept earlier.
    ///
    /// # Errors
    ///
    /// Fails if the connection is unusable.
    pub fn finish(mut self) -> Result<(), ChannelError> {
        self.finished = true;
        self.connection.commit()
    }
}

impl Drop for Transmit<'_> {
    fn drop(&mut self) {
        if !self.finished {
            // A connection that is unusable reports it again at its next use.
            let _ = self.connection.commit();
        }
    }
}
