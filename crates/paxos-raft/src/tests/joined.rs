//! Tests of messages with several entries. They must have the same effect as messages with one entry.

use alloc::sync::Arc;

use chacha20::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::*;

/// One replica gets joined messages, and another one gets their parts. Both end with the same log, also if a message is
/// wrong. Each record that joins others has the same parts too.
#[test]
fn a_joined_message_does_the_same_as_its_parts() {
    let (mut joined, mut written) = (0, 0);
    for seed in 1..3_000 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut below = |end: u64| rng.random_range(0..end);
        let [mut one, mut other] = [(); 2].map(|()| Replica::<u64>::new(NodeId(2), majority(3), Options::default()));
        for _ in 0..8 {
            let term = Term(1 + below(3));
            let end = Slot(below(5));
            let before = match end.0.checked_sub(1).and_then(|last| one.log().entry(Slot(last))) {
                Some((of, _)) if 0 < below(5) => Position { term: *of, end },
                Some(_) => Position { term, end },
                None => Position::ORIGIN,
            };
            // Terms never decrease in a log. They can be too high in a wrong message.
            let mut of = before.term.max(Term(1));
            let mut entry = || {
                of = Term(of.0 + below(8) / 6);
                (of, Entry::Command(of.0))
            };
            let entries = Arc::new((0..seed % 5).map(|_| entry()).collect::<Vec<_>>());
            let message = Message::AppendAll { term, before, entries, chosen: Slot(0), everywhere: Slot(0), round: 0 };
            if one.log().position(before.end) != Some(before) {
                // The whole message is refused. But the position before a later entry may fit by chance.
                let log = one.log().clone();
                one.step(Event::Receive { from: LEADER, message }, &mut Effects::new());
                assert_eq!(*one.log(), log, "seed {seed}");
                other = one.clone();
                continue;
            }
            let parts: Vec<_> = message.parts().expect("a joined message").collect();
            joined += usize::from(1 < parts.len());
            let (mut out, mut others) = (Effects::new(), Effects::new());
            one.step(Event::Receive { from: LEADER, message: message.clone() }, &mut out);
            parts.into_iter().for_each(|message| other.step(Event::Receive { from: LEADER, message }, &mut others));
            let parts = |record: &Record<u64>| record.parts().map_or_else(|| vec![record.clone()], Iterator::collect);
            let entries = |out: &Effects<u64>| -> Vec<_> {
                out.records.iter().flat_map(parts).filter(|record| matches!(record, Record::Appended(..))).collect()
            };
            written += out.records.iter().flat_map(parts).count();
            assert_eq!(entries(&out), entries(&others), "seed {seed}: {message:?}");
            assert_eq!(one.log(), other.log(), "seed {seed}: {message:?}");
        }
    }
    assert!(5_000 < joined && 5_000 < written, "{joined} joined messages, {written} records");
}
