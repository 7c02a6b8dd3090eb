//! Tests for learners that are missing values and catch up by fetching pages and snapshots from other nodes.

extern crate std;

use super::*;

/// Runs a transfer from `ahead` to `behind` until no messages are left, and returns the number of replies. The replies
/// are numbered from 1, and those that `is_lost` selects are dropped.
fn catch_up(behind: &mut Learner<u64>, ahead: &mut Learner<u64>, mut is_lost: impl FnMut(usize) -> bool) -> usize {
    let mut out = Effects::new();
    behind.note_chosen_below(ahead.learned());
    behind.fetch(NodeSet::only(LEADER), &mut out);

    let mut reply_count = 0;
    let mut requests = VecDeque::from(out.sends);
    while let Some(Outgoing { message, .. }) = requests.pop_front() {
        assert!(matches!(message, Message::Fetch { .. }) && requests.len() < 4, "few pages are on their way");

        let replies = receive(ahead, ME, message).sends;
        assert!(replies.len() <= PARTS.max(PAGE as usize), "the size of an answer is limited");
        for Outgoing { to, message } in replies {
            assert_eq!(to, NodeSet::only(ME));
            reply_count += 1;
            if !is_lost(reply_count) {
                requests.extend(receive(behind, LEADER, message).sends);
            }
        }
    }

    reply_count
}

/// A learner that has learned `slots` slots and has a snapshot of those below `upto`. Its snapshots are declared equal.
fn learner_with_snapshot(slots: u64, upto: u64, state: Bytes) -> Learner<u64> {
    let mut learner = learner_with_slots(slots).with_equal_snapshots(true);
    step(&mut learner, Event::Request(Request::Compact { upto: Slot(upto), state }));
    learner
}

