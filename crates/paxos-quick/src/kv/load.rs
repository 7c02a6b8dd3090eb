//! `paxos kv load`: runs many clients at the same time, and measures their latency.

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
    load::{EVERY_KIND, Load, Mix, Plan, Seen, Work},
    output::{on_stderr, save_history, say},
    progress::{stop_on_interrupt, styled_bar},
};

/// Generate read and write load from many concurrent clients and measure the latency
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
    #[arg(long, default_value_t = 5, value_parser = seconds(1..=86_400))]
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
    /// Write the client history to this file, in the paxos-history/1 format. Keys are then prefixed with `run-` and a
    /// random number so that they start without values, and the history can be checked regardless of earlier writes
    #[arg(long, value_name = "FILE")]
    history: Option<PathBuf>,
    #[command(flatten)]
    target: Target,
}

impl LoadCommand {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let plan = Plan {
            config: self.target.unbound_config()?,
            clients: self.clients,
            connections: self.connections(),
            work: Work::generated(self.mix()),
            history: self.history.is_some(),
            begins: (Instant::now(), 0),
        };
        let stop = stop_on_interrupt()?;
        // Create the file before the load, so that the user sees an error now and not at the end.
        if let Some(Err(error)) = self.history.as_deref().map(|file| save_history(&[], file)) {
            return Err(self.target.failed(format_args!("{error:#}"), false).into());
        }
        let bar = styled_bar("{bar:30} {pos}/{len} s, {msg}", self.seconds, self.target.json());
        let load = Load::start(plan)?;
        let end = Instant::now() + Duration::from_secs(self.seconds);
        // After the end of the load, the clients still wait for their last answers. In a cluster that does not work,
        // this can take long. So Ctrl-C ends this wait too.
        while !load.is_over() {
            let left = end.saturating_duration_since(Instant::now());
            if stop.load(Ordering::Relaxed) {
                load.cancel();
            } else if left.is_zero() {
                load.stop();
            }
            bar.set_position(load.now() / 1_000_000_000);
            bar.set_message(counted(load.done(), "operation"));
            thread::sleep(if left.is_zero() { SOON } else { TICK.min(left) });
        }
        let seen = load.join()?;
        bar.finish_and_clear();
        self.print(&seen);
        if let Some(file) = &self.history {
            save_history(&seen.history, file)?;
        }
        if 0 < seen.failed + seen.unknown && !stop.load(Ordering::Relaxed) {
            self.target.trouble().into_iter().for_each(on_stderr);
        }
        Ok(ExitCode::from(u8::from(seen.failed + seen.unknown > 0)))
    }

    fn mix(&self) -> Mix {
        let Self { keys, reads, puts, .. } = *self;
        let kinds = if puts { &[Kind::Put] } else { EVERY_KIND };
        // The check of a history assumes that its keys had no values at first. So a run with a history uses new keys.
        let own = || format!("run-{:016x}-", RandomState::new().hash_one(process::id()));
        let prefix = self.history.as_ref().map_or_else(String::new, |_| own());
        Mix { prefix, keys, value_size: self.value_size as usize, writes: 100 - reads, kinds, retire: None }
    }

    fn connections(&self) -> u64 {
        self.connections.unwrap_or(self.clients.div_ceil(SHARED))
    }

    fn print(&self, seen: &Seen) {
        let [median, p99, p999, longest] = [50.0, 99.0, 99.9, 100.0]
            .map(|percent| (!seen.latency.is_empty()).then(|| seen.percentile(percent).as_secs_f64() * 1e3));
        if self.target.json() {
            return say(json!({
                "clients": self.clients, "connections": self.connections(), "value_size": self.value_size, "keys": self.keys, "reads_percent": self.reads, "puts": self.puts,
                "seconds": seen.took.as_secs_f64(), "answered": seen.answered, "writes": seen.acknowledged, "not_done": seen.failed,
                "unknown": seen.unknown, "operations_per_second": seen.rate(), "p50_ms": median, "p99_ms": p99,
                "p99.9_ms": p999, "max_ms": longest, "trouble": seen.trouble, "optimised": IS_OPTIMISED,
            }));
        }
        if seen.answered == 0 {
            let (seconds, Seen { failed, unknown, .. }) = (seen.took.as_secs_f64(), seen);
            say(format_args!(
                "No operation completed in {seconds:.1} s. Failed operations: {failed} not executed, {unknown} with \
                 unknown outcome"
            ));
            return seen.trouble.iter().for_each(|trouble| say(format_args!("last error: {trouble}")));
        }
        say(format_args!(
            "{} completed in {:.1} s ({:.0} per second), including {}; {} not executed, {} with unknown outcome",
            counted(seen.answered, "operation"),
            seen.took.as_secs_f64(),
            seen.rate(),
            counted(seen.acknowledged, "write"),
            seen.failed,
            seen.unknown
        ));
        let [median, p99, p999, longest] =
            [median, p99, p999, longest].map(|time| time.map_or("-".into(), |time| format!("{time:.2}")));
        say(format_args!("latency of all operations in ms: p50 {median}, p99 {p99}, p99.9 {p999}, max {longest}"));
        if let Some(trouble) = &seen.trouble {
            say(format_args!("last error: {trouble}"));
        }
        if !IS_OPTIMISED {
            say(
                "This program was built without optimisation, so do not quote these results. To measure, run\n  cargo \
                 build --release -p paxos-cli\nand use target/release/paxos for both the cluster and the load.",
            );
        }
    }
}

/// The number of clients that share a connection, unless the user sets another one.
const SHARED: u64 = 256;

/// The pause between two checks of the clients.
const TICK: Duration = Duration::from_millis(100);
/// The pause between two checks after the end of the load, when the clients only wait for their last answers.
const SOON: Duration = Duration::from_millis(5);
