//! Estimates how much memory a run needs, and keeps the runs within what the machine has.
//!
//! With large values, the store takes up memory: every node holds each key's value in its state and in its snapshots,
//! and so does its simulated disk. This part is limited by the number of keys. Two other parts grow with the length of
//! the run: the records of the operations, which the checks and the statistics need, and the values in a simulated log.

use std::{fs, sync::LazyLock};

use paxos_catalogue::Protocol;

use crate::{Arrivals, Cell, Setting, clients::MAX_USES_PER_KEY, window::format_time};

impl Setting {
    /// Returns this setting with few enough keys for the store to fit in [`STORE_BUDGET`], or `None` if it already
    /// fits.
    pub(crate) fn with_keys_that_fit(&self, protocol: Protocol) -> Option<Self> {
        // The estimate isn't an upper bound, so allow for a run with twice as many operations.
        let used_keys = self.total_keys().min(2.0 * self.estimated_operations(protocol));
        if used_keys * self.bytes_per_key() <= STORE_BUDGET {
            return None;
        }

        let mut smaller = self.clone();
        smaller.workload.keys = self.max_keys();
        Some(smaller)
    }

    /// Returns the largest value of `workload.keys` for which the store fits in [`STORE_BUDGET`].
    pub(crate) fn max_keys(&self) -> u64 {
        let keys = (STORE_BUDGET / self.bytes_per_key()) as u64;
        let clients = self.workload.clients as u64;
        if self.workload.private {
            (keys - keys % clients).max(1)
        } else if self.workload.local {
            (keys / self.clients.len() as u64).max(1)
        } else {
            keys.max(1)
        }
    }

    /// Rejects a run of `protocol` that needs more memory than the machine has if it has this many `operations`.
    pub(crate) fn check_memory(&self, protocol: Protocol, operations: f64) -> Result<(), String> {
        let need = self.memory_need(protocol, operations);
        if need.total() <= *AVAILABLE_BYTES {
            return Ok(());
        }

        let advice = match self.workload.arrivals {
            _ if need.log > need.store.max(need.records).max(need.requests) => "lower value or length".to_owned(),
            _ if need.store > need.records.max(need.requests) => "lower workload.keys, value or length".to_owned(),
            _ if need.requests > need.records => "lower clients, rate or value".to_owned(),
            Arrivals::Counted(_) => "lower the number of operations in workload.arrivals".to_owned(),
            arrivals => {
                let setting = if self.warm_up > self.length { "warm_up" } else { "length" };
                let or_rate = if arrivals == Arrivals::Closed { "" } else { ", or lower the rate" };
                format!("shorten {setting}, which is {}{or_rate}", format_time(self.warm_up.max(self.length)))
            }
        };
        Err(format!(
            "one run would need about {:.1} GB of memory, but only {:.1} GB is available: {advice}",
            need.total() / 1e9,
            *AVAILABLE_BYTES / 1e9
        ))
    }

    /// Like [`check_memory`](Self::check_memory), but for a longer run that the user hasn't asked for.
    pub(crate) fn check_memory_of_repetition(&self, protocol: Protocol, operations: f64) -> Result<(), String> {
        let need = self.memory_need(protocol, operations);
        if need.exceeds_run_budget() {
            return Err(format!("it would need about {:.1} GB of memory", need.total() / 1e9));
        }
        self.check_memory(protocol, operations)
    }

    /// Rejects an open loop that doesn't fit in memory although it is no longer than its operations require.
    pub(crate) fn check_memory_at_floor(&self, protocol: Protocol) -> Result<(), String> {
        let need = self.memory_need(protocol, self.estimated_operations(protocol));
        if !self.is_open_loop() || self.length != self.first_length(Some(protocol)) || need.total() <= *AVAILABLE_BYTES
        {
            return Ok(());
        }

        Err(format!(
            "operations this slow need a measurement of {}, which would take about {:.1} GB of memory, but only {:.1} \
             GB is available: lower rate or value",
            format_time(self.length),
            need.total() / 1e9,
            *AVAILABLE_BYTES / 1e9
        ))
    }

