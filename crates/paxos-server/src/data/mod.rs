//! The small files that a node keeps beside its log.

pub(crate) mod bookmark;
pub(crate) mod disagreement;
pub(crate) mod marks;
pub(crate) mod members_file;
pub(crate) mod programs;
