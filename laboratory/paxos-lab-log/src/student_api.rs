//! The types that students import, with one module per lab.

/// Types for lab 7, in which one promise covers all slots.
pub mod slots {
    pub use paxos_messages::{Ballot, Slot};

    pub use crate::command::{Entry, Vote};
}

/// Types for lab 8, which asks what a new leader must propose.
pub mod takeover {
    use std::collections::BTreeMap;

    pub use paxos_messages::{Ballot, Slot};
    pub use paxos_process::NodeId;

    pub use crate::command::{Command, Entry, Vote};

    /// One acceptor's promise to a new leader.
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    pub struct Promise {
        /// The acceptor that sent the promise.
        pub node: NodeId,
        /// The acceptor's latest vote in each slot that the leader requested.
        pub votes: BTreeMap<Slot, Vote>,
    }
}

/// Types for lab 9, which asks what a follower may execute.
pub mod deliver {
    use std::collections::BTreeMap;

    pub use paxos_messages::{Ballot, Slot};

    pub use crate::command::{Command, Entry, Vote};

    /// What one node knows about the log.
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    pub struct Log {
        /// The first slot that the node has not executed. Only the rules of this lab change it.
        pub next: Slot,
        pub(crate) votes: BTreeMap<Slot, Vote>,
        pub(crate) chosen: BTreeMap<Slot, Entry>,
        /// The slots that have been learned but don't have a disk record yet.
        pub(crate) unpersisted: Vec<Slot>,
    }

    impl Log {
        /// Creates a log in which no slot has been executed.
        #[must_use]
        pub const fn new(votes: BTreeMap<Slot, Vote>, chosen: BTreeMap<Slot, Entry>) -> Self {
            Self { next: Slot(0), votes, chosen, unpersisted: Vec::new() }
        }

        /// This node's latest vote in each slot.
        #[must_use]
        pub const fn votes(&self) -> &BTreeMap<Slot, Vote> {
            &self.votes
        }

        /// The values that this node has learned.
        #[must_use]
        pub const fn chosen(&self) -> &BTreeMap<Slot, Entry> {
            &self.chosen
        }

        /// Records that `value` is chosen in `slot`. Does nothing if the slot has already been learned.
        pub fn learn(&mut self, slot: Slot, value: Entry) {
            self.chosen.entry(slot).or_insert_with(|| {
                self.unpersisted.push(slot);
                value
            });
        }
    }
}

/// Types for lab 10, in which a retried command must be executed only once.
pub mod once {
    pub use crate::command::Numbered as Command;
}

/// Types for lab 11, in which a read must never return a stale value.
pub mod read {
    pub use paxos_messages::Slot;
    pub use paxos_process::{NodeId, NodeSet};

    /// Identifies a read. IDs don't indicate the order in which reads arrive.
    pub type ReadId = u64;

    /// The part of a leader's state that the read rules can see.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    pub struct Leader {
        /// The leader's own ID.
        pub id: NodeId,
        /// The nodes whose confirmations count.
        pub voters: NodeSet,
        /// The leader has executed all slots below this one.
        pub executed: Slot,
        /// The slots below this one may contain commands from earlier leaders.
        pub taken_over: Slot,
        /// The sequence number of the leader's next `Question`, the message with which it checks that it still leads.
        pub next_question: u64,
    }

    impl Leader {
        /// Returns whether `nodes` includes a majority of the voters.
        #[must_use]
        pub const fn is_quorum(&self, nodes: NodeSet) -> bool {
            super::is_majority(self.voters, nodes)
        }
    }

    /// What a leader does with a new read.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    pub enum Step {
        /// Responds immediately with the leader's current text.
        Answer,
        /// Asks all nodes to confirm that this node is still the leader. The read waits in the meantime.
        AskQuorum,
        /// Rejects the read, so the client must retry.
        Refuse,
    }
}

/// Types for lab 12, which asks who votes in a slot.
pub mod members {
    use std::collections::BTreeMap;

    pub use paxos_messages::Slot;
    pub use paxos_process::{NodeId, NodeSet};

    pub use crate::command::{Command, Entry, Vote};

    /// What one node knows about the log.
    #[derive(Clone, Copy, Debug)]
    pub struct Log<'a> {
        /// The voters until the first membership change takes effect.
        pub first_voters: NodeSet,
        /// This node's latest vote in each slot.
        pub votes: &'a BTreeMap<Slot, Vote>,
        /// The values that this node has learned.
        pub chosen: &'a BTreeMap<Slot, Entry>,
        /// The first slot that this node has not learned.
        pub first_hole: Slot,
    }

    /// Returns the new voters if `entry` is a membership change.
    #[must_use]
    pub const fn new_voters(entry: &Entry) -> Option<NodeSet> {
        if let Entry::Command(Command::Members { voters, .. }) = entry { Some(*voters) } else { None }
    }
}

/// Returns whether `nodes` includes a majority of `voters`.
pub(crate) const fn is_majority(voters: paxos_process::NodeSet, nodes: paxos_process::NodeSet) -> bool {
    2 * voters.intersection(nodes).len() > voters.len()
}
