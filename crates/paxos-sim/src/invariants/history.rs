//! The messages and outputs of a run, and the nodes that sent them: the ghost state that the invariants check.

mod graph;
mod sorted;

use std::hash::{Hash, Hasher};

use paxos_members::{Change, Members};
use paxos_messages::{Ballot, Fact, Memory, Slot, Vote};
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::Quorums;

pub(crate) use sorted::Sorted;

use self::graph::Graph;
use super::{Invariant, voters::Voters};

/// All messages and outputs of a run that matter for safety. Only checkers can read this, not the processes.
///
/// The lists are sorted sets. So two runs with the same messages in a different order have the same history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History<V> {
    pub(crate) wanted: Sorted<V>,
    pub(crate) proposals: Sorted<(Slot, Ballot, V)>,
    pub(crate) votes: Sorted<(Slot, Vote<V>, NodeSet)>,
    pub(crate) learned: Sorted<(Slot, V)>,
    pub(crate) graph: Graph,
    /// The voters of each slot. They follow from the votes, so they are not part of the hash.
    pub(crate) voters: Voters<V>,
    /// The highest promise of each node: one for all slots, or one for each slot.
    promised: Sorted<(Option<Slot>, NodeId, Ballot)>,
    /// The reads that are not answered yet. Each has the first slot that no application had received when the read was
    /// requested.
    reads: Sorted<(NodeId, u64, Slot)>,
    /// For each invariant, the nodes that have violated it. Empty if the invariant is not about a single node.
    pub(crate) violators: [NodeSet; Invariant::ALL.len()],
    /// The nodes that have lost a disk. Their promises and votes are no longer expected on their disks after a restart.
    lost: NodeSet,
    /// Whether an acceptor may give up a vote when a leader with a higher ballot requires it: see
    /// [`Observed::GIVES_UP_VOTES`](paxos_messages::Observed::GIVES_UP_VOTES).
    pub(crate) gives_up_votes: bool,
    /// Whether a promise is valid for one slot only: see
    /// [`Observed::PROMISES_EACH_SLOT`](paxos_messages::Observed::PROMISES_EACH_SLOT).
    pub(crate) promises_each_slot: bool,
}

impl<V> Hash for History<V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let violators = |invariant: Invariant| invariant.violators(self);
        (&self.wanted, &self.proposals, &self.votes, &self.learned).hash(state);
        (&self.promised, violators(Invariant::PromisesOnlyGrow), violators(Invariant::DurableBeforeVote)).hash(state);
        (violators(Invariant::LogsArePrefixes), self.lost).hash(state);
        (&self.reads, violators(Invariant::FreshReads)).hash(state);
        if self.voters.have_owners {
            self.graph.hash(state);
        }
    }
}

impl<V: Value> History<V> {
    /// Creates an empty history. `unasked` are the values that can be chosen although no application has proposed them.
    pub(crate) fn new(unasked: Vec<V>) -> Self {
        let mut history = Self {
            wanted: Sorted::new(),
            proposals: Sorted::new(),
            votes: Sorted::new(),
            learned: Sorted::new(),
            graph: Graph { committed: Sorted::new(), answers: Sorted::new() },
            voters: Voters::new(),
            promised: Sorted::new(),
            reads: Sorted::new(),
            violators: [NodeSet::EMPTY; Invariant::ALL.len()],
            lost: NodeSet::EMPTY,
            gives_up_votes: false,
            promises_each_slot: false,
        };
        unasked.into_iter().for_each(|value| history.want(value));
        history
    }

    /// The values that applications have proposed, and the values that no application has to propose.
    #[must_use]
    pub fn wanted(&self) -> &[V] {
        &self.wanted
    }

    /// All votes, and the acceptors that have cast them.
    #[must_use]
    pub fn votes(&self) -> &[(Slot, Vote<V>, NodeSet)] {
        &self.votes
    }

    /// All proposals of proposers, each with its slot and its ballot.
    #[must_use]
    pub fn proposals(&self) -> &[(Slot, Ballot, V)] {
        &self.proposals
    }

    /// All values that any node has learned, each with its slot.
    #[must_use]
    pub fn learned(&self) -> &[(Slot, V)] {
        &self.learned
    }

    /// Two commands that violate [`Invariant::Visibility`], if there are any.
    #[must_use]
    pub fn unordered(&self) -> Option<[Slot; 2]> {
        self.graph.unordered((Slot(0), Slot::END))
    }

    /// A command that violates [`Invariant::SameOrder`] and two of its answers, if there is one.
    #[must_use]
    pub fn two_answers(&self) -> Option<(Slot, [&str; 2])> {
        self.graph.two_answers((Slot(0), Slot::END))
    }

