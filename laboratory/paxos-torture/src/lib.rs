//! Tests a store of real processes: injects faults, and checks the run. `paxos torture` is this library with flags and
//! output. `maelstrom.rs` is a node for Maelstrom, which tests a store in a similar way.
//!
//! To read the source, take the files in this order:
//!
//! 1. `combination.rs` selects the features with a seed, and `plan.rs` the faults.
//! 2. `network.rs` has the proxies between the nodes. You can also use them without the rest.
//! 3. `nemesis.rs` injects the faults and checks how the processes end. `changes.rs` adds and removes nodes, and
//!    `copy.rs` makes old copies of their data.
//! 4. `run.rs` executes the run, `witness.rs` looks for stale reads, and `verdict.rs` checks its results.
//!
//! The processes are those of `paxos cluster`, and the clients are those of `paxos kv load`.

mod changes;
mod combination;
mod copy;
pub mod maelstrom;
mod nemesis;
mod network;
mod plan;
mod run;
mod verdict;
mod witness;

pub use combination::Combination;
pub use copy::OldCopy;
pub use nemesis::Record;
pub use network::{Direction, LinkFaults, Network};
pub use paxos_quick::flags::torture::Features;
pub use plan::Plan;
pub use run::Run;
pub use verdict::{Facts, Verdict};
pub use witness::DirectReads;
