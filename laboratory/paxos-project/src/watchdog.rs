//! Detects a step of the student's node that never finishes, and describes one that panics.

use std::{
    any::Any,
    cell::Cell,
    hint::black_box,
    panic,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use crate::{plan::Plan, step::random};

/// Exposes the grading thread's progress to another thread, which can then report a hung step.
#[derive(Debug, Default)]
pub(crate) struct Watchdog {
    /// Incremented before and after each step of a node, so it is odd while a step is running.
    pub(crate) ticks: AtomicU64,
    /// The plan (the sequence of commands and faults) that is currently running.
    pub(crate) plan: Mutex<Option<Plan>>,
    /// The total number of events in all runs so far.
    pub(crate) work: AtomicU64,
}

thread_local! {
    /// The source location of this thread's latest panic.
    static PANIC_LOCATION: Cell<String> = const { Cell::new(String::new()) };
}

impl Watchdog {
    /// Runs `step`, ticking before and after it.
    pub(crate) fn watch<T>(&self, step: impl FnOnce() -> T) -> T {
        // Only this thread writes the counter, so the increment doesn't have to be atomic.
        let tick = || self.ticks.store(self.ticks.load(Relaxed) + 1, Relaxed);
        tick();
        let result = step();
        tick();
        result
    }

    /// Returns true if the counter is still at `ticks` after this thread has done about `timeout` worth of computation.
    ///
    /// A clock would keep running while a busy machine runs other programs, whereas the computation is delayed just as
    /// much as the grader.
    pub(crate) fn is_hung(&self, ticks: u64, timeout: Duration, has_finished: impl Fn() -> bool) -> bool {
        let is_in_step = ticks % 2 == 1;
        let budget_ms = timeout.as_millis() * if is_in_step { 1 } else { BETWEEN_STEPS_FACTOR };

        for _ in 0..budget_ms {
            black_box((0..ITERATIONS_PER_MS).fold(black_box(0), |state, _| random(&[state])));
            if self.ticks.load(Relaxed) != ticks || has_finished() {
                return false;
            }
        }
        true
    }

    /// Installs a panic hook that prints nothing and saves the location for [`describe_panic`](Self::describe_panic).
    pub(crate) fn install_panic_hook() {
        panic::set_hook(Box::new(|info| {
            let description = info.location().map(|source| format!(" at line {} of {}", source.line(), source.file()));
            PANIC_LOCATION.set(description.unwrap_or_default());
        }));
    }

    /// Returns a panic's location and the start of its message.
    pub(crate) fn describe_panic(panic: &(dyn Any + Send)) -> String {
        let message =
            panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
        let single_line = message.unwrap_or("no message").replace(char::is_control, " ");
        let excerpt: String = single_line.chars().take(MAX_EXCERPT_CHARS).collect();
        format!("{}: `{excerpt}`", PANIC_LOCATION.take())
    }
}

/// The iterations of the computation in `is_hung` that take a millisecond on a typical machine.
const ITERATIONS_PER_MS: u32 = 250_000;
/// How many times longer the timeout is between two steps. The student's `Drop` and `Debug` can hang there too, but the
/// grader also has its own work to do.
const BETWEEN_STEPS_FACTOR: u128 = 10;
const MAX_EXCERPT_CHARS: usize = 200;
