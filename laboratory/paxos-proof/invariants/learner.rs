//! The invariants from which the safety of the Multi-Paxos learner follows. Read `basic.rs` first for the notation.
//! `SLOT` is an arbitrary slot.
//!
//! The learner counts votes in *tallies*, each of which covers the slots from its key up to its `end`. A *mark* is a
//! leader's report that all slots below a given one are chosen.

// Abbreviate large terms. `divide` cuts the tallies three times, and the formula for each cut repeats the earlier ones.
#![name_large_terms]

// ---- The history ----

#[history]
#[shown("a record says that the leader of {b} has marked {SLOT} as chosen")]
fn has_mark_record(b: Ballot) -> bool {
    ever(|fact| matches!(fact, Fact::Written(Record::Chosen(ballot, upto)) if ballot == b && SLOT < upto))
}

#[history]
#[shown("a record says that {v} is chosen in {SLOT}")]
fn has_value_record(v: Entry<V>) -> bool {
    ever(|fact| matches!(fact, Fact::Written(Record::Learned(slot, value)) if slot == SLOT && value == v))
}

// ---- Preconditions of the learner's methods ----
//
// `#[before]` declares a method's precondition. The method is proved once, for all arguments that satisfy it, and every
// caller must prove that its arguments do.

#[before(Learner::on_proposal)]
fn ProposalIsTrue(slot: Slot, ballot: Ballot, value: Entry<V>, _: bool) -> bool {
    slot != SLOT || proposed(ballot, value)
}

#[before(Learner::on_proposals)]
fn ProposalsAreTrue(proposals: Proposals<V>, _: bool) -> bool {
    are_proposed(proposals)
}

#[before(Learner::on_votes)]
fn VotesAreTrue(from: NodeId, slots: Range<Slot>, ballot: Ballot) -> bool {
    SLOT < slots.start || slots.end <= SLOT || voted(from, ballot)
}

#[before(Learner::learn_chosen_below)]
#[uses(RecordsAreTrue)]
fn MarkIsTrue(ballot: Ballot, upto: Slot) -> bool {
    upto <= SLOT || marked(ballot)
}

#[before(Learner::learn_chosen)]
#[uses(RecordsAreTrue, OnlyConfirmedIsLearned)]
fn ValueIsTrue(slot: Slot, value: Entry<V>) -> bool {
    slot != SLOT || is_confirmed(value)
}

/// Allows every call. This only speeds up the proof, by having the method proved once instead of once per caller.
#[before(Learner::advance)]
fn AdvanceIsAllowed() -> bool {
    true
}

/// Allows every call, for the same reason as `AdvanceIsAllowed`.
#[before(Learner::send_requests)]
fn RequestsAreAllowed() -> bool {
    true
}

// ---- Loops ----

/// Whether the tally that starts at `s` covers both `slot` and the slot before it.
fn crosses(tallies: Slots<Tally>, s: Slot, slot: Slot) -> bool {
    tallies.get(s).is_some_and(|tally| s < slot && slot < tally.end)
}

/// Whether a tally starts at `s` and its values are known.
fn is_known(tallies: Slots<Tally>, s: Slot) -> bool {
    tallies.get(s).is_some_and(|tally| tally.known)
}

/// No tally crosses the mark. `src/trusted/machine/loops.rs` explains `#[in_loop]` and its parameter names.
#[in_loop(confirm)]
#[uses(TalliesAreApart)]
fn CutAtTheMark(self__tallies: Slots<Tally>, upto: Slot) -> bool {
    all(|s: Slot| !crosses(self__tallies, s, upto))
}

/// No tally crosses `gap` or the end of the range, and no tally with known values crosses the mark.
#[in_loop(divide)]
#[uses(TalliesAreApart, NothingOpenIsLearned)]
fn CutAtTheGap(self__tallies: Slots<Tally>, slots: Range<Slot>, mark: Slot, mut gap: Slot) -> bool {
    slots.start <= gap
        && all(|s: Slot| !crosses(self__tallies, s, gap))
        && all(|s: Slot| !crosses(self__tallies, s, slots.end))
        && all(|s: Slot| !(crosses(self__tallies, s, mark) && is_known(self__tallies, s)))
}

/// No tally crosses the end of the range, and no unvisited tally with known values crosses the mark.
#[in_loop(change)]
#[uses(TalliesAreApart, NothingOpenIsLearned)]
fn CutAtTheEnd(self__tallies: Slots<Tally>, slots: Range<Slot>, mark: Option<(Ballot, Slot)>, done: BTreeMap<Slot, ()>) -> bool {
    let upto = mark.map_or(Slot(0), |(_, upto)| upto);
    all(|s: Slot| !crosses(self__tallies, s, slots.end))
        && all(|s: Slot| done.contains_key(&s) || !(crosses(self__tallies, s, upto) && is_known(self__tallies, s)))
}

