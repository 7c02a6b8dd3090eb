//! The failure detector, which tracks who the leader is and decides when this node should start an election.
//!
//! The detector affects only liveness, except in a cluster with leases, where the correctness of reads also depends on
//! [`may_vote`](Detector::may_vote). A node that wants to lead always needs promises or votes from a quorum, and
//! acceptors honour the promises and votes they have given. A wrong belief about the leader therefore costs time but
//! never changes a chosen value. Two nodes can both believe that they lead, and one of them finds out when its
//! proposals are refused. (M13 in `paxos-mutants` is a deliberately broken leader that relies on the detector instead
//! of promises.)
//!
//! A follower restarts two timers whenever it hears from its leader. `Suspicion` fires after the minimum election
//! timeout and makes the node *willing* to help elect another leader. `Election` makes it look for a new leader itself.
//!
//! In a network that loses and delays messages, no detector can be both complete and accurate (Chandra and Toueg, 1996;
//! Fischer, Lynch and Paterson, 1985). This one keeps a working leader and replaces a leader that can't make progress.
//! It also handles two of the three kinds of partial connectivity, in which the nodes are running but some links
//! between them are broken (OmniPaxos, EuroSys 2023, §2):
//!
//! - A node that stops hearing from the leader *probes* the others before it starts an election (`Probe` in
//!   Multi-Paxos, `PreVote` in Raft). Nodes that still hear from the leader don't reply. As a result, one broken link
//!   doesn't depose a leader, and leadership doesn't move back and forth along a chain of nodes (*chained*).
//! - A leader steps down if it hasn't heard from a quorum for a while. Its heartbeats then stop, so its followers
//!   become willing to elect another leader (*quorum loss*).
//!
//! The third kind (*constrained election*) doesn't depend on the detector. In Multi-Paxos, a node can be elected even
//! if it has missed the latest slots. In Raft, it can't.

use paxos_messages::multi::Timer;
use paxos_process::{Awaited, Effects, NodeId, NodeSet, Wait};
use paxos_quorums::{Joint, Quorums};

/// A failure detector, which holds what one node knows about the current leader.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Detector {
    id: NodeId,
    quorums: Joint,
    /// The leader, as far as this node knows. `None` until a leader is known, after the election timer has fired, and
    /// after this node has stopped leading.
    leader: Option<NodeId>,
    /// The number of this node's latest `Probe` or `PreVote`. Replies to earlier ones don't count.
    round: u64,
    /// The nodes that are willing to replace the leader. This node joins the set as soon as it suspects its leader, and
    /// the others are added when they reply to its `Probe` or `PreVote`.
    willing: NodeSet,
    /// The nodes that have replied to this leader's heartbeats since its last quorum check.
    alive: NodeSet,
    /// Whether the cluster's leaders use leases, in which case this node must wait before voting for another node.
    leased: bool,
    /// Whether this node has only just started. With leases, this is true from startup until the minimum election
    /// timeout has elapsed, because the node may have replied to a leader before it restarted.
    started: bool,
    /// With leases, the other nodes that this node has followed since `Suspicion` last fired. Any of them may hold a
    /// lease that relies on this node. Remembering only the latest isn't enough: a node that has missed a membership
    /// change can be elected by outdated voters and send heartbeats while the real leader still holds its lease.
    followed: NodeSet,
    /// Whether an election was requested but has been postponed, because this node may not vote for itself yet.
    eager: bool,
    /// Whether this node probes at startup as well as after a timeout.
    #[cfg_attr(feature = "serde", serde(skip))]
    probes_at_start: bool,
}

