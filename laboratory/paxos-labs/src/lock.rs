//! Locks the state that the grader shares between its threads.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks `mutex`, even if a panicking rule has poisoned it.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
