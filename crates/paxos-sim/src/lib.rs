//! A deterministic cluster simulator in which every run is a list of choices.
//!
//! A [`World`] holds the state of a cluster between two events: its processes (the protocol's state machines, one per
//! node), the synced and unsynced records on their disks, the votes that are waiting for a disk sync, the timers, and
//! the messages in flight. A [`Choice`] is one thing that can happen next. A run is a list of choices, and so is a
//! counterexample. There are several ways to make these choices:
//!
//! - [`Random`] derives them from a seed. The same seed always produces exactly the same run.
//! - [`Script`] reads them from a text file that you write. The file also states the expected results, so it can serve
//!   as an example, a test or a replay.
//! - [`timed`] follows a simulated clock, and derives delays, syncs, timers and faults from a seed.
//! - The model checker, `paxos-check`, explores every choice.
//!
//! [`conformance`](mod@conformance) uses runs on the simulated clock to check that a protocol follows the rules of
//! `paxos-process`.
//!
//! The world isn't tied to a protocol. It runs any [`Process`](paxos_process::Process) that implements
//! [`Observed`](paxos_messages::Observed), and can check the [`Invariant`]s after each step. The invariants are defined
//! over the messages that were *sent* (promises, votes and proposals), regardless of what the processes believe. To
//! follow a run, pass in an observer (a [`Watch`]), which receives each event as a [`Happening`].
//!
//! # What can happen
//!
//! - The network can reorder, delay, duplicate or drop messages.
//! - A link can fail in one or both directions and recover later.
//! - A node can crash at any moment, losing some or all of its unsynced records and the votes that were waiting for
//!   them. It restarts from the records on its disk.
//!
//! The network never invents messages. Synced records are lost only when the whole disk is lost, which happens only if
//! the protocol has a rule for recovering from that.
//!
//! The `random` feature, enabled by default, adds random runs and the simulated clock. Scripts don't need it.
//!
//! ```toml
//! [dependencies]
//! paxos-sim = { git = "URL", rev = "COMMIT" }
//! paxos-basic = { git = "URL", rev = "COMMIT" }
//! ```
//!
//! ```
//! use paxos_basic::{
//!     Replica,
//!     messages::single::Request,
//!     process::{NodeId, NodeSet},
//!     quorums::Quorums,
//! };
//! use paxos_sim::{Choice, Invariant, Setting, World};
//!
//! let quorums = Quorums::majority(NodeSet::first(3))?;
//! let mut world = World::new(Setting::new(quorums), |id| Replica::new(id, quorums));
//! world.apply(&Choice::Request(NodeId(1), Request::Propose("a")), &mut ());
//! assert!(world.network().is_empty(), "the ballot is not on disk yet, so no message has been sent");
//! world.apply(&Choice::Sync(NodeId(1)), &mut ());
//! assert_eq!(world.network().len(), 3, "a Prepare to each node, including the sender");
//! world.stabilize(&mut ());
//! assert_eq!(world.process(NodeId(3)).learner().learned(), Some(&"a"));
//! assert_eq!(world.violated(&Invariant::ALL), None);
//! # Ok::<(), paxos_basic::quorums::QuorumError>(())
//! ```
//!
//! Multi-Paxos, Raft and EPaxos replicas start with [`Tuning::SHIPPED`], which later versions may extend. To replay a
//! script or a recorded run on them, call [`tuned`](Tunable::tuned) on each replica with the options that its header
//! lists, or with [`Tuning::NONE`] if it lists none.

// Large generic functions are marked `#[inline(never)]`, which lets an optimised crate reuse the copy that one of its
// dependencies has already compiled for the same protocol. Without the attribute, every crate would recompile the
// function and everything it calls.

mod world;

mod bounds;
mod choice;
mod diagram;
mod fingerprint;
mod golden;
mod invariants;
mod minimise;
mod node;
#[cfg(feature = "random")]
mod random;
#[cfg(feature = "random")]
mod record;
mod script;
mod slot_voters;
mod terms;
#[cfg(feature = "random")]
mod trace;
mod watch;

pub mod panics;

#[cfg(feature = "random")]
pub mod timed;

#[cfg(feature = "random")]
pub mod conformance;

pub use bounds::{Bounds, Spent};
pub use choice::{Choice, ChoiceOf};
pub use diagram::Diagram;
pub use golden::golden;
pub use invariants::{History, Invariant};
pub use minimise::{Minimised, minimise, minimise_in, minimise_within};
pub use paxos_messages::{Tunable, Tuning};
#[cfg(feature = "random")]
pub use paxos_run::Recorder;
pub use paxos_run::{Disk, Loopback, Scriptable, Setting};
#[cfg(feature = "random")]
pub use random::{Random, Tally};
pub use script::{Command, Header, Links, MessageSelector, Replayed, Script, ScriptError, write_path};
pub use slot_voters::SlotVoters;
pub use terms::describe_output;
#[cfg(feature = "random")]
pub use trace::Trace;
pub use watch::{Happening, Packet, Watch};
pub use world::{Commute, World};
