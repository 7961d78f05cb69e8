//! cpg's messages, the assembler of long ones, and the session of a member.

mod assembler;
mod messages;
pub mod session;

pub use assembler::{ASSEMBLER, operation};
pub use messages::{MESSAGES, channel};
pub use session::SESSION;
