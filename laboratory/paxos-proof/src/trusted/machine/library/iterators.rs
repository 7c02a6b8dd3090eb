//! Iterators and ranges.
//!
//! An iterator is a table, and gives its items in the order of their keys. Its closures run at once, for a row with
//! variables, and must be pure. Rust runs them later, but their variables are borrowed until then.

use super::{Call, Machine, Rule, iterator, parts};
use crate::trusted::stop::{Outcome, Stop, unknown};
use crate::trusted::term::{Operator, Sort, Term};
use crate::trusted::value::Collection::{Iterator, Map, Set};
use crate::trusted::value::{Row, Table, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("_.._", |_, call| Ok(Value::range(call.arguments[0].clone(), call.arguments[1].clone()))),
    ("Range.is_empty()", |_, call| {
        Ok(call.arguments[0].field("start")?.less(&call.arguments[0].field("end")?)?.not().into())
    }),
    ("Range.map(_)", |machine, call| Ok(iterator(mapped(machine, call, &numbers_in(&call.arguments[0])?)?))),
    ("Iterator.into_iter()", |_, call| Ok(call.arguments[0].clone())),
    ("Iterator.copied()", |_, call| Ok(call.arguments[0].clone())),
    ("Iterator.cloned()", |_, call| Ok(call.arguments[0].clone())),
    ("Iterator.map(_)", |machine, call| Ok(iterator(mapped(machine, call, items(call)?)?))),
    ("Iterator.filter(_)", |machine, call| Ok(iterator(passing(machine, call, Term::clone)?))),
    ("Iterator.filter_map(_)", filter_map),
    ("Iterator.take_while(_)", |machine, call| Ok(iterator(items(call)?.below(&bound(machine, call)?)?))),
    ("Iterator.skip_while(_)", |machine, call| Ok(iterator(items(call)?.starting_at(&bound(machine, call)?)?))),
    ("Iterator.any(_)", |machine, call| Ok(passing(machine, call, Term::clone)?.has_rows()?.into())),
    ("Iterator.all(_)", |machine, call| Ok(passing(machine, call, Term::not)?.has_rows()?.not().into())),
    ("Iterator.max()", |machine, call| unbeaten(machine, items(call)?, |row, other| row.item.less(&other.item))),
    ("Iterator.max_by_key(_)", |machine, call| best(machine, call, |rank, other| rank.less(other))),
    ("Iterator.min_by_key(_)", |machine, call| best(machine, call, |rank, other| other.less(rank))),
    ("Iterator.next()", |machine, call| next(machine, items(call)?)),
    ("Iterator.find(_)", |machine, call| passing(machine, call, Term::clone).and_then(|found| next(machine, &found))),
    ("FirstItem.is_some()", |_, call| Ok(parts(&call.arguments[0], "FirstItem")?[0].clone())),
    ("Iterator.collect()", collect),
    // Nothing is counted. So `count` gives any number, and `take` ends at any slot.
    ("Iterator.count()", |machine, _| Ok(machine.new_symbol(machine.program.protocol.numbers())?.into())),
    ("Iterator.take(_)", |machine, call| Ok(iterator(items(call)?.below(&any_slot(machine)?)?))),
    ("Iterator.enumerate()", |_, call| Ok(Value::Handle("Enumerate", call.arguments.clone().into()))),
    ("Iterator.by_ref()", by_ref),
    ("ByRef.take(_)", take_from_reference),
];

