//! Functions that the simulator and the thread backend share: they derive a node's timeouts, and measure the size of
//! its messages and records.

use std::time::Duration;

use paxos_codec::encoded_len;
use paxos_messages::Timeouts;
use serde::Serialize;

use crate::Timing;

/// Converts a setting's timing to the timeouts that a node uses.
pub(crate) fn node_timeouts(timing: &Timing) -> Timeouts {
    let range = |(min, max)| Duration::from_nanos(min)..=Duration::from_nanos(max);
    let heartbeat = Duration::from_nanos(timing.heartbeat);
    Timeouts { heartbeat, election: range(timing.election), retry: range(timing.retry) }
}

/// Returns the size of a value on the network or on disk, in bytes, including the frame around it.
pub(crate) fn framed_size(value: &impl Serialize) -> u64 {
    const FRAME_OVERHEAD_BYTES: u64 = 12;
    FRAME_OVERHEAD_BYTES + encoded_len(value).map_or(0, |bytes| bytes as u64)
}
