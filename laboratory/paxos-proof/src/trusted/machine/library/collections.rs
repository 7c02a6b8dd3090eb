//! `BTreeMap` and `Vec`.

use std::rc::Rc;

use super::{Call, Machine, Rule, iterator, parts};
use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::term::Term;
use crate::trusted::value::Collection::{Map, Set};
use crate::trusted::value::{Row, Step, Table, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("BTreeMap::new()", |_, _| Ok(Value::Table(Map, Table::EMPTY))),
    ("BTreeMap.get(_)", get),
    ("BTreeMap.contains_key(_)", |machine, call| Ok(call.map()?.has(&call.data(machine, 1)?)?.into())),
    ("BTreeMap.is_empty()", |_, call| Ok(call.map()?.has_rows()?.not().into())),
    ("BTreeMap.insert(_, _)", |machine, call| insert(machine, call).and_then(|_| get(machine, call))),
    ("BTreeMap.remove(_)", remove),
    ("BTreeMap.clear()", |machine, call| call.store(machine, call.map()?.filter(|_| Ok(Term::truth(false)))?)),
    ("BTreeMap.entry(_)", entry),
    ("MapEntry.or_default()", or_default),
    ("MapEntry.or_insert_with(_)", or_insert_with),
    ("BTreeMap.iter()", iter),
    ("BTreeMap.keys()", |_, call| Ok(iterator(call.map()?.keys()?))),
    ("BTreeMap.values()", |_, call| Ok(iterator(call.map()?.clone()))),
    ("BTreeMap.range(_)", range),
    ("_..", |_, call| Ok(Value::Handle("RangeFrom", call.arguments.clone().into()))),
    ("Vec::new()", |_, _| Ok(Value::List([].into()))),
    ("Option.into_iter()", |machine, call| Ok(Value::List(listed(machine, &call.arguments[0])?.into()))),
    ("Vec.into_iter()", |_, call| Ok(call.arguments[0].clone())),
    ("Vec.chain(_)", joined),
    ("Vec.extend(_)", extend),
    ("Vec.collect()", |machine, call| Ok(Value::List(listed(machine, &call.arguments[0])?.into()))),
];

/// The items of a list or an option. They must be records or outputs, which `collect` can only put into a `Vec`.
pub(super) fn listed(machine: &mut Machine<'_>, value: &Value) -> Outcome<Vec<Value>> {
    let checked = |item: &Value| match item.type_name().as_str() {
        "Record" | "Output" => Ok(item.clone()),
        other => unknown(format!("a list of `{other}`")),
    };
    if let Value::List(items) = value {
        return items.iter().map(checked).collect();
    }
    let Some((is_some, item)) = value.content()? else { return Ok(Vec::new()) };
    let item = machine.copy(&checked(&item)?)?;
    Ok(if machine.branch(&is_some)? { vec![item] } else { Vec::new() })
}

pub(super) fn get(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    call.map()?.get(&call.data(machine, 1)?)
}

pub(super) fn iter(_: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(iterator(call.map()?.pairs()?))
}

pub(super) fn insert(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let map = call.map()?.insert(&call.data(machine, 1)?, &call.arguments[2].owned()?)?;
    call.store(machine, map)
}

fn remove(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let map = call.map()?.remove(&call.data(machine, 1)?)?;
    call.store(machine, map)?;
    get(machine, call)
}

fn entry(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(Value::Handle("MapEntry", [machine.lend(call.place()?.clone())?, call.data(machine, 1)?].into()))
}

/// The only known default is the empty `NodeSet`.
fn or_default(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    or_insert(machine, call, &|old| match old {
        Some(Row { item: Value::Table(Set, _), .. }) => Ok(Value::Table(Set, Table::EMPTY)),
        _ => unknown("`or_default` on this map"),
    })
}

fn or_insert_with(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let new = machine.pure(|machine| machine.apply(&call.arguments[1], Vec::new(), call.line))?;
    or_insert(machine, call, &|_| new.owned())
}

fn or_insert(
    machine: &mut Machine<'_>,
    call: &Call<'_>,
    new: &dyn Fn(Option<&Row>) -> Outcome<Value>,
) -> Outcome<Value> {
    let [Value::Reference(place), key] = parts(&call.arguments[0], "MapEntry")? else {
        return unknown("this map entry");
    };
    let Value::Table(Map, map) = machine.get(place)? else { return unknown("this map entry") };
    let old = map.at(key)?;
    let mut item = new(old.as_ref())?;
    if let Some(old) = old {
        item = Value::if_else(&old.has, &old.item, &item)?;
    }
    machine.set(place, Value::Table(Map, map.insert(key, &item)?))?;
    Ok(Value::Reference(place.then(Step::Key(Rc::new(key.clone())))))
}

/// The proof knows no order of nodes, but no node comes before `NodeId(0)`.
fn range(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let start = &parts(&call.arguments[1], "RangeFrom")?[0];
    let later = match start {
        Value::Struct(_, pair) if let [(_, first), (_, Value::Handle("NodeId(0)", _))] = &**pair => {
            call.map()?.filter(|row| Ok(row.key.field("0")?.less(first)?.not()))?
        }
        _ => call.map()?.starting_at(&machine.copy(start)?)?,
    };
    Ok(iterator(later.pairs()?))
}

fn joined(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(Value::List([listed(machine, &call.arguments[0])?, listed(machine, &call.arguments[1])?].concat().into()))
}

fn extend(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let list = joined(machine, call)?;
    machine.change(call.place()?, list).map(|()| Value::unit())
}
