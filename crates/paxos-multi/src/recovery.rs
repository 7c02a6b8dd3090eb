//! Recovery of a node that has lost its disk: see [`Recovery`].

use alloc::collections::BTreeMap;
use core::mem;

use paxos_messages::{
    Ballot, Slot,
    multi::{Effects, Message},
};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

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
///    ballot.
/// 3. It opens a higher ballot, and waits until **all** other nodes have promised it. Then they no longer vote in lower
///    ballots. So a lost vote of this node can only matter in a slot in which another node has voted, and the other
///    nodes have reported these slots.
/// 4. It promises this ballot, and learns every slot that the others have reported. Their values are then known, so no
///    votes are needed there. Only now does the node vote again.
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
    pub(crate) fn waits_longer(&mut self, missing: NodeSet) -> bool {
        let answers = mem::take(&mut self.highest);
        let waits = missing.iter().all(|node| answers.contains_key(&node)) && self.waited < LONGEST_ELECTION;
        self.waited = if waits { self.waited + 1 } else { 0 };
        waits
    }
}

/// The maximum length of an election, in election timeouts. No other node leads in this time.
const LONGEST_ELECTION: u32 = 32;
