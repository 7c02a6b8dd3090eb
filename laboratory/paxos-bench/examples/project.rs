//! Benchmarks a node written for lab 13, the course's final project, against Multi-Paxos and Raft.
//!
//! As an example, this file uses the reference solution. `cargo paxos lab compare` builds it with a student's answer
//! instead, by removing the `#[path]` attribute.

#![forbid(unsafe_code)]
#![allow(unreachable_pub, reason = "students write `pub`")]

// An answer doesn't have to use these crates. The imports keep cargo from reporting them as unused.
use paxos_small as _;
use serde as _;

#[path = "../../paxos-project/labs/13-project/solution.rs"]
mod project;

use std::{ops::RangeInclusive, process::ExitCode, time::Duration};

use paxos_bench::{
    Contender, OwnLog, Timing, compare_with,
    kv::Batch,
    messages::{
        Bytes,
        multi::{Entry, Output, Request, Timer},
    },
    process::{EffectsOf, Event, EventOf, NodeId, Process},
    quorums::Quorums,
};
use paxos_codec::{decode_long, encode_long};
use paxos_project::{Adapter, Design};

static PROJECT: Contender = Contender::own::<BatchingNode>("project", "Your node");

fn main() -> ExitCode {
    compare_with(&[&PROJECT], "cargo paxos lab compare")
}

/// Adapts the lab's node to the benchmark's store by encoding each of the store's batches as one command.
struct BatchingNode(Adapter);

impl OwnLog for BatchingNode {
    fn new(id: NodeId, quorums: Quorums, _: Timing) -> Self {
        Self(Adapter::new(Design::of::<project::Replica>(), id, quorums.members()))
    }

    /// Returns the range from which the timer's duration is picked.
    fn length(timer: Timer) -> Option<RangeInclusive<Duration>> {
        Adapter::length(timer)
    }
}

impl Process for BatchingNode {
    type Message = Bytes;
    type Record = Bytes;
    type Timer = Timer;
    type Request = Request<Batch>;
    type Output = Output<Batch>;

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        let event = match event {
            Event::Start => Event::Start,
            Event::Timeout(timer) => Event::Timeout(timer),
            Event::Receive { from, message } => Event::Receive { from, message },
            Event::Request(Request::Propose(batch)) => {
                Event::Request(Request::Propose(Adapter::command(encode_long(&batch).expect("a batch has bytes"))))
            }
            Event::Request(Request::Campaign) => Event::Request(Request::Campaign),
            Event::Request(_) => return,
        };

        // The node's messages, records and timers go straight into `out`. Only its outputs need translating.
        for output in out.nested(|out| self.0.step(event, out)) {
            match output {
                Output::Chosen { slot, value: Entry::Command(command) } => {
                    let batch = decode_long(Adapter::bytes(&command)).expect("the node delivers a proposed command");
                    out.emit(Output::Chosen { slot, value: Entry::Command(batch) });
                }
                Output::Leads { ballot } => out.emit(Output::Leads { ballot }),
                Output::Follows { leader } => out.emit(Output::Follows { leader }),
                _ => {} // the adapter has no other outputs
            }
        }
    }

    fn replay(&mut self, record: Bytes) {
        self.0.replay(record);
    }

    fn checkpoint(&self) -> Vec<Bytes> {
        self.0.checkpoint()
    }
}
