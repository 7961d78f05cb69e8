//! Everyday operations around a refused reload, on real daemons.

use corosync_cpg::NodeId;
use corosync_cpg::view::Status;
use quorate_fixtures::live::Signal;
use quorate_tests::reload::{Edit, UDPU, accept, entry, refuse};
use quorate_tests::testbed::Testbed;
use votequorum::Vote;

use super::node_list::{DEVICE, TWO_NODE, on_corosync};
use super::program::{Program, write_on};
use super::until;
use crate::cpg::voter::Voter;

/// The programs on the first nodes of a cluster, and the state that they should have.
struct Service<'a> {
    bed: &'a Testbed,
    programs: Vec<Program>,
    state: String,
}

impl Service<'_> {
    async fn write(&mut self) {
        write_on(self.bed, &mut self.programs, &mut self.state).await;
    }

    /// Stops all programs, and starts one on each of the first `nodes`.
    async fn restart(&mut self, nodes: u32) {
        for mut program in self.programs.drain(..) {
            program.stop().await;
        }
        self.state.clear();
        for node in 1..=nodes {
            self.programs.push(Program::new(self.bed, node).await);
        }
        self.write().await;
    }

    /// Crashes the last node, and writes on the others.
    async fn fail_over(&mut self) {
        self.bed.signal(self.programs.len().try_into().unwrap(), Signal::KILL);
        self.programs.pop().unwrap().stop().await;
        Voter::connect(self.bed, 1).await.ring(self.programs.len()).await;
        self.write().await;
    }

    /// Makes the running daemons refuse a file that has `added` at the start of its node list.
    fn refuse(&self, added: &str) {
        let nodes = &self.bed.cluster().nodes[..self.programs.len()];
        refuse(nodes, &[("nodelist {\n", &format!("nodelist {{\n{added}"))]);
    }
}

/// Runs a scenario with a program on each node.
fn with_service(nodes: u32, edits: &[Edit<'_>], scenario: impl AsyncFnOnce(&mut Service<'_>)) {
    on_corosync(nodes as usize, edits, async |bed| {
        let mut service = Service { bed, programs: Vec::new(), state: String::new() };
        service.restart(nodes).await;
        scenario(&mut service).await;
    });
}

fn nothing_or_a_node() -> [String; 2] {
    [String::new(), entry(4)]
}

/// With udpu, the list is uncertain for each replica that starts after the refusal.
#[test]
#[ignore = "slow"]
fn a_majority_keeps_serving_while_the_list_is_uncertain() {
    with_service(3, UDPU, async |service| {
        service.refuse("");
        for (index, node) in (1..=3).enumerate() {
            service.programs[index].stop().await;
            service.programs[index] = Program::new(service.bed, node).await;
            service.write().await;
        }
        service.fail_over().await;
        accept(&service.bed.cluster().nodes[..2], &[]);
        service.write().await;
    });
}

/// Node 2 has 0.3.0.
#[test]
#[ignore = "slow"]
fn a_mixed_group_starts_once_a_reload_makes_the_list_certain() {
    let Some(path) = Program::build_old() else { return };
    on_corosync(3, UDPU, async |bed| {
        let nodes = &bed.cluster().nodes;
        refuse(nodes, &[]);
        let mut all =
            [Program::new(bed, 1).await, Program::old(&path, bed, 2), Program::new(bed, 3).await];
        let Program::New { replica: one, .. } = &all[0] else { unreachable!() };
        let uncertain = Status::UncertainNodeList([1, 2, 3].map(NodeId::new).into());
        let mut watch = one.watch_state();
        watch
            .wait_for(|state| state.members.len() == 3 && state.status == uncertain)
            .await
            .unwrap();
        assert_eq!(
            one.submit("x").await.unwrap_err().to_string(),
            "not applied: corosync's node list may be incomplete, as after a refused reload; reload a \
             valid corosync.conf on nodes: 1, 2, 3"
        );
        all[1].until_refused("node list may be incomplete").await;

        accept(nodes, &[]);
        write_on(bed, &mut all, &mut String::new()).await;
    });
}

