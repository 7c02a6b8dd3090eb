//! Limits how often the same kind of event is logged: a few times a minute. Further events are only counted.
//!
//! Without this limit, any program that can cause a log line could fill the disk with log lines.

use std::{
    collections::BTreeSet,
    net::IpAddr,
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

/// Limits the log lines that incoming connections can cause.
pub(crate) struct LogRateLimiter {
    minute: Mutex<Minute>,
}

struct Minute {
    began: Instant,
    logged: u32,
    skipped: u64,
    causes: BTreeSet<(IpAddr, String)>,
}

impl LogRateLimiter {
    pub(crate) fn new(now: Instant) -> Self {
        Self { minute: Mutex::new(Minute { began: now, logged: 0, skipped: 0, causes: BTreeSet::new() }) }
    }

    /// Returns `None` if the current event must not be logged. Otherwise returns the number of events that were not
    /// logged since the last line.
    pub(crate) fn next(&self, now: Instant) -> Option<u64> {
        let mut minute = self.minute(now);
        if LINES <= minute.logged {
            minute.skipped += 1;
            return None;
        }
        minute.logged += 1;
        Some(std::mem::take(&mut minute.skipped))
    }

    /// The same for an event that is logged once a minute for each machine and cause. So a peer that tries again and
    /// again with a wrong certificate does not hide what is wrong with another one.
    pub(crate) fn once(&self, from: IpAddr, cause: String, now: Instant) -> Option<u64> {
        let mut minute = self.minute(now);
        let is_new = minute.causes.len() < CAUSES && minute.causes.insert((from, cause));
        minute.skipped += u64::from(!is_new);
        is_new.then(|| std::mem::take(&mut minute.skipped))
    }

    fn minute(&self, now: Instant) -> MutexGuard<'_, Minute> {
        let mut minute = self.minute.lock().expect("the lock is never poisoned");
        if MINUTE <= now.saturating_duration_since(minute.began) {
            (minute.began, minute.logged, minute.causes) = (now, 0, BTreeSet::new());
        }
        minute
    }
}

const MINUTE: Duration = Duration::from_secs(60);
/// Maximum number of log lines in a minute.
const LINES: u32 = 5;
/// Maximum number of further lines in a minute, each with another cause.
const CAUSES: usize = 16;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_few_lines_are_logged_each_minute() {
        let start = Instant::now();
        let limiter = LogRateLimiter::new(start);
        assert_eq!((0..100).filter(|_| limiter.next(start).is_some()).count(), LINES as usize);
        assert_eq!(limiter.next(start + MINUTE), Some(100 - u64::from(LINES)));
        assert_eq!(limiter.next(start + MINUTE), Some(0));
    }
}
