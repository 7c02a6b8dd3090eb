//! `bool`, numbers and `Slot`. A slot and its number are the same integer.
//!
//! The interpreter knows no type of a number. It is `u64` or `usize`, or the code has made it from literals alone.

use super::{Call, Machine, Rule, parts};
use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::term::{Operator, Sort, Term};
use crate::trusted::value::Value;

pub(super) const RULES: &[(&str, Rule)] = &[
    ("_&=_", |_, call| of_two(call, Sort::Bool, Term::and)),
    ("_|=_", |_, call| of_two(call, Sort::Bool, Term::or)),
    ("Slot(_)", slot),
    ("Slot.0", |_, call| Ok(call.arguments[0].clone())),
    ("Slot::END", |_, _| Ok(highest().into())),
    ("u64::MAX", |_, _| Ok(highest().into())),
    // After the last `u64`, the real node panics. That is a crash, which the proof allows at any time.
    ("Slot.next()", |_, call| Ok(call.arguments[0].term(Sort::Slot)?.plus(&Term::literal(Sort::Slot, 1)).into())),
    ("Slot.max(_)", |_, call| of_two(call, Sort::Slot, |left, right| left.less(right).if_else(right, left))),
    ("Slot.min(_)", |_, call| of_two(call, Sort::Slot, lower)),
    ("Slot.saturating_add(_)", |_, call| of_two(call, Sort::Slot, saturating_add)),
    ("Slot.saturating_sub(_)", |_, call| of_two(call, Sort::Slot, |left, right| left.minus(&lower(left, right)))),
    ("_-_", subtract),
    // No proof depends on these results, so they can be any number.
    ("_+=_", |machine, call| of_two(call, Sort::Slot, Term::plus).and_then(|_| any_number(machine))),
    ("_/_", |machine, call| of_two(call, Sort::Slot, Term::plus).and_then(|_| any_number(machine))),
    ("usize::MAX", |machine, _| any_number(machine)),
    ("usize::try_from(_)", |machine, _| Ok(Value::Handle("Converted", [any_number(machine)?].into()))),
    ("Converted.unwrap_or(_)", |_, call| Ok(parts(&call.arguments[0], "Converted")?[0].clone())),
    // This serves the proof of `Ballot::above`.
    ("Number.checked_add(_)", checked_add),
];

pub(super) fn highest() -> Term {
    Term::literal(Sort::Slot, u64::MAX)
}

fn lower(left: &Term, right: &Term) -> Term {
    left.less(right).if_else(left, right)
}

fn saturating_add(left: &Term, right: &Term) -> Term {
    left.plus(&lower(right, &highest().minus(left)))
}

/// A mutable reference is refused, because `max` would return it and not a copy.
fn of_two(call: &Call<'_>, sort: Sort, result: fn(&Term, &Term) -> Term) -> Outcome<Value> {
    Ok(result(&call.arguments[0].term(sort)?, &call.arguments[1].term(sort)?).into())
}

fn any_number(machine: &mut Machine<'_>) -> Outcome<Value> {
    machine.new_symbol(Sort::Slot).map(Value::Term)
}

/// Below 0, a debug build panics, but a release build goes on.
fn subtract(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let is_negative = of_two(call, Sort::Slot, Term::less)?.term(Sort::Bool)?;
    machine.require(call.line, is_negative.not())?;
    of_two(call, Sort::Slot, Term::minus)
}

fn slot(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    match call.data(machine, 0)? {
        Value::Term(term) if let Some(number) = term.as_literal() => Ok(Term::literal(Sort::Slot, number).into()),
        other => Ok(other.term(Sort::Slot)?.into()),
    }
}

/// The receiver must be the round of a ballot. Any other number could have another type than `u64`.
fn checked_add(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let number = call.term(machine, 0, Sort::Number)?;
    if !matches!(number.operator(), Operator::Variable { .. })
        || machine.program.protocol.sort("u64") != Some(Sort::Number)
    {
        return unknown("`checked_add` on anything but the round in `Ballot::above`");
    }
    let sum = number.plus(&call.term(machine, 1, Sort::Number)?);
    Ok(Value::some_if(Term::literal(Sort::Number, u64::MAX).less(&sum).not(), sum.into()))
}
