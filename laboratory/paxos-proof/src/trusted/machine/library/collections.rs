//! The interpreter's models (*rules*) of `BTreeMap` and `Vec`. A call keeps the receiver's value from before any
//! update, so `insert` and `remove` use `get` to return the old item.

use std::rc::Rc;

use super::{Call, Machine, Rule, handle_contents, iterator};
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::term::Term;
use crate::trusted::value::Collection::{Map, Set};
use crate::trusted::value::{Projection, Row, Table, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("BTreeMap::new()", |_, _| Ok(Value::Table(Map, Table::EMPTY))),
    ("BTreeMap.get(_)", get),
    ("BTreeMap.contains_key(_)", |machine, call| {
        Ok(call.receiver_map()?.contains_key(&call.data_arg(machine, 1)?)?.into())
    }),
    ("BTreeMap.is_empty()", |_, call| Ok(call.receiver_map()?.has_rows()?.not().into())),
    ("BTreeMap.insert(_, _)", |machine, call| insert(machine, call).and_then(|_| get(machine, call))),
    ("BTreeMap.remove(_)", remove),
    ("BTreeMap.clear()", |machine, call| {
        call.store(machine, call.receiver_map()?.filter(|_| Ok(Term::boolean(false)))?)
    }),
    ("BTreeMap.entry(_)", entry),
    ("MapEntry.or_default()", or_default),
    ("MapEntry.or_insert_with(_)", or_insert_with),
    ("BTreeMap.iter()", iter),
    ("BTreeMap.keys()", |_, call| Ok(iterator(call.receiver_map()?.keys()?))),
    ("BTreeMap.values()", |_, call| Ok(iterator(call.receiver_map()?.clone()))),
    ("BTreeMap.range(_)", range),
    ("_..", |_, call| Ok(Value::Handle("RangeFrom", call.arguments.clone().into()))),
    ("Vec::new()", |_, _| Ok(Value::List([].into()))),
    ("Option.into_iter()", |machine, call| Ok(Value::List(list_items(machine, &call.arguments[0])?.into()))),
    ("Vec.into_iter()", |_, call| Ok(call.arguments[0].clone())),
    ("Vec.chain(_)", chain),
    ("Vec.extend(_)", extend),
    ("Vec.collect()", |machine, call| Ok(Value::List(list_items(machine, &call.arguments[0])?.into()))),
];

/// Returns the items in a list or option. They must be records or outputs, which `collect` can only put into a `Vec`.
pub(super) fn list_items(machine: &mut Machine<'_>, value: &Value) -> Outcome<Vec<Value>> {
    let check_item = |item: &Value| match item.type_name().as_str() {
        "Record" | "Output" => Ok(item.clone()),
        other => unsupported(format!("a list of `{other}`")),
    };

    if let Value::List(items) = value {
        return items.iter().map(check_item).collect();
    }

    let Some((is_some, item)) = value.option_content()? else { return Ok(Vec::new()) };
    let item = machine.copy_data(&check_item(&item)?)?;
    Ok(if machine.branch(&is_some)? { vec![item] } else { Vec::new() })
}

pub(super) fn get(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    call.receiver_map()?.get(&call.data_arg(machine, 1)?)
}

pub(super) fn iter(_: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(iterator(call.receiver_map()?.entries()?))
}

pub(super) fn insert(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let old_map = call.receiver_map()?;
    let key = call.data_arg(machine, 1)?;
    let map = old_map.insert(&key, &call.arguments[2].to_owned_data()?)?;
    call.store(machine, map)
}

fn remove(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let map = call.receiver_map()?.remove(&call.data_arg(machine, 1)?)?;
    call.store(machine, map)?;
    get(machine, call)
}

fn entry(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let map_reference = machine.mutable_reference(call.receiver_place()?.clone())?;
    let key = call.data_arg(machine, 1)?;
    Ok(Value::Handle("MapEntry", [map_reference, key].into()))
}

/// Models `or_default`. The only supported default is the empty `NodeSet`.
fn or_default(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    or_insert(machine, call, &|old_row| match old_row {
        Some(Row { item: Value::Table(Set, _), .. }) => Ok(Value::Table(Set, Table::EMPTY)),
        _ => unsupported("`or_default` on this map"),
    })
}

fn or_insert_with(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let default = machine.run_pure(|machine| machine.call_value(&call.arguments[1], Vec::new(), call.line))?;
    or_insert(machine, call, &|_| default.to_owned_data())
}

fn or_insert(
    machine: &mut Machine<'_>,
    call: &Call<'_>,
    make_default: &dyn Fn(Option<&Row>) -> Outcome<Value>,
) -> Outcome<Value> {
    let [Value::Reference(place), key] = handle_contents(&call.arguments[0], "MapEntry")? else {
        return unsupported("this map entry");
    };
    let Value::Table(Map, map) = machine.get(place)? else { return unsupported("this map entry") };

    let old_row = map.row_at(key)?;
    let mut item = make_default(old_row.as_ref())?;
    if let Some(old_row) = old_row {
        item = Value::if_else(&old_row.is_present, &old_row.item, &item)?;
    }

    machine.set(place, Value::Table(Map, map.insert(key, &item)?))?;
    Ok(Value::Reference(place.join(Projection::Key(Rc::new(key.clone())))))
}

/// Models `range(start..)`. The proof doesn't order node IDs, but none is lower than `NodeId(0)`, so a start of
/// `(first, NodeId(0))` only constrains the key's first field.
fn range(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let start = &handle_contents(&call.arguments[1], "RangeFrom")?[0];
    let rows = match start {
        Value::Struct(_, pair) if let [(_, first), (_, Value::Handle("NodeId(0)", _))] = &**pair => {
            call.receiver_map()?.filter(|row| Ok(row.key.field("0")?.less_than(first)?.not()))?
        }
        _ => call.receiver_map()?.starting_at(&machine.copy_data(start)?)?,
    };
    Ok(iterator(rows.entries()?))
}

fn chain(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let mut items = list_items(machine, &call.arguments[0])?;
    items.extend(list_items(machine, &call.arguments[1])?);
    Ok(Value::List(items.into()))
}

fn extend(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let list = chain(machine, call)?;
    machine.write(call.receiver_place()?, list).map(|()| Value::unit())
}
