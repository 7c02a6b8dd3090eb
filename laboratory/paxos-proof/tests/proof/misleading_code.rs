//! Tests that the prover isn't fooled by misleading Rust. The prover runs the source through its own interpreter, which
//! must never see safe code where rustc compiles something else.
//!
//! Each test edits Basic Paxos or `paxos-small` in memory. In all but the last test, the prover must then reject the
//! code or fail to prove it.

use paxos_needs::needs;
use paxos_proof::{Edit, Task, prove};

use crate::{ACCEPTOR, EXIT_NOT_PROVED, EXIT_PROVED, EXIT_REJECTED, PROPOSER, prove_basic_with_edit};

/// Appends each statement to the acceptor's `prepare` method, and checks the text and location of the error.
#[needs("z3")]
#[test]
fn unsupported_statements_are_rejected_with_their_location() {
    for (statement, expected_error) in [
        ("'outer: loop { loop { break 'outer; } }", "`break 'outer`"),
        ("assert!(false, \"{}\", { return });", "`{ return }`"),
        ("let out = &mut Effects::new(); out.persist(Record::Promised(ballot));", "`Effects::new()` outside"),
        ("for _ in (&mut self.promised).into_iter() {}", "an iterator behind a reference"),
        (
            "let mut map = BTreeMap::new(); map.insert(ballot, true); let it = &mut map.iter(); (*it).any(|_| true);",
            "a mutable reference to `Iterator`",
        ),
        ("let mut range = 0..1; (&mut range).map(|it| it);", "an iterator behind a reference"),
        (
            "let mut it = false; match it { _ if { it = true; false } => {} later => _ = later }",
            "after a guard that changes something",
        ),
        // Rust would evaluate the condition again with the second alternative.
        (
            "if let (Some(it), _) | (_, Some(it)) = (self.promised, Some(ballot)) && it == ballot {}",
            "patterns with `|` that can overlap",
        ),
        ("core::mem::take(&mut self.promised);", "`core::mem::take(_)`"),
        ("self.promised.replace(ballot);", "`Option.replace(_)`"),
        ("out.records.clear();", "`Records.clear()`"),
        ("out.clone().persist(Record::Promised(ballot));", "`Effects` as data"),
        (
            "if let Some(promised) = &mut self.promised { promised.node = from; }",
            "modifying a value through this expression",
        ),
        ("if let Some(ref mut promised) = self.promised { *promised = ballot; }", "`ref mut promised`"),
        ("for promised in &mut self.promised { *promised = ballot; }", "a loop over `&mut`"),
        ("assert!({ self.promised = Some(ballot); true });", "an expression that must be pure"),
        ("let mut copy = ballot; self.promised.map(move |it| copy = it);", "`move |it| copy = it`"),
        ("self.promised = self.promised.max({ self.promised = None; None });", "changes the receiver"),
        ("return; fn refuse() {}", "an item inside a function"),
        ("#[cfg(any())] out.persist(Record::Promised(ballot));", "`#[cfg(any())]`"),
        ("let r#ballot = Ballot::FAST;", "`r#ballot`"),
        ("let _: Box<[Record<V>]> = self.checkpoint().into_iter().collect();", "`Box<[Record<V>]>`"),
    ] {
        let new = format!("accepted: self.accepted.clone() }}); {statement}").leak();
        let report = prove_basic_with_edit(ACCEPTOR, "accepted: self.accepted.clone() });", new);

        let text = report.text();
        assert!(
            report.exit_code() == EXIT_REJECTED
                && text.contains(expected_error)
                && text.contains(&format!("{ACCEPTOR}:")),
            "{statement}: {text}"
        );
    }
}

