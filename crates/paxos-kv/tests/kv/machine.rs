//! Tests of the state machine: the results of commands, repeated commands, and snapshots.

use std::collections::{BTreeMap, BTreeSet};

use paxos_kv::{
    Batch, Command, Failure, Found, MAX_COMMAND, MAX_KEY, MAX_PAGE, MAX_PAGE_BYTES, MAX_SESSIONS, MAX_VALUE, Machine,
    Operation, Outcome, Page, Query, RestoreError, SessionId, WINDOW, Written,
};
use paxos_messages::{Bytes, Slot, multi::Entry};
use proptest::prelude::*;

use crate::{append, apply, bytes, command, get, put, swap};

fn apply_one(machine: &mut Machine, command: Command) -> Outcome {
    let mut outcomes = apply(machine, &[command]);
    assert_eq!(outcomes.len(), 1);
    outcomes.remove(0)
}

/// A machine with the first session open.
fn machine() -> Machine {
    let mut machine = Machine::new();
    assert_eq!(apply_one(&mut machine, Command::Open { nonce: 0 }), Outcome::Opened(SessionId(1)));
    machine
}

#[test]
fn the_size_of_a_page_is_limited() {
    let mut machine = machine();
    let keys = MAX_PAGE as u64 + 1;
    for number in 0..keys {
        let operation = put(&format!("{number:05}"), "");
        apply_one(
            &mut machine,
            Command::Do { session: SessionId(1), sequence: number, acknowledged: number, operation },
        );
    }
    let all = Query::Range { start: bytes(""), end: None, limit: u32::MAX };
    let Found::Page(page) = machine.read(&all).unwrap() else { panic!("expected a page") };
    assert_eq!((page.entries.len(), page.next), (MAX_PAGE, Some(bytes("01024"))));

    let mut machine = self::machine();
    for number in 0..4 {
        let value = Bytes::from(vec![0; MAX_VALUE]);
        apply_one(&mut machine, command(number, Operation::Put { key: bytes(&number.to_string()), value }));
    }
    let Found::Page(page) = machine.read(&all).unwrap() else { panic!("expected a page") };
    assert_eq!(page.entries.len(), MAX_PAGE_BYTES / (MAX_VALUE + 1));
    assert_eq!(page.next, Some(bytes("1")), "a page has at least one entry");
}

#[test]
fn an_operation_that_is_too_long_fails_and_changes_nothing() {
    let mut machine = machine();
    let key = |length| Bytes::from(vec![b'k'; length]);
    let value = |length| Bytes::from(vec![b'v'; length]);
    let before = machine.clone();
    let long_key = Operation::Put { key: key(MAX_KEY + 1), value: value(0) };
    let long_value = Operation::Put { key: key(1), value: value(MAX_VALUE + 1) };
    let long_expected =
        Operation::CompareAndSwap { key: key(1), expected: Some(value(MAX_VALUE + 1)), value: value(0) };
    for (operation, failure) in [
        (long_key, Failure::KeyTooLong),
        (long_value, Failure::ValueTooLong),
        (long_expected, Failure::ValueTooLong),
        (Operation::Read(Query::Get { key: key(MAX_KEY + 1) }), Failure::KeyTooLong),
        (Operation::Delete { key: key(MAX_KEY + 1) }, Failure::KeyTooLong),
    ] {
        let command = command(0, operation);
        assert_eq!(command.borrowed().check(), Err(failure));
        assert_eq!(apply_one(&mut machine, command), Outcome::Failed(failure));
    }
    assert_eq!((machine.keys(), machine.sessions()), (before.keys(), before.sessions()));

    let fits = Operation::Put { key: key(MAX_KEY), value: value(MAX_VALUE) };
    assert_eq!(apply_one(&mut machine, command(0, fits)), Outcome::Wrote(Written::Put { existed: false }));
    let more = Operation::Append { key: key(MAX_KEY), suffix: value(1) };
    assert_eq!(apply_one(&mut machine, command(1, more.clone())), Outcome::Failed(Failure::ValueTooLong));
    let longest =
        Operation::CompareAndSwap { key: key(MAX_KEY), expected: Some(value(MAX_VALUE)), value: value(MAX_VALUE) };
    let longest = Batch::of(&[command(2, longest)]);
    assert!(longest.len() <= MAX_COMMAND && MAX_COMMAND < (1 << 20) - 2_048, "every command fits into a slot");

    // The store keeps this error like any other answer, although the value would fit now.
    apply_one(&mut machine, command(2, Operation::Delete { key: key(MAX_KEY) }));
    assert_eq!(apply_one(&mut machine, command(1, more)), Outcome::Failed(Failure::ValueTooLong));
}

