//! Linearizable reads, which use the lab 11 rules (Ongaro's dissertation, §6.4). To check that it still leads, the
//! leader sends a numbered `Question`, to which its followers reply with `Confirm`.

use paxos_messages::{Ballot, multi::Refusal};
use paxos_process::{NodeId, NodeSet};

use super::{LogOutput, Node};
use crate::{
    Effects, Message, Output,
    read::{Leader, ReadId, Step},
};

impl Node {
    pub(super) fn on_read(&mut self, read_id: ReadId, out: &mut Effects) {
        let (Some(leader), Some(proposer)) = (self.leader_view(), &mut self.proposer) else {
            return out.emit(Output::Log(LogOutput::Unreadable { read: read_id, why: Refusal::NotLeader(None) }));
        };
        if proposer.pending_reads.contains_key(&read_id) {
            return; // a duplicate of a pending read
        }

        match (self.rules.0.on_read)(&mut proposer.read_state, &leader, read_id) {
            Step::Answer => out.emit(Output::Read { read: read_id, text: self.text.clone() }),
            Step::Refuse => out.emit(Output::Log(LogOutput::Unreadable { read: read_id, why: Refusal::Busy })),
            Step::AskQuorum => {
                out.send(
                    self.cluster.nodes,
                    Message::Question { ballot: proposer.ballot, question: proposer.next_question },
                );
                proposer.pending_reads.insert(read_id, proposer.next_question);
                proposer.next_question += 1;
            }
        }
    }

    pub(super) fn on_question(&mut self, from: NodeId, ballot: Ballot, question: u64, out: &mut Effects) {
        if self.follow_or_refuse(from, ballot, out) {
            out.send(NodeSet::only(from), Message::Confirm { ballot, question });
        }
    }

    pub(super) fn on_confirm(&mut self, from: NodeId, ballot: Ballot, question: u64, out: &mut Effects) {
        let (Some(leader), Some(proposer)) = (self.leader_view(), &mut self.proposer) else { return };
        if proposer.ballot != ballot || !leader.voters.contains(from) {
            return;
        }

        let mut ready_reads = (self.rules.0.on_confirm)(&mut proposer.read_state, &leader, from, question);
        ready_reads.sort_unstable(); // the rule may use a `HashMap`, whose order must not affect the run
        for read_id in ready_reads {
            if proposer.pending_reads.remove(&read_id).is_some() {
                out.emit(Output::Read { read: read_id, text: self.text.clone() });
            }
        }
    }

    /// Returns the state that the read rules see, or `None` if this node isn't the leader or doesn't know the voters.
    ///
    /// The voters are those of the first slot that this leader hasn't executed, because a rival leader has to get that
    /// slot chosen before it can acknowledge a write.
    fn leader_view(&self) -> Option<Leader> {
        let proposer = self.proposer.as_ref().filter(|proposer| proposer.is_elected)?;
        Some(Leader {
            id: self.id,
            voters: self.voters(self.delivered_below)?,
            executed: self.delivered_below,
            taken_over: proposer.takeover_end,
            next_question: proposer.next_question,
        })
    }
}
