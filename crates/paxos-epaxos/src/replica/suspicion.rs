//! The failure detector, which decides when a node starts to recover a command. The paper assumes that one exists.
//!
//! A false suspicion is safe, but it can replace a command with a no-op and force its owner to propose it again. Two
//! nodes that recover the same command also interrupt each other. The nodes therefore take turns, and they wait longer
//! if the owner appears to be alive.

use alloc::{collections::BTreeMap, vec::Vec};
use core::mem;

use paxos_messages::{Ballot, CommandId};
use paxos_process::{NodeId, NodeSet};

use crate::{Command, Deps, Effects, Replica, Timer};

/// Tracks live nodes and stalled commands. It measures time in *periods*, each of which ends when the suspicion timer
/// fires.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FailureDetector {
    /// The nodes that have sent a message in the current period.
    recent_senders: NodeSet,
    /// The nodes that sent a message in the previous period.
    previous_senders: NodeSet,
    /// The owners that have had a command committed in the current period.
    progressing_owners: NodeSet,
    /// The commands that this node already knew of when the current period started.
    known_at_period_start: Deps,
    /// For each stalled command, the ballot that this node has promised and the number of periods that it has lasted.
    ages: BTreeMap<CommandId, (Option<Ballot>, u64)>,
    /// How many of each owner's commands in a row have become no-ops, up to [`MAX_DELAY_DOUBLINGS`].
    consecutive_no_ops: BTreeMap<NodeId, u8>,
}

impl FailureDetector {
    pub(crate) fn new(members: NodeSet) -> Self {
        Self {
            recent_senders: members,
            previous_senders: members,
            progressing_owners: NodeSet::default(),
            known_at_period_start: Deps::default(),
            ages: BTreeMap::new(),
            consecutive_no_ops: BTreeMap::new(),
        }
    }

    pub(crate) const fn heard_from(&mut self, from: NodeId) {
        self.recent_senders.insert(from);
    }

    pub(crate) fn notify_committed(&mut self, id: CommandId, is_no_op: bool) {
        self.progressing_owners.insert(id.owner);
        let count = self.consecutive_no_ops.remove(&id.owner).unwrap_or(0);
        if is_no_op {
            self.consecutive_no_ops.insert(id.owner, MAX_DELAY_DOUBLINGS.min(count + 1));
        }
    }

    /// Returns the nodes that appear to be alive: this node, and those heard from in the current or previous period.
    pub(crate) const fn live_nodes(&self, own_id: NodeId) -> NodeSet {
        self.recent_senders.union(self.previous_senders).with(own_id)
    }
}

impl<C: Command> Replica<C> {
    /// Ends the current period, and starts recovering the commands that have been stalled for long enough.
    pub(crate) fn on_suspicion_timeout(&mut self, out: &mut Effects<C>) {
        out.set_timer(Timer::Suspicion);

        let detector = &mut self.detector;
        detector.previous_senders = mem::take(&mut detector.recent_senders);
        let overdue = mem::replace(&mut detector.known_at_period_start, self.instances.highest_known.clone());
        let previous_ages = mem::take(&mut detector.ages);
        let progressing_owners = mem::take(&mut detector.progressing_owners);
        let live_nodes = detector.live_nodes(self.id);
        let grace_timeouts = self.recovery_grace_timeouts();

        for owner in self.quorums.members() {
            // An owner that is still committing commands has a quorum, so it can finish its other commands itself.
            if owner != self.id && live_nodes.contains(owner) && progressing_owners.contains(owner) {
                continue;
            }

            for id in self.instances.uncommitted(&overdue, owner).take(MAX_RECOVERIES_PER_OWNER).collect::<Vec<_>>() {
                let promised = self.instances.promised(id);
                let age =
                    previous_ages.get(&id).filter(|(ballot, _)| *ballot == promised).map_or(1, |(_, age)| age + 1);
                self.detector.ages.insert(id, (promised, age));

                // Don't replace this node's own round-0 attempt, since an owner retransmits those requests
                // indefinitely. A node that can't reach a majority would only interrupt other recoveries.
                if age >= self.recovery_delay(id, promised, live_nodes, grace_timeouts)
                    && self.attempts.get(&id).is_none_or(|attempt| attempt.ballot.round > 0)
                    && self.quorums.is_majority(live_nodes)
                {
                    self.start_recovery(id, out);
                }
            }
        }

        self.transfers.drop_idle(live_nodes);
    }

    /// Returns how many periods a command may stay in the ballot `promised` before this node recovers it.
    ///
    /// The nodes take turns in round-robin order, starting from the one that tried last, so that a node with bad links
    /// can't take every turn. Each successive ballot is allowed more time.
    fn recovery_delay(&self, id: CommandId, promised: Option<Ballot>, live_nodes: NodeSet, grace_timeouts: u8) -> u64 {
        let recovery_ballot = promised.filter(|ballot| ballot.round > 0);
        let (round, last_proposer) = recovery_ballot.map_or((0, id.owner), |ballot| (ballot.round, ballot.node));

        let turn_order = live_nodes.iter().filter(|node| *node >= last_proposer).chain(live_nodes);
        let position = turn_order.take_while(|node| *node != self.id).count();
        let nodes_ahead = if last_proposer == self.id && round > 0 { live_nodes.len() } else { position } as u64;

        let doublings = self.detector.consecutive_no_ops.get(&id.owner).copied().unwrap_or(0);
        let turn_delay = if live_nodes.contains(id.owner) { (4 * nodes_ahead) << doublings } else { 2 * nodes_ahead };
        let grace_delay = if live_nodes.contains(last_proposer) { u64::from(grace_timeouts) } else { 0 };
        let fetch_delay = if self.catch_up.is_committed_at_any(id, live_nodes) { FETCH_DELAY_PERIODS } else { 0 };
        round.saturating_add(1 + turn_delay + grace_delay + fetch_delay)
    }
}

/// How many extra periods to wait before recovering a command that a peer has committed and could supply instead. The
/// wait is bounded because that peer may never reply.
const FETCH_DELAY_PERIODS: u64 = 8;
/// The maximum number of one owner's commands that a node starts to recover in a single period.
const MAX_RECOVERIES_PER_OWNER: usize = 1_024;
/// Each no-op doubles the delay before a live owner's commands are recovered, at most this many times.
const MAX_DELAY_DOUBLINGS: u8 = 3;
