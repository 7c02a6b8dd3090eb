//! Runs jobs that wait for the network on background threads. The protocol's thread must not block, so it polls a job
//! until the result is available.

use std::{
    sync::{Arc, Mutex, OnceLock},
    time::{Duration, Instant},
};

use crate::os::threads::spawn;

/// The running jobs and the recent results, oldest first. `K` identifies a job, and `V` is its result.
pub(super) struct Jobs<K, V>(Mutex<Vec<Job<K, V>>>);

/// One run of a job. Several runs can have the same key.
struct Job<K, V> {
    key: K,
    /// When the job finished, and its result. This is empty while the job is running.
    outcome: Arc<OnceLock<(Instant, V)>>,
}

impl<K, V> Job<K, V> {
    /// Whether the job is still running or finished less than `max_age` ago.
    fn is_running_or_recent(&self, max_age: Duration) -> bool {
        self.outcome.get().is_none_or(|(finished_at, _)| finished_at.elapsed() < max_age)
    }
}

impl<K: Clone + PartialEq + Send + 'static, V: Clone + Send + Sync + 'static> Jobs<K, V> {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(Vec::new()))
    }

    /// Returns the latest result for `key`, if there is one. Also starts `work` on a new thread, unless the same job is
    /// running or has only just finished, or [`MAX_ACTIVE_JOBS`] has been reached.
    pub(super) fn poll(&self, key: K, work: impl FnOnce(K) -> V + Send + 'static) -> Option<V> {
        let mut jobs = self.0.lock().expect("the lock is never poisoned");
        jobs.retain(|job| job.is_running_or_recent(RETENTION_PERIOD));

        let matching_jobs = || jobs.iter().rev().filter(|job| job.key == key);
        let latest_result = matching_jobs().find_map(|job| job.outcome.get()).map(|(_, result)| result.clone());

        let is_active = |job: &Job<K, V>| job.is_running_or_recent(RERUN_DELAY);
        let is_due = !matching_jobs().any(is_active);
        if is_due && jobs.iter().filter(|job| is_active(job)).count() < MAX_ACTIVE_JOBS {
            let job = Job { key: key.clone(), outcome: Arc::default() };
            let outcome = Arc::clone(&job.outcome);
            let spawn_result = spawn("reach", move || {
                let result = work(key);
                outcome.get_or_init(|| (Instant::now(), result));
            });

            // If the thread can't be started, the next poll tries again.
            if spawn_result.is_ok() {
                jobs.push(job);
            }
        }

        latest_result
    }
}

/// The minimum time after a job finishes before it is run again.
const RERUN_DELAY: Duration = Duration::from_millis(300);
/// How long a result remains valid. On a slow network, a client may take several seconds to poll again.
const RETENTION_PERIOD: Duration = Duration::from_secs(10);
/// The maximum number of jobs that are running or have only just finished.
const MAX_ACTIVE_JOBS: usize = 16;
