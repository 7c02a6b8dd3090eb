//! Deprecated names of renamed methods. Programs that use them still compile, with a warning.

use paxos_messages::{
    Ballot, Slot,
    multi::{Effects, Entry},
};
use paxos_process::Value;

use crate::multi::Learner;

impl<V: Value> Learner<V> {
    /// A deprecated alias for [`note_chosen_below`](Self::note_chosen_below).
    #[deprecated(note = "renamed to `note_chosen_below`")]
    pub fn strive(&mut self, goal: Slot) {
        self.note_chosen_below(goal);
    }

    /// A deprecated alias for [`learn_chosen`](Self::learn_chosen).
    #[deprecated(note = "renamed to `learn_chosen`")]
    pub fn told(&mut self, slot: Slot, value: Entry<V>, out: &mut Effects<V>) {
        self.learn_chosen(slot, value, out);
    }

    /// A deprecated alias for [`learned_by_all`](Self::learned_by_all).
    #[deprecated(note = "renamed to `learned_by_all`")]
    pub fn everywhere(&mut self, slot: Slot) {
        self.learned_by_all(slot);
    }

    /// A deprecated alias for [`mark_chosen_below`](Self::mark_chosen_below).
    #[deprecated(note = "renamed to `mark_chosen_below`")]
    pub fn mark(&mut self, ballot: Ballot, upto: Slot, out: &mut Effects<V>) {
        self.mark_chosen_below(ballot, upto, out);
    }

    /// A deprecated alias for [`mark_chosen_below`](Self::mark_chosen_below).
    #[deprecated(note = "renamed to `mark_chosen_below`")]
    pub fn commit_up_to(&mut self, ballot: Ballot, upto: Slot, out: &mut Effects<V>) {
        self.mark_chosen_below(ballot, upto, out);
    }

    /// A deprecated alias for [`note_chosen_below`](Self::note_chosen_below).
    #[deprecated(note = "renamed to `note_chosen_below`")]
    pub fn note_commit_index(&mut self, goal: Slot) {
        self.note_chosen_below(goal);
    }

    /// A deprecated alias for [`progress`](Self::progress).
    #[deprecated(note = "renamed to `progress`")]
    pub fn came(&self) -> (Slot, u64) {
        self.progress()
    }
}
