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
    let scratch = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let folder = tempfile::tempdir_in(scratch).expect("cannot create a temporary directory");
    let program = Program::new(&scratch.join(".."), folder.path());
    let write = |options: String| {
        let result: Value = serde_json::from_str(&program.load("", &format!("--puts --seconds 2 {options}")))
            .expect("`kv load` should print JSON");
        1.0 / result["operations_per_second"].as_f64().expect("the result should include the throughput")
    };
    let seconds = |arguments: &str| {
        let start = Instant::now();
        program.run(arguments);
        start.elapsed().as_secs_f64()
    };
    for length in [1, 10] {
        program.load("", &format!("--clients 8 --keys 10 --seconds {length} --history history-{length}"));
    }

    println!("Each row shows how much the time and the amount of work grow when n becomes ten times as large.");
    println!("The target is met if the time grows less than {TOLERANCE} times as much as the work.\n");
    println!("{:36} {:>7} {:>10} {:>10} {:>7} {:>7}", "", "n", "µs at n", "µs at 10n", "time ×", "work ×");
    let mut is_met = row("a write, n keys", 2_000, 1, |n| write(format!("--clients 1000 --keys {n}")));
    is_met &= row("a write of n bytes", 1_000, 10, |n| write(format!("--clients 64 --value-size {n}")));
    is_met &= row("a write, n clients", 100, 1, |n| write(format!("--clients {n} --connections {n}")));
    // Writes on the same connection share system calls.
    is_met &=
        row("a write, 1000 clients, n connections", 100, 10, |n| write(format!("--clients 1000 --connections {n}")));
    is_met &= row("checking one call, history of n s", 1, 1, |n| {
        let history = fs::read_to_string(folder.path().join(format!("history-{n}"))).expect("cannot read the history");
        seconds(&format!("kv judge history-{n}")) / history.lines().count() as f64
    });
    for (protocol, first, command) in SCRIPTS {
        is_met &= row(&format!("a script of n commands, {protocol}"), 1_000, 10, |n| {
            let commands: String =
                (0..n).map(|nth| format!("request n1 {} v{nth}\nstabilize\n", command(nth))).collect();
            let script = format!("protocol {protocol}\nnodes 3\n{first}{commands}");
            fs::write(folder.path().join("script"), script).expect("cannot write the script");
            seconds("run script --no-diagram")
        });
    }
    println!("load average: {}", load_average());
    if is_met { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Prints the time in seconds for inputs of size `n` and ten times `n`. The amount of work grows by the factor `work`.
/// Returns whether the time grows roughly in proportion.
fn row(name: &str, n: usize, work: u32, seconds: impl Fn(usize) -> f64) -> bool {
    let rounds: Vec<_> = (0..ROUNDS).map(|_| [n, 10 * n].map(&seconds)).collect();
    let median = |of: fn(&[f64; 2]) -> f64| quantile(rounds.iter().map(of).collect(), 0.5);
    let (small, large, factor) = (median(|it| it[0] * 1e6), median(|it| it[1] * 1e6), median(|it| it[1] / it[0]));
    let is_met = factor < TOLERANCE * f64::from(work);
    println!("{name:36} {n:7} {small:10.1} {large:10.1} {factor:7.1} {work:7} {}", verdict(is_met));
    is_met
}

/// A protocol, the opening lines of its script, and a function that returns its nth command without the value.
type Script = (&'static str, &'static str, fn(usize) -> String);

const SCRIPTS: [Script; 4] = [
    ("multi", ELECTION, |_| "propose".into()),
    ("raft", ELECTION, |_| "propose".into()),
    ("cas", "", |_| "x put".into()),
    // An append returns the whole text, so each text gets only ten appends. Its key is a single character.
    ("epaxos", "", |nth| {
        format!("{} append", ('一'..).nth(nth / 10).expect("there are enough characters for the keys"))
    }),
];
const ELECTION: &str = "request n1 campaign\nstabilize\n";
/// Allows for larger inputs fitting less well in the caches. A quadratic cost would exceed the work by a factor of 10.
const TOLERANCE: f64 = 2.5;
const ROUNDS: usize = 3;
