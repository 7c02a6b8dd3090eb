//! Reads without a leader. The node asks a quorum: "For which slots have you received messages?" It waits until it has
//! learned all these slots.
//!
//! If a value was delivered to any application before the read started, a quorum had already voted for it. At least one
//! of these nodes is also in the quorum that answers. So the read includes this value. The answers can also include
//! slots without a chosen value. The read waits for these slots too. If no other node finishes them, this node fills
//! them.
//!
//! An answer to an `Ask` from before a restart may include too few slots. So each start of a node gets a number, its
//! *life*, when the node sends its first `Ask`. This number is on disk before any other node receives it.

use alloc::vec::Vec;

use paxos_messages::{Slot, multi::Output};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use crate::{Effects, Message, Record};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Reads {
    /// The number of the last life in which this node has asked a question.
    life: u64,
    /// The number of questions since the current start.
    asked: u64,
    waiting: Vec<Read>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Read {
    /// The application's number for this read.
    number: u64,
    question: u64,
    answered: NodeSet,
    /// The first slot after all slots for which the nodes in `answered` have received messages.
    upto: Slot,
}

impl Reads {
    pub(crate) const fn new() -> Self {
        Self { life: 0, asked: 0, waiting: Vec::new() }
    }

    /// Starts a read at this node, which is `node`. `upto` is the first slot after all slots for which it has received
    /// messages.
    pub(crate) fn ask<V>(&mut self, number: u64, node: NodeId, upto: Slot, members: NodeSet, out: &mut Effects<V>) {
        if self.asked == 0 {
            self.life += 1;
            out.persist(Record::Life(self.life));
        }
        self.asked += 1;
        self.waiting.push(Read { number, question: self.asked, answered: NodeSet::only(node), upto });
        self.question(self.asked, members.without(node), out);
    }

    /// Adds the answer of another node.
    pub(crate) fn heard(&mut self, from: NodeId, (life, question): (u64, u64), upto: Slot) {
        let asked = self.waiting.iter_mut().find(|read| (life, question) == (self.life, read.question));
        if let Some(read) = asked {
            read.answered.insert(from);
            read.upto = read.upto.max(upto);
        }
    }

    /// Answers each read whose question a quorum has answered, if this node has learned all slots that the read waits
    /// for. `learned` is the first slot that this node has not learned.
    pub(crate) fn answer<V>(&mut self, learned: Slot, quorums: &Quorums, out: &mut Effects<V>) {
        self.waiting.retain(|read| {
            let readable = read.upto <= learned && quorums.is_phase1(read.answered);
            if readable {
                out.emit(Output::Readable(read.number));
            }
            !readable
        });
    }

    /// Sends the questions again to the nodes that have not answered.
    pub(crate) fn ask_again<V>(&self, members: NodeSet, out: &mut Effects<V>) {
        for read in &self.waiting {
            self.question(read.question, members.difference(read.answered), out);
        }
    }

    fn question<V>(&self, question: u64, whom: NodeSet, out: &mut Effects<V>) {
        if !whom.is_empty() {
            out.send_after_sync(whom, Message::Ask { life: self.life, question });
        }
    }

    /// Restores the number of a life in which this node has asked a question.
    pub(crate) fn replay_life(&mut self, life: u64) {
        assert!(self.life < life, "life {life} is recorded after life {}", self.life);
        self.life = life;
    }

    /// The number of the last life in which this node has asked a question, if there is one.
    pub(crate) fn life(&self) -> Option<u64> {
        (0 < self.life).then_some(self.life)
    }
}
