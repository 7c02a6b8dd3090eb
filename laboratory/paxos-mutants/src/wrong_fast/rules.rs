//! The bugs of the Fast Paxos *mutants* F1 and F2, each of which breaks one rule. If `bug` is `None`, nothing is
//! changed.

use std::collections::BTreeMap;

use paxos_fast::Replica;
use paxos_messages::{
    Ballot,
    single::{Effects, Event, Message, Request},
};
use paxos_process::{NodeId, NodeSet, Value};

use super::WrongFast;
use crate::{Mutant, Rules};

/// State that only the broken rules use. It covers only the fast ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BugState<V> {
    /// The nodes that are known to have voted for each value.
    voters: BTreeMap<V, NodeSet>,
    /// The value of the vote that arrived last.
    last_vote: Option<V>,
}

impl<V> BugState<V> {
    pub(super) const fn new() -> Self {
        Self { voters: BTreeMap::new(), last_vote: None }
    }
}

impl<V: Value> Rules<Replica<V>> for WrongFast<V> {
    type Request = Request<V>;

    fn alter_event(&mut self, event: Event<V>, _out: &mut Effects<V>) -> Vec<Event<V>> {
        match (self.bug, &event) {
            // The real replica would fail an assertion here, because it has learned a different value. Few other
            // implementations have this assertion, so the mutant ignores the message and lets the run show the bug's
            // effect.
            (Some(_), Event::Receive { message: Message::Learn { value }, .. })
                if self.replica.learner().learned().is_some_and(|learned| learned != value) =>
            {
                Vec::new()
            }
            (Some(Mutant::F1), Event::Receive { from, message: Message::Accepted { ballot: Ballot::FAST, value } }) => {
                let forged_vote = self.voter_to_forge(*from, value).map(|from| {
                    let message = Message::Accepted { ballot: Ballot::FAST, value: value.clone() };
                    Event::Receive { from, message }
                });
                [event].into_iter().chain(forged_vote).collect()
            }
            (Some(Mutant::F2), Event::Receive { message: Message::Accepted { ballot: Ballot::FAST, value }, .. }) => {
                self.bug_state.last_vote = Some(value.clone());
                vec![event]
            }
            _ => vec![event],
        }
    }

    fn alter_effects(&mut self, out: &mut Effects<V>) {
        let (Some(Mutant::F2), Some(last_vote)) = (self.bug, &self.bug_state.last_vote) else { return };

        // The only `Accept` messages in this list are those that the coordinator sends after a collision.
        for sent in &mut out.sends_after_sync {
            if let Message::Accept { value, .. } = &mut sent.message {
                value.clone_from(last_vote); // any vote of the highest ballot, as in Basic Paxos
            }
        }
    }
}

impl<V: Value> WrongFast<V> {
    /// F1: three quarters of the votes, rounded down, are enough. The real replica needs one more, so once there are
    /// enough, this returns a node whose vote must be forged.
    fn voter_to_forge(&mut self, from: NodeId, value: &V) -> Option<NodeId> {
        let members = self.quorums.members();
        let voters = self.bug_state.voters.entry(value.clone()).or_default();
        voters.insert(from);

        let wrong_quorum_size = members.len() * 3 / 4;
        if voters.len() < wrong_quorum_size {
            return None;
        }
        members.iter().find(|id| !voters.contains(*id))
    }
}
