//! Wrong answers to lab 11, each of which adds one bug to the solution. `src/wrong.rs` lists them, and the `wrong`
//! folder has a run that shows each bug.

use paxos_lab_log::read::{Leader, NodeId, ReadId, Step};

use super::read::{Reads, on_confirm, on_read};

/// Doesn't wait until the leader has executed the slots that it took over.
pub fn unrecovered(reads: &mut Reads, leader: &Leader, read: ReadId) -> Step {
    on_read(reads, &Leader { executed: leader.taken_over, ..*leader }, read)
}

/// Counts a reply to an earlier question as a confirmation for every waiting read.
pub fn earlier(reads: &mut Reads, leader: &Leader, from: NodeId, _: u64) -> Vec<ReadId> {
    on_confirm(reads, leader, from, u64::MAX)
}

/// Counts replies instead of nodes, so a duplicate reply counts twice.
pub fn twice(reads: &mut Reads, leader: &Leader, from: NodeId, question: u64) -> Vec<ReadId> {
    // Every reply adds some voter that isn't in the set yet, which turns the set into a counter.
    for (_, _, confirmed) in reads.waiting.iter_mut().filter(|(_, own_question, _)| *own_question <= question) {
        confirmed.insert(leader.voters.difference(*confirmed).iter().next().unwrap_or(from));
    }
    on_confirm(reads, leader, from, 0)
}

/// Keeps track of only one waiting read.
pub fn forgets(reads: &mut Reads, leader: &Leader, read: ReadId) -> Step {
    let step = on_read(reads, leader, read);
    reads.waiting.truncate(1);
    step
}
