//! The examples of the help and the manual.

/// A shell command that fits a terminal of 80 columns.
pub(crate) struct Example {
    pub(crate) purpose: &'static str,
    pub(crate) line: &'static str,
}

/// Returns the examples of a subcommand. One that has subcommands shows the first few of theirs.
pub(crate) fn of(path: &str) -> impl Iterator<Item = Example> {
    let is_child =
        move |other: &str| other.rsplit_once(' ').map_or("", |(parent, _)| parent) == path;
    let own = ALL.iter().filter(move |(other, ..)| *other == path);
    let firsts = ALL.chunk_by(|a, b| a.0 == b.0).flat_map(<[_]>::first);
    let children = firsts.filter(move |(other, ..)| is_child(other)).take(3);
    own.chain(children).map(|&(_, purpose, line)| Example { purpose, line })
}

/// The subcommand, the purpose and the command line.
#[rustfmt::skip]
const ALL: &[(&str, &str, &str)] = &[
    ("status", "Show the quorum and the members", "quorate status"),
    ("status", "Run a job only while this partition is quorate", "quorate status --check --quiet && ./nightly-job"),
    ("status", "Print the ids of the members", "quorate status --json | jq '.members[]'"),
    ("doctor", "Find out what is wrong", "quorate doctor"),
    ("doctor", "Accept that n4 is switched off", "quorate doctor --allow-offline n4"),
    ("doctor", "Run as a Nagios or Icinga plugin", "quorate doctor --nagios"),
    ("top", "Monitor a fake cluster, without corosync", "quorate top --embedded"),
    ("top", "Log the state once a minute", "quorate top --json --interval 1min >> cluster.log"),
    ("nodes", "List the nodes and the links to them", "quorate nodes"),
    ("nodes", "Print the names of the nodes that are not members", "quorate nodes --json |\n  jq -r '.nodes[] | select(.state != \"member\") | .display_name'"),
    ("watch", "Record when nodes and links fail, across restarts of corosync", "quorate watch --links --timestamps --reconnect"),
    ("wait", "Start a service once this partition is quorate", "quorate wait --timeout 2min && systemctl start my-service"),
    ("reload", "See what a new file would do, before installing it", "quorate reload --dry-run --config corosync.conf.new"),
    ("reload", "Apply corosync.conf, after copying it to every node", "quorate reload"),
    ("reopen-logs", "In the postrotate script of logrotate", "quorate reopen-logs"),
    ("kill", "Make corosync on n3 exit, with a reason for its log", "quorate kill n3 --reason 'failing disk'"),
    ("shutdown", "Stop the local corosync from a script", "quorate shutdown --yes"),
    ("votes set", "Give n1 two votes", "quorate votes set n1 2"),
    ("votes set-expected", "Expect three votes, while two of five nodes are powered off", "quorate votes set-expected 3"),
    ("votes set-qdevice", "Give the quorum device one vote", "quorate votes set-qdevice 1"),
    ("cmap list", "List the configured nodes", "quorate cmap list nodelist."),
    ("cmap list", "List the statistics of the links", "quorate cmap list --stats stats.knet."),
    ("cmap get", "Print the token timeout in effect, in milliseconds", "quorate cmap get --quiet runtime.config.totem.token"),
    ("cmap set", "Create a key", "quorate cmap set app.weight u8 5"),
    ("cmap set", "Change it, keeping its type", "quorate cmap set app.weight 6"),
    ("cmap watch", "Follow the nodes that join and leave", "quorate cmap watch --prefix runtime.members."),
    ("cmap inc", "Add 2 to a key", "quorate cmap inc app.weight 2"),
    ("cmap dec", "Subtract 1 from a key", "quorate cmap dec app.weight"),
    ("cmap delete", "Delete all keys of an application", "quorate cmap delete --prefix app."),
    ("cmap load", "Set one key and delete another", r"printf 'app.weight u8 5\n^app.old\n' | quorate cmap load -"),
    ("cmap clear", "Reset the statistics of the links", "quorate cmap clear knet"),
    ("cpg groups", "List the groups and their members", "quorate cpg groups"),
    ("cpg listen", "Join a group of your own, and print its messages", "quorate cpg listen demo"),
    ("cpg send", "Send a message", "quorate cpg send demo 'hello all'"),
    ("cpg send", "Send a file as one message", "quorate cpg send demo --whole < message.bin"),
    ("cpg members", "List Pacemaker's controllers, without joining their group", r"quorate cpg members 'crmd\x00'"),
    ("notify", "Maintain a track_file for keepalived", "quorate notify --file /run/quorate/quorum"),
    ("notify", "Try a hook on a fake cluster", "quorate notify --embedded --exec sh -c 'echo \"$REASON: $QUORATE\"'"),
    ("exporter", "Serve /metrics to this host", "quorate exporter --listen 127.0.0.1:9664"),
    ("exporter", "Write a file for node_exporter", "quorate exporter --textfile /var/lib/prometheus/node-exporter/quorate.prom"),
    ("qdevice run", "Vote yes while a witness grants this partition the vote", "quorate qdevice run Witness --exec curl -fsS -m2 http://witness:8000/quorum"),
    ("qdevice register", "Register a device", "quorate qdevice register Witness"),
    ("qdevice poll", "Vote; repeat this within quorum.device.timeout", "quorate qdevice poll Witness yes"),
    ("qdevice unregister", "Remove a device", "quorate qdevice unregister Witness"),
    ("qdevice update", "Rename a device", "quorate qdevice update Witness Arbiter"),
    ("qdevice master-wins", "Let the device's vote alone make a partition quorate", "quorate qdevice master-wins Witness yes"),
    ("qdevice set-extra-info", "Publish a text to the other nodes", "quorate qdevice set-extra-info --corosync-3 site-a"),
    ("qdevice get-extra-info", "Read what the device of n2 has published", "quorate qdevice get-extra-info --corosync-3 n2"),
    ("confd be-primary", "Make the local daemon the primary n1", "quorate confd be-primary n1 --token-file token"),
    ("confd be-secondary", "Make it the secondary n2 of n1, which is at 192.0.2.1", "quorate confd be-secondary n2 n1 192.0.2.1 --token-file token"),
    ("confd watch", "Follow the HA events of the local NSO", "quorate confd watch --nso --timestamps"),
    ("confd status", "Show the role. This takes the HA socket from the current controller", "quorate confd status --token-file token"),
    ("confd check-role", "Run a job only on the primary", "quorate confd check-role primary --token-file token && ./backup"),
    ("confd be-relay", "Make a secondary a relay", "quorate confd be-relay --token-file token"),
    ("confd be-none", "Remove the daemon's role", "quorate confd be-none --token-file token"),
    ("confd secondary-dead", "Tell the primary that n2 is gone", "quorate confd secondary-dead n2 --token-file token"),
    ("confd read-only", "Refuse writes to the configuration", "quorate confd read-only on"),
    ("confd run", "Send two commands on one connection", r"printf 'be-primary n1\nstatus\n' | quorate confd run - --token-file token"),
    ("confd conformance", "Check two scratch daemons, and overwrite their databases", "quorate confd conformance --overwrite-databases --token-file token \\\n  --addr 192.0.2.1:4565 --ha-address 192.0.2.1 \\\n  --peer-addr 192.0.2.2:4565 --peer-ha-address 192.0.2.2"),
    ("fake corosync", "Serve five nodes, for `quorate status --service test`", "quorate fake corosync --nodes 5 --service test"),
    ("fake corosync", "Cut node 1 off", "echo 'partition 1 / 2,3' | quorate fake corosync --service test --script -"),
    ("fake exec", "Run a program on node 2 of `quorate fake corosync --socket-dir lab`", "quorate fake exec --socket-dir lab --node 2 -- corosync-quorumtool -s"),
    ("fake step", "Cut node 1 off, and wait until the cluster has noticed", "quorate fake step --socket-dir lab partition 1 / 2,3"),
    ("fake step", "Heal the partition", "quorate fake step --socket-dir lab merge"),
    ("fake confd", "Serve two daemons", "quorate fake confd --node n1=127.0.0.1:4565 --node n2=127.0.0.1:4566"),
    ("bench rtt", "Time sequential calls", "quorate bench rtt 10000"),
    ("bench pipeline", "Time calls with 32 in flight", "quorate bench pipeline 100000 --in-flight 32"),
    ("bench cpg", "Time messages of two sizes on a fake cluster", "quorate bench cpg 10000 --size 64,4096 --embedded"),
    ("bench connect", "Time connections", "quorate bench connect 100"),
    ("bench drain", "Time the reading of queued notifications", "quorate bench drain 10000 --embedded"),
    ("completions", "Install the completions for bash", "quorate completions bash > /etc/bash_completion.d/quorate"),
    ("man", "Install the manual, for `man quorate-status`", "quorate man /usr/local/share/man/man1"),
];

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::iter::successors;

    use clap::{Command, CommandFactory};

    use super::*;
    use crate::cli::Cli;
    use crate::util::output::join;

    fn leaves(command: &Command, path: &str) -> Vec<String> {
        let visible = command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set());
        let below = visible.flat_map(|each| leaves(each, &crate::help::path(path, each)));
        if command.has_subcommands() { below.collect() } else { vec![path.into()] }
    }

    #[test]
    fn every_example_parses_and_every_subcommand_has_one() {
        let mut shown = BTreeSet::new();
        let is_built = |path: &str| cfg!(feature = "fake") || !path.starts_with("fake ");
        for (path, purpose, line) in ALL.iter().filter(|(path, ..)| is_built(path)) {
            assert!(purpose.len() <= 76 && line.lines().all(|line| line.len() <= 78), "{line}");
            let words = shlex::split(line).unwrap().into_iter().filter(|word| !word.is_empty());
            let words = words
                .skip_while(|word| word != "quorate")
                .take_while(|word| !["|", "&&", "<", ">", ">>"].contains(&word.as_str()));
            let matches = Cli::command().try_get_matches_from(words);
            let matches = matches.unwrap_or_else(|error| panic!("{line}: {error}"));
            let names = successors(matches.subcommand(), |(_, matches)| matches.subcommand());
            assert_eq!(join(names.map(|(name, _)| name), " "), *path);
            shown.insert(*path);
        }
        let mut missing = leaves(&crate::help::for_manual(), "");
        missing.retain(|path| !shown.contains(path.as_str()));
        assert!(missing.is_empty(), "without an example: {missing:?}");
    }
}
