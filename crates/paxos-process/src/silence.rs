//! How long a follower waits for a silent leader, and a leader for silent followers.

use core::{ops::RangeInclusive, time::Duration};

use crate::NodeId;

/// The messages for which a timer waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Awaited {
    /// Those of this node, such as the leader. The process sets the timer again at each sign of life of this node.
    Node(NodeId),
    /// Those of any other node, such as the answers to a leader. The timer runs on when they arrive.
    Others,
}

/// Adapts the length of the timers that [wait for another node](crate::Process::awaited). Real nodes and the simulator use the
/// same two rules:
///
/// - If the connection of that node is closed, it has probably crashed, and the timers are [short](Self::hurried).
/// - If it was silent for a while and then continued, it is slow, and the timers are [longer](Self::length).
///
/// Neither rule can break a protocol, because such a timer may fire at any time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Silence {
    /// The last sign of life, and its time.
    heard: Option<(Awaited, Duration)>,
    /// The longest recent time between two signs of life.
    longest: Duration,
}

impl Silence {
    /// The length of a timer whose node has closed its connection. The timer has the length `usual` otherwise.
    ///
    /// It is still random, so that the followers do not all start an election at the same time.
    #[must_use]
    pub fn hurried(usual: &RangeInclusive<Duration>) -> RangeInclusive<Duration> {
        Duration::ZERO..=usual.end().saturating_sub(*usual.start()) / 2
    }

    /// The length of a timer that is set at the time `now`. It is `usual`, but at least three times the longest recent silence,
    /// and at most four times as long as `usual`.
    ///
    /// Like the timeout of TCP, it follows the measured delays (RFC 6298). But a busy disk causes few and long delays, so the
    /// longest one counts, and not their mean.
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

    /// Notes a sign of life. Call this when a message of another node arrives while a timer waits for [`Awaited::Others`].
    pub fn hear(&mut self, awaited: Awaited, now: Duration, usual: &RangeInclusive<Duration>) {
        if let Some((_, before)) = self.heard.replace((awaited, now)).filter(|(heard, _)| *heard == awaited) {
            let silence = now.saturating_sub(before);
            // A longer silence was an outage, and says nothing about the usual delays.
            let counts = silence <= usual.start().saturating_mul(MOST);
            let faded = self.longest.mul_f64(1.0 - silence.min(MEMORY).div_duration_f64(MEMORY));
            self.longest = if counts { faded.max(silence) } else { faded };
        }
    }
}

/// The shortest length of a timer grows at most by this factor.
const MOST: u32 = 4;
/// After this time, about a third of a measured silence still counts.
const MEMORY: Duration = Duration::from_secs(300);

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// The shortest and the longest timer in milliseconds, after these times between the signs of life of the nodes.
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
