//! The history of a run: the proposals, promises, votes and outputs so far. This is the *ghost state* that the
//! invariants are checked against, meaning that it exists only for verification.
//!
//! The history is built from [`Fact`]s, which say what a message or output means for safety. Some invariants are
//! checked here, as each fact is recorded. For example, `DurableBeforeVote` compares the fact with a [`Memory`], the
//! acceptor state on the sender's disk, in which all slots below `from` are known to be chosen.

mod graph;
mod sorted_set;

use std::hash::{Hash, Hasher};

use paxos_members::{Change, Members};
use paxos_messages::{Ballot, Fact, Memory, Slot, Vote};
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::Quorums;

pub(crate) use sorted_set::SortedSet;

use self::graph::{CommittedCommand, DependencyGraph};
use super::{Invariant, voters::Voters};

/// All the messages and outputs of a run that matter for safety. Checkers can read the history, but processes can't.
///
/// Everything is stored in sorted sets, so two runs that send the same messages in a different order have equal
/// histories.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History<V> {
    /// The values that may be chosen without violating [`Invariant::Validity`].
    pub(crate) valid_values: SortedSet<V>,
    pub(crate) proposals: SortedSet<(Slot, Ballot, V)>,
    /// Each distinct vote, with its slot and the acceptors that cast it.
    pub(crate) votes: SortedSet<(Slot, Vote<V>, NodeSet)>,
    pub(crate) learned: SortedSet<(Slot, V)>,
    /// The dependencies and results of commands in Egalitarian Paxos. Empty for other protocols.
    pub(crate) graph: DependencyGraph,
    /// The voters of each slot. They are derived from the votes, so they aren't hashed.
    pub(crate) voters: Voters<V>,
    /// Each acceptor's highest promise.
    promised: SortedSet<Promise>,
    /// The reads that are waiting for a response.
    pending_reads: SortedSet<PendingRead>,
    /// For each invariant, the nodes that have violated it. Empty for invariants that aren't about a single node.
    pub(crate) violators: [NodeSet; Invariant::ALL.len()],
    /// The nodes that have lost a disk. After a restart, they are no longer expected to have their promises and votes.
    nodes_with_lost_disk: NodeSet,
    /// Whether an acceptor may give up a vote when a leader with a higher ballot requires it: see
    /// [`Observed::GIVES_UP_VOTES`](paxos_messages::Observed::GIVES_UP_VOTES).
    pub(crate) gives_up_votes: bool,
    /// Whether a promise applies to only one slot: see
    /// [`Observed::PROMISES_EACH_SLOT`](paxos_messages::Observed::PROMISES_EACH_SLOT).
    pub(crate) promises_each_slot: bool,
    /// Whether requests add to `valid_values`: see [`crate::timed::System::keeps_requested_values`].
    pub(crate) keeps_requested_values: bool,
}

/// An acceptor's promise not to vote in any ballot lower than `ballot`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Promise {
    /// The slot that the promise applies to, or `None` if it covers all slots.
    slot: Option<Slot>,
    acceptor: NodeId,
    ballot: Ballot,
}

/// A read that the application on `node` has requested.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct PendingRead {
    node: NodeId,
    number: u64,
    /// The first slot that no application had received when the read was requested. The response must reflect all
    /// slots below it.
    required_prefix: Slot,
}

/// Hashes everything that can differ between two states of a run, except what is derived from the votes.
impl<V> Hash for History<V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self {
            valid_values,
            proposals,
            votes,
            learned,
            graph,
            voters,
            promised,
            pending_reads,
            violators,
            nodes_with_lost_disk,
            gives_up_votes: _,
            promises_each_slot: _,
            keeps_requested_values: _,
        } = self;

        let violators = |invariant: Invariant| violators[invariant as usize];
        (valid_values, proposals, votes, learned).hash(state);
        (promised, violators(Invariant::PromisesOnlyGrow), violators(Invariant::DurableBeforeVote)).hash(state);
        (violators(Invariant::LogsArePrefixes), nodes_with_lost_disk).hash(state);
        (pending_reads, violators(Invariant::FreshReads)).hash(state);
        if voters.slots_have_owners {
            graph.hash(state);
        }
    }
}