    /// Rejects a run with a derived length whose values wouldn't fit in [`RUN_BUDGET`]. Other runs with large values
    /// are shortened, but one with a failure has to last until the cluster has recovered.
    pub(crate) fn check_memory_with_failure(&self, protocol: Protocol) -> Result<(), String> {
        let need = self.expected_need(protocol);
        if self.last_failure().is_some() && need.log > RUN_BUDGET - STORE_BUDGET && need.exceeds_run_budget() {
            return Err(format!(
                "a run that covers the faults would need about {:.1} GB of memory, but a derived length may use only \
                 {:.1} GB\nhelp: lower value, rate or clients, or set length yourself to allow more memory",
                need.total() / 1e9,
                RUN_BUDGET / 1e9
            ));
        }
        Ok(())
    }

    fn expected_need(&self, protocol: Protocol) -> Need {
        // While one of three nodes is down, the leader sends half as many copies, so it can be twice as fast.
        let is_faster = self.last_failure().is_some() && self.workload.payload > MAX_KEPT_VALUE_BYTES;
        let speed_up = if is_faster && !self.is_counted() { 2.0 } else { 1.0 };
        self.memory_need(protocol, speed_up * self.estimated_operations(protocol))
    }

    fn memory_need(&self, protocol: Protocol, operations: f64) -> Need {
        let payload = self.workload.payload as f64;
        let write_share = 1.0 - self.workload.reads / 100.0;
        let writes = operations * write_share;
        let renamed_keys = writes / MAX_USES_PER_KEY as f64;

        let record_bytes = if protocol == Protocol::Epaxos { EPAXOS_RECORD_BYTES } else { RECORD_BYTES };
        let queued_operations = match self.workload.arrivals {
            Arrivals::Poisson(rate) | Arrivals::Constant(rate) => rate * (self.warm_up + self.length) as f64 / 1e9,
            Arrivals::Closed | Arrivals::Counted(_) => 0.0,
        };

        // An overloaded cluster goes on to serve its backlog after the measurement.
        let drain_factor = 1.0 + self.drain_timeout() as f64 / (self.warm_up + self.length) as f64;
        let logged_operations =
            if self.is_open_loop() { queued_operations.min(drain_factor * operations) } else { operations };
        // Small values are part of the records.
        let has_large_log = protocol.has_log() && self.workload.payload > MAX_KEPT_VALUE_BYTES;

        Need {
            log: if has_large_log { logged_operations * write_share * payload } else { 0.0 },
            store: writes.min(self.total_keys() + renamed_keys) * self.bytes_per_key(),
            requests: COPIES_PER_REQUEST * self.workload.clients as f64 * payload,
            records: operations * (record_bytes + payload.min(MAX_KEPT_VALUE_BYTES as f64))
                + queued_operations * QUEUED_OPERATION_BYTES,
        }
    }

    /// Returns how many different keys the clients pick from.
    pub(crate) fn total_keys(&self) -> f64 {
        let workload = &self.workload;
        let key_ranges = if workload.private {
            workload.clients
        } else if workload.local {
            self.clients.len()
        } else {
            1
        };
        workload.keys_per_client() as f64 * key_ranges as f64
    }

    fn bytes_per_key(&self) -> f64 {
        COPIES_PER_NODE * self.nodes.len() as f64 * self.workload.payload.max(1) as f64
    }
}

