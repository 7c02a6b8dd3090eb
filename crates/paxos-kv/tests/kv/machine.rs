//! Tests the key-value state machine: the outcomes of commands, deduplication and snapshots. The property tests at the
//! end compare it with a reference model.
//!
//! Each client has a *session*, which stores the responses to its writes until the client acknowledges them.

use std::collections::{BTreeMap, BTreeSet};

use paxos_kv::{
    Batch, Command, Failure, Found, MAX_COMMAND, MAX_KEY, MAX_PAGE, MAX_PAGE_BYTES, MAX_SESSIONS, MAX_VALUE, Machine,
    Operation, Outcome, Page, Query, RestoreError, SessionId, WINDOW, Written,
};
use paxos_messages::{Bytes, Slot, multi::Entry};
use proptest::prelude::*;

use crate::{append, apply, bytes, command, compare_and_swap, get, put};

fn apply_one(machine: &mut Machine, command: Command) -> Outcome {
    let mut outcomes = apply(machine, &[command]);
    assert_eq!(outcomes.len(), 1);
    outcomes.remove(0)
}

/// Creates a machine in which session 1 is open.
fn machine_with_session() -> Machine {
    let mut machine = Machine::new();
    assert_eq!(apply_one(&mut machine, Command::Open { nonce: 0 }), Outcome::Opened(SessionId(1)));
    machine
}

#[test]
fn a_page_is_limited_by_entry_count_and_by_size() {
    // A range read returns one page. Many small entries reach its limit on the number of entries.
    let mut machine = machine_with_session();
    let key_count = MAX_PAGE as u64 + 1;
    for number in 0..key_count {
        let operation = put(&format!("{number:05}"), "");
        apply_one(
            &mut machine,
            Command::Do { session: SessionId(1), sequence: number, acknowledged: number, operation },
        );
    }

    let full_range = Query::Range { start: bytes(""), end: None, limit: u32::MAX };
    let Found::Page(page) = machine.read(&full_range).unwrap() else { panic!("expected a page") };
    assert_eq!((page.entries.len(), page.next), (MAX_PAGE, Some(bytes("01024"))));

    // Large entries reach its limit on size.
    let mut machine = machine_with_session();
    for number in 0..4 {
        let value = Bytes::from(vec![0; MAX_VALUE]);
        apply_one(&mut machine, command(number, Operation::Put { key: bytes(&number.to_string()), value }));
    }

    let Found::Page(page) = machine.read(&full_range).unwrap() else { panic!("expected a page") };
    assert_eq!(page.entries.len(), MAX_PAGE_BYTES / (MAX_VALUE + 1));
    assert_eq!(page.next, Some(bytes("1")), "a page has at least one entry");
}

#[test]
fn an_oversized_operation_fails_and_changes_nothing() {
    let mut machine = machine_with_session();
    let key_of_len = |length| Bytes::from(vec![b'k'; length]);
    let value_of_len = |length| Bytes::from(vec![b'v'; length]);
    let original = machine.clone();

    let long_key = Operation::Put { key: key_of_len(MAX_KEY + 1), value: value_of_len(0) };
    let long_value = Operation::Put { key: key_of_len(1), value: value_of_len(MAX_VALUE + 1) };
    let long_expected = Operation::CompareAndSwap {
        key: key_of_len(1),
        expected: Some(value_of_len(MAX_VALUE + 1)),
        value: value_of_len(0),
    };
    for (operation, failure) in [
        (long_key, Failure::KeyTooLong),
        (long_value, Failure::ValueTooLong),
        (long_expected, Failure::ValueTooLong),
        (Operation::Read(Query::Get { key: key_of_len(MAX_KEY + 1) }), Failure::KeyTooLong),
        (Operation::Delete { key: key_of_len(MAX_KEY + 1) }, Failure::KeyTooLong),
    ] {
        let command = command(0, operation);
        assert_eq!(command.borrowed().check(), Err(failure));
        assert_eq!(apply_one(&mut machine, command), Outcome::Failed(failure));
    }
    assert_eq!((machine.keys(), machine.sessions()), (original.keys(), original.sessions()));

    // An operation of the maximum size succeeds, but an append can't take a value past the limit.
    let largest_put = Operation::Put { key: key_of_len(MAX_KEY), value: value_of_len(MAX_VALUE) };
    assert_eq!(apply_one(&mut machine, command(0, largest_put)), Outcome::Wrote(Written::Put { existed: false }));
    let overflowing_append = Operation::Append { key: key_of_len(MAX_KEY), suffix: value_of_len(1) };
    assert_eq!(apply_one(&mut machine, command(1, overflowing_append.clone())), Outcome::Failed(Failure::ValueTooLong));

    // The largest command must fit into 1 MiB, with 2 KiB to spare.
    let largest_operation = Operation::CompareAndSwap {
        key: key_of_len(MAX_KEY),
        expected: Some(value_of_len(MAX_VALUE)),
        value: value_of_len(MAX_VALUE),
    };
    let largest_batch = Batch::of(&[command(2, largest_operation)]);
    assert!(largest_batch.len() <= MAX_COMMAND && MAX_COMMAND < (1 << 20) - 2_048, "every command fits into a slot");

    // The failure is stored like any other response, so a retry fails too, even though the value would now fit.
    apply_one(&mut machine, command(2, Operation::Delete { key: key_of_len(MAX_KEY) }));
    assert_eq!(apply_one(&mut machine, command(1, overflowing_append)), Outcome::Failed(Failure::ValueTooLong));
}

