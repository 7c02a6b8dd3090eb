//! Shows how costs scale when an input becomes ten times as large. Fails if any cost grows much faster than the amount
//! of work.
//!
//! ```text
//! cargo bench -p benches --bench growth
//! ```
//!
//! Runs alternate between the small and the large input, and each result is the median over all rounds.

use std::{fs, path::Path, process::ExitCode, time::Instant};

use benches::{
    program::Program,
    report::{load_average, quantile, verdict},
};
use serde_json::Value;

fn main() -> ExitCode {
    let target_tmpdir = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let work_dir = tempfile::tempdir_in(target_tmpdir).expect("cannot create a temporary directory");
    let program = Program::new(&target_tmpdir.join(".."), work_dir.path());

    let seconds_per_write = |options: String| {
        let json = program.load("", &format!("--puts --seconds 2 {options}"));
        let result: Value = serde_json::from_str(&json).expect("`kv load` should print JSON");
        1.0 / result["operations_per_second"].as_f64().expect("the result should include the throughput")
    };
    let seconds_to_run = |arguments: &str| {
        let start = Instant::now();
        program.run(arguments);
        start.elapsed().as_secs_f64()
    };

    // Record a short and a long client history for the linearizability checker.
    for duration_seconds in [1, 10] {
        let load_options =
            format!("--clients 8 --keys 10 --seconds {duration_seconds} --history history-{duration_seconds}");
        program.load("", &load_options);
    }

    println!("Each row shows how much the time and the amount of work grow when n becomes ten times as large.");
    println!("The target is met if the time grows less than {TOLERANCE} times as much as the work.\n");
    println!("{:36} {:>7} {:>10} {:>10} {:>7} {:>7}", "", "n", "µs at n", "µs at 10n", "time ×", "work ×");

    // Each row gives its name, the small input size `n`, and the factor by which the work grows at ten times `n`.
    let mut all_targets_met =
        check_growth("a write, n keys", 2_000, 1, |n| seconds_per_write(format!("--clients 1000 --keys {n}")));
    all_targets_met &=
        check_growth("a write of n bytes", 1_000, 10, |n| seconds_per_write(format!("--clients 64 --value-size {n}")));
    all_targets_met &=
        check_growth("a write, n clients", 100, 1, |n| seconds_per_write(format!("--clients {n} --connections {n}")));

    // Writes on the same connection share system calls.
    all_targets_met &= check_growth("a write, 1000 clients, n connections", 100, 10, |n| {
        seconds_per_write(format!("--clients 1000 --connections {n}"))
    });

    all_targets_met &= check_growth("checking one call, history of n s", 1, 1, |n| {
        let history_file = work_dir.path().join(format!("history-{n}"));
        let history = fs::read_to_string(history_file).expect("cannot read the history");
        seconds_to_run(&format!("kv judge history-{n}")) / history.lines().count() as f64
    });

    for ScriptTemplate { protocol, preamble, nth_command } in SCRIPT_TEMPLATES {
        all_targets_met &= check_growth(&format!("a script of n commands, {protocol}"), 1_000, 10, |n| {
            let commands: String =
                (0..n).map(|index| format!("request n1 {} v{index}\nstabilize\n", nth_command(index))).collect();
            let script = format!("protocol {protocol}\nnodes 3\n{preamble}{commands}");
            fs::write(work_dir.path().join("script"), script).expect("cannot write the script");

            seconds_to_run("run script --no-diagram")
        });
    }

    println!("load average: {}", load_average());
    if all_targets_met { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Measures inputs of size `n` and ten times `n` with `measure_seconds`, and prints a row with both times. Returns
/// whether the time grows roughly in proportion to the amount of work, which grows by the factor `work_growth`.
fn check_growth(name: &str, n: usize, work_growth: u32, measure_seconds: impl Fn(usize) -> f64) -> bool {
    let rounds: Vec<_> = (0..ROUNDS).map(|_| [n, 10 * n].map(&measure_seconds)).collect();
    let median = |statistic: fn(&[f64; 2]) -> f64| quantile(rounds.iter().map(statistic).collect(), 0.5);
    let small_micros = median(|[small_time, _]| small_time * 1e6);
    let large_micros = median(|[_, large_time]| large_time * 1e6);
    let time_growth = median(|[small_time, large_time]| large_time / small_time);

    let is_met = time_growth < TOLERANCE * f64::from(work_growth);
    println!(
        "{name:36} {n:7} {small_micros:10.1} {large_micros:10.1} {time_growth:7.1} {work_growth:7} {}",
        verdict(is_met)
    );
    is_met
}

/// Describes how to generate a simulator script of any length for one protocol.
struct ScriptTemplate {
    protocol: &'static str,
    preamble: &'static str,
    /// Returns the command with the given index, without its value.
    nth_command: fn(usize) -> String,
}

const SCRIPT_TEMPLATES: [ScriptTemplate; 4] = [
    ScriptTemplate { protocol: "multi", preamble: ELECTION_PREAMBLE, nth_command: |_| "propose".into() },
    ScriptTemplate { protocol: "raft", preamble: ELECTION_PREAMBLE, nth_command: |_| "propose".into() },
    ScriptTemplate { protocol: "cas", preamble: "", nth_command: |_| "x put".into() },
    ScriptTemplate { protocol: "epaxos", preamble: "", nth_command: nth_append },
];

/// Returns the Egalitarian Paxos command with this index. An append returns its key's whole text, so each key gets
/// only ten appends. A key is a single character, so the keys come from the large block of Chinese characters.
fn nth_append(index: usize) -> String {
    let key = ('一'..).nth(index / 10).expect("there are enough characters for the keys");
    format!("{key} append")
}

const ELECTION_PREAMBLE: &str = "request n1 campaign\nstabilize\n";
/// The factor by which the time may outgrow the work. It allows for larger inputs fitting less well in the caches. A
/// quadratic cost would exceed the work by a factor of 10.
const TOLERANCE: f64 = 2.5;
/// How many times each input is measured.
const ROUNDS: usize = 3;
