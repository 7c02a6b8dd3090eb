//! Tests that a batch of entries has the same effect as sending the entries one at a time.

use alloc::sync::Arc;

use chacha20::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::*;

/// One replica receives random batches, and another receives the same entries individually. They must end up with the
/// same log, even if a message is invalid, and must write equivalent records.
#[test]
fn a_batch_is_equivalent_to_its_individual_entries() {
    let mut batch_count = 0;
    let mut record_count = 0;

    for seed in 1..3_000 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut random_below = |end: u64| rng.random_range(0..end);
        let [mut batched, mut unbatched] =
            [(); 2].map(|()| Replica::<u64>::new(NodeId(2), majority(3), Options::default()).tuned(Tuning::NONE));

        for _ in 0..8 {
            // Generate a batch. If the log has an entry before `end`, the position usually matches it.
            let term = Term(1 + random_below(3));
            let end = Slot(random_below(5));
            let before = match end.0.checked_sub(1).and_then(|last| batched.log().entry(Slot(last))) {
                Some((stored_term, _)) if random_below(5) > 0 => Position { term: *stored_term, end },
                Some(_) => Position { term, end },
                None => Position::ORIGIN,
            };

            // Terms never decrease along a log, but an invalid message may contain terms that are too high.
            let mut entry_term = before.term.max(Term(1));
            let mut next_entry = || {
                let term_increase = random_below(8) / 6; // 1 for a quarter of the entries, otherwise 0
                entry_term = Term(entry_term.0 + term_increase);
                (entry_term, Entry::Command(entry_term.0))
            };
            let entries = Arc::new((0..seed % 5).map(|_| next_entry()).collect::<Vec<_>>());
            let message = Message::AppendAll { term, before, entries, chosen: Slot(0), everywhere: Slot(0), round: 0 };

            if batched.log().position(before.end) != Some(before) {
                // The whole batch is rejected. Don't send its entries individually, because the position before a later
                // one might match by chance.
                let original_log = batched.log().clone();
                batched.step(Event::Receive { from: LEADER, message }, &mut Effects::new());
                assert_eq!(*batched.log(), original_log, "seed {seed}");
                unbatched = batched.clone();
                continue;
            }

            let single_messages: Vec<_> = message.parts().expect("a joined message").collect();
            batch_count += usize::from(single_messages.len() > 1);

            let mut batched_out = Effects::new();
            let mut unbatched_out = Effects::new();
            batched.step(Event::Receive { from: LEADER, message: message.clone() }, &mut batched_out);
            for message in single_messages {
                unbatched.step(Event::Receive { from: LEADER, message }, &mut unbatched_out);
            }

            // Compare the records entry by entry, because a batch may be written as a single record.
            let split_record =
                |record: &Record<u64>| record.parts().map_or_else(|| vec![record.clone()], Iterator::collect);
            let entry_records = |out: &Effects<u64>| -> Vec<_> {
                out.records
                    .iter()
                    .flat_map(split_record)
                    .filter(|record| matches!(record, Record::Appended(..)))
                    .collect()
            };
            record_count += batched_out.records.iter().flat_map(split_record).count();

            assert_eq!(entry_records(&batched_out), entry_records(&unbatched_out), "seed {seed}: {message:?}");
            assert_eq!(batched.log(), unbatched.log(), "seed {seed}: {message:?}");
        }
    }

    // Make sure that the random inputs have exercised batching.
    assert!(batch_count > 5_000 && record_count > 5_000, "{batch_count} joined messages, {record_count} records");
}
