//! The methods of `Option`.

use super::{Call, Machine, Rule};
use crate::trusted::stop::Outcome;
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Step, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("Option.as_ref()", |_, call| Ok(call.arguments[0].clone())),
    ("Option.as_mut()", as_mut),
    ("Option.take()", |machine, call| machine.set(call.place()?, Value::none()).map(|()| call.arguments[0].clone())),
    ("Option.is_some()", |_, call| Ok(call.arguments[0].is_some()?.into())),
    ("Option.is_none()", |_, call| Ok(call.arguments[0].is_some()?.not().into())),
    ("Option.is_some_and(_)", |machine, call| Ok(call.arguments[0].is_some()?.and(&test(machine, call)?).into())),
    ("Option.is_none_or(_)", |machine, call| Ok(call.arguments[0].is_some()?.implies(&test(machine, call)?).into())),
    ("Option.filter(_)", filter),
    ("Option.map(_)", map),
    ("Option.map_or(_, _)", map_or),
    ("Option.max(_)", max),
    ("Option.expect(_)", expect),
];

fn as_mut(_: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let content = call.place()?.then(Step::Payload { variant: "Some".into(), field: "0".into() });
    Ok(Value::some_if(call.arguments[0].is_some()?, Value::Reference(content)))
}

/// The result of the closure for the content, if there is one.
fn applied(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Option<Value>> {
    let Some((is_some, content)) = call.arguments[0].content()? else { return Ok(None) };
    machine.under(&is_some, &|machine| call.apply(machine, &content))
}

/// The answer of the closure. It has a meaning only for `Some`.
fn test(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Term> {
    applied(machine, call)?.map_or_else(|| Ok(Term::truth(false)), |answer| answer.term(Sort::Bool))
}

fn filter(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Some((is_some, content)) = call.arguments[0].content()? else { return Ok(Value::none()) };
    Ok(Value::some_if(is_some.and(&test(machine, call)?), content))
}

fn map(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let is_some = call.arguments[0].is_some()?;
    Ok(applied(machine, call)?.map_or_else(Value::none, |result| Value::some_if(is_some, result)))
}

fn map_or(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    match applied(machine, call)? {
        Some(result) => Value::if_else(&call.arguments[0].is_some()?, &result, &call.arguments[1]),
        None => Ok(call.arguments[1].clone()),
    }
}

fn max(_: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let (left, right) = (&call.arguments[0], &call.arguments[1]);
    Value::if_else(&right.less(left)?, left, right)
}

fn expect(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    match call.arguments[0].content()? {
        Some((is_some, content)) if machine.branch(&is_some)? => Ok(content),
        _ => machine.panic(call.line),
    }
}
