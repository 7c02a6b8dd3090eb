//! Checks that the small claims (model checker searches) hold with exactly the expected number of states, and that the
//! book shows the same numbers. `cargo paxos check claims` checks the larger claims too.

use std::{collections::BTreeSet, fs, path::Path, process};

use paxos::{
    instances::{self, OfBasic},
    members::Changeable as _,
};
use paxos_check::{Limits, Verdict, check};
use paxos_messages::{
    Slot, Tunable as _,
    multi::{Effects, Entry, Event, Output, Request},
};
use paxos_models::{
    changed::{Change, Changed},
    claims::{self, DropHeartbeatReplies, Protocol},
};
use paxos_process::Process as _;
use paxos_sim::{Invariant, World};

use crate::is_full_run;

/// Claims with more states than this are checked only if `PAXOS_FULL` is set.
const MAX_STATES_BY_DEFAULT: usize = 60_000;

// The columns of the book's tables of claims. Index 0 is the empty text before a row's first `|`.
const DESCRIPTION_COLUMN: usize = 1;
const STATES_COLUMN: usize = 2;
const DEPTH_COLUMN: usize = 3;
const MEMORY_COLUMN: usize = 4;
const NAME_COLUMN: usize = 5;
const CELLS_PER_ROW: usize = 7;

/// The length of a state file's binary header. The model's name is on the line that follows it.
const HEADER_BYTES: usize = 16;

/// A search can resume only from a state file that has the same model name, so the names must not change.
#[test]
fn state_files_keep_their_model_names() {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("model-{}.states", process::id()));
    let mut names = BTreeSet::new();

    for claim in claims::all() {
        claim.check(Some(&file), &Limits { states: 1, ..Limits::default() }, &mut |_| {}).expect("a new file");
        let bytes = fs::read(&file).expect("the file");
        fs::remove_file(&file).expect("the file");

        let text = String::from_utf8_lossy(&bytes[HEADER_BYTES..]);
        names.extend(text.lines().next().map(str::to_owned));
    }

    let expected = "basic; cas; epaxos; fast; late expiry; log of basic; log of fast; multi; multi, apart; multi, \
                    changing; multi, changing, answered; multi, quiet; multi, quiet, thrifty; raft; raft, apart; raft, \
                    changing; small";
    assert_eq!(names, expected.split("; ").map(|name| format!("model {name}")).collect::<BTreeSet<_>>());
}

#[test]
fn small_claims_hold_with_the_expected_state_counts() {
    let rows = read_book_rows();
    let is_small = |claim: &claims::Claim| claim.quick && (is_full_run() || claim.states <= MAX_STATES_BY_DEFAULT);

    for claim in claims::all().into_iter().filter(is_small) {
        let report = claim.check(None, &Limits::default(), &mut |_| {}).expect("no file");
        assert_eq!(report.progress.states, claim.states, "{}", claim.description);
        assert_eq!(claim.is_confirmed_by(&report), Some(true), "{}: {:?}", claim.description, report.verdict);

        let row = rows.iter().find(|row| row[NAME_COLUMN] == format!("`{}`", claim.name)).expect("a row of the book");
        let depth = report.progress.depth.to_string();
        let mebibytes = report.progress.bytes.div_ceil(1 << 20).to_string();
        assert_eq!(
            (&row[DEPTH_COLUMN], &row[MEMORY_COLUMN]),
            (&depth, &mebibytes),
            "the book on {}",
            claim.description
        );
    }
}

/// The invariants hold trivially in a search that decides nothing, and a fault that never happens tests nothing. Most
/// claims exercise both within a few thousand states, so this test can cover even the largest ones.
#[test]
fn every_claim_reaches_a_decision_and_exercises_its_faults() {
    let is_exercised = |claim: &claims::Claim| {
        [1_000, 10_000, 100_000, usize::MAX].into_iter().any(|states| {
            let limits = Limits { states, ..Limits::default() };
            let unexercised = claim.check(None, &limits, &mut |_| {}).expect("no file").unexercised;
            unexercised.is_empty()
        })
    };

    let claims = claims::all();
    let undecided: Vec<_> = claims.iter().filter(|claim| !is_exercised(claim)).map(|claim| claim.name).collect();
    assert!(undecided.is_empty(), "no run chooses a value, or an allowed fault never happens, in {undecided:?}");

    // These claims don't have to choose a value. The book names them, and explains what they check.
    let elections = claims.iter().filter(|claim| claim.covers_only_elections());
    let exceptions: Vec<_> = elections.map(|claim| claim.name).collect();
    assert_eq!(exceptions, ["log-campaigns", "log-campaigns-crash-short", "log-lost-short", "log-lost-crashes-short"]);
}

