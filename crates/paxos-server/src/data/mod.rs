//! The small files that a node stores in its data directory alongside the log, and the file for its recording.

pub(crate) mod bookmark;
pub(crate) mod disagreement;
pub(crate) mod markers;
pub(crate) mod members_file;
pub(crate) mod programs;
pub(crate) mod run_file;
