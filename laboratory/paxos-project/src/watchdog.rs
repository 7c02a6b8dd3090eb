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
    /// The plan that is currently running.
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
    /// much as the grader. The student's `Drop` and `Debug` can also hang between two steps, but the grader has its own
    /// work to do there, so it gets more time.
    pub(crate) fn is_hung(&self, ticks: u64, timeout: Duration, has_finished: impl Fn() -> bool) -> bool {
        let milliseconds = timeout.as_millis() * if ticks % 2 == 1 { 1 } else { 10 };
        (0..milliseconds).all(|_| {
            black_box((0..ITERATIONS_PER_MS).fold(black_box(0), |last, _| random(&[last])));
            self.ticks.load(Relaxed) == ticks && !has_finished()
        })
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
        let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
        let text: String = text.unwrap_or("no message").replace(char::is_control, " ").chars().take(200).collect();
        format!("{}: `{text}`", PANIC_LOCATION.take())
    }
}

/// The iterations of the computation in `is_hung` that take a millisecond on a typical machine.
const ITERATIONS_PER_MS: u32 = 250_000;
