//! Tests the guards against bugs in a user-defined state machine: snapshots that wouldn't restore the state, and
//! queries that panic.

use paxos_kv::{
    Ask, Batch, Command, Comparable, Custom, Failure, Machine, Map, NodePart, Operation, Options, Outcome, PartEffects,
    Reply, SessionId, StateMachine, catch_panic, is_panic_caught,
};
use paxos_messages::multi::{Entry, Request};
use paxos_process::Event;
use serde::{Deserialize, Serialize};

use crate::{apply, command, scripted::TestNode};

/// A state machine that can be configured to have one of several snapshot bugs.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Rows {
    bug: Option<Bug>,
    /// Whether the state is saved in parts instead of all at once.
    saves_in_parts: bool,
    rows: Map<u32, String>,
    balance: u64,
    /// Set only with [`Bug::SkippedField`].
    #[serde(skip)]
    skipped: bool,
    /// Set only with [`Bug::TaggedEnum`].
    tagged: Option<Tagged>,
}

/// The ways in which a snapshot can fail to restore [`Rows`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Bug {
    /// The state depends on a field that is marked `#[serde(skip)]`.
    SkippedField,
    /// The state contains an internally tagged enum, which the snapshot format can't decode.
    TaggedEnum,
    /// `part` leaves out the balance.
    PartOmitsField,
    /// `join` discards the rows of the earlier parts.
    JoinReplacesRows,
    /// `join` clears the last row.
    JoinAltersRow,
    /// `part` starts over after the last part instead of returning `None`.
    EndlessParts,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    Window { row: u32 },
}

impl StateMachine for Rows {
    const NAME: &'static str = "rows/1";
    /// Replaces the state with 2 MB of rows, and sets `bug` and `saves_in_parts`.
    type Command = (Option<Bug>, bool);
    type Query = u32;
    type Answer = usize;

    fn apply(&mut self, (bug, saves_in_parts): Self::Command) -> usize {
        let rows = (0..500).map(|row| (row, "x".repeat(4_000))).collect();
        let tagged = (bug == Some(Bug::TaggedEnum)).then_some(Tagged::Window { row: 1 });
        *self = Self { bug, saves_in_parts, rows, balance: 100, skipped: bug == Some(Bug::SkippedField), tagged };
        0
    }

    fn read(&self, row: u32) -> usize {
        self.rows.get(&row).expect("no such row").len()
    }

    fn part(&self, previous_part: Option<&Self>) -> Option<Self> {
        if !self.saves_in_parts {
            return None;
        }

        let start_over = || self.rows.part(None, 50).filter(|_| self.bug == Some(Bug::EndlessParts));
        let rows = self.rows.part(previous_part.map(|part| &part.rows), 50).or_else(start_over)?;
        let balance = if self.bug == Some(Bug::PartOmitsField) { 0 } else { self.balance };
        Some(Self { rows, balance, ..self.clone() })
    }

    fn join(&mut self, mut part: Self) {
        match self.bug {
            Some(Bug::JoinReplacesRows) => self.rows = Map::new(),
            Some(Bug::JoinAltersRow) => {
                if let Some(last_row) = part.rows.get_mut(&499) {
                    last_row.clear();
                }
            }
            _ => {}
        }
        self.rows.append(part.rows);
    }
}

/// A log entry with the command that fills the state.
fn fill_entry(bug: Option<Bug>, saves_in_parts: bool) -> Entry<Batch> {
    let operation = Custom::<Rows>::operation(&(bug, saves_in_parts)).unwrap();
    Entry::Command(Batch::of(&[Command::Do { session: SessionId::NONE, sequence: 0, acknowledged: 0, operation }]))
}

/// A node part (the unreplicated companion of a state machine) that responds to queries for even rows immediately, and
/// defers those for odd rows until the next command is applied. It holds the token and the row of each deferred query.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct DeferOddRows(Vec<(u64, u32)>);

