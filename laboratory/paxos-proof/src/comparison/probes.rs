//! *Probes* are small test functions that are both compiled by rustc and run by the prover's interpreter, so that
//! `rules.rs` can compare the results.
//!
//! Each probe exercises a few Rust constructs or library functions and stores the results in fields. The computations
//! have no meaning of their own, and the way in which they are written determines which of the interpreter's rules they
//! test.

use alloc::collections::BTreeMap;
use core::ops::Range;

use paxos_messages::multi::{Effects, Entry, Output, Proposals, Record, Snapshots, Until};
use paxos_messages::{Ballot, SharedSlots, Slot, Slots, Vote};
use paxos_process::{NodeId, NodeSet, Value};

/// The state that the probes work on. Its fields serve as both their inputs and their outputs.
#[derive(Clone, Debug)]
pub(super) struct Probe<V> {
    /// The first of two general-purpose operands.
    pub(super) a: Slot,
    /// The second operand.
    pub(super) b: Slot,
    pub(super) count: usize,
    pub(super) flags: (bool, bool),
    pub(super) optional_slot: Option<Slot>,
    pub(super) slot_pair: Option<(Slot, Slot)>,
    pub(super) until: Until,
    pub(super) vote: Vote<Entry<V>>,
    pub(super) node: NodeId,
    pub(super) nodes: NodeSet,
    pub(super) other_nodes: NodeSet,
    pub(super) slot_map: BTreeMap<Slot, Slot>,
    pub(super) node_sets: BTreeMap<Slot, NodeSet>,
    pub(super) by_slot_and_node: BTreeMap<(Slot, NodeId), Slot>,
    pub(super) slots: Slots<Slot>,
    pub(super) shared_slots: SharedSlots<Vote<Entry<V>>>,
    /// A second `SharedSlots`, for the probes that copy or move values.
    pub(super) log: SharedSlots<Vote<Entry<V>>>,
    pub(super) proposals: Proposals<V>,
    pub(super) snapshots: Snapshots<Slot>,
    /// A slot above all the others. It widens the range of slots that the comparison tries for a fresh symbol.
    pub(super) limit: Slot,
}

impl<V: Value> Probe<V> {
    pub(super) fn slot_arithmetic(&mut self) {
        self.slot_pair = Some((self.a.max(self.b), self.a.min(self.b)));
        self.optional_slot = Some(Slot(self.a.0.saturating_add(self.b.0)));
        self.a = Slot(self.a.0.saturating_sub(self.b.0));
        self.b = self.b.next();
    }

    pub(super) fn extreme_numbers(&mut self) {
        self.a = Slot(Slot::END.0 - (u64::MAX - 2).saturating_add(self.a.0));
        self.flags = (self.count < usize::MAX, Ballot { round: 0, node: NodeId(0) } < self.vote.ballot);
    }

    /// Uses operations whose results the interpreter treats as arbitrary numbers.
    pub(super) fn approximated_arithmetic(&mut self) {
        let mut sum = self.a.0;
        sum += self.b.0;
        self.slot_pair = Some((Slot(sum), Slot(self.a.0 / 2)));
        self.count = usize::try_from(self.b.0).unwrap_or(0);
    }

    pub(super) fn boolean_operators(&mut self) {
        self.flags.0 |= self.a < self.b;
        self.flags.1 &= self.a < self.b;
        self.optional_slot = self.flags.0.then_some(self.a);
    }

    pub(super) fn option_combinators(&mut self) {
        self.a = self.optional_slot.unwrap_or(self.b);
        self.b = self.slot_pair.map_or_else(|| self.limit, |(first, _)| first);
        self.optional_slot = self
            .optional_slot
            .and_then(|slot| self.slot_map.get(&slot).copied())
            .max(self.slot_pair.map(|(_, last)| last));
    }

    pub(super) fn option_references(&mut self) {
        if let Some((first, _)) = self.slot_pair.as_mut() {
            self.a = core::mem::replace(first, self.b);
        }
        self.vote = self.shared_slots.get(self.b).cloned().unwrap_or(self.vote.clone());
        self.flags = (self.optional_slot.is_some(), self.optional_slot.as_ref().is_none_or(|slot| self.b < *slot));
    }

