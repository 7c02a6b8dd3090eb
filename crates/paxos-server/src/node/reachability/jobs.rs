//! Runs jobs that wait for the network on background threads. The process's thread must not block, so it polls a job
//! until the result is available.

use std::{
    sync::{Arc, Mutex, OnceLock},
    time::{Duration, Instant},
};

use crate::os::threads::spawn;

/// The running jobs and the recent results, oldest first. `K` identifies a job, and `V` is its result.
pub(super) struct Jobs<K, V>(Mutex<Vec<(K, JobResult<V>)>>);

/// A job's finishing time and result. It is empty while the job is running.
type JobResult<V> = Arc<OnceLock<(Instant, V)>>;

impl<K: Clone + PartialEq + Send + 'static, V: Clone + Send + Sync + 'static> Jobs<K, V> {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(Vec::new()))
    }

    /// Returns the latest result for `key`, if there is one. Also starts `work` on a new thread, unless the same job is
    /// running or has only just finished.
    pub(super) fn poll(&self, key: K, work: impl FnOnce(K) -> V + Send + 'static) -> Option<V> {
        let mut jobs = self.0.lock().expect("the lock is never poisoned");
        let is_running_or_recent =
            |job: &JobResult<V>, max_age| job.get().is_none_or(|(finished_at, _)| finished_at.elapsed() < max_age);
        jobs.retain(|(_, job)| is_running_or_recent(job, RETENTION_PERIOD));

        let matching_jobs = || jobs.iter().rev().filter(|(job_key, _)| *job_key == key).map(|(_, job)| job);
        let latest_result = matching_jobs().find_map(|job| job.get()).map(|(_, latest_result)| latest_result.clone());

        let is_due = !matching_jobs().any(|job| is_running_or_recent(job, RERUN_DELAY));
        if is_due && jobs.iter().filter(|(_, job)| is_running_or_recent(job, RERUN_DELAY)).count() < MAX_ACTIVE_JOBS {
            let job = (key, JobResult::default());
            let (key, job_result) = job.clone();
            let started = spawn("reach", move || {
                let result = work(key);
                job_result.get_or_init(|| (Instant::now(), result));
            });
            if started.is_ok() {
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
