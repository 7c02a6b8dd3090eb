//! `paxos kv load`, which runs many concurrent clients against a store and measures their throughput and latency.
//!
//! This file handles the flags, the progress bar and the report. The clients themselves are in [`crate::load`].

use std::{
    hash::{BuildHasher, RandomState},
    path::PathBuf,
    process::{self, ExitCode},
    sync::atomic::Ordering,
    thread,
    time::{Duration, Instant},
};

use paxos_judge::Kind;
use paxos_server::{IS_OPTIMISED, args::seconds};
use serde_json::json;

use super::Target;
use crate::{
    checks::counted,
    flags::SECONDS_PER_DAY,
    load::{ALL_WRITE_KINDS, Load, LoadResults, Mix, Plan, Workload},
    output::{invalid, on_stderr, save_history, say},
    overwriting::check_not_input,
    progress::{stop_on_interrupt, styled_bar},
};

/// Generate read and write load from many concurrent clients and measure the latency
///
/// The load never touches your keys. Its own keys start with `paxos-load/`, and stay in the store for the next load.
#[derive(clap::Args)]
#[command(after_help = include_str!("load.txt"))]
pub(super) struct LoadCommand {
    /// Number of clients. Each client runs one operation at a time
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u64).range(1..=4096))]
    clients: u64,
    /// Number of connections to each node. The clients are spread over the connections, and those that share a
    /// connection also share a session [default: one per 256 clients]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=4096))]
    connections: Option<u64>,
    /// How long to generate load, in seconds
    #[arg(long, default_value_t = 5, value_parser = seconds(1..=SECONDS_PER_DAY))]
    seconds: u64,
    /// Size of each value, in bytes
    #[arg(long, default_value_t = 256, value_parser = clap::value_parser!(u32).range(1..=262_144))]
    value_size: u32,
    /// Number of keys
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..))]
    keys: u64,
    /// Make every write a put of --value-size bytes, with no appends, deletes or swaps
    #[arg(long)]
    puts: bool,
    /// Percentage of operations that are reads
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u64).range(..=100))]
    reads: u64,
    /// Write the client history to this file, in the paxos-history/1 format. The load then uses new keys, so that the
    /// history can be checked regardless of earlier writes
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
    #[command(flatten)]
    target: Target,
}

impl LoadCommand {
    /// Runs the load and prints the results. The exit code is 1 if any operation failed or has an unknown outcome.
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        self.check_history_file().map_err(invalid)?;

        let key_prefix = self.key_prefix();
        let plan = Plan {
            config: self.target.unbound_config()?,
            clients: self.clients,
            connections: self.connection_count(),
            workload: Workload::generated(self.operation_mix(key_prefix.clone())),
            record_history: self.history.is_some(),
            history_start: (Instant::now(), 0), // a new history, with no earlier clients
        };
        let interrupted = stop_on_interrupt()?;

        // Create the history file now, so that an unwritable path is reported before the run instead of after it.
        if let Some(file) = &self.history
            && let Err(error) = save_history(&[], file)
        {
            return Err(self.target.failed(format_args!("{error:#}"), false).into());
        }

        let progress_bar = styled_bar("{bar:30} {pos}/{len} s, {msg}", self.seconds, self.target.json());
        let load = Load::start(plan).map_err(|error| self.target.failed(error, /* is_outcome_unknown */ false))?;
        let end_time = Instant::now() + Duration::from_secs(self.seconds);

        // When the time is up, the clients still wait for their outstanding responses. That can take a long time if the
        // cluster is unavailable, so Ctrl-C also cancels this wait.
        while !load.is_finished() {
            let remaining = end_time.saturating_duration_since(Instant::now());
            if interrupted.load(Ordering::Relaxed) {
                load.cancel();
            } else if remaining.is_zero() {
                load.stop();
            }
            progress_bar.set_position(load.now() / NANOS_PER_SECOND);
            progress_bar.set_message(counted(load.finished_operations(), "operation"));
            thread::sleep(if remaining.is_zero() { DRAIN_POLL_INTERVAL } else { POLL_INTERVAL.min(remaining) });
        }

        let results = load.join()?;
        progress_bar.finish_and_clear();
        self.print_results(&results, &key_prefix);
        if let Some(file) = &self.history {
            save_history(&results.history, file)?;
        }

