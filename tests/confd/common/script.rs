//! A daemon that its test drives step by step.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use quorate_tests::loopback::own_address;

pub struct Script {
    pub listener: TcpListener,
}

/// A connection whose handshake is done.
pub struct Peer {
    pub stream: TcpStream,
    /// The nine bytes the client has sent.
    pub request: [u8; 9],
}

impl Script {
    pub async fn start() -> Self {
        Self { listener: TcpListener::bind(own_address()).await.unwrap() }
    }

    pub fn address(&self) -> String {
        self.listener.local_addr().unwrap().to_string()
    }

    /// Accepts a client and completes its handshake. Skips probes, which close without a handshake.
    pub async fn accept(&self) -> Peer {
        self.accept_with(&[0, 0, 78, 7, 8, 2, 0, 20, 9]).await
    }

    /// Accepts a client and answers its handshake with `reply`.
    pub async fn accept_with(&self, reply: &[u8]) -> Peer {
        loop {
            let (mut stream, _) = self.listener.accept().await.unwrap();
            let mut request = [0; 9];
            if stream.read_exact(&mut request).await.is_ok() {
                stream.write_all(reply).await.unwrap();
                return Peer { stream, request };
            }
        }
    }
}

impl Peer {
    /// Reads the next frame. The first frame is the token, and later ones are orders.
    pub async fn frame(&mut self) -> Vec<u8> {
        let len = self.stream.read_u32().await.unwrap();
        let mut frame = vec![0; len.try_into().unwrap()];
        self.stream.read_exact(&mut frame).await.unwrap();
        frame
    }

    /// Sends a frame.
    pub async fn send(&mut self, content: &[u8]) {
        let len = u32::try_from(content.len()).unwrap();
        self.stream.write_all(&[&len.to_be_bytes()[..], content].concat()).await.unwrap();
    }
}

/// Replies, encoded as Erlang terms.
pub const OK: &[u8] = b"\x83d\0\x02ok";
pub const STATUS_NONE: &[u8] = b"\x83h\x02a\x01j";
