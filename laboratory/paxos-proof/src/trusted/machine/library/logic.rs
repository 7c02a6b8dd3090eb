//! The functions that only `claims/` and `invariants/` have.

use super::effects::add_last;
use super::paxos::is_in;
use super::{Call, Machine, Rule};
use crate::trusted::machine::EffectKind;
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
    ("SLOT", |_, _| Ok(Term::the_slot().into())),
    ("any(_)", any),
    ("note(_)", |machine, call| add_last(machine, call, EffectKind::Note)),
    // These two serve the stand-in for `Proposals`: a list of votes with its first slot, and a value in each slot.
    ("votes_from(_, _)", |_, call| Ok(Value::Handle("Votes", call.arguments.clone().into()))),
    ("value_in(_, _)", |machine, call| {
        call.map()?
            .at(&call.data(machine, 1)?)?
            .map_or_else(|| unknown("`value_in` on a newly created map"), |row| Ok(row.item))
    }),
];

fn quantify(machine: &mut Machine<'_>, call: &Call<'_>, bind: fn(&Term, &[Term]) -> Term) -> Outcome<Value> {
    let Value::Closure(closure) = &call.arguments[0] else { return unknown("a quantifier without a closure") };
    let variables = machine.program.variables(&closure.code)?;
    let leaves = Value::tuple(variables.clone()).leaves()?;
    let body = machine.pure(|machine| machine.apply(&call.arguments[0], variables, call.line))?;
    Ok(bind(&body.term(Sort::Bool)?, &leaves).into())
}

/// Calls the closure with any values of the types of its parameters.
fn any(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Value::Closure(closure) = &call.arguments[0] else { return unknown("`any` without a closure") };
    let types = closure.code.parameters.iter().filter_map(|parameter| parameter.declared.as_ref());
    let values = types.map(|declared| machine.new_value(declared)).collect::<Outcome<_>>()?;
    machine.apply(&call.arguments[0], values, call.line)
}

fn implies(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(call.term(machine, 0, Sort::Bool)?.implies(&call.term(machine, 1, Sort::Bool)?).into())
}

fn contains(machine: &mut Machine<'_>, call: &Call<'_>, sort: Sort) -> Outcome<Value> {
    Ok(is_in(&call.term(machine, 1, Sort::Node)?, &call.term(machine, 0, sort)?).into())
}
