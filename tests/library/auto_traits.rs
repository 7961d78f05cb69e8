//! Clients, their streams and their futures move between threads, as `tokio::spawn` needs it.

use quorate::{cfg, cmap, confd_ha, cpg, quorum, votequorum};

fn is_send_sync<T: Send + Sync>() {}
fn is_error<T: std::error::Error + Send + Sync + 'static>() {}
fn is_send(_: impl Send) {}

#[test]
fn clients_and_streams_are_send_and_sync() {
    is_send_sync::<votequorum::Client>();
    is_send_sync::<votequorum::Track>();
    is_send_sync::<votequorum::Watch>();
    is_send_sync::<quorum::Client>();
    is_send_sync::<quorum::Track>();
    is_send_sync::<quorum::Watch>();
    is_send_sync::<cmap::Client>();
    is_send_sync::<cmap::Stats>();
    is_send_sync::<cmap::Changes>();
    is_send_sync::<cmap::NodesWatch>();
    is_send_sync::<cfg::Client>();
    is_send_sync::<cfg::ShutdownRequests>();
    is_send_sync::<cpg::Client>();
    is_send_sync::<cpg::Member>();
    is_send_sync::<cpg::Events>();
    is_send_sync::<confd_ha::Client>();
    is_send_sync::<confd_ha::Events>();
    is_send_sync::<confd_ha::Watch>();
    is_send_sync::<confd_ha::Monitor>();
}

#[test]
fn errors_fit_a_box_of_errors() {
    is_error::<votequorum::Error>();
    is_error::<cpg::TrySendError>();
    is_error::<confd_ha::Error>();
    is_error::<cmap::WrongType>();
}

/// Never called: it only has to compile.
#[expect(dead_code, reason = "the compiler checks the futures")]
fn futures_are_send(
    votes: &votequorum::Client,
    (map, stats): (&cmap::Client, &cmap::Stats),
    (nodes, groups, member): (&cfg::Client, &cpg::Client, &cpg::Member),
    (confd, node): (&confd_ha::Client, confd_ha::Node),
) {
    is_send(votequorum::Client::connect());
    is_send(votes.local_info());
    is_send(votes.watch());
    let device = votequorum::QuorumDevice::new("example");
    is_send(device.run(votes, async {}, |_| async { votequorum::Vote::Yes }));
    is_send(map.get::<u32>("totem.token"));
    is_send(map.set("example.key", 1u32));
    is_send(map.nodes());
    is_send(stats.entries("stats."));
    is_send(nodes.node_status(1));
    is_send(nodes.shutdown_requests());
    is_send(groups.join("example"));
    is_send(member.send_confirmed("hello"));
    is_send(confd.status());
    is_send(confd.be_secondary_joined("node1", node));
}

/// Never called: it only has to compile.
#[expect(dead_code, reason = "the compiler checks the futures")]
fn futures_of_watches_are_send(
    (votes, quorum): (&mut votequorum::Watch, &mut quorum::Watch),
    (nodes, confd): (&mut cmap::NodesWatch, &mut confd_ha::Watch),
) {
    is_send(votes.changed());
    is_send(votes.wait_for(|_| true));
    is_send(quorum.changed());
    is_send(quorum.wait_for(|_| true));
    is_send(nodes.changed());
    is_send(nodes.wait_for(|_| true));
    is_send(confd.changed());
    is_send(confd.wait_for(|_| true));
}

/// Never called: it only has to compile.
#[expect(dead_code, reason = "the compiler checks the futures")]
fn futures_of_groups_are_send(member: cpg::Member, mut group: cpg::view::Group) {
    is_send(member.leave());
    is_send(cpg::view::Group::join("example"));
    is_send(cpg::view::Group::builder().join("example"));
    is_send(group.next());
    is_send(group);
}
