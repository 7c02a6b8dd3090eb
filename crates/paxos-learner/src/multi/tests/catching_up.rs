//! Tests for learners that are missing values and catch up by fetching them from other nodes.
//!
//! A *page* is the reply to one `Fetch`: up to `SLOTS_PER_FETCH` values, or up to `PARTS_PER_FETCH` parts of a
//! snapshot. Snapshots are *equal* if the application declares that all nodes produce the same bytes for a slot.

extern crate std;

use super::*;

/// Runs a transfer from `sender` to `receiver` until no messages are left, and returns the number of replies. The
/// replies are numbered from 1, and those that `is_lost` selects are dropped.
fn catch_up(receiver: &mut Learner<u64>, sender: &mut Learner<u64>, mut is_lost: impl FnMut(usize) -> bool) -> usize {
    let mut out = Effects::new();
    receiver.note_chosen_below(sender.learned());
    receiver.fetch(NodeSet::only(LEADER), &mut out);

    let mut reply_count = 0;
    let mut requests = VecDeque::from(out.sends);
    while let Some(Outgoing { message, .. }) = requests.pop_front() {
        assert!(matches!(message, Message::Fetch { .. }) && requests.len() < 4, "few pages are on their way");
        assert!(reply_count < 500, "the transfer must come to an end");

        let replies = receive(sender, LEARNER_ID, message).sends;
        assert!(replies.len() <= PARTS_PER_FETCH.max(SLOTS_PER_FETCH as usize), "the size of an answer is limited");
        for Outgoing { to, message } in replies {
            assert_eq!(to, NodeSet::only(LEARNER_ID));
            reply_count += 1;
            if !is_lost(reply_count) {
                requests.extend(receive(receiver, LEADER, message).sends);
            }
        }
    }

    reply_count
}

/// A learner that has learned `slot_count` slots and has a snapshot of those below `upto`. Its snapshots are declared
/// equal.
fn learner_with_snapshot(slot_count: u64, upto: u64, state: Bytes) -> Learner<u64> {
    let mut learner = learner_with_slots(slot_count).with_equal_snapshots(true);
    step(&mut learner, Event::Request(Request::Compact { upto: Slot(upto), state }));
    learner
}

#[test]
fn a_learner_that_is_behind_fetches_all_pages() {
    for slot_count in
        [0, 1, SLOTS_PER_FETCH - 1, SLOTS_PER_FETCH, SLOTS_PER_FETCH + 1, 3 * SLOTS_PER_FETCH, 3 * SLOTS_PER_FETCH + 5]
    {
        let mut receiver = new_learner();
        let mut sender = learner_with_slots(slot_count);
        assert_eq!(catch_up(&mut receiver, &mut sender, |_| false) as u64, slot_count, "each slot is sent once");
        assert_eq!(learned_values(&receiver), learned_values(&sender));
        assert!(!receiver.is_behind());
    }
}

#[test]
fn any_report_of_a_later_slot_shows_that_a_learner_is_behind() {
    for report in
        [Message::Learn { slot: Slot(3), value: command(3) }, Message::Snapshot(snapshot_part(Slot(3), 2, 0, b"a"))]
    {
        let mut learner = new_learner();
        receive(&mut learner, LEADER, report);
        learner.note_chosen_below(Slot(0)); // a late report
        assert!(learner.is_behind());
    }
}

#[test]
fn a_learner_requests_the_next_page_when_half_a_page_has_arrived() {
    let mut receiver = new_learner();
    receiver.note_chosen_below(Slot(2 * SLOTS_PER_FETCH));
    receiver.fetch(NodeSet::only(LEADER), &mut Effects::new());

    learn(&mut receiver, 0..SLOTS_PER_FETCH / 2 - 1);
    let out = receive(&mut receiver, LEADER, Message::Learn { slot: Slot(SLOTS_PER_FETCH / 2 - 1), value: command(7) });
    assert_eq!(out.sends[0].message, Message::Fetch { from: Slot(SLOTS_PER_FETCH), partial: None });
}

