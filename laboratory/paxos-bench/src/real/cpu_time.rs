//! Reads the CPU time of threads and processes. Linux reports it in nanoseconds. On other systems, these functions
//! return `None`.

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::Time;

/// Returns the calling thread's directory in `/proc`, which any thread can pass to [`of_thread`].
pub(super) fn current_thread_path() -> Option<PathBuf> {
    let relative_path = fs::read_link("/proc/thread-self").ok()?;
    Some(Path::new("/proc").join(relative_path))
}

/// Returns the CPU time that a thread has used since it started.
pub(super) fn of_thread(thread_path: &Path) -> Option<Time> {
    let scheduler_stats = fs::read_to_string(thread_path.join("schedstat")).ok()?;
    let nanos_on_cpu = scheduler_stats.split_whitespace().next()?;
    nanos_on_cpu.parse().ok()
}

/// Returns the total CPU time of a process's threads, excluding those that have exited.
pub(super) fn of_process(pid: u32) -> Option<Time> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).ok()?;
    threads.map(|thread| of_thread(&thread.ok()?.path())).sum()
}
