//! The Egalitarian Paxos mutants, which wrap the real replica and inject one bug. The bugs are in `rules.rs`.

mod rules;

use paxos_epaxos::{Note, Replica, Tunable as _, Tuning};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use self::rules::BugState;
use crate::{Mutant, WrongReplica};

pub(crate) type Epaxos = Replica<Note>;

/// An Egalitarian Paxos replica with at most one injected bug.
pub type WrongEpaxos = WrongReplica<Epaxos, BugState>;

impl WrongEpaxos {
    /// Creates node `id` of a cluster. `bug` selects the rule to break, and `None` keeps all rules correct.
    #[must_use]
    pub fn new(bug: Option<Mutant>, id: NodeId, quorums: Quorums) -> Self {
        Self { bug, quorums, replica: Epaxos::new(id, quorums).tuned(Tuning::NONE), bug_state: BugState::default() }
    }
}