#[test]
fn a_learner_that_is_missing_exactly_one_page_does_not_request_another() {
    let mut receiver = new_learner();
    receiver.note_chosen_below(Slot(SLOTS_PER_FETCH));
    receiver.fetch(NodeSet::only(LEADER), &mut Effects::new());

    for slot in 0..SLOTS_PER_FETCH {
        let out = receive(&mut receiver, LEADER, Message::Learn { slot: Slot(slot), value: command(slot) });
        assert_eq!(out.sends, [], "after slot {slot}");
    }
}

#[test]
fn a_learner_requests_more_of_a_snapshot_when_at_most_three_pages_are_in_flight() {
    let state = Bytes::from(vec![7; 6 * PARTS_PER_FETCH * MAX_PART_BYTES]);
    let mut receiver = new_learner().with_equal_snapshots(true);
    receiver.note_chosen_below(Slot(5));
    receiver.fetch(NodeSet::only(LEADER), &mut Effects::new());

    let mut parts_before_each_request = Vec::new();
    for (part_count, part) in (1..).zip(SnapshotPart::split(Slot(5), &state, 0, MAX_PART_BYTES)) {
        let out = receive(&mut receiver, LEADER, Message::Snapshot(part));
        parts_before_each_request.extend(out.sends.iter().map(|_| part_count));
    }

    // Each of the first three parts adds a page. After that, a whole page must arrive to make room for another.
    assert_eq!(parts_before_each_request, [1, 2, 3, PARTS_PER_FETCH, 2 * PARTS_PER_FETCH]);
}

#[test]
fn a_page_stops_at_the_end_of_the_log() {
    assert_eq!(learner_with_slots(3).page_end(Slot(0), None), Slot(3));
}

#[test]
fn a_learner_that_is_far_behind_gets_a_snapshot() {
    for size in [
        0,
        1,
        MAX_PART_BYTES - 1,
        MAX_PART_BYTES,
        MAX_PART_BYTES + 1,
        MAX_PART_BYTES * PARTS_PER_FETCH,
        MAX_PART_BYTES * PARTS_PER_FETCH + 1,
        3 * MAX_PART_BYTES * PARTS_PER_FETCH,
    ] {
        let state = Bytes::from(vec![7; size]);
        let mut receiver = new_learner();
        let mut sender = learner_with_snapshot(9, 5, state.clone());
        assert_eq!(sender.first(), Slot(5), "no slot is kept for other nodes");

        let part_count = size.div_ceil(MAX_PART_BYTES).max(1);
        assert_eq!(
            catch_up(&mut receiver, &mut sender, |_| false),
            part_count + 4,
            "the snapshot, and four slots after it"
        );
        assert!(!receiver.is_fetching() && !receiver.is_behind(), "the learner waits for no further answer");
        assert_eq!(redelivered_outputs(&receiver)[0], Output::Installed { upto: Slot(5), state });
        assert_eq!((redelivered_outputs(&receiver).len(), receiver.learned()), (5, Slot(9)), "size {size}");
    }
}

/// With equal snapshots, a transfer resumes wherever it was interrupted, and only the missing parts are sent.
#[test]
fn an_interrupted_transfer_resumes() {
    let part_count = 2 * PARTS_PER_FETCH + 3;
    let state = Bytes::from(vec![7; MAX_PART_BYTES * (2 * PARTS_PER_FETCH + 3)]);

    for first_lost in 1..=part_count {
        let mut receiver = new_learner();
        let mut sender = learner_with_snapshot(5, 5, state.clone());
        catch_up(&mut receiver, &mut sender, |reply| reply >= first_lost);
        let received_bytes = receiver.log.partial_snapshot().map_or(0, |(_, bytes)| bytes);
        assert_eq!(received_bytes, (MAX_PART_BYTES * (first_lost - 1)) as u64);

        // The node restarts from a checkpoint before the transfer resumes.
        let mut restarted = restore(receiver.checkpoint()).with_equal_snapshots(true);
        let reply_count = catch_up(&mut restarted, &mut sender, |_| false);
        assert_eq!(reply_count, part_count - (first_lost - 1), "only missing parts are sent");
        assert_eq!(restarted.learned(), Slot(5));
    }
}

