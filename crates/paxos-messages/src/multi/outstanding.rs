//! Loss detection: distinguishes a lossy link from a slow one, so that a node retries only what was probably lost.

use alloc::collections::{BTreeMap, BTreeSet};

use super::RetryBackoff;

/// Tracks the numbered items that a node is waiting for, such as slots or parts of a snapshot, and decides which of
/// them to retry. See [`Tuning::detects_loss`](crate::Tuning::detects_loss).
///
/// A slow link delays the items but delivers them roughly in order, whereas a lossy link leaves gaps. As in TCP's RACK
/// algorithm (RFC 8985), there are two cases:
///
/// - **An item is overtaken** by one that was sent later. It is probably lost, so the node retries it promptly.
/// - **Nothing arrives.** The items may still be queued, and copies would only lengthen the queue. The node backs off
///   (see [`RetryBackoff`]) and retries only the first and the last item, along with any that have been overtaken
///   before. If all items were lost, the last one now overtakes the others. If only the first one arrives, the next
///   timeout retries a limited number of items from the front.
///
/// Items must first be sent in the order of their numbers. A protocol has no clock, so the node calls
/// [`tick`](Self::tick) at regular intervals, and all times are measured in these ticks.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[doc(alias = "loss detection")]
pub struct Outstanding {
    /// The items that have been sent but haven't arrived, by number.
    items: BTreeMap<u64, Item>,
    /// The items that must be retried now.
    due: BTreeSet<u64>,
    /// One more than the highest item number that has been sent.
    sent_end: u64,
    /// One more than the highest item number that has arrived.
    arrived_end: u64,
    /// The value of `arrived_end` at the previous tick.
    arrived_end_at_last_tick: u64,
    /// The number of ticks that a recent item took to arrive.
    round_trip_ticks: u32,
    /// Whether anything has arrived since the last tick, even a duplicate.
    has_heard_since_tick: bool,
    /// The second-lowest outstanding item at the last timeout. If it is the lowest at the next timeout, only one item
    /// at the front has arrived in between.
    second_item_at_timeout: Option<u64>,
    /// Decides how many silent ticks count as a timeout.
    backoff: RetryBackoff,
}

/// The retry state of one outstanding item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Item {
    /// The number of ticks since the latest copy was sent.
    age: u32,
    /// The lowest item whose *first* copy is sent after the latest copy of this one. Lower items can't overtake this
    /// one, even if they are retried later, because a reply doesn't say which copy of a retried item it belongs to
    /// (Karn's algorithm, RFC 6298).
    successor: u64,
    /// Whether the item has been sent more than once.
    is_retried: bool,
}

impl Outstanding {
    /// Creates a tracker that isn't waiting for any items.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            items: BTreeMap::new(),
            due: BTreeSet::new(),
            sent_end: 0,
            arrived_end: 0,
            arrived_end_at_last_tick: 0,
            round_trip_ticks: 0,
            has_heard_since_tick: false,
            second_item_at_timeout: None,
            backoff: RetryBackoff::NEW,
        }
    }

    /// The items that have been sent but haven't arrived, in ascending order.
    pub fn items(&self) -> impl ExactSizeIterator<Item = u64> {
        self.items.keys().copied()
    }

    /// The number of outstanding items that no later item has overtaken.
    #[must_use]
    pub fn in_flight(&self) -> usize {
        self.items.range(self.arrived_end..).count()
    }

    /// Whether all items that were sent have arrived.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// Whether `item` has been sent but hasn't arrived.
    #[must_use]
    pub fn contains(&self, item: u64) -> bool {
        self.items.contains_key(&item)
    }

    /// Records that `item`, or a request for it, has been sent.
    pub fn sent(&mut self, item: u64) {
        self.sent_end = self.sent_end.max(item.saturating_add(1));

        let is_retried = self.contains(item);
        let successor = if is_retried { self.sent_end } else { item.saturating_add(1) };
        self.items.insert(item, Item { age: 0, successor, is_retried });
        self.due.remove(&item);
    }

    /// Records that `item` has arrived. Reporting the same item again has no effect.
    pub fn arrived(&mut self, item: u64) {
        let item_end = item.saturating_add(1);
        self.has_heard_since_tick |= self.arrived_end < item_end;
        self.arrived_end = self.arrived_end.max(item_end);
        self.sent_end = self.sent_end.max(item_end);

        let Some(Item { age, is_retried, .. }) = self.items.remove(&item) else { return };
        self.due.remove(&item);
        self.has_heard_since_tick = true;

        // The reply to a retried item may belong to an earlier copy, so its age is only a lower bound.
        self.round_trip_ticks = if is_retried { self.round_trip_ticks.max(age) } else { age };

        // An arrival out of order suggests loss rather than a slow link, so reset the backoff to about one round trip.
        let has_overtaken = self.items().next().is_some_and(|first| first < item);
        if has_overtaken || item_end < self.arrived_end {
            self.backoff.reset_to(self.round_trip_ticks.saturating_add(1));
        }
    }

    /// Records that all items below `end` have arrived or are no longer needed.
    pub fn arrived_below(&mut self, end: u64) {
        while let Some((&first, _)) = self.items.range(..end).next() {
            self.arrived(first);
        }
    }

    /// Records that a reply has arrived, even if it brought nothing new. A link that delivers duplicates isn't silent.
    pub const fn heard(&mut self) {
        self.has_heard_since_tick = true;
    }

    /// Records that another interval has passed, and selects the items that [`pop_due`](Self::pop_due) returns. Returns
    /// whether the other node has been silent for too long.
    pub fn tick(&mut self) -> bool {
        if self.items.is_empty() {
            *self = Self::new();
            return false;
        }

        let has_timed_out = self.backoff.should_retry(self.has_heard_since_tick);
        let first_item = self.items.keys().next().copied();
        let last_item = self.items.keys().next_back().copied();

        // The other node may not have the last item, which then can't overtake anything. If the previous timeout
        // recovered only the first item, the next ones probably aren't in flight either.
        if has_timed_out && first_item == self.second_item_at_timeout {
            self.due.extend(self.items.keys().take(MAX_BLIND_RETRIES));
        }
        if has_timed_out {
            self.second_item_at_timeout = self.items.keys().nth(1).copied();
        }

        for (number, item) in &mut self.items {
            // An overtaken item gets one more interval, in case the network has only reordered it.
            let is_overtaken = item.successor < self.arrived_end_at_last_tick;
            // A timeout probes the link with the first and the last item, and with any that a later item has passed.
            let is_probe =
                has_timed_out && ([first_item, last_item].contains(&Some(*number)) || *number < self.arrived_end);
            if is_overtaken || is_probe {
                self.due.insert(*number);
            }
            item.age = item.age.saturating_add(1);
        }

        self.arrived_end_at_last_tick = self.arrived_end;
        self.has_heard_since_tick = false;
        has_timed_out
    }

    /// Marks all items as due for a retry, for example because the node has switched to a different peer.
    pub fn retry_all(&mut self) {
        self.due.extend(self.items.keys());
    }

    /// Returns the lowest item that must be retried now, and records it as [`sent`](Self::sent).
    pub fn pop_due(&mut self) -> Option<u64> {
        let number = self.due.pop_first()?;
        self.sent(number);
        Some(number)
    }
}

