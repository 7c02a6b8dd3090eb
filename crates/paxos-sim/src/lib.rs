//! A simulated cluster: every run is a list of choices.
//!
//! A [`World`] contains a cluster between two events: its processes, the synced and unsynced records, the votes that
//! wait for a sync, the timers, and the messages in flight. A [`Choice`] is one thing that can happen next. A run is a
//! list of choices, and so is a counterexample. There are several ways to choose:
//!
//! - [`Random`] uses a seed. The same seed always gives exactly the same run.
//! - [`Script`] uses a text file that you write. It contains the choices and the expected results, so it can be an
//!   example, a test or a replay.
//! - [`timed`] uses a simulated clock. Delays, syncs, timers and faults come from a seed. Its runs can have [`Step`]s
//!   that are no choices.
//! - `paxos-check`, a model checker, tries all choices.
//!
//! [`conformance`](mod@conformance) checks that a protocol follows the rules of `paxos-process`. It uses runs of the
//! simulated clock.
//!
//! The world contains no protocol. It runs any [`Process`](paxos_process::Process) that implements
//! [`Observed`](paxos_messages::Observed). After each step it can check the [`Invariant`]s. They are about the messages
//! that were *sent* (promises, votes, proposals), not about what the processes believe.
//!
//! # What can happen
//!
//! - The network can deliver messages in any order, late, twice or never.
//! - A link can fail in one direction or both, and work again later.
//! - A node can crash at any moment. It then loses all or some of its unsynced records, and the votes that wait for
//!   them. It restarts with the records on its disk.
//!
//! Messages are never invented. Synced records are lost only together with the whole disk, and only if the protocol has
//! a recovery rule for this.
//!
//! The default feature `random` adds random runs and the simulated clock. Scripts do not need it.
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

// Large generic functions have `#[inline(never)]`. An optimised crate then reuses the copy that one of its dependencies has
// compiled for the same protocol. Without the attribute, each crate compiles the function again, and all that it calls.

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
mod step;
#[cfg(feature = "random")]
mod trace;
mod watch;

#[cfg(feature = "random")]
pub mod timed;

#[cfg(feature = "random")]
pub mod conformance;

pub use bounds::{Bounds, Spent};
pub use choice::{Choice, ChoiceOf};
pub use diagram::Diagram;
pub use golden::golden;
pub use invariants::{History, Invariant};
pub use minimise::{Smaller, minimise, minimise_steps, minimise_within};
pub use paxos_messages::{Tunable, Tuning};
#[cfg(feature = "random")]
pub use paxos_run::Recorder;
pub use paxos_run::{Disk, Loopback, Scriptable, Setting};
#[cfg(feature = "random")]
pub use random::{Random, Tally};
pub use script::{Command, Header, Links, Replayed, Script, ScriptError, Which, write_path, write_steps};
pub use slot_voters::SlotVoters;
pub use step::{Step, StepOf};
#[cfg(feature = "random")]
pub use trace::Trace;
pub use watch::{Happening, Packet, Watch};
pub use world::{Commute, World};
