//! Three shells: each node has a controller that is this command.

use std::process::Stdio;

use serde_json::Value;

use super::confd;
use crate::command::process::{Running, json_lines, quorate};

/// Nodes n1, n2 and n3, and where they listen.
struct Cluster {
    process: Running,
    addresses: Vec<String>,
}

impl Cluster {
    fn start() -> Self {
        let names = ["n1", "n2", "n3"];
        let nodes = names.iter().flat_map(|name| ["--node".into(), format!("{name}=127.0.0.1:0")]);
        let mut process = Running::start(quorate("fake confd").args(nodes).stdin(Stdio::piped()));
        let addresses = names.iter().map(|name| {
            let line = process.line().unwrap();
            line.strip_prefix(&format!("{name} listening on ")).unwrap().to_owned()
        });
        let addresses = addresses.collect();
        Self { process, addresses }
    }

    /// Gives a node an order that is obeyed.
    fn give(&self, node: usize, order: &str) -> Value {
        let mut command = confd(order);
        let output =
            command.args(["--json", "--addr", &self.addresses[node - 1]]).output().unwrap();
        let answer = json_lines(&output).remove(0);
        assert_eq!(answer["ok"], true, "{order}: {answer}");
        answer
    }

    /// Makes something happen, and returns the answer to it.
    fn ask(&mut self, command: &str) -> String {
        self.process.tell(command);
        self.process.line().unwrap()
    }
}

#[test]
fn the_usual_order_of_three_shells() {
    let mut cluster = Cluster::start();
    cluster.give(1, "be-primary n1");
    cluster.give(2, "be-secondary n2 n1 127.0.0.1");
    cluster.give(3, "be-secondary n3 n1 127.0.0.1");
    assert_eq!(cluster.give(1, "status")["nodes"].as_array().unwrap().len(), 2);
    assert_eq!(cluster.ask("crash n1"), "ok");
    assert_eq!(cluster.give(2, "status")["state"], "none");
    cluster.give(2, "be-primary n2");
    cluster.give(3, "be-secondary n3 n2 127.0.0.1");
    assert_eq!(cluster.give(2, "status")["nodes"][0]["id"], "n3");
    assert_eq!(cluster.ask("restart n1"), "ok");
    cluster.give(1, "be-secondary n1 n2 127.0.0.1");
    let status = "ok n1 secondary phase 2 [n2]; n2 primary phase 2 [n3 n1]; \
                  n3 secondary phase 2 [n2]";
    assert_eq!(cluster.ask("status"), status);
}
