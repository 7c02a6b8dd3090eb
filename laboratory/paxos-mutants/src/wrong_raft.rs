//! A replica of Raft in a wrapper that makes one mistake. `rules.rs` and `members.rs` contain the possible mistakes.

mod members;
mod rules;

use paxos_process::{NodeId, Value};
use paxos_quorums::Quorums;
use paxos_raft::{Options, Replica, Tunable, Tuning};

use self::rules::Notes;
use crate::{Mutant, WrongReplica};

/// A replica of Raft in a wrapper that makes at most one mistake.
pub type WrongRaft<V> = WrongReplica<Replica<V>, Notes>;

impl<V: Value> WrongRaft<V> {
    /// Creates node `id` of a cluster. `wrong` selects the wrong rule. With `None`, all rules are correct.
    #[must_use]
    pub fn new(wrong: Option<Mutant>, id: NodeId, quorums: Quorums) -> Self {
        Self::with_options(wrong, id, quorums, Options::default())
    }

    pub(crate) fn with_options(wrong: Option<Mutant>, id: NodeId, quorums: Quorums, options: Options) -> Self {
        Self { wrong, quorums, replica: Replica::new(id, quorums, options), notes: Notes::new() }
            .tuned(wrong.map_or(Tuning::NONE, Mutant::tuning))
    }
}