#[test]
fn a_duplicate_operation_is_executed_only_once() {
    let mut machine = machine_with_session();
    let append_a = command(0, append("k", "a"));
    let append_b = command(1, append("k", "b"));

    // The log may contain these two commands in any order and any number of times, in one batch or in several.
    let outcomes = apply(&mut machine, &[append_b.clone(), append_a.clone(), append_b.clone()]);
    let appended = |length| Outcome::Wrote(Written::Appended { length });
    assert_eq!(outcomes, [appended(1), appended(2), appended(1)]);
    assert_eq!(apply(&mut machine, &[append_a, append_b]), [appended(2), appended(1)]);
    assert_eq!(machine.read(&get("k")), Ok(Found::Value(Some(bytes("ba")))));
}

#[test]
fn the_least_recently_used_session_expires() {
    let mut machine = machine_with_session();
    let write = command(0, append("k", "x"));
    apply(&mut machine, &vec![Command::Open { nonce: 0 }; MAX_SESSIONS - 1]);
    assert_eq!(machine.sessions(), MAX_SESSIONS);

    // Using session 1 leaves session 2 as the least recently used, so opening another session evicts it.
    assert_eq!(apply_one(&mut machine, write.clone()), Outcome::Wrote(Written::Appended { length: 1 }));
    apply_one(&mut machine, Command::Open { nonce: 0 });
    let in_session_2 =
        |sequence| Command::Do { session: SessionId(2), sequence, acknowledged: 0, operation: put("k", "y") };
    assert_eq!(apply_one(&mut machine, in_session_2(0)), Outcome::Failed(Failure::SessionExpired));
    assert_eq!(machine.sessions(), MAX_SESSIONS);

    // Once session 1 has expired too, a retry of its write fails instead of being executed again.
    apply(&mut machine, &vec![Command::Open { nonce: 0 }; MAX_SESSIONS]);
    assert_eq!(apply_one(&mut machine, write), Outcome::Failed(Failure::SessionExpired));
    assert_eq!(machine.read(&get("k")), Ok(Found::Value(Some(bytes("x")))));

    assert!(Failure::SessionExpired.is_unknown() && Failure::Acknowledged.is_unknown());
    assert!(!Failure::TooManyUnderWay.is_unknown());
}

#[test]
fn a_malformed_command_fails_and_ends_its_batch() {
    let mut machine = machine_with_session();
    let malformed_commands: [&[u8]; 4] = [
        b"\x09",                                      // the kind of a membership change, not of a command
        b"\x03",                                      // a truncated put
        b"\x03abcdefghabcdefghabcdefgh\xff\xff",      // a put whose key is longer than the batch
        b"\x05aaaaaaaabbbbbbbbcccccccc\x01\x00k\x02", // a compare-and-swap with an invalid flag
    ];
    let valid_open = b"\x00\x01\x02\x03\x04\x05\x06\x07\x08"; // the kind, then a nonce

    for malformed in malformed_commands {
        let batch = Batch::from(Bytes::from([valid_open, malformed, valid_open].concat()));

        let mut outcomes = Vec::new();
        machine.apply(machine.applied(), &Entry::Command(batch), |outcome| outcomes.push(outcome));
        assert!(matches!(outcomes[..], [Outcome::Opened(_), Outcome::Failed(Failure::Unreadable)]), "{outcomes:?}");
    }
    assert_eq!(machine.keys(), 0);
}

#[test]
fn the_digest_depends_on_the_stored_responses() {
    // Both machines hold the same entries after the same number of commands. Only their stored responses differ.
    let machine_after = |commands: [Command; 2]| {
        let mut machine = machine_with_session();
        apply(&mut machine, &commands);
        machine
    };
    let [first, second, third] = [0, 1, 2].map(|sequence| command(sequence, put("k", "v")));
    let left = machine_after([first.clone(), second]);
    let right = machine_after([first, third]);

    assert_eq!((left.keys(), left.bytes()), (right.keys(), right.bytes()));
    assert_ne!(left.digest(), right.digest());
}