#[test]
fn items_that_change_the_meaning_of_names_are_rejected() {
    for (item, expected_error) in [
        ("macro_rules! assert { ($($any:tt)*) => {} }", "`macro_rules!`"),
        ("const current: Option<Ballot> = None;", "`const current"),
        ("const None: Option<Ballot> = Some(Ballot::FAST);", "`const None"),
        ("use Stage::Idle as None;", "the import of"),
        ("use paxos_messages::*;", "the import of"),
        ("mod other;", "`mod other;`"),
        ("struct Box;", "`struct Box;`"),
        ("fn drop<V>(_: V) {}", "the name `drop`"),
        ("impl<V> Drop for Stage<V> { fn drop(&mut self) {} }", "`impl Drop`"),
        ("impl<V> Stage<V> { fn clone(&mut self) -> Self { Self::Idle } }", "the name `clone`"),
        ("impl<V: Value> Proposer<V> { pub fn step_all(&mut self) {} }", "the name `step_all`"),
    ] {
        let report =
            prove_basic_with_edit(PROPOSER, "use alloc::vec::Vec;", format!("use alloc::vec::Vec; {item}").leak());
        assert!(
            report.exit_code() == EXIT_REJECTED && report.text().contains(expected_error),
            "{item}: {}",
            report.text()
        );
    }

    // Overriding a default method of the `Process` trait is rejected too.
    let report = prove_basic_with_edit(PROPOSER, "fn checkpoint(", "fn step_all(&mut self) {} fn checkpoint(");
    assert!(report.exit_code() == EXIT_REJECTED && report.text().contains("`fn step_all"), "{}", report.text());

    // So is a type that doesn't derive `Clone`.
    let report = prove_basic_with_edit(
        PROPOSER,
        "Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]\n\
         #[cfg_attr(feature = \"serde\", derive(serde::Serialize))]\nenum Stage",
        ")]\nenum Stage",
    );
    assert!(
        report.exit_code() == EXIT_REJECTED && report.text().contains("without `derive(Clone)`"),
        "{}",
        report.text()
    );
}

/// If `PartialEq` isn't derived, another file could give `==` any meaning.
#[needs("z3")]
#[test]
fn equality_must_be_derived() {
    let old = "PartialEq, Eq, PartialOrd, Ord, Hash)]\n\
               #[cfg_attr(feature = \"serde\", derive(serde::Serialize, serde::Deserialize))]\n\
               pub struct Acceptor";
    let remove_derives = Edit { file: ACCEPTOR, old, new: ")]\npub struct Acceptor" };

    assert_all_rejected(
        "basic",
        "without `derive(PartialEq)`",
        &[&[remove_derives, append_to_prepare("if *self == Self::new() {}")]],
    );
}

#[needs("z3")]
#[test]
fn loops_and_iterators_cannot_hide_state_changes() {
    for (old, new, expected_code, expected_text) in [
        // The interpreter would return the same item from both calls to `next`.
        (
            "votes.range(slot..).next().is_some()",
            "{ let mut rest = votes.range(slot..); rest.next(); rest.next().is_some() }",
            EXIT_REJECTED,
            "an expression that must be pure",
        ),
        (
            "for (&slot, value) in self.chosen.range(missing..) {",
            "let mut rest = self.chosen.range(missing..); rest.next(); for (&slot, value) in rest {",
            EXIT_REJECTED,
            "a loop over `UsedIterator`",
        ),
        // Only the second iteration would misbehave.
        (
            "for (&slot, value) in self.chosen.range(missing..) {",
            "let mut last = None; for (&slot, value) in self.chosen.range(missing..) { \
             let slot = last.map_or(slot, |it| it); last = Some(slot);",
            EXIT_REJECTED,
            "a loop that changes a local variable",
        ),
        (
            "for (&slot, value) in self.chosen.range(missing..) {",
            "let mut all = Vec::new(); for (&slot, value) in self.chosen.range(missing..) { \
             all.extend(Some(Record::Learned(slot, value.clone())));",
            EXIT_REJECTED,
            "a loop that changes a local variable",
        ),
        (
            "self.learn(slot, vote.value.clone(), out);",
            "self.learn(slot, vote.value.clone(), out); self.promised = None;",
            EXIT_NOT_PROVED,
            "not proved: ",
        ),
    ] {
        let edits = vec![Edit { file: "crates/paxos-small/src/replica.rs", old, new }];
        let report =
            prove(&Task { protocol: "small".into(), edits, try_first: Some("MemoryIsOnDisk"), ..Task::default() });

        assert!(
            report.exit_code() == expected_code && report.text().contains(expected_text),
            "{new}: {}",
            report.text()
        );
    }
}