/// A learner whose three-part snapshot is filled with this byte. Other nodes' snapshots may contain different bytes.
fn sender_with_bytes(byte: u8) -> Learner<u64> {
    learner_with_snapshot(5, 5, Bytes::from(vec![byte; 3 * MAX_PART_BYTES])).with_equal_snapshots(false)
}

/// Whether `learner` has installed the snapshot of `sender_with_bytes(byte)`.
fn has_installed(learner: &Learner<u64>, byte: u8) -> bool {
    redelivered_outputs(learner) == [Output::Installed { upto: Slot(5), state: vec![byte; 3 * MAX_PART_BYTES].into() }]
}

/// The sender restarts and recreates its snapshot with different bytes. Any of its first replies may be lost.
#[test]
fn a_restarted_sender_does_not_resume_a_transfer() {
    for lost_reply in 0..=5 {
        let mut receiver = new_learner();
        let mut restarted = sender_with_bytes(2);
        catch_up(&mut receiver, &mut sender_with_bytes(1), |reply| reply > 2);

        catch_up(&mut receiver, &mut restarted, |reply| reply == lost_reply);
        catch_up(&mut receiver, &mut restarted, |_| false);
        assert!(has_installed(&receiver, 2), "answer {lost_reply} is lost");
    }
}

#[test]
fn a_sender_replies_with_an_empty_part_if_it_did_not_start_the_transfer() {
    let resume = Message::Fetch { from: Slot(0), partial: Some((Slot(5), 100)) };
    let out = receive(&mut sender_with_bytes(1), LEARNER_ID, resume);

    let message = Message::Snapshot(snapshot_part(Slot(5), 3 * MAX_PART_BYTES as u64, 0, b""));
    assert_eq!(out.sends, [Outgoing { to: NodeSet::only(LEARNER_ID), message }]);
}

/// The first part's length depends on a hash of the whole snapshot. These two snapshots differ only in their last eight
/// bytes, which were found by counting up from 0 until the length reached each extreme. If you change the hash, repeat
/// that search.
#[test]
fn the_first_part_of_a_large_snapshot_is_neither_empty_nor_full() {
    for (suffix, length) in [(31_917, 1), (9_466, MAX_PART_BYTES - 1)] {
        let mut state = vec![0; MAX_PART_BYTES];
        state.extend(u64::to_le_bytes(suffix));
        let mut sender = learner_with_snapshot(5, 5, state.into()).with_equal_snapshots(false);
        let mut receiver = new_learner();

        catch_up(&mut receiver, &mut sender, |reply| reply > 1);
        assert_eq!(receiver.progress(), (Slot(0), length as u64));
    }
}

/// A short first part makes up a whole reply only if the snapshot is too large for a single part.
#[test]
fn a_short_first_part_prompts_a_request_only_for_a_large_snapshot() {
    for (total, request_count) in [(MAX_PART_BYTES, 0), (MAX_PART_BYTES + 1, 1)] {
        let first_part = Message::Snapshot(snapshot_part(Slot(5), total as u64, 0, b"a"));
        assert_eq!(receive(&mut new_learner(), LEADER, first_part).sends.len(), request_count, "{total} bytes");
    }
}

/// The restarted sender receives a delayed copy of the first request, and its reply is lost. Parts from before the
/// restart arrive late too.
#[test]
fn messages_from_before_a_restart_do_not_mix_snapshots() {
    let mut receiver = new_learner();
    let mut original = sender_with_bytes(1);
    let mut restarted = sender_with_bytes(2);

    catch_up(&mut receiver, &mut original, |reply| reply > 1);
    let resume = Message::Fetch { from: Slot(0), partial: receiver.log.partial_snapshot() };
    let late_parts = receive(&mut original, LEARNER_ID, resume).sends;

    receive(&mut restarted, LEARNER_ID, Message::Fetch { from: Slot(0), partial: None });
    catch_up(&mut receiver, &mut restarted, |reply| reply > 2);
    for late_part in late_parts {
        assert!(receive(&mut receiver, LEADER, late_part.message).records.is_empty());
    }

    catch_up(&mut receiver, &mut restarted, |_| false);
    assert!(has_installed(&receiver, 2));
}

