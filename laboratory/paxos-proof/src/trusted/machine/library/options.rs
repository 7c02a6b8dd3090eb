//! The interpreter's models (*rules*) of `Option`, `bool::then_some` and `mem::replace`. A method's `arguments[0]` is
//! the receiver's value before the call.

use super::{Call, Machine, Rule};
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Projection, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("Option.as_ref()", |_, call| Ok(call.arguments[0].clone())),
    ("Option.copied()", |machine, call| call.data_arg(machine, 0)),
    ("Option.cloned()", |machine, call| call.data_arg(machine, 0)),
    ("Option.as_mut()", as_mut),
    ("Option.take()", |machine, call| {
        machine.set(call.receiver_place()?, Value::none())?;
        Ok(call.arguments[0].clone())
    }),
    ("Option.is_some()", |_, call| Ok(call.arguments[0].is_some()?.into())),
    ("Option.is_none()", |_, call| Ok(call.arguments[0].is_some()?.not().into())),
    ("Option.is_some_and(_)", |machine, call| {
        Ok(call.arguments[0].is_some()?.and(&test_content(machine, call)?).into())
    }),
    ("Option.is_none_or(_)", |machine, call| {
        Ok(call.arguments[0].is_some()?.implies(&test_content(machine, call)?).into())
    }),
    ("Option.filter(_)", filter),
    ("Option.map(_)", map),
    ("Option.map_or(_, _)", map_or),
    ("Option.map_or_else(_, _)", map_or_else),
    ("Option.and_then(_)", and_then),
    ("Option.unwrap_or(_)", unwrap_or),
    ("Option.max(_)", max),
    ("Option.expect(_)", expect),
    ("Bool.then_some(_)", |_, call| {
        Ok(Value::some_if(call.arguments[0].to_term(Sort::Bool)?, call.arguments[1].clone()))
    }),
    ("core::mem::replace(_, _)", replace),
];

fn as_mut(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let content = call.receiver_place()?.join(Projection::VariantField { variant: "Some".into(), field: "0".into() });
    Ok(Value::some_if(call.arguments[0].is_some()?, machine.mutable_reference(content)?))
}

/// Applies the call's closure to the option's content. Returns `None` if the option is `None` on this path.
fn apply_to_content(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Option<Value>> {
    let Some((is_some, content)) = call.arguments[0].option_content()? else { return Ok(None) };
    machine.run_conditionally(&is_some, &|machine| call.call_closure(machine, &content))
}

/// Applies the call's predicate to the option's content. The result is meaningful only if the option is `Some`.
fn test_content(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Term> {
    apply_to_content(machine, call)?.map_or_else(|| Ok(Term::boolean(false)), |result| result.to_term(Sort::Bool))
}

fn filter(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Some((is_some, content)) = call.arguments[0].option_content()? else { return Ok(Value::none()) };
    Ok(Value::some_if(is_some.and(&test_content(machine, call)?), content))
}

fn map(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let is_some = call.arguments[0].is_some()?;
    Ok(apply_to_content(machine, call)?.map_or_else(Value::none, |result| Value::some_if(is_some, result)))
}

fn map_or(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let default = &call.arguments[1];
    match apply_to_content(machine, call)? {
        Some(result) => Value::if_else(&call.arguments[0].is_some()?, &result, default),
        None => Ok(default.clone()),
    }
}

fn map_or_else(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    match call.arguments[0].option_content()? {
        Some((is_some, content)) if machine.branch(&is_some)? => call.call_closure(machine, &content),
        _ => machine.call_value(&call.arguments[1], Vec::new(), call.line),
    }
}

fn and_then(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Some(result) = apply_to_content(machine, call)? else { return Ok(Value::none()) };
    Value::if_else(&call.arguments[0].is_some()?, &result, &Value::none())
}

fn unwrap_or(_: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let default = &call.arguments[1];
    match call.arguments[0].option_content()? {
        Some((is_some, content)) => Value::if_else(&is_some, &content, default),
        None => Ok(default.clone()),
    }
}

fn replace(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Value::Reference(place) = &call.arguments[0] else {
        return unsupported("modifying a value through this expression");
    };

    let old_value = machine.get(place)?;
    machine.set(place, call.arguments[1].clone())?;
    Ok(old_value)
}

fn max(_: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let (left, right) = (&call.arguments[0], &call.arguments[1]);
    Value::if_else(&right.less_than(left)?, left, right)
}

fn expect(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    match call.arguments[0].option_content()? {
        Some((is_some, content)) if machine.branch(&is_some)? => Ok(content),
        _ => machine.panic(call.line),
    }
}
