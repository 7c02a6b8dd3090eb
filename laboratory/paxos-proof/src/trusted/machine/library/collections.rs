//! `BTreeMap`, iterators and `Vec`.
//!
//! An iterator is a table without an order. Its closures run at once, for a row with variables, and must be pure. Rust runs
//! them later, but their variables are borrowed until then.

use std::rc::Rc;

use super::{Call, Machine, Rule};
use crate::trusted::stop::{Outcome, Stop, unknown};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::Collection::{Iterator, Map, Set};
use crate::trusted::value::{Row, Step, Table, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("BTreeMap::new()", |_, _| Ok(Value::Table(Map, Table::EMPTY))),
    ("BTreeMap.get(_)", |machine, call| call.table(0, Map)?.get(&call.data(machine, 1)?)),
    ("BTreeMap.contains_key(_)", |machine, call| Ok(call.table(0, Map)?.has(&call.data(machine, 1)?)?.into())),
    ("BTreeMap.is_empty()", |_, call| Ok(call.table(0, Map)?.has_rows()?.not().into())),
    ("BTreeMap.insert(_, _)", insert),
    ("BTreeMap.remove(_)", remove),
    ("BTreeMap.clear()", clear),
    ("BTreeMap.entry(_)", entry),
    ("MapEntry.or_default()", or_default),
    ("BTreeMap.keys()", |_, call| Ok(Value::Table(Iterator, call.table(0, Map)?.map(|row| Ok(row.key.clone()))?))),
    ("BTreeMap.values()", |_, call| Ok(Value::Table(Iterator, call.table(0, Map)?.clone()))),
    ("BTreeMap.range(_)", range),
    ("_..", |machine, call| Ok(Value::Handle("RangeFrom", [call.data(machine, 0)?].into()))),
    ("_.._", slots_between),
    ("Iterator.copied()", |_, call| Ok(call.arguments[0].clone())),
    ("Iterator.map(_)", |machine, call| Ok(Value::Table(Iterator, mapped(machine, call)?))),
    ("Iterator.filter_map(_)", filter_map),
    ("Iterator.any(_)", |machine, call| {
        Ok(mapped(machine, call)?.filter(|row| row.item.term(Sort::Bool))?.has_rows()?.into())
    }),
    ("Iterator.max_by_key(_)", |machine, call| best(machine, call, |rank, other| rank.less(other))),
    ("Iterator.min_by_key(_)", |machine, call| best(machine, call, |rank, other| other.less(rank))),
    // A table has no first item, so the code may only ask whether there is one.
    ("Iterator.next()", |_, call| Ok(Value::Handle("FirstItem", [call.table(0, Iterator)?.has_rows()?.into()].into()))),
    ("FirstItem.is_some()", |_, call| Ok(parts(&call.arguments[0], "FirstItem")?[0].clone())),
    ("Iterator.collect()", collect),
    ("Vec::new()", |_, _| Ok(Value::List([].into()))),
    ("Option.into_iter()", |machine, call| Ok(Value::List(listed(machine, &call.arguments[0])?.into()))),
    ("Vec.chain(_)", joined),
    ("Vec.extend(_)", extend),
    ("Vec.collect()", |_, call| Ok(call.arguments[0].clone())),
];

/// What a `for` runs over. A mutable reference is unknown, because its items would be references too.
pub(in crate::trusted::machine) fn loop_items(value: &Value) -> Outcome<Table> {
    match value {
        Value::Table(Map, map) => pairs(map),
        Value::Table(Iterator, items) => Ok(items.clone()),
        other => unknown(format!("a loop over `{}`", other.type_name())),
    }
}

/// Any row that the table has. Without one, the path ends, so the caller needs another path for an empty table.
pub(in crate::trusted::machine) fn pick(machine: &mut Machine<'_>, table: &Table) -> Outcome<Row> {
    machine.check_impure()?;
    let any_key = table.any_row()?.ok_or(Stop::End)?.key;
    let key = any_key.map_terms(&mut |leaf| machine.path.new_symbol(leaf.sort()))?;
    let row = table.at(&key)?.ok_or(Stop::End)?;
    machine.assume(&row.has)?;
    Ok(row)
}

/// The items of a list or an option. They must be records or outputs, which `collect` can only put into a `Vec`.
pub(super) fn listed(machine: &mut Machine<'_>, value: &Value) -> Outcome<Vec<Value>> {
    if let Value::List(items) = value {
        return Ok(items.to_vec());
    }
    match value.content()? {
        Some((_, item)) if !["Record", "Output"].contains(&item.type_name().as_str()) => {
            unknown(format!("a list of `{}`", item.type_name()))
        }
        Some((is_some, item)) if machine.branch(&is_some)? => Ok(vec![machine.copy(&item)?]),
        _ => Ok(Vec::new()),
    }
}