#[test]
fn a_repeated_operation_is_executed_once() {
    let mut machine = machine();
    let (a, b) = (command(0, append("k", "a")), command(1, append("k", "b")));
    // The log may contain these two commands in any order and any number of times, in one batch or in several.
    let outcomes = apply(&mut machine, &[b.clone(), a.clone(), b.clone()]);
    let appended = |length| Outcome::Wrote(Written::Appended { length });
    assert_eq!(outcomes, [appended(1), appended(2), appended(1)]);
    assert_eq!(apply(&mut machine, &[a, b]), [appended(2), appended(1)]);
    assert_eq!(machine.read(&get("k")), Ok(Found::Value(Some(bytes("ba")))));
}

#[test]
fn the_session_that_was_unused_for_longest_expires() {
    let mut machine = machine();
    let written = command(0, append("k", "x"));
    apply(&mut machine, &vec![Command::Open { nonce: 0 }; MAX_SESSIONS - 1]);
    assert_eq!(machine.sessions(), MAX_SESSIONS);
    // This uses session 1, so session 2 has then been unused for the longest time.
    assert_eq!(apply_one(&mut machine, written.clone()), Outcome::Wrote(Written::Appended { length: 1 }));
    apply_one(&mut machine, Command::Open { nonce: 0 });
    let second = |sequence| Command::Do { session: SessionId(2), sequence, acknowledged: 0, operation: put("k", "y") };
    assert_eq!(apply_one(&mut machine, second(0)), Outcome::Failed(Failure::SessionExpired));
    assert_eq!(machine.sessions(), MAX_SESSIONS);

    // When session 1 has expired too, its command is not executed a second time.
    apply(&mut machine, &vec![Command::Open { nonce: 0 }; MAX_SESSIONS]);
    assert_eq!(apply_one(&mut machine, written), Outcome::Failed(Failure::SessionExpired));
    assert_eq!(machine.read(&get("k")), Ok(Found::Value(Some(bytes("x")))));
    assert!(Failure::SessionExpired.is_unknown() && Failure::Acknowledged.is_unknown());
    assert!(!Failure::TooManyUnderWay.is_unknown());
}

#[test]
fn an_invalid_command_gets_an_answer_and_ends_its_batch() {
    let mut machine = machine();
    for wrong in
        [&b"\x09"[..], b"\x03", b"\x03abcdefghabcdefghabcdefgh\xff\xff", b"\x05aaaaaaaabbbbbbbbcccccccc\x01\x00k\x02"]
    {
        let open = b"\x00\x01\x02\x03\x04\x05\x06\x07\x08";
        let batch = Batch::from(Bytes::from([open, wrong, open].concat()));
        let mut outcomes = Vec::new();
        machine.apply(machine.applied(), &Entry::Command(batch), |outcome| outcomes.push(outcome));
        assert!(matches!(outcomes[..], [Outcome::Opened(_), Outcome::Failed(Failure::Unreadable)]), "{outcomes:?}");
    }
    assert_eq!(machine.keys(), 0);
}

#[test]
fn a_digest_depends_on_the_stored_answers() {
    // Both machines have the same entries after the same number of commands. Only the stored answers differ.
    let after = |commands: [Command; 2]| {
        let mut machine = machine();
        apply(&mut machine, &commands);
        machine
    };
    let [first, second, other] = [0, 1, 2].map(|sequence| command(sequence, put("k", "v")));
    let (one, another) = (after([first.clone(), second]), after([first, other]));
    assert_eq!((one.keys(), one.bytes()), (another.keys(), another.bytes()));
    assert_ne!(one.digest(), another.digest());
}

