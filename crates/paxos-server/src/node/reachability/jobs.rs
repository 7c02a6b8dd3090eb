//! Work that waits for the network. The thread of the process must not wait, so it asks again until there is a result.

use std::{
    sync::{Arc, Mutex, OnceLock},
    time::{Duration, Instant},
};

use crate::os::threads::spawn;

/// The running jobs, and the recent results. `K` describes a job.
pub(super) struct Jobs<K, V>(Mutex<Vec<(K, Ended<V>)>>);

type Ended<V> = Arc<OnceLock<(Instant, V)>>;

impl<K: Clone + PartialEq + Send + 'static, V: Clone + Send + Sync + 'static> Jobs<K, V> {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(Vec::new()))
    }

    /// The newest result for `key`. Starts `work` on a thread, unless it runs or has just ended.
    pub(super) fn poll(&self, key: K, work: impl FnOnce(K) -> V + Send + 'static) -> Option<V> {
        let mut jobs = self.0.lock().expect("the lock is never poisoned");
        let is_within = |job: &Ended<V>, time| job.get().is_none_or(|(ended, _)| ended.elapsed() < time);
        jobs.retain(|(_, job)| is_within(job, KEPT));
        let same = || jobs.iter().rev().filter(|(other, _)| *other == key).map(|(_, job)| job);
        let result = same().find_map(|job| job.get()).map(|(_, result)| result.clone());
        let is_due = !same().any(|job| is_within(job, FRESH));
        if is_due && jobs.iter().filter(|(_, job)| is_within(job, FRESH)).count() < MOST {
            let job = (key, Ended::default());
            let (key, ended) = job.clone();
            let started = spawn("reach", move || {
                let result = work(key);
                ended.get_or_init(|| (Instant::now(), result));
            });
            jobs.extend(started.map(|()| job));
        }
        result
    }
}

/// The pause before the same work is done again.
const FRESH: Duration = Duration::from_millis(300);
/// How long a result counts. On a slow network, a client needs several seconds to ask again.
const KEPT: Duration = Duration::from_secs(10);
/// Maximum number of jobs that run or have just ended.
const MOST: usize = 16;
