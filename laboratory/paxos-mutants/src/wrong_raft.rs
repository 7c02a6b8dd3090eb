//! The Raft mutants, which wrap the real replica and inject one bug. The bugs are in `rules.rs` and `members.rs`.

mod members;
mod rules;

use paxos_process::{NodeId, Value};
use paxos_quorums::Quorums;
use paxos_raft::{Options, Replica, Tunable, Tuning};

use self::rules::BugState;
use crate::{Mutant, WrongReplica};

/// A Raft replica with at most one injected bug.
pub type WrongRaft<V> = WrongReplica<Replica<V>, BugState>;

impl<V: Value> WrongRaft<V> {
    /// Creates node `id` of a cluster. `bug` selects the rule to break, and `None` keeps all rules correct.
    #[must_use]
    pub fn new(bug: Option<Mutant>, id: NodeId, quorums: Quorums) -> Self {
        Self::with_options(bug, id, quorums, Options::default())
    }

    pub(crate) fn with_options(bug: Option<Mutant>, id: NodeId, quorums: Quorums, options: Options) -> Self {
        let tuning = bug.map_or(Tuning::NONE, Mutant::tuning);
        Self { bug, quorums, replica: Replica::new(id, quorums, options), bug_state: BugState::new() }.tuned(tuning)
    }
}
