//! Multi-Paxos in one file, as a student might write it for lab 13.
//!
//! `tests/generated` derives buggy versions from this code and identifies them by its source text, so a change to the
//! code may require updating them.

use std::collections::BTreeMap;

use paxos_project::{Ballot, Command, Event, Node, NodeId, NodeSet, Out};
use serde::{Deserialize, Serialize};

pub struct Replica {
    id: NodeId,
    nodes: NodeSet,
    /// The highest ballot that this node has promised.
    promised: Ballot,
    /// This node's latest vote in each slot.
    votes: BTreeMap<usize, Vote>,
    /// The values that this node has learned.
    log: Vec<Value>,
    role: Role,
}

/// A candidate or leader always uses the ballot in `promised`.
enum Role {
    Follower,
    /// `highest` holds the highest vote that the `supporters` have reported for each slot.
    Candidate {
        supporters: NodeSet,
        highest: BTreeMap<usize, Vote>,
    },
    /// `proposals` holds the slots that aren't learned yet, and `next` is the first free slot.
    Leader {
        proposals: BTreeMap<usize, Proposal>,
        next: usize,
    },
}

struct Proposal {
    value: Value,
    voters: NodeSet,
}

#[derive(Clone, Debug, PartialEq, PartialOrd, Serialize, Deserialize)]
pub enum Value {
    Noop,
    Command(Command),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Vote {
    ballot: Ballot,
    value: Value,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Message {
    /// Requests a promise, with the votes from slot `first` on.
    Prepare {
        ballot: Ballot,
        first: usize,
    },
    Promise {
        ballot: Ballot,
        votes: BTreeMap<usize, Vote>,
    },
    Accept {
        slot: usize,
        vote: Vote,
    },
    Accepted {
        ballot: Ballot,
        slot: usize,
    },
    /// `learned` is the length of the leader's log.
    Heartbeat {
        ballot: Ballot,
        learned: usize,
    },
    /// Rejects a message and reports the higher ballot that was promised.
    Outdated {
        ballot: Ballot,
    },
    /// Requests the learned values from slot `first` on.
    Fetch {
        first: usize,
    },
    Values {
        first: usize,
        values: Vec<Value>,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Record {
    Promised(Ballot),
    Voted(usize, Vote),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    Election,
    Heartbeat,
}

impl Node for Replica {
    type Message = Message;
    type Record = Record;
    type Timer = Timer;

    fn new(id: NodeId, nodes: NodeSet) -> Self {
        let promised = Ballot { round: 0, node: id };
        Self { id, nodes, promised, votes: BTreeMap::new(), log: Vec::new(), role: Role::Follower }
    }

    fn replay(&mut self, record: Record) {
        match record {
            Record::Promised(ballot) => {
                self.promised = ballot;
            }
            Record::Voted(slot, vote) => {
                self.votes.insert(slot, vote);
            }
        }
    }

    fn step(&mut self, event: Event<Message, Timer, Command>, out: &mut Out<Self>) {
        match event {
            Event::Start => out.set_timer(Timer::Election, 200..=400),
            Event::Request(command) => self.propose(Value::Command(command), out),
            Event::Timeout(Timer::Election) => self.campaign(out),
            Event::Timeout(Timer::Heartbeat) => self.beat(out),
            Event::Receive { from, message } => match message {
                Message::Prepare { ballot, first } => self.on_prepare(from, ballot, first, out),
                Message::Promise { ballot, votes } => self.on_promise(from, ballot, votes, out),
                Message::Accept { slot, vote } => self.on_accept(from, slot, vote, out),
                Message::Accepted { ballot, slot } => self.on_accepted(from, ballot, slot, out),
                Message::Heartbeat { ballot, learned } => self.on_heartbeat(from, ballot, learned, out),
                Message::Outdated { ballot } => self.raise(ballot, out),
                Message::Fetch { first } => self.on_fetch(from, first, out),
                Message::Values { first, values } => self.on_values(first, values, out),
            },
        }
    }

    fn leads(&self) -> bool {
        matches!(self.role, Role::Leader { .. })
    }
}

impl Replica {
    fn campaign(&mut self, out: &mut Out<Self>) {
        out.set_timer(Timer::Election, 200..=400);
        if self.leads() {
            return;
        }

        let ballot = Ballot { round: self.promised.round + 1, node: self.id };
        self.raise(ballot, out);
        self.role = Role::Candidate { supporters: NodeSet::EMPTY, highest: BTreeMap::new() };
        out.send_after_sync(self.nodes, Message::Prepare { ballot, first: self.log.len() });
    }

    /// Promises `ballot` and becomes a follower, if it is higher than the current promise.
    fn raise(&mut self, ballot: Ballot, out: &mut Out<Self>) {
        if self.promised < ballot {
            self.promised = ballot;
            self.role = Role::Follower;
            out.persist(Record::Promised(ballot));
        }
    }

    /// Returns true and restarts the election timer if `ballot` is at least the promised one. Otherwise, notifies the
    /// sender of the higher ballot.
    fn admits(&mut self, from: NodeId, ballot: Ballot, out: &mut Out<Self>) -> bool {
        if ballot < self.promised {
            out.send(NodeSet::only(from), Message::Outdated { ballot: self.promised });
            return false;
        }
        out.set_timer(Timer::Election, 200..=400);
        true
    }

    fn on_prepare(&mut self, from: NodeId, ballot: Ballot, first: usize, out: &mut Out<Self>) {
        if !self.admits(from, ballot, out) {
            return;
        }

        self.raise(ballot, out);
        let mut votes = self.votes.clone();
        votes.retain(|slot, _| first <= *slot);
        out.send_after_sync(NodeSet::only(from), Message::Promise { ballot, votes });
    }

    fn on_promise(&mut self, from: NodeId, ballot: Ballot, votes: BTreeMap<usize, Vote>, out: &mut Out<Self>) {
        let Role::Candidate { supporters, highest } = &mut self.role else { return };
        if ballot != self.promised {
            return;
        }

        supporters.insert(from);
        for (slot, vote) in votes {
            if highest.get(&slot).is_none_or(|known| known.ballot < vote.ballot) {
                highest.insert(slot, vote);
            }
        }

        if self.nodes.len() / 2 < supporters.len() {
            let highest = std::mem::take(highest);
            self.take_over(highest, out);
        }
    }

    /// Becomes the leader and proposes the value of the highest reported vote in each open slot, or a no-op if there is
    /// none.
    fn take_over(&mut self, mut highest: BTreeMap<usize, Vote>, out: &mut Out<Self>) {
        self.role = Role::Leader { proposals: BTreeMap::new(), next: self.log.len() };
        self.beat(out);

        let end = highest.last_key_value().map_or(0, |(last, _)| last + 1);
        for slot in self.log.len()..end {
            let value = highest.remove(&slot).map_or(Value::Noop, |vote| vote.value);
            self.propose(value, out);
        }
    }

    fn propose(&mut self, value: Value, out: &mut Out<Self>) {
        let Role::Leader { proposals, next } = &mut self.role else { return };
        proposals.insert(*next, Proposal { value: value.clone(), voters: NodeSet::EMPTY });
        out.send(self.nodes, Message::Accept { slot: *next, vote: Vote { ballot: self.promised, value } });
        *next += 1;
    }

    fn on_accept(&mut self, from: NodeId, slot: usize, vote: Vote, out: &mut Out<Self>) {
        let ballot = vote.ballot;
        if !self.admits(from, ballot, out) {
            return;
        }

        self.raise(ballot, out);
        self.votes.insert(slot, vote.clone());
        out.persist(Record::Voted(slot, vote));
        out.send_after_sync(NodeSet::only(from), Message::Accepted { ballot, slot });
    }

    fn on_accepted(&mut self, from: NodeId, ballot: Ballot, slot: usize, out: &mut Out<Self>) {
        let Role::Leader { proposals, .. } = &mut self.role else { return };
        let Some(proposal) = proposals.get_mut(&slot) else { return };
        if ballot == self.promised {
            proposal.voters.insert(from);
        }

        while let Some(first) = proposals.first_entry().filter(|first| self.nodes.len() / 2 < first.get().voters.len())
        {
            learn(&mut self.log, first.remove().value, out);
        }
    }

    /// Sends a heartbeat and retransmits each open proposal to the nodes that haven't voted for it.
    fn beat(&self, out: &mut Out<Self>) {
        let Role::Leader { proposals, .. } = &self.role else { return };
        let ballot = self.promised;
        out.send(self.nodes.without(self.id), Message::Heartbeat { ballot, learned: self.log.len() });

        for (slot, proposal) in proposals {
            let vote = Vote { ballot, value: proposal.value.clone() };
            out.send(self.nodes.difference(proposal.voters), Message::Accept { slot: *slot, vote });
        }
        out.set_timer(Timer::Heartbeat, 40..=40);
    }

    /// Learns the slots below `learned` from this node's own votes in the leader's ballot, and fetches the rest.
    fn on_heartbeat(&mut self, from: NodeId, ballot: Ballot, learned: usize, out: &mut Out<Self>) {
        if !self.admits(from, ballot, out) {
            return;
        }

        self.raise(ballot, out);
        for slot in self.log.len()..learned {
            let Some(vote) = self.votes.get(&slot).filter(|vote| vote.ballot == ballot) else {
                return out.send(NodeSet::only(from), Message::Fetch { first: slot });
            };
            learn(&mut self.log, vote.value.clone(), out);
        }
    }

    fn on_fetch(&self, from: NodeId, first: usize, out: &mut Out<Self>) {
        let values = self.log.iter().skip(first).cloned().collect();
        out.send(NodeSet::only(from), Message::Values { first, values });
    }

    /// Learns fetched values. A leader must ignore them, because its heartbeats claim that its own proposals were
    /// chosen.
    fn on_values(&mut self, first: usize, values: Vec<Value>, out: &mut Out<Self>) {
        if self.leads() {
            return;
        }

        for (slot, value) in (first..).zip(values) {
            if slot == self.log.len() {
                learn(&mut self.log, value, out);
            }
        }
    }
}

fn learn(log: &mut Vec<Value>, value: Value, out: &mut Out<Replica>) {
    if let Value::Command(command) = &value {
        out.deliver(command.clone());
    }
    log.push(value);
}
