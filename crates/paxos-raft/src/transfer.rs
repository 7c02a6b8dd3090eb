//! How a leader makes another node the leader (dissertation, §3.10).
//!
//! During a transfer, the leader refuses commands, so that the other node gets the whole log. With
//! [`Handover`](paxos_leader::Handover), it begins the transfer only when this node has caught up.

use paxos_messages::multi::Timer;
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Replica, replica::Role};

/// The node that is to become the leader, as soon as it has the whole log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct Transfer(Option<Transferee>);

impl Transfer {
    pub(crate) const NONE: Self = Self(None);
}

/// The target of a leadership transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
struct Transferee {
    node: NodeId,
    /// Whether the target has been asked to start an election.
    asked: bool,
    /// Whether the leader gives up the transfer when its election timer fires. Otherwise, it waits for another timeout.
    late: bool,
}

impl<V: Value> Replica<V> {
    /// The application asks this leader to hand over to `node`.
    pub(crate) fn on_transfer(&mut self, node: NodeId, out: &mut Effects<V>) {
        if !self.handover.is_on() {
            self.transfer_at_once(node, out);
        } else if let Some(matched) = self.leading().and_then(|leading| leading.matched_by(node))
            && self.may_transfer_to(node)
            && self.handover.request(node, matched, self.log.end())
        {
            self.send_heartbeat(out);
        }
    }

    /// Begins the transfer if `follower` is the successor, and has caught up.
    pub(crate) fn transfer_if_caught_up(&mut self, follower: NodeId, out: &mut Effects<V>) {
        let Some(matched) = self.leading().and_then(|leading| leading.matched_by(follower)) else { return };
        if self.handover.answer(follower, matched, self.log.end())
            && self.may_transfer_to(follower)
            && let Some(leading) = self.leading()
        {
            // The successor gets one election timeout for the rest of the log, and then one for its election.
            leading.transferee.0 = Some(Transferee { node: follower, asked: false, late: true });
            out.set_timer(Timer::Election);
            self.ask_transferee(out);
        }
    }

    /// Whether this node leads, and `node` is another voter. No request prolongs a running transfer.
    fn may_transfer_to(&self, node: NodeId) -> bool {
        self.leads().is_some() && node != self.id && self.is_voter(node) && !self.transfers()
    }

    /// Begins a transfer, unless `node` does not answer, is no voter, or needs a snapshot first.
    fn transfer_at_once(&mut self, node: NodeId, out: &mut Effects<V>) {
        let (alive, first) = (self.detector.is_alive(node) && self.is_voter(node), self.log.first());
        let Some(leading) = self.leading().filter(|_| alive) else { return };
        if leading.matched_by(node).is_none_or(|matched| matched < first) {
            return;
        }
        leading.transferee.0 = Some(Transferee { node, asked: false, late: false });
        // Send the missing entries again now, because messages may have been lost.
        leading.rewind(node);
        self.supply(node, out);
        self.ask_transferee(out);
    }

    /// Asks the transfer target to start an election, as soon as it has the whole log.
    pub(crate) fn ask_transferee(&mut self, out: &mut Effects<V>) {
        let (term, end) = (self.term, self.log.end());
        let Some(leading) = self.leading() else { return };
        let Some(transferee) = leading.transferee.0.filter(|transferee| !transferee.asked) else { return };
        if leading.matched_by(transferee.node) == Some(end) {
            leading.transferee.0 = Some(Transferee { asked: true, ..transferee });
            out.send(NodeSet::only(transferee.node), Message::TimeoutNow { term });
            if self.detector.is_leased() {
                self.handover.on_step_down_for(transferee.node);
                self.step_down(out); // a follower that still receives heartbeats does not vote for the target
            } else if self.handover.is_on() {
                out.set_timer(Timer::Election); // a new command would make the log of the candidate too short
            }
        }
    }

    /// The election timer has fired during a transfer. If the other node has had a whole timeout to become the leader,
    /// this node gives up the transfer and accepts commands again.
    pub(crate) fn give_up_transfer(&mut self) {
        let Role::Leader(leading) = &mut self.role else { return };
        match leading.transferee.0.take() {
            Some(transferee) if transferee.late => self.handover.fail(transferee.node),
            Some(transferee) => leading.transferee.0 = Some(Transferee { late: true, ..transferee }),
            None => {}
        }
    }

    /// The leader hands over to this node.
    pub(crate) fn on_timeout_now(&mut self, out: &mut Effects<V>) {
        // The leader has no lease any more, or never had one. So this node need not wait. It must not, because
        // a leader without leases continues to send heartbeats until there is a higher term.
        if self.detector.is_leased() {
            self.detector.suspect();
        }
        self.campaign(out);
    }

    /// Whether this node leads, and is handing over.
    pub(crate) const fn transfers(&self) -> bool {
        matches!(&self.role, Role::Leader(leading) if leading.transferee.0.is_some())
    }
}