    pub(super) fn node_set_operations(&mut self) {
        self.flags = (self.nodes.is_subset(self.other_nodes), self.nodes.is_empty());
        self.other_nodes = self.nodes.union(self.other_nodes).without(self.node);
        self.nodes = self.nodes.iter().filter(|node| *node != self.node).collect();
    }

    pub(super) fn map_operations(&mut self) {
        self.flags = (self.slot_map.contains_key(&self.a), self.slot_map.is_empty());
        self.optional_slot = self.slot_map.iter().find(|(_, value)| self.a < **value).map(|(key, _)| *key);
        self.a = *self.slot_map.entry(self.a).or_insert_with(|| self.b.next());
        self.other_nodes = self.node_sets.entry(self.b).or_default().difference(self.nodes);
    }

    pub(super) fn map_range_with_tuple_keys(&mut self) {
        self.optional_slot = self.by_slot_and_node.range((self.a, NodeId(0))..).map(|(_, value)| *value).max();
    }

    pub(super) fn slot_ranges(&mut self) {
        let range = self.a..self.b;
        self.flags.0 = range.is_empty();
        let Range { start, end } = range;
        self.optional_slot = (start.0..end.0).map(Slot).max();
    }

    #[expect(clippy::redundant_iter_cloned, reason = "the library has a rule for it")]
    pub(super) fn iterator_reductions(&mut self) {
        self.flags.0 = self.slot_map.values().copied().all(|value| value < self.a);
        self.flags.1 = self.shared_slots.iter().map(|(_, vote)| vote).cloned().any(|vote| vote == self.vote);
        self.optional_slot = self.slot_map.values().min_by_key(|value| **value).copied();
        self.count = self.slots.iter().count();
    }

    pub(super) fn take_while_and_skip_while(&mut self) {
        self.optional_slot = self.slots.iter().take_while(|(slot, _)| *slot < self.a).map(|(slot, _)| slot).max();
        self.slot_pair =
            self.slots.iter().skip_while(|(slot, _)| *slot < self.a).map(|(slot, value)| (slot, *value)).next();
    }

    pub(super) fn partly_consumed_iterator(&mut self) {
        let mut remaining = Self::to_iterator(self.slots.iter().map(|(slot, _)| slot));
        self.optional_slot = remaining.by_ref().take(self.count).max();
        self.a = remaining.take(1).max().unwrap_or(self.limit);
    }

    fn to_iterator(items: impl IntoIterator<Item = Slot>) -> impl Iterator<Item = Slot> {
        items.into_iter()
    }

    pub(super) fn slots_accessors(&mut self) {
        self.slot_pair = self.slots.first().map(|(slot, value)| (slot, *value));
        self.optional_slot = self.slots.last().map(|(slot, _)| slot);
        self.b = self.slots.iter_from(self.a).next().map_or(self.limit, |(slot, _)| slot);
        self.a = self.slots.get(self.a).map_or(self.limit, |value| *value);
    }

    pub(super) fn slots_search(&mut self) {
        self.slot_pair = self.slots.at_or_before(self.a).map(|(slot, value)| (slot, *value));
    }

    pub(super) fn slots_updates(&mut self) {
        self.slots.insert(self.a, self.b);
        self.slots.forget_below(self.b);
        self.slot_pair = self.slots.pop_first();
        self.slots.push(self.limit, self.a);
    }

    pub(super) fn slots_mutable_references(&mut self) {
        if let Some((slot, value)) = self.slots.first_mut() {
            *value = slot;
        }
        if let Some((_, value)) = self.slots.last_mut() {
            *value = self.b;
        }
        if let Some((_, value)) = self.slots.at_or_before_mut(self.a) {
            *value = self.limit;
        }
    }

    pub(super) fn loop_over_references(&mut self) {
        for (slot, value) in self.slots.range_mut(self.a..self.b) {
            *value = slot;
        }
    }

    pub(super) fn loop_over_one_slot(&mut self) {
        for (_, value) in self.slots.range_mut(self.a..self.a.next()) {
            *value = self.limit;
        }
    }

    pub(super) fn new_collections(&mut self) {
        self.optional_slot =
            core::mem::replace(&mut self.slots, Slots::new()).into_iter().map(|(_, value)| value).max();
        (self.shared_slots, self.slot_map, self.nodes) = (SharedSlots::new(), BTreeMap::new(), NodeSet::EMPTY);
    }