#[test]
fn a_receiver_retries_its_sender_three_times_before_switching() {
    let mut receiver = new_learner();
    catch_up(&mut receiver, &mut sender_with_bytes(1), |reply| reply > 2);

    let mut out = Effects::new();
    for _ in 0..100 {
        receiver.fetch_again(NodeSet::only(NodeId(3)), &mut out);
    }

    let requests = out.sends.iter().map(|request| {
        let is_to_sender = request.to == NodeSet::only(LEADER);
        let is_resuming = matches!(request.message, Message::Fetch { partial: Some(_), .. });
        (is_to_sender, is_resuming)
    });
    // Three requests resume the transfer from its sender, and the fourth starts over with node 3.
    assert_eq!(requests.take(4).collect::<Vec<_>>(), [(true, true), (true, true), (true, true), (false, false)]);
}

/// A learner that has received the first two parts of a snapshot from the leader.
fn learner_in_mid_transfer() -> Learner<u64> {
    let mut receiver = new_learner();
    let mut sender = learner_with_snapshot(5, 5, Bytes::from(vec![1; 3 * PARTS_PER_FETCH * MAX_PART_BYTES]))
        .with_equal_snapshots(false);
    catch_up(&mut receiver, &mut sender, |reply| reply > 2);
    receiver
}

#[test]
fn a_late_or_invalid_reply_from_another_node_does_not_end_a_transfer() {
    let learn = Message::Learn { slot: Slot(0), value: command(0) };
    let empty = snapshot_part(Slot(5), 3 * MAX_PART_BYTES as u64, 0, b"");
    let too_long = snapshot_part(Slot(5), 1, 0, b"xx");

    for message in [learn, Message::Snapshot(empty), Message::Snapshot(too_long)] {
        let mut receiver = learner_in_mid_transfer();
        let (_, bytes) = receiver.progress();
        assert_eq!(receive(&mut receiver, NodeId(3), message).sends, []);
        assert_eq!(receiver.progress().1, bytes);
    }
}

#[test]
fn a_snapshot_that_covers_only_learned_slots_does_not_end_a_transfer() {
    let mut learner = learner_with_slots(3);
    receive(&mut learner, LEADER, Message::Snapshot(snapshot_part(Slot(5), 2, 0, b"a")));

    let out = receive(&mut learner, LEADER, Message::Snapshot(snapshot_part(Slot(3), 3, 0, b"old")));
    assert!(out.is_empty());
    assert_eq!(learner.progress(), (Slot(3), 1));
}

#[test]
fn after_a_transfer_a_learner_no_longer_prefers_its_sender() {
    let other_node = NodeSet::only(NodeId(3));

    // The transfer ends either because the learner gets the values elsewhere or because it switches to another node.
    let mut caught_up = learner_in_mid_transfer();
    let mut switched = learner_in_mid_transfer();
    for slot in 0..5 {
        caught_up.learn_chosen(Slot(slot), command(slot), &mut Effects::new());
    }
    switched.fetch(other_node, &mut Effects::new());

    for mut learner in [caught_up, switched] {
        let mut out = Effects::new();
        learner.note_chosen_below(Slot(9));
        for _ in 0..9 {
            learner.fetch_again(other_node, &mut out);
        }
        assert_eq!(out.sends[0].to, other_node);
    }
}

