//! The grader's command-line program, which `paxos lab` compiles together with a student's node.

use std::{
    env, fmt, fs,
    io::stdin,
    process::ExitCode,
    sync::{
        LazyLock, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use crate::{Design, Failed, Judge, Stage, watchdog::Watchdog};

/// Runs the grader program for `design`. It has two modes:
///
/// - Given the path of a saved run, it replays the run on the main thread and prints each event. The exit code is 1 if
///   the run still fails, and 2 if the file is invalid.
/// - Given `--report SEED STAGE short`, it grades one stage for `paxos lab`. With `whole` instead of `short`, it
///   doesn't shrink the failing run. The first line of standard input is a secret that marks the verdict, so that the
///   node can't forge one.
pub fn main(design: Design) -> ExitCode {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let result = match &arguments[..] {
        [option, seed, stage_number, trace_length] if option == "--report" => {
            let stage = Stage::ALL.into_iter().find(|stage| (*stage as u8).to_string() == *stage_number);
            let shrink = trace_length == "short";
            match (seed.parse(), stage) {
                (Ok(seed), Some(stage)) => Ok(grade_and_report(&Judge::new(design, seed), stage, shrink)),
                _ => Err("expected a seed and a stage".to_owned()),
            }
        }
        [file] => replay(&Judge::new(design, 0), file).map_err(|error| format!("cannot replay {file}: {error}")),
        _ => Err("expected the path of a saved run".to_owned()),
    };

    match result {
        Ok(has_passed) => ExitCode::from(u8::from(!has_passed)),
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}

/// Replays the run saved in `file` and returns whether it passes.
fn replay(judge: &Judge, file: &str) -> Result<bool, String> {
    let saved = fs::read_to_string(file).map_err(|error| error.to_string())?;
    if *IS_COLLECTED {
        // `paxos lab check` shows stderr as the node's own output, and its verdict already describes any panic.
        Watchdog::install_panic_hook();
    }
    let failure = judge.repeat(&saved, print_line)?;

    match &failure {
        Some(description) => print_line(&format!("\nThe run fails: {description}.")),
        None => print_line("\nThis run passes."),
    }
    Ok(failure.is_none())
}

/// Handles one use of a printing macro in a student's answer.
#[doc(hidden)]
pub fn print_for_node(text: fmt::Arguments<'_>) {
    let text = text.to_string();
    if *IS_COLLECTED {
        print_heading();
        eprint!("{text}");
    } else {
        print!("{text}");
    }

    if !text.is_empty() {
        IS_LINE_OPEN.store(!text.ends_with('\n'), Relaxed);
    }
}

/// Names the latest event in the collected output, unless it has already been named.
fn print_heading() {
    let Some(event) = LATEST_EVENT.lock().unwrap_or_else(PoisonError::into_inner).take() else { return };

    if IS_LINE_OPEN.swap(false, Relaxed) {
        eprintln!();
    }
    eprintln!("[{event}]");
}

/// Prints the grader's own text, after ending any line that the node's `print!` has left open. If the output is being
/// collected, the text only serves as a heading for what the node prints next.
fn print_line(line: &str) {
    if *IS_COLLECTED {
        *LATEST_EVENT.lock().unwrap_or_else(PoisonError::into_inner) = Some(line.trim().to_owned());
        return;
    }

    if IS_LINE_OPEN.swap(false, Relaxed) {
        println!();
    }
    println!("{line}");
}

/// Grades a stage, prints the verdict and returns whether the stage passed.
fn grade_and_report(judge: &Judge, stage: Stage, shrink: bool) -> bool {
    let secret = stdin().lines().next().and_then(Result::ok).unwrap_or_default();
    Watchdog::install_panic_hook();
    let verdict = judge.stage(stage, shrink, STEP_TIMEOUT);
    let Failed { mistake: headline, story, saved, drawing } = verdict.err().unwrap_or_default();

    // These are the same fields as in the other labs (see `encode_report` in `paxos-labs`), each followed by a record
    // separator.
    let fields = [
        &secret,
        &headline,
        &format!("\n{story}"),
        "",  // chapter
        "0", // number of states
        "",  // known bug
        "",  // script for the student's rule
        &saved,
        "", // description of the script
        &drawing,
    ];
    print!("{}", fields.map(|field| format!("{field}\u{1e}")).concat());
    headline.is_empty()
}

/// Whether `paxos lab check` is collecting the node's output from stderr, to add it to a verdict.
static IS_COLLECTED: LazyLock<bool> = LazyLock::new(|| env::var_os("PAXOS_LAB_PRINT_TO_STDERR").is_some());
static LATEST_EVENT: Mutex<Option<String>> = Mutex::new(None);
static IS_LINE_OPEN: AtomicBool = AtomicBool::new(false);

/// How long a step may run before it is considered hung. A normal step takes microseconds, even on a slow machine.
const STEP_TIMEOUT: Duration = Duration::from_secs(3);
