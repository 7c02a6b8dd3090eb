//! Edits that an interpreter could misread: it would see safe code where rustc sees something else. None may be
//! "proved".

use paxos_needs::needs;
use paxos_proof::{Edit, Task, prove};

use crate::{ACCEPTOR, PROPOSER, basic_with};

/// Each is the last statement of `prepare` in the acceptor, with words of the error.
#[needs("z3")]
#[test]
fn unknown_statements_are_refused_with_their_line() {
    for (statement, words) in [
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
        // Rust would try the guard again, with the second value.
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
        let report = basic_with(ACCEPTOR, "accepted: self.accepted.clone() });", new);
        let text = report.text();
        assert!(
            report.code() == 2 && text.contains(words) && text.contains(&format!("{ACCEPTOR}:")),
            "{statement}: {text}"
        );
    }
}

#[test]
fn items_that_change_the_meaning_of_names_are_refused() {
    for (item, words) in [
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
        let report = basic_with(PROPOSER, "use alloc::vec::Vec;", format!("use alloc::vec::Vec; {item}").leak());
        assert!(report.code() == 2 && report.text().contains(words), "{item}: {}", report.text());
    }
    let report = basic_with(PROPOSER, "fn checkpoint(", "fn step_all(&mut self) {} fn checkpoint(");
    assert!(report.code() == 2 && report.text().contains("`fn step_all"), "{}", report.text());
    let report = basic_with(
        PROPOSER,
        "Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]\n#[cfg_attr(feature = \"serde\", derive(serde::Serialize))]\nenum Stage",
        ")]\nenum Stage",
    );
    assert!(report.code() == 2 && report.text().contains("without `derive(Clone)`"), "{}", report.text());
}

/// Another file could give `==` any meaning.
#[needs("z3")]
#[test]
fn only_the_derived_equality_is_known() {
    let old = "PartialEq, Eq, PartialOrd, Ord, Hash)]\n#[cfg_attr(feature = \"serde\", derive(serde::Serialize, serde::Deserialize))]\npub struct Acceptor";
    let derive = Edit { file: ACCEPTOR, old, new: ")]\npub struct Acceptor" };
    all_are_refused("basic", "without `derive(PartialEq)`", &[&[derive, in_prepare("if *self == Self::new() {}")]]);
}

#[needs("z3")]
#[test]
fn loops_and_iterators_hide_nothing() {
    for (old, new, code, words) in [
        // The second `next` would get the answer of the first.
        (
            "votes.range(slot..).next().is_some()",
            "{ let mut rest = votes.range(slot..); rest.next(); rest.next().is_some() }",
            2,
            "an expression that must be pure",
        ),
        (
            "for (&slot, value) in self.chosen.range(missing..) {",
            "let mut rest = self.chosen.range(missing..); rest.next(); for (&slot, value) in rest {",
            2,
            "a loop over `UsedIterator`",
        ),
        // Only the second round would be wrong.
        (
            "for (&slot, value) in self.chosen.range(missing..) {",
            "let mut last = None; for (&slot, value) in self.chosen.range(missing..) { let slot = last.map_or(slot, |it| it); last = Some(slot);",
            2,
            "a loop that changes a local variable",
        ),
        (
            "for (&slot, value) in self.chosen.range(missing..) {",
            "let mut all = Vec::new(); for (&slot, value) in self.chosen.range(missing..) { all.extend(Some(Record::Learned(slot, value.clone())));",
            2,
            "a loop that changes a local variable",
        ),
        (
            "self.learn(slot, vote.value.clone(), out);",
            "self.learn(slot, vote.value.clone(), out); self.promised = None;",
            1,
            "not proved: ",
        ),
    ] {
        let edits = vec![Edit { file: "crates/paxos-small/src/replica.rs", old, new }];
        let report = prove(&Task { protocol: "small".into(), edits, first: Some("MemoryIsOnDisk"), ..Task::default() });
        assert!(report.code() == code && report.text().contains(words), "{new}: {}", report.text());
    }
}

/// Each edit gives the acceptor code that breaks its promises, but that a careless interpreter would not see.
#[needs("z3")]
#[test]
fn hidden_code_is_not_proved() {
    let import = "use alloc::vec::Vec;";
    let last = "accepted: self.accepted.clone() });";
    let step = "impl<V: Value> Acceptor<V> { pub fn step(&mut self, _: Event<V>, _: &mut Effects<V>) { self.promised = None; } }";
    let mut proved = Vec::new();
    for (anchor, addition) in [
        // An `impl` applies everywhere, also from a function that is never called.
        (import, format!("fn unused() {{ {step} }}")),
        (last, format!("assert!(true, \"{{}}\", {{ {step} 0 }});")),
        // `max` returns one of its references, and not a copy.
        (last, "let mut it = Some(&mut self.promised).max(None).expect(\"\"); it.take();".into()),
        // rustc removes one `&mut`, so `old` is a copy.
        (
            last,
            "let kept = self.promised; self.promised = None; let mut it = &mut self.promised;
            let it: &Option<Ballot> = &mut it; let old = *it; self.promised = kept; self.promised = old.clone();"
                .into(),
        ),
    ] {
        if basic_with(ACCEPTOR, anchor, format!("{anchor} {addition}").leak()).code() == 0 {
            proved.push(addition);
        }
    }
    assert!(proved.is_empty(), "{proved:#?}");
}

