//! A small model checker, written to be easy to read. It explores the runs of a simulated cluster, a
//! [`World`](paxos_sim::World), in breadth-first order.
//!
//! Starting from one state of the cluster, the search tries every *choice* (a possible next step, such as delivering a
//! message) that the [`Bounds`] allow. The bounds list the clients' requests and limit the faults. The search ends in
//! one of five ways:
//!
//! - **An invariant is violated.** The search reports a *shortest* counterexample, because a breadth-first search has
//!   already checked every shorter run within the bounds. That run may still contain a disk sync that has nothing to do
//!   with the violation: once no more crashes are possible, a node with unsynced records must sync before the search
//!   tries any other choice. The search therefore removes unnecessary choices before reporting the run.
//! - **A process panics**, for example because one of its assertions fails. [`try_check`] returns the run that led
//!   there, and [`check`] adds it to the panic's message. The same happens if a node that receives its own messages
//!   immediately never stops sending them.
//! - **No new states remain, and no invariant was violated.** The invariants hold in every run within the bounds. This
//!   is a proof, but only for these bounds and this code.
//! - **No new states remain, but the runs didn't exercise what was to be checked.** For example, no value was chosen,
//!   or the bounds allow a lost disk but no node can crash. The invariants are about safety, so they would be true even
//!   of a protocol that does nothing. The verdict is [`Verdict::NotExhaustive`], and
//!   [`Report::unexercised`] says what was missing.
//! - **A limit is reached.** No invariant has been violated so far, but a violation may exist in the unexplored states.
//!
//! # The process must be deterministic
//!
//! The search reconstructs each state by replaying the steps that led to it, so the same events must always give the
//! same state and the same effects. A process that iterates over a `HashMap` or `HashSet`, reads a clock or uses random
//! numbers breaks this rule. The search panics with an explanation if a replay fails, but it doesn't notice every
//! difference, and its verdict on such a process means nothing. Use `BTreeMap` and `BTreeSet`, and leave time and
//! randomness to the timers.
//!
//! # Limiting time and memory
//!
//! - **Order of choices** (`sleep_sets.rs`). If two choices lead to the same state in either order, the search tries
//!   only one of the orders. This skips about half of the choices and still finds the same states.
//! - **Memory** (`fingerprint_set.rs`, `steps.rs`, `walk.rs`). Each state takes 16 to 19 bytes, which hold its 64-bit
//!   fingerprint and the step that led to it. To continue from a state, the search recomputes it by replaying the
//!   steps. If two states have the same fingerprint, the search misses one of them. With *n* states, the probability of
//!   such a collision is at most n²/2⁶⁵.
//! - **Threads** (`expand.rs`). The number of threads doesn't affect the result. On two cores, two threads are 1.7
//!   times as fast as one.
//! - **Resuming a search** (`state_file.rs`). The known states can be saved to a file, so that an interrupted search
//!   can continue later. After a change to the code, the search starts again, because the saved states say nothing
//!   about the new code.
//! - **No symmetry reduction.** Symmetry reduction treats two states as the same if they differ only in the names of
//!   the nodes, but only nodes that don't propose are interchangeable. With four nodes, it would leave a fifth of the
//!   states if there is one proposer, and half if there are two. However, computing the renamed states takes as much
//!   time as the reduction saves.
//!
//! # Example
//!
//! ```
//! use paxos_basic::Replica;
//! use paxos_check::{Limits, Verdict, check};
//! use paxos_messages::single::Request;
//! use paxos_process::{NodeId, NodeSet};
//! use paxos_quorums::Quorums;
//! use paxos_sim::{Bounds, Setting, World};
//!
//! let quorums = Quorums::majority(NodeSet::first(2))?;
//! let world = World::new(Setting::new(quorums), |id| Replica::new(id, quorums));
//! let bounds = Bounds::requests(vec![(NodeId(1), Request::Propose('a')), (NodeId(2), Request::Propose('b'))]);
//! let report = check(&world, &bounds, &Limits::default(), |_| {});
//! assert_eq!(report.verdict, Verdict::Holds);
//! # Ok::<(), paxos_quorums::QuorumError>(())
//! ```
//!
//! Multi-Paxos, Raft and EPaxos replicas start with the optimisations that real nodes use. These can add states, and
//! later versions may add more of them. For a smaller search with a stable number of states, create each replica with
//! [`tuned(Tuning::NONE)`](paxos_sim::Tunable::tuned).

mod search;

mod coverage;
mod error;
mod expand;
mod fingerprint_set;
mod report;
mod sleep_sets;
mod state_file;
mod steps;
mod walk;

pub use coverage::Unexercised;
pub use error::SearchError;
pub use paxos_sim::Bounds;
pub use report::{Limits, Progress, Report, Verdict};
pub use search::{check, try_check};

use std::hash::Hash;

use paxos_messages::Observed;
use paxos_process::Process;

/// A process that the model checker can search. It is [`Observed`], and all its data can be shared between threads.
pub trait Checkable:
    Observed<Message: Send + Sync, Record: Send + Sync, Decree: Send + Sync>
    + Process<Timer: Send + Sync, Request: Send + Sync, Output: Send + Sync>
    + Clone
    + Eq
    + Hash
    + Send
    + Sync
{
}

impl<P> Checkable for P where
    P: Observed<Message: Send + Sync, Record: Send + Sync, Decree: Send + Sync>
        + Process<Timer: Send + Sync, Request: Send + Sync, Output: Send + Sync>
        + Clone
        + Eq
        + Hash
        + Send
        + Sync
{
}
