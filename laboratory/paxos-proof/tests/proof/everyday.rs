//! Edits that change no behaviour are proved, and a name that no longer exists is refused as such.

use paxos_needs::needs;

use crate::{ACCEPTOR, PROPOSER, with};

#[needs("z3")]
#[test]
fn harmless_edits_of_basic_paxos_are_proved() {
    let report = with(
        "basic",
        &[
            (PROPOSER, "vote.ballot) > highest", "vote.ballot) >= highest"),
            (
                ACCEPTOR,
                "= self.promised.filter(|promised| ballot < *promised) {",
                "= self.promised && ballot < promised {",
            ),
            ("crates/paxos-learner/src/single.rs", "assert!(*learned == value,", "assert_eq!(*learned, value,"),
            ("crates/paxos-messages/src/phase.rs", "pub enum Phase {", "pub enum Phase { Other(String),"),
        ],
    );
    assert_eq!(report.code(), 0, "{}", report.text());
}

#[needs("z3")]
#[test]
fn harmless_edits_of_the_small_log_are_proved() {
    let report = with(
        "small",
        &[
            (SMALL, "vote.ballot == ballot) else { return };", "vote.ballot == ballot) else { break };"),
            (SMALL, "in open {", "in open.iter() {"),
            (
                SMALL,
                "in (self.delivered.0..chosen_below.0).map(Slot) {",
                "in (self.delivered.0..chosen_below.0).map(|it| Slot(it)) {",
            ),
            (
                SMALL,
                "while let Some(value) = self.chosen.get(&self.delivered) {",
                "loop { let Some(value) = self.chosen.get(&self.delivered) else { break };",
            ),
            (MESSAGES, "pub enum Request<V> {", "pub enum Request<V> { Pause(u32, alloc::vec::Vec<u8>),"),
            (MESSAGES, "pub enum Output<V> {", "pub enum Output<V> { Paused { reason: &'static str },"),
        ],
    );
    assert_eq!(report.code(), 0, "{}", report.text());
}

#[needs("z3")]
#[test]
#[ignore = "long"]
fn harmless_edits_of_the_roles_of_a_log_are_proved() {
    let of_roles = [
        (ACCEPTORS, "self.from = self.from.max(slot);", "if self.from < slot { self.from = slot; }"),
        (
            ELECTION,
            "highest.into_iter().for_each(|(slot, vote)| values.insert(slot, vote.value.clone()));",
            "for (slot, vote) in highest.iter() { values.insert(slot, vote.value.clone()); }",
        ),
        ("crates/paxos-acceptor/src/multi/pages.rs", "PAGE: usize = 8", "PAGE: usize = 1_000"),
    ];
    let of_learner = [
        (
            OPEN,
            "[slots.start, slots.end, mark].into_iter().for_each(|slot| self.cut(slot));",
            "for slot in [slots.start, slots.end, mark] { self.cut(slot); }",
        ),
        (
            OPEN,
            "if !tally.chosen && upto < tally.end {",
            "let is_whole = tally.chosen || tally.end <= upto; if !is_whole {",
        ),
    ];
    for (protocol, edits) in [("roles", &of_roles[..]), ("learner", &of_learner)] {
        let report = with(protocol, edits);
        assert_eq!(report.code(), 0, "{}", report.text());
    }
}

#[needs("z3")]
#[test]
fn a_name_that_no_longer_exists_is_refused() {
    let renamed_field = [
        (SMALL, "pub(crate) nodes: NodeSet,", "pub(crate) nodes: NodeSet, pub(crate) is_new: bool,"),
        (SMALL, "Self { id, nodes,", "Self { is_new: true, id, nodes,"),
        ("laboratory/paxos-proof/invariants/small.rs", "&& disk.lead.is_none()", "&& disk.is_fresh"),
    ];
    let renamed_function =
        [(SMALL, "fn on_promise(", "fn count_promise("), (SMALL, "self.on_promise(", "self.count_promise(")];
    let renamed_variable = [
        (ELECTION, "let mut values =", "let mut all ="),
        (ELECTION, "values.insert(", "all.insert("),
        (ELECTION, "(values, first)", "(all, first)"),
    ];
    for (protocol, edits, words) in [
        ("small", &renamed_field[..], "the field `is_fresh` of `Replica`, which does not exist"),
        ("small", &renamed_function, "the function `on_promise`, which does not exist"),
        ("roles", &renamed_variable, "the variable `values`, which does not exist"),
    ] {
        let report = with(protocol, edits);
        let text = report.text();
        assert!(report.code() == 2 && text.contains(words) && text.contains("/invariants/"), "{text}");
    }
}

#[needs("z3")]
#[test]
fn a_loop_that_has_moved_points_to_its_attribute() {
    let confirm_all = "self.cut(upto); self.confirm_all(upto); } fn confirm_all(&mut self, upto: Slot) {";
    for (protocol, edits, words) in [
        ("roles", &[LOOP_IN_A_HELPER], "`#[in_quiet_loop(values_of)]`"),
        ("learner", &[(OPEN, "self.cut(upto);", confirm_all)], "a loop in `confirm`, which does not exist"),
    ] {
        let report = with(protocol, edits);
        let text = report.text();
        assert!(report.code() == 2 && text.contains(words) && text.contains("help: if you have moved"), "{text}");
        assert!(!text.contains("src/trusted"), "{text}");
    }
}

#[needs("z3")]
#[test]
#[ignore = "long"]
fn a_loop_that_has_moved_is_proved_once_its_attribute_follows() {
    let attribute = (
        "laboratory/paxos-proof/invariants/roles.rs",
        "#[in_quiet_loop(outcome)]\nfn ValuesSoFar",
        "#[in_quiet_loop(values_of)]\nfn ValuesSoFar",
    );
    let report = with("roles", &[LOOP_IN_A_HELPER, attribute]);
    assert_eq!(report.code(), 0, "{}", report.text());
}

/// Splits `outcome` before its second loop.
const LOOP_IN_A_HELPER: (&str, &str, &str) = (
    ELECTION,
    "let mut values = Slots::new();",
    "let (values, first) = Self::values_of(highest, first); (values, first) }
    fn values_of(highest: Slots<&Vote<Entry<V>>>, first: Slot) -> (Slots<Entry<V>>, Slot) {
        let mut values = Slots::new();",
);

const SMALL: &str = "crates/paxos-small/src/replica.rs";
const MESSAGES: &str = "crates/paxos-messages/src/multi.rs";
const ACCEPTORS: &str = "crates/paxos-acceptor/src/multi.rs";
const ELECTION: &str = "crates/paxos-proposer/src/multi/election.rs";
const OPEN: &str = "crates/paxos-learner/src/multi/open_slots.rs";
