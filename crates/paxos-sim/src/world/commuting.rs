//! Determines which choices (possible next events) commute, meaning that they lead to the same state of the simulated
//! cluster in either order. The model checker uses this to avoid exploring both orders.
//!
//! A choice modifies one node, the messages in flight and the history. The messages in flight are unordered, and the
//! history consists of sets. As the history grows, it also checks that promises never decrease and that every promise
//! and vote is durable, but those checks involve only the sending node. Choices on different nodes therefore commute,
//! with these exceptions:
//!
//! - A *read* depends on when it is requested, because its response must reflect everything that any node had learned
//!   by then.
//! - A node that has *lost its disk* starts with a new incarnation number, which comes from a cluster-wide counter. A
//!   *dropped* message and a cut or healed *link* don't belong to a single node. Searches make few of these choices, so
//!   they are treated as commuting with nothing.
//! - The *last crash* changes which choices are possible. Once no more crashes are allowed, a node with unsynced
//!   records must sync before anything else happens.

use std::{hash::Hash, mem::discriminant};

use paxos_messages::Observed;
use paxos_process::NodeId;

use super::World;
use crate::{Choice, ChoiceOf, Disk, bounds::BoundsOf};

/// The condition under which two choices commute, giving the same result in either order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Commute {
    /// The choices always commute.
    Always,
    /// The choices commute only if the first one writes no record. Otherwise, that record must be synced before the
    /// second choice is possible.
    IfNothingIsWritten,
}

impl<P: Observed + Clone + Hash> World<P> {
    /// Returns the condition under which `first` and `second` lead to the same world in either order, or `None` if the
    /// order may matter. Both must be among this world's [`choices`](Self::choices).
    #[must_use]
    pub fn commute(&self, bounds: &BoundsOf<P>, first: &ChoiceOf<P>, second: &ChoiceOf<P>) -> Option<Commute> {
        let first_node = self.affected_node(first)?;
        let second_node = self.affected_node(second)?;
        if first_node == second_node {
            return None;
        }

        let may_crash = self.spent.crashes < bounds.crashes;
        match (self.setting.disk, may_crash) {
            (Disk::AtOnce, _) => Some(Commute::Always),
            (Disk::Manual, true) if matches!(first, Choice::Crash(_)) => None, // this might be the last crash
            (Disk::Manual, true) => Some(Commute::Always),
            (Disk::Manual, false) => Some(Commute::IfNothingIsWritten),
        }
    }

    /// Returns the node that `choice` affects, or `None` if the choice is treated as commuting with nothing.
    fn affected_node(&self, choice: &ChoiceOf<P>) -> Option<NodeId> {
        match choice {
            Choice::Deliver(index) | Choice::Duplicate(index) => Some(self.network[*index].to),
            Choice::Request(id, request) => P::read(request).is_none().then_some(*id),
            Choice::Fire(id, _) | Choice::Sync(id) | Choice::Crash(id) | Choice::Restart(id) => Some(*id),
            _ => None,
        }
    }

    /// Whether any node has unsynced records, which a crash would lose.
    #[must_use]
    pub fn is_unsynced(&self) -> bool {
        self.nodes.iter().any(|node| !node.unsynced.is_empty())
    }

    /// Whether `choice` in this world is the same as `other_choice` in `other_world`, which is another state of the
    /// same run. Messages are compared by content rather than by index.
    #[must_use]
    pub fn is_same(&self, choice: &ChoiceOf<P>, other_world: &Self, other_choice: &ChoiceOf<P>) -> bool {
        match (choice.message_index(), other_choice.message_index()) {
            (Some(index), Some(other_index)) => {
                discriminant(choice) == discriminant(other_choice)
                    && self.network[index] == other_world.network[other_index]
            }
            _ => choice == other_choice,
        }
    }
}
