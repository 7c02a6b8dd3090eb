//! Polls for conditions with a timeout, so that a test fails instead of hanging.

use std::{
    fmt::Display,
    thread,
    time::{Duration, Instant},
};

/// The default timeout for a wait. It is much longer than any step of a test should take, so it only expires if the
/// test hangs.
pub const WAIT_LIMIT: Duration = Duration::from_secs(60);

const MIN_POLL_INTERVAL: Duration = Duration::from_millis(5);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Polls until `condition` returns true. After [`WAIT_LIMIT`], panics with `description`.
#[track_caller]
pub fn eventually(description: &str, mut condition: impl FnMut() -> bool) {
    poll(|| if condition() { Ok(()) } else { Err(description) });
}

/// Retries `attempt` until it succeeds, and returns its result. After [`WAIT_LIMIT`], panics with the last error.
#[track_caller]
pub fn poll<T, E: Display>(attempt: impl FnMut() -> Result<T, E>) -> T {
    Deadline::after(WAIT_LIMIT).poll(attempt)
}

/// The time at which a wait gives up.
pub struct Deadline {
    started_at: Instant,
    timeout: Duration,
}

impl Deadline {
    /// Creates a deadline that expires `timeout` from now.
    #[must_use]
    pub fn after(timeout: Duration) -> Self {
        Self { started_at: Instant::now(), timeout }
    }

    /// Like [`poll`], but gives up at this deadline.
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

    /// Panics with `description` if the deadline has passed. Use this in a loop that must not block its thread.
    #[track_caller]
    pub fn check(&self, description: impl Display) {
        assert!(!self.has_passed(), "still waiting after {:?}: {description}", self.timeout);
    }

    /// Whether the deadline has passed.
    #[must_use]
    pub fn has_passed(&self) -> bool {
        self.started_at.elapsed() >= self.timeout
    }

    /// Sleeps between two attempts, for half the time waited so far, but between 5 ms and 200 ms. The delay grows
    /// because most attempts have to start a process.
    pub fn pause(&self) {
        let delay = (self.started_at.elapsed() / 2).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL);
        thread::sleep(delay);
    }
}
