//! Tests the table that ends `cargo bench`, using benchmarks that report made-up times.
//!
//! Criterion reads its options from the command line, so this program has no test harness. It starts itself again for
//! each run, with `MULTI_MICROSECONDS` set to the time that the `multi` row should report.

#[path = "../decision/results.rs"]
mod results;
#[path = "../decision/sampling.rs"]
mod sampling;
#[path = "../decision/table.rs"]
mod table;

use std::{cell::Cell, env, path::Path, process::Command, rc::Rc, thread, time::Duration};

use criterion::Criterion;

fn main() {
    if let Ok(microseconds) = env::var("MULTI_MICROSECONDS") {
        return report_made_up_times(microseconds.parse().expect("a number"));
    }
    if !is_selected() {
        return;
    }

    let results_dir = tempfile::tempdir().expect("a temporary directory");
    full_run_shows_times_ratios_and_plot(results_dir.path());
    filtered_run_omits_earlier_results(results_dir.path());
    run_without_results_prints_no_table(results_dir.path());
    control_row_shows_the_noise(results_dir.path());
    a_machine_that_slows_down_does_not_change_the_ratios();
    waiting_does_not_count_as_cpu_time();
    a_coarse_cpu_clock_is_not_used();
    table_is_last_output_of_cargo_bench();
}

/// Whether the options of `cargo test` ask for this test to run.
fn is_selected() -> bool {
    let (options, filters): (Vec<_>, Vec<_>) = env::args().skip(1).partition(|argument| argument.starts_with('-'));
    let is_excluded = options.iter().any(|option| option == "--list" || option == "--ignored");
    !is_excluded && (filters.is_empty() || filters.iter().any(|filter| "table".contains(filter)))
}

fn full_run_shows_times_ratios_and_plot(results_dir: &Path) {
    let output = run_benchmarks(results_dir, 2, &["--save-baseline", "first"]);
    let expected = [
        "nodes variant single write",
        "3 multi 2.00 µs 1.00×",
        "3 slow: x/y 6.00 µs 3.00×",
        "3 flexible-only 2.00 µs 1.00×",
        "5 multi 4.00 µs 1.00×",
        "5 slow: x/y 12.00 µs 3.00×",
        "5 flexible-only 4.00 µs 1.00×",
    ];
    assert_eq!(table_rows(&output), expected, "{output}");

    let last_line = output.lines().last().expect("some output");
    let plot = last_line.strip_prefix("Comparison plot (single write, 3 nodes): ").expect("the path of the plot");
    assert!(Path::new(plot).is_file() && !output.contains("earlier runs"), "{output}");
}

fn filtered_run_omits_earlier_results(results_dir: &Path) {
    let output = run_benchmarks(results_dir, 3, &["5 nodes/slow"]);
    assert_eq!(table_rows(&output), ["nodes variant single write", "5 slow: x/y 18.00 µs n/a"], "{output}");
    assert!(output.contains("earlier runs") && output.contains("(single write, 5 nodes)"), "{output}");

    let output = run_benchmarks(results_dir, 4, &["3 nodes/multi", "--noplot"]);
    assert_eq!(table_rows(&output), ["nodes variant single write", "3 multi 4.00 µs 1.00×"], "{output}");
    assert!(!output.contains("violin.svg"), "{output}");
}

fn run_without_results_prints_no_table(results_dir: &Path) {
    let load_saved_samples = ["--load-baseline", "first", "--baseline", "first", "--noplot"];
    let options_without_results =
        [&["--list"][..], &["--test"], &["no such row"], &["--profile-time=1", "3 nodes/multi"], &load_saved_samples];

    for options in options_without_results {
        let output = run_benchmarks(results_dir, 5, options);
        assert!(table_rows(&output).is_empty() && !output.contains("violin.svg"), "{options:?}:\n{output}");
    }
}

/// Criterion saves nothing in these runs, so they also show that the table doesn't depend on its files.
fn control_row_shows_the_noise(results_dir: &Path) {
    for (multi_microseconds, filter, noise, warns) in
        [(2, "3 nodes", "0.0%", false), (4, "3 nodes", "50.0%", true), (4, "5 nodes", "unknown", false)]
    {
        let output = run_benchmarks(results_dir, multi_microseconds, &[filter, "--discard-baseline", "--noplot"]);
        assert!(output.contains(&format!("Noise: {noise}")), "{output}");
        assert_eq!(output.contains("too noisy"), warns, "{output}");
    }
}

