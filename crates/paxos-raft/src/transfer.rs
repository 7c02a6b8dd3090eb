//! Leadership transfer (Ongaro's dissertation, §3.10).
//!
//! During a transfer, the leader rejects new commands so that the target can catch up with the whole log. It then sends
//! `TimeoutNow`, which tells the target to start an election. With
//! [`LeadershipTransfer`](paxos_leader::LeadershipTransfer) enabled (the `catch_up_first` tuning option), the leader
//! doesn't start the transfer until the target has nearly caught up.

use paxos_messages::multi::Timer;
use paxos_process::{NodeId, NodeSet, Value};

use crate::{Effects, Message, Replica, replica::Role};

/// The transfer in progress, if any. Its target is asked to take over as soon as it has the whole log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct PendingTransfer(Option<Transferee>);

impl PendingTransfer {
    pub(crate) const NONE: Self = Self(None);
}

/// The target of a leadership transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
struct Transferee {
    node: NodeId,
    /// Whether the leader has sent `TimeoutNow` to the target.
    asked: bool,
    /// Whether the leader aborts the transfer the next time its election timer fires. If false, it waits for one more
    /// timeout.
    late: bool,
}

impl<V: Value> Replica<V> {
    /// Handles the application's request to transfer leadership to `target`. The request is ignored if this node isn't
    /// the leader or `target` can't take over.
    pub(crate) fn on_transfer(&mut self, target: NodeId, out: &mut Effects<V>) {
        if !self.leadership_transfer.is_enabled() {
            self.transfer_immediately(target, out);
        } else if let Some(matched) = self.leader_state_mut().and_then(|leader| leader.match_index_of(target))
            && self.may_transfer_to(target)
            && self.leadership_transfer.request(target, matched, self.log.end())
        {
            // The target's reply to this heartbeat will show whether it has caught up.
            self.send_heartbeat(out);
        }
    }

    /// Starts the transfer if `follower` is the requested successor and has caught up.
    pub(crate) fn transfer_if_caught_up(&mut self, follower: NodeId, out: &mut Effects<V>) {
        let Some(matched) = self.leader_state_mut().and_then(|leader| leader.match_index_of(follower)) else { return };

        let has_caught_up = self.leadership_transfer.on_reply(follower, matched, self.log.end());
        if has_caught_up
            && self.may_transfer_to(follower)
            && let Some(leader) = self.leader_state_mut()
        {
            // The successor gets one election timeout to receive the rest of the log, and another for its election.
            leader.transferee.0 = Some(Transferee { node: follower, asked: false, late: true });
            out.set_timer(Timer::Election);
            self.send_timeout_now_if_ready(out);
        }
    }

    /// Whether this node leads, `target` is another voter, and no transfer is in progress. The last condition keeps
    /// further requests from prolonging a transfer.
    fn may_transfer_to(&self, target: NodeId) -> bool {
        self.leads().is_some() && target != self.id && self.is_voter(target) && !self.is_transferring()
    }

    /// Starts a transfer right away, unless `target` is unresponsive, isn't a voter, or needs a snapshot first.
    fn transfer_immediately(&mut self, target: NodeId, out: &mut Effects<V>) {
        if !self.detector.is_alive(target) || !self.is_voter(target) {
            return;
        }
        let first_stored = self.log.first();
        let Some(leader) = self.leader_state_mut() else { return };
        if leader.match_index_of(target).is_none_or(|matched| matched < first_stored) {
            return;
        }

        leader.transferee.0 = Some(Transferee { node: target, asked: false, late: false });

        // Retransmit the missing entries now, in case earlier messages were lost.
        leader.rewind(target);
        self.replicate_to(target, out);
        self.send_timeout_now_if_ready(out);
    }

    /// Asks the target of the transfer to start an election, once it has the whole log.
    pub(crate) fn send_timeout_now_if_ready(&mut self, out: &mut Effects<V>) {
        let term = self.term;
        let log_end = self.log.end();
        let Some(leader) = self.leader_state_mut() else { return };
        let Some(transferee) = leader.transferee.0.filter(|transferee| !transferee.asked) else { return };

        if leader.match_index_of(transferee.node) == Some(log_end) {
            leader.transferee.0 = Some(Transferee { asked: true, ..transferee });
            out.send(NodeSet::only(transferee.node), Message::TimeoutNow { term });

            if self.detector.is_leased() {
                self.leadership_transfer.on_step_down_for(transferee.node);
                self.step_down(out); // followers won't vote for the target while they receive heartbeats
            } else if self.leadership_transfer.is_enabled() {
                out.set_timer(Timer::Election); // a new command would make the candidate's log too short
            }
        }
    }

    /// Called when the leader's election timer fires. If the target has had a full timeout to take over, the leader
    /// aborts the transfer and accepts commands again.
    pub(crate) fn abort_transfer_if_overdue(&mut self) {
        let Role::Leader(leader) = &mut self.role else { return };
        match leader.transferee.0.take() {
            Some(Transferee { node, late: true, .. }) => self.leadership_transfer.fail(node),
            // The transfer started partway through this timeout, so it gets one more.
            Some(transferee) => leader.transferee.0 = Some(Transferee { late: true, ..transferee }),
            None => {}
        }
    }

    /// Handles the leader's request that this node take over.
    pub(crate) fn on_timeout_now(&mut self, out: &mut Effects<V>) {
        // The leader has either given up its lease or never had one, so this node doesn't need to wait. In fact it must
        // not wait, because a leader without leases keeps sending heartbeats until it sees a higher term.
        if self.detector.is_leased() {
            self.detector.suspect();
        }
        self.campaign(out);
    }

    /// Whether this node leads and is transferring leadership.
    pub(crate) const fn is_transferring(&self) -> bool {
        matches!(&self.role, Role::Leader(leader) if leader.transferee.0.is_some())
    }
}
