//! The methods of `Option`, and `replace`.

use super::{Call, Machine, Rule};
use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Step, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("Option.as_ref()", |_, call| Ok(call.arguments[0].clone())),
    ("Option.copied()", |machine, call| call.data(machine, 0)),
    ("Option.cloned()", |machine, call| call.data(machine, 0)),
    ("Option.as_mut()", as_mut),
    ("Option.take()", |machine, call| machine.set(call.place()?, Value::none()).map(|()| call.arguments[0].clone())),
    ("Option.is_some()", |_, call| Ok(call.arguments[0].is_some()?.into())),
    ("Option.is_none()", |_, call| Ok(call.arguments[0].is_some()?.not().into())),
    ("Option.is_some_and(_)", |machine, call| Ok(call.arguments[0].is_some()?.and(&test(machine, call)?).into())),
    ("Option.is_none_or(_)", |machine, call| Ok(call.arguments[0].is_some()?.implies(&test(machine, call)?).into())),
    ("Option.filter(_)", filter),
    ("Option.map(_)", map),
    ("Option.map_or(_, _)", map_or),
    ("Option.map_or_else(_, _)", map_or_else),
    ("Option.and_then(_)", and_then),
    ("Option.unwrap_or(_)", unwrap_or),
    ("Option.max(_)", max),
    ("Option.expect(_)", expect),
    ("Bool.then_some(_)", |_, call| Ok(Value::some_if(call.arguments[0].term(Sort::Bool)?, call.arguments[1].clone()))),
    ("core::mem::replace(_, _)", replace),
];

fn as_mut(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let content = call.place()?.then(Step::Payload { variant: "Some".into(), field: "0".into() });
    Ok(Value::some_if(call.arguments[0].is_some()?, machine.lend(content)?))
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

fn map_or_else(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    match call.arguments[0].content()? {
        Some((is_some, content)) if machine.branch(&is_some)? => call.apply(machine, &content),
        _ => machine.apply(&call.arguments[1], Vec::new(), call.line),
    }
}

fn and_then(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Some(result) = applied(machine, call)? else { return Ok(Value::none()) };
    Value::if_else(&call.arguments[0].is_some()?, &result, &Value::none())
}

fn unwrap_or(_: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    match call.arguments[0].content()? {
        Some((is_some, content)) => Value::if_else(&is_some, &content, &call.arguments[1]),
        None => Ok(call.arguments[1].clone()),
    }
}

fn replace(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Value::Reference(place) = &call.arguments[0] else {
        return unknown("modifying a value through this expression");
    };
    let old = machine.get(place)?;
    machine.set(place, call.arguments[1].clone()).map(|()| old)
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
