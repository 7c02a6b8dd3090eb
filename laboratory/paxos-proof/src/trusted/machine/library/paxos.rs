//! The types of this workspace that the roles use: `NodeSet`, `Quorums`, `Ballot`, `Slot`, `Entry` and `Effects`.

use super::collections::listed;
use super::{Call, Machine, Rule};
use crate::trusted::machine::{Effect, EffectKind};
use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::term::{Operator, Sort, Term};
use crate::trusted::value::Collection::Set;
use crate::trusted::value::{Row, Table, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("NodeSet::EMPTY", |_, _| Ok(Value::Table(Set, Table::EMPTY))),
    ("NodeSet::only(_)", |machine, call| with(&Table::EMPTY, &node(machine, call, 0)?)),
    ("NodeSet.with(_)", |machine, call| with(call.table(0, Set)?, &node(machine, call, 1)?)),
    ("NodeSet.without(_)", |machine, call| {
        Ok(Value::Table(Set, call.table(0, Set)?.remove(&node(machine, call, 1)?)?))
    }),
    ("NodeSet.contains(_)", |machine, call| Ok(call.table(0, Set)?.has(&node(machine, call, 1)?)?.into())),
    ("NodeSet.is_empty()", |_, call| Ok(call.table(0, Set)?.has_rows()?.not().into())),
    ("NodeSet.insert(_)", insert),
    ("NodeSet.difference(_)", difference),
    ("Quorums.members()", members),
    ("Quorums.is_phase1(_)", |_, call| contains_quorum(call.table(1, Set)?, Sort::Quorum1)),
    ("Quorums.is_phase2(_)", |_, call| contains_quorum(call.table(1, Set)?, Sort::Quorum2)),
    // Any answer is allowed, because Basic Paxos has no votes in the fast ballot.
    ("Quorums.is_fast(_)", |machine, _| Ok(machine.new_symbol(Sort::Bool)?.into())),
    ("Ballot::FAST", |_, _| Ok(fast().into())),
    ("Ballot::above(_, _)", above),
    ("Ballot.node", |machine, call| Ok(owner(call.term(machine, 0, Sort::Ballot)?).into())),
    // A slot and its number are the same integer.
    ("Slot(_)", slot),
    ("Slot.0", |_, call| Ok(call.arguments[0].clone())),
    ("Slot.next()", next),
    ("Entry::Noop", |_, _| Ok(Term::symbol("no-op", Sort::Value, &[]).into())),
    ("Entry::Command(_)", |machine, call| {
        Ok(Term::symbol("command", Sort::Value, &[call.term(machine, 0, Sort::Value)?]).into())
    }),
    // Any node can receive any message, and any timer can fire at any time. So receivers and timers do not matter.
    ("Effects.send(_, _)", |machine, call| effect(machine, EffectKind::Send, &call.arguments[2])),
    ("Effects.send_after_sync(_, _)", |machine, call| effect(machine, EffectKind::SendAfterSync, &call.arguments[2])),
    ("Effects.persist(_)", |machine, call| effect(machine, EffectKind::Persist, &call.arguments[1])),
    ("Effects.emit(_)", |machine, call| effect(machine, EffectKind::Emit, &call.arguments[1])),
    ("Effects.set_timer(_)", |_, _| Ok(Value::unit())),
    ("Effects.cancel_timer(_)", |_, _| Ok(Value::unit())),
    ("Effects.outputs", |_, _| Ok(Value::Handle("Outputs", [].into()))),
    ("Outputs.extend(_)", emit_all),
    // These two serve the proof of `Ballot::above`.
    ("NodeId(_)", |machine, call| Ok(call.term(machine, 0, Sort::Number)?.into())),
    ("Number.checked_add(_)", checked_add),
];

/// The `Quorums` of all nodes.
pub(crate) fn quorums() -> Value {
    Value::with_fields("Quorums", Vec::new())
}

pub(crate) fn is_in(node: &Term, quorum: &Term) -> Term {
    Term::symbol(&format!("in {:?}", quorum.sort()), Sort::Bool, &[node.clone(), quorum.clone()])
}

