//! Measures a link's round-trip time and finds out how long the peer's disk syncs take.
//!
//! A *ping* is an empty frame sent along with the messages, and the peer replies with a [`Pong`] along with its
//! heartbeats.

use std::{
    convert::Infallible,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use paxos_process::Delay;
use serde::{Deserialize, Serialize};
use tokio::{
    sync::Notify,
    time::{Instant, sleep},
};

/// The reply to a ping. Its frame starts with `Past::NONE`, a placeholder for the report of stored data that a
/// heartbeat can carry. The pong comes next, followed by [`Delay::last_sync`].
#[derive(Serialize, Deserialize)]
pub(crate) struct Pong {
    /// How long a disk sync takes on the sender.
    pub(crate) sync: Duration,
    /// The artificial delay that the sender adds to its messages. Pings and pongs aren't delayed.
    pub(crate) delay: Duration,
}

/// Schedules and times the pings on one connection. At most one ping is in flight at a time.
#[derive(Default)]
pub(super) struct Pinger {
    state: Mutex<PingState>,
    pong_received: Notify,
}

#[derive(Default)]
struct PingState {
    /// Whether a ping should be sent now.
    is_due: bool,
    /// When the ping in flight was sent.
    sent_at: Option<Instant>,
    previous_round_trip: Option<Duration>,
}

impl Pinger {
    /// Schedules the pings, calling `wake` whenever one is due. The next ping is scheduled only after a pong has
    /// arrived.
    pub(super) async fn run(&self, wake: impl Fn()) -> Infallible {
        let mut interval = Duration::ZERO; // send the second ping at once, since a measurement needs two
        loop {
            self.lock().is_due = true;
            wake();
            self.pong_received.notified().await;
            sleep(interval).await;
            interval = PING_INTERVAL;
        }
    }

    /// Starts timing a ping if one is due. If this returns true, the caller must send the ping now.
    pub(super) fn start_if_due(&self) -> bool {
        let mut state = self.lock();
        if state.is_due {
            state.sent_at = Some(Instant::now());
        }
        std::mem::take(&mut state.is_due)
    }

    /// Handles a pong and returns the peer's measured delay, or `None` for the first pong or an unexpected one.
    /// `own_delay` is the artificial delay that this node adds to its messages.
    pub(super) fn on_pong(&self, pong: &Pong, last_sync: Duration, own_delay: Duration) -> Option<Delay> {
        let mut state = self.lock();
        let latest_round_trip = state.sent_at.take()?.elapsed();
        self.pong_received.notify_one();

        // Use the faster of the last two round trips, because a single late pong indicates a stall or an outage rather
        // than a slow link.
        let previous_round_trip = state.previous_round_trip.replace(latest_round_trip)?;
        let round_trip = latest_round_trip.min(previous_round_trip);

        // Pings bypass the artificial delays, so add those of both directions.
        let &Pong { sync: peer_sync_time, delay: peer_delay } = pong;
        let message_round_trip = round_trip.saturating_add(own_delay).saturating_add(peer_delay);
        let mut delay = Delay::new(message_round_trip, peer_sync_time);
        delay.last_sync = last_sync;
        Some(delay)
    }

    fn lock(&self) -> MutexGuard<'_, PingState> {
        self.state.lock().expect("the lock is never poisoned")
    }
}

/// The time between receiving a pong and sending the next ping.
const PING_INTERVAL: Duration = Duration::from_millis(200);
