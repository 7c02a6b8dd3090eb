//! Records the conditions of a measurement: the program's version, the machine, and the load from other programs.

use std::{
    fs, hint::black_box, io::Write as _, path::Path, process::Command, sync::mpsc::channel, thread, time::Instant,
};

use paxos_server::args::called;
use serde::{Deserialize, Serialize};

/// The facts about the measuring program and its machine that a scenario's section needs. They are stored with the
/// results, because a later command may draw the section somewhere else.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Origin {
    /// The program's version.
    version: String,
    /// How the user started the program, such as `cargo paxos`.
    pub(crate) called: String,
    /// The number of CPU cores that the program could use.
    pub(crate) cores: usize,
}

impl Origin {
    pub(crate) fn current() -> Self {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        Self { version: env!("CARGO_PKG_VERSION").to_owned(), called: called().to_owned(), cores }
    }

    /// The best guess for results from version 0.13.0 and earlier, which didn't store these facts.
    pub(crate) fn unrecorded() -> Self {
        Self { version: String::new(), ..Self::current() }
    }

    pub(crate) fn is_this_version(&self) -> bool {
        self.version == env!("CARGO_PKG_VERSION")
    }
}

/// A sample of the machine's speed. Comparing samples from before and after the runs shows whether the speed changed.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Pulse {
    /// The one-minute load average, or `None` if the system doesn't report it.
    pub load: Option<f64>,
    /// The time for a million arithmetic steps, in microseconds.
    pub arithmetic: f64,
    /// The time to wake another thread and be woken by it in return, in microseconds.
    pub wake: f64,
    /// The time to write and sync 4 KiB, in microseconds, or `None` if that failed.
    pub sync: Option<f64>,
}

impl Pulse {
    /// Measures the machine's speed. This takes a fraction of a second and creates a temporary file in `directory`.
    pub fn take(directory: &Path) -> Self {
        let loadavg = fs::read_to_string("/proc/loadavg").ok();
        let load = loadavg.and_then(|text| text.split(' ').next()?.parse().ok());
        Self {
            load,
            arithmetic: median_micros(ROUNDS, run_arithmetic),
            wake: measure_wake(),
            sync: measure_sync(directory),
        }
    }

    /// Returns the largest factor by which any of the times differs in `later`. A factor of 1 means no change.
    pub fn drift(&self, later: &Self) -> f64 {
        let ratio = |first: f64, second: f64| (first / second).max(second / first);
        let sync_ratio = self.sync.zip(later.sync).map_or(1.0, |(first, second)| ratio(first, second));
        ratio(self.arithmetic, later.arithmetic).max(ratio(self.wake, later.wake)).max(sync_ratio).max(1.0)
    }
}

/// Runs `work` repeatedly and returns its median duration in microseconds.
fn median_micros(rounds: usize, mut work: impl FnMut()) -> f64 {
    let mut times = Vec::with_capacity(rounds);
    for _ in 0..rounds {
        let start = Instant::now();
        work();
        times.push(start.elapsed().as_secs_f64() * 1e6);
    }

    times.sort_by(f64::total_cmp);
    times[times.len() / 2]
}

fn run_arithmetic() {
    // Each step depends on the previous one and the final result is used, so the compiler can't optimise any step away.
    black_box((0..1_000_000_u64).fold(black_box(1), |sum, step| (sum ^ step).wrapping_mul(31)));
}

/// Measures a round trip to another thread, in microseconds.
fn measure_wake() -> f64 {
    let (ping_sender, ping_receiver) = channel::<()>();
    let (pong_sender, pong_receiver) = channel::<()>();
    thread::spawn(move || ping_receiver.iter().try_for_each(|()| pong_sender.send(())));

    median_micros(200 * ROUNDS, || {
        let pong = ping_sender.send(()).ok().and_then(|()| pong_receiver.recv().ok());
        pong.expect("the other thread answers until this one drops its sender");
    })
}

/// Measures writing and syncing 4 KiB in `directory`, in microseconds.
fn measure_sync(directory: &Path) -> Option<f64> {
    let mut file = tempfile::tempfile_in(directory).ok()?;
    let mut failed = false;
    let write_and_sync = || failed |= file.write_all(&[0; 4_096]).and_then(|()| file.sync_data()).is_err();
    let time = median_micros(4 * ROUNDS, write_and_sync);
    (!failed).then_some(time)
}

/// The base number of repetitions for each measurement. The wake and sync measurements use a multiple of it.
const ROUNDS: usize = 5;

/// Returns the [facts](facts_of) for a program that benchmarks its own protocol, using the Git commit of the current
/// directory.
pub fn facts() -> Vec<(String, String)> {
    facts_of(command_output("git", &["describe", "--always", "--dirty"]))
}

/// Returns name-value pairs that describe this machine and the program, which was built from `commit`. A value that
/// can't be determined is reported as `unknown`.
pub fn facts_of(commit: Option<String>) -> Vec<(String, String)> {
    let parse_model_name = |line: &str| {
        let (_, model) = line.strip_prefix("model name")?.split_once(": ")?;
        Some(model.to_owned())
    };
    let processor = fs::read_to_string("/proc/cpuinfo").ok().and_then(|text| text.lines().find_map(parse_model_name));

    let facts = [
        ("program", Some(format!("paxos {}", env!("CARGO_PKG_VERSION")))),
        ("commit", commit),
        ("compiler", Some(env!("COMPILER").to_owned())),
        ("processor", processor),
        ("processors", thread::available_parallelism().ok().map(|count| count.to_string())),
        ("system", command_output("uname", &["-sr"])),
    ];

    let or_unknown = |(name, fact): (&str, Option<String>)| (name.to_owned(), fact.unwrap_or_else(|| "unknown".into()));
    facts.into_iter().map(or_unknown).collect()
}

/// Runs a command and returns its trimmed output, or `None` if it fails.
fn command_output(program: &str, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program).args(arguments).output().ok().filter(|output| output.status.success());
    output.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drift_is_the_largest_ratio_between_two_samples() {
        let pulse = Pulse::take(&std::env::temp_dir());
        assert!(pulse.arithmetic > 0.0 && pulse.wake > 0.0, "{pulse:?}");
        assert_eq!(pulse.drift(&pulse), 1.0);
        assert_eq!(pulse.drift(&Pulse { wake: pulse.wake / 3.0, ..pulse }), 3.0);
    }
}