        // If operations failed without the user interrupting them, describe the state of the nodes.
        let has_failures = results.failed + results.unknown > 0;
        if has_failures && !interrupted.load(Ordering::Relaxed) {
            for advice in self.target.trouble() {
                on_stderr(advice);
            }
        }
        Ok(ExitCode::from(u8::from(has_failures)))
    }

    /// Checks that the history won't replace the cluster's files, which the command reads although they aren't on its
    /// command line.
    fn check_history_file(&self) -> Result<(), String> {
        let Some(history) = &self.history else { return Ok(()) };
        self.target.cluster_files().iter().try_for_each(|input| check_not_input("history", history, input))
    }

    /// Returns the prefix that keeps the load's keys apart from the user's.
    ///
    /// Loads share their keys, so that repeating one doesn't fill the store, and reads find what an earlier load wrote.
    /// A history needs fresh keys, because the linearizability checker assumes that keys start without values.
    fn key_prefix(&self) -> String {
        if self.history.is_some() {
            format!("{KEY_PREFIX}{:016x}-", RandomState::new().hash_one(process::id()))
        } else {
            KEY_PREFIX.to_owned()
        }
    }

    /// Builds the workload's mix of operations from the flags.
    fn operation_mix(&self, key_prefix: String) -> Mix {
        let Self { keys, reads, puts, .. } = *self;
        let write_kinds = if puts { &[Kind::Put] } else { ALL_WRITE_KINDS };

        Mix {
            key_prefix,
            keys,
            value_size: self.value_size as usize,
            write_percent: 100 - reads,
            write_kinds,
            retire_after: None,
        }
    }

    fn connection_count(&self) -> u64 {
        self.connections.unwrap_or(self.clients.div_ceil(DEFAULT_CLIENTS_PER_CONNECTION))
    }

    /// Prints the throughput, the latency percentiles and the failure counts, as JSON or as text.
    fn print_results(&self, results: &LoadResults, key_prefix: &str) {
        // Latencies in milliseconds, or `None` if none were recorded.
        let latency_ms =
            |percent| (!results.latency.is_empty()).then(|| results.percentile(percent).as_secs_f64() * 1e3);
        let [median, p99, p999, max] = [50.0, 99.0, 99.9, 100.0].map(latency_ms);

        if self.target.json() {
            return say(json!({
                "clients": self.clients, "connections": self.connection_count(), "value_size": self.value_size,
                "keys": self.keys, "key_prefix": key_prefix, "reads_percent": self.reads, "puts": self.puts,
                "seconds": results.elapsed.as_secs_f64(), "answered": results.completed,
                "writes": results.acknowledged_writes, "not_done": results.failed, "unknown": results.unknown,
                "operations_per_second": results.throughput(),
                "p50_ms": median, "p99_ms": p99, "p99.9_ms": p999, "max_ms": max,
                "trouble": results.last_error, "optimised": IS_OPTIMISED,
            }));
        }

        if results.completed == 0 {
            let seconds = results.elapsed.as_secs_f64();
            let LoadResults { failed, unknown, .. } = results;
            say(format_args!(
                "No operation completed in {seconds:.1} s. Failed operations: {failed} not executed, {unknown} with \
                 unknown outcome"
            ));
            if let Some(last_error) = &results.last_error {
                say(format_args!("last error: {last_error}"));
            }
            return;
        }

        say(format_args!(
            "{} completed in {:.1} s ({:.0} per second), including {}; {} not executed, {} with unknown outcome",
            counted(results.completed, "operation"),
            results.elapsed.as_secs_f64(),
            results.throughput(),
            counted(results.acknowledged_writes, "write"),
            results.failed,
            results.unknown
        ));
        let [median, p99, p999, max] =
            [median, p99, p999, max].map(|latency| latency.map_or("-".into(), |ms| format!("{ms:.2}")));
        say(format_args!("latency of all operations in ms: p50 {median}, p99 {p99}, p99.9 {p999}, max {max}"));
        say(format_args!("the keys of this load start with {key_prefix}"));

        if let Some(last_error) = &results.last_error {
            say(format_args!("last error: {last_error}"));
        }
        if !IS_OPTIMISED {
            say(
                "This program was built without optimisation, so do not quote these results. To measure, run\n  cargo \
                 build --release -p paxos-cli\nand use target/release/paxos for both the cluster and the load.",
            );
        }
    }
}

const KEY_PREFIX: &str = "paxos-load/";

const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// How many clients share a connection if the user doesn't pass `--connections`.
const DEFAULT_CLIENTS_PER_CONNECTION: u64 = 256;

/// How often to update the progress bar and check whether the load should stop.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How often to poll once the time is up and the clients are only waiting for their outstanding responses.
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(5);
