//! Runs work on all CPU cores and delivers the results in a fixed order.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
        mpsc::{self, RecvTimeoutError},
    },
    thread::{self, Scope},
    time::Duration,
};

const STOP_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Calls `work` for every item, using all CPU cores, and passes the results to `on_result` in the order of `items`.
/// Setting `stop` makes this function return early. Calls that are still running then continue, but their results are
/// discarded.
pub fn map_in_parallel<'scope, T: Sync, R: Send + 'scope>(
    scope: &'scope Scope<'scope, '_>,
    items: &'scope [T],
    stop: &'scope AtomicBool,
    work: impl Fn(&T) -> R + Send + Sync + 'scope,
    mut on_result: impl FnMut(R),
) {
    let shared = Arc::new((AtomicUsize::new(0), work));
    let (sender, receiver) = mpsc::channel();
    let worker_count = thread::available_parallelism().map_or(1, Into::into).min(items.len());

    for _ in 0..worker_count {
        let shared = Arc::clone(&shared);
        let sender = sender.clone();
        scope.spawn(move || {
            let (next_index, work) = &*shared;
            while !stop.load(Ordering::Relaxed) {
                let index = next_index.fetch_add(1, Ordering::Relaxed);
                let Some(item) = items.get(index) else { return };
                if sender.send((index, work(item))).is_err() {
                    return; // the receiver has been dropped
                }
            }
        });
    }
    drop(sender); // so that the channel closes when the last worker finishes

    let mut buffered_results = BTreeMap::new();
    let mut next_to_deliver = 0;
    loop {
        match receiver.recv_timeout(STOP_POLL_INTERVAL) {
            Ok((index, result)) => _ = buffered_results.insert(index, result),
            Err(RecvTimeoutError::Timeout) if !stop.load(Ordering::Relaxed) => {}
            Err(_) => break,
        }

        while let Some(result) = buffered_results.remove(&next_to_deliver) {
            on_result(result);
            next_to_deliver += 1;
        }
    }

    // After a stop, some results may still be waiting for an earlier one that never arrived.
    for result in buffered_results.into_values() {
        on_result(result);
    }
}
