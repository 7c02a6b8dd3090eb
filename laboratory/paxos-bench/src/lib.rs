//! A comparison of consensus protocols. All protocols run with the same key-value store, clients and faults.
//!
//! A benchmark of consensus is easy to get wrong, and it is hard to check from outside. So this crate has five rules:
//!
//! - Every protocol is a [`Contender`]: the process that users run, unchanged. All of them serve a key-value store to
//!   the same clients, and all logs have the same limits for their batches.
//! - Every run is checked, and the result is its [`Verdict`]. The client history must be linearizable, no slot may have
//!   two chosen values, and acknowledged writes must still be there after all nodes have crashed. If a check fails, the
//!   run is void, and its numbers are not used.
//! - Latency counts from the moment when an operation *should* have begun. If it counted from the sending of the
//!   request, the time that an operation waits for a busy client would be missing (*coordinated omission*).
//! - A table says [what it has run](Results::setup). A row says which settings it has ignored, and whether a limit of ours
//!   or a default has decided it: see [`Experiment::warnings`].
//! - `tests/theory.rs` checks that the simulator gives the numbers of messages, delays and syncs that the papers state.
//!
//! To read the source, take these parts in this order:
//!
//! 1. [`Setting`] has everything that is the same for all protocols, and [`Workload`] describes the requests of the
//!    clients. `window` derives the timeouts and the length of a run from them.
//! 2. `clients` implements the clients.
//! 3. `steps` has the steps of a run, which are the same for simulated and for real nodes. `sim` simulates the loop of
//!    a real node in virtual time, and `real` runs nodes as threads or as [`Processes`].
//! 4. [`Outcome`] is the result of a run.
//! 5. [`Machine`] has the costs that the simulator needs to predict measurements on a real machine.
//!
//! To compare a protocol from outside this workspace, implement [`OwnLog`], and call [`compare_with`].

mod setting;

mod change;
mod flaw;
mod network;
mod paths;
mod schedule;
mod short;
mod units;
mod window;
mod workload;

mod store;

mod contender;
mod leader;
mod own;
mod wrong;

mod clients;

mod steps;

mod sim;

mod votes;

mod real;

mod machine;

mod outcome;

mod run;
mod statistics;

mod cell;
mod ignored;

mod backend;
mod scenario;

mod input;
mod question;

mod results;

mod choices;
mod derived;
mod limits;
mod remarks;
mod setup;

mod place;
mod report;
mod table;

mod conditions;

mod files;
mod json;
mod tables;

mod archive;

mod baseline;
mod program;

pub use archive::Archive;
pub use backend::Backend;
pub use baseline::{Change, Difference, changes};
pub use cell::Cell;
pub use conditions::{Pulse, facts, facts_of};
pub use contender::{Contender, contender, contenders, unlisted};
pub use files::{draw, write};
pub use flaw::Flaw;
pub use input::changed_points;
pub use machine::Machine;
pub use network::{Network, Region};
pub use outcome::{Did, Operation, Outcome, Return, Storage, Traffic, Verdict};
pub use own::OwnLog;
pub use paths::{PATHS, Unit};
pub use paxos_kv as kv;
pub use paxos_messages as messages;
pub use paxos_process as process;
pub use paxos_quorums as quorums;
pub use place::{Placement, RoundTrips, Selection, placement_figure, placements};
pub use program::{compare_as_asked, compare_with};
pub use question::Question;
pub use real::Processes;
pub use report::{Experiment, report, validity};
pub use results::{Measured, Missing, Results};
pub use run::{Metric, Run, Times};
pub use scenario::{Claim, Effort, Scenario, Shown, scenario, scenarios};
pub use schedule::FAULTS;
pub use setting::{Costs, Fault, Setting, Timing};
pub use short::SHORT_NAMES;
pub use statistics::{Estimate, Number, Statistic, mean_of, median, percentile, percentile_of, statistic};
pub use workload::{Arrivals, Reads, Workload};

/// A time in nanoseconds: a duration, or the time since the beginning of a run. All nodes and clients of a run use one
/// clock.
pub type Time = u64;

/// A microsecond in nanoseconds.
pub const MICROSECOND: Time = 1_000;
/// A millisecond in nanoseconds.
pub const MILLISECOND: Time = 1_000_000;
/// A second in nanoseconds.
pub const SECOND: Time = 1_000_000_000;
