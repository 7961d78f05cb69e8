/// Implements the methods that clients of all services have, for a type that keeps the engine's
/// [`Client`](crate::engine::Client) in a field `inner`.
///
/// ```
/// # use quorate_codec::quorum::Quorum;
/// /// A client of corosync's quorum service.
/// #[derive(Clone)]
/// pub struct Client {
///     inner: qbipc::engine::Client<Quorum>,
/// }
///
/// qbipc::client_methods! {
///     impl Client {
///         #[doc(alias = "quorum_fd_get")]
///         event_fd;
///         #[doc(alias = "quorum_finalize")]
///         close;
///     }
/// }
/// ```
#[macro_export]
macro_rules! client_methods {
    (impl $Client:ident { $(#[$event_fd:meta])* event_fd; $(#[$close:meta])* close; }) => {
        impl $Client {
            /// Returns the transport, which the daemon chooses (`system.qb_ipc_type`), or `None`
            /// while disconnected.
            pub fn transport(&self) -> Option<$crate::engine::Transport> {
                self.inner.transport()
            }

            /// Returns a descriptor that is readable while events are pending, for event loops
            /// other than
            /// tokio's.
            ///
            /// # Errors
            ///
            /// Fails if the descriptor limit is reached.
            $(#[$event_fd])*
            pub fn event_fd(&self) -> std::io::Result<$crate::engine::EventFd> {
                self.inner.event_fd()
            }

            /// Waits for the calls in flight to complete, then closes the client.
            ///
            /// New calls on any clone fail, and event streams end with an error.
            ///
            /// # Errors
            ///
            /// Returns [`Timeout`]($crate::engine::ErrorKind::Timeout) if calls are still in flight
            /// at the deadline. The client is closed even on error.
            ///
            /// # Cancel safety
            ///
            /// If the future is dropped, the client still closes once those calls complete.
            ///
            /// # Panics
            ///
            /// See [`Self`].
            $(#[$close])*
            pub async fn close(&self) -> Result<(), $crate::engine::Error> {
                self.inner.close().await
            }

            /// Returns whether the client is closed.
            pub fn is_closed(&self) -> bool {
                self.inner.is_closed()
            }

            /// Waits until the client is closed, and returns the reason.
            ///
            /// # Cancel safety
            ///
            /// This method is cancel safe.
            pub async fn closed(&self) -> $crate::engine::Error {
                self.inner.closed().await
            }
        }

        impl std::fmt::Debug for $Client {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                self.inner.fmt(f)
            }
        }
    };
}
