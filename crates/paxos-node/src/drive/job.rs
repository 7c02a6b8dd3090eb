//! The disk operations that can be slow. They can run on either the event loop's thread or the disk thread.
//!
//! Apart from syncing, the jobs compact the log. They write a *checkpoint*, a shorter list of records that captures the
//! same state, to a new log, which then replaces the current one.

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
    /// Replaces the current log with the new one.
    ReplaceLog(CompletedLog<R>),
}

/// A new log that is ready to replace the current one.
pub(super) struct CompletedLog<R> {
    pub(super) record_count: usize,
    /// The log's records, if the disk cannot write in chunks and has to write them all during the replacement.
    unwritten_records: Option<Vec<R>>,
}

/// The result of a successful [`Job`].
pub(super) enum JobOutcome<R> {
    /// The sync has finished, and took this long.
    Synced(Duration),
    /// A chunk has been written. Holds the new log if it is now complete.
    ChunkWritten(Option<CompletedLog<R>>),
    /// The log has been replaced with one that holds this many records.
    LogReplaced(usize),
}

/// A disk that the event loop shares with the disk thread, along with its next job and the last job's result. `E` is
/// the error type.
pub(crate) struct SharedDisk<'d, D, R, E>(Mutex<DiskState<'d, D, R, E>>);

/// The state that a [`SharedDisk`]'s mutex protects.
pub(super) struct DiskState<'d, D, R, E> {
    pub(super) disk: &'d mut D,
    /// The job that the next call to [`SharedDisk::run_pending_job`] runs.
    pub(super) pending_job: Option<Job<R>>,
    /// The last job's result, until the event loop takes it.
    pub(super) job_result: Option<Result<JobOutcome<R>, E>>,
}

impl<'d, D: Disk<R, Error: Into<E>>, R, E> SharedDisk<'d, D, R, E> {
    pub(crate) const fn new(disk: &'d mut D) -> Self {
        Self(Mutex::new(DiskState { disk, pending_job: None, job_result: None }))
    }

    /// Runs the pending job and stores its result.
    pub(crate) fn run_pending_job(&self) {
        let DiskState { disk, pending_job, job_result: result } = &mut *self.lock();
        *result = pending_job.take().map(|job| job.run(*disk).map_err(Into::into));
    }

    /// Locks the disk, blocking while the other thread is running a job.
    pub(super) fn lock(&self) -> MutexGuard<'_, DiskState<'d, D, R, E>> {
        self.0.lock().expect("the lock is never poisoned, because a panic in the disk stops the node")
    }
}

impl<R> Job<R> {
    /// Performs the operation on `disk`, blocking until it has finished.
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
                    let completed_log = CompletedLog { record_count: records.len(), unwritten_records: Some(records) };
                    return Ok(JobOutcome::ChunkWritten(Some(completed_log)));
                }

                let completed_log = disk
                    .continue_checkpoint()?
                    .map(|record_count| CompletedLog { record_count, unwritten_records: None });
                Ok(JobOutcome::ChunkWritten(completed_log))
            }
            Self::ReplaceLog(CompletedLog { record_count, unwritten_records }) => {
                match unwritten_records {
                    Some(records) => disk.checkpoint(records)?,
                    None => disk.end_checkpoint()?,
                }
                Ok(JobOutcome::LogReplaced(record_count))
            }
        }
    }
}
