//! The processes of one run.

use std::collections::HashSet;

use procfs::process::{Process, Stat, all_processes};
use rustix::process::{Pid, Signal, getpid, kill_process, kill_process_group};

/// The members of some sessions, and of every session that one of their children is in.
///
/// A process can leave its process group, but its session only by starting another. So the one that is
/// missed is a daemon: it has its own session, and its parent has exited.
pub(super) struct Family {
    sessions: HashSet<i32>,
}

impl Family {
    pub(super) fn led_by(leaders: impl IntoIterator<Item = Pid>) -> Self {
        Self { sessions: leaders.into_iter().map(|pid| pid.as_raw_nonzero().get()).collect() }
    }

    /// Sends SIGTERM to every member, this process included if it is one.
    pub(super) fn terminate(&mut self) {
        let mut groups: HashSet<_> = self.members().iter().map(|member| member.pgrp).collect();
        groups.extend(&self.sessions);
        for group in groups.into_iter().filter_map(Pid::from_raw) {
            let _ = kill_process_group(group, Signal::TERM);
        }
    }

    /// Kills every member but this process, including those that are forked meanwhile.
    pub(super) fn kill(&mut self) {
        let mut seen = HashSet::from([getpid()]);
        loop {
            let members = self.members().into_iter().filter_map(|member| Pid::from_raw(member.pid));
            let new = members.filter(|pid| seen.insert(*pid));
            if new.filter(|pid| kill_process(*pid, Signal::KILL).is_ok()).count() == 0 {
                break;
            }
        }
        // Without /proc, only the leaders' groups are known.
        let leaders = self.sessions.iter().copied().filter_map(Pid::from_raw);
        for leader in leaders.filter(|leader| *leader != getpid()) {
            let _ = kill_process_group(leader, Signal::KILL);
        }
    }

    /// Finds the members, and remembers their sessions for when their parents are gone.
    fn members(&mut self) -> Vec<Stat> {
        // The ids in a /proc of another namespace would name other processes here.
        if !Process::myself().is_ok_and(|own| Pid::from_raw(own.pid) == Some(getpid())) {
            return Vec::new();
        }
        let processes = all_processes().into_iter().flatten().flatten();
        let mut others: Vec<_> = processes.filter_map(|process| process.stat().ok()).collect();
        let (mut members, mut pids) = (Vec::new(), HashSet::new());
        loop {
            let found: Vec<_>;
            (found, others) = others.into_iter().partition(|process| {
                self.sessions.contains(&process.session) || pids.contains(&process.ppid)
            });
            if found.is_empty() {
                return members;
            }
            pids.extend(found.iter().map(|member| member.pid));
            self.sessions.extend(found.iter().map(|member| member.session).filter(|id| *id > 0));
            members.extend(found);
        }
    }
}
