//! The command as a process: on a fake cluster of its own, against `quorate fake`, and against a real
//! corosync if it is installed.

mod admin;
mod advice;
mod bad_input;
mod broken_clusters;
mod changing;
mod cmap;
mod conf;
mod confd;
mod corosync;
mod cpg;
mod device;
mod doctor;
mod embedded;
mod exporter;
mod exporter_live;
mod exporter_packaging;
mod exporter_process;
mod fake_corosync;
pub(crate) mod fake_exec;
mod harm;
mod incomplete;
mod manual;
mod mark;
mod no_token;
mod nodes;
mod notify;
mod outages;
pub(crate) mod process;
mod qdevice_run;
mod reconnect;
mod refused;
mod released;
mod remedies;
mod target;
mod top;
