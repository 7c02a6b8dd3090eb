//! Tells the process the time, so that leases also end on time on a busy node.

use std::{
    io,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use paxos_coordination::{TICK, clock_reading};

use crate::shared::Shared;

/// Starts a thread, because the thread of the server can be busy too. It ends after the server.
pub(crate) fn start(shared: &Arc<Shared>) -> io::Result<()> {
    let (name, shared) = (format!("{} clock", shared.running.id), Arc::downgrade(shared));
    let (mut time, mut last) = (Duration::ZERO, Instant::now());
    let tell = move || {
        while let Some(asked) = shared.upgrade().map(|shared| (shared.running.ask)(clock_reading(time))) {
            let _ = asked.map(|reply| reply.blocking_recv()); // a busy node gets the next reading
            thread::sleep(TICK.saturating_sub(last.elapsed()));
            let now = Instant::now();
            (time, last) = (time + (now - last).min(LONGEST_PAUSE), now);
        }
    };
    thread::Builder::new().name(name).spawn(tell).map(drop)
}

/// A longer pause of the node counts only this much, because its clients could not renew their leases meanwhile.
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
