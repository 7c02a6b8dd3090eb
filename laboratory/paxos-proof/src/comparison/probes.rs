//! Small functions that rustc compiles and the interpreter reads. Each uses a few rules of the library, or a few
//! constructs of Rust, and stores all their results in fields.

use alloc::collections::BTreeMap;
use core::ops::Range;

use paxos_messages::multi::{Effects, Entry, Output, Proposals, Record, Snapshots, Until};
use paxos_messages::{Ballot, SharedSlots, Slot, Slots, Vote};
use paxos_process::{NodeId, NodeSet, Value};

#[derive(Clone, Debug)]
pub(super) struct Probe<V> {
    pub(super) a: Slot,
    pub(super) b: Slot,
    pub(super) count: usize,
    pub(super) flags: (bool, bool),
    pub(super) maybe: Option<Slot>,
    pub(super) pair: Option<(Slot, Slot)>,
    pub(super) until: Until,
    pub(super) vote: Vote<Entry<V>>,
    pub(super) node: NodeId,
    pub(super) nodes: NodeSet,
    pub(super) others: NodeSet,
    pub(super) map: BTreeMap<Slot, Slot>,
    pub(super) sets: BTreeMap<Slot, NodeSet>,
    pub(super) by_node: BTreeMap<(Slot, NodeId), Slot>,
    pub(super) slots: Slots<Slot>,
    pub(super) shared: SharedSlots<Vote<Entry<V>>>,
    pub(super) log: SharedSlots<Vote<Entry<V>>>,
    pub(super) proposals: Proposals<V>,
    pub(super) snapshots: Snapshots<Slot>,
    /// Above all other slots, so that the comparison tries all of them for a new symbol.
    pub(super) limit: Slot,
}

impl<V: Value> Probe<V> {
    pub(super) fn numbers(&mut self) {
        self.pair = Some((self.a.max(self.b), self.a.min(self.b)));
        self.maybe = Some(Slot(self.a.0.saturating_add(self.b.0)));
        self.a = Slot(self.a.0.saturating_sub(self.b.0));
        self.b = self.b.next();
    }

    pub(super) fn highest_numbers(&mut self) {
        self.a = Slot(Slot::END.0 - (u64::MAX - 2).saturating_add(self.a.0));
        self.flags = (self.count < usize::MAX, Ballot { round: 0, node: NodeId(0) } < self.vote.ballot);
    }

    pub(super) fn any_numbers(&mut self) {
        let mut sum = self.a.0;
        sum += self.b.0;
        self.pair = Some((Slot(sum), Slot(self.a.0 / 2)));
        self.count = usize::try_from(self.b.0).unwrap_or(0);
    }

    pub(super) fn truths(&mut self) {
        self.flags.0 |= self.a < self.b;
        self.flags.1 &= self.a < self.b;
        self.maybe = self.flags.0.then_some(self.a);
    }

    pub(super) fn options(&mut self) {
        self.a = self.maybe.unwrap_or(self.b);
        self.b = self.pair.map_or_else(|| self.limit, |(first, _)| first);
        self.maybe = self.maybe.and_then(|slot| self.map.get(&slot).copied()).max(self.pair.map(|(_, last)| last));
    }

    pub(super) fn options_that_change(&mut self) {
        if let Some((first, _)) = self.pair.as_mut() {
            self.a = core::mem::replace(first, self.b);
        }
        self.vote = self.shared.get(self.b).cloned().unwrap_or(self.vote.clone());
        self.flags = (self.maybe.is_some(), self.maybe.as_ref().is_none_or(|slot| self.b < *slot));
    }

    pub(super) fn sets(&mut self) {
        self.flags = (self.nodes.is_subset(self.others), self.nodes.is_empty());
        self.others = self.nodes.union(self.others).without(self.node);
        self.nodes = self.nodes.iter().filter(|node| *node != self.node).collect();
    }

    pub(super) fn maps(&mut self) {
        self.flags = (self.map.contains_key(&self.a), self.map.is_empty());
        self.maybe = self.map.iter().find(|(_, value)| self.a < **value).map(|(key, _)| *key);
        self.a = *self.map.entry(self.a).or_insert_with(|| self.b.next());
        self.others = self.sets.entry(self.b).or_default().difference(self.nodes);
    }

    pub(super) fn range_of_pairs(&mut self) {
        self.maybe = self.by_node.range((self.a, NodeId(0))..).map(|(_, value)| *value).max();
    }

    pub(super) fn ranges(&mut self) {
        let range = self.a..self.b;
        self.flags.0 = range.is_empty();
        let Range { start, end } = range;
        self.maybe = (start.0..end.0).map(Slot).max();
    }

    #[expect(clippy::redundant_iter_cloned, reason = "the library has a rule for it")]
    pub(super) fn iterators(&mut self) {
        self.flags.0 = self.map.values().copied().all(|value| value < self.a);
        self.flags.1 = self.shared.iter().map(|(_, vote)| vote).cloned().any(|vote| vote == self.vote);
        self.maybe = self.map.values().min_by_key(|value| **value).copied();
        self.count = self.slots.iter().count();
    }

