//! The acceptor of the grader's node. It calls the rules from labs 1 and 2, and turns their results into messages and
//! disk records.

use paxos_messages::{Ballot, Memory, Phase, Slot};
use paxos_process::{NodeId, NodeSet};

use crate::{
    answers,
    config::{Constant, NodeConfig},
    diagnostics::{check_outcome, record_role_call},
    promise::{self, Prepare},
    types::{Effects, Message, Record, Vote},
    vote::{self, Accept},
};

/// A node's acceptor, which makes promises and casts votes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Acceptor {
    config: NodeConfig,
    prepare: Constant<Prepare>,
    accept: Constant<Accept>,
    state: promise::Acceptor,
}

impl Acceptor {
    pub(crate) fn new(config: NodeConfig, prepare: Prepare, accept: Accept) -> Self {
        Self { config, prepare: Constant(prepare), accept: Constant(accept), state: promise::Acceptor::default() }
    }

    /// Handles a `Prepare`, replying with a promise or a refusal.
    pub fn prepare(&mut self, from: NodeId, ballot: Ballot, out: &mut Effects) {
        record_role_call(|| format!("acceptor.prepare({from}, {ballot})"));
        if self.state.promised == Some(ballot) && self.bypasses_rules(ballot) {
            return; // the proposer already has its quorum of promises
        }

        let before = self.state.clone();
        let outcome_with_rule = |prepare| promise::call_rule(prepare, &before, ballot);
        let expected = || outcome_with_rule(answers::promise::prepare);
        let find_faults = |outcome: &promise::Outcome| promise::find_faults(self.config.id, &before, ballot, outcome);
        let (reply, after) = check_outcome(outcome_with_rule(self.prepare.0), expected, find_faults);
        self.state = after;

        if let Some(promised) = self.state.promised.filter(|promised| before.promised != Some(*promised)) {
            out.persist(Record::Promised(promised));
        }

        match (reply, before.promised) {
            (promise::Answer::Promise(accepted), _) => {
                out.send_after_sync(NodeSet::only(from), Message::Promise { ballot, accepted });
            }
            (promise::Answer::Refuse, Some(promised)) if promised != ballot => {
                out.send(NodeSet::only(from), Message::Refused { ballot, promised, phase: Phase::Elect });
            }
            (promise::Answer::Refuse, _) => {}
        }
    }

    /// Handles an `Accept`, replying with a vote or a refusal.
    pub fn accept(&mut self, from: NodeId, vote: Vote, out: &mut Effects) {
        record_role_call(|| format!("acceptor.accept({from}, {} in {})", vote.value, vote.ballot));
        let ballot = vote.ballot;
        let vote_message = Message::Accepted { ballot, value: vote.value };
        let learners = if self.config.options.0.broadcasts_votes { self.config.members } else { NodeSet::only(from) };
        let refusal = |promised| Message::Refused { ballot, promised, phase: Phase::Decide };

        if self.bypasses_rules(ballot) {
            // This is a duplicate `Accept`. A correct rule may either repeat its vote or refuse, so the acceptor
            // replies without calling the rule again.
            if let Some(promised) = self.state.promised.filter(|promised| ballot < *promised) {
                out.send(NodeSet::only(from), refusal(promised));
            } else if self.state.accepted == Some(vote) {
                out.send_after_sync(learners, vote_message);
            }
            return;
        }

        let before = self.state.clone();
        let outcome_with_rule = |accept| vote::call_rule(accept, &before, &vote);
        let expected = || outcome_with_rule(answers::vote::accept);
        let find_faults = |outcome: &vote::Outcome| vote::find_faults(self.config.id, &before, &vote, outcome);
        let (reply, disk, after) = check_outcome(outcome_with_rule(self.accept.0), expected, find_faults);
        self.state = after;

        for written_vote in disk.written {
            out.persist(Record::Accepted(written_vote));
        }
        match reply {
            vote::Answer::Vote => out.send(learners, vote_message),
            vote::Answer::VoteAfterSync => out.send_after_sync(learners, vote_message),
            vote::Answer::Refuse => {
                if let Some(promised) = before.promised {
                    out.send(NodeSet::only(from), refusal(promised));
                }
            }
        }
    }

    /// Restores a promise from disk. A ballot lower than the current promise, which a restored vote may have raised,
    /// has no effect.
    pub fn replay_promise(&mut self, ballot: Ballot) {
        record_role_call(|| format!("acceptor.replay_promise({ballot})"));
        self.state.promised = self.state.promised.max(Some(ballot));
    }

    /// Restores a vote from disk. The vote also counts as a promise.
    pub fn replay_vote(&mut self, vote: Vote) {
        record_role_call(|| format!("acceptor.replay_vote({} in {})", vote.value, vote.ballot));
        self.state.promised = self.state.promised.max(Some(vote.ballot));
        self.state.accepted = Some(vote);
    }

    /// Returns the records from which this state can be restored.
    pub(crate) fn records(&self) -> Vec<Record> {
        let promise = self.state.promised.map(Record::Promised);
        promise.into_iter().chain(self.state.accepted.clone().map(Record::Accepted)).collect()
    }

    /// Returns the promise and the vote in the form that the simulator observes.
    pub(crate) fn memory(&self) -> Memory<char> {
        let votes = self.state.accepted.iter().map(|vote| (Slot::ONLY, vote.clone())).collect();
        Memory { promised: self.state.promised, promises: Vec::new(), from: Slot::ONLY, votes }
    }

    /// Whether messages for `ballot` are handled without calling the rules, because the acceptor has already voted in
    /// it.
    fn bypasses_rules(&self, ballot: Ballot) -> bool {
        !self.config.options.0.always_calls_rules
            && self.state.accepted.as_ref().is_some_and(|vote| vote.ballot == ballot)
    }
}
