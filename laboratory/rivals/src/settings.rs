//! The settings of a benchmark run, and the measurements that it produces.

use std::time::Duration;

use crate::counters::WorkCounts;

/// A workload as (number of nodes, bytes per command, commands in flight). The `--cell` option selects one.
pub type Workload = (usize, usize, usize);

/// The workload of a run, and how its commands are packed into log entries. The application does the packing, so every
/// library receives the same entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunSettings {
    /// The cluster size, command size and concurrency. A command must have at least 16 bytes.
    pub workload: Workload,
    /// The number of commands to measure, which must be a multiple of the number in flight.
    pub measured_commands: usize,
    /// Whether the application batches all waiting commands into one log entry.
    pub batched: bool,
    /// The maximum number of *groups* (commands that are proposed together) that can be pending at once. At this limit,
    /// new commands wait and then form the next group. The in-memory benchmark always has one group pending.
    pub pipeline_depth: usize,
    /// Whether the application checks every byte of a command, rather than only its number, its length and its last
    /// byte.
    pub check_every_byte: bool,
}

impl RunSettings {
    /// Creates settings with an unlimited pipeline depth and without the check of every byte.
    pub const fn new(workload: Workload, measured_commands: usize, batched: bool) -> Self {
        Self { workload, measured_commands, batched, pipeline_depth: usize::MAX, check_every_byte: false }
    }

    pub(crate) const fn node_count(self) -> usize {
        let (node_count, _, _) = self.workload;
        node_count
    }

    pub(crate) const fn command_bytes(self) -> usize {
        let (_, command_bytes, _) = self.workload;
        command_bytes
    }

    /// Returns the number of commands that are outstanding at any one time.
    pub(crate) const fn in_flight(self) -> usize {
        let (_, _, in_flight) = self.workload;
        in_flight
    }

    /// Returns the number of unmeasured commands at the start of a run: an eighth of the measured ones, rounded up to a
    /// multiple of the number in flight.
    pub(crate) const fn warm_up_commands(self) -> usize {
        let in_flight = self.in_flight();
        (self.measured_commands / in_flight).div_ceil(8) * in_flight
    }

    /// Returns the number of commands in a run, including the warm-up.
    pub(crate) const fn total_commands(self) -> u64 {
        (self.warm_up_commands() + self.measured_commands) as u64
    }
}

/// Returns the values of [`RunSettings::batched`] to measure for a workload. With only one command in flight, there is
/// nothing to batch.
pub const fn batching_modes((.., in_flight): Workload) -> &'static [bool] {
    if in_flight == 1 { &[false] } else { &[false, true] }
}

/// The measurements from one run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Outcome {
    /// Whether every node applied all commands in the same order. If not, the other fields are meaningless.
    pub verified: bool,
    /// The number of measured commands.
    pub commands: u64,
    /// The time that the measured commands took.
    pub elapsed: Duration,
    /// The sorted latencies of the commands in nanoseconds, from when a client issues one until the leader applies it.
    /// Empty in the in-memory benchmark, which doesn't time individual commands.
    pub latencies: Vec<u32>,
    /// The work done for the measured commands, summed over all nodes.
    pub counts: WorkCounts,
}
