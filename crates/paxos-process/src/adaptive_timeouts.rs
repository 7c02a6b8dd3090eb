//! Adaptive timeouts that give an election enough time on slow links and disks.
//!
//! [`AdaptiveTimeouts`] collects the measured round-trip and disk sync times ([`Delay`]) and lengthens each timer
//! according to what it is waiting for ([`Wait`]).

use alloc::collections::BTreeMap;
use core::{ops::RangeInclusive, time::Duration};

use crate::{NodeId, NodeSet};

/// What must happen before a timer fires for its process to make progress: see [`Process::wait`](crate::Process::wait).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Wait {
    /// Running nodes must hear from each other, for example a leader from its followers. The timer doesn't start an
    /// election.
    Contact,
    /// The known leader must send a message, or this node will try to replace it.
    Leader,
    /// This node doesn't know of a leader and must find either a leader or a quorum that is willing to vote.
    Probe,
    /// This node has opened a ballot and must be elected.
    Ballot,
    /// In a leaderless protocol, a request must be decided, or it will be restarted.
    Decision,
}

/// Adapts timeouts to slow links and disks, by lengthening the timers that are too short for a quorum. Real nodes and
/// the simulator follow the same three rules:
///
/// 1. **An election gets the [time it needs](Delay::timeout)**, based on the measured delays of the fastest quorum.
/// 2. **The nodes then take turns** in the order of their IDs. Random timeouts would have to be much longer to keep two
///    candidates apart.
/// 3. **Failed ballots back off exponentially**, because not every delay can be measured. Starting with the second
///    failure, each one doubles the timeout. A node that can't reach a quorum doesn't open ballots, so a long outage
///    doesn't delay the election that follows it.
///
/// A timer never becomes shorter than its configured duration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AdaptiveTimeouts {
    /// The delays of the peers that are currently responding.
    peers: BTreeMap<NodeId, Delay>,
    /// The expected duration of a sync on this node, which ignores a single stall: see [`synced`](Self::synced).
    expected_sync: Duration,
    last_sync: Duration,
    /// The number of recently failed ballots, which determines the backoff.
    failed_ballots: u32,
}

/// The measured delays of a peer or a group of nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Delay {
    /// The time it takes to send a message and receive the reply.
    pub round_trip: Duration,
    /// The time that a sync takes.
    pub sync: Duration,
    /// The duration of the last sync, or of the one in progress if that is longer. Unlike `sync`, this reveals a stall.
    pub last_sync: Duration,
}

impl AdaptiveTimeouts {
    /// Records the delay of `peer`. Pass `None` if the peer is not connected.
    pub fn measured(&mut self, peer: NodeId, delay: Option<Delay>) {
        match delay {
            Some(delay) => self.peers.insert(peer, delay),
            None => self.peers.remove(&peer),
        };
    }

    /// Records the duration of a sync on this node. Two consecutive slow syncs mark the disk as slow until a few fast
    /// ones follow. A single slow sync is treated as a stall, because the election that follows it shouldn't wait for a
    /// disk that is fast again.
    pub fn synced(&mut self, duration: Duration) {
        // Taking the shorter of the last two syncs ignores a single stall.
        let sustained = duration.min(self.last_sync).min(MAX_DELAY);
        self.expected_sync = sustained.max(self.expected_sync / SYNC_DECAY_FACTOR);
        self.last_sync = duration;
    }

    /// The duration of this node's last sync.
    #[must_use]
    pub const fn last_sync(&self) -> Duration {
        self.last_sync
    }

    /// The delay of `peer`, if it is connected.
    #[must_use]
    pub fn of_peer(&self, peer: NodeId) -> Option<Delay> {
        self.peers.get(&peer).copied()
    }

    /// The expected duration of a sync on this node. Its peers need this value for [`measured`](Self::measured).
    #[must_use]
    pub const fn sync(&self) -> Duration {
        self.expected_sync
    }

