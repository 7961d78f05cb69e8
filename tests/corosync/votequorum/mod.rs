//! The client against corosync daemons: fakes, and real ones in network namespaces of their own.

mod access;
mod c_client;
mod calls;
mod cmap_example;
mod concurrency;
mod device_settings;
mod extra_info;
mod faults;
mod idle;
mod monitor;
mod monitor_live;
mod patience;
mod qdevice;
mod quorum_device;
mod reconnect;
mod support;
mod three_nodes;
mod tracking;
mod truncation;
mod undecided;
mod unhurt;
mod waiting;
mod watching;
