//! Which nodes can vote now, and how old the state of a node may be. `paxos-host` has the rules.

use std::{path::Path, time::SystemTime};

pub(crate) use paxos_host::readiness::is_settled;
pub use paxos_host::readiness::{Obstacle, Readiness, roughly, tolerated};

/// When the log in this data directory was last written, as the file system reports it.
#[must_use]
pub fn last_write(data: &Path) -> Option<SystemTime> {
    data.join("wal").metadata().and_then(|log| log.modified()).ok()
}