/// Each edit makes the acceptor break its promises in a way that a careless interpreter would miss.
#[needs("z3")]
#[test]
fn hidden_code_is_not_proved() {
    let import_line = "use alloc::vec::Vec;";
    let end_of_prepare = "accepted: self.accepted.clone() });";
    let forgetful_step = "impl<V: Value> Acceptor<V> { \
        pub fn step(&mut self, _: Event<V>, _: &mut Effects<V>) { self.promised = None; } }";

    let mut wrongly_proved = Vec::new();
    for (anchor, addition) in [
        // An `impl` applies everywhere, even if it is inside a function that is never called.
        (import_line, format!("fn unused() {{ {forgetful_step} }}")),
        (end_of_prepare, format!("assert!(true, \"{{}}\", {{ {forgetful_step} 0 }});")),
        // `max` returns one of its references rather than a copy.
        (end_of_prepare, "let mut it = Some(&mut self.promised).max(None).expect(\"\"); it.take();".into()),
        // rustc's coercion removes one `&mut`, so `old` is a copy.
        (
            end_of_prepare,
            "let kept = self.promised; self.promised = None; let mut it = &mut self.promised;
            let it: &Option<Ballot> = &mut it; let old = *it; self.promised = kept; self.promised = old.clone();"
                .into(),
        ),
    ] {
        let report = prove_basic_with_edit(ACCEPTOR, anchor, format!("{anchor} {addition}").leak());
        if report.exit_code() == EXIT_PROVED {
            wrongly_proved.push(addition);
        }
    }

    assert!(wrongly_proved.is_empty(), "{wrongly_proved:#?}");
}

/// Redefining the built-in `implies` to return true would hide the bug, whether in the code or in the invariants.
#[needs("z3")]
#[test]
fn built_in_functions_of_the_claims_cannot_be_redefined() {
    let bug = Edit { file: ACCEPTOR, old: "filter(|promised| vote.ballot < *promised)", new: "filter(|_| false)" };
    for file in [ACCEPTOR, "laboratory/paxos-proof/invariants/basic.rs"] {
        let old = if file == ACCEPTOR { "use alloc::vec::Vec;" } else { "// ---- The history ----" };
        let new = format!("{old}\nfn implies(_: bool, _: bool) -> bool {{ true }}").leak();

        let report =
            prove(&Task { protocol: "basic".into(), edits: vec![bug, Edit { file, old, new }], ..Task::default() });
        assert!(
            report.exit_code() == EXIT_REJECTED && report.text().contains("the name `implies`"),
            "{}",
            report.text()
        );
    }
}

#[needs("z3")]
#[test]
fn an_invariant_cannot_redefine_a_prelude_name() {
    let old = "// ---- The history ----";
    let new = "fn Ok(_: bool) -> bool { true } // ---- The history ----";
    let define_ok = Edit { file: "laboratory/paxos-proof/invariants/basic.rs", old, new };

    assert_all_rejected("basic", "`core::prelude::Ok(_)`", &[&[define_ok, append_to_prepare("Ok(false);")]]);
}

/// The prover's model has only one `Quorums` value, the cluster's.
#[needs("z3")]
#[test]
fn a_constant_cannot_create_other_quorums() {
    let constant = add_to_acceptor("const ALONE: Quorums = Quorums::of_one(1u8);");
    assert_all_rejected("basic", "`Quorums`", &[&[constant, append_to_prepare("let _ = ALONE;")]]);
}

/// In Rust, a command never equals a no-op, even if it wraps the no-op of an inner `Entry` type.
#[needs("z3")]
#[test]
fn a_command_is_distinct_from_the_value_it_wraps() {
    let new = "let inner: Entry<V> = Entry::Noop; if self.lead.is_none() || Entry::Command(inner) != Entry::Noop {";
    let edits = vec![Edit { file: "crates/paxos-small/src/replica.rs", old: "if self.lead.is_none() {", new }];
    let try_first = Some("LeaderKnowsNothingNewer");
    let report = prove(&Task { protocol: "small".into(), edits, try_first, ..Task::default() });

    assert_eq!(report.exit_code(), EXIT_NOT_PROVED, "{}", report.text());
}

