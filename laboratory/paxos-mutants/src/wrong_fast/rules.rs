//! All mistakes that a mutant of Fast Paxos can make. In each `match`, the last arm is the correct rule, which changes
//! nothing.

use std::collections::BTreeMap;

use paxos_fast::Replica;
use paxos_messages::{
    Ballot,
    single::{Effects, Event, Message, Request},
};
use paxos_process::{NodeId, NodeSet, Value};

use super::WrongFast;
use crate::{Mutant, Rules};

/// State that only the wrong rules use. It concerns only the fast ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Notes<V> {
    /// The nodes that are known to have voted for each value.
    voters: BTreeMap<V, NodeSet>,
    /// The value of the vote that arrived last.
    last: Option<V>,
}

impl<V> Notes<V> {
    pub(super) const fn new() -> Self {
        Self { voters: BTreeMap::new(), last: None }
    }
}

impl<V: Value> Rules<Replica<V>> for WrongFast<V> {
    type Request = Request<V>;

    fn hears(&mut self, event: Event<V>, _out: &mut Effects<V>) -> Vec<Event<V>> {
        match (self.wrong, &event) {
            // The real replica would stop at an assertion, because it has learned another value. Few other
            // implementations have such an assertion. So the mutant ignores the message, and the run shows the effect
            // of its mistake.
            (Some(_), Event::Receive { message: Message::Learn { value }, .. })
                if self.replica.learner().learned().is_some_and(|learned| learned != value) =>
            {
                Vec::new()
            }
            (Some(Mutant::F1), Event::Receive { from, message: Message::Accepted { ballot: Ballot::FAST, value } }) => {
                let missing = self.rounds_down(*from, value).map(|from| {
                    let message = Message::Accepted { ballot: Ballot::FAST, value: value.clone() };
                    Event::Receive { from, message }
                });
                [event].into_iter().chain(missing).collect()
            }
            (Some(Mutant::F2), Event::Receive { message: Message::Accepted { ballot: Ballot::FAST, value }, .. }) => {
                self.notes.last = Some(value.clone());
                vec![event]
            }
            _ => vec![event],
        }
    }

    /// Changes the messages in `out` before they leave the node.
    fn says(&mut self, out: &mut Effects<V>) {
        // In this list, the only `Accept` messages are those that the coordinator sends after a collision.
        for sent in &mut out.sends_after_sync {
            if let (Some(Mutant::F2), Message::Accept { value, .. }, Some(last)) =
                (self.wrong, &mut sent.message, &self.notes.last)
            {
                value.clone_from(last); // any vote of the highest ballot, as in Basic Paxos
            }
        }
    }
}

impl<V: Value> WrongFast<V> {
    /// F1: three quarters of the votes, rounded down, are enough. The real replica needs one vote more, so the mutant
    /// adds it.
    fn rounds_down(&mut self, from: NodeId, value: &V) -> Option<NodeId> {
        let members = self.quorums.members();
        let voters = self.notes.voters.entry(value.clone()).or_default();
        voters.insert(from);
        let enough = members.len() * 3 / 4 <= voters.len();
        members.iter().find(|id| enough && !voters.contains(*id))
    }
}
