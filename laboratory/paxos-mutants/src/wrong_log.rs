//! A replica of Multi-Paxos in a wrapper that makes one mistake. `rules.rs` and `members.rs` contain the possible
//! mistakes.

mod members;
mod rules;
mod snapshot;

use paxos_multi::{Options, Replica, Tunable, Tuning};
use paxos_process::{NodeId, Value};
use paxos_quorums::Quorums;

use self::rules::Notes;
use crate::{Mutant, WrongReplica};

/// A replica of Multi-Paxos in a wrapper that makes at most one mistake.
pub type WrongLog<V> = WrongReplica<Replica<V>, Notes<V>>;

impl<V: Value> WrongLog<V> {
    /// Creates node `id` of a cluster. `wrong` selects the wrong rule. With `None`, all rules are correct.
    #[must_use]
    pub fn new(wrong: Option<Mutant>, id: NodeId, quorums: Quorums) -> Self {
        Self::with_options(wrong, id, quorums, Options::default())
    }

    /// The same as [`new`](Self::new), with these options.
    #[must_use]
    pub fn with_options(wrong: Option<Mutant>, id: NodeId, quorums: Quorums, options: Options) -> Self {
        let replica = Replica::new(id, quorums, options).leased(wrong.is_some_and(Mutant::has_leases));
        Self { wrong, quorums, replica, notes: Notes::new(options) }.tuned(wrong.map_or(Tuning::NONE, Mutant::tuning))
    }
}
