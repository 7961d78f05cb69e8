//! Files for the reader of corosync.conf.

use super::Seeds;

macro_rules! files {
    ($($name:literal),*) => {
        [$((
            $name,
            &include_bytes!(concat!("../../../crates/fixtures/tests/configurations/", $name, ".conf"))[..],
        )),*]
    };
}

pub(super) fn add(seeds: &mut Seeds) {
    for (name, bytes) in files!("device", "links", "pcs", "proxmox", "two-nodes") {
        seeds.add("corosync_conf", name, bytes);
    }
    let rare = "logging {\nlogging_daemon {\nname: corosync\nsubsys: A\ndebug: on\n}\n}\n\
        totem.interface {\nmember {\nmemberaddr: a\n}\n}\nuidgid {\ngid: staff\n}\n\
        resources {\nsystem {\nload {\npoll_period: -1\n}\n}\n}\n";
    seeds.add("corosync_conf", "rare sections", rare.as_bytes());
    let keys: String = ('a'..='z').map(|name| format!("{name}:\n")).collect();
    let deep = ["a{\n".repeat(126), keys, "}\n".repeat(126)].concat();
    seeds.add("corosync_conf", "deep", deep.as_bytes());
}
