//! Adaptive failure detection: how long a follower waits for a silent leader, and a leader for silent followers.

use core::{ops::RangeInclusive, time::Duration};

use crate::NodeId;

/// The messages that a timer is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Awaited {
    /// Messages from this node, such as the leader. The process restarts the timer at each sign of life from the node.
    Node(NodeId),
    /// Messages from any other node, such as the replies to a leader. The timer keeps running when they arrive.
    Others,
}

/// Adapts the duration of timers that [wait for another node](crate::Process::awaited). Real nodes and the simulator
/// follow the same two rules:
///
/// - If that node's connection closes, it has probably crashed, so the timers are [shortened](Self::hurried).
/// - If it goes silent for a while and then resumes, it is slow, so the timers are [lengthened](Self::length).
///
/// Neither rule can break a protocol, because it is safe for such a timer to fire at any time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Silence {
    /// The last sign of life, and when it arrived.
    heard: Option<(Awaited, Duration)>,
    /// The longest recent gap between two signs of life.
    longest: Duration,
}

impl Silence {
    /// The duration of a timer after the awaited node has closed its connection. `usual` is its normal duration.
    ///
    /// The duration is still random, so that the followers don't all start an election at the same time.
    #[must_use]
    pub fn hurried(usual: &RangeInclusive<Duration>) -> RangeInclusive<Duration> {
        Duration::ZERO..=usual.end().saturating_sub(*usual.start()) / 2
    }

    /// The duration of a timer that is set at time `now`. The `usual` range is shifted so that it starts at no less
    /// than three times the longest recent silence, but its start grows by at most a factor of four.
    ///
    /// Like TCP's retransmission timeout (RFC 6298), the duration follows the measured delays. It uses the longest
    /// delay rather than the mean, because a busy disk causes delays that are rare but long.
    pub fn length(
        &mut self,
        awaited: Awaited,
        now: Duration,
        usual: RangeInclusive<Duration>,
    ) -> RangeInclusive<Duration> {
        if awaited != Awaited::Others {
            self.hear(awaited, now, &usual);
        }
        let (shortest, longest) = usual.into_inner();
        let added = self.longest.saturating_mul(3).clamp(shortest, shortest.saturating_mul(MOST)) - shortest;
        shortest + added..=longest.saturating_add(added)
    }

    /// Records a sign of life. Call this when a message from another node arrives while a timer is waiting for
    /// [`Awaited::Others`].
    pub fn hear(&mut self, awaited: Awaited, now: Duration, usual: &RangeInclusive<Duration>) {
        if let Some((_, before)) = self.heard.replace((awaited, now)).filter(|(heard, _)| *heard == awaited) {
            let silence = now.saturating_sub(before);
            // A longer silence was an outage and says nothing about the usual delays.
            let counts = silence <= usual.start().saturating_mul(MOST);
            let faded = self.longest.mul_f64(1.0 - silence.min(MEMORY).div_duration_f64(MEMORY));
            self.longest = if counts { faded.max(silence) } else { faded };
        }
    }
}

/// The maximum factor by which a timer's shortest duration can grow.
const MOST: u32 = 4;
/// A measured silence decays to about a third of its value over this period.
const MEMORY: Duration = Duration::from_secs(300);

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// The shortest and longest timer duration in milliseconds, after the given gaps between the nodes' signs of life.
    fn after(silences: impl IntoIterator<Item = (u8, u32)>) -> (u128, u128) {
        let (mut silence, mut now) = (Silence::default(), Duration::ZERO);
        let lengths = [(1, 0)].into_iter().chain(silences).map(|(node, silent)| {
            now += silent * MS;
            silence.length(Awaited::Node(NodeId(node)), now, 200 * MS..=400 * MS)
        });
        lengths.fold((0, 0), |_, length| (length.start().as_millis(), length.end().as_millis()))
    }

    #[test]
    fn timers_grow_with_the_longest_recent_silence() {
        assert_eq!(after([(1, 40), (1, 66)]), (200, 400));
        assert_eq!(after([(1, 150), (1, 0)]), (450, 650));
        assert_eq!(after([(1, 700)]), (800, 1_000), "the limit");
        assert_eq!(after([(1, 900)]), (200, 400), "an outage");
        assert_eq!(after([(2, 300)]), (200, 400), "an election");
        assert_eq!(after([(1, 150)].into_iter().chain([(1, 40); 7_500])), (200, 400), "five minutes later");
    }

    #[test]
    fn a_leader_measures_the_messages_and_not_its_timer() {
        let (mut silence, usual) = (Silence::default(), 200 * MS..=400 * MS);
        silence.hear(Awaited::Others, Duration::ZERO, &usual);
        assert_eq!(silence.length(Awaited::Others, 100 * MS, usual.clone()), usual);
        silence.hear(Awaited::Others, 150 * MS, &usual);
        assert_eq!(silence.length(Awaited::Others, 500 * MS, usual), 450 * MS..=650 * MS);
    }

    #[test]
    fn a_closed_connection_leaves_only_a_random_time() {
        assert_eq!(Silence::hurried(&(200 * MS..=400 * MS)), Duration::ZERO..=100 * MS);
        assert_eq!(Silence::hurried(&(200 * MS..=200 * MS)), Duration::ZERO..=Duration::ZERO);
    }
}
