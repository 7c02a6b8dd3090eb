//! What a program needs to compare the states of its nodes.
//!
//! States are comparable only after the same slots, but one step of a node can apply many slots. So the service shows
//! its state to the program after each slot. The program has a clock, and decides when a digest is worth its cost.

use alloc::{boxed::Box, sync::Arc, vec::Vec};
use core::{
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
    panic::RefUnwindSafe,
};

use paxos_messages::Slot;

use crate::{Machine, State, Witness};

/// A [`Machine`] with any state.
pub trait Comparable {
    /// See [`Machine::applied`].
    fn applied(&self) -> Slot;
    /// See [`Machine::digest`].
    fn digest(&self) -> u64;
    /// See [`State::version`].
    fn version(&self) -> u32;
    /// See [`State::content`].
    fn content(&self) -> Option<Box<dyn FnOnce() -> Option<u64> + Send>>;
}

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
}

/// A function that sees the state after each slot. It has no effect on the service, so all such functions are equal.
#[derive(Clone)]
pub struct AfterSlot {
    pub(crate) see: Arc<See>,
    pub(crate) witnesses: Vec<Arc<dyn Witness>>,
}

type See = dyn Fn(&dyn Comparable) + Send + Sync + RefUnwindSafe;

impl AfterSlot {
    /// Wraps a function for [`Service::after_slot`](crate::Service::after_slot).
    pub fn new(see: impl Fn(&dyn Comparable) + Send + Sync + RefUnwindSafe + 'static) -> Self {
        Self { see: Arc::new(see), witnesses: Vec::new() }
    }

    /// Adds a witness, which also sees what happens inside each slot.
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
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
