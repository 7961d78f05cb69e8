//! Single daemons for the tests of votequorum: the fake, and a real corosync.

use std::time::Duration;

use quorate_codec::votequorum::{Event, NodelistNotification, RingId};
use quorate_fixtures::corosync::FakeCorosync;
use quorate_fixtures::corosync::engine::{self, Device};
use quorate_fixtures::live::{Config, QbIpcType, wait_until};
use quorate_tests::fake::{Fake, connection_type};
use quorate_tests::live::{Cluster, Node, for_both_transports, has_corosync};
use quorate_tests::testbed::Testbed;
use votequorum::{Builder, Client};

/// How long a test waits for something that does not hang, on the slowest machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// A quorum device's timeout, in milliseconds, that outlasts every test.
pub(crate) const NEVER_EXPIRES: u32 = 300_000;

/// Starts a fake on a thread of its own. It serves only votequorum.
pub(crate) fn fake(transport: QbIpcType, config: engine::Config) -> Testbed {
    let builder = FakeCorosync::builder(config).unique_name();
    Fake::start_with_shm_root(builder.connection_type(connection_type(transport))).into()
}

/// Starts a fake of one node whose quorum device expires after `timeout_ms`.
pub(crate) fn fake_with_device(transport: QbIpcType, timeout_ms: u32) -> Testbed {
    let device = Device::new().votes(1).timeout(Duration::from_millis(timeout_ms.into()));
    fake(transport, engine::Config::new([1]).device(device))
}

/// Starts a real daemon, unless live tests are skipped.
pub(crate) fn live(config: &Config) -> Option<Testbed> {
    has_corosync().then(|| Cluster::single(config).into())
}

/// Starts a fake of one node, and a real daemon unless that is skipped.
pub(crate) fn daemons(transport: QbIpcType) -> impl Iterator<Item = Testbed> {
    std::iter::once(fake(transport, engine::Config::new([1])))
        .chain(live(&Config::single(transport)))
}

/// Runs a case on the fake and on a real daemon, over both transports.
pub(crate) fn on_every_daemon(case: impl AsyncFn(&Testbed) + Sync) {
    for_both_transports(|transport| daemons(transport).for_each(|bed| run(&bed, &case)));
}

/// Like [`on_every_daemon`], with a quorum device that expires after `timeout_ms`.
pub(crate) fn on_daemons_with_device(timeout_ms: u32, case: impl AsyncFn(&Testbed) + Sync) {
    for_both_transports(|transport| {
        run(&fake_with_device(transport, timeout_ms), &case);
        if let Some(bed) = live(&Config::single(transport).qdevice(timeout_ms, NEVER_EXPIRES)) {
            run(&bed, &case);
        }
    });
}

pub(crate) fn run(bed: &Testbed, case: &(impl AsyncFn(&Testbed) + Sync)) {
    println!("on {}", if bed.is_live() { "corosync" } else { "the fake" });
    bed.block_on(async || case(bed).await);
}

pub(crate) async fn connect(builder: Builder) -> Client {
    builder.connect().await.unwrap_or_else(|error| panic!("{error}"))
}

/// Waits until the daemon has removed the files of this process's connections.
pub(crate) fn wait_until_clean(node: &Node) {
    wait_until("the connection's files are removed", || node.shm_dirs().is_empty());
}

/// Returns a field of `corosync-quorumtool -s`.
pub(crate) fn quorumtool_text(node: &Node, field: &str) -> String {
    let mut fields = node.fields("corosync-quorumtool", &["-s"]);
    fields.remove(field).unwrap_or_else(|| panic!("no {field:?} in {fields:?}"))
}

/// Returns the number that a field of `corosync-quorumtool -s` starts with.
pub(crate) fn quorumtool_number(node: &Node, field: &str) -> u32 {
    let text = quorumtool_text(node, field);
    let number = text.split_whitespace().next().and_then(|number| number.parse().ok());
    number.unwrap_or_else(|| panic!("{field:?} is {text:?}, not a number"))
}

/// Announces a later ring of the same members, whose quorum the fake never decides.
pub(crate) fn announce_ring(fake: &FakeCorosync, rings_ahead: u64) {
    let (ring, members) = fake.membership().unwrap();
    let ring = RingId::new(ring.node, ring.seq + 4 * rings_ahead);
    fake.notify(&Event::Nodelist(NodelistNotification::new(0, ring, members)));
}
