//! How much time an election gets on slow links and disks.

use alloc::collections::BTreeMap;
use core::{ops::RangeInclusive, time::Duration};

use crate::{NodeId, NodeSet};

/// What must happen before a timer fires, so that its process makes progress: see [`Process::wait`](crate::Process::wait).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Wait {
    /// Running nodes must hear from each other, such as a leader from its followers. The timer starts no election.
    Contact,
    /// The known leader must send a message. Otherwise this node tries to replace it.
    Leader,
    /// This node knows no leader, and must find one, or a quorum that would vote.
    Probe,
    /// This node has opened a ballot, and must be elected.
    Ballot,
    /// In a protocol without a leader, a request must be decided. Otherwise it begins again.
    Decision,
}

/// Makes timers longer if they are too short for the links and disks of a quorum. Real nodes and the simulator use the same
/// three rules:
///
/// 1. **An election gets the [time that it needs](Delay::timeout)**, by the measured delays of the quickest quorum.
/// 2. **The nodes then take turns**, in the order of their IDs. Random times would have to be much longer to keep two candidates
///    apart.
/// 3. **Failed ballots back off**, because not every delay can be measured. From the second failure on, each one doubles the time.
///    A node without a quorum opens no ballot, so a long outage does not delay the election after it.
///
/// No timer becomes shorter than its setting.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pace {
    /// The delays of the peers that answer now.
    peers: BTreeMap<NodeId, Delay>,
    sync: Duration,
    last_sync: Duration,
    failed_ballots: u32,
}

/// How slow a peer is, or a group of nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Delay {
    /// The time for a message and its answer.
    pub round_trip: Duration,
    /// The time for a sync.
    pub sync: Duration,
    /// The time of the last sync, or of the running one if this is longer. Unlike `sync`, it shows a stall.
    pub last_sync: Duration,
}

impl Pace {
    /// Notes the delay of `peer`. It is `None` if the peer is not connected.
    pub fn measured(&mut self, peer: NodeId, delay: Option<Delay>) {
        match delay {
            Some(delay) => self.peers.insert(peer, delay),
            None => self.peers.remove(&peer),
        };
    }

    /// Notes the time of a sync of this node. Two slow ones in a row count, and are forgotten after a few quick ones. A single one
    /// was a stall, and the election after it must not wait for a disk that is quick again.
    pub fn synced(&mut self, time: Duration) {
        self.sync = time.min(self.last_sync).min(SLOWEST).max(self.sync / 4);
        self.last_sync = time;
    }

    /// The time of the last sync of this node.
    #[must_use]
    pub const fn last_sync(&self) -> Duration {
        self.last_sync
    }

    /// The delay of `peer`, if it is connected.
    #[must_use]
    pub fn of_peer(&self, peer: NodeId) -> Option<Delay> {
        self.peers.get(&peer).copied()
    }

    /// The time that a sync of this node probably takes. The peers need it for [`measured`](Self::measured).
    #[must_use]
    pub const fn sync(&self) -> Duration {
        self.sync
    }

    /// The connected peers whose last syncs took less than `time`.
    #[must_use]
    pub fn syncing_within(&self, time: Duration) -> NodeSet {
        self.peers.iter().filter(|(_, delay)| delay.last_sync < time).map(|(peer, _)| *peer).collect()
    }

    /// A timer has fired while it waited for this.
    pub fn fired(&mut self, wait: Wait) {
        self.failed_ballots = match wait {
            Wait::Ballot => MOST_FAILURES.min(self.failed_ballots + 1),
            Wait::Contact | Wait::Leader | Wait::Probe | Wait::Decision => self.failed_ballots.saturating_sub(1),
        };
    }

    /// The number of failed ballots that count for the back-off.
    #[must_use]
    pub const fn failed_ballots(&self) -> u32 {
        self.failed_ballots
    }

    /// The delay of this node and of its slowest peer.
    #[must_use]
    pub fn slowest(&self) -> Delay {
        self.delays().map(|(_, delay)| delay).max_by_key(Delay::timeout).unwrap_or(self.own())
    }

    /// The delay of the quickest quorum that contains this node, `id`. If no quorum answers, the slowest peer counts.
    #[must_use]
    pub fn of_quorum(&self, id: NodeId, is_quorum: &dyn Fn(NodeSet) -> bool) -> Delay {
        let is_enough = |limit: &Delay| {
            let quick = self.delays().filter(|(_, delay)| delay.timeout() <= limit.timeout());
            is_quorum(quick.map(|(peer, _)| peer).chain([id]).collect())
        };
        let delays = self.delays().map(|(_, delay)| delay).chain([self.own()]);
        delays.filter(is_enough).min_by_key(Delay::timeout).unwrap_or_else(|| self.slowest())
    }

