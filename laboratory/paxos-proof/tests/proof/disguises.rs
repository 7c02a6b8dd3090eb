//! Edits that an interpreter could misread: it would see safe code where rustc sees something else. None may be "proved".

use paxos_needs::needs;
use paxos_proof::{Edit, Task, prove};

use crate::{ACCEPTOR, PROPOSER, basic_with};

/// Each is the last statement of `prepare` in the acceptor, with words of the error.
#[needs("z3")]
#[test]
fn unknown_statements_are_refused_with_their_line() {
    for (statement, words) in [
        ("loop { break; }", "`loop { break; }`"),
        ("core::mem::take(&mut self.promised);", "`core::mem::take`"),
        ("self.promised.replace(ballot);", "`Option.replace(_)`"),
        ("out.records.clear();", "`Effects.records`"),
        ("out.clone().persist(Record::Promised(ballot));", "`Effects` as data"),
        ("if let Some(promised) = &mut self.promised { promised.node = from; }", "a change of this place"),
        ("if let Some(ref mut promised) = self.promised { *promised = ballot; }", "`ref mut promised`"),
        ("for promised in &mut self.promised { *promised = ballot; }", "a loop over `&mut`"),
        ("assert!({ self.promised = Some(ballot); true });", "an effect in this place"),
        ("let mut copy = ballot; self.promised.map(move |it| copy = it);", "`move |it| copy = it`"),
        ("self.promised = self.promised.max({ self.promised = None; None });", "changes the receiver"),
        ("let mut old = self.accepted.clone(); let f = |_| old; old = None; self.promised.map(f);", "have changed"),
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
        "PartialEq, Eq, PartialOrd, Ord, Hash)]\n#[cfg_attr(feature = \"serde\", derive(serde::Serialize))]\nenum Stage",
        ")]\nenum Stage",
    );
    assert!(report.code() == 2 && report.text().contains("without `derive(PartialEq)`"), "{}", report.text());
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
            "an iterator in a variable",
        ),
        // Only the second round would be wrong.
        (
            "for (&slot, value) in self.chosen.range(missing..) {",
            "let mut last = None; for (&slot, value) in self.chosen.range(missing..) { let slot = last.map_or(slot, |it| it); last = Some(slot);",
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