#[test]
#[should_panic(expected = "slot s2 is applied, but the next slot is s1")]
fn a_log_with_a_gap_is_refused() {
    machine().apply(Slot(2), &Entry::Noop, |_| {});
}

#[test]
fn an_invalid_snapshot_is_refused_with_the_reason() {
    let mut machine = machine();
    apply(&mut machine, &[command(0, put("k", "v")), command(1, put("l", "w"))]);
    let snapshot = machine.snapshot();
    assert_eq!(Machine::restore(&snapshot), Ok(machine));
    let good = snapshot.as_slice();
    let check = |bytes: &[u8], error| assert_eq!(Machine::restore(&bytes.into()), Err(error));
    check(b"", RestoreError::Short);
    check(b"GET / HTTP", RestoreError::NoSnapshot);
    check(&good[..9], RestoreError::Short);
    check(&[&good[..8], &[9, 0][..], &good[10..]].concat(), RestoreError::Version(9));
    check(&good[..good.len() - 1], RestoreError::Damaged);
    check(&[good, b"\0"].concat(), RestoreError::Damaged);
    for position in 10..good.len() {
        let mut damaged = good.to_vec();
        damaged[position] ^= 1;
        check(&damaged, RestoreError::Damaged);
    }
    assert!(RestoreError::Version(9).to_string().contains("version 9"));
}

/// Commands as clients send them: some are repeated, and some acknowledge earlier answers.
fn commands() -> impl Strategy<Value = Vec<Command>> {
    let key = prop::sample::select(vec!["a", "b", "bb", "c", ""]);
    let text = prop::sample::select(vec!["", "x", "y", "xy", "a longer value than others"]);
    let (end, expected) = (prop::option::of(key.clone()), prop::option::of(text.clone()));
    let operation = (0..7, key, end, text, expected).prop_map(|(kind, key, end, text, expected)| match kind {
        0 => put(key, text),
        1 => Operation::Delete { key: bytes(key) },
        2 => swap(key, expected, text),
        3 => Operation::Read(get(key)),
        4 => Operation::Read(Query::Range { start: bytes(key), end: end.map(bytes), limit: text.len() as u32 }),
        _ => append(key, text),
    });
    // Some operations are at the end of the window, and some have the highest possible number.
    let number = prop_oneof![9 => 0..8_u64, 3 => WINDOW - 1..WINDOW + 2, 1 => Just(u64::MAX)];
    let acknowledged = prop_oneof![12 => 0..3_u64, 1 => number.clone()];
    let one = (1_u64..4, number, acknowledged, operation).prop_map(|(session, sequence, acknowledged, operation)| {
        Command::Do { session: SessionId(session), sequence, acknowledged, operation }
    });
    let one = prop_oneof![1 => Just(Command::Open { nonce: 0 }), 8 => one];
    prop::collection::vec(one, 0..60)
}

/// A simple model of the store, made of maps. Its sessions never expire, and it keeps all answers.
#[derive(Default)]
struct Model {
    opened: u64,
    acknowledged: BTreeMap<u64, u64>,
    answers: BTreeMap<(u64, u64), Written>,
    entries: BTreeMap<Bytes, Bytes>,
}