#[test]
fn parts_from_different_senders_are_not_mixed_even_in_a_replay() {
    let mut learner = new_learner();
    let mut records = Vec::new();
    let other_node = NodeId(3);
    // Each part is `(sender, offset, bytes)`. The first part from node 3 restarts the transfer.
    let parts = [
        (LEADER, 0, b"a"),
        (other_node, 1, b"Y"),
        (LEADER, 1, b"b"),
        (other_node, 0, b"X"),
        (LEADER, 1, b"b"),
        (other_node, 1, b"Y"),
        (other_node, 2, b"Z"),
    ];

    for (from, offset, bytes) in parts {
        records
            .extend(receive(&mut learner, from, Message::Snapshot(snapshot_part(Slot(4), 3, offset, bytes))).records);
    }

    let installed = [Output::Installed { upto: Slot(4), state: b"XYZ"[..].into() }];
    assert_eq!(redelivered_outputs(&learner), installed);
    assert_eq!(redelivered_outputs(&restore(records)), installed);
}

#[test]
fn a_restarted_receiver_starts_the_transfer_over() {
    let mut receiver = new_learner();
    let mut sender = sender_with_bytes(1);
    catch_up(&mut receiver, &mut sender, |reply| reply > 2);

    // A running receiver needs only the two missing parts, whereas a restarted one needs all four.
    assert_eq!(catch_up(&mut receiver.clone(), &mut sender, |_| false), 2);
    assert_eq!(catch_up(&mut restore(receiver.checkpoint()), &mut sender, |_| false), 4);
}

/// If the sender now has a different snapshot, whether newer or older, the transfer restarts with that one, because the
/// rest of the original is no longer available.
#[test]
fn a_transfer_restarts_if_the_sender_has_a_different_snapshot() {
    let state = |upto: u64| Bytes::from(vec![upto as u8; 3 * MAX_PART_BYTES]);
    for (first_upto, second_upto) in [(5, 8), (8, 5)] {
        let [mut first_sender, mut second_sender] =
            [first_upto, second_upto].map(|upto| learner_with_snapshot(9, upto, state(upto)));
        let mut receiver = new_learner();

        catch_up(&mut receiver, &mut first_sender, |reply| reply > 2);
        assert_eq!(receiver.log.partial_snapshot(), Some((Slot(first_upto), 2 * MAX_PART_BYTES as u64)));

        catch_up(&mut receiver, &mut second_sender, |reply| reply > 1);
        assert_eq!(receiver.log.partial_snapshot(), Some((Slot(second_upto), MAX_PART_BYTES as u64)));

        let late_part =
            SnapshotPart::split(Slot(first_upto), &state(first_upto), 2 * MAX_PART_BYTES as u64, MAX_PART_BYTES)
                .next()
                .expect("a third part");
        assert!(
            receive(&mut receiver, LEADER, Message::Snapshot(late_part)).records.is_empty(),
            "a part of the first one"
        );

        catch_up(&mut receiver, &mut second_sender, |_| false);
        catch_up(&mut receiver, &mut second_sender, |_| false);
        assert_eq!(
            redelivered_outputs(&receiver)[0],
            Output::Installed { upto: Slot(second_upto), state: state(second_upto) }
        );
        assert_eq!(receiver.learned(), Slot(9));
    }
}

/// A snapshot replaces everything that is known about its slots. What is known about later slots stays valid.
#[test]
fn a_snapshot_replaces_only_its_own_slots() {
    let mut learner = new_learner();
    learn(&mut learner, [0, 2, 4]);

    let out = receive(&mut learner, LEADER, Message::Snapshot(snapshot_part(Slot(4), 0, 0, b"")));
    let installed = Output::Installed { upto: Slot(4), state: Bytes::default() };
    assert_eq!(out.outputs, [installed, Output::Chosen { slot: Slot(4), value: command(4) }]);
    assert_eq!((learner.first(), learner.learned()), (Slot(4), Slot(5)));
    assert_eq!(learner.chosen(Slot(0)), None);
}