impl<V: Value> History<V> {
    /// Creates an empty history. `always_valid` lists the values that can be chosen without any application proposing
    /// them.
    pub(crate) fn new(always_valid: Vec<V>) -> Self {
        let mut history = Self {
            valid_values: SortedSet::new(),
            proposals: SortedSet::new(),
            votes: SortedSet::new(),
            learned: SortedSet::new(),
            graph: DependencyGraph { committed: SortedSet::new(), results: SortedSet::new() },
            voters: Voters::new(),
            promised: SortedSet::new(),
            pending_reads: SortedSet::new(),
            violators: [NodeSet::EMPTY; Invariant::ALL.len()],
            nodes_with_lost_disk: NodeSet::EMPTY,
            gives_up_votes: false,
            promises_each_slot: false,
            keeps_requested_values: true,
        };

        for value in always_valid {
            history.add_valid_value(value);
        }
        history
    }

    /// Returns the values that may validly be chosen: those that applications have proposed, and those that need no
    /// proposal, such as a no-op.
    #[must_use]
    pub fn wanted(&self) -> &[V] {
        &self.valid_values
    }

    /// Returns all votes, each with its slot and the acceptors that cast it.
    #[must_use]
    pub fn votes(&self) -> &[(Slot, Vote<V>, NodeSet)] {
        &self.votes
    }

    /// Returns all proposals (phase 2a), each with its slot and ballot.
    #[must_use]
    pub fn proposals(&self) -> &[(Slot, Ballot, V)] {
        &self.proposals
    }

    /// Returns all values that any node has learned, each with its slot.
    #[must_use]
    pub fn learned(&self) -> &[(Slot, V)] {
        &self.learned
    }

    /// Returns the slots of two commands that violate [`Invariant::Visibility`], if there are any.
    #[must_use]
    pub fn unordered(&self) -> Option<[Slot; 2]> {
        self.graph.find_unordered_pair((Slot(0), Slot::END))
    }

    /// Returns the slot of a command that violates [`Invariant::SameOrder`], if there is one, along with two of its
    /// differing results.
    #[must_use]
    pub fn two_answers(&self) -> Option<(Slot, [&str; 2])> {
        self.graph.find_divergent_results((Slot(0), Slot::END))
    }

    /// Returns a view of the slots in the inclusive `range`, or of no slots if `range` is `None`.
    #[inline(never)]
    pub(crate) fn view(&self, range: Option<(Slot, Slot)>) -> HistoryView<'_, V> {
        let Some(range) = range else {
            return HistoryView { history: self, proposals: &[], votes: &[], learned: &[], range };
        };

