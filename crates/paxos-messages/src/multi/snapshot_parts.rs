//! Splits a snapshot into [`SnapshotPart`]s for sending, and reassembles them on receipt in a [`SnapshotAssembler`].

use alloc::vec::Vec;

use paxos_process::BulkId;

use crate::{Bytes, Slot};

/// The maximum size of one part of a snapshot, in bytes (64 KiB).
pub const MAX_PART_BYTES: usize = 64 << 10;
/// The maximum number of parts returned for one `Fetch`. The receiver sends another `Fetch` to get more.
pub const PARTS_PER_FETCH: usize = 8;
/// The maximum size of a snapshot, 1 GiB. A snapshot that declares a larger size is rejected. A node keeps its old
/// snapshot in memory until the new one is complete, so it needs enough memory for both.
const MAX_SNAPSHOT_BYTES: u64 = 1 << 30;

/// A part of a snapshot, which holds the application's state after applying all slots below `upto`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct SnapshotPart {
    /// The first slot that is not in the snapshot.
    pub upto: Slot,
    /// The size of the whole snapshot in bytes.
    pub total: u64,
    /// The position of this part in the snapshot, in bytes.
    pub offset: u64,
    /// The bytes of this part.
    pub part: Bytes,
}

impl SnapshotPart {
    /// The ID with which a send queue recognises duplicates of this part. The offset is increased by one, because 0
    /// identifies the value of a single slot. See [`Process::bulk`](paxos_process::Process::bulk).
    #[must_use]
    pub const fn bulk(&self) -> BulkId {
        (self.upto.0, self.offset + 1)
    }

    /// Splits `state`, a snapshot of all slots below `upto`, into parts of at most `part_size` bytes, starting at
    /// `offset`. There is always at least one part, which is empty if no bytes remain at `offset`.
    ///
    /// # Panics
    ///
    /// Panics if `part_size` is 0.
    pub fn split(upto: Slot, state: &Bytes, offset: u64, part_size: usize) -> impl Iterator<Item = Self> + use<> {
        let total = state.len() as u64;
        let first_offset = usize::try_from(offset).map_or(state.len(), |offset| offset.min(state.len()));
        let part_count = (state.len() - first_offset).div_ceil(part_size).max(1);
        let state = state.clone();

        (0..part_count).map(move |index| {
            let start = first_offset + index * part_size;
            let part = state.slice(start..state.len().min(start + part_size));
            Self { upto, total, offset: start as u64, part }
        })
    }
}

/// A snapshot that is being received, and is reassembled from its parts. During a transfer, the tuple holds the first
/// slot that is not in the snapshot, the snapshot's total size and the bytes that have arrived.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[doc(hidden)]
pub struct SnapshotAssembler(Option<(Slot, u64, Vec<u8>)>);

impl SnapshotAssembler {
    /// Creates an empty receive buffer, with no transfer in progress.
    #[must_use]
    pub const fn new() -> Self {
        Self(None)
    }

    /// Whether the snapshot `state` is small enough to send to other nodes. The limit is 1 GiB.
    #[must_use]
    pub fn fits_size_limit(state: &Bytes) -> bool {
        state.len() as u64 <= MAX_SNAPSHOT_BYTES
    }

    /// The progress of the current transfer: the snapshot's slot and the number of bytes that have arrived.
    #[must_use]
    pub fn partial(&self) -> Option<(Slot, u64)> {
        self.0.as_ref().map(|(upto, _, bytes)| (*upto, bytes.len() as u64))
    }

    /// The size of the whole snapshot in bytes, or 0 if no transfer is in progress.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.0.as_ref().map_or(0, |(_, total, _)| *total)
    }

    /// Discards the partly received snapshot if the node has learned all of its slots by other means.
    pub fn discard_if_covered(&mut self, first_unlearned: Slot) {
        self.0.take_if(|(upto, ..)| *upto <= first_unlearned);
    }

    /// Adds `part` if it directly follows the parts received so far, and returns whether it was added.
    ///
    /// The first part of a different snapshot, whether newer or older, replaces those parts and starts a new transfer,
    /// because that snapshot is the only one its sender has. A part that doesn't fit, or that declares a snapshot of
    /// more than 1 GiB, changes nothing, so the caller doesn't write a record for it.
    pub fn add_part(&mut self, part: &SnapshotPart) -> bool {
        if part.total > MAX_SNAPSHOT_BYTES {
            return false;
        }

        // Compare the part with the transfer in progress, unless it is the first part of a different snapshot.
        let transfer = self.0.as_ref().filter(|(upto, ..)| part.offset != 0 || *upto == part.upto);
        let (upto, total, received_bytes) =
            transfer.map_or((part.upto, part.total, 0), |(upto, total, bytes)| (*upto, *total, bytes.len() as u64));
        let fits = total.checked_sub(received_bytes).is_some_and(|remaining| part.part.len() as u64 <= remaining);
        let is_next_part = (upto, total, received_bytes) == (part.upto, part.total, part.offset);
        if !is_next_part || !fits {
            return false;
        }

        // A first part starts a new transfer, replacing any other.
        if received_bytes == 0 {
            self.0 = Some((upto, total, Vec::new()));
        }
        let (.., bytes) = self.0.get_or_insert_with(|| (upto, total, Vec::new()));
        bytes.extend_from_slice(part.part.as_slice());
        true
    }

    /// If all parts have arrived, ends the transfer and returns the snapshot's slot and state.
    pub fn take_if_complete(&mut self) -> Option<(Slot, Bytes)> {
        let (upto, _, bytes) = self.0.take_if(|(_, total, bytes)| bytes.len() as u64 == *total)?;
        Some((upto, bytes.into()))
    }

    /// The bytes received so far, as parts that can be passed back to [`add_part`](Self::add_part) one by one.
    pub fn parts(&self) -> impl Iterator<Item = SnapshotPart> {
        self.0.iter().flat_map(|(upto, total, bytes)| {
            let received_parts: Vec<_> =
                SnapshotPart::split(*upto, &Bytes::from(bytes.as_slice()), 0, MAX_PART_BYTES).collect();
            // `split` sees only the received bytes, so restore the size of the whole snapshot.
            received_parts.into_iter().map(|part| SnapshotPart { total: *total, ..part })
        })
    }
}