/// The maximum number of items that a timeout retries without evidence that they are lost.
const MAX_BLIND_RETRIES: usize = 32;

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    /// A tracker that has sent the items `0..count`.
    fn waiting_for(count: u64) -> Outstanding {
        let mut outstanding = Outstanding::new();
        for item in 0..count {
            outstanding.sent(item);
        }
        outstanding
    }

    /// Lets an interval pass, and returns the items to retry.
    fn tick(outstanding: &mut Outstanding) -> Vec<u64> {
        outstanding.tick();
        core::iter::from_fn(|| outstanding.pop_due()).collect()
    }

    /// Ticks until any item is retried, and returns the number of ticks.
    fn ticks_until_retry(outstanding: &mut Outstanding) -> usize {
        (1..=200).find(|_| !tick(outstanding).is_empty()).expect("a retry")
    }

    #[test]
    fn an_overtaken_item_is_retried_once_after_a_grace_interval() {
        let mut outstanding = waiting_for(10);
        let retried = [2, 3, 4, 5].map(|item| {
            outstanding.arrived(item);
            if item == 3 {
                outstanding.arrived(1); // it was only reordered
            }
            tick(&mut outstanding)
        });
        assert_eq!(retried, [&[][..], &[0], &[], &[]], "items 3 to 5 were sent before the copy of item 0");

        for item in 6..10 {
            outstanding.arrived(item);
        }
        outstanding.sent(10);
        outstanding.arrived(10);
        assert_eq!(tick(&mut outstanding), []);

        outstanding.heard();
        assert_eq!(tick(&mut outstanding), [0], "item 10 has overtaken the copy");
    }

    #[test]
    fn timeouts_retry_only_the_first_and_last_item_and_back_off() {
        let mut outstanding = waiting_for(10);
        assert_eq!(tick(&mut outstanding), [0, 9]);
        assert_eq!([(); 4].map(|()| ticks_until_retry(&mut outstanding)), [1, 2, 4, 8]);
    }

    #[test]
    fn only_evidence_of_loss_ends_the_backoff() {
        for (item, is_evidence_of_loss) in [(0, false), (9, true)] {
            let mut outstanding = waiting_for(10);
            for _ in 0..5 {
                ticks_until_retry(&mut outstanding);
            }

            outstanding.arrived(item);
            ticks_until_retry(&mut outstanding);
            assert_eq!(ticks_until_retry(&mut outstanding) < 8, is_evidence_of_loss, "item {item}");
        }
    }

    /// Each item takes five intervals, and item 0 is lost.
    #[test]
    fn a_loss_does_not_make_a_slow_link_look_fast() {
        let mut outstanding = waiting_for(20);
        let mut retry_counts = Vec::new();

        for item in 1..19 {
            retry_counts.push((0..5).map(|_| tick(&mut outstanding).len()).sum::<usize>());
            outstanding.arrived(item);
        }

        assert_eq!(retry_counts[2..], [0; 16]);
    }

    #[test]
    fn the_next_items_are_retried_if_a_timeout_recovers_only_the_first() {
        let mut outstanding = waiting_for(100);
        assert_eq!(tick(&mut outstanding), [0, 99]);

        outstanding.arrived(0);
        let retried = (0..10).map(|_| tick(&mut outstanding)).find(|items| !items.is_empty());
        assert_eq!(retried.unwrap(), (1..=32).chain([99]).collect::<Vec<_>>());
    }
}