fn a_machine_that_slows_down_does_not_change_the_ratios() {
    let sample_count = Rc::new(Cell::new(0));
    let samplers = [1.0, 3.0].map(|time| -> sampling::Sampler {
        let sample_count = Rc::clone(&sample_count);
        Box::new(move |_| {
            sample_count.update(|count| count + 1);
            if sample_count.get() > sampling::ROUNDS { 2.0 * time } else { time }
        })
    });

    let times = sampling::measure_in_rotation(&samplers, 0);
    assert_eq!(times[1] / times[0], 3.0);
}

fn waiting_does_not_count_as_cpu_time() {
    let pause = Duration::from_millis(200);
    for (clock, measured) in [*sampling::TABLE_CLOCK, (sampling::elapsed_time, "elapsed time")] {
        let start = clock();
        thread::sleep(pause);
        assert_eq!(clock() - start < pause, measured == "CPU time", "{measured}");
    }
}

fn a_coarse_cpu_clock_is_not_used() {
    /// A clock that takes 300 ns to read, and is rounded down to a multiple of `STEP` nanoseconds.
    fn clock<const STEP: u64>() -> Duration {
        thread_local!(static NOW: Cell<u64> = const { Cell::new(0) });
        NOW.set(NOW.get() + 300);
        Duration::from_nanos(NOW.get() / STEP * STEP)
    }

    let is_used = |cpu_clock| matches!(sampling::choose_clock(cpu_clock), (_, "CPU time"));
    assert!(is_used(clock::<1>) && is_used(clock::<1_000>));
    assert!(!is_used(clock::<1_000_000>) && !is_used(clock::<10_000_000>));
}

/// Checks that `decision` sorts last, because cargo runs a package's benchmarks in alphabetical order.
fn table_is_last_output_of_cargo_bench() {
    let targets = include_str!("../plain/Cargo.toml").split("[[bench]]").skip(1);
    let enabled_targets = targets.filter(|target| !target.contains("bench = false"));
    // A target's name is its first quoted string.
    let names = enabled_targets.filter_map(|target| target.split('"').nth(1));
    assert_eq!(names.max(), Some("decision"));
}

/// Runs the made-up benchmarks as `cargo bench` would, and returns their output.
fn run_benchmarks(results_dir: &Path, multi_microseconds: u32, options: &[&str]) -> String {
    let mut command = Command::new(env::current_exe().expect("this test is a file"));
    command.env("CRITERION_HOME", results_dir).env("MULTI_MICROSECONDS", multi_microseconds.to_string());

    let output = command.arg("--bench").args(options).output().expect("the test can start itself");
    assert!(output.status.success(), "{options:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("the output is text")
}

/// Extracts the table's heading and rows, with single spaces between the columns.
fn table_rows(output: &str) -> Vec<String> {
    let table = output.lines().skip_while(|line| !line.starts_with("nodes")).take_while(|line| !line.is_empty());
    table.map(|line| Vec::from_iter(line.split_whitespace()).join(" ")).collect()
}

/// Runs in the child process. Benchmarks three variants at two cluster sizes and prints the table. The times are
/// multiples of `multi_microseconds`, except for the control's, which is fixed.
fn report_made_up_times(multi_microseconds: f64) {
    let results_dir = results::criterion_home();
    let mut criterion = Criterion::default()
        .warm_up_time(Duration::from_nanos(1))
        .measurement_time(Duration::from_nanos(1))
        .sample_size(10)
        .nresamples(1001)
        .configure_from_args();

    let mut comparisons = Vec::new();
    for (nodes, size_factor) in [(3, 1.0), (5, 2.0)] {
        let mut group =
            results::Group::new(&mut criterion, &results_dir, &format!("{nodes} nodes"), nodes, table::SINGLE_WRITE);

        for (name, microseconds) in
            [("multi", multi_microseconds), ("slow: x/y", 3.0 * multi_microseconds), ("flexible-only", 2.0)]
        {
            let mut nanoseconds = 1000.0 * microseconds * size_factor;
            let sampler = Box::new(move |_| nanoseconds);
            let routine = |bencher: &mut criterion::Bencher<'_>| {
                bencher.iter_custom(|iterations| {
                    // The warm-up needs some real time to pass, and the plots need samples that differ.
                    thread::sleep(Duration::from_micros(1));
                    nanoseconds += 0.2;
                    Duration::from_nanos((nanoseconds * iterations as f64) as u64)
                });
            };
            group.bench_function(name, routine, sampler);
        }

        comparisons.push(group.finish());
    }

    table::print(&comparisons, &results_dir);
}