#[test]
fn a_learner_that_is_behind_fetches_all_pages() {
    for slots in [0, 1, PAGE - 1, PAGE, PAGE + 1, 3 * PAGE, 3 * PAGE + 5] {
        let mut behind = new_learner();
        let mut ahead = learner_with_slots(slots);
        assert_eq!(catch_up(&mut behind, &mut ahead, |_| false) as u64, slots, "each slot is sent once");
        assert_eq!(learned_values(&behind), learned_values(&ahead));
        assert!(!behind.is_behind());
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
fn a_learner_asks_for_the_next_page_when_half_a_page_has_arrived() {
    let mut behind = new_learner();
    behind.note_chosen_below(Slot(2 * PAGE));
    behind.fetch(NodeSet::only(LEADER), &mut Effects::new());

    learn(&mut behind, 0..PAGE / 2 - 1);
    let out = receive(&mut behind, LEADER, Message::Learn { slot: Slot(PAGE / 2 - 1), value: command(7) });
    assert_eq!(out.sends[0].message, Message::Fetch { from: Slot(PAGE), partial: None });
}

#[test]
fn a_page_stops_at_the_end_of_the_log() {
    assert_eq!(learner_with_slots(3).page_end(Slot(0), None), Slot(3));
}

#[test]
fn a_learner_that_is_far_behind_gets_a_snapshot() {
    for size in [0, 1, PART - 1, PART, PART + 1, PART * PARTS, PART * PARTS + 1, 3 * PART * PARTS] {
        let state = Bytes::from(vec![7; size]);
        let mut behind = new_learner();
        let mut ahead = learner_with_snapshot(9, 5, state.clone());
        assert_eq!(ahead.first(), Slot(5), "no slot is kept for other nodes");

        let parts = size.div_ceil(PART).max(1);
        assert_eq!(catch_up(&mut behind, &mut ahead, |_| false), parts + 4, "the snapshot, and four slots after it");
        assert!(!behind.is_fetching() && !behind.is_behind(), "the learner waits for no further answer");
        assert_eq!(redelivered_outputs(&behind)[0], Output::Installed { upto: Slot(5), state });
        assert_eq!((redelivered_outputs(&behind).len(), behind.learned()), (5, Slot(9)), "size {size}");
    }
}

/// With equal snapshots, a transfer resumes wherever it was interrupted, and only the missing parts are sent.
#[test]
fn an_interrupted_transfer_resumes() {
    let parts = 2 * PARTS + 3;
    let state = Bytes::from(vec![7; PART * (2 * PARTS + 3)]);

    for first_lost in 1..=parts {
        let mut behind = new_learner();
        let mut ahead = learner_with_snapshot(5, 5, state.clone());
        catch_up(&mut behind, &mut ahead, |reply| reply >= first_lost);
        let received_bytes = behind.log.partial_snapshot().map_or(0, |(_, bytes)| bytes);
        assert_eq!(received_bytes, (PART * (first_lost - 1)) as u64);

        // The node restarts from a checkpoint before the transfer resumes.
        let mut restarted = restore(behind.checkpoint()).with_equal_snapshots(true);
        let replies = catch_up(&mut restarted, &mut ahead, |_| false);
        assert_eq!(replies, parts - (first_lost - 1), "only missing parts are sent");
        assert_eq!(restarted.learned(), Slot(5));
    }
}

/// A learner whose three-part snapshot is filled with this byte. Other nodes' snapshots may contain different bytes.
fn sender_with_bytes(byte: u8) -> Learner<u64> {
    learner_with_snapshot(5, 5, Bytes::from(vec![byte; 3 * PART])).with_equal_snapshots(false)
}

fn has_installed(learner: &Learner<u64>, byte: u8) -> bool {
    redelivered_outputs(learner) == [Output::Installed { upto: Slot(5), state: vec![byte; 3 * PART].into() }]
}

/// The sender restarts and recreates its snapshot with different bytes. Any of its first replies may be lost.
#[test]
fn a_restarted_sender_does_not_resume_a_transfer() {
    for lost_reply in 0..=5 {
        let mut behind = new_learner();
        let mut restarted = sender_with_bytes(2);
        catch_up(&mut behind, &mut sender_with_bytes(1), |reply| reply > 2);

        catch_up(&mut behind, &mut restarted, |reply| reply == lost_reply);
        catch_up(&mut behind, &mut restarted, |_| false);
        assert!(has_installed(&behind, 2), "answer {lost_reply} is lost");
    }
}

/// The restarted sender receives a delayed copy of the first request, and its reply is lost. Parts from before the
/// restart arrive late too.
#[test]
fn messages_from_before_a_restart_do_not_mix_snapshots() {
    let mut behind = new_learner();
    let mut original = sender_with_bytes(1);
    let mut restarted = sender_with_bytes(2);

    catch_up(&mut behind, &mut original, |reply| reply > 1);
    let resume = Message::Fetch { from: Slot(0), partial: behind.log.partial_snapshot() };
    let late_parts = receive(&mut original, ME, resume).sends;

    receive(&mut restarted, ME, Message::Fetch { from: Slot(0), partial: None });
    catch_up(&mut behind, &mut restarted, |reply| reply > 2);
    for late_part in late_parts {
        assert!(receive(&mut behind, LEADER, late_part.message).records.is_empty());
    }

    catch_up(&mut behind, &mut restarted, |_| false);
    assert!(has_installed(&behind, 2));
}

#[test]
fn a_receiver_retries_its_sender_three_times_before_switching() {
    let mut behind = new_learner();
    catch_up(&mut behind, &mut sender_with_bytes(1), |reply| reply > 2);

    let mut out = Effects::new();
    for _ in 0..100 {
        behind.fetch_again(NodeSet::only(NodeId(3)), &mut out);
    }

    let requests = out.sends.iter().map(|request| {
        let is_to_sender = request.to == NodeSet::only(LEADER);
        let is_resuming = matches!(request.message, Message::Fetch { partial: Some(_), .. });
        (is_to_sender, is_resuming)
    });
    assert_eq!(requests.take(4).collect::<Vec<_>>(), [(true, true), (true, true), (true, true), (false, false)]);
}

/// A learner that has received the first two parts of a snapshot from the leader.
fn learner_in_mid_transfer() -> Learner<u64> {
    let mut behind = new_learner();
    let mut ahead = learner_with_snapshot(5, 5, Bytes::from(vec![1; 3 * PARTS * PART])).with_equal_snapshots(false);
    catch_up(&mut behind, &mut ahead, |reply| reply > 2);
    behind
}

#[test]
fn a_late_or_invalid_reply_from_another_node_does_not_end_a_transfer() {
    let learn = Message::Learn { slot: Slot(0), value: command(0) };
    let empty = snapshot_part(Slot(5), 3 * PART as u64, 0, b"");
    let too_long = snapshot_part(Slot(5), 1, 0, b"xx");

    for message in [learn, Message::Snapshot(empty), Message::Snapshot(too_long)] {
        let mut behind = learner_in_mid_transfer();
        let (_, bytes) = behind.progress();
        assert_eq!(receive(&mut behind, NodeId(3), message).sends, []);
        assert_eq!(behind.progress().1, bytes);
    }
}

#[test]
fn after_a_transfer_a_learner_no_longer_prefers_its_sender() {
    let other = NodeSet::only(NodeId(3));

    // The transfer ends either because the learner gets the values elsewhere or because it switches to another node.
    let mut caught_up = learner_in_mid_transfer();
    let mut switched = learner_in_mid_transfer();
    for slot in 0..5 {
        caught_up.learn_chosen(Slot(slot), command(slot), &mut Effects::new());
    }
    switched.fetch(other, &mut Effects::new());

    for mut learner in [caught_up, switched] {
        let mut out = Effects::new();
        learner.note_chosen_below(Slot(9));
        for _ in 0..9 {
            learner.fetch_again(other, &mut out);
        }
        assert_eq!(out.sends[0].to, other);
    }
}

#[test]
fn parts_from_different_senders_are_not_mixed_even_in_a_replay() {
    let mut learner = new_learner();
    let mut records = Vec::new();
    let other = NodeId(3);
    let parts = [
        (LEADER, 0, b"a"),
        (other, 1, b"Y"),
        (LEADER, 1, b"b"),
        (other, 0, b"X"),
        (LEADER, 1, b"b"),
        (other, 1, b"Y"),
        (other, 2, b"Z"),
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
    let mut behind = new_learner();
    let mut ahead = sender_with_bytes(1);
    catch_up(&mut behind, &mut ahead, |reply| reply > 2);

    assert_eq!(catch_up(&mut behind.clone(), &mut ahead, |_| false), 2);
    assert_eq!(catch_up(&mut restore(behind.checkpoint()), &mut ahead, |_| false), 4);
}

/// If the sender now has a different snapshot, whether newer or older, the transfer restarts with that one, because the
/// rest of the original is no longer available.
#[test]
fn a_transfer_restarts_if_the_sender_has_a_different_snapshot() {
    let state = |upto: u64| Bytes::from(vec![upto as u8; 3 * PART]);
    for (first, second) in [(5, 8), (8, 5)] {
        let [mut first_sender, mut second_sender] =
            [first, second].map(|upto| learner_with_snapshot(9, upto, state(upto)));
        let mut behind = new_learner();

        catch_up(&mut behind, &mut first_sender, |reply| reply > 2);
        assert_eq!(behind.log.partial_snapshot(), Some((Slot(first), 2 * PART as u64)));

        catch_up(&mut behind, &mut second_sender, |reply| reply > 1);
        assert_eq!(behind.log.partial_snapshot(), Some((Slot(second), PART as u64)));

        let late_part =
            SnapshotPart::cut(Slot(first), &state(first), 2 * PART as u64, PART).next().expect("a third part");
        assert!(
            receive(&mut behind, LEADER, Message::Snapshot(late_part)).records.is_empty(),
            "a part of the first one"
        );

        catch_up(&mut behind, &mut second_sender, |_| false);
        catch_up(&mut behind, &mut second_sender, |_| false);
        assert_eq!(redelivered_outputs(&behind)[0], Output::Installed { upto: Slot(second), state: state(second) });
        assert_eq!(behind.learned(), Slot(9));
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
    let mut behind = new_learner();
    behind.note_chosen_below(Slot(2));
    let count_requests = |behind: &mut Learner<u64>| {
        let mut out = Effects::new();
        behind.fetch_again(NodeSet::only(LEADER), &mut out);
        out.sends.len()
    };

    assert!(!behind.is_fetching());
    assert_eq!(count_requests(&mut behind), 1);
    assert!(behind.is_fetching());
    assert_eq!(count_requests(&mut behind), 1, "no value has arrived since then");

    receive(&mut behind, LEADER, Message::Learn { slot: Slot(0), value: command(0) });
    assert_eq!(count_requests(&mut behind), 0, "a value has arrived, so the rest may follow");
    assert_eq!([1, 2, 3, 4].map(|_| count_requests(&mut behind)), [0, 1, 0, 1], "no other value has arrived");

    receive(&mut behind, LEADER, Message::Learn { slot: Slot(1), value: command(1) });
    assert!(!behind.is_fetching());
    assert_eq!(count_requests(&mut behind) + count_requests(&mut behind), 0, "no value is missing");
}

/// A node that reconnects receives new proposals immediately, so it fetches only the values that it missed.
#[test]
fn a_learner_does_not_fetch_values_that_it_knows() {
    let mut behind = new_learner();
    let mut ahead = learner_with_slots(9);
    for message in [accept(BALLOTS[0], 5), accept(BALLOTS[0], 6), heartbeat(BALLOTS[0], Slot(9))] {
        receive(&mut behind, LEADER, message);
    }

    assert_eq!(catch_up(&mut behind, &mut ahead, |_| false), 9 - 2, "all slots except s5 and s6");
    assert_eq!(learned_values(&behind), learned_values(&ahead));
}

/// A learner keeps every slot that no snapshot covers. It keeps a covered slot only if a member may need it and it is
/// among the last `retain` slots.
#[test]
fn a_learner_keeps_slots_that_a_member_may_need() {
    let cases =
        (0..7).flat_map(|retain| (0..7).flat_map(move |upto| (0..7).map(move |everywhere| (retain, upto, everywhere))));
    for (retain, upto, everywhere) in cases {
        let mut learner = Learner::new(quorums(), retain);
        learn(&mut learner, 0..5);
        step(&mut learner, Event::Request(Request::Compact { upto: Slot(upto), state: Bytes::default() }));
        let ballot = BALLOTS[0];
        let chosen = Slot(0);
        receive(&mut learner, LEADER, Message::Heartbeat { ballot, round: 0, chosen, everywhere: Slot(everywhere) });

        let covered = if upto <= 5 { upto } else { 0 };
        let is_kept = |slot: u64| slot >= covered || (slot >= everywhere && 5 - slot <= retain);
        let first = (0..5).find(|slot| is_kept(*slot)).unwrap_or(5);
        assert_eq!(learner.first(), Slot(first), "retain {retain}, upto {upto}, everywhere {everywhere}");
        assert!((0..5).all(|slot| learner.chosen(Slot(slot)).is_some() == (slot >= first)));
    }
}

/// If these slots were removed, a slow node might never catch up, because each new snapshot would remove the slots that
/// it needs next.
#[test]
fn slots_being_fetched_are_kept_until_all_nodes_have_them() {
    let mut learner = Learner::new(quorums(), 4);
    let compact = |learner: &mut Learner<u64>, upto| {
        learn(learner, 0..upto);
        step(learner, Event::Request(Request::Compact { upto: Slot(upto), state: Bytes::default() }));
        learner.first()
    };
    assert_eq!(compact(&mut learner, 6), Slot(2));

    receive(&mut learner, ME, Message::Fetch { from: Slot(3), partial: None });
    assert_eq!(compact(&mut learner, 20), Slot(3));

    learner.learned_by_all(Slot(20));
    assert_eq!(learner.first(), Slot(20));
}

#[test]
fn a_learner_does_not_offer_slots_that_it_has_only_in_a_snapshot() {
    let mut learner = Learner::<u64>::new(quorums(), 100);
    receive(&mut learner, LEADER, Message::Snapshot(snapshot_part(Slot(4), 0, 0, b"")));
    learner.learned_by_all(Slot(1));
    assert_eq!(learner.first(), Slot(4));
}

#[test]
fn a_learner_rejects_snapshots_above_one_gibibyte() {
    for (total, received) in [(1 << 30, 3), ((1 << 30) + 1, 0)] {
        let mut learner = new_learner();
        receive(&mut learner, LEADER, Message::Snapshot(snapshot_part(Slot(9), total, 0, b"abc")));
        assert_eq!(learner.progress(), (Slot(0), received), "of {total} bytes");
    }
}

/// A node comes back having missed many slots, while the leader keeps proposing. The time to learn each missing value
/// must not depend on how many slots are already open. The test usually takes less than a hundredth of its time limit.
#[test]
fn many_open_slots_do_not_slow_down_catching_up() {
    let count = 150_000;
    let start = std::time::Instant::now();
    let mut learner = new_learner();

    for slot in (count..2 * count).map(Slot) {
        let value = command(slot.0);
        receive(&mut learner, LEADER, Message::Accept { ballot: BALLOTS[0], slot, value, chosen: slot });
    }
    learn(&mut learner, 0..count);

    assert_eq!(learner.learned(), Slot(2 * count - 1));
    assert!(start.elapsed().as_secs() < 20, "{:?}", start.elapsed());
}
