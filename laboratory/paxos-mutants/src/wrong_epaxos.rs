//! A replica of Egalitarian Paxos in a wrapper that makes one mistake. `rules.rs` contains the possible mistakes.

mod rules;

use paxos_epaxos::{Note, Replica};
use paxos_process::NodeId;
use paxos_quorums::Quorums;

use self::rules::Notes;
use crate::{Mutant, WrongReplica};

pub(crate) type Epaxos = Replica<Note>;

/// A replica of Egalitarian Paxos in a wrapper that makes at most one mistake.
pub type WrongEpaxos = WrongReplica<Epaxos, Notes>;

impl WrongEpaxos {
    /// Creates node `id` of a cluster. `wrong` selects the wrong rule. With `None`, all rules are correct.
    #[must_use]
    pub fn new(wrong: Option<Mutant>, id: NodeId, quorums: Quorums) -> Self {
        Self { wrong, quorums, replica: Epaxos::new(id, quorums), notes: Notes::default() }
    }
}
