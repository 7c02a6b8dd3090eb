//! Measures the round trip of a link, and asks the peer how long its syncs take.
//!
//! A *ping* is an empty frame among the messages. The peer answers with a [`Pong`] among its heartbeats. An earlier
//! version ignores empty frames and sends none, so it never gets a pong that it could not read.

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

/// The answer to a ping. In its frame, it follows an empty past. [`Delay::last_sync`] comes after it, if the hello has
/// asked for this.
#[derive(Serialize, Deserialize)]
pub(crate) struct Pong {
    /// The time that a sync of the sender takes.
    pub(crate) sync: Duration,
    /// The time by which the sender delays its messages on purpose. Pings and pongs are not delayed.
    pub(crate) delay: Duration,
}

/// The pings of one connection. At most one is under way.
#[derive(Default)]
pub(super) struct Pings {
    state: Mutex<State>,
    is_answered: Notify,
}

#[derive(Default)]
struct State {
    is_due: bool,
    sent: Option<Instant>,
    round_trip: Option<Duration>,
}

impl Pings {
    /// Calls `wake` whenever a ping is due.
    pub(super) async fn run(&self, wake: impl Fn()) -> Infallible {
        let mut pause = Duration::ZERO; // the first result needs two pings
        loop {
            self.state().is_due = true;
            wake();
            self.is_answered.notified().await;
            sleep(std::mem::replace(&mut pause, PAUSE)).await;
        }
    }

    /// Whether the caller must send a ping now.
    pub(super) fn begin(&self) -> bool {
        let mut state = self.state();
        if state.is_due {
            state.sent = Some(Instant::now());
        }
        std::mem::take(&mut state.is_due)
    }

    /// Returns the delay of the peer, from the second answered ping on. This node delays its own messages by `delay`.
    pub(super) fn end(&self, pong: &Pong, last_sync: Option<Duration>, delay: Duration) -> Option<Delay> {
        let mut state = self.state();
        let last = state.sent.take()?.elapsed();
        self.is_answered.notify_one();
        // One late answer shows a pause or an outage, and not a slow link.
        let round_trip = last.min(state.round_trip.replace(last)?);
        let mut measured = Delay::new(round_trip.saturating_add(delay).saturating_add(pong.delay), pong.sync);
        measured.last_sync = last_sync.unwrap_or(pong.sync);
        Some(measured)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the lock is never poisoned")
    }
}

/// The time from a pong to the next ping.
const PAUSE: Duration = Duration::from_millis(200);