impl Model {
    fn run(&mut self, command: &Command) -> Outcome {
        let Command::Do { session, sequence, acknowledged, operation } = command else {
            self.opened += 1;
            return Outcome::Opened(SessionId(self.opened));
        };
        if self.opened < session.0 {
            return Outcome::Failed(Failure::SessionExpired);
        }
        let below = self.acknowledged.entry(session.0).or_default();
        *below = (*below).max(*acknowledged);
        let Some(ahead) = sequence.checked_sub(*below) else {
            return Outcome::Failed(Failure::Acknowledged);
        };
        if WINDOW <= ahead {
            return Outcome::Failed(Failure::TooManyUnderWay);
        }
        if let Some(answer) = self.answers.get(&(session.0, *sequence)) {
            return Outcome::Wrote(*answer);
        }
        let written = match operation {
            Operation::Read(query) => return Outcome::Found(self.read(query)),
            Operation::Custom { .. } => return Outcome::Failed(Failure::Unreadable),
            Operation::Put { key, value } => {
                Written::Put { existed: self.entries.insert(key.clone(), value.clone()).is_some() }
            }
            Operation::Delete { key } => Written::Deleted { existed: self.entries.remove(key).is_some() },
            Operation::CompareAndSwap { key, expected, value } => {
                let (existed, swapped) = (self.entries.contains_key(key), self.entries.get(key) == expected.as_ref());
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
        self.answers.insert((session.0, *sequence), written);
        Outcome::Wrote(written)
    }

    /// A page has the first entries of the range, and the key of the next entry. The key `end` is not in the range.
    fn read(&self, query: &Query) -> Found {
        match query {
            Query::Get { key } => Found::Value(self.entries.get(key).cloned()),
            Query::Range { start, end, limit } => {
                let is_within = |key: &Bytes| start <= key && end.as_ref().is_none_or(|end| key < end);
                let within = self.entries.iter().filter(|(key, _)| is_within(key));
                let mut entries: Vec<_> = within.map(|(key, value)| (key.clone(), value.clone())).collect();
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

    /// For every log and every size of batches, the machine must give the same answers as the model.
    #[test]
    fn the_machine_gives_the_same_answers_as_its_model(commands in commands(), size in 1_usize..8) {
        let (mut machine, mut model) = (Machine::new(), Model::default());
        for batch in commands.chunks(size) {
            let expected: Vec<Outcome> = batch.iter().map(|command| model.run(command)).collect();
            prop_assert_eq!(apply(&mut machine, batch), expected);
        }
        let all = Query::Range { start: bytes(""), end: None, limit: 99 };
        prop_assert_eq!(machine.read(&all), Ok(model.read(&all)));
        let size: usize = model.entries.iter().map(|(key, value)| key.len() + value.len()).sum();
        prop_assert_eq!((machine.keys(), machine.bytes()), (model.entries.len(), size));
    }

    /// A snapshot must contain the whole state. A machine that is restored from it must give the same answers as one
    /// that has applied the whole log, also to commands from before the snapshot.
    #[test]
    fn a_snapshot_contains_the_whole_state(commands in commands(), at in any::<prop::sample::Index>()) {
        let at = at.index(commands.len() + 1);
        let mut original = Machine::new();
        apply(&mut original, &commands[..at]);
        let mut restored = Machine::restore(&original.snapshot()).unwrap();
        prop_assert_eq!(&restored, &original);
        prop_assert_eq!(restored.digest(), original.digest());
        let again = [&commands[at..], &commands[..at]].concat();
        prop_assert_eq!(apply(&mut restored, &again), apply(&mut original, &again));
        prop_assert_eq!(restored.digest(), original.digest());
        prop_assert_eq!(restored.snapshot(), original.snapshot());
    }

    /// The commands of a batch must be the commands from which it was made.
    #[test]
    fn a_batch_returns_its_commands(commands in commands()) {
        let batch = Batch::of(&commands);
        let back: Vec<_> = batch.commands().map(Result::unwrap).collect();
        let put: Vec<_> = commands.iter().map(Command::borrowed).collect();
        prop_assert_eq!(back, put);
    }

    /// Equal states must have equal digests, and different states different ones.
    #[test]
    fn different_states_have_different_digests(commands in commands()) {
        let (mut machine, mut digests, mut states) = (Machine::new(), BTreeSet::new(), BTreeSet::new());
        for command in &commands {
            digests.insert(machine.digest());
            states.insert(machine.clone());
            apply(&mut machine, std::slice::from_ref(command));
        }
        prop_assert_eq!(digests.len(), states.len());
    }
}
