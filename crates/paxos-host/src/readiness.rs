//! Decides which nodes can vote now, and how old the state of a node may be.
//!
//! | file | content |
//! |---|---|
//! | `rule.rs` | the definition |
//! | `report.rs` | [`Readiness`]: what one node says |
//! | `meter.rs` | [`Meter`]: how a running node measures this |
//! | `overview.rs` | what an operator concludes from the reports of all nodes |
//! | `tolerance.rs` | [`tolerated`]: how many more voters may fail |
//!
//! `paxos-server` exports [`Readiness`], [`Obstacle`], [`tolerated`] and [`roughly`], so they cannot change.

mod meter;
pub mod overview;
mod report;
mod rule;
mod tolerance;

pub use meter::{Links, Meter};
pub use report::{Obstacle, Readiness, Verdict, roughly};
pub use rule::is_settled;
pub use tolerance::tolerated;