        let proposals = filter_by_slot(&self.proposals, range, |(slot, ..)| *slot);
        let votes = filter_by_slot(&self.votes, range, |(slot, ..)| *slot);
        let learned = filter_by_slot(&self.learned, range, |(slot, _)| *slot);
        HistoryView { history: self, proposals, votes, learned, range: Some(range) }
    }

    /// Whether any slot in `range` has more than twice as many proposals as [`prune`](Self::prune) always keeps.
    pub(crate) fn needs_pruning(&self, range: (Slot, Slot)) -> bool {
        const THRESHOLD: usize = 2 * MIN_KEPT_BALLOTS;
        // The proposals are sorted by slot, so a window lies within one slot if its two ends do.
        let is_within_one_slot = |window: &[(Slot, Ballot, V)]| {
            let (first_slot, ..) = &window[0];
            let (last_slot, ..) = &window[THRESHOLD];
            first_slot == last_slot
        };

        self.proposals.len() > THRESHOLD
            && filter_by_slot(&self.proposals, range, |(slot, ..)| *slot).windows(THRESHOLD + 1).any(is_within_one_slot)
    }

    /// Discards old ballots in `range` that only repeat a value. Otherwise every new ballot would make its slot slower
    /// to check, and each read of a CASPaxos register adds such a ballot.
    ///
    /// The pruned history violates the same invariants, with one exception: `OneValuePerBallot` can't be checked for a
    /// discarded ballot. A second value in that ballot is detected only if a lower ballot has chosen a different value.
    #[inline(never)]
    pub(crate) fn prune(&mut self, range: (Slot, Slot), quorums: &Quorums) {
        // In each slot, find the first old vote that chose a value. Later old votes for that value are redundant.
        let mut redundant_votes = Vec::new();
        let votes = filter_by_slot(&self.votes, range, |(slot, ..)| *slot);
        for slot_votes in votes.chunk_by(|(slot, ..), (next_slot, ..)| slot == next_slot) {
            let (old_votes, recent_votes) = slot_votes.split_at(slot_votes.len().saturating_sub(MIN_KEPT_BALLOTS));
            let mut old_votes = old_votes
                .iter()
                .skip_while(|(slot, vote, voters)| !self.is_quorum(*slot, vote.ballot, *voters, quorums));
            let Some((_, choosing_vote, _)) = old_votes.next() else { continue };

            // Keep each acceptor's latest vote, because that vote must still be on its disk after a restart.
            let recent_voters = recent_votes.iter().fold(NodeSet::EMPTY, |nodes, (.., voters)| nodes.union(*voters));
            for (slot, vote, voters) in old_votes {
                if vote.ballot > choosing_vote.ballot
                    && voters.is_subset(recent_voters)
                    && vote.value == choosing_vote.value
                {
                    redundant_votes.push((*slot, vote.clone()));
                }
            }
        }
        for (slot, vote) in redundant_votes {
            self.votes.remove(|(other_slot, other_vote, _)| (other_slot, other_vote).cmp(&(&slot, &vote)));
        }

        // Among proposals of the same value, the one with the highest ballot is enough to reveal any violation. A
        // proposal is therefore redundant if the next one has the same value and its slot has enough later proposals.
        let starts_with_redundant_proposal = |window: &&[(Slot, Ballot, V)]| {
            let (slot, _, value) = &window[0];
            let (_, _, next_value) = &window[1];
            let (last_slot, ..) = &window[MIN_KEPT_BALLOTS];
            slot == last_slot && value == next_value
        };
        let redundant_proposals: Vec<_> = filter_by_slot(&self.proposals, range, |(slot, ..)| *slot)
            .windows(MIN_KEPT_BALLOTS + 1)
            .filter(starts_with_redundant_proposal)
            .map(|window| window[0].clone())
            .collect();
        for proposal in redundant_proposals {
            self.proposals.remove(|other| other.cmp(&proposal));
        }
    }

    pub(crate) fn add_valid_value(&mut self, value: V) {
        self.valid_values.insert(value);
    }

    /// Records a fact that `node` has established by sending a message or producing an output. `durable_state` returns
    /// the state that the node would recover if it crashed now.
    #[inline(never)]
    pub(crate) fn record_fact(&mut self, node: NodeId, fact: Fact<V>, durable_state: &dyn Fn() -> Memory<V>) {
        match fact {
            Fact::Opened { .. } | Fact::Installed { .. } | Fact::Answered { .. } => {}
            Fact::Proposed { slot, ballot, value, .. } => self.proposals.insert((slot, ballot, value)),
            Fact::Learned { slot, value } => self.learned.insert((slot, value)),
            Fact::Depends { slot, key, writes, deps } => {
                self.graph.committed.insert(CommittedCommand { slot, key, is_write: writes, dependencies: deps });
            }
            Fact::Executed { slot, answer: result } => self.graph.results.insert((slot, result)),
            Fact::Promised { ballot, from: first_slot, .. } => {
                self.record_promise(node, first_slot, ballot);
                self.require_durable(node, self.keeps_promise(&durable_state(), first_slot, ballot));
            }
            Fact::Voted { slot, vote } => {
                if let Some(new_vote) = self.record_vote(node, slot, vote, &durable_state()) {
                    self.votes.insert(new_vote);
                }
            }
            Fact::VotedAll { ballot, from: first_slot, values } => {
                let disk = durable_state();
                let slots = (first_slot.0..).map(Slot);
                let new_votes = slots
                    .zip(values)
                    .filter_map(|(slot, value)| self.record_vote(node, slot, Vote { ballot, value }, &disk))
                    .collect();
                self.votes.insert_batch(new_votes);
            }
            Fact::All(_) => unreachable!("a world records each fact separately"),
        }
    }

    /// Returns the log's initial members, if the world has additional nodes that can join later.
    #[must_use]
    pub const fn initial_members(&self) -> Option<&Members> {
        self.voters.initial_members.as_ref()
    }

    /// Whether votes from `nodes` in `ballot` are enough to choose a value in `slot`. `quorums` are the world's
    /// quorums, which apply unless the log's membership can change.
    #[must_use]
    pub fn is_quorum(&self, slot: Slot, ballot: Ballot, nodes: NodeSet, quorums: &Quorums) -> bool {
        self.voters.is_quorum(slot, ballot, nodes, quorums, self.gives_up_votes)
    }

    /// Notes that a vote by `node`, which must already be recorded, is for a membership change. According to the node's
    /// disk, all slots below `chosen_below` are chosen.
    #[inline(never)]
    pub(crate) fn record_membership_vote(
        &mut self,
        node: NodeId,
        (slot, value, change): (Slot, V, Change),
        chosen_below: Slot,
        world_quorums: &Quorums,
    ) {
        // A `Settle` completes a change and lets the old voters stop. The leader proposes it on its own initiative, so
        // it is valid without a request.
        if let Change::Settle(switch_slot) = change {
            self.add_valid_value(value.clone());

            // The voter must have stored all of the old voters' slots. In Raft, a vote covers all earlier entries
            // anyway.
            self.require_durable(node, self.gives_up_votes || switch_slot <= chosen_below);
        }

        self.voters.add_change(slot, &value, change);
        self.voters.recompute(&self.votes, world_quorums, self.gives_up_votes);
    }

    /// Records all proposals of one message, which must be in slot order.
    #[inline(never)]
    pub(crate) fn record_proposals(&mut self, mut proposals: Vec<(Slot, Ballot, V)>) {
        proposals.retain(|proposal| self.proposals.binary_search(proposal).is_err());
        self.proposals.insert_batch(proposals);
    }

    /// Checks a vote and adds `node` to its voters. If no acceptor has cast this vote before, returns a new entry for
    /// the caller to insert into `votes`.
    fn record_vote(
        &mut self,
        node: NodeId,
        slot: Slot,
        vote: Vote<V>,
        disk: &Memory<V>,
    ) -> Option<(Slot, Vote<V>, NodeSet)> {
        self.record_promise(node, slot, vote.ballot);
        let is_durable = self.keeps_vote(disk, slot, vote.ballot) && self.keeps_promise(disk, slot, vote.ballot);
        self.require_durable(node, is_durable);

        match self.votes.binary_search_by(|(other_slot, other_vote, _)| (other_slot, other_vote).cmp(&(&slot, &vote))) {
            Ok(position) => {
                self.votes.update(position, |(_, _, voters)| _ = voters.insert(node));
                None
            }
            Err(_) => Some((slot, vote, NodeSet::only(node))),
        }
    }

    /// Records that the application on `node` has requested a read. The response must reflect everything that any
    /// application has received so far.
    pub(crate) fn record_read_request(&mut self, node: NodeId, read_number: u64) {
        let required_prefix = self.learned.last().map_or(Slot(0), |(slot, _)| slot.next());
        self.pending_reads.insert(PendingRead { node, number: read_number, required_prefix });
    }

    /// Checks [`Invariant::FreshReads`] when `node` reports that a read may be served. `delivered` is how much of the
    /// log the node has delivered to its application.
    pub(crate) fn check_read_response(&mut self, node: NodeId, read_number: u64, delivered: DeliveredPrefix) {
        let is_this_read = |read: &PendingRead| read.node == node && read.number == read_number;
        let is_stale = |read: &PendingRead| delivered.first_undelivered < read.required_prefix;
        if self.pending_reads.iter().any(|read| is_this_read(read) && is_stale(read)) {
            self.record_violation(node, Invariant::FreshReads);
        }

        self.pending_reads.retain(|read| !is_this_read(read));
    }

    /// Checks that `memory`, the state with which `node` has restarted, contains all its promises and votes. Nodes that
    /// have lost a disk are exempt. `is_known_chosen` identifies any further slots that the node knows to be chosen.
    #[inline(never)]
    pub(crate) fn check_restart(&mut self, node: NodeId, memory: &Memory<V>, is_known_chosen: &dyn Fn(Slot) -> bool) {
        if self.nodes_with_lost_disk.contains(node) {
            return;
        }

        let mut promises = self
            .promised
            .iter()
            .filter(|promise| promise.acceptor == node && !promise.slot.is_some_and(is_known_chosen));
        let keeps_promises =
            promises.all(|promise| self.keeps_promise(memory, promise.slot.unwrap_or(Slot(0)), promise.ballot));
        self.require_durable(node, keeps_promises);

        // Only the votes in open slots, which the node doesn't know to be chosen, have to survive.
        let first_open_index = self.votes.partition_point(|(slot, ..)| *slot < memory.from);
        let mut open_votes = self.votes[first_open_index..]
            .iter()
            .filter(|(slot, _, voters)| voters.contains(node) && !is_known_chosen(*slot));
        let keeps_votes = open_votes.all(|(slot, vote, _)| self.keeps_vote(memory, *slot, vote.ballot));
        self.require_durable(node, keeps_votes);
    }

    /// Records that `node` has lost its disk.
    ///
    /// Whatever it has sent to other nodes still counts: its promises must not decrease, and chosen values stay chosen.
    /// The exception is a promise for a ballot that the node opened itself, which is discarded because it never reached
    /// another node.
    pub(crate) fn record_disk_loss(&mut self, node: NodeId) {
        self.nodes_with_lost_disk.insert(node);
        self.promised.retain(|promise| promise.acceptor != node || promise.ballot.node != node);
    }

    /// Whether an acceptor in the state `memory` still honours its vote for `ballot` in `slot`. It does if any of the
    /// following is true:
    ///
    /// - It knows that the slot is chosen, so the vote is no longer needed.
    /// - It has this vote or one in a higher ballot.
    /// - It has promised a leader's higher ballot, and the protocol lets it give up votes for that leader.
    pub(crate) fn keeps_vote(&self, memory: &Memory<V>, slot: Slot, ballot: Ballot) -> bool {
        slot < memory.from
            || memory.vote_in(slot).is_some_and(|vote| vote.ballot >= ballot)
            || (self.gives_up_votes && self.was_overruled(memory, ballot))
    }

    /// Whether an acceptor in the state `memory` still honours its promise of `ballot`. A per-slot promise is no longer
    /// needed once the acceptor knows that the slot is chosen.
    pub(crate) fn keeps_promise(&self, memory: &Memory<V>, slot: Slot, ballot: Ballot) -> bool {
        memory.promised_in(slot) >= Some(ballot) || (self.promises_each_slot && slot < memory.from)
    }

    /// Whether a leader has proposed anything in a ballot that is higher than `ballot` and covered by this acceptor's
    /// promise.
    ///
    /// In Raft, the votes in all slots carry the ballot of the last log entry. When a leader truncates a log, an older
    /// entry becomes the last one, which lowers the ballot of every vote, even in slots whose values don't change.
    fn was_overruled(&self, memory: &Memory<V>, ballot: Ballot) -> bool {
        // Search backwards, because the last slots usually have the highest ballots.
        self.proposals
            .iter()
            .rev()
            .any(|(_, leader_ballot, _)| *leader_ballot > ballot && Some(*leader_ballot) <= memory.promised)
    }

    /// Records that `node` has violated `DurableBeforeVote`, unless `is_durable` is true.
    fn require_durable(&mut self, node: NodeId, is_durable: bool) {
        if !is_durable {
            self.record_violation(node, Invariant::DurableBeforeVote);
        }
    }

    pub(crate) fn record_violation(&mut self, node: NodeId, invariant: Invariant) {
        self.violators[invariant as usize].insert(node);
    }

    /// Raises the node's highest promise to `ballot`, or records a violation if it has already promised a higher one.
    fn record_promise(&mut self, node: NodeId, slot: Slot, ballot: Ballot) {
        let slot = self.promises_each_slot.then_some(slot);
        match self.promised.binary_search_by_key(&(slot, node), |promise| (promise.slot, promise.acceptor)) {
            Ok(position) if ballot < self.promised[position].ballot => {
                self.record_violation(node, Invariant::PromisesOnlyGrow);
            }
            Ok(position) => self.promised.update(position, |promise| promise.ballot = ballot),
            Err(_) => self.promised.insert(Promise { slot, acceptor: node, ballot }),
        }
    }
}

