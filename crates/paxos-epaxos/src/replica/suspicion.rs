//! The failure detector, which decides when a node starts to recover a command whose *owner* (the node that proposed
//! it) may have failed. The EPaxos\* paper assumes that such a detector exists.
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
    /// The age of each stalled command.
    ages: BTreeMap<CommandId, Age>,
    /// How many of each owner's commands in a row have become no-ops, up to [`MAX_DELAY_DOUBLINGS`].
    consecutive_no_ops: BTreeMap<NodeId, u8>,
}

/// How long a command has been stalled in the same ballot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Age {
    /// The ballot that this node has promised for the command.
    promised: Option<Ballot>,
    periods: u64,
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

    /// Records that the owner of `id` has made progress, and updates its count of consecutive no-ops.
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
        let overdue_commands = mem::replace(&mut detector.known_at_period_start, self.instances.highest_known.clone());
        let previous_ages = mem::take(&mut detector.ages);
        let progressing_owners = mem::take(&mut detector.progressing_owners);
        let live_nodes = detector.live_nodes(self.id);
        let grace_timeouts = self.recovery_grace_timeouts();

        for owner in self.quorums.members() {
            // An owner that is still committing commands has a quorum, so it can finish its other commands itself.
            if owner != self.id && live_nodes.contains(owner) && progressing_owners.contains(owner) {
                continue;
            }

            for id in
                self.instances.uncommitted(&overdue_commands, owner).take(MAX_RECOVERIES_PER_OWNER).collect::<Vec<_>>()
            {
                let promised = self.instances.promised(id);
                // A new ballot resets the age.
                let previous_age = previous_ages.get(&id).filter(|age| age.promised == promised);
                let periods = previous_age.map_or(1, |age| age.periods + 1);
                self.detector.ages.insert(id, Age { promised, periods });

                // Don't replace this node's own round-0 attempt, since an owner retransmits those requests
                // indefinitely. A node that can't reach a majority would only interrupt other recoveries.
                if periods >= self.recovery_delay(id, promised, live_nodes, grace_timeouts)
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
        // If this node made the last recovery attempt, every live node gets a turn before it tries again.
        let nodes_ahead = if last_proposer == self.id && round > 0 { live_nodes.len() } else { position } as u64;

        let doublings = self.detector.consecutive_no_ops.get(&id.owner).copied().unwrap_or(0);
        let turn_delay = if live_nodes.contains(id.owner) {
            (LIVE_OWNER_TURN_PERIODS * nodes_ahead) << doublings
        } else {
            FAILED_OWNER_TURN_PERIODS * nodes_ahead
        };
        let grace_delay = if live_nodes.contains(last_proposer) { u64::from(grace_timeouts) } else { 0 };
        let fetch_delay = if self.catch_up.is_committed_at_any(id, live_nodes) { FETCH_DELAY_PERIODS } else { 0 };
        round.saturating_add(1 + turn_delay + grace_delay + fetch_delay)
    }
}

/// How many extra periods to wait before recovering a command that a peer has committed and could supply instead. The
/// wait is bounded because that peer may never reply.
const FETCH_DELAY_PERIODS: u64 = 8;
/// The length of each node's turn, before any doubling, if the command's owner appears to be alive.
const LIVE_OWNER_TURN_PERIODS: u64 = 4;
/// The length of each node's turn if the command's owner appears to have failed.
const FAILED_OWNER_TURN_PERIODS: u64 = 2;
/// The maximum number of one owner's commands that a node starts to recover in a single period.
const MAX_RECOVERIES_PER_OWNER: usize = 1_024;
/// Each no-op doubles the delay before a live owner's commands are recovered, at most this many times.
const MAX_DELAY_DOUBLINGS: u8 = 3;
