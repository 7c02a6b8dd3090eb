//! A layer for reads that never return a stale value.
//!
//! A leader can't serve a read straight from its own state, because another leader may have replaced it and got more
//! commands chosen. It therefore proposes a no-op in a free slot for each read. If a quorum still votes in its ballot,
//! then no other leader had chosen anything in that slot when the read began, and so no node had delivered that slot or
//! a later one.
//!
//! `paxos-multi` checks with a quorum by sending a heartbeat instead, which avoids both the slot and the disk write.

use alloc::{collections::BTreeMap, vec::Vec};
use core::mem;

use paxos_messages::{
    Slot,
    multi::{Entry, Output, Refusal, Request, Timer},
};
use paxos_process::{Event, EventOf, Process};

use crate::{Effects, Log, Message, Record};

/// A log that also serves [`Request::Read`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Reads<L> {
    log: L,
    /// The number that identifies each pending read, keyed by the slot of its no-op.
    pending_reads: BTreeMap<Slot, u64>,
}

impl<L: Log> Reads<L> {
    /// Adds support for reads to a newly created node.
    #[must_use]
    pub const fn new(log: L) -> Self {
        Self { log, pending_reads: BTreeMap::new() }
    }

    /// The log below this layer.
    #[must_use]
    pub const fn log(&self) -> &L {
        &self.log
    }

    /// Starts a read by proposing a no-op. Each read needs a fresh one, because votes cast before the read don't show
    /// that this node still leads.
    fn on_read(&mut self, read_id: u64, out: &mut Effects<L::Command>) {
        match self.log.append(Entry::Noop, out) {
            Ok(slot) => _ = self.pending_reads.insert(slot, read_id),
            Err(reason) => out.emit(Output::Unreadable { read: read_id, why: reason }),
        }
    }

    /// Completes the reads whose no-ops have been delivered. Being chosen isn't enough, because the state must reflect
    /// all earlier slots.
    fn complete_reads(&mut self, out: &mut Effects<L::Command>) {
        let first_undelivered = self.log.replica().delivered;
        while let Some(oldest) = self.pending_reads.first_entry().filter(|entry| *entry.key() < first_undelivered) {
            out.emit(Output::Readable(oldest.remove()));
        }
    }

    /// Fails the pending reads. A former leader may still learn their slots, but that proves nothing: another leader
    /// may have filled those slots before the reads began.
    fn fail_reads(&mut self, out: &mut Effects<L::Command>) {
        for read_id in mem::take(&mut self.pending_reads).into_values() {
            out.emit(Output::Unreadable { read: read_id, why: Refusal::NotLeader(None) });
        }
    }
}

impl<L: Log> Process for Reads<L> {
    type Message = Message<L::Command>;
    type Record = Record<L::Command>;
    type Timer = Timer;
    type Request = Request<L::Command>;
    type Output = Output<L::Command>;

    /// Starts a read or passes the event to the log, and then completes or fails the pending reads.
    fn step(&mut self, event: EventOf<Self>, out: &mut Effects<L::Command>) {
        match event {
            Event::Request(Request::Read(read_id)) => self.on_read(read_id, out),
            event => self.log.step(event, out),
        }

        if self.log.replica().leads().is_some() { self.complete_reads(out) } else { self.fail_reads(out) }
    }

    fn replay(&mut self, record: Self::Record) {
        self.log.replay(record);
    }

    fn checkpoint(&self) -> Vec<Self::Record> {
        self.log.checkpoint()
    }
}