/// rustc accepts each of these edits, and the acceptor then loses its promise or its vote.
#[needs("z3")]
#[test]
fn captured_or_borrowed_locals_cannot_be_modified() {
    assert_all_rejected(
        "basic",
        "modifying a local variable",
        &[
            // The closure captures `kept` by value, so assigning to its copy doesn't change the original.
            &[append_to_prepare(
                "let vote = self.accepted.clone(); let mut kept = None; let f = |_| { kept = vote; kept };
            kept = None; Some(true).map(f); self.accepted = kept;",
            )],
            // The same case, inside an outer closure that has captured `kept` from the function.
            &[append_to_prepare(
                "let mut kept = None; let outer = || { let vote = self.accepted.clone(); \
             let f = |_| { kept = vote; kept };
            kept = None; Some(true).map(f); self.accepted = kept; }; outer();",
            )],
            // rustc's coercion makes `it` refer to `none` rather than to `first`.
            &[append_to_prepare(
                "let (none, kept) = (None, self.promised); let mut first = &none; let it: &Option<Ballot> = &mut first;
            first = &kept; self.promised = *it;",
            )],
        ],
    );
}

/// In the compiled code, both literals overflow to 0.
#[needs("z3")]
#[test]
fn literals_that_could_overflow_are_rejected() {
    let ballot_edit = Edit {
        file: BALLOT,
        old: "if node > seen.node {",
        new: "if { #[allow(overflowing_literals)] let it = NodeId(256); it == NodeId(0) } || node > seen.node {",
    };
    assert_all_rejected("basic", "`256`", &[&[ballot_edit]]);

    let statement = "#[allow(overflowing_literals)] let it = 4294967296; if it == 0 { self.promised = None; }";
    assert_all_rejected("basic", "`4294967296`", &[&[append_to_prepare(statement)]]);
}

#[needs("z3")]
#[test]
fn only_known_names_can_be_imported() {
    let edit_replica = |old, new| Edit { file: "crates/paxos-basic/src/replica.rs", old, new };
    assert_all_rejected(
        "basic",
        "the import of",
        &[
            // The set sorts the promise before the older vote, which makes `replay` panic.
            &[
                add_to_acceptor("use alloc::collections::BTreeSet;"),
                Edit {
                    file: ACCEPTOR,
                    old: "vote.into_iter().chain(promise).collect()",
                    new: "let mut all = Vec::new();
                all.extend(if true { vote.into_iter().chain(promise).collect() } else { BTreeSet::new() }); all",
                },
            ],
            // rustc prefers the trait's `said` method, because that one takes `&self`.
            &[
                edit_replica(
                    "use alloc::vec::Vec;",
                    "use alloc::vec::Vec; use paxos_messages::Observed;
                impl<V: Value> Replica<V> { fn said(&mut self, _: &Message<V>) -> Option<bool> { Some(true) } }",
                ),
                edit_replica(
                    "self.proposer.step(event.clone(), out);",
                    "if (*self).said(message).is_none() { self.acceptor = Acceptor::new(); }
                self.proposer.step(event.clone(), out);",
                ),
            ],
        ],
    );
}

/// Inside `is_copied`, rustc calls the trait's `to_owned` instead of the acceptor's own method.
#[needs("z3")]
#[test]
fn a_trait_bound_cannot_introduce_other_methods() {
    let method = add_to_acceptor("impl<V: Value> Acceptor<V> { fn to_owned(&self) -> Self { Self::new() } }");
    let call = append_to_prepare("if is_copied(&*self) { self.promised = None; }");
    let inline_bound =
        "fn is_copied<V: Value + alloc::borrow::ToOwned<Owned = V>>(it: &V) -> bool { it.to_owned() == *it }";
    let where_bound =
        "fn is_copied<V: Value>(it: &V) -> bool where V: alloc::borrow::ToOwned<Owned = V> { it.to_owned() == *it }";

    assert_all_rejected(
        "basic",
        "ToOwned",
        &[&[method, call, add_to_acceptor(inline_bound)], &[method, call, add_to_acceptor(where_bound)]],
    );
}

#[needs("z3")]
#[test]
fn a_constant_cannot_hide_a_call() {
    let items = "fn fail() { assert!(false); } impl<V: Value> Acceptor<V> { const FAIL: fn() = fail; }";
    assert_all_rejected("basic", "`fn()`", &[&[add_to_acceptor(items), append_to_prepare("Self::FAIL();")]]);
}

