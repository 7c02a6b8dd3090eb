//! A layer for reads that never return an old value.
//!
//! A leader cannot answer from its own state at once: another leader may have replaced it and chosen further commands.
//! So it proposes a no-op for each read, in a free slot. If a quorum still votes in its ballot, no other leader had
//! chosen anything there when the read began, and no node had delivered this slot or a later one.
//!
//! `paxos-multi` asks a quorum with a heartbeat instead, which needs no slot and no disk.

use alloc::{collections::BTreeMap, vec::Vec};
use core::mem;

use paxos_messages::{
    Slot,
    multi::{Entry, Output, Refusal, Request, Timer},
};
use paxos_process::{Event, EventOf, Process};

use crate::{Effects, Log, Message, Record, Replica};

/// A small log that also answers [`Request::Read`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Reads<L> {
    log: L,
    /// The slot of each no-op, and the number of its read.
    waiting: BTreeMap<Slot, u64>,
}

impl<L: Log> Reads<L> {
    /// Adds reads to a new node.
    #[must_use]
    pub const fn new(log: L) -> Self {
        Self { log, waiting: BTreeMap::new() }
    }

    /// The log below this layer.
    #[must_use]
    pub const fn log(&self) -> &L {
        &self.log
    }

    /// Each read needs a new no-op, because votes from before the read say nothing about the present.
    fn on_read(&mut self, read: u64, out: &mut Effects<L::Command>) {
        match self.log.append(Entry::Noop, out) {
            Ok(slot) => _ = self.waiting.insert(slot, read),
            Err(why) => out.emit(Output::Unreadable { read, why }),
        }
    }

    /// It is not enough that the no-op is chosen. The state must contain all slots before it.
    fn answer(&mut self, out: &mut Effects<L::Command>) {
        let Replica { delivered, .. } = self.log.replica();
        while let Some(first) = self.waiting.first_entry().filter(|first| first.key() < delivered) {
            out.emit(Output::Readable(first.remove()));
        }
    }

    /// A former leader may still learn these slots, but another leader may have filled them before the reads began.
    fn give_up(&mut self, out: &mut Effects<L::Command>) {
        for read in mem::take(&mut self.waiting).into_values() {
            out.emit(Output::Unreadable { read, why: Refusal::NotLeader(None) });
        }
    }
}

impl<L: Log> Process for Reads<L> {
    type Message = Message<L::Command>;
    type Record = Record<L::Command>;
    type Timer = Timer;
    type Request = Request<L::Command>;
    type Output = Output<L::Command>;

    fn step(&mut self, event: EventOf<Self>, out: &mut Effects<L::Command>) {
        match event {
            Event::Request(Request::Read(read)) => self.on_read(read, out),
            event => self.log.step(event, out),
        }
        if self.log.replica().leads().is_some() { self.answer(out) } else { self.give_up(out) }
    }

    fn replay(&mut self, record: Self::Record) {
        self.log.replay(record);
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.log.checkpoint()
    }
}