/// Returns how many runs of `cells` may be in progress at once, as far as memory is concerned.
pub(crate) fn max_parallel_runs<'a>(cells: impl Iterator<Item = &'a Cell>) -> usize {
    let runs_that_fit = |Cell { contender, setting, .. }: &Cell| {
        let need = setting.expected_need(contender.protocol);
        // Leave room for an estimate that is too low.
        (STORE_BUDGET / (need.store + need.requests + LOG_BYTES_PER_VALUE_BYTE * setting.workload.payload as f64))
            .min(RUN_BUDGET / (need.store + need.requests + need.log))
            .min(*AVAILABLE_BYTES / (4.0 * need.total())) as usize
    };
    cells.map(runs_that_fit).min().unwrap_or(1).max(1)
}

/// The memory that one run needs, in bytes.
struct Need {
    /// The values in the log. A simulated cluster's memory grows by about one copy of each value that is written.
    log: f64,
    /// The nodes' copies of the stored values.
    store: f64,
    /// The values of the writes in progress.
    requests: f64,
    /// The records of all operations.
    records: f64,
}

impl Need {
    fn total(&self) -> f64 {
        self.log + self.store + self.requests + self.records
    }

    fn exceeds_run_budget(&self) -> bool {
        // The store can exceed its own budget only if the user has chosen the keys.
        self.log + self.store.min(STORE_BUDGET) + self.requests + self.records > RUN_BUDGET
    }
}

/// The memory that the runs may use, as of its first use. Where the system doesn't say, this assumes 8 GB.
static AVAILABLE_BYTES: LazyLock<f64> = LazyLock::new(|| {
    let number_after = |file: &str, label: &str| -> Option<f64> {
        let text = fs::read_to_string(file).ok()?;
        text.split_once(label)?.1.split_whitespace().next()?.parse().ok()
    };

    // An absent limit isn't a number. A container's limit is read directly too, because `cgroup_limit` needs further
    // files that a sandbox may not provide. The last limit is that of `ulimit -v`.
    let limits = [
        number_after("/proc/meminfo", "MemAvailable:").map(|kibibytes| 1_024.0 * kibibytes),
        number_after("/sys/fs/cgroup/memory.max", ""),
        number_after("/sys/fs/cgroup/memory/memory.limit_in_bytes", ""),
        #[cfg(target_os = "linux")]
        cgroup_limit(),
        number_after("/proc/self/limits", "Max address space"),
    ];
    limits.into_iter().flatten().reduce(f64::min).unwrap_or(8e9)
});

/// Returns the lowest memory limit of this process's cgroup and its ancestors, which is where Slurm and systemd put it.
#[cfg(target_os = "linux")]
fn cgroup_limit() -> Option<f64> {
    use sysinfo::{ProcessRefreshKind, ProcessesToUpdate, System};

    let id = sysinfo::get_current_pid().ok()?;
    let mut system = System::new().ok()?;
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[id]), false, ProcessRefreshKind::nothing());
    // `free_memory` would be too low, because it counts the page cache as used.
    Some(system.process(id)?.cgroup_limits()?.total_memory as f64)
}

/// Above this size, the simulator checks the votes using a hash of each batch, so that it needn't keep the values.
pub(crate) const MAX_KEPT_VALUE_BYTES: usize = 1_024;

/// The memory for stored values that a command may use, over all its parallel runs, unless the user sets the keys.
const STORE_BUDGET: f64 = 1e9;
/// The memory that a run may use if the benchmark has lengthened it, or has derived its length from its faults.
const RUN_BUDGET: f64 = 1.5e9;

// These are rounded from the peak resident memory of runs with three and five nodes.
const COPIES_PER_NODE: f64 = 5.0;
const COPIES_PER_REQUEST: f64 = 3.0;
/// Allows for the log since the last snapshot and for the queued commands, which matter only with large values.
const LOG_BYTES_PER_VALUE_BYTE: f64 = 1_000.0;
const RECORD_BYTES: f64 = 1_500.0;
/// The simulator also keeps each command's dependencies and result.
const EPAXOS_RECORD_BYTES: f64 = 8_000.0;
/// An operation that is waiting for a client is only a time, of which the results hold a few copies.
const QUEUED_OPERATION_BYTES: f64 = 32.0;
