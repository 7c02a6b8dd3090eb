//! Tests how much a learner that detects loss requests at a time, when it retries, and which nodes it asks.
//!
//! A *page* is the reply to one `Fetch`: up to `SLOTS_PER_FETCH` values, or up to `PARTS_PER_FETCH` parts of a
//! snapshot. The learner's *source* is the node from which it is fetching. A value or part is *overtaken* if a later
//! one arrives before it.

use core::ops::Range;

use super::*;

/// The snapshots in these tests cover the slots below this one.
const SNAPSHOT_END: Slot = Slot(5);

type Sent = Vec<Outgoing<Message<u64>>>;

/// Lets one heartbeat interval pass with `target` as the node to fetch from, and returns the learner's requests.
fn tick(learner: &mut Learner<u64>, target: NodeId) -> Sent {
    let mut out = Effects::new();
    learner.fetch_again(NodeSet::only(target), &mut out);
    out.sends
}

/// A learner that is missing `count` slots and has sent its first request to the leader.
fn learner_fetching(count: u64) -> Learner<u64> {
    let mut learner = loss_detecting_learner();
    learner.note_chosen_below(Slot(count));
    assert_eq!(tick(&mut learner, LEADER), [first_request(LEADER)]);
    learner
}

/// A request to `node` for a whole page from the start of the log.
fn first_request(node: NodeId) -> Outgoing<Message<u64>> {
    Outgoing { to: NodeSet::only(node), message: Message::Fetch { from: Slot(0), partial: None } }
}

/// A request to `node` for exactly these slots.
fn slot_request(node: NodeId, slots: Range<u64>) -> Outgoing<Message<u64>> {
    let message = Message::Fetch { from: Slot(slots.start), partial: Some((Slot(slots.end), 0)) };
    Outgoing { to: NodeSet::only(node), message }
}

/// Delivers the values of `slots` from the leader, and returns the learner's requests.
fn deliver_values(learner: &mut Learner<u64>, slots: impl IntoIterator<Item = u64>) -> Sent {
    let messages = slots.into_iter().map(|slot| Message::Learn { slot: Slot(slot), value: command(slot) });
    messages.flat_map(|message| receive(learner, LEADER, message).sends).collect()
}

/// One of the leader's snapshots, which consists of an *opening part* (a short first part) and some full-size parts.
/// The full-size parts are numbered from 0.
struct Snapshot {
    /// The length of the opening part, or 0 if there is none because all nodes' snapshots are declared equal.
    opening_length: usize,
    full_parts: usize,
}

impl Snapshot {
    fn offset(&self, number: usize) -> u64 {
        (self.opening_length + number * MAX_PART_BYTES) as u64
    }

    fn message(&self, offset: u64, length: usize) -> Message<u64> {
        Message::Snapshot(snapshot_part(SNAPSHOT_END, self.offset(self.full_parts), offset, &vec![7; length]))
    }

    /// Delivers the opening part, and returns the learner's requests.
    fn open(&self, learner: &mut Learner<u64>) -> Sent {
        receive(learner, LEADER, self.message(0, self.opening_length)).sends
    }

    /// Delivers these full-size parts, and returns the learner's requests.
    fn deliver(&self, learner: &mut Learner<u64>, numbers: impl IntoIterator<Item = usize>) -> Sent {
        let messages = numbers.into_iter().map(|number| self.message(self.offset(number), MAX_PART_BYTES));
        messages.flat_map(|message| receive(learner, LEADER, message).sends).collect()
    }

    /// A request to the leader for the page that starts with this full-size part.
    fn request(&self, number: usize) -> Outgoing<Message<u64>> {
        let message = Message::Fetch { from: Slot(0), partial: Some((SNAPSHOT_END, self.offset(number))) };
        Outgoing { to: NodeSet::only(LEADER), message }
    }
}

#[test]
fn a_learner_requests_more_values_whenever_a_quarter_of_a_page_has_arrived() {
    let quarter = SLOTS_PER_FETCH / 4;
    let mut learner = learner_fetching(10 * SLOTS_PER_FETCH);

    for start in [0, quarter, 2 * quarter] {
        let end = start + quarter;
        assert_eq!(deliver_values(&mut learner, start..end - 1), []);
        assert_eq!(
            deliver_values(&mut learner, [end - 1]),
            [slot_request(LEADER, SLOTS_PER_FETCH + start..SLOTS_PER_FETCH + end)]
        );
    }
}

