//! Lab 13, the project: a student writes a whole node of a replicated log, with its own messages, records and timers.
//!
//! The judge knows none of these types. It sees only what the nodes deliver, answer, send and store. So each correct
//! design passes, also one that is not Paxos.
//!
//! To read the source, take the files in this order:
//!
//! 1. `node.rs` is all that a student needs: [`Node`] and [`Out`].
//! 2. `adapter.rs` makes such a node a process of this workspace. The judge, `paxos-lab-node` and the example `project` of
//!    `paxos-bench` all run this [`Adapter`]. It hides the types of the student, so only one file is compiled after an edit.
//! 3. `stage.rs` has the five stages and their [bounds]. `plan.rs` and `step.rs` describe the faults of a run, and
//!    `faults.rs` draws them.
//! 4. `run.rs` carries out a plan in a `World` of `paxos-sim`, and `ledger.rs` checks what the nodes deliver.
//! 5. `search.rs` adds runs without a clock, which aim at no mistake. `outcome.rs` and `clock.rs` serve both kinds of runs.
//! 6. `judge.rs` tries many plans, and shortens one that fails. `pulse.rs` shows it a step without an end.
//! 7. `story.rs` tells this run with the quorums of `quorum.rs`, and `drawing.rs` draws it.
//! 8. `program.rs` is the program that `paxos lab` builds with the file of the student.
//!
//! The folder `labs` contains the files that students see.
//!
//! # What it does not do
//!
//! - The runs are samples, so "passed" is not a proof. `tests/generated` measures what they miss.
//! - It has no reads, no snapshots and no changes of members. A crash never damages a record.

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
mod pulse;

mod drawing;
mod quorum;
mod story;

mod program;

pub use adapter::{Adapter, Design};
pub use judge::{Failed, Judge};
pub use node::{Command, Data, Node, Out};
pub use paxos_messages::{Ballot, Slot};
pub use paxos_process::{Event, NodeId, NodeSet};
pub use program::main;
pub use stage::{Stage, bounds};
