//! The clients of the durable benchmark, which run on the leader's thread and measure the latency and throughput.
//!
//! Each client has one command outstanding, and issues the next one as soon as the leader has applied it. Commands are
//! numbered in the order in which they are issued. All waiting commands are proposed together, as a *group*.

use std::{collections::VecDeque, sync::Arc, time::Instant};

use bytes::Bytes;

use crate::{
    Outcome, RunSettings, WorkCounts,
    command::{make_command, pack_entries},
    counters::WorkCounters,
};

/// The state of all the clients in a run.
pub(super) struct Clients {
    settings: RunSettings,
    client_count: usize,
    /// The issue time of each command that hasn't been applied yet, in the order of their numbers.
    issue_times: VecDeque<Instant>,
    /// The leader has applied all commands below this number.
    applied_below: u64,
    /// All commands below this number have been proposed.
    proposed_below: u64,
    /// Whether the run is still waiting for all nodes to apply each client's first command. Without this pause, a node
    /// that joins the election late could miss many entries. Some libraries would then send them all in one message,
    /// which could be too long for a frame.
    awaiting_first_group: bool,
    /// For each group that has been proposed but not fully applied, the number of the first command after it.
    pending_group_ends: VecDeque<u64>,
    /// When the measurement started, and the number of the first measured command. `None` during the warm-up.
    measurement_start: Option<(Instant, u64)>,
    /// The work counters at the start of the measurement.
    baseline_counts: WorkCounts,
    counters: Arc<WorkCounters>,
    outcome: Outcome,
}

impl Clients {
    pub(super) fn new(settings: RunSettings, counters: Arc<WorkCounters>) -> Self {
        let client_count = settings.in_flight();
        let outcome =
            Outcome { latencies: Vec::with_capacity(settings.measured_commands + client_count), ..Outcome::default() };
        Self {
            settings,
            client_count,
            issue_times: VecDeque::with_capacity(client_count),
            applied_below: 0,
            proposed_below: 0,
            awaiting_first_group: true,
            pending_group_ends: VecDeque::new(),
            measurement_start: None,
            baseline_counts: WorkCounts::default(),
            counters,
            outcome,
        }
    }

    /// Issues every client's first command.
    pub(super) fn start(&mut self) {
        let now = Instant::now();
        self.issue_times.extend((0..self.client_count).map(|_| now));
    }

    /// Takes the waiting commands as the next group and returns its log entries. Returns an empty list unless
    /// [`Self::can_propose`] is true.
    pub(super) fn take_entries(&mut self) -> Vec<Bytes> {
        if !self.can_propose() {
            return Vec::new();
        }

        let numbers = self.proposed_below..self.issued_below();
        self.proposed_below = numbers.end;
        self.pending_group_ends.push_back(numbers.end);

        let command_bytes = self.settings.command_bytes();
        let mut commands: Vec<_> = numbers.map(|number| make_command(number, command_bytes)).collect();
        pack_entries(&mut commands, self.settings.batched)
    }

    /// Whether a new group can be proposed now.
    pub(super) fn can_propose(&self) -> bool {
        let has_waiting_command = self.proposed_below < self.issued_below();
        let has_pipeline_capacity = self.pending_group_ends.len() < self.settings.pipeline_depth;
        let is_paused = self.awaiting_first_group && self.proposed_below > 0;
        has_waiting_command && has_pipeline_capacity && !is_paused
    }

    /// Records that every node has applied all commands below `applied_below`.
    pub(super) fn on_applied_everywhere(&mut self, applied_below: u64) {
        self.awaiting_first_group &= applied_below < self.client_count as u64;
    }

    /// Whether the run is waiting for every node to apply the proposed commands, as it does after the first group and
    /// after the last.
    pub(super) fn is_waiting_for_followers(&self) -> bool {
        self.awaiting_first_group || self.is_done()
    }

    /// Records that the leader has applied all commands below `applied_below`. The clients of those commands issue
    /// their next ones.
    pub(super) fn on_applied_by_leader(&mut self, applied_below: u64) {
        if applied_below == self.applied_below {
            return;
        }

        let now = Instant::now();
        while self.applied_below < applied_below {
            let issued_at = self.issue_times.pop_front().expect("a command is issued before it is applied");
            self.applied_below += 1;
            if self.measurement_start.is_some() {
                self.outcome.latencies.push(u32::try_from((now - issued_at).as_nanos()).unwrap_or(u32::MAX));
            }
            if self.issued_below() < self.settings.total_commands() {
                self.issue_times.push_back(now);
            }
        }

        while self.pending_group_ends.front().is_some_and(|group_end| *group_end <= applied_below) {
            self.pending_group_ends.pop_front();
        }

        // Start the measurement after the warm-up, and end it after the last command.
        match self.measurement_start {
            None if applied_below >= self.settings.warm_up_commands() as u64 => {
                self.measurement_start = Some((now, applied_below));
                self.baseline_counts = self.counters.since(WorkCounts::default());
            }
            Some((started_at, first_measured)) if self.is_done() => {
                self.outcome.commands = applied_below - first_measured;
                self.outcome.elapsed = now - started_at;
                self.outcome.counts = self.counters.since(self.baseline_counts);
            }
            _ => {}
        }
    }

    /// Whether the leader has applied all commands.
    pub(super) fn is_done(&self) -> bool {
        self.applied_below >= self.settings.total_commands()
    }

    /// Returns the measurements. The caller still has to check that the run was valid.
    pub(super) fn into_outcome(mut self) -> Outcome {
        self.outcome.latencies.sort_unstable();
        self.outcome
    }

    /// Returns the number of the next command to be issued.
    fn issued_below(&self) -> u64 {
        self.applied_below + self.issue_times.len() as u64
    }
}
