//! The Multi-Paxos mutants, which wrap the real replica and inject one bug. The bugs are in `rules.rs`, `members.rs`
//! and `snapshot.rs`.

mod members;
mod rules;
mod snapshot;

use paxos_multi::{Options, Replica, Tunable, Tuning};
use paxos_process::{NodeId, Value};
use paxos_quorums::Quorums;

use self::rules::BugState;
use crate::{Mutant, WrongReplica};

/// A Multi-Paxos replica with at most one injected bug.
pub type WrongLog<V> = WrongReplica<Replica<V>, BugState<V>>;

impl<V: Value> WrongLog<V> {
    /// Creates node `id` of a cluster. `bug` selects the rule to break, and `None` keeps all rules correct.
    #[must_use]
    pub fn new(bug: Option<Mutant>, id: NodeId, quorums: Quorums) -> Self {
        Self::with_options(bug, id, quorums, Options::default())
    }

    /// Like [`new`](Self::new), but with the given options.
    #[must_use]
    pub fn with_options(bug: Option<Mutant>, id: NodeId, quorums: Quorums, options: Options) -> Self {
        let replica = Replica::new(id, quorums, options).leased(bug.is_some_and(Mutant::has_leases));
        let tuning = bug.map_or(Tuning::NONE, Mutant::tuning);
        Self { bug, quorums, replica, bug_state: BugState::new(options) }.tuned(tuning)
    }
}