impl Detector {
    /// Creates the detector for node `id`, with no known leader.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums) -> Self {
        Self {
            id,
            quorums: Joint::only(quorums),
            leader: None,
            round: 0,
            willing: NodeSet::EMPTY,
            alive: NodeSet::EMPTY,
            leased: false,
            started: false,
            followed: NodeSet::EMPTY,
            eager: false,
            probes_at_start: false,
        }
    }

    /// Updates the quorums. Call this when the log's voters change.
    pub const fn set_voters(&mut self, quorums: Joint) {
        self.quorums = quorums;
    }

    /// Returns this node and the nodes that have replied since the last call to [`check_quorum`](Self::check_quorum).
    #[must_use]
    pub const fn alive_nodes(&self) -> NodeSet {
        self.alive.with(self.id)
    }

    /// Sets whether the cluster's leaders use leases.
    pub const fn set_leased(&mut self, is_leased: bool) {
        self.leased = is_leased;
    }

    /// Whether the cluster's leaders use leases.
    #[must_use]
    pub const fn is_leased(&self) -> bool {
        self.leased
    }

    /// Sets whether the node probes at startup.
    pub const fn set_probing_at_start(&mut self, is_enabled: bool) {
        self.probes_at_start = is_enabled;
    }

    /// Whether the node should probe right after [`start`](Self::start). With leases it doesn't, because any leases
    /// that it granted must expire first.
    #[must_use]
    pub const fn probes_at_start(&self) -> bool {
        self.probes_at_start && !self.leased
    }

    /// Starts the election timer. Call this when the node starts. With leases, the node then doesn't vote until the
    /// minimum election timeout has elapsed, because it may have replied to a leader before restarting.
    pub fn start<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) {
        out.set_timer(Timer::Election);
        if self.leased {
            self.started = true;
            out.set_timer(Timer::Suspicion);
        }
    }

    /// The leader, as far as this node knows.
    #[must_use]
    pub const fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// The leader, if it is another node. `None` if no leader is known, or if this node leads.
    #[must_use]
    pub fn other_leader(&self) -> Option<NodeId> {
        self.leader.filter(|leader| *leader != self.id)
    }

    /// Returns whose messages `timer` is waiting for: see [`Process::awaited`](paxos_process::Process::awaited). With
    /// leases, this is always `None`. The timers must then not be shortened, because the leader may still be running
    /// and serving reads.
    #[must_use]
    pub fn awaited(&self, timer: Timer) -> Option<Awaited> {
        if self.leased || !matches!(timer, Timer::Election | Timer::Suspicion) {
            return None;
        }
        let leader = self.leader?;
        Some(if leader == self.id { Awaited::Others } else { Awaited::Node(leader) })
    }

    /// Returns what must happen before `timer` fires: see [`Process::wait`](paxos_process::Process::wait). The two
    /// timers that leases depend on keep their configured lengths.
    #[must_use]
    pub fn wait(&self, timer: Timer, is_candidate: bool) -> Option<Wait> {
        match timer {
            Timer::Election if is_candidate => Some(Wait::Ballot),
            Timer::Election if self.leader.is_none() => Some(Wait::Probe),
            Timer::Election if self.leader == Some(self.id) => Some(Wait::Contact),
            Timer::Election => Some(Wait::Leader),
            Timer::Suspicion if !self.leased => Some(Wait::Contact),
            Timer::Suspicion | Timer::Lease(_) | Timer::Heartbeat => None,
        }
    }

    /// Whether this node would help to elect another leader. A leader never would, and a follower refuses for the
    /// minimum election timeout after each message from its leader (Ongaro's dissertation, 2014, §4.2.3 and §9.6).
    ///
    /// If a follower refused until its own election timer fired, every election would have to wait for the timers of
    /// several nodes.
    #[must_use]
    pub const fn grants_pre_vote(&self) -> bool {
        (self.leader.is_none() || self.willing.contains(self.id)) && !self.started
    }

    /// Marks the leader as suspected. Call this when the minimum election timeout has elapsed without a message from
    /// the leader. This node keeps following that leader. Returns true if the node should now start an election that it
    /// had to postpone earlier.
    pub fn suspect(&mut self) -> bool {
        self.started = false;
        self.followed = NodeSet::EMPTY;
        if self.other_leader().is_some() {
            self.willing = NodeSet::only(self.id);
        }
        core::mem::take(&mut self.eager)
    }

    /// Whether this node may vote in an election. Without leases, it always may. With leases, it waits until no leader
    /// that it has followed can still hold one. Its own lease doesn't matter, because voting ends that lease.
    #[must_use]
    pub fn may_vote(&self) -> bool {
        self.may_vote_without(NodeSet::EMPTY)
    }

    /// Like [`may_vote`](Self::may_vote), but ignores the nodes in `without_lease`. The protocol must know that they no
    /// longer hold a lease.
    #[must_use]
    pub fn may_vote_without(&self, without_lease: NodeSet) -> bool {
        !self.started && self.followed.is_subset(without_lease)
    }

    /// Whether this node started so recently that a leader may still rely on a reply it sent before restarting.
    #[must_use]
    pub const fn has_just_started(&self) -> bool {
        self.started
    }

    /// Returns whether this node may start a requested election now. If not, the election is postponed until
    /// [`suspect`](Self::suspect) returns true.
    pub fn try_campaign(&mut self) -> bool {
        self.eager = !self.may_vote();
        !self.eager
    }

    /// Forgets the leader and starts a new probe round, in which this node asks the others whether they have a leader.
    /// Call this when the election timer fires, meaning that no leader has been heard from since it was set. Returns
    /// true if this node is a quorum by itself and so can start an election immediately.
    pub fn on_election_timeout<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) -> bool {
        self.leader = None;
        self.started = false;
        self.followed = NodeSet::EMPTY;

        self.round += 1;
        self.willing = NodeSet::only(self.id);

        out.set_timer(Timer::Election);
        out.cancel_timer(Timer::Suspicion);
        self.is_quorum(self.willing)
    }

    /// The number of this node's latest `Probe` or `PreVote`.
    #[must_use]
    pub const fn round(&self) -> u64 {
        self.round
    }

    /// Records that `from` doesn't hear from a leader either and would take part in an election. Returns true if the
    /// willing nodes now form a quorum both for the election and for the votes that follow it.
    pub fn on_willing(&mut self, from: NodeId, round: u64) -> bool {
        let is_current_probe = round == self.round && self.leader.is_none() && !self.willing.is_empty();
        if is_current_probe && self.willing.insert(from) && self.is_quorum(self.willing) {
            self.willing = NodeSet::EMPTY; // each `Probe` or `PreVote` starts at most one election
            return true;
        }
        false
    }

    /// Whether `nodes` form a quorum both for an election and for the votes that follow it.
    #[must_use]
    pub fn is_quorum(&self, nodes: NodeSet) -> bool {
        self.quorums.is_phase1(nodes) && self.quorums.is_phase2(nodes)
    }

    /// Records that a message from `leader` has arrived, and restarts the timers. Returns true if the leader is new.
    pub fn on_leader_message<M, R, O>(&mut self, leader: NodeId, out: &mut Effects<M, R, Timer, O>) -> bool {
        out.set_timer(Timer::Election);
        out.set_timer(Timer::Suspicion);

        self.willing = NodeSet::EMPTY;
        self.eager = false;
        if self.leased && leader != self.id {
            self.followed.insert(leader);
        }
        self.leader.replace(leader) != Some(leader)
    }

    /// Records that this node has voted for a proposal of `proposer`. A proposal from the leader that it follows shows
    /// that the leader is alive, just as a heartbeat does, and restarts the timers. A leader also receives its own
    /// proposals, but they don't show that a quorum is responding, so they don't restart its timer.
    pub fn voted_for<M, R, O>(&mut self, proposer: NodeId, out: &mut Effects<M, R, Timer, O>) {
        if self.leader == Some(proposer) && proposer != self.id {
            self.on_leader_message(proposer, out);
        }
    }

    /// Restarts the election timer so that this node doesn't interrupt an election that is likely to succeed. Otherwise
    /// candidates could keep interrupting each other, and a long reply would have to be sent from the beginning each
    /// time.
    ///
    /// Raft calls this when the node votes. Multi-Paxos calls it when another node asks for the next page of a promise,
    /// but not for an initial `Prepare`, whose sender may never be elected and would keep all other nodes from trying.
    /// A duplicate `Prepare` is indistinguishable from a request for the next page, so it also restarts the timer, but
    /// it does no other harm. With loss detection, Multi-Paxos also calls this when it votes for the proposal of a new
    /// leader whose first heartbeat hasn't arrived yet.
    pub fn restart_election_timer<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) {
        out.set_timer(Timer::Election);
        // Late replies to this node's own `Probe` must not start an election now. A follower that merely suspects its
        // leader hasn't sent a `Probe`, and remains willing to help the next candidate.
        if self.leader.is_none() {
            self.willing = NodeSet::EMPTY;
        }
    }

    /// Records that this node has been elected, and starts the heartbeats.
    pub fn elected<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) {
        self.on_leader_message(self.id, out);
        self.alive = NodeSet::EMPTY;
        if self.may_vote() {
            out.cancel_timer(Timer::Suspicion); // otherwise this node is still waiting for a lease to expire
        }
        out.set_timer(Timer::Heartbeat);
    }

    /// Records that this node no longer leads, and stops the heartbeats.
    pub fn deposed<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) {
        self.leader = self.other_leader();
        out.cancel_timer(Timer::Heartbeat);
        out.set_timer(Timer::Election);
    }

    /// Records that another node has replied to this leader's heartbeat.
    pub fn on_heartbeat_reply(&mut self, from: NodeId) {
        self.alive.insert(from);
    }

    /// Whether `node` has replied since the last call to [`check_quorum`](Self::check_quorum).
    #[must_use]
    pub const fn is_alive(&self, node: NodeId) -> bool {
        self.alive.contains(node)
    }

    /// Returns whether a quorum has replied to this leader since the last call, and restarts the election timer for the
    /// next check. Without a quorum, the leader should step down: it can't get anything chosen, and followers that
    /// still receive its heartbeats would keep waiting for it.
    pub fn check_quorum<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) -> bool {
        let responsive_nodes = core::mem::take(&mut self.alive).with(self.id);
        out.set_timer(Timer::Election);
        self.quorums.is_phase2(responsive_nodes)
    }
}
