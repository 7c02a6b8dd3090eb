//! The bugs of the CASPaxos *mutants* C1 to C3, each of which breaks one rule. The last arm of each `match` is the
//! correct rule, which changes nothing.

use std::collections::BTreeMap;

use paxos_cas::{Edit, Message, Record, Request};
use paxos_messages::{Ballot, single};
use paxos_process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Process};

use super::{Registers, WrongCas};
use crate::{Mutant, Rules};

/// State that only the broken rules use.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BugState {
    /// The registers that this node wants to remove, each with the ballot that proposes its empty value and the nodes
    /// that have voted for that value.
    pub(super) collecting: BTreeMap<char, (Ballot, NodeSet)>,
}

impl Rules<Registers> for WrongCas {
    type Request = Request<char, Edit>;

    fn alter_event(
        &mut self,
        mut event: EventOf<Registers>,
        _out: &mut EffectsOf<Registers>,
    ) -> Vec<EventOf<Registers>> {
        let own_id = self.replica.id();
        match (self.bug, &mut event) {
            (Some(Mutant::C1), Event::Receive { from, message: Message::Accepted { key, ballot } }) => {
                let key = *key;
                let ballot = *ballot;
                let missing_voters = self.voters_to_forge(*from, key, ballot);
                let forge_vote = |from| Event::Receive { from, message: Message::Accepted { key, ballot } };
                return [event].into_iter().chain(missing_voters.iter().map(forge_vote)).collect();
            }
            (
                Some(Mutant::C2),
                Event::Receive { message: Message::Prepare { key, .. } | Message::Accept { key, .. }, .. },
            ) => self.forget_promise(*key),
            // The acceptor on the proposer's own node must still promise, or the proposer would notice that the promise
            // is missing.
            (Some(Mutant::C3), Event::Receive { from, message: Message::Accept { next, .. } }) if *from != own_id => {
                *next = None; // the acceptor votes, but does not promise the next ballot
            }
            _ => {}
        }
        vec![event]
    }

    fn alter_effects(&mut self, out: &mut EffectsOf<Registers>) {
        for sent in &out.sends {
            // An `Accept` normally contains the proposer's next ballot. One without it means that the proposer wants to
            // remove the register.
            if let (Some(Mutant::C1), Message::Accept { key, ballot, next: None, .. }) = (self.bug, &sent.message) {
                self.bug_state.collecting.insert(*key, (*ballot, NodeSet::EMPTY));
            }
        }
    }
}

impl WrongCas {
    /// C1: a quorum's votes choose a value, so they seem to be enough to remove a register. The real replica waits for
    /// all acceptors, so once a quorum has voted, this returns the nodes whose votes must be forged.
    fn voters_to_forge(&mut self, from: NodeId, key: char, ballot: Ballot) -> NodeSet {
        let Some((removal_ballot, voters)) = self.bug_state.collecting.get_mut(&key) else { return NodeSet::EMPTY };
        if *removal_ballot != ballot {
            return NodeSet::EMPTY;
        }

        voters.insert(from);
        if self.quorums.is_phase2(*voters) { self.quorums.members().difference(*voters) } else { NodeSet::EMPTY }
    }

    /// C2: a removed register is treated like one that never existed, so it has no promise.
    fn forget_promise(&mut self, key: char) {
        let acceptors = self.replica.acceptors();
        let may_have_been_removed = acceptors.of(&key).is_none() && acceptors.forgotten().is_some();
        if may_have_been_removed {
            self.replica.replay(Record::Of(key, single::Record::Promised(Ballot::FAST))); // the lowest ballot
        }
    }
}