#[test]
#[ignore = "slow"]
fn a_pair_keeps_its_state_while_its_programs_restart_after_a_refusal() {
    with_service(2, UDPU, async |service| {
        let restart = async |service: &mut Service<'_>, node: u32| {
            service.programs[node as usize - 1].stop().await;
            service.programs[node as usize - 1] = Program::new(service.bed, node).await;
        };
        service.refuse("");
        // Node 2 has read the list before the refusal, and node 1 is a majority by itself.
        for node in [1, 2] {
            restart(service, node).await;
            service.write().await;
        }

        restart(service, 1).await;
        let uncertain = Status::UncertainNodeList([1, 2].map(NodeId::new).into());
        for program in &service.programs {
            let Program::New { replica, .. } = program else { unreachable!() };
            until(replica, |status| *status == uncertain).await;
        }
        accept(&service.bed.cluster().nodes, &[]);
        service.write().await;
    });
}

#[test]
#[ignore = "nightly"]
fn nightly_three_nodes_fail_over_after_a_harmless_refusal() {
    for added in nothing_or_a_node() {
        with_service(3, &[], async |service| {
            service.refuse(&added);
            service.restart(3).await;
            service.fail_over().await;
        });
    }
}

#[test]
#[ignore = "nightly"]
fn nightly_a_pair_with_a_device_fails_over_after_a_harmless_refusal() {
    for added in nothing_or_a_node() {
        with_service(2, &[DEVICE], async |service| {
            let device = Voter::connect(service.bed, 1).await;
            device.register(2).await;
            service.refuse(&added);
            service.restart(2).await;
            device.voting(Vote::Yes, service.fail_over()).await;
        });
    }
}

#[test]
#[ignore = "nightly"]
fn nightly_a_pair_that_had_a_third_node_fails_over_after_a_harmless_refusal() {
    for added in nothing_or_a_node() {
        with_service(3, &[], async |service| {
            service.fail_over().await;
            accept(&service.bed.cluster().nodes[..2], &[(&entry(3), ""), TWO_NODE]);
            service.refuse(&added);
            service.restart(2).await;
            service.fail_over().await;
        });
    }
}

#[test]
#[ignore = "nightly"]
fn nightly_a_node_is_removed_and_added_after_a_refusal() {
    with_service(3, &[], async |service| {
        let pair = &service.bed.cluster().nodes[..2];
        service.fail_over().await;
        refuse(pair, &[(&entry(3), "")]);
        accept(pair, &[(&entry(3), "")]);
        service.restart(2).await;

        accept(pair, &[(&entry(2), &(entry(2) + &entry(3)))]);
        service.bed.start(3);
        service.bed.cluster().wait_for_cpg();
        service.programs.push(Program::new(service.bed, 3).await);
        service.programs[2].read().await;
        service.write().await;
        service.fail_over().await;
    });
}

#[test]
#[ignore = "nightly"]
fn nightly_an_operator_lowers_the_votes_after_a_harmless_refusal() {
    for restarts in [false, true] {
        with_service(2, &[], async |service| {
            service.refuse("");
            if restarts {
                service.restart(2).await;
            }
            service.bed.signal(1, Signal::KILL);
            service.programs.remove(0).stop().await;
            let survivor = Voter::connect(service.bed, 2).await;
            survivor.ring(1).await;
            survivor.0.set_expected(1).await.unwrap();
            service.write().await;
        });
    }
}

#[test]
#[ignore = "nightly"]
fn nightly_a_rolling_upgrade_after_a_refusal_keeps_the_state() {
    let Some(path) = Program::build_old() else { return };
    on_corosync(3, &[], async |bed| {
        let programs = [1, 2, 3].map(|node| Program::old(&path, bed, node)).into();
        let mut service = Service { bed, programs, state: String::new() };
        service.write().await;
        refuse(&bed.cluster().nodes, &[(&entry(3), "")]);
        for (index, node) in (1..=3).enumerate() {
            service.programs[index].stop().await;
            service.programs[index] = Program::new(bed, node).await;
            service.write().await;
        }
        service.fail_over().await;
    });
}
