//! Recovery of a node that has lost its disk: see [`Recovery`].

use alloc::collections::BTreeMap;
use core::mem;

use paxos_acceptor::multi::Acceptor;
use paxos_messages::{
    Ballot, Slot,
    multi::{Effects, Message, Record, Timer},
};
use paxos_process::{NodeId, NodeSet, Process, Value};
use paxos_quorums::Quorums;

use crate::{Options, Replica};

/// The recovery of a node that has lost its disk. It decides when the node may vote again.
///
/// Before the loss, the node may have promised a ballot, or its vote may have helped to choose a value. If it voted
/// again like a new node, the next election could miss that value. It is not enough to copy the state of *one* other
/// node, because that node may not have voted for the value. The rule is:
///
/// 1. The node sends nothing that counts towards a quorum: no promise, no vote, and no answer to a heartbeat or a
///    probe.
/// 2. It asks **all** other nodes for the highest ballot that they have promised or opened. Every proposer that was
///    elected with a promise of this node also had a promise from another node. So no such proposer had a higher
///    ballot. A quorum is not enough: a lost promise may still be on its way to a candidate, and only this candidate may
///    know the ballot.
/// 3. It opens a higher ballot, and waits until **all** other nodes have promised it. Then they no longer vote in lower
///    ballots. So a lost vote of this node can only matter in a slot in which another node has voted, and the other
///    nodes have reported these slots. An answer without a promise could go out of date: a slow `Accept` can reach a node later,
///    and its vote and the lost one would then choose a value.
/// 4. It promises this ballot, and learns every slot that the others have reported. Their values are then known, so no
///    votes are needed there. If such a slot is still open, the node finishes it like any new leader, with the votes of
///    the others. Only now does the node vote again.
///
/// Step 3 replaces the leader, and clients wait until the new one has caught up. So the node copies the old slots before it.
///
/// After each restart during the recovery, the node has to ask again. Answers to an earlier start do not count, because
/// the node may have opened another ballot since then.
///
/// The recovery has a cost and some limits:
///
/// - Every other node must answer, and the leader is replaced once. A normal restart needs neither.
/// - If two nodes have lost their disks, neither can recover, because each waits for the other.
/// - If a single node is a quorum, it cannot recover. Its own promise may have elected a leader, or its own vote may
///   have chosen a value, and no other node knows.
/// - If no value can be chosen without this node, for example because *all* nodes must vote, it cannot recover either.
///   It would wait permanently for the slots that the others have started. So it does not replace the leader.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Recovery {
    /// The number of this start of the node. An answer to an earlier start does not count, because the node may have
    /// opened another ballot since then.
    life: u64,
    /// The highest ballot that each of the other nodes has promised or opened.
    highest: BTreeMap<NodeId, Option<Ballot>>,
    /// The ballot that all other nodes have promised, and the first slot after all those that they have reported.
    goal: Option<(Ballot, Slot)>,
    /// With leases: the election timeouts for which this node has waited for promises.
    waited: u32,
}

/// The earlier name of [`Recovery`].
#[deprecated(note = "renamed to `Recovery`")]
pub type Recall = Recovery;

impl Recovery {
    /// Creates the state before any node has answered.
    #[must_use]
    pub const fn new(life: u64) -> Self {
        Self { life, highest: BTreeMap::new(), goal: None, waited: 0 }
    }

    /// The number of the current start of this node.
    #[must_use]
    pub const fn life(&self) -> u64 {
        self.life
    }

    /// Sends `Recall` to the nodes in `others` that have not answered it yet. Does nothing after all other nodes have
    /// promised the new ballot.
    pub fn ask<V>(&self, others: NodeSet, out: &mut Effects<V>) {
        let silent: NodeSet = others.iter().filter(|node| !self.highest.contains_key(node)).collect();
        if self.goal.is_none() && !silent.is_empty() {
            // The number of this start must be stable before another node receives it.
            out.send_after_sync(silent, Message::Recall { life: self.life });
        }
    }

    /// Adds the answer of another node. Answers to an earlier start are ignored.
    pub fn answer(&mut self, from: NodeId, life: u64, highest: Option<Ballot>) {
        if life == self.life {
            self.highest.insert(from, highest);
        }
    }