impl NodePart<Rows> for DeferOddRows {
    fn asked(&mut self, token: u64, row: u32, _is_confirmed: bool, rows: &Rows, out: &mut PartEffects<'_, Rows>) {
        if row.is_multiple_of(2) { out.answer(token, &rows.read(row)) } else { self.0.push((token, row)) }
    }

    fn applied(&mut self, _: &usize, rows: &Rows, out: &mut PartEffects<'_, Rows>) {
        for (token, row) in self.0.drain(..) {
            out.answer_with(token, || rows.read(row));
        }
    }
}

#[test]
fn the_log_is_compacted_only_if_the_snapshot_restores_the_state() {
    // Without a bug, the node must compact its log. With one, it must panic with a message that contains these phrases.
    let check_snapshot = |bug: Option<Bug>, saves_in_parts, expected_phrases: &[&str]| {
        let mut node = TestNode::<Custom<Rows, DeferOddRows>>::with_state(Options::default());
        node.step(Event::Request(paxos_kv::Request::Snapshot));
        let result = catch_panic(|| {
            for _ in 0..30 {
                node.choose(fill_entry(bug, saves_in_parts));
            }
        });

        let is_compacted =
            node.take_replica_requests().iter().any(|request| matches!(request, Request::Compact { .. }));
        assert_eq!([is_compacted, result.is_ok()], [bug.is_none(); 2], "{bug:?}: {result:?}");
        if let Err(message) = result {
            assert!(
                message.contains("guards::Rows") && expected_phrases.iter().all(|phrase| message.contains(phrase)),
                "{message}"
            );
        }
    };

    for saves_in_parts in [false, true] {
        check_snapshot(None, saves_in_parts, &[]);
        check_snapshot(Some(Bug::SkippedField), saves_in_parts, &["is different after", "serde(skip)"]);
        check_snapshot(Some(Bug::TaggedEnum), saves_in_parts, &["AnyNotSupported", "`tag`"]);
    }

    check_snapshot(Some(Bug::PartOmitsField), true, &["is different after", "first `part`"]);
    check_snapshot(Some(Bug::JoinReplacesRows), true, &["is different after", "`join`"]);
    check_snapshot(Some(Bug::JoinAltersRow), true, &["is different after", "`join`"]);
    check_snapshot(Some(Bug::EndlessParts), true, &["endless sequence of parts", "`None`"]);
}

#[test]
fn a_panic_in_a_node_part_fails_only_that_query_even_if_deferred() {
    let mut node = TestNode::<Custom<Rows, DeferOddRows>>::with_state(Options::default());

    // Rows 1,000 and 1,001 never exist, so reading them panics.
    for (token, row) in [(1, 1_000), (2, 1_001), (3, 1)] {
        node.client_request(token, Ask::ReadStale(Custom::<Rows>::query(&row).unwrap()));
    }
    node.choose(fill_entry(None, false));

    const FAILED: Reply = Reply::Failed(Failure::Unreadable);
    assert!(matches!(node.take_responses()[..], [(1, FAILED), (2, FAILED), (3, Reply::Found(_))]));
    assert!(!is_panic_caught(), "a later panic in `apply` must stop the node");
}

#[test]
fn a_panic_in_a_logged_query_fails_only_that_query() {
    let mut machine = Machine::with(Custom::<Rows, DeferOddRows>::default());
    let read = command(0, Operation::Read(Custom::<Rows>::query(&7).unwrap()));
    assert_eq!(apply(&mut machine, &[Command::Open { nonce: 1 }, read])[1], Outcome::Failed(Failure::Unreadable));
    assert_eq!(*machine.state(), Custom::default());
}

/// The hash of the state's contents must never change, because nodes compare it even if they run different programs or
/// run on different platforms.
#[test]
fn the_content_hash_is_stable() {
    let mut machine = Machine::with(Custom::<Rows, DeferOddRows>::default());
    machine.apply(machine.applied(), &fill_entry(None, true), |_| {});
    for machine in [Machine::of_snapshot(&machine.snapshot()).unwrap(), machine] {
        let compute_hash = machine.content().unwrap();
        assert_eq!(compute_hash(), Some(3_181_454_721_608_112_925));
    }
}