/// How many of each slot's most recent ballots are never pruned.
const MIN_KEPT_BALLOTS: usize = 32;

/// The part of a [`History`] that covers a range of slots.
pub(crate) struct HistoryView<'a, V> {
    /// The whole history, for facts that aren't tied to a slot.
    pub(crate) history: &'a History<V>,
    pub(crate) proposals: &'a [(Slot, Ballot, V)],
    pub(crate) votes: &'a [(Slot, Vote<V>, NodeSet)],
    pub(crate) learned: &'a [(Slot, V)],
    /// The first and last slot in the view, or `None` if it covers no slots.
    pub(crate) range: Option<(Slot, Slot)>,
}

/// Returns the items whose slots lie between `first` and `last`, inclusive. `items` must be sorted by slot.
pub(crate) fn filter_by_slot<T>(items: &[T], (first, last): (Slot, Slot), slot_of: impl Fn(&T) -> Slot) -> &[T] {
    let start = items.partition_point(|item| slot_of(item) < first);
    let length = items[start..].partition_point(|item| slot_of(item) <= last);
    &items[start..start + length]
}

/// The prefix of the log that a node has delivered to its application since it last started.
///
/// This isn't part of a world's hash, because most processes track their own deliveries and their state is hashed
/// already. For a process that doesn't, a search visits only one of two worlds that differ in nothing but this value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct DeliveredPrefix {
    first_undelivered: Slot,
}

impl DeliveredPrefix {
    pub(crate) const EMPTY: Self = Self { first_undelivered: Slot(0) };

    /// Updates the prefix if `fact` is a delivery or an installed snapshot. Returns false if a delivery would leave a
    /// gap. Redelivering an earlier slot is allowed.
    pub(crate) fn try_advance<V>(&mut self, fact: &Fact<V>) -> bool {
        match fact {
            Fact::Learned { slot, .. } if *slot > self.first_undelivered => return false,
            Fact::Learned { slot, .. } => self.first_undelivered = self.first_undelivered.max(slot.next()),
            Fact::Installed { upto: snapshot_end } => self.first_undelivered = *snapshot_end,
            _ => {} // not a delivery
        }
        true
    }
}