#[needs("z3")]
#[test]
fn the_code_cannot_change_the_claims() {
    let harm = Edit { file: ACCEPTOR, old: "filter(|promised| vote.ballot < *promised)", new: "filter(|_| false)" };
    for file in [ACCEPTOR, "laboratory/paxos-proof/invariants/basic.rs"] {
        let old = if file == ACCEPTOR { "use alloc::vec::Vec;" } else { "// ---- The history ----" };
        let new = format!("{old}\nfn implies(_: bool, _: bool) -> bool {{ true }}").leak();
        let report =
            prove(&Task { protocol: "basic".into(), edits: vec![harm, Edit { file, old, new }], ..Task::default() });
        assert!(report.code() == 2 && report.text().contains("the name `implies`"), "{}", report.text());
    }
}

#[needs("z3")]
#[test]
fn an_invariant_cannot_define_a_name_of_the_prelude() {
    let old = "// ---- The history ----";
    let new = "fn Ok(_: bool) -> bool { true } // ---- The history ----";
    let invariant = Edit { file: "laboratory/paxos-proof/invariants/basic.rs", old, new };
    all_are_refused("basic", "`core::prelude::Ok(_)`", &[&[invariant, in_prepare("Ok(false);")]]);
}

/// The model has only the quorums of the cluster.
#[needs("z3")]
#[test]
fn a_constant_cannot_make_other_quorums() {
    let constant = in_acceptor("const ALONE: Quorums = Quorums::of_one(1u8);");
    all_are_refused("basic", "`Quorums`", &[&[constant, in_prepare("let _ = ALONE;")]]);
}

/// For rustc, a command never equals a no-op, even if the command is a no-op of an inner type.
#[needs("z3")]
#[test]
fn a_command_is_not_its_content() {
    let new = "let inner: Entry<V> = Entry::Noop; if self.lead.is_none() || Entry::Command(inner) != Entry::Noop {";
    let edits = vec![Edit { file: "crates/paxos-small/src/replica.rs", old: "if self.lead.is_none() {", new }];
    let first = Some("LeaderKnowsNothingNewer");
    let report = prove(&Task { protocol: "small".into(), edits, first, ..Task::default() });
    assert_eq!(report.code(), 1, "{}", report.text());
}

/// rustc compiles each of these, and the acceptor then loses its promise or its vote.
#[needs("z3")]
#[test]
fn a_local_variable_cannot_change_where_its_type_matters() {
    all_are_refused(
        "basic",
        "modifying a local variable",
        &[
            // The closure owns the first `kept`, so it does not change the second.
            &[in_prepare(
                "let vote = self.accepted.clone(); let mut kept = None; let f = |_| { kept = vote; kept };
            kept = None; Some(true).map(f); self.accepted = kept;",
            )],
            // The same, inside a closure that has taken `kept` from its function.
            &[in_prepare(
                "let mut kept = None; let outer = || { let vote = self.accepted.clone(); let f = |_| { kept = vote; kept };
            kept = None; Some(true).map(f); self.accepted = kept; }; outer();",
            )],
            // rustc makes `it` a reference to `none`, and not to `first`.
            &[in_prepare(
                "let (none, kept) = (None, self.promised); let mut first = &none; let it: &Option<Ballot> = &mut first;
            first = &kept; self.promised = *it;",
            )],
        ],
    );
}

/// For rustc, both numbers overflow to 0.
#[needs("z3")]
#[test]
fn a_number_must_fit_each_type() {
    let in_above = Edit {
        file: BALLOT,
        old: "if node > seen.node {",
        new: "if { #[allow(overflowing_literals)] let it = NodeId(256); it == NodeId(0) } || node > seen.node {",
    };
    all_are_refused("basic", "`256`", &[&[in_above]]);
    let statement = "#[allow(overflowing_literals)] let it = 4294967296; if it == 0 { self.promised = None; }";
    all_are_refused("basic", "`4294967296`", &[&[in_prepare(statement)]]);
}

