//! Whatever becomes of a member, the group gets whole messages and the daemon serves others.

mod dropped;
mod killed;
mod message;