#[test]
fn a_learner_requests_no_further_values_while_more_than_three_pages_are_outstanding() {
    let mut learner = learner_fetching(10 * SLOTS_PER_FETCH);

    // Only the last value of each page arrives. It overtakes the others, which no longer count as in flight.
    for end in [SLOTS_PER_FETCH, 2 * SLOTS_PER_FETCH, 3 * SLOTS_PER_FETCH] {
        assert_eq!(deliver_values(&mut learner, [end - 1]), [slot_request(LEADER, end..end + SLOTS_PER_FETCH)]);
    }
    assert_eq!(deliver_values(&mut learner, [4 * SLOTS_PER_FETCH - 1]), []);

    // Four values have arrived so far, so it takes another `SLOTS_PER_FETCH - 4` to get down to three pages.
    assert_eq!(deliver_values(&mut learner, 1..SLOTS_PER_FETCH - 4), []);
    assert_eq!(deliver_values(&mut learner, [0]), [slot_request(LEADER, 4 * SLOTS_PER_FETCH..5 * SLOTS_PER_FETCH)]);
}

#[test]
fn a_learner_retries_only_the_overtaken_values() {
    let mut learner = learner_fetching(10);

    deliver_values(&mut learner, [0, 3, 5]);
    assert_eq!(tick(&mut learner, LEADER), [], "the network may only have reordered the values");

    deliver_values(&mut learner, [6]);
    assert_eq!(tick(&mut learner, LEADER), [slot_request(LEADER, 1..3), slot_request(LEADER, 4..5)]);
}

#[test]
fn a_learner_without_replies_retries_only_the_first_and_last_value() {
    let mut learner = learner_fetching(10);
    assert_eq!(tick(&mut learner, LEADER), [slot_request(LEADER, 0..1), slot_request(LEADER, 9..10)]);
}

#[test]
fn a_learner_keeps_its_backoff_as_long_as_values_are_missing() {
    let mut learner = learner_fetching(1);
    for _ in 0..8 {
        tick(&mut learner, LEADER);
    }

    // By the time the slow link delivers the requested value, another one is missing.
    learner.note_chosen_below(Slot(2));
    assert_eq!(deliver_values(&mut learner, [0]).len(), 1);

    for _ in 0..8 {
        assert_eq!(tick(&mut learner, LEADER), [], "the second value may take as long as the first");
    }
}

/// Such a value shows that the link isn't silent, but it doesn't overtake the requested ones.
#[test]
fn a_value_that_was_not_requested_postpones_retries() {
    let mut learner = learner_fetching(10 * SLOTS_PER_FETCH);

    for _ in 0..3 {
        assert_eq!(deliver_values(&mut learner, [2 * SLOTS_PER_FETCH]), []);
        assert_eq!(tick(&mut learner, LEADER), []);
    }
}

#[test]
fn a_learner_switches_to_another_node_once_its_source_is_silent() {
    let mut learner = learner_fetching(10);

    deliver_values(&mut learner, [0]);
    assert_eq!(tick(&mut learner, OTHER_NODE), [], "the leader has replied in this interval");
    assert_eq!(tick(&mut learner, OTHER_NODE), [slot_request(OTHER_NODE, 1..10)]);
}

#[test]
fn a_snapshot_that_covers_only_learned_slots_does_not_change_the_source() {
    let mut learner = learner_fetching(10 * SLOTS_PER_FETCH);
    deliver_values(&mut learner, 0..3);

    receive(&mut learner, OTHER_NODE, Message::Snapshot(snapshot_part(Slot(3), 3, 0, b"old")));
    assert_eq!(
        deliver_values(&mut learner, 3..SLOTS_PER_FETCH / 4),
        [slot_request(LEADER, SLOTS_PER_FETCH..SLOTS_PER_FETCH + SLOTS_PER_FETCH / 4)]
    );
}

#[test]
fn a_learner_stops_fetching_once_it_has_caught_up() {
    let mut learner = learner_fetching(3);
    assert!(learner.is_fetching());

    assert_eq!(deliver_values(&mut learner, 0..3), []);
    assert!(!learner.is_fetching());
}

#[test]
fn a_learner_keeps_up_to_four_pages_of_parts_in_flight() {
    let snapshot = Snapshot { opening_length: 100, full_parts: 5 * PARTS_PER_FETCH };
    let mut learner = learner_fetching(SNAPSHOT_END.0);
    assert_eq!(snapshot.open(&mut learner), [0, 1, 2, 3].map(|page| snapshot.request(page * PARTS_PER_FETCH)));

    assert_eq!(snapshot.deliver(&mut learner, 0..PARTS_PER_FETCH - 1), []);
    assert_eq!(snapshot.deliver(&mut learner, [PARTS_PER_FETCH - 1]), [snapshot.request(4 * PARTS_PER_FETCH)]);

    assert_eq!(
        snapshot.deliver(&mut learner, PARTS_PER_FETCH..5 * PARTS_PER_FETCH),
        [],
        "the snapshot has only five pages"
    );
    assert_eq!(learner.learned(), SNAPSHOT_END);
}

