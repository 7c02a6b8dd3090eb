//! Translates the messages and outputs of a node into facts for the checkers.

use paxos_messages::{Fact, Memory, Observed, Phase, Slot};

use super::{Lead, Node, Small};
use crate::{Command, Entry, Message, Output, Request, command::spaced, members::new_voters};

impl Observed for Node {
    type Decree = Entry;

    fn said(&self, message: &Message) -> Option<Fact<Entry>> {
        let Message::Log(message) = message else { return None };
        match *message {
            Small::Prepare { ballot, .. } => Some(Fact::Opened { ballot }),
            Small::Promise { ballot, .. } => Some(Fact::Promised { ballot, from: Slot(0), votes: self.memory().votes }),
            Small::Accept { ballot, slot, ref value } => {
                let quorum = self.lead.as_ref().map(Lead::promised)?;
                Some(Fact::Proposed { slot, ballot, value: value.clone(), quorum })
            }
            Small::Accepted { ballot, slot } if self.is_checked(slot) => {
                let vote =
                    self.log.votes.get(&slot).filter(|vote| vote.ballot == ballot).or(self.late_vote.as_ref())?;
                Some(Fact::Voted { slot, vote: vote.clone() })
            }
            _ => None,
        }
    }

    fn told(&self, output: &Output) -> Option<Fact<Entry>> {
        match output {
            Output::Log(output) => output.fact(),
            Output::Read { read, .. } => Some(Fact::Answered { read: *read }),
            Output::Begins { slot } => Some(Fact::Installed { upto: *slot }),
            Output::Answer { .. } | Output::Restored { .. } | Output::OtherChange { .. } => None,
        }
    }

    fn wanted(request: &Request) -> Option<Entry> {
        if let Request::Log(request) = request { request.wanted() } else { None }
    }

    fn read(request: &Request) -> Option<u64> {
        if let Request::Log(request) = request { request.read() } else { None }
    }

    fn unasked() -> Vec<Entry> {
        vec![Entry::Noop]
    }

    fn first_members(&self) -> Option<String> {
        Some(format!("members 0:{}, window {}", spaced(self.cluster.first), self.cluster.alpha?))
    }

    fn change_of_members(&self, value: &Entry) -> Option<String> {
        new_voters(value).map(|_| value.to_string())
    }

    /// Only heartbeats fire in a search, because it begins elections with requests.
    fn is_searched(timer: Self::Timer) -> bool {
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
    /// Whether the checkers know the voters of `slot`, as far as this node can tell.
    fn is_checked(&self, slot: Slot) -> bool {
        let is_unknown = |value: &Entry| matches!(value, Entry::Command(Command::Members { window: 0, .. }));
        let voted = self.log.votes.range(..slot).map(|(_, vote)| &vote.value);
        self.cluster.alpha.is_none()
            || !voted.chain(self.log.chosen.range(..slot).map(|(_, value)| value)).any(is_unknown)
    }
}
