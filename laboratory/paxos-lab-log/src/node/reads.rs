//! Linearizable reads, which use the lab 11 rules (Ongaro's dissertation, §6.4).

use paxos_messages::{Ballot, multi::Refusal};
use paxos_process::{NodeId, NodeSet};

use super::{LogOutput, Node};
use crate::{
    Effects, Message, Output,
    read::{Leader, ReadId, Step},
};

impl Node {
    pub(super) fn on_read(&mut self, read: ReadId, out: &mut Effects) {
        let (Some(leader), Some(lead)) = (self.leader_view(), &mut self.lead) else {
            return out.emit(Output::Log(LogOutput::Unreadable { read, why: Refusal::NotLeader(None) }));
        };
        if lead.pending_reads.contains_key(&read) {
            return; // a duplicate of a pending read
        }

        match (self.rules.0.on_read)(&mut lead.read_state, &leader, read) {
            Step::Answer => out.emit(Output::Read { read, text: self.text.clone() }),
            Step::Refuse => out.emit(Output::Log(LogOutput::Unreadable { read, why: Refusal::Busy })),
            Step::AskQuorum => {
                out.send(self.cluster.nodes, Message::Question { ballot: lead.ballot, question: lead.next_question });
                lead.pending_reads.insert(read, lead.next_question);
                lead.next_question += 1;
            }
        }
    }

    pub(super) fn on_question(&mut self, from: NodeId, ballot: Ballot, question: u64, out: &mut Effects) {
        if self.follow_or_refuse(from, ballot, out) {
            out.send(NodeSet::only(from), Message::Confirm { ballot, question });
        }
    }

    pub(super) fn on_confirm(&mut self, from: NodeId, ballot: Ballot, question: u64, out: &mut Effects) {
        let (Some(leader), Some(lead)) = (self.leader_view(), &mut self.lead) else { return };
        if lead.ballot == ballot && leader.voters.contains(from) {
            let mut ready_reads = (self.rules.0.on_confirm)(&mut lead.read_state, &leader, from, question);
            ready_reads.sort_unstable(); // the rule may use a `HashMap`, whose order must not affect the run
            for read in ready_reads {
                if lead.pending_reads.remove(&read).is_some() {
                    out.emit(Output::Read { read, text: self.text.clone() });
                }
            }
        }
    }

    /// Returns the state that the read rules see, or `None` if this node isn't the leader or doesn't know the voters.
    ///
    /// The voters are those of the first slot that this leader hasn't executed, because a rival leader has to get that
    /// slot chosen before it can acknowledge a write.
    fn leader_view(&self) -> Option<Leader> {
        let lead = self.lead.as_ref().filter(|lead| lead.is_elected)?;
        Some(Leader {
            id: self.id,
            voters: self.voters(self.delivered)?,
            executed: self.delivered,
            taken_over: lead.taken_over,
            next_question: lead.next_question,
        })
    }
}
