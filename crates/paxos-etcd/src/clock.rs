//! Sends clock readings to the node's process (its protocol state machine), which has no clock of its own. The readings
//! let leases expire on time even on a busy node.

use std::{
    io,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use paxos_coordination::{TICK, clock_reading};

use crate::shared::SharedState;

/// Starts the clock on its own thread, because the server's thread can be busy too. The thread exits once the server
/// has stopped.
pub(crate) fn start(shared: &Arc<SharedState>) -> io::Result<()> {
    let thread_name = format!("{} clock", shared.running.id);
    let weak_shared = Arc::downgrade(shared);
    let mut clock_time = Duration::ZERO;
    let mut last_read_at = Instant::now();

    let send_readings = move || {
        while let Some(send_result) =
            weak_shared.upgrade().map(|shared| (shared.running.ask)(clock_reading(clock_time)))
        {
            // Wait for the reply before reading the clock again, or leases could expire early. A busy node rejects this
            // reading and gets the next one.
            let _ = send_result.map(|reply| reply.blocking_recv());
            thread::sleep(TICK.saturating_sub(last_read_at.elapsed()));

            let now = Instant::now();
            clock_time += (now - last_read_at).min(MAX_CLOCK_STEP);
            last_read_at = now;
        }
    };
    thread::Builder::new().name(thread_name).spawn(send_readings).map(drop)
}

/// The furthest that the clock advances between two readings. If the node stalls for longer, the extra time doesn't
/// count, because its clients couldn't renew their leases during the stall.
const MAX_CLOCK_STEP: Duration = Duration::from_secs(1);
