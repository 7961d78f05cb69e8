//! The binaries of the fixtures, and the fakes beside corosync and its tools.

mod capture_bursts;
mod capture_decode;
mod capture_files;
mod capture_record;
mod capture_replay;
mod capture_secrets;
mod confd_command;
mod configured;
mod engine_against_daemons;
mod fake_confd;
mod fake_confd_cluster;
mod fake_corosync;
mod histories;
mod live;
pub(crate) mod pacemaker;
mod restarts;
mod tools;
