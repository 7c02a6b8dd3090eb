//! What the judge needs to report a step that panics or has no end.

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

/// Shows another thread what the judge does, so that it can report a step without an end.
#[derive(Debug, Default)]
pub(crate) struct Pulse {
    /// It grows before and after each step of a node, so it is odd during a step.
    pub(crate) beats: AtomicU64,
    pub(crate) plan: Mutex<Option<Plan>>,
    /// The number of events in all runs so far.
    pub(crate) work: AtomicU64,
}

thread_local! {
    /// The place of the last panic of this thread.
    static PLACE: Cell<String> = const { Cell::new(String::new()) };
}

impl Pulse {
    pub(crate) fn during<T>(&self, step: impl FnOnce() -> T) -> T {
        // Only this thread writes, so it needs no atomic addition.
        let beat = || self.beats.store(self.beats.load(Relaxed) + 1, Relaxed);
        beat();
        let result = step();
        beat();
        result
    }

    /// Whether the judge is still at `beats` after a fixed computation of this thread. A clock would go on while a busy
    /// machine runs other programs, but the computation is delayed as much as the judge. Between two steps, the judge
    /// also calls `Drop` and `Debug` of the student, but it has work of its own, so it gets more time.
    pub(crate) fn stands_still(&self, beats: u64, patience: Duration, has_ended: impl Fn() -> bool) -> bool {
        let milliseconds = patience.as_millis() * if beats % 2 == 1 { 1 } else { 10 };
        (0..milliseconds).all(|_| {
            black_box((0..ROUNDS).fold(black_box(0), |last, _| random(&[last])));
            self.beats.load(Relaxed) == beats && !has_ended()
        })
    }

    /// From now on, a panic prints nothing, and [`describe`](Self::describe) knows its place.
    pub(crate) fn listen() {
        panic::set_hook(Box::new(|about| {
            PLACE
                .set(about.location().map(|at| format!(" at line {} of {}", at.line(), at.file())).unwrap_or_default());
        }));
    }

    /// The place and the beginning of the message of a panic.
    pub(crate) fn describe(panic: &(dyn Any + Send)) -> String {
        let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
        let text: String = text.unwrap_or("no message").replace(char::is_control, " ").chars().take(200).collect();
        format!("{}: `{text}`", PLACE.take())
    }
}

/// The rounds of this computation in a millisecond, on a usual machine.
const ROUNDS: u32 = 250_000;
