//! Tests the key-value store by running its nodes as real processes, injecting faults and checking the results. The
//! `paxos torture` command adds flags and output to this library. Separately, `maelstrom.rs` provides a node for
//! Maelstrom, a tool that tests stores in a similar way.
//!
//! Read the source in this order:
//!
//! 1. `combination.rs` uses a seed to select the features, and `plan.rs` selects the faults.
//! 2. `network.rs` implements the proxies between the nodes, which you can also use on their own.
//! 3. `nemesis.rs` injects the faults and checks how the processes exit. `operator.rs` adds and removes nodes, and
//!    `copy.rs` makes stale copies of their data.
//! 4. `run.rs` executes the run, `witness.rs` looks for stale reads, and `verdict.rs` checks the run's results.
//!
//! The test uses the same node processes as `paxos cluster` and the same clients as `paxos kv load`.

mod combination;
mod copy;
mod labels;
pub mod maelstrom;
mod nemesis;
mod network;
mod operator;
mod plan;
mod run;
mod verdict;
mod witness;

pub use combination::Combination;
pub use copy::OldCopy;
pub use nemesis::Observations;
pub use network::{Direction, LinkFaults, Network};
pub use paxos_quick::flags::torture::Features;
pub use plan::Plan;
pub use run::Run;
pub use verdict::{Facts, Verdict};
pub use witness::DirectReads;
