//! The CASPaxos mutants, which wrap the real replica and inject one bug. The bugs are in `rules.rs`.

mod rules;

use std::collections::BTreeMap;

use paxos_cas::{Edit, Replica};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use self::rules::BugState;
use crate::{Mutant, WrongReplica};

/// A replica whose registers keep a list of their changes. This list resembles a log, so the invariants for logs also
/// apply to registers.
pub(crate) type Registers = Replica<char, Edit, Vec<Edit>>;

/// A CASPaxos replica with at most one injected bug.
pub type WrongCas = WrongReplica<Registers, BugState>;

impl WrongCas {
    /// Creates node `id` of a cluster. `bug` selects the rule to break, and `None` keeps all rules correct.
    #[must_use]
    pub const fn new(bug: Option<Mutant>, id: NodeId, quorums: Quorums) -> Self {
        Self { bug, quorums, replica: Registers::new(id, quorums), bug_state: BugState { collecting: BTreeMap::new() } }
    }
}
