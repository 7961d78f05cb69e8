use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::BytesMut;
use quorate_codec::qb::auth::Accepted;
use rustix::io::Errno;
use rustix::net::{self, AddressFamily, SocketFlags, SocketType, sockopt};
use tracing::warn;

use super::datagram;
use super::inbox::Inbox;
use crate::address::abstract_addr;
use crate::connect::ServerDir;
use crate::shm::{Control, Mapped};
use crate::sockets::UnixDatagram;
use crate::{
    ChannelError, ConnectError, ConnectOptions, PeerCredentials, ServiceName, TransmitError,
};

/// See the transport over shared memory.
const STOP: u32 = 1;

/// Messages in datagrams, over two sockets that are connected to what the server binds.
#[derive(Debug)]
pub(crate) struct SocketTransport {
    /// Requests out, responses in.
    response: UnixDatagram,
    /// Events in.
    event: UnixDatagram,
    control: Mapped<Control>,
    largest_request: u32,
    responses: Inbox,
    /// The response socket may be readable: it has not been found empty since its last wake-up.
    /// Atomic, because waiting takes a shared reference.
    response_announced: AtomicBool,
    events: Inbox,
    dir: ServerDir,
    control_name: String,
}

impl SocketTransport {
    pub(crate) fn open(
        accepted: &Accepted,
        options: &ConnectOptions,
        service: &ServiceName,
        peer: &PeerCredentials,
    ) -> Result<Self, ConnectError> {
        let control_name = format!("qb-control-{}", service.as_str());
        let dir = ServerDir::open(&accepted.request, &control_name, options, peer)?;
        dir.expect_name(&accepted.response, &format!("qb-{}", service.as_str()))?;
        let control = dir.open_file(&control_name, |len| match len {
            len if len >= size_of::<Control>() as u64 => Ok(()),
            _ => Err("it is too short for a control file"),
        })?;
        let control = Mapped::<Control>::new(control)
            .map_err(|source| ConnectError::File { path: dir.path_of(&control_name), source })?;
        let max_len = usize::try_from(accepted.max_msg_size).unwrap_or(usize::MAX);
        let base = &accepted.response;
        // Both have to be there before the first request: the server connects back when it first
        // answers and when it first sends an event, and does nothing else until it has.
        let response = open_datagram(base, "-response", "-request", max_len)?;
        let event = open_datagram(base, "-event", "-event-tx", max_len)?;
        let largest_request = datagram::largest(&response, max_len);
        if usize::try_from(largest_request).is_ok_and(|largest| largest < max_len) {
            // The daemon's sockets have no more room, and it drops an event for which there is none.
            warn!(
                service = service.as_str(),
                largest_request,
                max_len,
                "larger messages will be lost: raise net.core.wmem_max, and reconnect"
            );
        }
        Ok(Self {
            response,
            event,
            control,
            largest_request,
            responses: Inbox::new(max_len),
            response_announced: AtomicBool::new(false),
            events: Inbox::new(max_len),
            dir,
            control_name,
        })
    }

    pub(crate) fn response_socket(&self) -> &UnixDatagram {
        &self.response
    }

    pub(crate) fn event_socket(&self) -> &UnixDatagram {
        &self.event
    }

    pub(crate) fn event_socket_mut(&mut self) -> &mut UnixDatagram {
        &mut self.event
    }

    pub(crate) fn send(&mut self, head: &[u8], body: &[u8]) -> Result<(), TransmitError> {
        let (len, most) = (head.len().saturating_add(body.len()), self.largest_request);
        if u32::try_from(len).map_or(true, |len| len > most) {
            return Err(TransmitError::TooLong { len, most });
        }
        if self.flow_control() == STOP {
            return Err(TransmitError::Busy);
        }
        match datagram::send(self.response.as_fd(), head, body) {
            Ok(()) => {
                self.control.request.sent();
                Ok(())
            }
            Err(Errno::AGAIN | Errno::NOBUFS) => Err(TransmitError::Busy),
            Err(errno) => Err(ChannelError::from_errno(errno).into()),
        }
    }

    /// Records a wake-up of the response socket. The server counts a message after sending it, so the
    /// wake-up can arrive while the counter is still zero.
    pub(crate) fn announce_response(&self) {
        self.response_announced.store(true, Ordering::Relaxed);
    }

    /// Whether a response was announced or counted, and may not have been received yet.
    pub(crate) fn may_have_response(&self) -> bool {
        self.response_announced.load(Ordering::Relaxed) || self.control.response.has_messages()
    }

    /// Whether the server has counted an event that was not received yet.
    pub(crate) fn has_counted_event(&self) -> bool {
        self.control.event.has_messages()
    }

