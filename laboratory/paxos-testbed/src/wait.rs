//! Waits for a condition, and fails a test that hangs.

use std::{
    fmt::Display,
    thread,
    time::{Duration, Instant},
};

/// The limit for one wait. It is much longer than any step takes, so it only ends a test that hangs.
pub const WAIT_LIMIT: Duration = Duration::from_secs(60);

/// Polls until `condition` returns true, at most for [`WAIT_LIMIT`].
#[track_caller]
pub fn eventually(what: &str, mut condition: impl FnMut() -> bool) {
    poll(|| condition().then_some(()).ok_or(what));
}

/// Repeats `attempt` until it has a result. After [`WAIT_LIMIT`], the test fails with the last error.
#[track_caller]
pub fn poll<T, E: Display>(attempt: impl FnMut() -> Result<T, E>) -> T {
    Deadline::after(WAIT_LIMIT).poll(attempt)
}

/// The end of one wait.
pub struct Deadline {
    begin: Instant,
    limit: Duration,
}

impl Deadline {
    /// Begins a wait.
    #[must_use]
    pub fn after(limit: Duration) -> Self {
        Self { begin: Instant::now(), limit }
    }

    /// The same as [`poll`], with this deadline.
    #[track_caller]
    pub fn poll<T, E: Display>(&self, mut attempt: impl FnMut() -> Result<T, E>) -> T {
        loop {
            match attempt() {
                Ok(result) => return result,
                Err(error) => self.check(error),
            }
            self.pause();
        }
    }

    /// Fails the test if the deadline has passed. This is for a loop that must not block its thread.
    #[track_caller]
    pub fn check(&self, what: impl Display) {
        assert!(!self.has_passed(), "still waiting after {:?}: {what}", self.limit);
    }

    /// Whether the time is over.
    #[must_use]
    pub fn has_passed(&self) -> bool {
        self.limit <= self.begin.elapsed()
    }

    /// Sleeps between two attempts. The pause grows, because most attempts start a process.
    pub fn pause(&self) {
        thread::sleep((self.begin.elapsed() / 2).clamp(Duration::from_millis(5), Duration::from_millis(200)));
    }
}