fn node(machine: &Machine<'_>, call: &Call<'_>, index: usize) -> Outcome<Value> {
    call.term(machine, index, Sort::Node).map(Value::Term)
}

fn with(set: &Table, node: &Value) -> Outcome<Value> {
    Ok(Value::Table(Set, set.insert(node, &Value::unit())?))
}

fn insert(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let set = call.table(0, Set)?;
    let node = node(machine, call, 1)?;
    machine.set(call.place()?, with(set, &node)?)?;
    Ok(set.has(&node)?.not().into())
}

fn difference(_: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(Value::Table(Set, call.table(0, Set)?.filter(|row| Ok(call.table(1, Set)?.has(&row.key)?.not()))?))
}

fn members(_: &mut Machine<'_>, _: &Call<'_>) -> Outcome<Value> {
    let node = Term::variable("key", Sort::Node);
    let has = Term::symbol("is member", Sort::Bool, std::slice::from_ref(&node));
    Ok(Value::Table(Set, Table::of(Row { key: node.into(), has, item: Value::unit() })))
}

/// A set that contains a quorum is a quorum.
fn contains_quorum(set: &Table, sort: Sort) -> Outcome<Value> {
    let quorum = Term::variable("quorum", sort);
    let node = Term::variable("node", Sort::Node);
    let is_covered = is_in(&node, &quorum).implies(&set.has(&node.clone().into())?);
    Ok(is_covered.for_all(&[node]).exists(&[quorum]).into())
}

fn fast() -> Term {
    Term::symbol("fast ballot", Sort::Ballot, &[])
}

fn owner(ballot: Term) -> Term {
    Term::symbol("owner of", Sort::Node, &[ballot])
}

/// `claims/ballots.rs` proves this from the source of the function.
fn above(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let is_found = machine.new_symbol(Sort::Bool)?;
    let ballot = machine.new_symbol(Sort::Ballot)?;
    let is_higher = call.data(machine, 0)?.less(&Value::some_if(Term::truth(true), ballot.clone().into()))?;
    let is_own = owner(ballot.clone()).equals(&call.term(machine, 1, Sort::Node)?);
    machine.assume(&is_found.implies(&Term::all([is_higher, is_own, ballot.equals(&fast()).not()])))?;
    Ok(Value::some_if(is_found, ballot.into()))
}

fn slot(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    match call.data(machine, 0)? {
        Value::Term(term) if let Some(number) = term.as_literal() => Ok(Term::literal(Sort::Slot, number).into()),
        other => Ok(other.term(Sort::Slot)?.into()),
    }
}

/// After the last `u64`, the real node panics. That is a crash, which the proof allows at any time.
fn next(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let next = machine.new_symbol(Sort::Slot)?;
    machine.assume(&next.equals(&call.term(machine, 0, Sort::Slot)?.plus(&Term::literal(Sort::Slot, 1))))?;
    Ok(next.into())
}

fn effect(machine: &mut Machine<'_>, kind: EffectKind, value: &Value) -> Outcome<Value> {
    machine.check_impure()?;
    let value = machine.copy(value)?;
    machine.effects.push(Effect { kind, value });
    Ok(Value::unit())
}

fn emit_all(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    for output in listed(machine, &call.arguments[1])? {
        effect(machine, EffectKind::Emit, &output)?;
    }
    Ok(Value::unit())
}

/// The receiver must be the round of a ballot. Any other number could have another type than `u64`.
fn checked_add(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let number = call.term(machine, 0, Sort::Number)?;
    if !matches!(number.operator(), Operator::Variable { .. })
        || machine.program.protocol.sort("u64") != Some(Sort::Number)
    {
        return unknown("this addition");
    }
    let sum = number.plus(&call.term(machine, 1, Sort::Number)?);
    Ok(Value::some_if(Term::literal(Sort::Number, u64::MAX).less(&sum).not(), sum.into()))
}
