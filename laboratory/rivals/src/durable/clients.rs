//! The clients, which run on the leader. Each client has one command at a time, and sends the next one when this
//! command is applied.

use std::{collections::VecDeque, sync::Arc, time::Instant};

use bytes::Bytes;

use crate::{
    Counts, Load, Outcome,
    command::{command, entries},
    counters::Counters,
};

/// All clients of a run.
pub(super) struct Clients {
    load: Load,
    in_flight: usize,
    /// One time for each command that is issued, but not applied: the time at which its client issued it. The times are
    /// in the order of the command numbers.
    issued: VecDeque<Instant>,
    /// All commands below this number are applied.
    applied: u64,
    /// All commands below this number are proposed.
    offered: u64,
    /// Whether later commands must wait until all nodes have applied the first command of each client. Without this
    /// pause, a node that joins the election late could miss many entries. Some libraries send all missing entries in
    /// one message, which could be too long for a frame.
    held: bool,
    /// For each group in progress, the number of the first command after it.
    groups: VecDeque<u64>,
    /// The time at which the measurement began, and the number of the first measured command. `None` during the
    /// warm-up.
    began: Option<(Instant, u64)>,
    /// The work of the nodes before the measurement.
    before: Counts,
    counters: Arc<Counters>,
    outcome: Outcome,
}

impl Clients {
    pub(super) fn new(load: Load, counters: Arc<Counters>) -> Self {
        let (.., in_flight) = load.cell;
        let outcome = Outcome { latencies: Vec::with_capacity(load.commands + in_flight), ..Outcome::default() };
        Self {
            load,
            in_flight,
            issued: VecDeque::with_capacity(in_flight),
            applied: 0,
            offered: 0,
            held: true,
            groups: VecDeque::new(),
            began: None,
            before: Counts::default(),
            counters,
            outcome,
        }
    }

    /// Lets every client issue its first command.
    pub(super) fn begin(&mut self) {
        let now = Instant::now();
        self.issued.extend((0..self.in_flight).map(|_| now));
    }

    /// Returns the entries that the leader must propose now. The list is empty if `may_offer` is false.
    pub(super) fn entries(&mut self) -> Vec<Bytes> {
        if !self.may_offer() {
            return Vec::new();
        }
        let numbers = self.offered..self.issued_below();
        self.offered = numbers.end;
        self.groups.push_back(numbers.end);
        entries(&mut numbers.map(|number| command(number, self.load.cell.1)).collect::<Vec<_>>(), self.load.together)
    }

    /// Whether a command waits, and may be proposed now.
    pub(super) fn may_offer(&self) -> bool {
        self.offered < self.issued_below() && self.groups.len() < self.load.pipeline && !(self.held && self.offered > 0)
    }

    /// Records that all nodes have applied all commands below `everywhere`.
    pub(super) fn everywhere(&mut self, everywhere: u64) {
        self.held &= everywhere < self.in_flight as u64;
    }

    /// Whether the run waits until all nodes have applied all proposed commands. It does so after the first command of
    /// each client, and after the last commands.
    pub(super) fn wait_for_all(&self) -> bool {
        self.held || self.is_done()
    }

    /// Records that the leader has applied all commands below `applied`. The clients of these commands issue their next
    /// ones.
    pub(super) fn applied(&mut self, applied: u64) {
        if applied == self.applied {
            return;
        }
        let now = Instant::now();
        while self.applied < applied {
            let issued = self.issued.pop_front().expect("a command is issued before it is applied");
            self.applied += 1;
            if self.began.is_some() {
                self.outcome.latencies.push(u32::try_from((now - issued).as_nanos()).unwrap_or(u32::MAX));
            }
            if self.issued_below() < self.load.total() {
                self.issued.push_back(now);
            }
        }
        while self.groups.front().is_some_and(|end| *end <= applied) {
            self.groups.pop_front();
        }
        match self.began {
            None if self.load.warm_up() as u64 <= applied => {
                self.began = Some((now, applied));
                self.before = self.counters.since(Counts::default());
            }
            Some((began, first)) if self.is_done() => {
                self.outcome.commands = applied - first;
                self.outcome.elapsed = now - began;
                self.outcome.counts = self.counters.since(self.before);
            }
            _ => {}
        }
    }

    /// Whether the leader has applied all commands.
    pub(super) fn is_done(&self) -> bool {
        self.load.total() <= self.applied
    }

    /// Returns the measured values. The caller must still check whether the run is valid.
    pub(super) fn outcome(mut self) -> Outcome {
        self.outcome.latencies.sort_unstable();
        self.outcome
    }

    fn issued_below(&self) -> u64 {
        self.applied + self.issued.len() as u64
    }
}
