//! When a node with leases may help to elect another leader.
//!
//! A node waits until no leader that it has followed can have a lease: see `may_vote` of `paxos-leader`. A change of members
//! needs a new ballot, so each change would stop the log for this time. But a node knows of two kinds of leaders that their
//! leases have ended:
//!
//! - **The candidate itself.** It has ended its lease when it opened a higher ballot.
//! - **A removed node.** It has ended its lease when it learned the change. If the change was chosen in a higher ballot
//!   instead, the election of this ballot has waited for the lease.
//!
//! Neither says anything about a third leader. A heartbeat does not prove that the leases of lower ballots have ended,
//! because its sender may have missed a change, and outdated voters may have elected it (mutant X1). A node has one timer for
//! all its leaders. So if it goes from one leader to the next before this timer fires, it waits at the next change.
//!
//! A node that has lost its disk needs the promises of *all* other nodes, so it waits for the one with the longest election timeout.
//! If the others elected a new leader in the meantime, that node would begin to wait again, and the recovery would never end. So the
//! recovering node keeps its election open while the nodes that have not promised still answer.

use paxos_members::Changeable;
use paxos_messages::{
    Ballot, Slot,
    multi::{Effects, Message, Timer},
};
use paxos_process::{NodeId, NodeSet, Value};

use crate::Replica;

impl<V: Value> Replica<V> {
    /// Whether this node may answer the `Prepare` of `candidate` now.
    pub(crate) fn may_promise(&self, candidate: NodeId, ballot: Ballot) -> bool {
        // A late `Prepare` does not end the lease of a later ballot.
        let has_ended_own = self.followed.is_some_and(|led| led < ballot);
        self.detector.may_vote_without(if has_ended_own { self.removed().with(candidate) } else { self.removed() })
    }

    /// Whether this node may open a ballot now. If not, it does so when the wait is over.
    pub(crate) fn may_open(&mut self) -> bool {
        self.detector.may_vote_without(self.removed()) || self.detector.may_campaign()
    }

    /// This node answers a heartbeat, and may confirm a lease with it.
    pub(crate) fn answers_heartbeat(&mut self, ballot: Ballot) {
        if self.members.is_some() && self.detector.is_leased() {
            self.followed = self.followed.max(Some(ballot));
        }
    }

    /// The election timer of a recovering node has fired. Returns whether its election goes on.
    pub(crate) fn prolongs_election(&mut self) -> bool {
        let (missing, may_wait) = (self.missing_promises(), self.detector.is_leased() && self.proposer.is_electing());
        may_wait && self.recall.as_mut().is_some_and(|recall| recall.waits_longer(missing))
    }

    /// A recovering node has opened its ballot.
    pub(crate) fn begin_long_election(&self, out: &mut Effects<V>) {
        if self.detector.is_leased() {
            out.set_timer(Timer::Heartbeat);
        }
    }

    /// The heartbeat timer of a recovering node has fired. During its election, it repeats its `Prepare`, because this restarts the
    /// election timers of the nodes that have promised. It also asks the others whether they still run.
    pub(crate) fn keep_election_open(&self, out: &mut Effects<V>) {
        if let Some(ballot) = self.proposer.opened().filter(|_| self.proposer.is_electing()) {
            out.send_after_sync(self.proposer.promised_by(), Message::Prepare { ballot, from: Slot::END });
            self.proposer.ask_again(out);
            self.recall.iter().for_each(|recall| recall.ask(self.missing_promises(), out));
            out.set_timer(Timer::Heartbeat);
        }
    }

    fn missing_promises(&self) -> NodeSet {
        self.proposer.voters().members().without(self.id).difference(self.proposer.promised_by())
    }

    fn removed(&self) -> NodeSet {
        self.configuration().map_or(NodeSet::EMPTY, |now| now.removed)
    }
}
