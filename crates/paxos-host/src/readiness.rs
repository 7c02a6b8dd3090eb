//! Decides which nodes can vote now, and how stale a node's state may be. Both depend on a node's *lag*: how far its
//! log is behind the chosen slots, measured in time.
//!
//! | file | content |
//! |---|---|
//! | `lag.rs` | defines a node's lag, and with it what "can vote now" means |
//! | `report.rs` | [`Readiness`], the report of a single node |
//! | `meter.rs` | [`ReadinessMeter`], which takes the measurements on a running node |
//! | `overview.rs` | combines the reports of all nodes for an operator |
//! | `tolerance.rs` | [`tolerated`], which counts how many more voters can fail |
//!
//! `paxos-server` re-exports [`Readiness`] and [`Obstacle`].

mod lag;
mod meter;
pub mod overview;
mod report;
mod tolerance;

pub use lag::is_settled;
pub use meter::{LinkStats, ReadinessMeter};
pub use report::{Obstacle, Readiness, Verdict, format_duration};
pub use tolerance::tolerated;