/// Makes a node of a leaderless log count each reply for its newest read, even if that read started after the reply was
/// sent.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct CountReplyForLaterReads {
    /// The number of reads so far, which is also the number of the newest query.
    read_count: u64,
}

impl Change<OfBasic<char>> for CountReplyForLaterReads {
    fn step(
        &mut self,
        node: &mut OfBasic<char>,
        mut event: instances::Event<char>,
        out: &mut instances::Effects<char>,
    ) {
        match &mut event {
            instances::Event::Request(Request::Read(_)) => self.read_count += 1,
            instances::Event::Receive { message: instances::Message::Heard { question, .. }, .. } => {
                *question = self.read_count;
            }
            _ => {}
        }
        node.step(event, out);
    }
}

/// If the bounds of this claim excluded every stale read, it would hold even with a broken rule.
#[test]
fn the_claim_about_overlapping_reads_detects_a_reply_that_counts_for_a_later_read() {
    let claim = claims::named("instances-overlap-short").expect("a claim");
    let Protocol::OfBasic(bounds) = &claim.protocol else { panic!("{claim:?}") };

    let world = World::new(claim.setting, |id| {
        let replica = OfBasic::new(id, claim.setting.quorums, instances::Options::default()).tuned(claim.tuning);
        Changed(replica, CountReplyForLaterReads { read_count: 0 })
    });
    let limits = Limits { depth: claim.depth.unwrap_or(usize::MAX), ..Limits::default() };
    let verdict = check(&world, bounds, &limits, |_| {}).verdict;
    assert!(matches!(verdict, Verdict::Violated { invariant: Invariant::FreshReads, .. }), "{verdict:?}");
}

type ReconfigurableReplica = Changed<paxos::multi::Replica<char>, DropHeartbeatReplies>;

/// Makes a node report a gap in its log as soon as it learns that the membership change has *settled* (completed). This
/// violates `LogsArePrefixes`, so a search stops at the first run that gets that far.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct FailWhenSettled;

impl Change<ReconfigurableReplica> for FailWhenSettled {
    fn step(&mut self, node: &mut ReconfigurableReplica, event: Event<char>, out: &mut Effects<char>) {
        node.step(event, out);

        let Changed(replica, _) = node;
        if replica.configuration().is_some_and(|config| config.members.number > 0 && config.old.is_none()) {
            out.emit(Output::Chosen { slot: Slot(99), value: Entry::Noop });
        }
    }
}

/// A search that never completed its membership change wouldn't exercise the rules for the final steps.
#[test]
fn every_membership_claim_reaches_a_settled_change() {
    for claim in claims::members().into_iter().filter(|claim| is_full_run() || claim.depth.is_none()) {
        let Protocol::Reconfigurable(initial_members, bounds) = &claim.protocol else {
            panic!("{} changes nothing", claim.name)
        };

        let world = World::new(claim.setting, |id| Changed(claims::changeable(id, *initial_members), FailWhenSettled));
        let invariants = vec![Invariant::LogsArePrefixes];
        let depth = claim.depth.unwrap_or(usize::MAX);

        let report = check(&world, bounds, &Limits { invariants, depth, ..Limits::default() }, |_| {});
        assert!(matches!(report.verdict, Verdict::Violated { .. }), "{}", claim.name);
    }
}

/// Returns the rows of the book's tables of claims, without their headings. Each row is split at `|`, so its first and
/// last elements are empty.
fn read_book_rows() -> Vec<Vec<String>> {
    let chapter = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/src/claims.md");
    let book = fs::read_to_string(chapter).expect("the chapter");

    let split_cells = |line: &str| -> Vec<String> { line.split('|').map(|cell| cell.trim().to_owned()).collect() };
    let rows =
        book.lines().map(split_cells).filter(|row| row.len() == CELLS_PER_ROW && row[NAME_COLUMN].starts_with('`'));
    rows.filter(|row| row[DESCRIPTION_COLUMN] != "every run of").collect()
}

/// The book's tables must list every claim with its number of states. `cargo paxos check claims --update` rewrites the
/// rows.
#[test]
fn the_book_shows_every_claim() {
    let rows = read_book_rows();
    let book_cells: Vec<_> = rows
        .iter()
        .map(|row| [row[NAME_COLUMN].clone(), row[DESCRIPTION_COLUMN].clone(), row[STATES_COLUMN].replace(',', "")])
        .collect();

    let expected_cells = claims::all().into_iter().map(|claim| {
        let depth_note = claim.depth.map(|depth| format!(": **not exhaustive**, runs of up to {depth} choices"));
        [
            format!("`{}`", claim.name),
            claim.description.to_owned() + &depth_note.unwrap_or_default(),
            claim.states.to_string(),
        ]
    });
    assert_eq!(book_cells, expected_cells.collect::<Vec<_>>());
}
