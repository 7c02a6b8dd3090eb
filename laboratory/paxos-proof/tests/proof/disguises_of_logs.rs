//! The guards of `disguises.rs` also hold for the roles of a log, and their rules hide no code.

use paxos_needs::needs;

use crate::with;

#[test]
fn items_that_change_the_meaning_of_names_are_refused_in_each_file() {
    let files = [
        ("roles", "crates/paxos-acceptor/src/multi.rs", "mod joined;"),
        ("roles", "crates/paxos-acceptor/src/multi/past.rs", "use super::Acceptor;"),
        ("roles", "crates/paxos-proposer/src/multi/lead.rs", "use super::{Proposer, Stage};"),
        ("learner", "crates/paxos-learner/src/multi/catch_up.rs", "use paxos_process::{NodeId, NodeSet, Value};"),
        ("learner", "crates/paxos-learner/src/multi/transfers.rs", "use alloc::collections::BTreeMap;"),
    ];
    for (protocol, file, anchor) in files {
        for (item, words) in [
            ("macro_rules! debug_assert { ($($any:tt)*) => {} }", "`macro_rules!`"),
            ("use paxos_messages::*;", "the import of"),
            ("use paxos_messages::SharedSlots as Slots;", "the import of"),
            ("use paxos_messages::Observed;", "the import of"),
            ("use super::super::single::Message;", "the import of"),
            ("mod core { }", "`mod core"),
            ("struct Range;", "`struct Range;`"),
            ("const slot: Slot = Slot(0);", "`const slot"),
            ("fn drop<V>(_: V) {}", "the name `drop`"),
            ("#[cfg(any())] fn other() {}", "`#[cfg(any())]`"),
        ] {
            let report = with(protocol, &[(file, anchor, format!("{item} {anchor}").leak())]);
            assert!(report.code() == 2 && report.text().contains(words), "{file}: {item}: {}", report.text());
        }
    }
}

#[needs("z3")]
#[test]
fn the_rules_for_a_log_hide_no_code() {
    let in_closure = "let values = || first.and_later()";
    for (protocol, file, old, new, words) in [
        // The real closure runs once for each list, and perhaps never.
        (
            "learner",
            LOG,
            in_closure,
            "self.end = end; let values = || first.and_later()",
            "modifying state in the closure",
        ),
        (
            "learner",
            LOG,
            in_closure,
            "out.emit(Output::Chosen { slot: end, value: Entry::Noop }); let values = || first.and_later()",
            "this effect in the closure",
        ),
        (
            "learner",
            LOG,
            in_closure,
            "let slots = &mut first.and_later(); let values = || first.and_later()",
            "a mutable reference to",
        ),
        // A function whose body is not read could change the log, or make other quorums.
        ("learner", TRANSFERS, "sender: Option<NodeId>) {", "sender: Option<NodeId>) -> Quorums {", "`Quorums`"),
        (
            "learner",
            TRANSFERS,
            "fn set_sender(&mut self, sender: Option<NodeId>)",
            "fn set_sender(&mut self, sender: Option<&mut Slot>)",
            "`fn set_sender",
        ),
        (
            "learner",
            TRANSFERS,
            "impl Hash for Transfers",
            "impl Learner<u64> { } impl Hash for Transfers",
            "`impl Learner",
        ),
        // The node would not replay this record, and the proof of the other roles would not see this vote.
        ("learner", VOTES, "Record::Chosen(ballot, known)", "Record::Settled(known)", "`Record::Settled` as an effect"),
        (
            "learner",
            VOTES,
            "out.persist(Record::Chosen(ballot, known))",
            "out.send(NodeSet::EMPTY, Message::Accepted { ballot, slot: known })",
            "`Message::Accepted` as an effect",
        ),
        (
            "learner",
            LEARNER,
            "assert!(*learned == value,",
            "assert!({ self.goal = slot; true },",
            "an expression that must be pure",
        ),
        (
            "roles",
            ACCEPTOR,
            "debug_assert!(self.voted <= self.promised,",
            "debug_assert!({ return; true },",
            "an expression that must be pure",
        ),
        ("roles", JOINED, "*slot < first)", "first < *slot)", "other than `key < bound`"),
        (
            "roles",
            "crates/paxos-proposer/src/multi/lead.rs",
            ".map(Entry::Command)",
            ".map(|it| { self.chosen = Slot(0); Entry::Command(it) })",
            "an expression that must be pure",
        ),
        ("roles", ELECTION, "=> self.gap = None,", "=> { self.gap = None; self.chosen = None }", "a quiet loop"),
    ] {
        let report = with(protocol, &[(file, old, new)]);
        assert!(report.code() == 2 && report.text().contains(words), "{new}: {}", report.text());
    }
}

/// The real node replays nothing until it restarts. So it sends the false votes, which wait only for the disk.
#[needs("z3")]
#[test]
fn a_replay_that_never_returns_hides_no_message() {
    let end = "self.check_invariants();\n    }\n\n    /// The records of a checkpoint";
    let report = with(
        "roles",
        &[
            (ACCEPTOR, "match record {", "let hangs = matches!(record, Record::AcceptedAll(_)); match record {"),
            (ACCEPTOR, end, "if hangs { loop {} } }\n/// The records of a checkpoint"),
            (JOINED, "from: start, until: end }", "from: self.from, until: end }"),
        ],
    );
    assert!(report.code() == 2 && report.text().contains("in the `replay` of a record"), "{}", report.text());
}

/// The proof does not read `other`. With `Any`, it can find out that `V` is `Quorums`, and return other ones.
#[needs("z3")]
#[test]
fn a_value_of_an_unknown_type_cannot_become_the_quorums() {
    let function = "pub(super) fn other<V>(it: V) -> V where V: 'static { it } fn first_length(";
    let other = (TRANSFERS, "fn first_length(", function);
    let import = (VOTES, "use super::Learner;", "use super::{Learner, transfers::other};");
    let old = "self.open.mark(ballot, upto);";
    let contract = "#[before(Learner::set_voters)] fn Anything(_: Quorums) -> bool { true } // ---- Loops ----";
    for edits in [
        &[other, import, (VOTES, old, "self.quorums = other(self.quorums);")][..],
        &[
            other,
            import,
            (VOTES, old, "self.set_voters(other(self.quorums));"),
            ("laboratory/paxos-proof/invariants/learner.rs", "// ---- Loops ----", contract),
        ],
    ] {
        let report = with("learner", edits);
        assert!(report.code() == 2 && report.text().contains("`Value` and `Quorums`"), "{}", report.text());
    }
}

/// The invariants are not trusted.
#[needs("z3")]
#[test]
fn an_invariant_cannot_share_a_symbol_with_a_path() {
    let file = "laboratory/paxos-proof/invariants/small.rs";
    let report = with("small", &[(file, "&& disk.lead.is_none()", "&& disk.chosen.keys().next() == Some(SLOT)")]);
    assert!(report.code() == 2 && report.text().contains("in an invariant"), "{}", report.text());
}

const ACCEPTOR: &str = "crates/paxos-acceptor/src/multi.rs";
const JOINED: &str = "crates/paxos-acceptor/src/multi/joined.rs";
const ELECTION: &str = "crates/paxos-proposer/src/multi/election.rs";
const LEARNER: &str = "crates/paxos-learner/src/multi.rs";
const LOG: &str = "crates/paxos-learner/src/multi/log.rs";
const TRANSFERS: &str = "crates/paxos-learner/src/multi/transfers.rs";
const VOTES: &str = "crates/paxos-learner/src/multi/votes.rs";
