//! Rate-limits log lines, so that a recurring event is logged only a few times a minute and otherwise just counted.
//!
//! Without this limit, any program that can trigger a log line could fill the disk.

use std::{
    collections::BTreeSet,
    net::IpAddr,
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

/// Limits the log lines that incoming connections can trigger.
pub(crate) struct LogRateLimiter {
    window: Mutex<Window>,
}

/// What has been logged in the current one-minute window.
struct Window {
    started_at: Instant,
    logged_lines: u32,
    /// The number of events suppressed since the last logged line. It carries over into the next window.
    suppressed_events: u64,
    /// The machines and causes that `allow_once` has already let through.
    logged_causes: BTreeSet<(IpAddr, String)>,
}

impl LogRateLimiter {
    pub(crate) fn new(now: Instant) -> Self {
        Self {
            window: Mutex::new(Window {
                started_at: now,
                logged_lines: 0,
                suppressed_events: 0,
                logged_causes: BTreeSet::new(),
            }),
        }
    }

    /// Decides whether an event may be logged. If so, returns the number of events that have been suppressed since the
    /// last logged line.
    pub(crate) fn allow(&self, now: Instant) -> Option<u64> {
        let mut window = self.current_window(now);
        if window.logged_lines >= MAX_LINES_PER_WINDOW {
            window.suppressed_events += 1;
            return None;
        }
        window.logged_lines += 1;
        Some(std::mem::take(&mut window.suppressed_events))
    }

    /// Like [`allow`](Self::allow), but logs each combination of machine and cause once a minute. This keeps a peer
    /// that constantly retries with an invalid certificate from hiding another peer's problem.
    pub(crate) fn allow_once(&self, remote_ip: IpAddr, cause: String, now: Instant) -> Option<u64> {
        let mut window = self.current_window(now);
        let is_new =
            window.logged_causes.len() < MAX_CAUSES_PER_WINDOW && window.logged_causes.insert((remote_ip, cause));
        if !is_new {
            window.suppressed_events += 1;
            return None;
        }
        Some(std::mem::take(&mut window.suppressed_events))
    }

    /// Locks the current window, first starting a new one if a minute has passed.
    fn current_window(&self, now: Instant) -> MutexGuard<'_, Window> {
        let mut window = self.window.lock().expect("the lock is never poisoned");
        if now.saturating_duration_since(window.started_at) >= WINDOW_PERIOD {
            window.started_at = now;
            window.logged_lines = 0;
            window.logged_causes = BTreeSet::new();
        }
        window
    }
}

const WINDOW_PERIOD: Duration = Duration::from_secs(60);
/// The maximum number of lines that `allow` permits per window.
const MAX_LINES_PER_WINDOW: u32 = 5;
/// The maximum number of additional lines that `allow_once` permits per window, each for a different machine or cause.
const MAX_CAUSES_PER_WINDOW: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_few_lines_are_logged_each_minute() {
        let start = Instant::now();
        let limiter = LogRateLimiter::new(start);
        assert_eq!((0..100).filter(|_| limiter.allow(start).is_some()).count(), MAX_LINES_PER_WINDOW as usize);
        assert_eq!(limiter.allow(start + WINDOW_PERIOD), Some(100 - u64::from(MAX_LINES_PER_WINDOW)));
        assert_eq!(limiter.allow(start + WINDOW_PERIOD), Some(0));
    }
}
