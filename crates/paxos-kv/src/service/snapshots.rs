//! Decides when to take a snapshot, writes it incrementally, and installs snapshots that the replica delivers.
//!
//! Each step may process only as many bytes as the snapshot *budget* allows. Writing is followed by *sharing*, which
//! points the store's unchanged values at the snapshot's memory. A snapshot is *urgent* if the state's shrinking
//! triggered it.

use paxos_messages::{Bytes, Slot};
use paxos_process::EffectsOf;

use super::{Log, Service};
use crate::{Machine, Output, State, snapshot::SnapshotWriter};

impl<R: Log, S: State> Service<R, S> {
    /// Replaces the state with a snapshot that covers all slots below `upto`.
    ///
    /// # Panics
    ///
    /// If the snapshot is corrupt or doesn't end at `upto`. Continuing with the wrong state would give clients
    /// incorrect responses.
    pub(super) fn install_snapshot(&mut self, upto: Slot, snapshot: &Bytes, out: &mut EffectsOf<Self>) {
        let machine = Machine::restore_or_explain(snapshot)
            .unwrap_or_else(|error| panic!("cannot restore the snapshot up to {upto}: {error}"));
        assert!(machine.applied() == upto, "the snapshot up to {upto} contains the state up to {}", machine.applied());

        self.machine = machine;
        self.bytes_since_snapshot = 0;
        self.snapshot_writer = None;
        self.snapshot_sharing = None;
        self.snapshot_threshold = self.threshold_after(snapshot);

        let has_shrunk = self.detect_shrinking();
        let was_urgent = core::mem::take(&mut self.shrink_tracker.is_snapshot_urgent);
        self.shrink_tracker.shrink_count += u64::from(has_shrunk || was_urgent);

        for witness in self.after_slot.iter().flat_map(|hook| &hook.witnesses) {
            witness.restored();
        }
        out.emit(Output::Restored { upto });
        self.with_part(out, S::restored);
    }

    /// Schedules an immediate snapshot if the state has shrunk. Any unfinished snapshot is abandoned, because it still
    /// contains the deleted data.
    pub(super) fn schedule_snapshot_if_shrunk(&mut self) {
        if self.detect_shrinking() {
            self.shrink_tracker.is_snapshot_urgent = true;
            self.snapshot_threshold = 0;
            self.snapshot_writer = None;
            self.snapshot_sharing = None;
        }
    }

    /// Records the state's size and returns whether it has shrunk. Always returns false unless
    /// [`Tuning::shrinking`](crate::Tuning::shrinking) is enabled.
    fn detect_shrinking(&mut self) -> bool {
        self.tuning.shrinking && self.shrink_tracker.record_size(self.machine.bytes(), &self.options)
    }

    /// Returns the number of bytes to apply between `snapshot` and the next one. The log keeps these bytes in memory
    /// until then, so for a large store the threshold is only a third of the snapshot's size.
    pub(super) fn threshold_after(&self, snapshot: &Bytes) -> u64 {
        let size = snapshot.len() as u64;
        let small_store_threshold = (4 * size).min(MAX_SMALL_SNAPSHOT_GAP_BYTES);
        let large_store_threshold = size / 3;
        self.options.compact_after.max(small_store_threshold).max(large_store_threshold)
    }

    /// Spends the snapshot budget. Starts a snapshot once enough bytes have been applied, and returns it when it is
    /// complete. A large snapshot is spread over many steps, so that no single step takes long.
    pub(super) fn advance_snapshot(&mut self) -> Option<(Slot, Bytes)> {
        let budget = core::mem::take(&mut self.snapshot_budget);
        if budget == 0 {
            return None;
        }

        // Finish sharing the previous snapshot's memory before starting another.
        self.snapshot_sharing.take_if(|sharing| !sharing.advance(&mut self.machine, budget));
        let is_due = self.snapshot_writer.is_some() || self.bytes_since_snapshot >= self.snapshot_threshold;
        if self.snapshot_sharing.is_some() || !is_due {
            // An urgent snapshot stays urgent until its sharing has finished too.
            self.shrink_tracker.is_snapshot_urgent &= self.snapshot_sharing.is_some();
            return None;
        }

        let mut writer = self.snapshot_writer.take().unwrap_or_else(|| {
            self.bytes_since_snapshot = 0;
            SnapshotWriter::new(&self.machine)
        });
        let Some(snapshot) = writer.advance(budget) else {
            self.snapshot_writer = Some(writer);
            return None;
        };

        self.snapshot_threshold = self.threshold_after(&snapshot);
        self.shrink_tracker.shrink_count += u64::from(self.shrink_tracker.is_snapshot_urgent);

        // Start sharing immediately, because values that don't share the new snapshot's memory yet may keep an earlier,
        // larger snapshot alive. For a small snapshot, this first step covers all the values.
        let mut sharing = writer.start_sharing(snapshot.clone());
        self.snapshot_sharing = sharing.advance(&mut self.machine, budget).then_some(sharing);
        Some((writer.upto(), snapshot))
    }
}

/// After a snapshot of S bytes, the next one waits until 4 × S bytes have been applied, up to this cap.
/// `Options::compact_after` and the rule for large snapshots can lengthen the wait.
const MAX_SMALL_SNAPSHOT_GAP_BYTES: u64 = 8 << 20;
