//! What `docs/library/runtimes.md` promises, for corosync's clients and for ConfD's.

mod dropped;
mod scheduling;

use std::time::Duration;

use quorate::{cmap, confd_ha, cpg, votequorum};
use quorate_fixtures::confd::FakeConfd;
use quorate_fixtures::corosync::engine::{Config, ServiceName};
use quorate_tests::fake::{self, Fake};
use quorate_tests::runtime::multi_thread;
use tempfile::TempDir;
use tokio::runtime::Runtime;

const MOMENT: Duration = Duration::from_millis(20);
const HOUR: Duration = Duration::from_secs(3600);

/// Fakes on threads of their own, which outlive the clients' runtimes.
struct Daemons {
    corosync: Fake,
    confd: FakeConfd,
    _runtime: Runtime,
    _dir: TempDir,
}

impl Daemons {
    fn start() -> Self {
        let corosync = Fake::start(fake::builder(Config::new([1, 2, 3])));
        let dir = tempfile::tempdir().unwrap();
        let runtime = multi_thread(1);
        let confd = FakeConfd::builder().unix(dir.path().join("ipc"));
        let confd = runtime.block_on(confd.start()).unwrap();
        Self { corosync, confd, _runtime: runtime, _dir: dir }
    }

    fn votequorum(&self) -> votequorum::Builder {
        let options = self.corosync.options(1, ServiceName::Votequorum);
        votequorum::Client::builder().connect_options(options)
    }

    fn monitor(&self) -> votequorum::MonitorBuilder {
        let options = self.corosync.options(1, ServiceName::Votequorum);
        votequorum::Monitor::builder().connect_options(options)
    }

    fn cmap(&self) -> cmap::Builder {
        cmap::Client::builder().connect_options(self.corosync.options(1, ServiceName::Cmap))
    }

    fn cpg(&self) -> cpg::Builder {
        cpg::Client::builder().connect_options(self.corosync.options(1, ServiceName::Cpg))
    }

    fn group(&self) -> cpg::view::Builder {
        cpg::view::Group::builder().connect_options(self.corosync.node(1).connect_options())
    }

    fn confd(&self) -> confd_ha::Builder {
        confd_ha::Client::builder().unix(self.confd.unix_path().unwrap()).token("t")
    }
}
