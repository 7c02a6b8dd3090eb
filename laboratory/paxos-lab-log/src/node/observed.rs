//! Translates a node's messages and outputs into facts for the invariant checkers.

use paxos_messages::{Fact, Memory, Observed, Phase, Slot};

use super::{LogMessage, Node, Proposer};
use crate::{Command, Entry, Message, Output, Request, command::space_prefixed, members::new_voters};

impl Observed for Node {
    type Decree = Entry;

    /// Returns the fact that sending `message` establishes.
    fn said(&self, message: &Message) -> Option<Fact<Entry>> {
        let Message::Log(message) = message else { return None };
        match *message {
            LogMessage::Prepare { ballot, .. } => Some(Fact::Opened { ballot }),
            LogMessage::Promise { ballot, .. } => {
                Some(Fact::Promised { ballot, from: Slot(0), votes: self.memory().votes })
            }
            LogMessage::Accept { ballot, slot, ref value } => {
                let quorum = self.proposer.as_ref().map(Proposer::promised_nodes)?;
                Some(Fact::Proposed { slot, ballot, value: value.clone(), quorum })
            }
            LogMessage::Accepted { ballot, slot } if self.checkers_know_voters(slot) => {
                // Even a correct lab 7 rule may vote in a lower ballot than that of the stored vote.
                let stored_vote = self.log.votes.get(&slot).filter(|vote| vote.ballot == ballot);
                let vote = stored_vote.or(self.late_vote.as_ref())?;
                Some(Fact::Voted { slot, vote: vote.clone() })
            }
            _ => None,
        }
    }

    /// Returns the fact that `output` reports to the application.
    fn told(&self, output: &Output) -> Option<Fact<Entry>> {
        match output {
            Output::Log(output) => output.fact(),
            Output::Read { read, .. } => Some(Fact::Answered { read: *read }),
            Output::Begins { slot } => Some(Fact::Installed { upto: *slot }),
            Output::Answer { .. } | Output::Restored { .. } | Output::OtherChange { .. } => None,
        }
    }

    /// Returns the value that `request` proposes.
    fn wanted(request: &Request) -> Option<Entry> {
        if let Request::Log(request) = request { request.wanted() } else { None }
    }

    fn read(request: &Request) -> Option<u64> {
        if let Request::Log(request) = request { request.read() } else { None }
    }

    /// Returns the values that can be chosen without a client proposing them.
    fn implicit_values() -> Vec<Entry> {
        vec![Entry::Noop]
    }

    fn initial_members(&self) -> Option<String> {
        Some(format!("members 0:{}, window {}", space_prefixed(self.cluster.first), self.cluster.alpha?))
    }

    fn membership_change(&self, value: &Entry) -> Option<String> {
        new_voters(value).map(|_| value.to_string())
    }

    /// A search only fires heartbeat timers, because it starts elections with requests.
    fn may_fire_in_search(timer: Self::Timer) -> bool {
        timer == Self::Timer::Heartbeat
    }

    fn memory(&self) -> Memory<Entry> {
        let votes = self.log.votes.clone().into_iter().collect();
        Memory { promised: self.promised, promises: Vec::new(), from: Slot(0), votes }
    }

    fn phase(message: &Message) -> Phase {
        match message {
            Message::Log(message) => paxos_small::Replica::phase(message),
            Message::Question { .. } | Message::Confirm { .. } => Phase::Learn,
        }
    }
}

impl Node {
    /// Returns whether the checkers know who votes in `slot`, as far as this node can tell. They don't after a
    /// membership change that they can't track.
    fn checkers_know_voters(&self, slot: Slot) -> bool {
        let is_untracked_change = |value: &Entry| matches!(value, Entry::Command(Command::Members { window: 0, .. }));
        let voted_values = self.log.votes.range(..slot).map(|(_, vote)| &vote.value);
        let learned_values = self.log.chosen.range(..slot).map(|(_, value)| value);
        self.cluster.alpha.is_none() || !voted_values.chain(learned_values).any(is_untracked_change)
    }
}
