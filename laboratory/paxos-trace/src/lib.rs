//! Records runs to files and replays them.
//!
//! A process (one node's protocol logic) is deterministic, so its *inputs* determine the entire run. A node's inputs
//! are the messages it receives, the timers that fire, its requests, the moments when all its writes become durable,
//! and its crashes. This crate writes those inputs to a file in the `paxos-run/1` format while the run is in progress.
//! The run can take place in a simulated cluster, a [`World`](paxos_sim::World), or on real nodes with network
//! connections and disks.
//!
//! Either kind of recording can be replayed in a simulated cluster, where you can check the invariants, convert the run
//! to a script, keep it as a test or draw it.
//!
//! ```text
//!  simulated cluster ──┐                                   ┌── script, Rust test
//!                      ├─ Recorder ─ paxos-run/1 ─ replay ─┼── paxos-trace/1, for Lamport's specification
//!  real nodes ─────────┘                                   └── Mermaid, SVG, text
//! ```
//!
//! Read the source in this order:
//!
//! 1. [`Recorder`] writes a run to a file.
//! 2. [`Run`] reads the whole file, and [`RunReader`] reads it as the replay proceeds.
//! 3. [`replay`] replays the run in a simulated cluster.
//! 4. [`Mermaid`], [`SpaceTime`] and [`rust_test`] turn a run into diagrams and tests.
//!
//! ```
//! use paxos_basic::Replica;
//! use paxos_messages::single::Request;
//! use paxos_process::NodeId;
//! use paxos_sim::{Choice, Header, Invariant, World};
//! use paxos_trace::{Recorder, Run, replay};
//!
//! let header = Header::new("basic", 3)?;
//! let fresh = || World::new(header.setting(), |id| Replica::<String>::new(id, header.quorums));
//!
//! let (mut world, mut recorder) = (fresh(), Recorder::of_world(Vec::new(), &header));
//! world.apply(&Choice::Request(NodeId(1), Request::Propose("a".to_owned())), &mut recorder);
//! world.stabilize(&mut recorder);
//!
//! let run = Run::read(recorder.finish()?.as_slice())?;
//! let replayed = replay(&[run], fresh(), &mut ())?;
//! assert_eq!(replayed.world, world);
//! assert_eq!(replayed.world.violated(&Invariant::ALL), None);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Limitations
//!
//! - A real node's clients aren't recorded, apart from the requests that they send to the node.
//! - A real node's recording must start when the node first starts. Replay rejects a recording that starts later.
//! - Replay also rejects the recording of a real node that restarted without its data. It accepts such a restart only
//!   in a run of a simulated cluster.

#[cfg(feature = "files")]
mod run;

#[cfg(feature = "files")]
mod replay;

mod mermaid;

mod space_time;

#[cfg(feature = "files")]
mod test_generator;

pub use mermaid::Mermaid;
#[cfg(feature = "files")]
pub use paxos_sim::Recorder;
#[cfg(feature = "files")]
pub use replay::{ReplayError, Replayed, replay, replay_first};
#[cfg(feature = "files")]
pub use run::{Input, InputKind, ReadError, Run, RunReader};
pub use space_time::SpaceTime;
#[cfg(feature = "files")]
pub use test_generator::rust_test;
