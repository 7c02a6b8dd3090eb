//! Types that describe whether a node can currently vote and how stale its state may be. They are re-exported from
//! `paxos-host`, which implements the rules. For a node that isn't running, [`last_write`] shows how old its data is.

use std::{path::Path, time::SystemTime};

pub(crate) use paxos_host::readiness::is_settled;
pub use paxos_host::readiness::{Obstacle, Readiness};

/// Returns the modification time of the log in `data_directory`, or `None` if the file system can't report it.
#[must_use]
pub fn last_write(data_directory: &Path) -> Option<SystemTime> {
    data_directory.join("wal").metadata().and_then(|metadata| metadata.modified()).ok()
}
