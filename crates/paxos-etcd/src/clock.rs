//! Sends clock readings to the process, so that leases expire on time even on a busy node.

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
    let name = format!("{} clock", shared.running.id);
    let shared = Arc::downgrade(shared);
    let mut time = Duration::ZERO;
    let mut last_reading = Instant::now();

    let send_readings = move || {
        while let Some(sent) = shared.upgrade().map(|shared| (shared.running.ask)(clock_reading(time))) {
            let _ = sent.map(|reply| reply.blocking_recv()); // a busy node skips this reading and gets the next one
            thread::sleep(TICK.saturating_sub(last_reading.elapsed()));

            let now = Instant::now();
            time += (now - last_reading).min(MAX_CLOCK_STEP);
            last_reading = now;
        }
    };
    thread::Builder::new().name(name).spawn(send_readings).map(drop)
}

/// The furthest that the clock advances between two readings. If the node stalls for longer, the extra time doesn't
/// count, because its clients couldn't renew their leases during the stall.
const MAX_CLOCK_STEP: Duration = Duration::from_secs(1);