#[test]
#[should_panic(expected = "slot s2 is applied, but the next slot is s1")]
fn skipping_a_slot_panics() {
    machine_with_session().apply(Slot(2), &Entry::Noop, |_| {});
}

#[test]
fn an_invalid_snapshot_is_rejected_with_a_specific_error() {
    let mut machine = machine_with_session();
    apply(&mut machine, &[command(0, put("k", "v")), command(1, put("l", "w"))]);
    let snapshot = machine.snapshot();
    assert_eq!(Machine::restore(&snapshot), Ok(machine));

    // A snapshot starts with 8 magic bytes and a 2-byte format version.
    let valid = snapshot.as_slice();
    let assert_rejected = |bytes: &[u8], error| assert_eq!(Machine::restore(&bytes.into()), Err(error));
    assert_rejected(b"", RestoreError::Short);
    assert_rejected(b"GET / HTTP", RestoreError::NoSnapshot);
    assert_rejected(&valid[..9], RestoreError::Short);
    assert_rejected(&[&valid[..8], &[9, 0][..], &valid[10..]].concat(), RestoreError::Version(9));
    assert_rejected(&valid[..valid.len() - 1], RestoreError::Damaged);
    assert_rejected(&[valid, b"\0"].concat(), RestoreError::Damaged);

    // Flip one bit in each byte after the format version.
    for position in 10..valid.len() {
        let mut damaged = valid.to_vec();
        damaged[position] ^= 1;
        assert_rejected(&damaged, RestoreError::Damaged);
    }

    assert!(RestoreError::Version(9).to_string().contains("version 9"));
}

/// Generates the kind of commands that clients send, including duplicates and acknowledgements of earlier responses.
fn commands() -> impl Strategy<Value = Vec<Command>> {
    let key = prop::sample::select(vec!["a", "b", "bb", "c", ""]);
    let text = prop::sample::select(vec!["", "x", "y", "xy", "a longer value than others"]);
    let end = prop::option::of(key.clone());
    let expected = prop::option::of(text.clone());
    let operation = (0..7, key, end, text, expected).prop_map(|(kind, key, end, text, expected)| match kind {
        0 => put(key, text),
        1 => Operation::Delete { key: bytes(key) },
        2 => compare_and_swap(key, expected, text),
        3 => Operation::Read(get(key)),
        4 => Operation::Read(Query::Range { start: bytes(key), end: end.map(bytes), limit: text.len() as u32 }),
        _ => append(key, text),
    });

    // Some sequence numbers are at the edge of the session's window, which limits its unacknowledged commands, and some
    // are `u64::MAX`.
    let sequence_number = prop_oneof![9 => 0..8_u64, 3 => WINDOW - 1..WINDOW + 2, 1 => Just(u64::MAX)];
    let acknowledged = prop_oneof![12 => 0..3_u64, 1 => sequence_number.clone()];
    let do_command = (1_u64..4, sequence_number, acknowledged, operation).prop_map(
        |(session, sequence, acknowledged, operation)| Command::Do {
            session: SessionId(session),
            sequence,
            acknowledged,
            operation,
        },
    );
    let any_command = prop_oneof![1 => Just(Command::Open { nonce: 0 }), 8 => do_command];
    prop::collection::vec(any_command, 0..60)
}

/// A reference model of the store, built from plain maps. Its sessions never expire and it keeps every response.
#[derive(Default)]
struct Model {
    session_count: u64,
    /// For each session, the sequence number below which all responses are acknowledged.
    acknowledged: BTreeMap<u64, u64>,
    /// The response to each write, by session and sequence number.
    responses: BTreeMap<(u64, u64), Written>,
    entries: BTreeMap<Bytes, Bytes>,
}

