//! Fuzzing: rules that must hold for every input.
//!
//! Our readers of connections, logs, snapshots, certificates and recorded runs each have a *target* here:
//! a function that takes bytes and panics if a rule does not hold.
//! Every target checks more than "the code does not panic". The first comment of each file in `targets` lists the
//! rules, for example:
//!
//! - Data that is read, written and read again is the same.
//! - The records that are read from a damaged log are exactly the first ones that were written, or the log is refused.
//! - A connection without the cluster key is not admitted.
//!
//! Three programs run the targets:
//!
//! - The tests of this crate use the seeds in `corpus`, and a few thousand inputs that [`Mutator`] makes from them.
//!   These inputs are the same in every run. The tests also measure that no target uses more memory than its limit.
//! - `cargo paxos fuzz` makes new inputs from a seed, for as long as you want.
//! - libFuzzer also sees which branches of the code an input reaches. It has its own workspace, `fuzz`, in the root of
//!   the project.
//!
//! ```
//! let frames = paxos_fuzz::Target::named("frames").expect("there is one");
//! frames.run(b"GET / HTTP/1.1\r\n\r\n");
//! ```
//!
//! An input that has once made a target panic stays in `corpus`. The name of its file begins with `failed-` and
//! describes the input.
//!
//! # What it does not do
//!
//! - Options, backups, the tables of the comparison and the requests of the coordination service have no target.
//! - Fuzzing finds no deadlocks and no races, because each target uses one thread.
//! - Paxos trusts the nodes of its cluster. So no target sends false messages of such a node to a process. The only
//!   exception is `parts`, which sends false parts of snapshots.

// The header filter of `paxos-etcd`. With a dependency on that crate, the first build of the laboratory would include the whole
// gRPC server.
#[path = "../../../crates/paxos-etcd/src/frames.rs"]
mod frames;
#[path = "../../../crates/paxos-etcd/src/headers.rs"]
mod headers;
mod mutator;
mod runner;
mod targets;

pub use mutator::Mutator;
pub use runner::{Crash, Progress, attempt, fuzz};
pub use targets::{Seed, Target};
