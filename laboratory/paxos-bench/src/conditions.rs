//! The conditions of a measurement: the program, the machine, and the load that other programs cause.

use std::{
    fs, hint::black_box, io::Write as _, path::Path, process::Command, sync::mpsc::channel, thread, time::Instant,
};

use serde::Serialize;

/// The speed of a machine at one moment. Two values, from before and after the runs, show whether it has changed.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Pulse {
    /// The load average of the last minute. `None` if the system does not report it.
    pub load: Option<f64>,
    /// The time for a million steps of arithmetic, in microseconds.
    pub arithmetic: f64,
    /// The time to wake another thread and to be woken by it, in microseconds.
    pub wake: f64,
    /// The time to write 4 KiB to the disk and sync them, in microseconds. `None` if this was not possible.
    pub sync: Option<f64>,
}

impl Pulse {
    /// Measures the speed. This takes a fraction of a second, and needs a temporary file in `place`.
    pub fn take(place: &Path) -> Self {
        let load = fs::read_to_string("/proc/loadavg").ok();
        let load = load.and_then(|text| text.split(' ').next()?.parse().ok());
        Self { load, arithmetic: median_of(ROUNDS, arithmetic), wake: wake(), sync: sync(place) }
    }

    /// The largest factor by which one of the times has changed until `later`. 1 means no change.
    pub fn drift(&self, later: &Self) -> f64 {
        let both = |one: f64, other: f64| (one / other).max(other / one);
        let sync = self.sync.zip(later.sync).map_or(1.0, |(one, other)| both(one, other));
        [both(self.arithmetic, later.arithmetic), both(self.wake, later.wake), sync].into_iter().fold(1.0, f64::max)
    }
}

/// The median time of `work`, in microseconds.
fn median_of(rounds: usize, mut work: impl FnMut()) -> f64 {
    let time = |_| {
        let start = Instant::now();
        work();
        start.elapsed().as_secs_f64() * 1e6
    };
    let mut times: Vec<_> = (0..rounds).map(time).collect();
    times.sort_by(f64::total_cmp);
    times[times.len() / 2]
}

fn arithmetic() {
    // Each step needs the result of the one before, and the last result is used. So the compiler must keep all steps.
    black_box((0..1_000_000_u64).fold(black_box(1), |sum, step| (sum ^ step).wrapping_mul(31)));
}

fn wake() -> f64 {
    let ((ask, asked), (answer, answered)) = (channel::<()>(), channel::<()>());
    thread::spawn(move || asked.iter().try_for_each(|()| answer.send(())));
    let answers = "the other thread answers until this one drops its sender";
    median_of(200 * ROUNDS, || ask.send(()).ok().and_then(|()| answered.recv().ok()).expect(answers))
}

fn sync(place: &Path) -> Option<f64> {
    let (mut file, mut failed) = (tempfile::tempfile_in(place).ok()?, false);
    let time = median_of(4 * ROUNDS, || failed |= file.write_all(&[0; 4_096]).and_then(|()| file.sync_data()).is_err());
    (!failed).then_some(time)
}

const ROUNDS: usize = 5;

/// The [facts](facts_of) for a program with an own protocol. Its commit is that of the current directory.
pub fn facts() -> Vec<(String, String)> {
    facts_of(output_of("git", &["describe", "--always", "--dirty"]))
}

/// Names and values that describe this machine, and the program that was built from `commit`. Unknown values are
/// `unknown`.
pub fn facts_of(commit: Option<String>) -> Vec<(String, String)> {
    let processor = fs::read_to_string("/proc/cpuinfo").ok().and_then(|text| {
        text.lines().find_map(|line| Some(line.strip_prefix("model name")?.split_once(": ")?.1.to_owned()))
    });
    let facts = [
        ("program", Some(format!("paxos {}", env!("CARGO_PKG_VERSION")))),
        ("commit", commit),
        ("compiler", Some(env!("COMPILER").to_owned())),
        ("processor", processor),
        ("processors", thread::available_parallelism().ok().map(|count| count.to_string())),
        ("system", output_of("uname", &["-sr"])),
    ];
    let known = |(name, fact): (&str, Option<String>)| (name.to_owned(), fact.unwrap_or_else(|| "unknown".into()));
    facts.into_iter().map(known).collect()
}

fn output_of(program: &str, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program).args(arguments).output().ok().filter(|output| output.status.success());
    output.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drift_is_the_largest_change_of_a_time() {
        let pulse = Pulse::take(&std::env::temp_dir());
        assert!(0.0 < pulse.arithmetic && 0.0 < pulse.wake, "{pulse:?}");
        assert_eq!(pulse.drift(&pulse), 1.0);
        assert_eq!(pulse.drift(&Pulse { wake: pulse.wake / 3.0, ..pulse }), 3.0);
    }
}
