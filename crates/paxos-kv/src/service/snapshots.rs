//! When a node makes a snapshot of its state, and how it installs the snapshot of another node.

use paxos_messages::{Bytes, Slot};
use paxos_process::EffectsOf;

use super::{Log, Service};
use crate::{Machine, Output, State, snapshot::Writing};

impl<R: Log, S: State> Service<R, S> {
    /// # Panics
    ///
    /// If the snapshot is damaged or does not end at `upto`. With a wrong state, this node would give wrong answers.
    pub(super) fn restore(&mut self, upto: Slot, state: &Bytes, out: &mut EffectsOf<Self>) {
        let machine = Machine::restore_or_explain(state)
            .unwrap_or_else(|error| panic!("cannot restore the snapshot up to {upto}: {error}"));
        assert!(machine.applied() == upto, "the snapshot up to {upto} contains the state up to {}", machine.applied());
        self.machine = machine;
        (self.since_snapshot, self.writing, self.sharing) = (0, None, None);
        self.compact_after = self.next_after(state);
        let has_shrunk = self.note_size();
        let was_urgent = core::mem::take(&mut self.shrinking.is_urgent);
        self.shrinking.times += u64::from(has_shrunk || was_urgent);
        self.after_slot.iter().flat_map(|after| &after.witnesses).for_each(|witness| witness.restored());
        out.emit(Output::Restored { upto });
        self.with_part(out, S::restored);
    }

    /// If the state has shrunk, the next snapshot begins at once. It replaces an unfinished one, which has the deleted
    /// data.
    pub(super) fn follow_size(&mut self) {
        if self.note_size() {
            self.shrinking.is_urgent = true;
            self.compact_after = 0;
            self.writing = None;
            self.sharing = None;
        }
    }

    /// Returns whether the state has shrunk, if [`Tuning::shrinking`](crate::Tuning::shrinking) is on.
    fn note_size(&mut self) -> bool {
        self.tuning.0.shrinking && self.shrinking.note(self.machine.bytes(), &self.options)
    }

    /// How many bytes must be applied before the next snapshot. The log keeps them in memory until then. So for a large
    /// store, the number is only a third of the size of the last snapshot.
    pub(super) fn next_after(&self, snapshot: &Bytes) -> u64 {
        let bytes = snapshot.len() as u64;
        self.options.compact_after.max((4 * bytes).min(SMALL)).max(bytes / 3)
    }

    /// Begins a snapshot when enough was applied, and returns it when it is complete. A large one takes many steps, so
    /// that no step takes long.
    pub(super) fn next_snapshot(&mut self) -> Option<(Slot, Bytes)> {
        let piece = core::mem::take(&mut self.may_write);
        if piece == 0 {
            return None;
        }
        self.sharing.take_if(|sharing| !sharing.advance(&mut self.machine, piece));
        if self.sharing.is_some() || (self.writing.is_none() && self.since_snapshot < self.compact_after) {
            self.shrinking.is_urgent &= self.sharing.is_some();
            return None;
        }
        let mut writing = self.writing.take().unwrap_or_else(|| {
            self.since_snapshot = 0;
            Writing::new(&self.machine)
        });
        let Some(state) = writing.advance(piece) else {
            self.writing = Some(writing);
            return None;
        };
        self.compact_after = self.next_after(&state);
        self.shrinking.times += u64::from(self.shrinking.is_urgent);
        // If the snapshot is small, all values share its memory after this step. Values that do not share it yet can
        // keep the memory of an earlier, larger snapshot.
        let mut sharing = writing.sharing(state.clone());
        self.sharing = sharing.advance(&mut self.machine, piece).then_some(sharing);
        Some((writing.upto(), state))
    }
}

/// After a snapshot of S bytes, the next one waits until 4 S bytes have been applied, or this many bytes if 4 S is
/// more. `compact_after` and the rule for large snapshots can make the wait longer.
const SMALL: u64 = 8 << 20;
