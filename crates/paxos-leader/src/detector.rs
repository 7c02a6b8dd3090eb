//! The failure detector: which node is the leader, and when this node should start an election.
//!
//! The detector affects only liveness, except in a cluster with leases: there, reads also depend on
//! [`may_vote`](Detector::may_vote). A node that wants to lead always needs promises or votes from a quorum, and
//! acceptors keep the promises and votes that they have given. So a wrong belief costs time, but it never changes a
//! chosen value. Two nodes can both believe that they lead. One of them finds out when its proposals are refused.
//! (`paxos-mutants` contains a leader that relies on the detector instead of promises: M13.)
//!
//! In a network that loses and delays messages, no detector can be both complete and accurate (Chandra and Toueg, 1996;
//! Fischer, Lynch and Paterson, 1985). This detector keeps a leader that works and replaces a leader that cannot make
//! progress. It also handles two of the three cases of broken links between running nodes (OmniPaxos, EuroSys 2023,
//! §2):
//!
//! - A node that receives no messages from a leader asks the others first (`Probe` of Multi-Paxos, `PreVote` of Raft).
//!   A node that still receives them does not answer. So one broken link does not depose a leader, and in a chain of
//!   nodes the leadership does not move back and forth (*chained*).
//! - A leader steps down if no quorum has answered it for a while. It then sends no more heartbeats, so its followers
//!   become willing to elect another leader (*quorum loss*).
//!
//! The third case (*constrained election*) does not depend on the detector. In Multi-Paxos, a node can be elected even
//! if it has missed the newest slots. In Raft, it cannot.

use core::hash::{Hash, Hasher};

use paxos_messages::multi::Timer;
use paxos_process::{Awaited, Effects, NodeId, NodeSet, Wait};
use paxos_quorums::{Joint, Quorums};

/// What a node knows about the current leader.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Detector {
    id: NodeId,
    quorums: Joint,
    /// The leader, as far as this node knows. `None` until a leader is known, after the election timer has fired, and
    /// after this node has lost the leadership.
    leader: Option<NodeId>,
    /// The number of the latest `Probe` or `PreVote` of this node. Only answers to this one count.
    round: u64,
    /// The nodes that help to replace the leader. This node is one of them as soon as it suspects its leader. The
    /// others are added when they answer the `Probe` or `PreVote` of this node.
    willing: NodeSet,
    /// The nodes that have answered the heartbeats of this leader since its last check.
    alive: NodeSet,
    /// Whether the leaders of this cluster have leases, so that this node must wait before it votes for another node.
    leased: bool,
    /// With leases: true after a start, until the shortest election timeout is over. The node may have answered a
    /// leader before the start.
    started: bool,
    /// With leases: the other nodes that this node has followed since `Suspicion` last fired. Each of them may have a lease
    /// that counts on this node. The last one is not enough: a node that has missed a change of members can be elected by
    /// outdated voters, and send heartbeats, while the real leader has its lease.
    followed: NodeSet,
    /// True if this node was asked to start an election, but may not vote for itself yet.
    eager: bool,
    #[cfg_attr(feature = "serde", serde(skip))]
    first_probe: FirstProbe,
}

/// Whether a node probes at its start, and not only after a timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct FirstProbe(bool);

/// Adds nothing, because saved searches contain hashes of detectors.
impl Hash for FirstProbe {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Detector {
    /// Creates the detector of node `id`. It does not know a leader yet.
    #[must_use]
    pub const fn new(id: NodeId, quorums: Quorums) -> Self {
        let (quorums, [willing, alive, followed]) = (Joint::only(quorums), [NodeSet::EMPTY; 3]);
        let [leased, started, eager] = [false; 3];
        Self {
            id,
            quorums,
            leader: None,
            round: 0,
            willing,
            alive,
            leased,
            started,
            followed,
            eager,
            first_probe: FirstProbe(false),
        }
    }

    /// Call this when the voters of the log change.
    pub const fn set_voters(&mut self, quorums: Joint) {
        self.quorums = quorums;
    }

    /// The nodes that have answered since the last call of [`has_quorum`](Self::has_quorum), and this node.
    #[must_use]
    pub const fn all_alive(&self) -> NodeSet {
        self.alive.with(self.id)
    }

