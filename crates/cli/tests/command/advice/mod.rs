//! The advice of `doctor` is safe to follow, and the predictions of `reload --dry-run` come true.

mod alerts;
mod cases;
mod causes;
mod consent;
mod histories;
mod maintenance;
mod observed;
mod operator;
mod qnetd;
mod reloading;
mod restoring;
mod rig;
mod tie_breaker;
mod votes;