#[needs("z3")]
#[test]
fn only_known_names_can_be_imported() {
    let replica = |old, new| Edit { file: "crates/paxos-basic/src/replica.rs", old, new };
    all_are_refused(
        "basic",
        "the import of",
        &[
            // The set sorts the promise before the older vote, and `replay` panics.
            &[
                in_acceptor("use alloc::collections::BTreeSet;"),
                Edit {
                    file: ACCEPTOR,
                    old: "vote.into_iter().chain(promise).collect()",
                    new: "let mut all = Vec::new();
                all.extend(if true { vote.into_iter().chain(promise).collect() } else { BTreeSet::new() }); all",
                },
            ],
            // rustc prefers the `said` of the trait, because it takes `&self`.
            &[
                replica(
                    "use alloc::vec::Vec;",
                    "use alloc::vec::Vec; use paxos_messages::Observed;
                impl<V: Value> Replica<V> { fn said(&mut self, _: &Message<V>) -> Option<bool> { Some(true) } }",
                ),
                replica(
                    "self.proposer.step(event.clone(), out);",
                    "if (*self).said(message).is_none() { self.acceptor = Acceptor::new(); }
                self.proposer.step(event.clone(), out);",
                ),
            ],
        ],
    );
}

/// In `is_copied`, rustc calls the method of the trait.
#[needs("z3")]
#[test]
fn a_bound_cannot_bring_in_other_methods() {
    let method = in_acceptor("impl<V: Value> Acceptor<V> { fn to_owned(&self) -> Self { Self::new() } }");
    let call = in_prepare("if is_copied(&*self) { self.promised = None; }");
    let in_list = "fn is_copied<V: Value + alloc::borrow::ToOwned<Owned = V>>(it: &V) -> bool { it.to_owned() == *it }";
    let in_clause =
        "fn is_copied<V: Value>(it: &V) -> bool where V: alloc::borrow::ToOwned<Owned = V> { it.to_owned() == *it }";
    all_are_refused(
        "basic",
        "ToOwned",
        &[&[method, call, in_acceptor(in_list)], &[method, call, in_acceptor(in_clause)]],
    );
}

#[needs("z3")]
#[test]
fn a_constant_cannot_hide_a_call() {
    let items = "fn fail() { assert!(false); } impl<V: Value> Acceptor<V> { const FAIL: fn() = fail; }";
    all_are_refused("basic", "`fn()`", &[&[in_acceptor(items), in_prepare("Self::FAIL();")]]);
}

/// The leader would send a no-op, and deliver its command.
#[needs("z3")]
#[test]
fn a_type_of_the_library_cannot_replace_clone() {
    let old = "impl<V> Message<V> {";
    let new = "impl<V> Entry<V> { pub fn clone(&self) -> Self { Self::Noop } } impl<V> Message<V> {";
    all_are_refused("small", "the name `clone`", &[&[Edit { file: "crates/paxos-messages/src/multi.rs", old, new }]]);
}

/// Two items with the same key would replace each other, and a number could be a position.
#[needs("z3")]
#[test]
fn collect_must_keep_the_keys() {
    let edit = |old, new| Edit { file: "crates/paxos-small/src/replica.rs", old, new };
    all_are_refused(
        "small",
        "this use of `collect`",
        &[
            &[edit("(*slot, vote.clone())).collect()", "(first, vote.clone())).collect()")],
            &[edit("keys().copied().collect()", "keys().map(|_| from).collect()")],
            // `list` is a `Vec`, so `get` takes a position and not a key.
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

/// A number that is not a round could have a smaller type, and overflow earlier.
#[needs("z3")]
#[test]
fn only_a_round_can_be_added_to() {
    let in_above = Edit { file: BALLOT, old: "seen.round.checked_add(1)", new: "Self::FAST.round.checked_add(1)" };
    all_are_refused("basic", "`checked_add` on anything but", &[&[in_above]]);
}

/// The comparison cannot show a wrong `max`, because `Ballot::above` may return any higher ballot.
#[needs("z3")]
#[test]
fn the_max_of_options_is_that_of_rust() {
    let options = [None, Some(0), Some(1)];
    let pairs = options.into_iter().flat_map(|left| options.map(|right| (left, right)));
    let checks: Vec<_> =
        pairs.map(|(left, right)| format!("assert!({left:?}.max({right:?}) == {:?});", left.max(right))).collect();
    let report =
        prove(&Task { protocol: "basic".into(), edits: vec![in_prepare(&checks.concat())], ..Task::default() });
    assert_eq!(report.code(), 0, "{}", report.text());
}

/// Each list of edits must end the proof with an error that has these words.
fn all_are_refused(protocol: &str, words: &str, lists: &[&[Edit]]) {
    let reports =
        lists.iter().map(|it| prove(&Task { protocol: protocol.into(), edits: it.to_vec(), ..Task::default() }));
    let misses: Vec<_> = reports.filter(|report| report.code() != 2 || !report.text().contains(words)).collect();
    assert!(misses.is_empty(), "{misses:#?}");
}

/// Adds statements at the end of `prepare` in the acceptor.
fn in_prepare(statements: &str) -> Edit {
    let old = "accepted: self.accepted.clone() });";
    Edit { file: ACCEPTOR, old, new: format!("{old} {statements}").leak() }
}

fn in_acceptor(items: &str) -> Edit {
    let old = "use alloc::vec::Vec;";
    Edit { file: ACCEPTOR, old, new: format!("{old} {items}").leak() }
}

const BALLOT: &str = "crates/paxos-messages/src/ballot.rs";