    /// Sets whether the leaders of this cluster have leases.
    pub const fn set_leased(&mut self, leased: bool) {
        self.leased = leased;
    }

    /// Whether the leaders of this cluster have leases.
    #[must_use]
    pub const fn is_leased(&self) -> bool {
        self.leased
    }

    /// Sets whether the node probes at its start.
    pub const fn set_probing_at_start(&mut self, is_on: bool) {
        self.first_probe = FirstProbe(is_on);
    }

    /// Whether the node should probe right after [`start`](Self::start). With leases, it must first wait for those that it has granted.
    #[must_use]
    pub const fn probes_at_start(&self) -> bool {
        self.first_probe.0 && !self.leased
    }

    /// Call this when the node starts. With leases, the node then does not vote until the shortest election timeout is
    /// over, because it may have answered a leader before a restart.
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

    // ANCHOR: awaited
    /// The messages for which `timer` waits: see [`Process::awaited`](paxos_process::Process::awaited). With leases, the timers
    /// must not become shorter, because the leader may still run and answer reads.
    #[must_use]
    pub fn awaited(&self, timer: Timer) -> Option<Awaited> {
        let leader = self.leader.filter(|_| !self.leased && matches!(timer, Timer::Election | Timer::Suspicion))?;
        Some(if leader == self.id { Awaited::Others } else { Awaited::Node(leader) })
    }
    // ANCHOR_END: awaited

    /// What must happen before `timer` fires: see [`Process::wait`](paxos_process::Process::wait). The two timers on which
    /// leases depend keep their lengths.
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

    // ANCHOR: suspicion
    /// Whether this node would help to elect another leader. A leader would not, and a follower would not for the
    /// shortest election timeout after each message from its leader (Ongaro's dissertation, 2014, §4.2.3 and §9.6).
    ///
    /// If a follower waited for its own election timer instead, every election would have to wait until the timers of
    /// several nodes have fired.
    #[must_use]
    pub const fn is_willing(&self) -> bool {
        (self.leader.is_none() || self.willing.contains(self.id)) && !self.started
    }

    /// The shortest election timeout is over, and no message from the leader has arrived. This node still follows its
    /// leader. Returns true if this node should start an election now, because it could not do so when it was asked to.
    pub fn suspect(&mut self) -> bool {
        (self.started, self.followed) = (false, NodeSet::EMPTY);
        if self.other_leader().is_some() {
            self.willing = NodeSet::only(self.id);
        }
        core::mem::take(&mut self.eager)
    }

    /// Whether this node may vote in an election. Without leases, it always may. With them, it waits until no leader that it
    /// has followed can have a lease. The lease of this node does not matter, because its vote ends this lease.
    #[must_use]
    pub fn may_vote(&self) -> bool {
        self.may_vote_without(NodeSet::EMPTY)
    }

    /// The same as [`may_vote`](Self::may_vote), if the protocol knows that the leases of the nodes in `ended` have ended.
    #[must_use]
    pub fn may_vote_without(&self, ended: NodeSet) -> bool {
        !self.started && self.followed.is_subset(ended)
    }

    /// Whether this node has started so recently that it may have answered a leader before the start.
    #[must_use]
    pub const fn has_just_started(&self) -> bool {
        self.started
    }

    /// This node was asked to start an election. Returns true if it may do so now. If not, it must wait until
    /// [`suspect`](Self::suspect) returns true.
    pub fn may_campaign(&mut self) -> bool {
        self.eager = !self.may_vote();
        !self.eager
    }
    // ANCHOR_END: suspicion

    // ANCHOR: silence
    /// The election timer has fired, and no message from a leader has arrived since it was set. Starts a new round in
    /// which this node asks the others whether they have a leader. Returns true if this node alone is a quorum, so that
    /// it can start an election at once.
    pub fn on_election_timeout<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) -> bool {
        (self.leader, self.started, self.followed) = (None, false, NodeSet::EMPTY);
        self.round += 1;
        self.willing = NodeSet::only(self.id);
        out.set_timer(Timer::Election);
        out.cancel_timer(Timer::Suspicion);
        self.is_enough(self.willing)
    }

