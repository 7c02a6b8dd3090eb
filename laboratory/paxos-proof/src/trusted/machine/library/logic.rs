//! The functions that only claims and invariants have.

use super::paxos::is_in;
use super::{Call, Machine, Rule};
use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::Value;

pub(super) const RULES: &[(&str, Rule)] = &[
    ("all(_)", |machine, call| quantify(machine, call, Term::for_all)),
    ("exists(_)", |machine, call| quantify(machine, call, Term::exists)),
    ("implies(_, _)", implies),
    // This is the body of a history. The cluster calls the closure with each new fact.
    ("ever(_)", |_, call| Ok(call.arguments[0].clone())),
    ("Quorum1.contains(_)", |machine, call| contains(machine, call, Sort::Quorum1)),
    ("Quorum2.contains(_)", |machine, call| contains(machine, call, Sort::Quorum2)),
    // One slot about which nothing is known. What is proved for this slot holds for each one.
    ("SLOT", |_, _| Ok(Term::symbol("the slot", Sort::Slot, &[]).into())),
];

fn quantify(machine: &mut Machine<'_>, call: &Call<'_>, bind: fn(&Term, &[Term]) -> Term) -> Outcome<Value> {
    let Value::Closure(closure) = &call.arguments[0] else { return unknown("a quantifier without a closure") };
    let variables = machine.program.variables(&closure.code)?;
    let leaves = Value::tuple(variables.clone()).leaves()?;
    let body = machine.pure(|machine| machine.apply(&call.arguments[0], variables, call.line))?;
    Ok(bind(&body.term(Sort::Bool)?, &leaves).into())
}

fn implies(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(call.term(machine, 0, Sort::Bool)?.implies(&call.term(machine, 1, Sort::Bool)?).into())
}

fn contains(machine: &mut Machine<'_>, call: &Call<'_>, sort: Sort) -> Outcome<Value> {
    Ok(is_in(&call.term(machine, 1, Sort::Node)?, &call.term(machine, 0, sort)?).into())
}
