//! Our client against a real Pacemaker, whose status for success is 0 and whose CIB replies late.

use std::fs::File;
use std::os::fd::AsFd;
use std::process::Command;
use std::time::Duration;

use bytes::{BufMut, BytesMut};
use qbipc::ConnectOptions;
use qbipc::engine::Client;
use qbipc::engine::service::{Answer, Class, Request, Service};
use quorate_codec::qb::CsError;
use quorate_codec::qb::header::{RESPONSE_LEN, ResponseHeader};
use quorate_codec::{DecodeError, Fields};
use quorate_tests::runtime;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use super::Cluster;

const LONG: Duration = Duration::from_secs(60);

/// Pacemaker 2 extends libqb's response header, in both directions, by four words.
const HEADER_LEN: usize = RESPONSE_LEN + 16;

/// `crm_ipc_client_response`
const WANTS_REPLY: u32 = 0x200;

/// `cib_sync_call`
const SYNCHRONOUS: u32 = 0x1000;

enum Cib {}

impl Service for Cib {
    const NAME: &'static str = "cib_rw";
    const MAX_MSG_SIZE: u32 = 128 * 1024;
    type Request = Operation;
    type Reply = String;
    type Event = ();
    type Topic = ();
    type Handle = ();
    type View = ();

    fn status(header: ResponseHeader) -> Result<(), CsError> {
        if header.error.code() == 0 { Ok(()) } else { Err(CsError::FailedOperation) }
    }

    fn decode_reply(_id: i32, message: &mut BytesMut) -> Result<String, DecodeError> {
        let mut fields = Fields::new("reply", message);
        fields.skip(HEADER_LEN)?;
        Ok(String::from_utf8_lossy(fields.rest()).into_owned())
    }

    fn decode_event(_message: &mut BytesMut) -> Result<(), DecodeError> {
        Ok(())
    }
}

#[derive(Debug)]
struct Operation {
    id: i32,
    op: &'static str,
}

impl Request<Cib> for Operation {
    fn name(&self) -> &'static str {
        self.op
    }

    fn class(&self) -> Class {
        Class::Late(Answer { id: self.id, max_len: 64 * 1024 })
    }

    fn encode(&self, out: &mut BytesMut) {
        let &Self { id, op } = self;
        let xml = format!(
            "<cib_command t='cib' cib_op='{op}' cib_callid='{id}' cib_callopt='{SYNCHRONOUS}' \
             cib_clientname='test'/>\0"
        );
        out.put_slice(&ResponseHeader { id, error: 0.into() }.to_bytes(HEADER_LEN + xml.len()));
        out.put_u32_ne(xml.len().try_into().unwrap());
        // The compressed size, the flags, and the version with its padding.
        out.put_u32_ne(0);
        out.put_u32_ne(WANTS_REPLY);
        out.put_slice(&[1, 0, 0, 0]);
        out.put_slice(xml.as_bytes());
    }
}

/// Moves the calling thread into the network namespace of `process`, a directory in `/proc`.
fn enter(process: &str) -> ConnectOptions {
    let network = File::open(format!("{process}/ns/net")).unwrap();
    move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
    let hacluster = Command::new("id").args(["-u", "hacluster"]).output().unwrap().stdout;
    ConnectOptions::default()
        .shm_root(format!("{process}/root/dev/shm"))
        .server_uids([String::from_utf8(hacluster).unwrap().trim().parse().unwrap()])
        .timeout(LONG)
}

fn attribute(xml: &str, name: &str) -> i64 {
    let (_, rest) = xml.split_once(&format!(" {name}=\"")).unwrap_or_else(|| panic!("{xml}"));
    rest.split('"').next().unwrap().parse().unwrap()
}

async fn query_and_update(options: ConnectOptions) {
    let builder = Client::<Cib>::builder().connect_options(options.clone());
    let client = builder.call_timeout(LONG).connect().await.unwrap();
    let call = async |id, op| client.call(Operation { id, op }).await.unwrap();
    let before = attribute(&call(1, "cib_query").await, "epoch");
    let (bumped, after) = tokio::join!(biased; call(2, "cib_bump"), call(3, "cib_query"));
    assert_eq!(attribute(&bumped, "cib_rc"), 0);
    assert!(attribute(&after, "epoch") > before, "{after}");

    // An update is answered after a round through corosync, and nothing announces that reply.
    let mut connection = options.service(Cib::NAME).connect().await.unwrap();
    for id in 1..=5 {
        let mut message = BytesMut::new();
        Operation { id, op: "cib_bump" }.encode(&mut message);
        connection.transmit().push(&message, &[]).unwrap();
        tokio::select! {
            biased;
            () = tokio::time::sleep(LONG) => panic!("the reply woke nobody"),
            received = connection.recv_response(&mut message) => received.unwrap(),
        }
        let reply = Cib::decode_reply(id, &mut message).unwrap();
        assert_eq!((attribute(&reply, "cib_callid"), attribute(&reply, "cib_rc")), (id.into(), 0));
    }
}

#[test]
fn the_cib_is_queried_and_updated() {
    let Some(cluster) = Cluster::start(1) else { return };
    let process = cluster.process(1);
    std::thread::spawn(move || runtime::block_on(query_and_update(enter(&process))))
        .join()
        .unwrap();
}