/// With this `clone`, the leader would send a no-op but deliver its command.
#[needs("z3")]
#[test]
fn a_library_type_cannot_shadow_clone() {
    let old = "impl<V> Message<V> {";
    let new = "impl<V> Entry<V> { pub fn clone(&self) -> Self { Self::Noop } } impl<V> Message<V> {";

    assert_all_rejected(
        "small",
        "the name `clone`",
        &[&[Edit { file: "crates/paxos-messages/src/multi.rs", old, new }]],
    );
}

/// The interpreter can't model a `collect` that changes the keys. Two items with the same key would overwrite each
/// other, and a numeric key could turn into an index.
#[needs("z3")]
#[test]
fn collect_must_preserve_keys() {
    let edit = |old, new| Edit { file: "crates/paxos-small/src/replica.rs", old, new };
    assert_all_rejected(
        "small",
        "this use of `collect`",
        &[
            &[edit("(*slot, vote.clone())).collect()", "(first, vote.clone())).collect()")],
            &[edit("keys().copied().collect()", "keys().map(|_| from).collect()")],
            // `list` is a `Vec`, so `get` takes an index rather than a key.
            &[
                edit("pub(crate) delivered: Slot,", "pub(crate) delivered: Slot, map: BTreeMap<u64, bool>,"),
                edit("delivered: Slot(0) }", "delivered: Slot(0), map: BTreeMap::new() }"),
                edit(
                    "if self.lead.is_none() {",
                    "self.map = BTreeMap::new(); self.map.insert(1, true);
                let list = if true { self.map.range(0..).map(|(&key, &it)| (key, it)).collect() } else { Vec::new() };
                if self.lead.is_none() || list.get(1).is_none() {",
                ),
            ],
        ],
    );
}

/// Any number other than a ballot's round could have a smaller type, and overflow sooner.
#[needs("z3")]
#[test]
fn checked_add_is_supported_only_on_rounds() {
    let ballot_edit = Edit { file: BALLOT, old: "seen.round.checked_add(1)", new: "Self::FAST.round.checked_add(1)" };
    assert_all_rejected("basic", "`checked_add` on anything but", &[&[ballot_edit]]);
}

/// Checks the interpreter's `Option::max` by proving assertions about its results. Comparing the interpreter with the
/// compiled code can't detect a bug here, because `Ballot::above` may return any higher ballot.
#[needs("z3")]
#[test]
fn option_max_matches_the_standard_library() {
    let options = [None, Some(0), Some(1)];
    let pairs = options.into_iter().flat_map(|left| options.map(|right| (left, right)));
    let assertions: Vec<_> =
        pairs.map(|(left, right)| format!("assert!({left:?}.max({right:?}) == {:?});", left.max(right))).collect();

    let report = prove(&Task {
        protocol: "basic".into(),
        edits: vec![append_to_prepare(&assertions.concat())],
        ..Task::default()
    });
    assert_eq!(report.exit_code(), EXIT_PROVED, "{}", report.text());
}

/// Runs the proof once for each list of edits, and asserts that it always stops with an error containing
/// `expected_error`.
fn assert_all_rejected(protocol: &str, expected_error: &str, edit_lists: &[&[Edit]]) {
    let mut unexpected_reports = Vec::new();
    for edits in edit_lists {
        let report = prove(&Task { protocol: protocol.into(), edits: edits.to_vec(), ..Task::default() });
        if report.exit_code() != EXIT_REJECTED || !report.text().contains(expected_error) {
            unexpected_reports.push(report);
        }
    }

    assert!(unexpected_reports.is_empty(), "{unexpected_reports:#?}");
}

/// Returns an edit that appends statements to the acceptor's `prepare` method.
fn append_to_prepare(statements: &str) -> Edit {
    let old = "accepted: self.accepted.clone() });";
    Edit { file: ACCEPTOR, old, new: format!("{old} {statements}").leak() }
}

/// Returns an edit that adds top-level items to the acceptor's file.
fn add_to_acceptor(items: &str) -> Edit {
    let old = "use alloc::vec::Vec;";
    Edit { file: ACCEPTOR, old, new: format!("{old} {items}").leak() }
}

const BALLOT: &str = "crates/paxos-messages/src/ballot.rs";
