//! Reads the CPU time of threads and processes. Linux reports it in nanoseconds. On other systems, these functions
//! return `None`.

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::Time;

/// Returns the calling thread's directory in `/proc`, which any thread can pass to [`of_thread`].
pub(super) fn current_thread_path() -> Option<PathBuf> {
    Some(Path::new("/proc").join(fs::read_link("/proc/thread-self").ok()?))
}

/// Returns the CPU time that a thread has used since it started.
pub(super) fn of_thread(thread_path: &Path) -> Option<Time> {
    fs::read_to_string(thread_path.join("schedstat")).ok()?.split_whitespace().next()?.parse().ok()
}

/// Returns the total CPU time of a process's threads, excluding those that have exited.
pub(super) fn of_process(pid: u32) -> Option<Time> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).ok()?;
    threads.map(|task| of_thread(&task.ok()?.path())).sum()
}