/// A part is accepted only if it follows on from the previous part and fits within the snapshot. With equal snapshots,
/// a duplicate first part doesn't restart the transfer.
#[test]
fn a_learner_accepts_only_the_next_part_of_a_snapshot() {
    let accepts_part = |learner: &mut Learner<u64>, total, offset, bytes: &[u8]| {
        !receive(learner, LEADER, Message::Snapshot(snapshot_part(Slot(4), total, offset, bytes))).records.is_empty()
    };

    let mut learner = new_learner();
    assert!(!accepts_part(&mut learner, 5, 1, b"x"), "the first part is missing");
    assert!(!accepts_part(&mut learner, 1, 0, b"xx"), "the part is longer than the snapshot");

    let mut learner = new_learner().with_equal_snapshots(true);
    assert!(accepts_part(&mut learner, 5, 0, b"ab"));
    for (total, offset, bytes) in [(5, 0, &b"ab"[..]), (5, 1, b"bc"), (5, 3, b"de"), (5, 2, b"cdef"), (6, 2, b"cd")] {
        assert!(!accepts_part(&mut learner, total, offset, bytes), "{total} {offset} {bytes:?}");
        assert_eq!(learner.log.partial_snapshot(), Some((Slot(4), 2)));
    }

    assert!(accepts_part(&mut learner, 5, 2, b"cde"));
    assert_eq!((learner.learned(), learner.log.partial_snapshot()), (Slot(4), None));
}

#[test]
fn a_learner_retries_an_unanswered_request() {
    let mut receiver = new_learner();
    receiver.note_chosen_below(Slot(2));
    let count_requests = |receiver: &mut Learner<u64>| {
        let mut out = Effects::new();
        receiver.fetch_again(NodeSet::only(LEADER), &mut out);
        out.sends.len()
    };

    assert!(!receiver.is_fetching());
    assert_eq!(count_requests(&mut receiver), 1);
    assert!(receiver.is_fetching());
    assert_eq!(count_requests(&mut receiver), 1, "no value has arrived since then");

    receive(&mut receiver, LEADER, Message::Learn { slot: Slot(0), value: command(0) });
    assert_eq!(count_requests(&mut receiver), 0, "a value has arrived, so the rest may follow");
    // The backoff spaces out the retries.
    assert_eq!([1, 2, 3, 4].map(|_| count_requests(&mut receiver)), [0, 1, 0, 1], "no other value has arrived");

    receive(&mut receiver, LEADER, Message::Learn { slot: Slot(1), value: command(1) });
    assert!(!receiver.is_fetching());
    assert_eq!(count_requests(&mut receiver) + count_requests(&mut receiver), 0, "no value is missing");
}

/// A node that reconnects receives new proposals immediately, so it fetches only the values that it missed.
#[test]
fn a_learner_does_not_fetch_values_that_it_knows() {
    let mut receiver = new_learner();
    let mut sender = learner_with_slots(9);
    for message in [accept(BALLOTS[0], 5), accept(BALLOTS[0], 6), heartbeat(BALLOTS[0], Slot(9))] {
        receive(&mut receiver, LEADER, message);
    }

    assert_eq!(catch_up(&mut receiver, &mut sender, |_| false), 9 - 2, "all slots except s5 and s6");
    assert_eq!(learned_values(&receiver), learned_values(&sender));
}

/// The heartbeat confirms only the slots below 5. A request that stopped at slot 0, its own first slot, would be empty.
#[test]
fn a_request_stops_only_at_a_later_value_that_is_known_to_be_chosen() {
    for (proposed_slot, partial) in [(0, None), (4, Some((Slot(4), 0))), (5, None)] {
        let mut learner = new_learner();
        receive(&mut learner, LEADER, heartbeat(BALLOTS[0], Slot(5)));
        learner.on_proposal(Slot(proposed_slot), BALLOTS[0], command(proposed_slot), false);

        let mut out = Effects::new();
        learner.fetch(NodeSet::only(LEADER), &mut out);
        assert_eq!(out.sends[0].message, Message::Fetch { from: Slot(0), partial }, "slot {proposed_slot}");
    }
}