fn parts<'a>(value: &'a Value, wanted: &str) -> Outcome<&'a [Value]> {
    match value {
        Value::Handle(name, parts) if *name == wanted => Ok(parts),
        other => unknown(format!("`{}` in the place of `{wanted}`", other.type_name())),
    }
}

fn pairs(map: &Table) -> Outcome<Table> {
    map.map(|row| Ok(Value::tuple(vec![row.key.clone(), row.item.clone()])))
}

fn insert(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let map = call.table(0, Map)?;
    let key = call.data(machine, 1)?;
    // Unlike a copy, this refuses references: the code could later write through them.
    let item = call.arguments[2].map_terms(&mut Term::clone)?;
    machine.set(call.place()?, Value::Table(Map, map.insert(&key, &item)?))?;
    map.get(&key)
}

fn remove(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let map = call.table(0, Map)?;
    let key = call.data(machine, 1)?;
    machine.set(call.place()?, Value::Table(Map, map.remove(&key)?))?;
    map.get(&key)
}

fn clear(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let empty = call.table(0, Map)?.filter(|_| Ok(Term::truth(false)))?;
    machine.set(call.place()?, Value::Table(Map, empty)).map(|()| Value::unit())
}

fn entry(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(Value::Handle("MapEntry", [Value::Reference(call.place()?.clone()), call.data(machine, 1)?].into()))
}

/// The only known default is the empty `NodeSet`.
fn or_default(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    if let [Value::Reference(place), key] = parts(&call.arguments[0], "MapEntry")?
        && let Value::Table(Map, map) = machine.get(place)?
        && let Some(Row { has, item: old @ Value::Table(Set, _), .. }) = map.at(key)?
    {
        let item = Value::if_else(&has, &old, &Value::Table(Set, Table::EMPTY))?;
        machine.set(place, Value::Table(Map, map.insert(key, &item)?))?;
        return Ok(Value::Reference(place.then(Step::Key(Rc::new(key.clone())))));
    }
    unknown("the default of this map")
}

fn range(_: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let start = &parts(&call.arguments[1], "RangeFrom")?[0];
    let later = call.table(0, Map)?.filter(|row| Ok(row.key.less(start)?.not()))?;
    Ok(Value::Table(Iterator, pairs(&later)?))
}

fn slots_between(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let slot = Term::variable("key", Sort::Slot);
    let has =
        slot.less(&call.term(machine, 0, Sort::Slot)?).not().and(&slot.less(&call.term(machine, 1, Sort::Slot)?));
    Ok(Value::Table(Iterator, Table::of(Row { key: slot.clone().into(), has, item: slot.into() })))
}

/// The result of the closure for each item.
fn mapped(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Table> {
    call.table(0, Iterator)?.map(|row| machine.pure(|machine| call.apply(machine, &row.item)))
}

fn filter_map(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Some(row) = mapped(machine, call)?.any_row()? else { return Ok(Value::Table(Iterator, Table::EMPTY)) };
    let kept =
        row.item.content()?.map(|(is_some, item)| Table::of(Row { key: row.key, has: row.has.and(&is_some), item }));
    Ok(Value::Table(Iterator, kept.unwrap_or(Table::EMPTY)))
}

/// Any item whose rank no other one beats. A real iterator is finite, so it has such an item unless it is empty.
fn best(machine: &mut Machine<'_>, call: &Call<'_>, is_beaten: fn(&Value, &Value) -> Outcome<Term>) -> Outcome<Value> {
    let items = call.table(0, Iterator)?;
    if !machine.branch(&items.has_rows()?)? {
        return Ok(Value::none());
    }
    let row = pick(machine, items)?;
    let rank = machine.pure(|machine| call.apply(machine, &row.item))?;
    let better = mapped(machine, call)?.filter(|other| is_beaten(&rank, &other.item))?;
    machine.assume(&better.has_rows()?.not())?;
    Ok(Value::some_if(Term::truth(true), row.item))
}

/// Only if each item keeps its key, no two items can replace each other. The result could also be a `Vec`, whose `get`
/// would take a number as a position. So no key may be a number.
fn collect(_: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Some(row) = call.table(0, Iterator)?.any_row()? else { return Ok(Value::Handle("EmptyCollection", [].into())) };
    let has_number = row.key.term(Sort::Number).is_ok();
    match &row.item {
        Value::Term(node) if node.sort() == Sort::Node && row.item == row.key => {
            Ok(Value::Table(Set, Table::of(Row { item: Value::unit(), ..row })))
        }
        Value::Struct(name, pair) if name.is_empty() && pair.len() == 2 && pair[0].1 == row.key && !has_number => {
            Ok(Value::Table(Map, Table::of(Row { item: pair[1].1.clone(), ..row })))
        }
        _ => unknown("this `collect`"),
    }
}

fn joined(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(Value::List([listed(machine, &call.arguments[0])?, listed(machine, &call.arguments[1])?].concat().into()))
}

fn extend(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let list = joined(machine, call)?;
    machine.change(call.place()?, list).map(|()| Value::unit())
}