    pub(super) fn beginnings(&mut self) {
        self.maybe = self.slots.iter().take_while(|(slot, _)| *slot < self.a).map(|(slot, _)| slot).max();
        self.pair = self.slots.iter().skip_while(|(slot, _)| *slot < self.a).map(|(slot, it)| (slot, *it)).next();
    }

    pub(super) fn parts_of_an_iterator(&mut self) {
        let mut rest = Self::same(self.slots.iter().map(|(slot, _)| slot));
        self.maybe = rest.by_ref().take(self.count).max();
        self.a = rest.take(1).max().unwrap_or(self.limit);
    }

    fn same(items: impl IntoIterator<Item = Slot>) -> impl Iterator<Item = Slot> {
        items.into_iter()
    }

    pub(super) fn ends_of_slots(&mut self) {
        self.pair = self.slots.first().map(|(slot, value)| (slot, *value));
        self.maybe = self.slots.last().map(|(slot, _)| slot);
        self.b = self.slots.from(self.a).next().map_or(self.limit, |(slot, _)| slot);
        self.a = self.slots.get(self.a).map_or(self.limit, |value| *value);
    }

    pub(super) fn search_in_slots(&mut self) {
        self.pair = self.slots.at_or_before(self.a).map(|(slot, value)| (slot, *value));
    }

    pub(super) fn changes_of_slots(&mut self) {
        self.slots.insert(self.a, self.b);
        self.slots.forget_below(self.b);
        self.pair = self.slots.pop_first();
        self.slots.push(self.limit, self.a);
    }

    pub(super) fn references_into_slots(&mut self) {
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
        self.maybe = core::mem::replace(&mut self.slots, Slots::new()).into_iter().map(|(_, value)| value).max();
        (self.shared, self.map, self.nodes) = (SharedSlots::new(), BTreeMap::new(), NodeSet::EMPTY);
    }

    pub(super) fn ends_of_shared_slots(&mut self) {
        self.maybe = self.shared.first();
        self.b = self.shared.end();
        self.a = self.shared.from(self.a).next().map_or(self.limit, |(slot, _)| slot);
    }

    pub(super) fn changes_of_shared_slots(&mut self) {
        self.log = self.shared.clone();
        self.log.forget_below(self.a);
        self.log.insert(self.b, self.vote.clone());
        self.shared.forget(self.a..self.b);
    }

    pub(super) fn lists(&mut self) {
        self.log = self.shared.clone();
        self.log.insert_all(self.proposals.slots().start, self.proposals.votes());
        self.shared.insert_part(self.a..self.b, self.proposals.slots().start, self.proposals.votes());
    }

    pub(super) fn moves(&mut self, out: &mut Effects<V>) {
        self.shared.move_below(self.a, &mut self.log, |first, votes| {
            let values = || first.and_later().zip(votes.iter().map(|vote| vote.value.clone()));
            out.records.extend(values().map(|(slot, value)| Record::Learned(slot, value)));
            out.outputs.extend(values().map(|(slot, value)| Output::Chosen { slot, value }));
        });
    }

    pub(super) fn stand_ins(&mut self) {
        let Range { start, end } = self.proposals.slots();
        self.pair = Some((start, end));
        self.vote.ballot = self.proposals.ballot();
        self.maybe = self.proposals.iter().find(|(_, value)| **value == self.vote.value).map(|(slot, _)| slot);
        self.snapshots.learned_by_all(self.a);
        self.snapshots.read_log(self.b);
        self.flags = (self.snapshots.newest().is_none(), self.snapshots.select(Some((self.a, 1))).is_none());
        self.a = self.snapshots.covered();
        self.b = self.snapshots.floor(self.b);
    }

    pub(super) fn new_proposals(&mut self) {
        let values = self.shared.iter().map(|(_, vote)| vote.value.clone());
        let proposals = Proposals::new(self.a, self.vote.ballot, values);
        self.pair = proposals.as_ref().map(|proposals| (proposals.slots().start, proposals.slots().end));
        self.flags.0 = proposals.is_some_and(|proposals| proposals.ballot() == self.vote.ballot);
    }

    pub(super) fn chains_and_patterns(&mut self) {
        if let Some((first, last)) = self.pair
            && first < last
            && let Until::Next(slot) | Until::Ask(slot) = self.until
            && self.nodes.insert(self.node)
        {
            self.a = slot;
        } else {
            self.a = self.limit;
        }
        self.flags.0 = matches!(self.b.0, 0 | 2);
        self.maybe = self.value_of_maybe();
        self.vote = Vote { value: Entry::Noop, ..self.vote.clone() };
    }

    fn value_of_maybe(&self) -> Option<Slot> {
        Some(self.map.get(&self.maybe?)?.next())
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
            self.map.insert(slot, self.b);
        }
        let mut highest = Slot(0);
        let mut raise = |slot: Slot| highest = highest.max(slot);
        [self.a, self.b].into_iter().for_each(|slot| raise(slot.next()));
        self.pair = Some((slot, highest));
    }

    pub(super) fn loop_with_numbers(&mut self, out: &mut Effects<V>) {
        for (index, (slot, _)) in self.slots.iter().enumerate() {
            if index == 2 {
                return;
            }
            out.persist(Record::Settled(slot));
        }
    }
}
