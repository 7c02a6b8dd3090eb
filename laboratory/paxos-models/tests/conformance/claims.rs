//! The small claims hold, with exactly the expected number of states, and the book shows the same numbers.
//! `cargo paxos check claims` also checks the larger claims.

use std::{collections::BTreeSet, fs, path::Path, process};

use paxos::members::Changeable as _;
use paxos_check::{Limits, Verdict, check};
use paxos_messages::{
    Slot,
    multi::{Effects, Entry, Event, Output},
};
use paxos_models::{
    changed::{Change, Changed},
    claims::{self, Protocol, Unanswered},
};
use paxos_process::Process as _;
use paxos_sim::{Invariant, World};

use crate::is_full;

/// The maximum number of states of a claim that is searched without `PAXOS_FULL`.
const SMALL: usize = 60_000;

/// A search can only resume from a state file that has the same model name.
#[test]
fn the_models_keep_their_names_in_state_files() {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("model-{}.states", process::id()));
    let mut names = BTreeSet::new();
    for claim in claims::all() {
        claim.check(Some(&file), &Limits { states: 1, ..Limits::default() }, &mut |_| {}).expect("a new file");
        let bytes = fs::read(&file).expect("the file");
        fs::remove_file(&file).expect("the file");
        // The description follows 16 bytes of binary header.
        names.extend(String::from_utf8_lossy(&bytes[16..]).lines().next().map(str::to_owned));
    }
    let expected = "basic; cas; epaxos; fast; late expiry; log of basic; log of fast; multi; multi, apart; multi, \
                    changing; multi, changing, answered; multi, quiet; multi, quiet, thrifty; raft; raft, apart; raft, \
                    changing; small";
    assert_eq!(names, expected.split("; ").map(|name| format!("model {name}")).collect::<BTreeSet<_>>());
}

#[test]
fn the_small_claims_hold_with_their_number_of_states() {
    let rows = rows_of_the_book();
    for claim in claims::all().into_iter().filter(|claim| claim.quick && (is_full() || claim.states <= SMALL)) {
        let report = claim.check(None, &Limits::default(), &mut |_| {}).expect("no file");
        assert_eq!(report.progress.states, claim.states, "{}", claim.what);
        assert_eq!(claim.is_kept(&report), Some(true), "{}: {:?}", claim.what, report.verdict);
        let row = rows.iter().find(|row| row[5] == format!("`{}`", claim.name)).expect("a row of the book");
        let (depth, mebibytes) = (report.progress.depth, report.progress.bytes.div_ceil(1 << 20));
        assert_eq!((&row[3], &row[4]), (&depth.to_string(), &mebibytes.to_string()), "the book on {}", claim.what);
    }
}

type Changing = Changed<paxos::multi::Replica<char>, Unanswered>;

/// A node that has learned that the change is settled leaves a gap in its log. So a search stops at the first such run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Alarm;

impl Change<Changing> for Alarm {
    fn step(&mut self, log: &mut Changing, event: Event<char>, out: &mut Effects<char>) {
        log.step(event, out);
        if log.0.configuration().is_some_and(|now| 0 < now.members.number && now.old.is_none()) {
            out.emit(Output::Chosen { slot: Slot(99), value: Entry::Noop });
        }
    }
}

/// A search that never completes its change would say nothing about the last rules.
#[test]
fn each_claim_about_members_reaches_a_settled_change() {
    for claim in claims::members().into_iter().filter(|claim| is_full() || claim.depth.is_none()) {
        let Protocol::Changing(first, bounds) = &claim.protocol else { panic!("{} changes nothing", claim.name) };
        let world = World::new(claim.setting, |id| Changed(claims::changeable(id, *first), Alarm));
        let (invariants, depth) = (vec![Invariant::LogsArePrefixes], claim.depth.unwrap_or(usize::MAX));
        let report = check(&world, bounds, &Limits { invariants, depth, ..Limits::default() }, |_| {});
        assert!(matches!(report.verdict, Verdict::Violated { .. }), "{}", claim.name);
    }
}

/// The rows of the tables of claims in the book, split at the bars. The cells are: runs, states, depth, MiB
/// and command. The first and the last part of a row are empty.
fn rows_of_the_book() -> Vec<Vec<String>> {
    let chapter = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/src/claims.md");
    let book = fs::read_to_string(chapter).expect("the chapter");
    let cells = |line: &str| -> Vec<String> { line.split('|').map(|cell| cell.trim().to_owned()).collect() };
    let rows = book.lines().map(cells).filter(|row| row.len() == 7 && row[5].starts_with('`'));
    rows.filter(|row| row[1] != "every run of").collect()
}

/// The tables in the book contain every claim with its number of states. `cargo paxos check claims --update` writes
/// these rows.
#[test]
fn the_book_shows_every_claim() {
    let rows = rows_of_the_book();
    let shown: Vec<_> = rows.iter().map(|row| [row[5].clone(), row[1].clone(), row[2].replace(',', "")]).collect();
    let claimed = claims::all().into_iter().map(|claim| {
        let limit = claim.depth.map(|depth| format!(": **not exhaustive**, runs of up to {depth} choices"));
        [format!("`{}`", claim.name), claim.what.to_owned() + &limit.unwrap_or_default(), claim.states.to_string()]
    });
    assert_eq!(shown, claimed.collect::<Vec<_>>());
}