    // ANCHOR: recall
    /// Returns the highest ballot that the other nodes have promised or opened, when all of them have answered. This is
    /// `Some(None)` if they know no ballot. Returns `None` if an answer is missing, or if this node cannot recover with
    /// these quorums.
    ///
    /// A call that returns a result also removes the answers. So if the election fails, all other nodes must answer
    /// again. Otherwise a recovering node could replace one leader after the other while another node is down.
    pub fn highest(&mut self, id: NodeId, quorums: &Quorums) -> Option<Option<Ballot>> {
        let others = quorums.members().without(id);
        let all = others.iter().all(|node| self.highest.contains_key(&node));
        // A phase-1 quorum and a phase-2 quorum always share a node. So if the others are a phase-1 quorum, this node
        // alone is not a phase-2 quorum, and it is enough to check phase 1.
        let alone = quorums.is_phase1(NodeSet::only(id));
        let may = all && self.goal.is_none() && quorums.is_phase1(others) && quorums.is_phase2(others) && !alone;
        may.then(|| mem::take(&mut self.highest).into_values().max().flatten())
    }

    /// All other nodes have promised `ballot`, and none has voted in a slot from `until` on.
    pub fn promised(&mut self, ballot: Ballot, until: Slot) {
        self.goal = Some((ballot, until));
    }

    /// Returns the ballot that this node may promise, or `None` if it must still learn slots that the other nodes have
    /// reported. `learned` is the first slot that it has not learned.
    #[must_use]
    pub fn outcome(&self, learned: Slot) -> Option<Ballot> {
        self.goal.filter(|(_, until)| *until <= learned).map(|(ballot, _)| ballot)
    }
    // ANCHOR_END: recall

    /// The election timer has fired during the election of this node. Returns whether it should wait longer for the promises of
    /// `missing`. It does so if all of them have answered a `Recall` since the last call, up to a limit.
    fn waits_longer(&mut self, missing: NodeSet) -> bool {
        let answers = mem::take(&mut self.highest);
        let waits = missing.iter().all(|node| answers.contains_key(&node)) && self.waited < LONGEST_ELECTION;
        self.waited = if waits { self.waited + 1 } else { 0 };
        waits
    }
}

/// The recovery of a replica, if it has lost its disk and may not vote yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(transparent))]
pub(crate) struct Status(Option<Recovery>);

impl Status {
    pub(crate) const NORMAL: Self = Self(None);
}

/// A node that has lost its disk follows the four steps of [`Recovery`].
impl<V: Value> Replica<V> {
    /// Creates a node that has lost its disk. It knows that it was a member, but not what it has promised. It does not
    /// vote until every other member has answered (see [`Recovery`]). `life` is a number that this node has not used
    /// before, such as a random number. Each restart during the recovery adds one to it.
    #[must_use]
    pub fn without_memory(id: NodeId, quorums: Quorums, options: Options, life: u64) -> Self {
        let recall = Status(Some(Recovery::new(life.wrapping_sub(1)))); // `start_recovery` adds one
        Self { acceptor: Acceptor::without_memory(), recall, ..Self::new(id, quorums, options) }
    }

    /// Step 1. Whether this node must send nothing that counts towards a quorum. It still learns the chosen values.
    pub(crate) const fn abstains(&self) -> bool {
        self.recall.0.is_some()
    }

    /// Step 2, if this node has lost its disk.
    pub(crate) fn start_recovery(&mut self, out: &mut Effects<V>) {
        let others = self.others();
        if let Some(recall) = &mut self.recall.0 {
            // Each start needs a new number, because the node may have opened a ballot before the crash and lost its
            // record.
            *recall = Recovery::new(recall.life().wrapping_add(1));
            out.persist(Record::Forgotten(recall.life()));
            recall.ask(others, out);
        }
    }

    /// Step 2, on another node.
    pub(crate) fn on_recall(&mut self, from: NodeId, life: u64, out: &mut Effects<V>) {
        self.expect_no_receipt(from);
        if self.abstains() {
            return;
        }
        let (to, learned) = (NodeSet::only(from), self.learner.learned());
        let highest = self.acceptor.promised().max(self.proposer.opened());
        // The other node first learns what it has missed, so it must know how much this is.
        if let Some(ballot) = highest.filter(|_| Slot(0) < learned) {
            out.send(to, Message::Alive { ballot, round: 0, learned });
        }
        out.send(to, Message::Remind { life, highest });
    }

    /// Another node has answered the `Recall`.
    pub(crate) fn on_remind(&mut self, from: NodeId, life: u64, highest: Option<Ballot>, out: &mut Effects<V>) {
        let Some(recall) = &mut self.recall.0 else { return };
        recall.answer(from, life, highest);
        if !self.learner.is_fetching() {
            self.learner.fetch(NodeSet::only(from), out);
        }
        self.open_recovery_ballot(out);
    }