    pub(super) fn shared_slots_accessors(&mut self) {
        self.optional_slot = self.shared_slots.first();
        self.b = self.shared_slots.end();
        self.a = self.shared_slots.iter_from(self.a).next().map_or(self.limit, |(slot, _)| slot);
    }

    pub(super) fn shared_slots_updates(&mut self) {
        self.log = self.shared_slots.clone();
        self.log.forget_below(self.a);
        self.log.insert(self.b, self.vote.clone());
        self.shared_slots.forget(self.a..self.b);
    }

    pub(super) fn shared_slots_batch_inserts(&mut self) {
        self.log = self.shared_slots.clone();
        self.log.insert_all(self.proposals.slots().start, self.proposals.votes());
        self.shared_slots.insert_part(self.a..self.b, self.proposals.slots().start, self.proposals.votes());
    }

    pub(super) fn shared_slots_move_below(&mut self, out: &mut Effects<V>) {
        self.shared_slots.move_below(self.a, &mut self.log, |first, votes| {
            let values = || first.and_later().zip(votes.iter().map(|vote| vote.value.clone()));
            out.records.extend(values().map(|(slot, value)| Record::Learned(slot, value)));
            out.outputs.extend(values().map(|(slot, value)| Output::Chosen { slot, value }));
        });
    }

    /// Exercises `Proposals` and `Snapshots`, for which the interpreter reads simplified stand-ins from `claims/`.
    pub(super) fn stand_ins(&mut self) {
        let Range { start, end } = self.proposals.slots();
        self.slot_pair = Some((start, end));
        self.vote.ballot = self.proposals.ballot();
        self.optional_slot = self.proposals.iter().find(|(_, value)| **value == self.vote.value).map(|(slot, _)| slot);

        self.snapshots.note_learned_by_all(self.a);
        self.snapshots.note_log_fetch(self.b);
        self.flags = (self.snapshots.newest().is_none(), self.snapshots.select(Some((self.a, 1))).is_none());
        self.a = self.snapshots.covered();
        self.b = self.snapshots.floor(self.b);
    }

    pub(super) fn new_proposals(&mut self) {
        let values = self.shared_slots.iter().map(|(_, vote)| vote.value.clone());
        let proposals = Proposals::new(self.a, self.vote.ballot, values);
        self.slot_pair = proposals.as_ref().map(|proposals| (proposals.slots().start, proposals.slots().end));
        self.flags.0 = proposals.is_some_and(|proposals| proposals.ballot() == self.vote.ballot);
    }

    pub(super) fn let_chains_and_patterns(&mut self) {
        if let Some((first, last)) = self.slot_pair
            && first < last
            && let Until::Next(slot) | Until::Ask(slot) = self.until
            && self.nodes.insert(self.node)
        {
            self.a = slot;
        } else {
            self.a = self.limit;
        }

        self.flags.0 = matches!(self.b.0, 0 | 2);
        self.optional_slot = self.look_up_optional_slot();
        self.vote = Vote { value: Entry::Noop, ..self.vote.clone() };
    }

    fn look_up_optional_slot(&self) -> Option<Slot> {
        Some(self.slot_map.get(&self.optional_slot?)?.next())
    }

    pub(super) fn loops_and_local_variables(&mut self) {
        let mut slot = self.a;
        while slot < Slot(self.a.0.saturating_add(3)) {
            slot = slot.next();
            if slot == self.b {
                continue;
            }
            if self.slots.get(slot).is_some() {
                break;
            }
            self.slot_map.insert(slot, self.b);
        }

        let mut highest = Slot(0);
        let mut raise_highest = |slot: Slot| highest = highest.max(slot);
        [self.a, self.b].into_iter().for_each(|slot| raise_highest(slot.next()));
        self.slot_pair = Some((slot, highest));
    }

    pub(super) fn loop_with_enumerate(&mut self, out: &mut Effects<V>) {
        for (index, (slot, _)) in self.slots.iter().enumerate() {
            if index == 2 {
                return;
            }
            out.persist(Record::Settled(slot));
        }
    }
}
