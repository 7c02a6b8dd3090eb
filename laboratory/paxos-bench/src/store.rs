//! What simulated nodes and threads have in common: their timeouts, and the size of their messages and records.

use std::time::Duration;

use paxos_codec::encoded_len;
use paxos_messages::Timeouts;
use serde::Serialize;

use crate::Timing;

/// The timeouts of the nodes.
pub(crate) fn timeouts(timing: &Timing) -> Timeouts {
    let range = |(least, most)| Duration::from_nanos(least)..=Duration::from_nanos(most);
    let heartbeat = Duration::from_nanos(timing.heartbeat);
    Timeouts { heartbeat, election: range(timing.election), retry: range(timing.retry) }
}

/// The size of a value on the network or on the disk in bytes, including its frame.
pub(crate) fn size(value: &impl Serialize) -> u64 {
    const FRAME: u64 = 12;
    FRAME + encoded_len(value).map_or(0, |bytes| bytes as u64)
}
