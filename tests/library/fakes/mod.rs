//! The fakes and captures, in this process.

mod confd_calls;
mod confd_captures;
mod confd_limits;
mod confd_scenarios;
mod confd_shapes;
mod engine;
mod engine_replays_captures;
mod nodes;
mod record;
mod service_captures;
mod services;