impl Model {
    /// Executes a command, unless its session rejects it or already has its response.
    fn execute(&mut self, command: &Command) -> Outcome {
        let Command::Do { session, sequence, acknowledged, operation } = command else {
            self.session_count += 1;
            return Outcome::Opened(SessionId(self.session_count));
        };
        if session.0 > self.session_count {
            return Outcome::Failed(Failure::SessionExpired);
        }

        let window_start = self.acknowledged.entry(session.0).or_default();
        *window_start = (*window_start).max(*acknowledged);
        let Some(offset) = sequence.checked_sub(*window_start) else {
            return Outcome::Failed(Failure::Acknowledged);
        };
        if offset >= WINDOW {
            return Outcome::Failed(Failure::TooManyUnderWay);
        }
        if let Some(response) = self.responses.get(&(session.0, *sequence)) {
            return Outcome::Wrote(*response);
        }

        let written = match operation {
            Operation::Read(query) => return Outcome::Found(self.read(query)),
            Operation::Custom { .. } => return Outcome::Failed(Failure::Unreadable),
            Operation::Put { key, value } => {
                Written::Put { existed: self.entries.insert(key.clone(), value.clone()).is_some() }
            }
            Operation::Delete { key } => Written::Deleted { existed: self.entries.remove(key).is_some() },
            Operation::CompareAndSwap { key, expected, value } => {
                let existed = self.entries.contains_key(key);
                let swapped = self.entries.get(key) == expected.as_ref();
                if swapped {
                    self.entries.insert(key.clone(), value.clone());
                }
                Written::Compared { swapped, existed }
            }
            Operation::Append { key, suffix } => {
                let value = self.entries.entry(key.clone()).or_default();
                *value = [value.as_slice(), suffix.as_slice()].concat().into();
                Written::Appended { length: value.len() as u64 }
            }
        };

        self.responses.insert((session.0, *sequence), written);
        Outcome::Wrote(written)
    }

    /// Evaluates a query. A page holds the first entries in the range, which excludes `end`, and the key of the entry
    /// that follows them.
    fn read(&self, query: &Query) -> Found {
        match query {
            Query::Get { key } => Found::Value(self.entries.get(key).cloned()),
            Query::Range { start, end, limit } => {
                let is_in_range = |key: &Bytes| start <= key && end.as_ref().is_none_or(|end| key < end);
                let in_range = self.entries.iter().filter(|(key, _)| is_in_range(key));
                let mut entries: Vec<_> = in_range.map(|(key, value)| (key.clone(), value.clone())).collect();
                let next = entries.get(*limit as usize).map(|(key, _)| key.clone());
                entries.truncate(*limit as usize);
                Found::Page(Page { entries, next })
            }
            Query::Custom { .. } => unreachable!("the generated commands have no such query"),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    /// For any log and any batch size, the machine must give the same responses as the model.
    #[test]
    fn the_machine_matches_the_reference_model(commands in commands(), batch_size in 1_usize..8) {
        let mut machine = Machine::new();
        let mut model = Model::default();
        for batch in commands.chunks(batch_size) {
            let expected: Vec<Outcome> = batch.iter().map(|command| model.execute(command)).collect();
            prop_assert_eq!(apply(&mut machine, batch), expected);
        }

        let full_range = Query::Range { start: bytes(""), end: None, limit: 99 };
        prop_assert_eq!(machine.read(&full_range), Ok(model.read(&full_range)));
        let total_bytes: usize = model.entries.iter().map(|(key, value)| key.len() + value.len()).sum();
        prop_assert_eq!((machine.keys(), machine.bytes()), (model.entries.len(), total_bytes));
    }

    /// A machine restored from a snapshot must give the same responses as one that applied the whole log, even to
    /// retries of commands from before the snapshot.
    #[test]
    fn a_snapshot_contains_the_whole_state(commands in commands(), split in any::<prop::sample::Index>()) {
        let split = split.index(commands.len() + 1);
        let mut original = Machine::new();
        apply(&mut original, &commands[..split]);

        let mut restored = Machine::restore(&original.snapshot()).unwrap();
        prop_assert_eq!(&restored, &original);
        prop_assert_eq!(restored.digest(), original.digest());

        let remaining_and_retried = [&commands[split..], &commands[..split]].concat();
        prop_assert_eq!(apply(&mut restored, &remaining_and_retried), apply(&mut original, &remaining_and_retried));
        prop_assert_eq!(restored.digest(), original.digest());
        prop_assert_eq!(restored.snapshot(), original.snapshot());
    }

    /// Decoding a batch must return the commands that it was built from.
    #[test]
    fn a_batch_round_trips_its_commands(commands in commands()) {
        let batch = Batch::of(&commands);
        let decoded: Vec<_> = batch.commands().map(Result::unwrap).collect();
        let original: Vec<_> = commands.iter().map(Command::borrowed).collect();
        prop_assert_eq!(decoded, original);
    }

    /// Equal states must have equal digests, and different states must have different digests.
    #[test]
    fn different_states_have_different_digests(commands in commands()) {
        let mut machine = Machine::new();
        let mut digests = BTreeSet::new();
        let mut states = BTreeSet::new();
        for command in &commands {
            digests.insert(machine.digest());
            states.insert(machine.clone());
            apply(&mut machine, std::slice::from_ref(command));
        }

        prop_assert_eq!(digests.len(), states.len());
    }
}
