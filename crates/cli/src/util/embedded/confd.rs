//! A fake daemon inside this program, for machines without ConfD.

use confd_ha::{Builder, Client, Error, ErrorCode, Node};
use quorate_fixtures::confd::FakeConfd;

use crate::util::failure::Failure;

#[derive(Debug)]
pub(crate) struct EmbeddedConfd(FakeConfd);

impl EmbeddedConfd {
    /// Starts a daemon that knows of one primary, `node0` at 127.0.0.1.
    pub(crate) async fn start() -> Result<Self, Failure> {
        Ok(Self(FakeConfd::builder().tcp("127.0.0.1:0").peer(primary()).start().await?))
    }

    pub(crate) fn builder(&self) -> Builder {
        let address = self.0.tcp_addr().expect("it listens on TCP");
        Client::builder().tcp(address.to_string()).token("embedded")
    }

    /// Causes one event of each kind.
    pub(crate) async fn play(&self, builder: Builder) -> Result<(), Error> {
        let client = builder.connect().await?;
        client.be_primary("node1").await?;
        self.0.arrive(Node::new("node2", "10.0.0.2"));
        client.secondary_dead("node2").await?;
        client.be_none().await?;
        client.be_secondary_joined("node1", primary()).await?;
        self.0.lose_primary(ErrorCode::HaNoTick);
        Ok(())
    }
}

fn primary() -> Node {
    Node::new("node0", "127.0.0.1")
}
