//! The clients against the corosync on `PATH`, compared with the tools on `PATH`.
//!
//! `lab/architectures/run` puts emulated ones there. It also runs the ignored tests, which need more.

mod captures;
mod daemon;
mod fakes;
mod services;

use qbipc::{ConnectError, ConnectOptions};
use quorate_fixtures::corosync::engine::ServiceName;
use serde_json::Value;

use self::daemon::{NODE, on_both_transports, run};

#[test]
#[ignore = "needs a corosync of the other width"]
fn nightly_a_daemon_of_the_other_width_is_refused() {
    let expected = match usize::BITS {
        64 => "it was built for 32 bits, and this program for 64",
        _ => "it was built for 64 bits, and this program for 32",
    };
    on_both_transports(async |_| {
        for service in ServiceName::ALL {
            let error = ConnectOptions::new(service.as_str()).connect().await.unwrap_err();
            let ConnectError::Unsupported { problem, .. } = error else { panic!("{error}") };
            assert_eq!(problem, expected);
        }
        let error = votequorum::Client::connect().await.unwrap_err();
        assert_eq!(error.kind(), votequorum::ErrorKind::NotSupported, "{error}");
    });
}

#[test]
#[ignore = "needs the command"]
fn nightly_the_command_agrees_with_the_tools() {
    let status = |arguments: &[&str]| {
        let output = run("quorate", &[&["status", "--json"], arguments].concat());
        serde_json::from_str::<Value>(&output).unwrap()
    };
    on_both_transports(async |daemon| {
        let live = status(&[]);
        assert_eq!(live["node_id"], NODE);
        assert_eq!(live["ring_id"], daemon.ring_id().to_string());
        assert_eq!(live["quorum_state"], "yes");

        let prefix = "runtime.config.totem.";
        let listed = run("quorate", &["cmap", "list", prefix]);
        assert!(listed.lines().count() > 10, "{listed}");
        assert_eq!(listed, run("corosync-cmapctl", &[prefix]));

        assert_eq!(status(&["--embedded"])["members"], Value::from(vec![1, 2, 3]));
    });
}
