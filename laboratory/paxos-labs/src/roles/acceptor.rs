//! The acceptor of a node. Its two rules are those of the labs 1 and 2.

use paxos_messages::{Ballot, Memory, Phase, Slot};
use paxos_process::{NodeId, NodeSet};

use crate::{
    answers,
    notes::{judged, on_part},
    promise::{self, Prepare},
    site::{Rule, Site},
    types::{Effects, Message, Record, Vote},
    vote::{self, Accept},
};

/// The acceptor of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Acceptor {
    site: Site,
    prepare: Rule<Prepare>,
    accept: Rule<Accept>,
    state: promise::Acceptor,
}

impl Acceptor {
    pub(crate) fn new(site: Site, prepare: Prepare, accept: Accept) -> Self {
        Self { site, prepare: Rule(prepare), accept: Rule(accept), state: promise::Acceptor::default() }
    }

    /// Answers a `Prepare` with a promise or a refusal.
    pub fn prepare(&mut self, from: NodeId, ballot: Ballot, out: &mut Effects) {
        on_part(|| format!("acceptor.prepare({from}, {ballot})"));
        if self.state.promised == Some(ballot) && self.is_repeated(ballot) {
            return; // the proposer already has its quorum of promises
        }
        let before = self.state.clone();
        let done = |prepare| promise::answer(prepare, &before, ballot);
        let right = || done(answers::promise::prepare);
        let faults = |done: &promise::Done| promise::faults(self.site.id, &before, ballot, done);
        let (answer, after) = judged(done(self.prepare.0), right, faults);
        self.state = after;
        if let Some(promised) = self.state.promised.filter(|promised| before.promised != Some(*promised)) {
            out.persist(Record::Promised(promised));
        }
        match (answer, before.promised) {
            (promise::Answer::Promise(accepted), _) => {
                out.send_after_sync(NodeSet::only(from), Message::Promise { ballot, accepted });
            }
            (promise::Answer::Refuse, Some(promised)) if promised != ballot => {
                out.send(NodeSet::only(from), Message::Refused { ballot, promised, phase: Phase::Elect });
            }
            (promise::Answer::Refuse, _) => {}
        }
    }

    /// Answers an `Accept` with a vote or a refusal.
    pub fn accept(&mut self, from: NodeId, vote: Vote, out: &mut Effects) {
        on_part(|| format!("acceptor.accept({from}, {} in {})", vote.value, vote.ballot));
        let ballot = vote.ballot;
        let accepted = Message::Accepted { ballot, value: vote.value };
        let learners = if self.site.options.0.broadcasts { self.site.members } else { NodeSet::only(from) };
        let refused = |promised| Message::Refused { ballot, promised, phase: Phase::Decide };
        if self.is_repeated(ballot) {
            // The `Accept` has arrived twice. A correct rule can repeat the vote or refuse it, so it is not asked
            // again.
            if let Some(promised) = self.state.promised.filter(|promised| ballot < *promised) {
                out.send(NodeSet::only(from), refused(promised));
            } else if self.state.accepted == Some(vote) {
                out.send_after_sync(learners, accepted);
            }
            return;
        }
        let before = self.state.clone();
        let done = |accept| vote::answer(accept, &before, &vote);
        let right = || done(answers::vote::accept);
        let faults = |done: &vote::Done| vote::faults(self.site.id, &before, &vote, done);
        let (answer, disk, after) = judged(done(self.accept.0), right, faults);
        self.state = after;
        disk.written.into_iter().for_each(|vote| out.persist(Record::Accepted(vote)));
        match answer {
            vote::Answer::Vote => out.send(learners, accepted),
            vote::Answer::VoteAfterSync => out.send_after_sync(learners, accepted),
            vote::Answer::Refuse => {
                if let Some(promised) = before.promised {
                    out.send(NodeSet::only(from), refused(promised));
                }
            }
        }
    }

    /// Restores a promise from the disk. A vote is a promise too, so a lower ballot changes nothing.
    pub fn replay_promise(&mut self, ballot: Ballot) {
        on_part(|| format!("acceptor.replay_promise({ballot})"));
        self.state.promised = self.state.promised.max(Some(ballot));
    }

    /// Restores a vote from the disk.
    pub fn replay_vote(&mut self, vote: Vote) {
        on_part(|| format!("acceptor.replay_vote({} in {})", vote.value, vote.ballot));
        self.state.promised = self.state.promised.max(Some(vote.ballot));
        self.state.accepted = Some(vote);
    }

    pub(crate) fn records(&self) -> Vec<Record> {
        let promise = self.state.promised.map(Record::Promised);
        promise.into_iter().chain(self.state.accepted.clone().map(Record::Accepted)).collect()
    }

    pub(crate) fn memory(&self) -> Memory<char> {
        let votes = self.state.accepted.iter().map(|vote| (Slot::ONLY, vote.clone())).collect();
        Memory { promised: self.state.promised, promises: Vec::new(), from: Slot::ONLY, votes }
    }

    /// Whether the acceptor has voted in `ballot`, and answers its messages without the rules.
    fn is_repeated(&self, ballot: Ballot) -> bool {
        !self.site.options.0.asks_again && self.state.accepted.as_ref().is_some_and(|vote| vote.ballot == ballot)
    }
}
