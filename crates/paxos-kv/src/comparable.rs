//! A hook that lets a program check that its nodes have the same state.
//!
//! Two states can be compared only if they have applied the same slots, but a node may apply many slots in one step.
//! The service therefore passes its state to a callback after every slot. Unlike the service, the program has a clock,
//! so it decides when a digest is worth computing.

use alloc::{boxed::Box, sync::Arc, vec::Vec};
use core::{
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    panic::RefUnwindSafe,
};

use paxos_messages::{Bytes, Slot, multi::Entry};

use crate::{Batch, Machine, State, Witness};

/// A type-erased view of a [`Machine`], with the methods needed to compare it with another node's and to back it up.
pub trait Comparable {
    /// Returns the first slot that has not been applied. See [`Machine::applied`].
    fn applied(&self) -> Slot;
    /// Returns a hash of the state. See [`Machine::digest`].
    fn digest(&self) -> u64;
    /// Returns the state's active version. See [`State::version`].
    fn version(&self) -> u32;
    /// Returns a function that hashes the contents that the digest doesn't cover, if any. See [`State::content`].
    fn content(&self) -> Option<Box<dyn FnOnce() -> Option<u64> + Send>>;
    /// Copies the state, and returns a function that applies further entries to the copy and encodes it for a backup.
    /// The function may be slow, so it runs on another thread.
    fn copy_for_backup(&self) -> EncodeBackup;
}

type EncodeBackup = Box<dyn FnOnce(&[Entry<Batch>]) -> Bytes + Send>;

impl<S: State> Comparable for Machine<S> {
    fn applied(&self) -> Slot {
        self.applied
    }

    fn digest(&self) -> u64 {
        self.digest()
    }

    fn version(&self) -> u32 {
        self.state.version()
    }

    fn content(&self) -> Option<Box<dyn FnOnce() -> Option<u64> + Send>> {
        self.state.content()
    }

    fn copy_for_backup(&self) -> EncodeBackup {
        let mut machine = self.clone();
        Box::new(move |entries| {
            for entry in entries {
                machine.apply(machine.applied, entry, drop);
            }
            machine.into_backup_snapshot()
        })
    }
}

/// A callback that observes the state after each slot. It cannot affect the service, so all callbacks compare equal.
#[derive(Clone)]
pub struct AfterSlot {
    pub(crate) callback: Arc<Callback>,
    /// The observers that are also notified of each operation.
    pub(crate) witnesses: Vec<Arc<dyn Witness>>,
}

type Callback = dyn Fn(&dyn Comparable) + Send + Sync + RefUnwindSafe;

impl AfterSlot {
    /// Wraps a callback for [`Service::after_slot`](crate::Service::after_slot).
    pub fn new(callback: impl Fn(&dyn Comparable) + Send + Sync + RefUnwindSafe + 'static) -> Self {
        Self { callback: Arc::new(callback), witnesses: Vec::new() }
    }

    /// Adds a [`Witness`], which also observes the individual operations within each slot.
    #[must_use]
    pub fn with(mut self, witness: Arc<dyn Witness>) -> Self {
        self.witnesses.push(witness);
        self
    }
}

impl fmt::Debug for AfterSlot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AfterSlot")
    }
}

// A service is comparable and hashable, so its fields must be too. These implementations ignore the callback.
impl PartialEq for AfterSlot {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for AfterSlot {}

impl PartialOrd for AfterSlot {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for AfterSlot {
    fn cmp(&self, _: &Self) -> Ordering {
        Ordering::Equal
    }
}

impl Hash for AfterSlot {
    fn hash<H: Hasher>(&self, _: &mut H) {
        let Self { callback: _, witnesses: _ } = self;
    }
}