/// What a `for` runs over. A mutable reference is unknown, because its items would be references too.
pub(in crate::trusted::machine) fn loop_items(value: &Value) -> Outcome<Table> {
    match value {
        Value::Table(kind, map) if kind.is_map() => map.pairs(),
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

/// The item of the lowest key.
pub(super) fn first(machine: &mut Machine<'_>, table: &Table) -> Outcome<Value> {
    unbeaten(machine, table, |row, other| other.key.less(&row.key))
}

/// The item of the highest key.
pub(super) fn last(machine: &mut Machine<'_>, table: &Table) -> Outcome<Value> {
    unbeaten(machine, table, |row, other| row.key.less(&other.key))
}

/// The result of the closure for each item.
pub(super) fn mapped(machine: &mut Machine<'_>, call: &Call<'_>, items: &Table) -> Outcome<Table> {
    items.map(|row| machine.pure(|machine| call.apply(machine, &row.item)))
}

/// The item of a row that no other one beats. A real table is finite, so it has such a row unless it is empty. The key
/// is a new symbol that only the assumption describes. So this needs no branch, and can be pure.
fn unbeaten(machine: &mut Machine<'_>, table: &Table, is_beaten: fn(&Row, &Row) -> Outcome<Term>) -> Outcome<Value> {
    let Some(any) = table.any_row()? else { return Ok(Value::none()) };
    let key = any.key.map_terms(&mut |leaf| machine.path.new_symbol(leaf.sort()))?;
    let Some(row) = table.at(&key)? else { return Ok(Value::none()) };
    let has_better = table.filter(|other| Ok(row.has.implies(&is_beaten(&row, other)?)))?.has_rows()?;
    if !has_better.free_variables().is_empty() {
        return unknown("taking the first or last item of a collection that depends on another collection's item");
    }
    machine.path.assume(&has_better.not());
    Ok(Value::some_if(row.has, row.item))
}

/// If the first item is out of reach, the code may still ask whether there is one.
fn next(machine: &mut Machine<'_>, items: &Table) -> Outcome<Value> {
    let has_rows = items.has_rows()?;
    let has_slots = items.any_row()?.is_some_and(|row| row.key.term(Sort::Slot).is_ok());
    if has_slots && has_rows.free_variables().is_empty() {
        return first(machine, items);
    }
    Ok(Value::Handle("FirstItem", [has_rows.into()].into()))
}

fn items<'a>(call: &'a Call<'_>) -> Outcome<&'a Table> {
    call.table(0, Iterator)
}

fn any_slot(machine: &mut Machine<'_>) -> Outcome<Value> {
    machine.new_symbol(Sort::Slot).map(Value::Term)
}

fn numbers_in(range: &Value) -> Outcome<Table> {
    let number = Value::from(Term::variable("key", Sort::Slot));
    Table::of(Row { key: number.clone(), has: Term::truth(true), item: number }).within(range)
}

/// The items for which `is_wanted` holds for the answer of the closure.
fn passing(machine: &mut Machine<'_>, call: &Call<'_>, is_wanted: fn(&Term) -> Term) -> Outcome<Table> {
    items(call)?.filter(|row| Ok(is_wanted(&machine.pure(|machine| call.apply(machine, &row.item))?.term(Sort::Bool)?)))
}

/// The closure must be `key < bound`. Then the first items that pass it are all that do.
fn bound(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Some(row) = mapped(machine, call, items(call)?)?.any_row()? else { return Ok(Value::unit()) };
    let test = row.item.term(Sort::Bool)?;
    match (test.operator(), test.parts()) {
        (Operator::Less, [key, bound]) if row.key == key.clone().into() && !bound.has_variables() => {
            Ok(bound.clone().into())
        }
        _ => unknown("`take_while` or `skip_while` with any condition other than `key < bound`"),
    }
}

/// The iterator keeps its items from some slot on.
fn by_ref(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let rest = items(call)?.starting_at(&any_slot(machine)?)?;
    machine.set(call.place()?, iterator(rest))?;
    Ok(Value::Handle("ByRef", call.arguments.clone().into()))
}

/// An earlier call through the same reference can have taken some items.
fn take_from_reference(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let range = Value::range(any_slot(machine)?, any_slot(machine)?);
    Ok(iterator(loop_items(&parts(&call.arguments[0], "ByRef")?[0])?.within(&range)?))
}

fn filter_map(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Some(row) = mapped(machine, call, items(call)?)?.any_row()? else {
        return Ok(Value::Table(Iterator, Table::EMPTY));
    };
    let kept =
        row.item.content()?.map(|(is_some, item)| Table::of(Row { key: row.key, has: row.has.and(&is_some), item }));
    Ok(Value::Table(Iterator, kept.unwrap_or(Table::EMPTY)))
}

/// Any item whose rank no other one beats. A real iterator is finite, so it has such an item unless it is empty.
fn best(machine: &mut Machine<'_>, call: &Call<'_>, is_beaten: fn(&Value, &Value) -> Outcome<Term>) -> Outcome<Value> {
    let items = items(call)?;
    if !machine.branch(&items.has_rows()?)? {
        return Ok(Value::none());
    }
    let row = pick(machine, items)?;
    let rank = machine.pure(|machine| call.apply(machine, &row.item))?;
    let better = mapped(machine, call, items)?.filter(|other| is_beaten(&rank, &other.item))?;
    machine.assume(&better.has_rows()?.not())?;
    Ok(Value::some_if(Term::truth(true), row.item))
}

/// Only if each item keeps its key, no two items can replace each other. The result could also be a `Vec`, whose `get`
/// would take a number as a position. So no key may be a number.
fn collect(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Some(row) = call.table(0, Iterator)?.any_row()? else { return Ok(Value::Handle("EmptyCollection", [].into())) };
    let has_number = row.key.term(machine.program.protocol.numbers()).is_ok();
    match &row.item {
        Value::Term(node) if node.sort() == Sort::Node && row.item == row.key => {
            Ok(Value::Table(Set, Table::of(Row { item: Value::unit(), ..row })))
        }
        Value::Struct(name, pair) if name.is_empty() && pair.len() == 2 && pair[0].1 == row.key && !has_number => {
            Ok(Value::Table(Map, Table::of(Row { item: pair[1].1.clone(), ..row })))
        }
        _ => unknown("this use of `collect`"),
    }
}
