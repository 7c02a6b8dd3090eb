//! The interpreter's models (*rules*) of the built-in functions that exist only in `claims/` and `invariants/`, such as
//! the quantifiers.

use super::effects::add_last_argument;
use super::paxos::is_in_quorum;
use super::{Call, Machine, Rule};
use crate::trusted::machine::EffectKind;
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::Value;

pub(super) const RULES: &[(&str, Rule)] = &[
    ("all(_)", |machine, call| quantify(machine, call, Term::for_all)),
    ("exists(_)", |machine, call| quantify(machine, call, Term::exists)),
    ("implies(_, _)", implies),
    // `ever` forms the body of a history function. It returns its closure, which the cluster calls with each new fact.
    ("ever(_)", |_, call| Ok(call.arguments[0].clone())),
    ("Quorum1.contains(_)", |machine, call| quorum_contains(machine, call, Sort::Quorum1)),
    ("Quorum2.contains(_)", |machine, call| quorum_contains(machine, call, Sort::Quorum2)),
    ("SLOT", |_, _| Ok(Term::arbitrary_slot().into())),
    ("any(_)", call_with_arbitrary_values),
    ("note(_)", |machine, call| add_last_argument(machine, call, EffectKind::Note)),
    // The stand-in for `Proposals` uses these two rules. They provide a list of votes that knows its first slot, and a
    // value for every slot.
    ("votes_from(_, _)", |_, call| Ok(Value::Handle("Votes", call.arguments.clone().into()))),
    ("value_in(_, _)", value_in),
];

fn quantify(machine: &mut Machine<'_>, call: &Call<'_>, quantifier: fn(&Term, &[Term]) -> Term) -> Outcome<Value> {
    let Value::Closure(closure) = &call.arguments[0] else { return unsupported("a quantifier without a closure") };
    let variables = machine.program.parameter_variables(&closure.code)?;
    let leaves = Value::tuple(variables.clone()).leaves()?;

    let body = machine.run_pure(|machine| machine.call_value(&call.arguments[0], variables, call.line))?;
    Ok(quantifier(&body.to_term(Sort::Bool)?, &leaves).into())
}

fn call_with_arbitrary_values(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Value::Closure(closure) = &call.arguments[0] else { return unsupported("`any` without a closure") };
    let types = closure.code.parameters.iter().filter_map(|parameter| parameter.ty.as_ref());
    let values = types.map(|ty| machine.fresh_value(ty)).collect::<Outcome<_>>()?;
    machine.call_value(&call.arguments[0], values, call.line)
}

fn value_in(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    match call.receiver_map()?.row_at(&call.data_arg(machine, 1)?)? {
        Some(row) => Ok(row.item),
        None => unsupported("`value_in` on a newly created map"),
    }
}

fn implies(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let premise = call.term_arg(machine, 0, Sort::Bool)?;
    let conclusion = call.term_arg(machine, 1, Sort::Bool)?;
    Ok(premise.implies(&conclusion).into())
}

fn quorum_contains(machine: &mut Machine<'_>, call: &Call<'_>, sort: Sort) -> Outcome<Value> {
    let node = call.term_arg(machine, 1, Sort::Node)?;
    let quorum = call.term_arg(machine, 0, sort)?;
    Ok(is_in_quorum(&node, &quorum).into())
}