    /// The part of the history that concerns the slots from the first to the last of `range`. `None` means no slots.
    #[inline(never)]
    pub(crate) fn part_of(&self, range: Option<(Slot, Slot)>) -> HistoryPart<'_, V> {
        let Some(range) = range else {
            return HistoryPart { history: self, proposals: &[], votes: &[], learned: &[], range };
        };
        let proposals = slots(&self.proposals, range, |(slot, ..)| *slot);
        let votes = slots(&self.votes, range, |(slot, ..)| *slot);
        let learned = slots(&self.learned, range, |(slot, _)| *slot);
        HistoryPart { history: self, proposals, votes, learned, range: Some(range) }
    }

    /// Whether one of these slots has more than twice as many proposals as [`thin_out`](Self::thin_out) always keeps.
    pub(crate) fn is_crowded(&self, range: (Slot, Slot)) -> bool {
        let is_crowded = |window: &[(Slot, Ballot, V)]| window[0].0 == window[2 * BALLOTS].0;
        2 * BALLOTS < self.proposals.len()
            && slots(&self.proposals, range, |(slot, ..)| *slot).windows(2 * BALLOTS + 1).any(is_crowded)
    }

    /// Forgets old ballots of these slots that only repeat a value. Otherwise each ballot would make the check of its
    /// slot longer. Each read of a CASPaxos register is such a ballot.
    ///
    /// What is left violates the same invariants, except `OneValuePerBallot` in a forgotten ballot. A second value
    /// there is found only if a lower ballot has chosen another one.
    #[inline(never)]
    pub(crate) fn thin_out(&mut self, range: (Slot, Slot), quorums: &Quorums) {
        let mut repeated = Vec::new();
        for votes in slots(&self.votes, range, |(slot, ..)| *slot).chunk_by(|one, next| one.0 == next.0) {
            let (old, recent) = votes.split_at(votes.len().saturating_sub(BALLOTS));
            let mut old = old.iter().skip_while(|(slot, vote, by)| !self.is_quorum(*slot, vote.ballot, *by, quorums));
            let Some((slot, chosen, _)) = old.next() else { continue };
            // The last vote of each acceptor stays, because it must be on its disk after a restart.
            let later = recent.iter().fold(NodeSet::EMPTY, |all, (.., by)| all.union(*by));
            let repeats = old.filter(|(_, vote, by)| chosen.ballot < vote.ballot && by.is_subset(later));
            repeated.extend(
                repeats.filter(|(_, vote, _)| vote.value == chosen.value).map(|(_, vote, _)| (*slot, vote.clone())),
            );
        }
        for (slot, vote) in repeated {
            self.votes.remove(|(at, cast, _)| (at, cast).cmp(&(&slot, &vote)));
        }
        // Of several proposals with the same value, the highest one shows every violation.
        let proposals = slots(&self.proposals, range, |(slot, ..)| *slot).windows(BALLOTS + 1);
        let repeated = proposals.filter(|next| next[0].0 == next[BALLOTS].0 && next[0].2 == next[1].2);
        for proposal in repeated.map(|next| next[0].clone()).collect::<Vec<_>>() {
            self.proposals.remove(|other| other.cmp(&proposal));
        }
    }

    pub(crate) fn want(&mut self, value: V) {
        self.wanted.insert(value);
    }

    /// Records a fact that `node` has made true. `on_disk` returns the state that the node would have after a crash at
    /// this moment.
    #[inline(never)]
    pub(crate) fn note(&mut self, node: NodeId, fact: Fact<V>, on_disk: &dyn Fn() -> Memory<V>) {
        match fact {
            Fact::Opened { .. } | Fact::Installed { .. } | Fact::Answered { .. } => {}
            Fact::Proposed { slot, ballot, value, .. } => self.proposals.insert((slot, ballot, value)),
            Fact::Learned { slot, value } => self.learned.insert((slot, value)),
            Fact::Depends { slot, key, writes, deps } => self.graph.committed.insert((slot, key, writes, deps)),
            Fact::Executed { slot, answer } => self.graph.answers.insert((slot, answer)),
            Fact::Promised { ballot, from, .. } => {
                self.promise(node, from, ballot);
                self.must_be_durable(node, self.keeps_promise(&on_disk(), from, ballot));
            }
            Fact::Voted { slot, vote } => {
                let new = self.voted(node, slot, vote, &on_disk());
                new.into_iter().for_each(|vote| self.votes.insert(vote));
            }
            Fact::VotedAll { ballot, from, values } => {
                let (disk, slots) = (on_disk(), (from.0..).map(Slot));
                let new =
                    slots.zip(values).filter_map(|(slot, value)| self.voted(node, slot, Vote { ballot, value }, &disk));
                let new = new.collect();
                self.votes.insert_new(new);
            }
            Fact::All(_) => unreachable!("a world records each fact separately"),
        }
    }

    /// The first members of a log, if the world has further nodes that can join it.
    #[must_use]
    pub const fn first_members(&self) -> Option<&Members> {
        self.voters.first.as_ref()
    }

    /// Whether the votes of `nodes` in `ballot` choose a value in `slot`. `quorums` are those of the world. They count
    /// unless the members of a log can change.
    #[must_use]
    pub fn is_quorum(&self, slot: Slot, ballot: Ballot, nodes: NodeSet, quorums: &Quorums) -> bool {
        self.voters.choose(slot, ballot, nodes, quorums, self.gives_up_votes)
    }

    /// Records that a vote of `node`, which is already recorded, is for a change of members. On its disk, all slots
    /// below `stored` are chosen.
    #[inline(never)]
    pub(crate) fn changes(
        &mut self,
        node: NodeId,
        (slot, value, change): (Slot, V, Change),
        stored: Slot,
        all: &Quorums,
    ) {
        if let Change::Settle(switch) = change {
            self.want(value.clone()); // a leader proposes it by itself
            // In Raft, a vote is for all earlier entries too.
            self.must_be_durable(node, self.gives_up_votes || switch <= stored);
        }
        self.voters.add(slot, &value, change);
        self.voters.update(&self.votes, all, self.gives_up_votes);
    }

    /// Records all proposals of one message, which must be in slot order.
    #[inline(never)]
    pub(crate) fn propose_all(&mut self, mut proposals: Vec<(Slot, Ballot, V)>) {
        proposals.retain(|proposal| self.proposals.binary_search(proposal).is_err());
        self.proposals.insert_new(proposals);
    }

    /// Records a vote. Returns it if no other acceptor has cast the same vote before.
    fn voted(&mut self, node: NodeId, slot: Slot, vote: Vote<V>, disk: &Memory<V>) -> Option<(Slot, Vote<V>, NodeSet)> {
        self.promise(node, slot, vote.ballot);
        let kept = self.keeps(disk, slot, vote.ballot) && self.keeps_promise(disk, slot, vote.ballot);
        self.must_be_durable(node, kept);
        match self.votes.binary_search_by(|(at, cast, _)| (at, cast).cmp(&(&slot, &vote))) {
            Ok(position) => {
                self.votes.update(position, |cast| _ = cast.2.insert(node));
                None
            }
            Err(_) => Some((slot, vote, NodeSet::only(node))),
        }
    }

    /// The application of a node requests a read. The answer must include everything that any application has received
    /// so far.
    pub(crate) fn read(&mut self, node: NodeId, read: u64) {
        let delivered = self.learned.last().map_or(Slot(0), |(slot, _)| slot.next());
        self.reads.insert((node, read, delivered));
    }

    /// A node reports that a read may be answered. `delivered` is how far it has delivered the log to its application.
    pub(crate) fn answered(&mut self, node: NodeId, read: u64, delivered: Delivered) {
        let mut asked = self.reads.iter().filter(|(of, number, _)| (*of, *number) == (node, read));
        if asked.any(|(.., needed)| delivered.0 < *needed) {
            self.accuse(node, Invariant::FreshReads);
        }
        self.reads.retain(|(of, number, _)| (*of, *number) != (node, read));
    }

    /// A node has restarted with the state `memory`. This state must contain all promises and votes of the node, unless
    /// the node has lost a disk. `is_settled` names further slots that the node knows to be chosen.
    #[inline(never)]
    pub(crate) fn restarted(&mut self, node: NodeId, memory: &Memory<V>, is_settled: &dyn Fn(Slot) -> bool) {
        if self.lost.contains(node) {
            return;
        }
        let mut promises = self.promised.iter().filter(|(slot, of, _)| *of == node && !slot.is_some_and(is_settled));
        let kept = promises.all(|(slot, _, ballot)| self.keeps_promise(memory, slot.unwrap_or(Slot(0)), *ballot));
        self.must_be_durable(node, kept);
        let settled = self.votes.partition_point(|(slot, ..)| *slot < memory.from);
        let mut others =
            self.votes[settled..].iter().filter(|(slot, _, voters)| voters.contains(node) && !is_settled(*slot));
        let kept = others.all(|(slot, vote, _)| self.keeps(memory, *slot, vote.ballot));
        self.must_be_durable(node, kept);
    }

    /// A node has lost its disk. Its messages to other nodes still count: promises must not fall, and chosen values
    /// stay chosen. A promise in a ballot that the node itself has opened was not sent to any other node, so it is
    /// removed.
    pub(crate) fn lost(&mut self, node: NodeId) {
        self.lost.insert(node);
        self.promised.retain(|(_, of, ballot)| *of != node || ballot.node != node);
    }

    /// Whether an acceptor with the state `memory` still keeps its vote. One of these must be true:
    ///
    /// - It has this vote, or a vote in a higher ballot.
    /// - It knows that the slot is chosen, so no vote is needed there.
    /// - It has promised the higher ballot of a leader, and may give up votes for this leader.
    fn keeps(&self, memory: &Memory<V>, slot: Slot, ballot: Ballot) -> bool {
        slot < memory.from
            || memory.vote_in(slot).is_some_and(|vote| ballot <= vote.ballot)
            || self.gives_up_votes && self.was_overruled(memory, ballot)
    }

    /// Whether an acceptor with the state `memory` still keeps its promise. A promise for one slot is no longer needed
    /// when the acceptor knows that the slot is chosen.
    fn keeps_promise(&self, memory: &Memory<V>, slot: Slot, ballot: Ballot) -> bool {
        Some(ballot) <= memory.promised_in(slot) || self.promises_each_slot && slot < memory.from
    }

    /// Whether a leader with a higher ballot, which this acceptor has promised, has proposed anything. In Raft, the
    /// votes in all slots have the ballot of the last log entry. If a leader cuts off the end of a log, the last entry
    /// is then an older one. So all votes get a lower ballot, even in slots whose values do not change.
    fn was_overruled(&self, memory: &Memory<V>, ballot: Ballot) -> bool {
        // The last slots usually have the highest ballots.
        self.proposals.iter().rev().any(|(_, other, _)| ballot < *other && Some(*other) <= memory.promised)
    }

    fn must_be_durable(&mut self, node: NodeId, durable: bool) {
        if !durable {
            self.accuse(node, Invariant::DurableBeforeVote);
        }
    }

    /// Records that `node` has violated `invariant`.
    pub(crate) fn accuse(&mut self, node: NodeId, invariant: Invariant) {
        self.violators[invariant as usize].insert(node);
    }

    fn promise(&mut self, node: NodeId, slot: Slot, ballot: Ballot) {
        let slot = self.promises_each_slot.then_some(slot);
        match self.promised.binary_search_by_key(&(slot, node), |(at, of, _)| (*at, *of)) {
            Ok(position) if ballot < self.promised[position].2 => self.accuse(node, Invariant::PromisesOnlyGrow),
            Ok(position) => self.promised.update(position, |promised| promised.2 = ballot),
            Err(_) => self.promised.insert((slot, node, ballot)),
        }
    }
}

