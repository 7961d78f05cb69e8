//! The daemon's side of what no real daemon can be made to do: `server votequorum|cpg shm|socket`,
//! services that send as many events as they are asked for, and `server confd|confd-flood`.
//!
//! A votequorum is asked by SETEXPECTED(n), and answers when n notifications are queued at each client
//! that tracks; a cpg by MEMBERSHIP of a group called n, and n messages at each member. The cpg drops
//! what it is sent.

mod confd;
mod cpg;
#[path = "../shared/frame.rs"]
mod frame;
mod votequorum;

use std::cell::RefCell;
use std::error::Error;
use std::rc::Rc;

use qbipc::server::{Incoming, ListenOptions, ServerConnection};
use quorate_codec::qb::auth::ConnectionType;
use quorate_fixtures::confd::FakeConfd;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tokio::task::{LocalSet, spawn_blocking, spawn_local};

/// Asks the task of a client that tracks to send a number of events, and to report when it has.
type Order = (u32, oneshot::Sender<()>);

type Followers = Rc<RefCell<Vec<UnboundedSender<Order>>>>;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    tokio::select! {
        ended = serve(&arguments) => ended,
        () = end_of_input() => Ok(()),
    }
}

async fn serve(arguments: &[&str]) -> Result<(), Box<dyn Error>> {
    match arguments {
        [service @ ("votequorum" | "cpg"), "shm"] => listen(service, ConnectionType::Shm).await,
        [service @ ("votequorum" | "cpg"), "socket"] => {
            listen(service, ConnectionType::Socket).await
        }
        ["confd"] => fake_confd().await,
        ["confd-flood"] => confd::flood().await,
        _ => Err("usage: server votequorum|cpg shm|socket, or server confd|confd-flood".into()),
    }
}

/// The process that has started this closes its input when it is to end and clean up.
async fn end_of_input() {
    let reading = spawn_blocking(|| std::io::copy(&mut std::io::stdin(), &mut std::io::sink()));
    let _ = reading.await;
}

/// Prints where it listens.
async fn fake_confd() -> Result<(), Box<dyn Error>> {
    let fake = FakeConfd::builder().tcp("127.0.0.1:0").start().await?;
    println!("{}", fake.tcp_addr().ok_or("it does not listen")?);
    std::future::pending().await
}

/// What a service does for one client.
trait Service {
    fn answer(&mut self, request: &[u8]) -> Result<Answer, Box<dyn Error>>;

    /// One of the events that are sent as often as it is asked for.
    fn event(&self) -> Vec<u8>;
}

/// What a request leads to.
#[derive(Default)]
struct Answer {
    /// Events that are sent before the reply.
    events: Vec<Vec<u8>>,
    /// Whether the client follows from now on.
    follows: bool,
    /// How many events are sent to all that follow.
    order: u32,
    reply: Option<Vec<u8>>,
}

async fn listen(service: &str, connection_type: ConnectionType) -> Result<(), Box<dyn Error>> {
    let options = ListenOptions::new(service).connection_type(connection_type);
    let mut listener = options.listen()?;
    println!("listening");
    let followers = Followers::default();
    let is_cpg = service == "cpg";
    LocalSet::new()
        .run_until(async {
            loop {
                spawn_local(greet(is_cpg, listener.accept().await?, Rc::clone(&followers)));
            }
        })
        .await
}

async fn greet(is_cpg: bool, incoming: Incoming, followers: Followers) {
    let Ok(connection) = incoming.accept().await else { return };
    let (sender, orders) = unbounded_channel();
    let service: Box<dyn Service> = match is_cpg {
        true => Box::<cpg::Cpg>::default(),
        false => Box::<votequorum::Votequorum>::default(),
    };
    let mut client = Client { service, connection, followers, sender, orders };
    // However it ends, the client is gone.
    let _ = client.serve().await;
}

struct Client {
    service: Box<dyn Service>,
    connection: ServerConnection,
    followers: Followers,
    sender: UnboundedSender<Order>,
    orders: UnboundedReceiver<Order>,
}

impl Client {
    async fn serve(&mut self) -> Result<(), Box<dyn Error>> {
        let mut request = Vec::new();
        loop {
            tokio::select! {
                Some((count, done)) = self.orders.recv() => {
                    let event = self.service.event();
                    let events = std::iter::repeat_n(event.as_slice(), count as usize);
                    self.connection.send_events(events)?;
                    let _ = done.send(());
                }
                received = self.connection.recv(&mut request) => {
                    received?;
                    self.answer(&request).await?;
                }
            }
        }
    }

    async fn answer(&mut self, request: &[u8]) -> Result<(), Box<dyn Error>> {
        let Answer { events, follows, order, reply } = self.service.answer(request)?;
        self.connection.send_events(events.iter().map(Vec::as_slice))?;
        if follows {
            self.followers.borrow_mut().push(self.sender.clone());
        }
        if order > 0 {
            let orders = self.followers.borrow().clone();
            for follower in orders {
                let (done, is_done) = oneshot::channel();
                if follower.send((order, done)).is_ok() {
                    is_done.await?;
                }
            }
        }
        match reply {
            Some(reply) => Ok(self.connection.respond(&reply)?),
            None => Ok(()),
        }
    }
}
