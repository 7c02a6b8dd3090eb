//! The disk operations that can be slow. They can run on either the event loop's thread or the disk thread.

use std::{
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

use crate::Disk;

/// A potentially slow disk operation. `R` is the record type.
pub(super) enum Job<R> {
    /// Makes the appended records durable.
    Sync,
    /// Writes one chunk of the new log that will replace the current one. Writing in chunks keeps votes from waiting
    /// for long. The job for the first chunk carries the checkpoint's records.
    WriteChunk(Option<Vec<R>>),
    /// Replaces the log with a new one that holds the given number of records. If the disk cannot write a log in
    /// chunks, the job also carries the records themselves.
    ReplaceLog(usize, Option<Vec<R>>),
}

/// The result of a successful [`Job`].
pub(super) enum JobOutcome<R> {
    /// The sync has finished, and took this long.
    Synced(Duration),
    /// A chunk has been written. If the new log is now complete, this holds the arguments for [`Job::ReplaceLog`].
    ChunkWritten(Option<(usize, Option<Vec<R>>)>),
    /// The log has been replaced with one that holds this many records.
    LogReplaced(usize),
}

/// A disk that the event loop shares with the disk thread, along with its next job and the last job's result. `E` is
/// the error type.
pub(crate) struct SharedDisk<'d, D, R, E>(Mutex<DiskState<'d, D, R, E>>);

/// The state that a [`SharedDisk`]'s mutex protects.
pub(super) struct DiskState<'d, D, R, E> {
    pub(super) disk: &'d mut D,
    pub(super) pending_job: Option<Job<R>>,
    pub(super) result: Option<Result<JobOutcome<R>, E>>,
}

impl<'d, D: Disk<R, Error: Into<E>>, R, E> SharedDisk<'d, D, R, E> {
    pub(crate) const fn new(disk: &'d mut D) -> Self {
        Self(Mutex::new(DiskState { disk, pending_job: None, result: None }))
    }

    /// Runs the pending job and stores its result.
    pub(crate) fn run_pending_job(&self) {
        let DiskState { disk, pending_job, result } = &mut *self.lock();
        *result = pending_job.take().map(|job| job.run(*disk).map_err(Into::into));
    }

    /// Locks the disk, blocking while the other thread is running a job.
    pub(super) fn lock(&self) -> MutexGuard<'_, DiskState<'d, D, R, E>> {
        self.0.lock().expect("the lock is never poisoned, because a panic in the disk stops the node")
    }
}

impl<R> Job<R> {
    fn run<D: Disk<R>>(self, disk: &mut D) -> Result<JobOutcome<R>, D::Error> {
        match self {
            Self::Sync => {
                let start = Instant::now();
                disk.sync().map(|()| JobOutcome::Synced(start.elapsed()))
            }
            Self::WriteChunk(checkpoint) => {
                // A disk that cannot write in chunks returns the records, to be written all at once.
                if let Some(records) = checkpoint
                    && let Some(records) = disk.begin_checkpoint(records)?
                {
                    return Ok(JobOutcome::ChunkWritten(Some((records.len(), Some(records)))));
                }
                Ok(JobOutcome::ChunkWritten(disk.continue_checkpoint()?.map(|count| (count, None))))
            }
            Self::ReplaceLog(count, Some(records)) => disk.checkpoint(records).map(|()| JobOutcome::LogReplaced(count)),
            Self::ReplaceLog(count, None) => disk.end_checkpoint().map(|()| JobOutcome::LogReplaced(count)),
        }
    }
}
