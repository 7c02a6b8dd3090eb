//! The work of a disk that can take long. Either thread of a node can do it.

use std::{
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

use crate::Disk;

/// What a disk does next. `R` is the type of its records.
pub(super) enum Job<R> {
    Sync,
    /// Writes one piece of a new log, so that no vote waits for long. Before the first piece, the job has the
    /// checkpoint.
    Copy(Option<Vec<R>>),
    /// Replaces the log by this many records. The job has them if the disk cannot write them in pieces.
    Replace(usize, Option<Vec<R>>),
}

/// The result of a [`Job`].
pub(super) enum Done<R> {
    /// The sync has taken this long.
    Synced(Duration),
    /// If the new log is complete, this has the fields of [`Job::Replace`].
    Copied(Option<(usize, Option<Vec<R>>)>),
    Replaced(usize),
}

/// The place at which two threads pass a disk, its job and the result to each other. `E` is the type of a failure.
pub(crate) struct Desk<'d, D, R, E>(Mutex<OnDesk<'d, D, R, E>>);

/// The content of a [`Desk`].
pub(super) struct OnDesk<'d, D, R, E> {
    pub(super) disk: &'d mut D,
    pub(super) job: Option<Job<R>>,
    pub(super) result: Option<Result<Done<R>, E>>,
}

impl<'d, D: Disk<R, Error: Into<E>>, R, E> Desk<'d, D, R, E> {
    pub(crate) const fn new(disk: &'d mut D) -> Self {
        Self(Mutex::new(OnDesk { disk, job: None, result: None }))
    }

    /// Does the job that is on the desk, and leaves its result there.
    pub(crate) fn work(&self) {
        let OnDesk { disk, job, result } = &mut *self.lock();
        *result = job.take().map(|job| job.run(*disk).map_err(Into::into));
    }

    /// Waits while the other thread works.
    pub(super) fn lock(&self) -> MutexGuard<'_, OnDesk<'d, D, R, E>> {
        self.0.lock().expect("the lock is never poisoned, because a panic in the disk stops the node")
    }
}

impl<R> Job<R> {
    fn run<D: Disk<R>>(self, disk: &mut D) -> Result<Done<R>, D::Error> {
        match self {
            Self::Sync => {
                let start = Instant::now();
                disk.sync().map(|()| Done::Synced(start.elapsed()))
            }
            Self::Copy(checkpoint) => {
                if let Some(records) = checkpoint
                    && let Some(records) = disk.begin_checkpoint(records)?
                {
                    return Ok(Done::Copied(Some((records.len(), Some(records)))));
                }
                Ok(Done::Copied(disk.continue_checkpoint()?.map(|count| (count, None))))
            }
            Self::Replace(count, Some(records)) => disk.checkpoint(records).map(|()| Done::Replaced(count)),
            Self::Replace(count, None) => disk.end_checkpoint().map(|()| Done::Replaced(count)),
        }
    }
}
