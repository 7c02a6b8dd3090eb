//! Mistakes in a state machine of one's own: snapshots that would not restore it, and queries that panic.

use paxos_kv::{
    Ask, Batch, Command, Comparable, Custom, Failure, Machine, Map, NodePart, Operation, Options, Outcome, PartEffects,
    Reply, SessionId, StateMachine, catch_panic, is_panic_caught,
};
use paxos_messages::multi::{Entry, Request};
use paxos_process::Event;
use serde::{Deserialize, Serialize};

use crate::{apply, command, scripted::TestNode};

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Rows {
    mistake: Option<Mistake>,
    has_parts: bool,
    rows: Map<u32, String>,
    money: u64,
    #[serde(skip)]
    skipped: bool,
    tagged: Option<Tagged>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Mistake {
    Skip,
    Tag,
    PartForgets,
    JoinReplaces,
    JoinChanges,
    PartsBeginAgain,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    Window { row: u32 },
}

impl StateMachine for Rows {
    const NAME: &'static str = "rows/1";
    /// Makes a state of 2 MB with this mistake, with or without parts.
    type Command = (Option<Mistake>, bool);
    type Query = u32;
    type Answer = usize;

    fn apply(&mut self, (mistake, has_parts): Self::Command) -> usize {
        let rows = (0..500).map(|row| (row, "x".repeat(4_000))).collect();
        let tagged = (mistake == Some(Mistake::Tag)).then_some(Tagged::Window { row: 1 });
        *self = Self { mistake, has_parts, rows, money: 100, skipped: mistake == Some(Mistake::Skip), tagged };
        0
    }

    fn read(&self, row: u32) -> usize {
        self.rows.get(&row).expect("no such row").len()
    }

    fn part(&self, after: Option<&Self>) -> Option<Self> {
        let again = || self.rows.part(None, 50).filter(|_| self.mistake == Some(Mistake::PartsBeginAgain));
        let rows = self.rows.part(after.map(|after| &after.rows), 50).or_else(again).filter(|_| self.has_parts)?;
        let money = if self.mistake == Some(Mistake::PartForgets) { 0 } else { self.money };
        Some(Self { rows, money, ..self.clone() })
    }

    fn join(&mut self, mut part: Self) {
        match self.mistake {
            Some(Mistake::JoinReplaces) => self.rows = Map::new(),
            Some(Mistake::JoinChanges) => part.rows.get_mut(&499).into_iter().for_each(String::clear),
            _ => {}
        }
        self.rows.append(part.rows);
    }
}

fn fill(mistake: Option<Mistake>, has_parts: bool) -> Entry<Batch> {
    let operation = Custom::<Rows>::operation(&(mistake, has_parts)).unwrap();
    Entry::Command(Batch::of(&[Command::Do { session: SessionId::NONE, sequence: 0, acknowledged: 0, operation }]))
}

/// Answers even rows at once, and lets odd ones wait for the next command.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Waiting(Vec<(u64, u32)>);

impl NodePart<Rows> for Waiting {
    fn asked(&mut self, token: u64, row: u32, _: bool, rows: &Rows, out: &mut PartEffects<'_, Rows>) {
        if row.is_multiple_of(2) { out.answer(token, &rows.read(row)) } else { self.0.push((token, row)) }
    }

    fn applied(&mut self, _: &usize, rows: &Rows, out: &mut PartEffects<'_, Rows>) {
        self.0.drain(..).for_each(|(token, row)| out.answer_with(token, || rows.read(row)));
    }
}

#[test]
fn only_a_snapshot_that_restores_the_state_reaches_the_log() {
    let check = |mistake: Option<Mistake>, has_parts, words: &[&str]| {
        let mut node = TestNode::<Custom<Rows, Waiting>>::of(Options::default());
        node.step(Event::Request(paxos_kv::Request::Snapshot));
        let ended = catch_panic(|| (0..30).for_each(|_| node.choose(fill(mistake, has_parts))));
        let is_compacted = node.asked().iter().any(|asked| matches!(asked, Request::Compact { .. }));
        assert_eq!([is_compacted, ended.is_ok()], [mistake.is_none(); 2], "{mistake:?}: {ended:?}");
        if let Err(text) = ended {
            assert!(text.contains("guards::Rows") && words.iter().all(|word| text.contains(word)), "{text}");
        }
    };
    for has_parts in [false, true] {
        check(None, has_parts, &[]);
        check(Some(Mistake::Skip), has_parts, &["is different after", "serde(skip)"]);
        check(Some(Mistake::Tag), has_parts, &["AnyNotSupported", "`tag`"]);
    }
    check(Some(Mistake::PartForgets), true, &["is different after", "first `part`"]);
    check(Some(Mistake::JoinReplaces), true, &["is different after", "`join`"]);
    check(Some(Mistake::JoinChanges), true, &["is different after", "`join`"]);
    check(Some(Mistake::PartsBeginAgain), true, &["endless sequence of parts", "`None`"]);
}

#[test]
fn a_query_that_panics_in_a_part_fails_alone_also_after_it_has_waited() {
    let mut node = TestNode::<Custom<Rows, Waiting>>::of(Options::default());
    for (token, row) in [(1, 1_000), (2, 1_001), (3, 1)] {
        node.ask(token, Ask::ReadStale(Custom::<Rows>::query(&row).unwrap()));
    }
    node.choose(fill(None, false));
    const FAILED: Reply = Reply::Failed(Failure::Unreadable);
    assert!(matches!(node.answers()[..], [(1, FAILED), (2, FAILED), (3, Reply::Found(_))]));
    assert!(!is_panic_caught(), "a later panic in `apply` must stop the node");
}

#[test]
fn a_query_in_the_log_that_panics_fails_alone() {
    let mut machine = Machine::with(Custom::<Rows, Waiting>::default());
    let read = command(0, Operation::Read(Custom::<Rows>::query(&7).unwrap()));
    assert_eq!(apply(&mut machine, &[Command::Open { nonce: 1 }, read])[1], Outcome::Failed(Failure::Unreadable));
    assert_eq!(*machine.state(), Custom::default());
}

/// Nodes with other programs and on other platforms compare this number.
#[test]
fn the_hash_of_a_state_never_changes() {
    let mut machine = Machine::with(Custom::<Rows, Waiting>::default());
    machine.apply(machine.applied(), &fill(None, true), |_| {});
    for machine in [Machine::of_snapshot(&machine.snapshot()).unwrap(), machine] {
        assert_eq!(machine.content().unwrap()(), Some(3_181_454_721_608_112_925));
    }
}
