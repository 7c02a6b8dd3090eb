//! Adaptive failure detection: how long a follower waits for a silent leader, and a leader for silent followers.
//!
//! A *sign of life* is a message that shows that the awaited node is running, such as a heartbeat. A *silence* is the
//! gap between two of them.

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
/// - If that node's connection closes, it has probably crashed, so the timers are [shortened](Self::after_disconnect).
/// - If it goes silent for a while and then resumes, it is slow, so the timers are [lengthened](Self::start_timer).
///
/// Neither rule can break a protocol, because it is safe for such a timer to fire at any time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageGaps {
    /// The source of the last sign of life, and the time at which it arrived.
    last_sign_of_life: Option<(Awaited, Duration)>,
    /// The longest recent gap between two signs of life.
    longest_silence: Duration,
}

impl MessageGaps {
    /// The shortened duration of a timer after the awaited node has closed its connection. `base` is its normal
    /// duration.
    ///
    /// The duration is still random, so that the followers don't all start an election at the same time.
    #[must_use]
    pub fn after_disconnect(base: &RangeInclusive<Duration>) -> RangeInclusive<Duration> {
        Duration::ZERO..=base.end().saturating_sub(*base.start()) / 2
    }

    /// The range of durations for a timer that is set at time `now`. The `base` range is shifted so that it starts at
    /// no less than three times the longest recent silence, but its start grows by at most a factor of four.
    ///
    /// Like TCP's retransmission timeout (RFC 6298), the duration follows the measured delays. It uses the longest
    /// delay rather than the mean, because a busy disk causes delays that are rare but long.
    pub fn start_timer(
        &mut self,
        awaited: Awaited,
        now: Duration,
        base: RangeInclusive<Duration>,
    ) -> RangeInclusive<Duration> {
        // A timer that waits for one node is restarted at each sign of life, so this call implies one.
        if awaited != Awaited::Others {
            self.on_message(awaited, now, &base);
        }

        let (base_min, base_max) = base.into_inner();
        let max_start = base_min.saturating_mul(MAX_GROWTH_FACTOR);
        let start = self.longest_silence.saturating_mul(SILENCE_MARGIN_FACTOR).clamp(base_min, max_start);
        let extension = start - base_min;
        base_min + extension..=base_max.saturating_add(extension)
    }

    /// Records a sign of life. Call this when a message from another node arrives while a timer is waiting for
    /// [`Awaited::Others`].
    pub fn on_message(&mut self, awaited: Awaited, now: Duration, base: &RangeInclusive<Duration>) {
        let Some((previous_source, previous_time)) = self.last_sign_of_life.replace((awaited, now)) else { return };
        if previous_source != awaited {
            return; // the gap between two different sources isn't a silence of either
        }

        let silence = now.saturating_sub(previous_time);
        let decay = silence.min(DECAY_PERIOD).div_duration_f64(DECAY_PERIOD);
        let decayed = self.longest_silence.mul_f64(1.0 - decay);

        // A silence this long was an outage and says nothing about the normal delays.
        let is_outage = silence > base.start().saturating_mul(MAX_GROWTH_FACTOR);
        self.longest_silence = if is_outage { decayed } else { decayed.max(silence) };
    }
}

/// The maximum factor by which a timer's shortest duration can grow.
const MAX_GROWTH_FACTOR: u32 = 4;
/// A timer should outlast the longest recent silence by this factor.
const SILENCE_MARGIN_FACTOR: u32 = 3;
/// A measured silence decays to about a third of its value over this period.
const DECAY_PERIOD: Duration = Duration::from_secs(300);

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// Returns the shortest and longest timer duration after a series of signs of life. Each item of `gaps` is the
    /// sending node and the time since the previous sign of life. All times are in milliseconds.
    fn timeout_after(gaps: impl IntoIterator<Item = (u8, u32)>) -> (u128, u128) {
        let mut message_gaps = MessageGaps::default();
        let mut now = Duration::ZERO;
        let timeouts = [(1, 0)].into_iter().chain(gaps).map(|(node, gap_ms)| {
            now += gap_ms * MS;
            message_gaps.start_timer(Awaited::Node(NodeId(node)), now, 200 * MS..=400 * MS)
        });
        let last_timeout = timeouts.last().unwrap();
        (last_timeout.start().as_millis(), last_timeout.end().as_millis())
    }

    #[test]
    fn timers_grow_with_the_longest_recent_silence() {
        assert_eq!(timeout_after([(1, 40), (1, 66)]), (200, 400));
        assert_eq!(timeout_after([(1, 150), (1, 0)]), (450, 650));
        assert_eq!(timeout_after([(1, 700)]), (800, 1_000), "the limit");
        assert_eq!(timeout_after([(1, 900)]), (200, 400), "an outage");
        assert_eq!(timeout_after([(2, 300)]), (200, 400), "an election");
        assert_eq!(timeout_after([(1, 150)].into_iter().chain([(1, 40); 7_500])), (200, 400), "five minutes later");
    }

    #[test]
    fn a_leader_measures_the_gaps_between_messages_not_between_timers() {
        let mut message_gaps = MessageGaps::default();
        let base = 200 * MS..=400 * MS;

        message_gaps.on_message(Awaited::Others, Duration::ZERO, &base);
        assert_eq!(message_gaps.start_timer(Awaited::Others, 100 * MS, base.clone()), base);

        message_gaps.on_message(Awaited::Others, 150 * MS, &base);
        assert_eq!(message_gaps.start_timer(Awaited::Others, 500 * MS, base), 450 * MS..=650 * MS);
    }

    #[test]
    fn a_closed_connection_shortens_the_timer_to_a_random_delay() {
        assert_eq!(MessageGaps::after_disconnect(&(200 * MS..=400 * MS)), Duration::ZERO..=100 * MS);
        assert_eq!(MessageGaps::after_disconnect(&(200 * MS..=200 * MS)), Duration::ZERO..=Duration::ZERO);
    }
}
