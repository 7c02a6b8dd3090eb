//! Which nodes can vote now, and how old the state of a node may be.
//!
//! | file | content |
//! |---|---|
//! | `rule.rs` | the definition |
//! | `report.rs` | [`Readiness`]: what one node says |
//! | `monitor.rs` | how a running node measures this, and what its leader refuses |
//! | `tolerance.rs` | [`tolerated`]: how many more voters may fail |

pub(crate) mod report;
pub(crate) mod rule;
mod tolerance;

pub use report::{Obstacle, Readiness, last_write, roughly};
pub(crate) use rule::is_settled;
pub use tolerance::tolerated;
