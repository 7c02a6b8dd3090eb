//! The adapter as a node of a `World`.

use std::hash::{Hash, Hasher};

use paxos_messages::{
    Bytes, Fact, Memory, Observed, Phase, Slot,
    multi::{Output, Request, Timer},
};
use paxos_process::{EffectsOf, EventOf, Process};

use crate::{Adapter, Command};

/// A world starts its first processes where nothing is observed. So these do nothing, and a run begins with a restart.
#[derive(Debug)]
pub(super) struct Simulated {
    pub(super) adapter: Adapter,
    pub(super) is_first: bool,
}

/// A world that is not cloned copies a process only to restart it from its disk. So the student's node need not be
/// `Clone`.
impl Clone for Simulated {
    fn clone(&self) -> Self {
        Self { adapter: self.adapter.stopped(), is_first: false }
    }
}

/// Only a search compares worlds.
impl Hash for Simulated {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Process for Simulated {
    type Message = Bytes;
    type Record = Bytes;
    type Timer = Timer;
    type Request = Request<Command>;
    type Output = Output<Command>;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        if !self.is_first {
            self.adapter.step(event, out);
        }
    }

    fn replay(&mut self, record: Bytes) {
        self.adapter.replay(record);
    }

    fn checkpoint(&self) -> Vec<Bytes> {
        self.adapter.checkpoint()
    }
}

/// The messages of a student mean nothing to the invariants of the world.
impl Observed for Simulated {
    type Decree = u8;

    fn said(&self, _: &Bytes) -> Option<Fact<u8>> {
        None
    }

    fn told(&self, _: &Self::Output) -> Option<Fact<u8>> {
        None
    }

    fn wanted(_: &Self::Request) -> Option<u8> {
        None
    }

    fn memory(&self) -> Memory<u8> {
        Memory { promised: None, promises: Vec::new(), from: Slot(0), votes: Vec::new() }
    }

    fn phase(_: &Bytes) -> Phase {
        Phase::Propose
    }
}