    /// Records that a timer fired while it was waiting for `wait`. A failed ballot increases the backoff, and any other
    /// timeout decreases it.
    pub fn fired(&mut self, wait: Wait) {
        self.failed_ballots = match wait {
            Wait::Ballot => MAX_FAILED_BALLOTS.min(self.failed_ballots + 1),
            Wait::Contact | Wait::Leader | Wait::Probe | Wait::Decision => self.failed_ballots.saturating_sub(1),
        };
    }

    /// The number of failed ballots that count towards the backoff.
    #[must_use]
    pub const fn failed_ballots(&self) -> u32 {
        self.failed_ballots
    }

    /// The delay of the slowest peer, using this node's sync time if that is longer. If there are no peers, returns
    /// this node's own delay.
    #[must_use]
    pub fn slowest(&self) -> Delay {
        self.peer_delays().map(|(_, delay)| delay).max_by_key(Delay::timeout).unwrap_or(self.local_delay())
    }

    /// The delay of the fastest quorum that contains this node, `id`. If no quorum is responding, the delay of the
    /// slowest peer is used instead.
    #[must_use]
    pub fn of_quorum(&self, id: NodeId, is_quorum: &dyn Fn(NodeSet) -> bool) -> Delay {
        // Whether this node and the peers that are no slower than `limit` form a quorum.
        let includes_quorum = |limit: &Delay| {
            let fast_peers = self.peer_delays().filter(|(_, delay)| delay.timeout() <= limit.timeout());
            is_quorum(fast_peers.map(|(peer, _)| peer).chain([id]).collect())
        };

        let delays = self.peer_delays().map(|(_, delay)| delay).chain([self.local_delay()]);
        delays.filter(includes_quorum).min_by_key(Delay::timeout).unwrap_or_else(|| self.slowest())
    }

    /// The range of durations for a timer that node `id` is setting now. `base` is its range on fast links and disks.
    /// Setting a timer for [`Wait::Contact`] or [`Wait::Leader`] also resets the backoff.
    pub fn start_timer(
        &mut self,
        id: NodeId,
        wait: Wait,
        is_quorum: &dyn Fn(NodeSet) -> bool,
        base: RangeInclusive<Duration>,
    ) -> RangeInclusive<Duration> {
        if matches!(wait, Wait::Contact | Wait::Leader) {
            self.failed_ballots = 0;
        }

        let (base_min, base_max) = base.into_inner();
        // Timers are set very often, so skip the search for a quorum if the whole cluster is fast.
        let delay = if self.slowest().timeout() <= base_min { Delay::default() } else { self.of_quorum(id, is_quorum) };
        let shortfall = delay.timeout().saturating_sub(base_min);

        // `extension` shifts the whole range, whereas `extra_jitter` raises only its upper end.
        let (extension, extra_jitter) = match wait {
            Wait::Contact => (shortfall, Duration::ZERO),
            Wait::Leader | Wait::Probe | Wait::Ballot => {
                let turn_length = shortfall.min(2 * (delay.round_trip + delay.sync));
                // Each connected peer with a lower ID takes its turn first.
                let earlier_turns = self.peers.range(..id).count() as u32;
                (shortfall + turn_length * earlier_turns, Duration::ZERO)
            }
            // Taking turns would always favour the clients of the same node, so add randomness instead.
            Wait::Decision => {
                let excess = delay.timeout().saturating_sub(base_max);
                (excess, excess)
            }
        };

        // The factor doubles from the second failure on. A single failure doesn't indicate slowness, because two
        // candidates may have split the vote.
        let backoff_factor = 1 << self.failed_ballots.saturating_sub(1);
        let lengthen = |duration: Duration| duration.saturating_mul(backoff_factor).saturating_add(extension);
        lengthen(base_min)..=lengthen(base_max).saturating_add(extra_jitter)
    }

    /// Returns the range of durations that starts later. Use it to combine the results of
    /// [`start_timer`](Self::start_timer) and [`MessageGaps`](crate::MessageGaps).
    #[must_use]
    pub fn longer(first: RangeInclusive<Duration>, second: RangeInclusive<Duration>) -> RangeInclusive<Duration> {
        if first.start() < second.start() { second } else { first }
    }

