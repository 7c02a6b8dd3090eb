//! Lab 13, the final project, in which a student writes a complete replicated log node with its own messages, disk
//! records and timers.
//!
//! The grader knows nothing about these types. It observes only what the nodes deliver, reply, send and store, so any
//! correct design passes, even one that isn't Paxos.
//!
//! Read the source in this order:
//!
//! 1. `node.rs` contains everything that a student needs: [`Node`] and [`Out`].
//! 2. `adapter.rs` wraps the student's node as a *process*, the interface through which this workspace runs protocols.
//!    The grader, `paxos-lab-node` and the `project` example in `paxos-bench` all run this [`Adapter`]. It hides the
//!    student's types, so only one file needs recompiling after an edit.
//! 3. `stage.rs` defines the five stages and their [bounds]. `plan.rs` and `step.rs` describe a run's *plan*, its
//!    sequence of commands and faults, and `faults.rs` generates plans at random.
//! 4. `run.rs` executes a plan in a `World`, the simulated cluster from `paxos-sim`, and `ledger.rs` checks what the
//!    nodes deliver.
//! 5. `search.rs` adds untimed runs, which don't target any particular bug. `outcome.rs` and `clock.rs` are shared by
//!    both kinds of run.
//! 6. `judge.rs` is the grader, which tries many plans and shrinks one that fails. `watchdog.rs` lets it detect a step
//!    that never finishes.
//! 7. `trace.rs` records and explains the failing run, including the quorums found by `quorum.rs`, and `drawing.rs`
//!    draws it.
//! 8. `program.rs` is the program that `paxos lab` builds together with the student's file.
//!
//! The `labs` folder contains the files that students see.
//!
//! # Limitations
//!
//! - The grader tries only a sample of the possible runs, so passing doesn't prove that a node is correct.
//!   `tests/generated` measures what the sample misses.
//! - The project doesn't cover reads, snapshots or membership changes, and a crash never corrupts a record.

mod node;

mod adapter;

mod clock;
mod faults;
mod plan;
mod stage;
mod step;

mod ledger;
mod outcome;
mod run;
mod search;

mod judge;
mod watchdog;

mod drawing;
mod quorum;
mod trace;

mod program;

pub use adapter::{Adapter, Design};
pub use judge::{Failed, Judge};
pub use node::{Command, Data, Node, Out};
pub use paxos_messages::{Ballot, Slot};
pub use paxos_process::{Event, NodeId, NodeSet};
pub use program::{main, print_for_node};
pub use stage::{Stage, bounds};