    /// The number of the latest `Probe` or `PreVote` of this node.
    #[must_use]
    pub const fn round(&self) -> u64 {
        self.round
    }

    /// Another node receives no messages from a leader either, and would answer an election. Returns true if there are
    /// now enough such nodes: a quorum for the election, and one for the votes after it.
    pub fn on_willing(&mut self, from: NodeId, round: u64) -> bool {
        let current = round == self.round && self.leader.is_none() && !self.willing.is_empty();
        if current && self.willing.insert(from) && self.is_enough(self.willing) {
            self.willing = NodeSet::EMPTY; // one election for each `Probe` or `PreVote`
            return true;
        }
        false
    }
    // ANCHOR_END: silence

    /// Whether `nodes` are a quorum for an election, and for the votes after it.
    #[must_use]
    pub fn is_enough(&self, nodes: NodeSet) -> bool {
        self.quorums.is_phase1(nodes) && self.quorums.is_phase2(nodes)
    }

    /// A message from a leader has arrived. Returns true if this is a new leader.
    pub fn heard<M, R, O>(&mut self, leader: NodeId, out: &mut Effects<M, R, Timer, O>) -> bool {
        out.set_timer(Timer::Election);
        out.set_timer(Timer::Suspicion);
        (self.willing, self.eager) = (NodeSet::EMPTY, false);
        if self.leased && leader != self.id {
            self.followed.insert(leader);
        }
        self.leader.replace(leader) != Some(leader)
    }

    /// A proposal has arrived, and this node has voted for it. If it comes from the leader that this node follows, the
    /// leader is running, as after a heartbeat. A leader also receives its own proposals. They do not show that a
    /// quorum answers, so they do not restart its timer.
    pub fn voted_for<M, R, O>(&mut self, proposer: NodeId, out: &mut Effects<M, R, Timer, O>) {
        if self.leader == Some(proposer) && proposer != self.id {
            self.heard(proposer, out);
        }
    }

    /// An election is in progress, and it will probably succeed. Restarts the election timer, so that this node does
    /// not interrupt the election. Otherwise candidates could interrupt each other again and again, and the transfer of
    /// a long answer would start from the beginning each time.
    ///
    /// Raft calls this when this node votes. Multi-Paxos calls it when another node asks for the next page of a
    /// promise, but not for a first `Prepare`. The sender of a first `Prepare` may never be elected, and it would keep
    /// all other nodes from trying. A repeated `Prepare` cannot be distinguished from a request for the next page. It
    /// restarts the timer too, and does no other harm.
    pub fn election_goes_on<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) {
        out.set_timer(Timer::Election);
        // Late answers to this node's own `Probe` must not start an election now. A follower that only suspects its
        // leader has sent no `Probe`, and stays willing to help the next candidate.
        if self.leader.is_none() {
            self.willing = NodeSet::EMPTY;
        }
    }

    /// Call this when this node has been elected. Starts the heartbeats.
    pub fn elected<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) {
        self.heard(self.id, out);
        self.alive = NodeSet::EMPTY;
        if self.may_vote() {
            out.cancel_timer(Timer::Suspicion); // otherwise this node still waits for the end of a lease
        }
        out.set_timer(Timer::Heartbeat);
    }

    /// Call this when this node no longer leads. Stops the heartbeats.
    pub fn deposed<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) {
        self.leader = self.other_leader();
        out.cancel_timer(Timer::Heartbeat);
        out.set_timer(Timer::Election);
    }

    // ANCHOR: alive
    /// Another node has answered a heartbeat of this leader.
    pub fn alive(&mut self, from: NodeId) {
        self.alive.insert(from);
    }

    /// Whether `node` has answered since the last call of [`has_quorum`](Self::has_quorum).
    #[must_use]
    pub const fn is_alive(&self, node: NodeId) -> bool {
        self.alive.contains(node)
    }

    /// Whether a quorum has answered this leader since the last call. A leader without a quorum can get nothing chosen,
    /// and followers that still receive its heartbeats would wait for it without result. So it should step down.
    pub fn has_quorum<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) -> bool {
        let alive = core::mem::take(&mut self.alive).with(self.id);
        out.set_timer(Timer::Election);
        self.quorums.is_phase2(alive)
    }
    // ANCHOR_END: alive
}
