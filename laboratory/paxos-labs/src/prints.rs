//! Selects the output of a student's `println!` that belongs to the verdict.
//!
//! The grader calls an answer millions of times, so it discards the output except during a *section*: the replay of the
//! run, or of the test case, that the verdict reports. A section goes to stderr between two control characters, and
//! `paxos lab` shows the last one.
//!
//! If a call panics, hangs or crashes the program, no section is reached. `paxos lab` then runs the grader again with
//! `--trace`, which starts a section for every test case and every step. The last one is the one that didn't finish.

use std::{
    fmt, mem,
    sync::{
        Mutex, OnceLock,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
};

use crate::lock::lock;

/// Handles one use of a printing macro in a student's answer. Returns false if the program isn't grading for
/// `paxos lab`, in which case the caller should print the text itself.
#[doc(hidden)]
pub fn capture_print(text: fmt::Arguments<'_>) -> bool {
    if let Ok(remaining) = REMAINING_PRINTS.try_update(Relaxed, Relaxed, |count| count.checked_sub(1)) {
        let heading = mem::take(&mut *lock(&STEP_HEADING));
        if !heading.is_empty() {
            end_line();
        }

        // stderr is unbuffered, so format the whole text first.
        let output = format!("{heading}{text}");
        eprint!("{output}");
        if !output.is_empty() {
            IS_LINE_OPEN.store(!output.ends_with('\n'), Relaxed);
        }

        IS_SECTION_EMPTY.store(false, Relaxed);
        if remaining == 1 {
            end_line();
            eprintln!("note: your code has printed {MAX_PRINTS} times, so the grader omits any further output");
        }
    }
    MODE.get().is_some()
}

/// Which calls get a section.
#[derive(PartialEq, Eq)]
pub(crate) enum Mode {
    /// Only the run or test case that the verdict reports.
    Verdict,
    /// Every test case, and every step of a run or search.
    Trace,
}

/// Starts to capture the student's output. Until then, the functions in this file print nothing.
pub(crate) fn enable(mode: Mode) {
    MODE.get_or_init(|| mode);
}

pub(crate) fn is_tracing() -> bool {
    MODE.get() == Some(&Mode::Trace)
}

/// Calls `replay`, which replays the verdict's run, and shows what the answer prints during it.
pub(crate) fn show_run<T>(replay: impl FnOnce() -> T) -> T {
    start_section();
    let result = replay();
    end_section();
    result
}

/// Calls `run_cases` again, and shows what the answer prints in the test case that has this `description`.
pub(crate) fn show_case(description: &str, run_cases: impl FnOnce()) {
    if MODE.get().is_some() {
        *lock(&REPORTED_CASE) = Some(description.to_owned());
        run_cases();
    }
}

/// Discards what the answer prints during an extra `call` that the verdict doesn't mention.
pub(crate) fn muted<T>(call: impl FnOnce() -> T) -> T {
    let remaining = REMAINING_PRINTS.swap(0, Relaxed);
    let result = call();
    REMAINING_PRINTS.store(remaining, Relaxed);
    result
}

/// Signals the start of a test case, or the end of the last one if `description` is empty.
pub(crate) fn on_case(description: &str) {
    IS_IN_CASE.store(!description.is_empty(), Relaxed);
    if is_tracing() || lock(&REPORTED_CASE).take_if(|reported| reported == description).is_some() {
        start_section();
    } else if REMAINING_PRINTS.load(Relaxed) > 0 {
        end_section();
    }
}

/// Signals that the earlier calls have returned. All the calls of one test case share a section.
pub(crate) fn on_call() {
    if is_tracing() && !IS_IN_CASE.load(Relaxed) {
        start_section();
    }
}

/// Sets the heading that appears if the answer prints anything in the current step.
pub(crate) fn on_step(describe: impl FnOnce() -> String) {
    if REMAINING_PRINTS.load(Relaxed) > 0 {
        *lock(&STEP_HEADING) = format!("[{}]\n", describe());
    }
}

/// Ends the line that a `print!` has left open, so that the grader's own text starts on a new one.
fn end_line() {
    if IS_LINE_OPEN.swap(false, Relaxed) {
        eprintln!();
    }
}

fn start_section() {
    if MODE.get().is_none() {
        return;
    }

    // Reusing an empty section saves a write for each step of a search.
    if !IS_SECTION_EMPTY.swap(true, Relaxed) {
        eprint!("{SECTION_START}");
    }
    lock(&STEP_HEADING).clear();
    IS_LINE_OPEN.store(false, Relaxed);
    REMAINING_PRINTS.store(MAX_PRINTS, Relaxed);
}

/// Ends the current section, if there is one. This also tells `paxos lab` that it doesn't need `--trace`.
pub(crate) fn end_section() {
    if MODE.get().is_some() {
        eprint!("{SECTION_END}");
        IS_SECTION_EMPTY.store(false, Relaxed);
        REMAINING_PRINTS.store(0, Relaxed);
    }
}

static MODE: OnceLock<Mode> = OnceLock::new();
/// How many more times the answer may print in the current section. It is zero between sections.
static REMAINING_PRINTS: AtomicUsize = AtomicUsize::new(0);
/// Whether a section is open and nothing has been printed in it.
static IS_SECTION_EMPTY: AtomicBool = AtomicBool::new(false);
static IS_LINE_OPEN: AtomicBool = AtomicBool::new(false);
static IS_IN_CASE: AtomicBool = AtomicBool::new(false);
/// The description of the test case that [`show_case`] is waiting for.
static REPORTED_CASE: Mutex<Option<String>> = Mutex::new(None);
static STEP_HEADING: Mutex<String> = Mutex::new(String::new());

/// Limits the output of an endless loop.
const MAX_PRINTS: usize = 10_000;
// `paxos-course` looks for the same two characters.
const SECTION_START: char = '\u{1c}';
const SECTION_END: char = '\u{1d}';
