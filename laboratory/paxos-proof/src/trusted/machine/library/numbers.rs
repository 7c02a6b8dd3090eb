//! The interpreter's models (*rules*) of `bool`, numbers and `Slot`. A slot and its number are the same integer.
//!
//! The interpreter doesn't know a number's type, only that it is a `u64` or `usize`, or is computed from literals
//! alone.

use super::{Call, Machine, Rule, handle_contents};
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::term::{Operator, Sort, Term};
use crate::trusted::value::Value;

pub(super) const RULES: &[(&str, Rule)] = &[
    ("_&=_", |_, call| binary(call, Sort::Bool, Term::and)),
    ("_|=_", |_, call| binary(call, Sort::Bool, Term::or)),
    ("Slot(_)", new_slot),
    ("Slot.0", |_, call| Ok(call.arguments[0].clone())),
    ("Slot::END", |_, _| Ok(end_slot().into())),
    ("u64::MAX", |_, _| Ok(end_slot().into())),
    // If the slot number overflows, the real node panics. That is a crash, which the proof allows at any time.
    ("Slot.next()", |_, call| Ok(call.arguments[0].to_term(Sort::Slot)?.plus(&Term::literal(Sort::Slot, 1)).into())),
    ("Slot.max(_)", |_, call| binary(call, Sort::Slot, |left, right| left.less_than(right).if_else(right, left))),
    ("Slot.min(_)", |_, call| binary(call, Sort::Slot, min)),
    ("Slot.saturating_add(_)", |_, call| binary(call, Sort::Slot, saturating_add)),
    ("Slot.saturating_sub(_)", |_, call| binary(call, Sort::Slot, |left, right| left.minus(&min(left, right)))),
    ("_-_", subtract),
    // No proof depends on these results, so they are arbitrary numbers. `binary` only checks the operands' sorts.
    ("_+=_", |machine, call| binary(call, Sort::Slot, Term::plus).and_then(|_| fresh_number(machine))),
    ("_/_", |machine, call| binary(call, Sort::Slot, Term::plus).and_then(|_| fresh_number(machine))),
    ("usize::MAX", |machine, _| fresh_number(machine)),
    ("usize::try_from(_)", |machine, _| Ok(Value::Handle("Converted", [fresh_number(machine)?].into()))),
    ("Converted.unwrap_or(_)", |_, call| Ok(handle_contents(&call.arguments[0], "Converted")?[0].clone())),
    // This rule is only used in the proof of `Ballot::above`.
    ("Number.checked_add(_)", checked_add),
];

pub(super) fn end_slot() -> Term {
    Term::literal(Sort::Slot, u64::MAX)
}

fn min(left: &Term, right: &Term) -> Term {
    left.less_than(right).if_else(left, right)
}

fn saturating_add(left: &Term, right: &Term) -> Term {
    left.plus(&min(right, &end_slot().minus(left)))
}

/// Applies a binary operation to the call's arguments. A mutable reference is rejected, because `max` would return the
/// reference itself instead of a copy.
fn binary(call: &Call<'_>, sort: Sort, operation: fn(&Term, &Term) -> Term) -> Outcome<Value> {
    Ok(operation(&call.arguments[0].to_term(sort)?, &call.arguments[1].to_term(sort)?).into())
}

fn fresh_number(machine: &mut Machine<'_>) -> Outcome<Value> {
    machine.fresh_symbol(Sort::Slot).map(Value::Term)
}

/// Models subtraction and requires that it doesn't underflow. A debug build would panic on underflow, but a release
/// build would continue.
fn subtract(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let is_negative = binary(call, Sort::Slot, Term::less_than)?.to_term(Sort::Bool)?;
    machine.require(call.line, is_negative.not())?;
    binary(call, Sort::Slot, Term::minus)
}

fn new_slot(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    match call.data_arg(machine, 0)? {
        Value::Term(term) if let Some(number) = term.as_literal() => Ok(Term::literal(Sort::Slot, number).into()),
        other => Ok(other.to_term(Sort::Slot)?.into()),
    }
}

/// Models `checked_add` on a ballot's round. Any other number is rejected, because its type might not be `u64`.
fn checked_add(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let number = call.term_arg(machine, 0, Sort::Number)?;
    let is_variable = matches!(number.operator(), Operator::Variable { .. });
    let is_ballot_proof = machine.program.protocol.sort_of("u64") == Some(Sort::Number);
    if !is_variable || !is_ballot_proof {
        return unsupported("`checked_add` on anything but the round in `Ballot::above`");
    }

    let sum = number.plus(&call.term_arg(machine, 1, Sort::Number)?);
    let overflows = Term::literal(Sort::Number, u64::MAX).less_than(&sum);
    Ok(Value::some_if(overflows.not(), sum.into()))
}