/// The number of the last ballots of a slot that a history always keeps.
const BALLOTS: usize = 32;

/// The part of a history that concerns some slots.
pub(crate) struct HistoryPart<'a, V> {
    /// The whole history, for facts that do not concern a slot.
    pub(crate) history: &'a History<V>,
    pub(crate) proposals: &'a [(Slot, Ballot, V)],
    pub(crate) votes: &'a [(Slot, Vote<V>, NodeSet)],
    pub(crate) learned: &'a [(Slot, V)],
    pub(crate) range: Option<(Slot, Slot)>,
}

/// The items of a list that concern the slots from `first` to `last`. The list must be sorted by slot.
pub(crate) fn slots<T>(list: &[T], (first, last): (Slot, Slot), slot: impl Fn(&T) -> Slot) -> &[T] {
    let begin = list.partition_point(|item| slot(item) < first);
    let length = list[begin..].partition_point(|item| slot(item) <= last);
    &list[begin..begin + length]
}

/// How far a node has delivered the log to its application since its last start: the first slot that it has not
/// delivered.
///
/// This is not part of the hash of a world, because most processes store what they have delivered, and the hash
/// contains their state. If a process does not store it, a search visits only one of two worlds that differ only in
/// this value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Delivered(Slot);

impl Delivered {
    pub(crate) const NOTHING: Self = Self(Slot(0));

    /// Records the next delivery. Returns false if it leaves a gap. An earlier slot may be delivered again.
    pub(crate) fn add<V>(&mut self, fact: &Fact<V>) -> bool {
        match fact {
            Fact::Learned { slot, .. } if self.0 < *slot => return false,
            Fact::Learned { slot, .. } => self.0 = self.0.max(slot.next()),
            Fact::Installed { upto } => self.0 = *upto,
            _ => {} // not a delivery
        }
        true
    }
}
