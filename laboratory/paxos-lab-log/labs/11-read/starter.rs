//! Lab 11, Read: when may a leader serve a read?
//!
//! A linearizable read must see every write that was acknowledged before the read started. A read doesn't need a slot
//! in the log, because the leader can return its own copy of the text. That copy can be stale, though. Another node may
//! have been elected in the meantime, or the leader may be so new that it hasn't yet executed its predecessor's
//! commands.
//!
//! The leader can send a numbered `Question` to all nodes, including itself. A node replies with `Confirm` unless it
//! has promised a higher ballot. Replies can be delayed or lost, so the leader retransmits the question for each read
//! that is still waiting.
//!
//! - `leader.executed`: the leader has executed all slots below this one.
//! - `leader.taken_over`: the slots below this one may contain commands from earlier leaders.
//! - `leader.next_question` is a `u64` that increases with each question.
//! - `leader.is_quorum(nodes)` takes a `NodeSet`, which you can build with `NodeSet::EMPTY` and `nodes.insert(node)`.
//!   Import it from the same module as `NodeId`.
//!
//! Add the fields that you need to `Reads` and fix both functions, then run `cargo paxos lab check`.

use paxos_lab_log::read::{Leader, NodeId, ReadId, Step};

/// What a leader remembers about reads. It must implement `Clone` and `Default`. When a node hears of a higher ballot,
/// it refuses all waiting reads and discards this state.
#[derive(Clone, Default)]
pub struct Reads {}

/// Handles a new read, which may arrive while others are waiting. Return one of the following:
///
/// - `Step::Answer`: the leader returns its text immediately.
/// - `Step::AskQuorum`: the read waits, and the leader sends the question numbered `leader.next_question`.
/// - `Step::Refuse`: the client must retry. This is allowed only until the leader has executed the slots that it took
///   over.
pub fn on_read(reads: &mut Reads, leader: &Leader, read: ReadId) -> Step {
    // This leader assumes that it is still the leader.
    let _ = (reads, leader, read);
    Step::Answer
}

/// Handles a `Confirm` from node `from` for a question in this ballot. Returns the reads that the leader can now serve.
pub fn on_confirm(reads: &mut Reads, leader: &Leader, from: NodeId, question: u64) -> Vec<ReadId> {
    let _ = (reads, leader, from, question);
    Vec::new()
}