// ---- Invariants about messages and records ----

/// Only real marks and confirmed values are written to disk.
#[invariant]
#[uses(TalliesAreTrue, MarkWasSent, NothingOpenIsLearned)]
fn RecordsAreTrue() -> bool {
    all(|b: Ballot| implies(has_mark_record(b), marked(b))) && all(|v: Entry<V>| implies(has_value_record(v), is_confirmed(v)))
}

#[invariant]
#[uses(TalliesAreTrue, MarkWasSent, LogIsConfirmed, NothingOpenIsLearned)]
fn OnlyConfirmedIsLearned() -> bool {
    all(|v: Entry<V>| implies(delivered(v), is_confirmed(v)))
}

// ---- Invariants about each learner ----

/// Tallies are never empty and never overlap.
#[invariant]
fn TalliesAreApart(node: Node) -> bool {
    let tallies = node.memory.learner.open.tallies;
    all(|s: Slot| tallies.get(s).is_none_or(|tally| s < tally.end))
        && all(|s: Slot, t: Slot| implies(tallies.get(t).is_some(), !crosses(tallies, s, t)))
}

/// Tallies and pending values exist only for slots beyond the end of the log.
#[invariant]
#[uses(TalliesAreApart)]
fn NothingOpenIsLearned(node: Node) -> bool {
    let learner = node.memory.learner;
    // The model's slots can be negative. Rule that out, because `OpenSlots::marked` returns `Slot(0)` for "no mark".
    Slot(0) <= learner.log.end
        && all(|s: Slot| implies(learner.proposed.get(s).is_some(), learner.log.end <= s))
        && all(|s: Slot| implies(learner.open.tallies.get(s).is_some(), learner.log.end <= s))
}

#[invariant]
fn MarkWasSent(node: Node) -> bool {
    node.memory.learner.open.mark.is_none_or(|(b, upto)| implies(SLOT < upto, marked(b)))
}

/// Whether `test` holds for the tally that starts at `s`, if there is one and it covers `SLOT`.
fn for_the_slot(node: Node, s: Slot, test: impl Fn()) -> bool {
    node.memory.learner.open.tallies.get(s).is_none_or(|tally| implies(s <= SLOT && SLOT < tally.end, test(tally)))
}

#[invariant]
fn CountedVotesWereCast(node: Node) -> bool {
    all(|s: Slot, a: NodeId| for_the_slot(node, s, |tally| implies(tally.voters.contains(a), voted(a, tally.ballot))))
}

/// The pending value for `SLOT` is confirmed if its tally is chosen. Otherwise, if the tally counts it as known, it was
/// proposed in the tally's ballot.
#[invariant]
#[uses(TalliesAreApart, MarkWasSent, CountedVotesWereCast, NothingOpenIsLearned)]
fn TalliesAreTrue(node: Node) -> bool {
    let kept = node.memory.learner.proposed.get(SLOT);
    all(|s: Slot| {
        for_the_slot(node, s, |tally| {
            kept.is_none_or(|it| if tally.chosen { is_confirmed(it.value) } else { !tally.known || proposed(tally.ballot, it.value) })
        })
    })
}

/// A chosen tally is known, and a known tally has a value for each of its slots. Without this, `advance` could skip a
/// slot.
#[invariant]
#[uses(TalliesAreApart, NothingOpenIsLearned)]
fn TalliesHaveValues(node: Node) -> bool {
    let learner = node.memory.learner;
    all(|s: Slot| learner.open.tallies.get(s).is_none_or(|tally| implies(tally.chosen, tally.known)))
        && all(|s: Slot, t: Slot| {
            let is_known = learner.open.tallies.get(s).is_some_and(|tally| tally.known && s <= t && t < tally.end);
            implies(is_known, learner.proposed.get(t).is_some())
        })
}

/// The log has a value for exactly the slots from 0 up to its end.
#[invariant]
#[uses(TalliesHaveValues, TalliesAreApart, NothingOpenIsLearned)]
fn LogHasNoGap(node: Node) -> bool {
    let Learner { log, recorded, .. } = node.memory.learner;
    log.first == Slot(0)
        && recorded <= log.end
        && all(|s: Slot| log.values.get(s).is_some() == (Slot(0) <= s && s < log.end))
}
