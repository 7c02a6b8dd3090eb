//! The Fast Paxos mutants, which wrap the real replica and inject one bug. The bugs are in `rules.rs`.

mod rules;

use paxos_fast::Replica;
use paxos_process::{NodeId, Value};
use paxos_quorums::Quorums;

use self::rules::BugState;
use crate::{Mutant, WrongReplica};

/// A Fast Paxos replica with at most one injected bug.
pub type WrongFast<V> = WrongReplica<Replica<V>, BugState<V>>;

impl<V: Value> WrongFast<V> {
    /// Creates node `id` of a cluster. `bug` selects the rule to break, and `None` keeps all rules correct.
    #[must_use]
    pub const fn new(bug: Option<Mutant>, id: NodeId, quorums: Quorums) -> Self {
        Self { bug, quorums, replica: Replica::new(id, quorums), bug_state: BugState::new() }
    }
}