    /// This node's own delay, which involves its disk but no network.
    fn local_delay(&self) -> Delay {
        Delay::new(Duration::ZERO, self.expected_sync)
    }

    /// The delay of each peer. An exchange waits for the disks of both nodes, so the longer of the two sync times
    /// applies.
    fn peer_delays(&self) -> impl Iterator<Item = (NodeId, Delay)> {
        self.peers.iter().map(|(peer, delay)| (*peer, Delay { sync: delay.sync.max(self.expected_sync), ..*delay }))
    }
}

impl Delay {
    /// Creates a delay, capping `round_trip` and `sync` at two seconds each. Anything longer was probably an outage.
    #[must_use]
    pub fn new(round_trip: Duration, sync: Duration) -> Self {
        Self { round_trip: round_trip.min(MAX_DELAY), sync: sync.min(MAX_DELAY), last_sync: sync }
    }

    /// The shortest election timeout that works with this delay. An election takes two round trips and two syncs, and
    /// each of those syncs may have to wait for an earlier one. The timeout allows for one more round trip and one more
    /// sync.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        3 * self.round_trip + 5 * self.sync
    }
}

/// The cap on a measured round trip or sync.
const MAX_DELAY: Duration = Duration::from_secs(2);
/// Each fast sync reduces the expected sync duration by at most this factor.
const SYNC_DECAY_FACTOR: u32 = 4;
/// After this many failed ballots, timers are 16 times as long and stop growing.
const MAX_FAILED_BALLOTS: u32 = 5;

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// The shortest timer duration of node 2 in a cluster of three, in milliseconds.
    fn min_timeout_ms(timeouts: &mut AdaptiveTimeouts, wait: Wait) -> u128 {
        timeouts.start_timer(NodeId(2), wait, &|nodes| nodes.len() >= 2, 200 * MS..=400 * MS).start().as_millis()
    }

    #[test]
    fn a_slow_peer_counts_only_if_the_quorum_needs_it() {
        let mut timeouts = AdaptiveTimeouts::default();
        timeouts.measured(NodeId(1), Some(Delay::new(1_000 * MS, Duration::ZERO)));
        timeouts.measured(NodeId(3), Some(Delay::new(MS, MS)));
        assert_eq!(min_timeout_ms(&mut timeouts, Wait::Leader), 200);

        timeouts.measured(NodeId(3), None);
        assert_eq!([Wait::Contact, Wait::Leader].map(|wait| min_timeout_ms(&mut timeouts, wait)), [3_000, 5_000]);
    }

    #[test]
    fn one_slow_sync_is_a_stall_but_two_mean_a_slow_disk() {
        let mut timeouts = AdaptiveTimeouts::default();
        let timeout_after_sync = |millis| {
            timeouts.synced(millis * MS);
            min_timeout_ms(&mut timeouts, Wait::Contact)
        };

        assert_eq!([900, 1, 900, 900, 1, 1, 1].map(timeout_after_sync), [200, 200, 200, 4_500, 1_125, 281, 200]);
    }

    #[test]
    fn only_failed_ballots_back_off_and_a_known_leader_resets_the_backoff() {
        let mut timeouts = AdaptiveTimeouts::default();
        let mut timeout_after_firing = |wait| {
            timeouts.fired(wait);
            min_timeout_ms(&mut timeouts, Wait::Probe)
        };

        assert_eq!([Wait::Probe; 9].map(&mut timeout_after_firing), [200; 9]);
        assert_eq!([Wait::Ballot; 6].map(&mut timeout_after_firing), [200, 400, 800, 1_600, 3_200, 3_200]);
        assert_eq!(timeout_after_firing(Wait::Probe), 1_600);
        assert_eq!([Wait::Leader, Wait::Probe].map(|wait| min_timeout_ms(&mut timeouts, wait)), [200; 2]);
    }
}