    /// Step 3. When all other nodes have answered, a recovering node opens a ballot above all ballots that it
    /// may have promised. This replaces the leader, and the new leader accepts requests only when it knows all chosen
    /// values. So the node first learns from the current leader. It also waits while the open slots have two sets of
    /// voters, because the rule of [`Recovery`] is about one set.
    fn open_recovery_ballot(&mut self, out: &mut Effects<V>) {
        let Some(recall) = &mut self.recall.0 else { return };
        let voters = self.proposer.voters();
        if !self.proposer.is_electing()
            && voters.next.is_none()
            && !self.learner.is_behind()
            && let Some(highest) = recall.highest(self.id, &voters.first)
        {
            self.open_ballot(highest, voters.members().without(self.id), out);
            self.begin_long_election(out);
        }
    }

    /// This node is elected. If it recovers, all other nodes have promised, and step 3 is complete.
    pub(crate) fn notify_elected(&mut self, ballot: Ballot) {
        if let Some(recall) = &mut self.recall.0 {
            recall.promised(ballot, self.proposer.serves_from().unwrap_or(Slot(0)));
        }
    }

    /// This node has learned more slots. Steps 3 and 4 both wait for this.
    pub(crate) fn continue_recovery(&mut self, out: &mut Effects<V>) {
        let learned = self.learner.learned();
        if let Some(ballot) = self.recall.0.as_ref().and_then(|recall| recall.outcome(learned)) {
            self.acceptor.recall(Some(ballot), learned, out);
            self.recall = Status::NORMAL;
        }
        self.open_recovery_ballot(out);
    }

    /// The election timer of a recovering node has fired.
    pub(crate) fn retry_rejoining(&mut self, out: &mut Effects<V>) {
        out.set_timer(Timer::Election);
        if !self.prolongs_election() {
            self.proposer.stop();
        }
        self.repeat_recovery_requests(out);
    }

    /// If this node has lost its disk, it repeats its messages until all other nodes have answered. Messages can be
    /// lost, and the heartbeats of a leader keep the election timer from firing. So this method is called after each
    /// received heartbeat too.
    pub(crate) fn repeat_recovery_requests(&mut self, out: &mut Effects<V>) {
        let Some(recall) = &self.recall.0 else { return };
        if self.proposer.is_electing() {
            self.proposer.ask_again(out);
        } else {
            recall.ask(self.others(), out);
            self.open_recovery_ballot(out);
        }
    }

    /// If this node recovers, it drops all answers, and returns to step 2.
    pub(crate) fn reset_recovery(&mut self) {
        if let Some(recall) = &mut self.recall.0 {
            *recall = Recovery::new(recall.life());
        }
    }

    /// The record with which a checkpoint begins during a recovery, so that the node still abstains after a restart.
    pub(crate) fn recovery_record(&self) -> Option<Record<V>> {
        self.recall.0.as_ref().map(|recall| Record::Forgotten(recall.life()))
    }

    /// The disk shows that a recovery has begun.
    pub(crate) fn replay_forgotten(&mut self, life: u64) {
        self.acceptor.replay(Record::Forgotten(life));
        self.recall = Status(Some(Recovery::new(life)));
    }

    /// The disk shows that the acceptor may vote from slot `from` on.
    pub(crate) fn replay_recalled(&mut self, promised: Option<Ballot>, from: Slot) {
        assert!(from <= self.learner.learned(), "the chosen values below {from} are not all known");
        self.acceptor.replay(Record::Recalled(promised, from));
        self.proposer.replay(Record::Recalled(promised, from));
        self.recall = Status::NORMAL;
    }
}

/// With leases, step 3 waits for the node with the longest election timeout. If the others elected a new leader in the
/// meantime, that node would begin to wait again, and the recovery would never end. So the recovering node keeps its
/// election open while the nodes that have not promised still answer.
impl<V: Value> Replica<V> {
    /// A recovering node has opened its ballot.
    fn begin_long_election(&self, out: &mut Effects<V>) {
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
            self.recall.0.iter().for_each(|recall| recall.ask(self.missing_promises(), out));
            out.set_timer(Timer::Heartbeat);
        }
    }

    /// The election timer of a recovering node has fired. Returns whether its election goes on.
    fn prolongs_election(&mut self) -> bool {
        let (missing, may_wait) = (self.missing_promises(), self.detector.is_leased() && self.proposer.is_electing());
        may_wait && self.recall.0.as_mut().is_some_and(|recall| recall.waits_longer(missing))
    }

    fn missing_promises(&self) -> NodeSet {
        self.proposer.voters().members().without(self.id).difference(self.proposer.promised_by())
    }
}

/// The maximum length of an election, in election timeouts. No other node leads in this time.
const LONGEST_ELECTION: u32 = 32;