/// A learner keeps every slot that no snapshot covers. It keeps a covered slot only if a member may need it and it is
/// among the last `retain` slots.
#[test]
fn a_learner_keeps_slots_that_a_member_may_need() {
    let cases = (0..7).flat_map(|retain| (0..7).flat_map(move |upto| (0..7).map(move |by_all| (retain, upto, by_all))));
    for (retain, upto, learned_by_all) in cases {
        let mut learner = Learner::new(quorums(), retain);
        learn(&mut learner, 0..5);
        step(&mut learner, Event::Request(Request::Compact { upto: Slot(upto), state: Bytes::default() }));
        let ballot = BALLOTS[0];
        let chosen = Slot(0);
        receive(
            &mut learner,
            LEADER,
            Message::Heartbeat { ballot, round: 0, chosen, everywhere: Slot(learned_by_all) },
        );

        // A request to compact slots that haven't been learned is ignored.
        let covered = if upto <= 5 { upto } else { 0 };
        let is_kept = |slot: u64| slot >= covered || (slot >= learned_by_all && 5 - slot <= retain);
        let first = (0..5).find(|slot| is_kept(*slot)).unwrap_or(5);
        assert_eq!(learner.first(), Slot(first), "retain {retain}, upto {upto}, learned by all {learned_by_all}");
        assert!((0..5).all(|slot| learner.chosen(Slot(slot)).is_some() == (slot >= first)));
    }
}

/// A learner keeps the slots that another node is fetching. If they were removed, a slow node might never catch up,
/// because each new snapshot would remove the slots that it needs next.
#[test]
fn slots_being_fetched_are_kept_until_all_nodes_have_them() {
    let mut learner = Learner::new(quorums(), 4);
    let compact = |learner: &mut Learner<u64>, upto| {
        learn(learner, 0..upto);
        step(learner, Event::Request(Request::Compact { upto: Slot(upto), state: Bytes::default() }));
        learner.first()
    };
    assert_eq!(compact(&mut learner, 6), Slot(2));

    receive(&mut learner, LEARNER_ID, Message::Fetch { from: Slot(3), partial: None });
    assert_eq!(compact(&mut learner, 20), Slot(3));

    learner.note_learned_by_all(Slot(20));
    assert_eq!(learner.first(), Slot(20));
}

#[test]
fn a_learner_does_not_offer_slots_that_it_has_only_in_a_snapshot() {
    let mut learner = Learner::<u64>::new(quorums(), 100);
    receive(&mut learner, LEADER, Message::Snapshot(snapshot_part(Slot(4), 0, 0, b"")));
    learner.note_learned_by_all(Slot(1));
    assert_eq!(learner.first(), Slot(4));
}

#[test]
fn a_learner_rejects_snapshots_above_one_gibibyte() {
    for (total, expected_bytes) in [(1 << 30, 3), ((1 << 30) + 1, 0)] {
        let mut learner = new_learner();
        receive(&mut learner, LEADER, Message::Snapshot(snapshot_part(Slot(9), total, 0, b"abc")));
        assert_eq!(learner.progress(), (Slot(0), expected_bytes), "of {total} bytes");
    }
}

/// A node comes back having missed many slots, while the leader keeps proposing. The time to learn each missing value
/// must not depend on how many slots are already open. The test usually takes less than a hundredth of its time limit.
#[test]
fn many_open_slots_do_not_slow_down_catching_up() {
    let missed_slots = 150_000;
    let start = std::time::Instant::now();
    let mut learner = new_learner();

    for slot in (missed_slots..2 * missed_slots).map(Slot) {
        let value = command(slot.0);
        receive(&mut learner, LEADER, Message::Accept { ballot: BALLOTS[0], slot, value, chosen: slot });
    }
    learn(&mut learner, 0..missed_slots);

    assert_eq!(learner.learned(), Slot(2 * missed_slots - 1));
    assert!(start.elapsed().as_secs() < 20, "{:?}", start.elapsed());
}