    pub(crate) fn pop_response(&mut self, out: &mut BytesMut) -> Result<bool, ChannelError> {
        let came = self.responses.pop(self.response.as_fd(), out)?;
        if came {
            self.control.response.received();
        } else {
            *self.response_announced.get_mut() = false;
        }
        Ok(came)
    }

    pub(crate) fn pop_event(&mut self, out: &mut BytesMut) -> Result<bool, ChannelError> {
        let came = self.events.pop(self.event.as_fd(), out)?;
        if came {
            self.control.event.received();
        }
        Ok(came)
    }

    /// The server's flow control as it is now.
    pub(crate) fn flow_control(&self) -> u32 {
        self.control.request.flow_control().load(Ordering::Relaxed)
    }

    pub(crate) fn largest_request(&self) -> u32 {
        self.largest_request
    }

    /// Removes the connection's file, by the name under which it was opened.
    pub(crate) fn remove_files(&self) {
        self.dir.remove_file(&self.control_name);
        self.dir.remove();
    }
}

/// Over sockets either side removes the connection's files when it is over, whichever is first.
impl Drop for SocketTransport {
    fn drop(&mut self) {
        self.remove_files();
    }
}

/// Connects a socket to its counterpart and binds it, both under the connection's base name.
///
/// In this order: once connected it takes messages from its counterpart alone. A socket that has a
/// name and is not connected takes them from every process of the network namespace, and the name
/// is no secret.
fn open_datagram(
    base: &[u8],
    ours: &str,
    theirs: &str,
    max_len: usize,
) -> Result<UnixDatagram, ConnectError> {
    let theirs = [base, theirs.as_bytes()].concat();
    let failed =
        |source| ConnectError::Datagram { address: format!("@{}", theirs.escape_ascii()), source };
    let socket = datagram_socket().map_err(failed)?;
    let address = abstract_addr(&theirs).map_err(failed)?;
    net::connect(&socket, &address).map_err(|errno| failed(errno.into()))?;
    bind_datagram(socket, base, ours, max_len).map_err(failed)
}

pub(crate) fn datagram_socket() -> io::Result<OwnedFd> {
    let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
    Ok(net::socket_with(AddressFamily::UNIX, SocketType::DGRAM, flags, None)?)
}

/// Binds a socket under the connection's base name, with room for messages of `max_len` bytes.
pub(crate) fn bind_datagram(
    socket: OwnedFd,
    base: &[u8],
    suffix: &str,
    max_len: usize,
) -> io::Result<UnixDatagram> {
    net::bind(&socket, &abstract_addr(&[base, suffix.as_bytes()].concat())?)?;
    if sockopt::socket_send_buffer_size(&socket)? <= max_len {
        sockopt::set_socket_send_buffer_size(&socket, max_len)?;
    }
    if sockopt::socket_recv_buffer_size(&socket)? <= max_len {
        sockopt::set_socket_recv_buffer_size(&socket, max_len)?;
    }
    UnixDatagram::from_std(socket.into())
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use quorate_codec::qb::CsError;
    use quorate_codec::qb::auth::ConnectionType;
    use quorate_codec::qb::header::{RESPONSE_LEN, ResponseHeader};

    use super::*;
    use crate::server::ListenOptions;
    use crate::transport::Transport;

    #[tokio::test]
    async fn wake_up_reveals_a_response_that_is_not_counted_yet() {
        let name = format!("qbipc-uncounted-{}", std::process::id());
        let listen = ListenOptions::new(&name).connection_type(ConnectionType::Socket);
        let mut listener = listen.listen().unwrap();
        let options = ConnectOptions::new(name).server_uids([rustix::process::geteuid().as_raw()]);
        let accept = async { listener.accept().await.unwrap().accept().await.unwrap() };
        let (client, mut server) = tokio::join!(options.connect(), accept);
        let mut client = client.unwrap();

        let response = ResponseHeader { id: 1, error: CsError::Ok }.to_bytes(RESPONSE_LEN);
        server.respond(&response).unwrap();
        assert!(client.may_have_response());
        let Transport::Socket(sockets) = &client.transport else { panic!("not over sockets") };
        // Takes back the server's count.
        sockets.control.response.received();
        assert!(!client.may_have_response());

        while !client.may_have_response() {
            poll_fn(|cx| client.poll_rung(cx)).await.unwrap();
        }
        let mut out = BytesMut::new();
        assert!(client.pop_response(&mut out).unwrap());
        assert!(!client.pop_response(&mut out).unwrap());
        assert!(!client.may_have_response());
    }
}
