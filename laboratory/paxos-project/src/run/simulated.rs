//! Implements the traits that a `World`, the simulated cluster from `paxos-sim`, requires of its nodes.

use std::hash::{Hash, Hasher};

use paxos_messages::{
    Bytes, Fact, Memory, Observed, Phase, Slot,
    multi::{Output, Request, Timer},
};
use paxos_process::{EffectsOf, EventOf, Process};

use crate::{Adapter, Command};

/// A student's node, wrapped so that a world can run it.
#[derive(Debug)]
pub(super) struct SimulatedNode {
    pub(super) adapter: Adapter,
    /// Whether the node ignores all events. A world starts its initial nodes before anything can observe them, so these
    /// are placeholders, and a run begins by restarting them.
    pub(super) is_placeholder: bool,
}

/// As long as the world itself isn't cloned, it clones a process only to restart it from disk. A stopped copy is enough
/// for that, so the student's node doesn't have to implement `Clone`.
impl Clone for SimulatedNode {
    fn clone(&self) -> Self {
        Self { adapter: self.adapter.stopped_copy(), is_placeholder: false }
    }
}

/// The hash is needed only to compare worlds, which a timed run never does.
impl Hash for SimulatedNode {
    fn hash<H: Hasher>(&self, _: &mut H) {
        let Self { adapter: _, is_placeholder: _ } = self;
    }
}

impl Process for SimulatedNode {
    type Message = Bytes;
    type Record = Bytes;
    type Timer = Timer;
    type Request = Request<Command>;
    type Output = Output<Command>;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        if !self.is_placeholder {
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

/// Reports no messages, outputs, requests or state to the world's safety checks, because the grader can't interpret a
/// student's types. `ledger.rs` checks safety instead.
impl Observed for SimulatedNode {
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
