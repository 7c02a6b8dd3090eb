//! How a leader makes another node the leader (dissertation, §3.10).

use paxos_process::{NodeId, NodeSet, Value};

use super::{Leading, ProgressState};
use crate::{Effects, Message, Replica, replica::Role};

/// The target of a leadership transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(super) struct Transferee {
    node: NodeId,
    /// Whether the target has been asked to start an election.
    asked: bool,
    /// Whether the leader's election timer has fired during the transfer. When it fires again, the leader gives up the
    /// transfer.
    late: bool,
}

impl Leading {
    pub(crate) const fn transfers(&self) -> bool {
        self.transferee.is_some()
    }
}

impl<V: Value> Replica<V> {
    // ANCHOR: transfer
    /// Makes `node` the leader when it has the whole log (dissertation, §3.10). During the transfer, this leader
    /// refuses commands. So it does not start a transfer to a node that does not answer, that is no voter, or
    /// that needs a snapshot first.
    pub(crate) fn transfer(&mut self, node: NodeId, out: &mut Effects<V>) {
        let (alive, first) = (self.detector.is_alive(node) && self.is_voter(node), self.log.first());
        let Some(leading) = self.leading().filter(|_| alive) else { return };
        let Some(it) = leading.followers.get_mut(&node).filter(|it| first <= it.matched) else { return };
        leading.transferee = Some(Transferee { node, asked: false, late: false });
        // Send the missing entries again now, because messages may have been lost.
        (it.state, it.next) = (ProgressState::Probe, it.matched);
        self.supply(node, out);
        self.ask_transferee(out);
    }

    /// Asks the transfer target to start an election, as soon as it has the whole log.
    pub(super) fn ask_transferee(&mut self, out: &mut Effects<V>) {
        let (term, end) = (self.term, self.log.end());
        let Some(leading) = self.leading() else { return };
        let Some(transferee) = leading.transferee.as_mut().filter(|transferee| !transferee.asked) else { return };
        if leading.followers.get(&transferee.node).is_some_and(|it| it.matched == end) {
            transferee.asked = true;
            out.send(NodeSet::only(transferee.node), Message::TimeoutNow { term });
            if self.detector.is_leased() {
                self.step_down(out); // a follower that still receives heartbeats does not vote for the target
            }
        }
    }

    /// The election timer has fired during a transfer. When it fires for the second time, the other node has not become
    /// the leader in time. Then this node gives up the transfer and accepts commands again.
    pub(crate) const fn give_up_transfer(&mut self) {
        if let Role::Leader(leading) = &mut self.role {
            leading.transferee = match leading.transferee {
                Some(transferee) if !transferee.late => Some(Transferee { late: true, ..transferee }),
                Some(_) | None => None,
            };
        }
    }
    // ANCHOR_END: transfer
}