/// With equal snapshots, the reply to the request for values is a whole page of parts.
#[test]
fn a_learner_does_not_request_the_rest_of_the_first_page() {
    let snapshot = Snapshot { opening_length: 0, full_parts: 2 * PARTS_PER_FETCH };
    let mut learner = learner_fetching(SNAPSHOT_END.0).with_equal_snapshots(true);
    assert_eq!(snapshot.deliver(&mut learner, [0]), [snapshot.request(PARTS_PER_FETCH)]);

    assert_eq!(snapshot.deliver(&mut learner, 1..2 * PARTS_PER_FETCH), []);
    assert_eq!(learner.learned(), SNAPSHOT_END);
}

#[test]
fn a_learner_requests_no_further_parts_while_sixteen_pages_wait_behind_a_gap() {
    let limit = 16 * PARTS_PER_FETCH;
    let snapshot = Snapshot { opening_length: 100, full_parts: 20 * PARTS_PER_FETCH };
    let mut learner = learner_fetching(SNAPSHOT_END.0);
    snapshot.open(&mut learner);

    // Part 0 is delayed, so all the others have to wait for it.
    assert_eq!(snapshot.deliver(&mut learner, 1..limit).last(), Some(&snapshot.request(18 * PARTS_PER_FETCH)));
    assert_eq!(snapshot.deliver(&mut learner, [limit]), []);

    assert_eq!(snapshot.deliver(&mut learner, [0]), [snapshot.request(19 * PARTS_PER_FETCH)]);
}

#[test]
fn one_request_retries_all_the_overtaken_parts_in_a_page() {
    let snapshot = Snapshot { opening_length: 100, full_parts: 2 * PARTS_PER_FETCH };
    let mut learner = learner_fetching(SNAPSHOT_END.0);
    snapshot.open(&mut learner);

    snapshot.deliver(&mut learner, [0, 2, 4]);
    assert_eq!(tick(&mut learner, LEADER), [], "the network may only have reordered the parts");

    snapshot.deliver(&mut learner, 5..2 * PARTS_PER_FETCH);
    assert_eq!(tick(&mut learner, LEADER), [snapshot.request(1)]);

    snapshot.deliver(&mut learner, [1, 3]);
    assert_eq!(learner.learned(), SNAPSHOT_END);
}

#[test]
fn a_part_of_another_snapshot_does_not_count_as_a_requested_part() {
    let snapshot = Snapshot { opening_length: 100, full_parts: 2 };
    let other_snapshot = Snapshot { opening_length: 100, full_parts: 3 };
    let mut learner = learner_fetching(SNAPSHOT_END.0);
    snapshot.open(&mut learner);

    snapshot.deliver(&mut learner, [1]);
    assert_eq!(other_snapshot.deliver(&mut learner, [0, 1]), []);

    snapshot.deliver(&mut learner, [0]);
    assert_eq!(learner.learned(), SNAPSHOT_END);
}

/// Another node's copy of the snapshot may have different bytes, so the transfer starts over after the switch.
#[test]
fn a_learner_retries_a_snapshots_sender_three_times_before_switching() {
    let snapshot = Snapshot { opening_length: 100, full_parts: 2 };
    let mut learner = learner_fetching(SNAPSHOT_END.0);
    snapshot.open(&mut learner);

    let requests: Sent = (0..20).flat_map(|_| tick(&mut learner, OTHER_NODE)).take(4).collect();
    assert_eq!(requests, [snapshot.request(0), snapshot.request(0), snapshot.request(0), first_request(OTHER_NODE)]);
}

#[test]
fn a_transfer_resumes_from_another_node_if_snapshots_are_equal() {
    let snapshot = Snapshot { opening_length: 0, full_parts: 3 };
    let mut learner = learner_fetching(SNAPSHOT_END.0).with_equal_snapshots(true);
    snapshot.deliver(&mut learner, [0]);

    let mut out = Effects::new();
    learner.fetch(NodeSet::only(OTHER_NODE), &mut out);
    assert_eq!(out.sends, [Outgoing { to: NodeSet::only(OTHER_NODE), ..snapshot.request(1) }]);
}

/// A source that sends the value needed next still has the log, so it won't send the rest of a snapshot.
#[test]
fn a_value_ends_a_snapshot_transfer_only_if_it_is_the_next_one_and_comes_from_the_source() {
    let snapshot = Snapshot { opening_length: 100, full_parts: 2 };

    for (sender, slot, kept_bytes) in [(LEADER, 0, 0), (LEADER, 1, 100), (OTHER_NODE, 0, 100)] {
        let mut learner = learner_fetching(SNAPSHOT_END.0);
        snapshot.open(&mut learner);

        receive(&mut learner, sender, Message::Learn { slot: Slot(slot), value: command(slot) });
        assert_eq!(learner.progress().1, kept_bytes, "slot {slot} from {sender}");
    }
}