    /// The length of a timer of node `id` that is set now, and has the length `usual` on quick links and disks.
    pub fn length(
        &mut self,
        id: NodeId,
        wait: Wait,
        is_quorum: &dyn Fn(NodeSet) -> bool,
        usual: RangeInclusive<Duration>,
    ) -> RangeInclusive<Duration> {
        if matches!(wait, Wait::Contact | Wait::Leader) {
            self.failed_ballots = 0;
        }
        let (shortest, longest) = usual.into_inner();
        // Most batches set a timer, so a quick cluster does not search for its quorum.
        let delay = if self.slowest().timeout() <= shortest { Delay::default() } else { self.of_quorum(id, is_quorum) };
        let lacking = delay.timeout().saturating_sub(shortest);
        let (added, spread) = match wait {
            Wait::Contact => (lacking, Duration::ZERO),
            Wait::Leader | Wait::Probe | Wait::Ballot => {
                let turn = lacking.min(2 * (delay.round_trip + delay.sync));
                (lacking + turn * self.peers.range(..id).count() as u32, Duration::ZERO)
            }
            // Turns would always favour the clients of the same node.
            Wait::Decision => (delay.timeout().saturating_sub(longest), delay.timeout().saturating_sub(longest)),
        };
        // One failure is no sign of slowness, because two candidates can split the votes.
        let factor = 1 << self.failed_ballots.saturating_sub(1);
        let longer = |time: Duration| time.saturating_mul(factor).saturating_add(added);
        longer(shortest)..=longer(longest).saturating_add(spread)
    }

    /// The longer one of two lengths, such as those from [`length`](Self::length) and from [`Silence`](crate::Silence).
    #[must_use]
    pub fn longer(one: RangeInclusive<Duration>, other: RangeInclusive<Duration>) -> RangeInclusive<Duration> {
        if one.start() < other.start() { other } else { one }
    }

    fn own(&self) -> Delay {
        Delay::new(Duration::ZERO, self.sync)
    }

    /// An exchange with a peer waits for the disks of both nodes.
    fn delays(&self) -> impl Iterator<Item = (NodeId, Delay)> {
        self.peers.iter().map(|(peer, delay)| (*peer, Delay { sync: delay.sync.max(self.sync), ..*delay }))
    }
}

impl Delay {
    /// Each time counts up to two seconds. A longer one was probably an outage.
    #[must_use]
    pub fn new(round_trip: Duration, sync: Duration) -> Self {
        Self { round_trip: round_trip.min(SLOWEST), sync: sync.min(SLOWEST), last_sync: sync }
    }

    /// The shortest election timeout that works. An election takes two round trips and two syncs, and each of these syncs can
    /// have to wait for an earlier one.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        3 * self.round_trip + 5 * self.sync
    }
}

const SLOWEST: Duration = Duration::from_secs(2);
/// After this many failed ballots, timers are 16 times as long, and grow no more.
const MOST_FAILURES: u32 = 5;

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// The shortest timer of n2 of three nodes, in milliseconds.
    fn shortest(pace: &mut Pace, wait: Wait) -> u128 {
        pace.length(NodeId(2), wait, &|nodes| 2 <= nodes.len(), 200 * MS..=400 * MS).start().as_millis()
    }

    #[test]
    fn a_slow_peer_counts_only_if_the_quorum_needs_it() {
        let mut pace = Pace::default();
        pace.measured(NodeId(1), Some(Delay::new(1_000 * MS, Duration::ZERO)));
        pace.measured(NodeId(3), Some(Delay::new(MS, MS)));
        assert_eq!(shortest(&mut pace, Wait::Leader), 200);
        pace.measured(NodeId(3), None);
        assert_eq!([Wait::Contact, Wait::Leader].map(|wait| shortest(&mut pace, wait)), [3_000, 5_000]);
    }

    #[test]
    fn one_slow_sync_is_a_stall_and_two_are_a_slow_disk() {
        let mut pace = Pace::default();
        let after = |time| {
            pace.synced(time * MS);
            shortest(&mut pace, Wait::Contact)
        };
        assert_eq!([900, 1, 900, 900, 1, 1, 1].map(after), [200, 200, 200, 4_500, 1_125, 281, 200]);
    }

    #[test]
    fn only_failed_ballots_back_off_and_a_leader_ends_this() {
        let mut pace = Pace::default();
        let mut fail = |wait| {
            pace.fired(wait);
            shortest(&mut pace, Wait::Probe)
        };
        assert_eq!([Wait::Probe; 9].map(&mut fail), [200; 9]);
        assert_eq!([Wait::Ballot; 6].map(&mut fail), [200, 400, 800, 1_600, 3_200, 3_200]);
        assert_eq!(fail(Wait::Probe), 1_600);
        assert_eq!([Wait::Leader, Wait::Probe].map(|wait| shortest(&mut pace, wait)), [200; 2]);
    }
}
