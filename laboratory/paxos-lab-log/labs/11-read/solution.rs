//! The solution of lab 11.
//!
//! Earlier leaders can only have acknowledged writes in the slots that this leader took over, so it must execute those
//! slots before it serves a read.
//!
//! A later leader needs promises from a majority before it can acknowledge a write. If a majority confirms this ballot
//! after the read started, no such leader existed when the read started. A reply to an earlier question doesn't count,
//! because it may have been sent before the read started. A majority must consist of distinct nodes, so the leader
//! keeps a set rather than a counter.

use paxos_lab_log::read::{Leader, NodeId, NodeSet, ReadId, Step};

/// The waiting reads, each with the number of its question and the nodes that have confirmed it.
#[derive(Clone, Default)]
pub struct Reads {
    pub waiting: Vec<(ReadId, u64, NodeSet)>,
}

/// Handles a new read. Refuses it until the takeover is executed, and otherwise asks a quorum to confirm the ballot.
pub fn on_read(reads: &mut Reads, leader: &Leader, read: ReadId) -> Step {
    if leader.executed < leader.taken_over {
        return Step::Refuse;
    }
    reads.waiting.push((read, leader.next_question, NodeSet::EMPTY));
    Step::AskQuorum
}

/// Counts a confirmation for every read that started before `question` was sent, and returns the reads that the leader
/// can now serve.
pub fn on_confirm(reads: &mut Reads, leader: &Leader, from: NodeId, question: u64) -> Vec<ReadId> {
    for (_, own_question, confirmed) in &mut reads.waiting {
        if *own_question <= question {
            confirmed.insert(from);
        }
    }

    reads.waiting.extract_if(.., |(_, _, confirmed)| leader.is_quorum(*confirmed)).map(|(read, ..)| read).collect()
}
