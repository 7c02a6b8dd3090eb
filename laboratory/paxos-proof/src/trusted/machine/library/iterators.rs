//! The interpreter's models (*rules*) of iterators and ranges.
//!
//! An iterator is modelled as a table that yields its items in key order. Its closures must be pure, and are evaluated
//! immediately on the *generic row*, which stands for all rows. Rust runs them lazily, but the result is the same
//! because the variables that they capture stay borrowed until then.

use super::{Call, Machine, Rule, handle_contents, iterator};
use crate::trusted::stop::{Outcome, Stop, unsupported};
use crate::trusted::term::{Operator, Sort, Term};
use crate::trusted::value::Collection::{Iterator, Map, Set};
use crate::trusted::value::{Row, Table, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("_.._", |_, call| Ok(Value::range(call.arguments[0].clone(), call.arguments[1].clone()))),
    ("Range.is_empty()", |_, call| {
        Ok(call.arguments[0].field("start")?.less_than(&call.arguments[0].field("end")?)?.not().into())
    }),
    ("Range.map(_)", |machine, call| Ok(iterator(map_items(machine, call, &numbers_in(&call.arguments[0])?)?))),
    ("Iterator.into_iter()", |_, call| Ok(call.arguments[0].clone())),
    ("Iterator.copied()", |_, call| Ok(call.arguments[0].clone())),
    ("Iterator.cloned()", |_, call| Ok(call.arguments[0].clone())),
    ("Iterator.map(_)", |machine, call| Ok(iterator(map_items(machine, call, receiver_items(call)?)?))),
    ("Iterator.filter(_)", |machine, call| Ok(iterator(filter_items(machine, call, Term::clone)?))),
    ("Iterator.filter_map(_)", filter_map),
    ("Iterator.take_while(_)", |machine, call| {
        Ok(iterator(receiver_items(call)?.below(&upper_bound(machine, call)?)?))
    }),
    ("Iterator.skip_while(_)", |machine, call| {
        Ok(iterator(receiver_items(call)?.starting_at(&upper_bound(machine, call)?)?))
    }),
    ("Iterator.any(_)", |machine, call| Ok(filter_items(machine, call, Term::clone)?.has_rows()?.into())),
    ("Iterator.all(_)", |machine, call| Ok(filter_items(machine, call, Term::not)?.has_rows()?.not().into())),
    ("Iterator.max()", |machine, call| {
        best_item(machine, receiver_items(call)?, |row, rival| row.item.less_than(&rival.item))
    }),
    ("Iterator.max_by_key(_)", |machine, call| best_by_key(machine, call, |rank, rival| rank.less_than(rival))),
    ("Iterator.min_by_key(_)", |machine, call| best_by_key(machine, call, |rank, rival| rival.less_than(rank))),
    ("Iterator.next()", |machine, call| next(machine, receiver_items(call)?)),
    ("Iterator.find(_)", |machine, call| {
        filter_items(machine, call, Term::clone).and_then(|matches| next(machine, &matches))
    }),
    ("FirstItem.is_some()", |_, call| Ok(handle_contents(&call.arguments[0], "FirstItem")?[0].clone())),
    ("Iterator.collect()", collect),
    // The model doesn't count items, so `count` returns an arbitrary number and `take` stops at an arbitrary slot.
    ("Iterator.count()", |machine, _| Ok(machine.fresh_symbol(machine.program.protocol.number_sort())?.into())),
    ("Iterator.take(_)", |machine, call| Ok(iterator(receiver_items(call)?.below(&fresh_slot(machine)?)?))),
    ("Iterator.enumerate()", |_, call| Ok(Value::Handle("Enumerate", call.arguments.clone().into()))),
    ("Iterator.by_ref()", by_ref),
    ("ByRef.take(_)", take_from_reference),
];

/// Returns the items that a `for` loop iterates over. A mutable reference isn't supported, because its items would be
/// references too.
pub(in crate::trusted::machine) fn loop_items(value: &Value) -> Outcome<Table> {
    match value {
        Value::Table(kind, map) if kind.is_map() => map.entries(),
        Value::Table(Iterator, items) => Ok(items.clone()),
        other => unsupported(format!("a loop over `{}`", other.type_name())),
    }
}

/// Picks an arbitrary row that the table contains. If there is none, the path ends, so the caller must handle an empty
/// table on another path.
pub(in crate::trusted::machine) fn pick_row(machine: &mut Machine<'_>, table: &Table) -> Outcome<Row> {
    machine.reject_if_pure()?;
    let generic_key = table.generic_row()?.ok_or(Stop::End)?.key;
    let key = generic_key.map_terms(&mut |leaf| machine.path.fresh_symbol(leaf.sort()))?;
    let row = table.row_at(&key)?.ok_or(Stop::End)?;
    machine.assume(&row.is_present)?;
    Ok(row)
}

/// Returns the item with the lowest key.
pub(super) fn first(machine: &mut Machine<'_>, table: &Table) -> Outcome<Value> {
    best_item(machine, table, |row, rival| rival.key.less_than(&row.key))
}

/// Returns the item with the highest key.
pub(super) fn last(machine: &mut Machine<'_>, table: &Table) -> Outcome<Value> {
    best_item(machine, table, |row, rival| row.key.less_than(&rival.key))
}

/// Applies the call's closure to every item.
pub(super) fn map_items(machine: &mut Machine<'_>, call: &Call<'_>, items: &Table) -> Outcome<Table> {
    items.map(|row| machine.run_pure(|machine| call.call_closure(machine, &row.item)))
}

/// Returns the item of a row that no other row beats. A real table is finite, so it has such a row unless it is empty.
/// The row's key is a fresh symbol that is constrained only by an assumption, so this doesn't fork and can be used in
/// pure code.
fn best_item(machine: &mut Machine<'_>, table: &Table, is_beaten: fn(&Row, &Row) -> Outcome<Term>) -> Outcome<Value> {
    let Some(generic_row) = table.generic_row()? else { return Ok(Value::none()) };
    let key = generic_row.key.map_terms(&mut |leaf| machine.path.fresh_symbol(leaf.sort()))?;
    let Some(row) = table.row_at(&key)? else { return Ok(Value::none()) };

    let has_better_row = table.filter(|rival| Ok(row.is_present.implies(&is_beaten(&row, rival)?)))?.has_rows()?;
    if !has_better_row.free_variables().is_empty() {
        return unsupported("taking the first or last item of a collection that depends on another collection's item");
    }

    machine.path.assume(&has_better_row.not());
    Ok(Value::some_if(row.is_present, row.item))
}

/// Models `next`. If the first item can't be determined, this returns a handle that only supports `is_some`.
fn next(machine: &mut Machine<'_>, items: &Table) -> Outcome<Value> {
    let has_rows = items.has_rows()?;
    let has_slot_keys = items.generic_row()?.is_some_and(|row| row.key.to_term(Sort::Slot).is_ok());
    if has_slot_keys && has_rows.free_variables().is_empty() {
        return first(machine, items);
    }
    Ok(Value::Handle("FirstItem", [has_rows.into()].into()))
}

fn receiver_items<'a>(call: &'a Call<'_>) -> Outcome<&'a Table> {
    call.table_arg(0, Iterator)
}

fn fresh_slot(machine: &mut Machine<'_>) -> Outcome<Value> {
    machine.fresh_symbol(Sort::Slot).map(Value::Term)
}

fn numbers_in(range: &Value) -> Outcome<Table> {
    let number = Value::from(Term::variable("key", Sort::Slot));
    Table::from_row(Row { key: number.clone(), is_present: Term::boolean(true), item: number }).within(range)
}

/// Keeps the items for which `should_keep` holds of the closure's result. Pass `Term::clone` to keep the matching
/// items, or `Term::not` to keep the others.
fn filter_items(machine: &mut Machine<'_>, call: &Call<'_>, should_keep: fn(&Term) -> Term) -> Outcome<Table> {
    receiver_items(call)?.filter(|row| {
        let result = machine.run_pure(|machine| call.call_closure(machine, &row.item))?;
        Ok(should_keep(&result.to_term(Sort::Bool)?))
    })
}

/// Extracts `bound` from a closure that must have the form `key < bound`. The items that satisfy such a closure form a
/// prefix, so `take_while` and `skip_while` act as filters.
fn upper_bound(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Some(row) = map_items(machine, call, receiver_items(call)?)?.generic_row()? else { return Ok(Value::unit()) };
    let predicate = row.item.to_term(Sort::Bool)?;
    match (predicate.operator(), predicate.operands()) {
        (Operator::Less, [key, bound]) if row.key == key.clone().into() && !bound.has_variables() => {
            Ok(bound.clone().into())
        }
        _ => unsupported("`take_while` or `skip_while` with any condition other than `key < bound`"),
    }
}

/// Models `by_ref`. The original iterator is left with its items from an arbitrary slot onwards.
fn by_ref(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let rest = receiver_items(call)?.starting_at(&fresh_slot(machine)?)?;
    machine.set(call.receiver_place()?, iterator(rest))?;
    Ok(Value::Handle("ByRef", call.arguments.clone().into()))
}

/// Models `by_ref().take(n)` as an arbitrary range of the items, because an earlier call through the same reference may
/// already have taken some.
fn take_from_reference(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let range = Value::range(fresh_slot(machine)?, fresh_slot(machine)?);
    let items = loop_items(&handle_contents(&call.arguments[0], "ByRef")?[0])?;
    Ok(iterator(items.within(&range)?))
}

fn filter_map(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Some(row) = map_items(machine, call, receiver_items(call)?)?.generic_row()? else {
        return Ok(Value::Table(Iterator, Table::EMPTY));
    };

    let table = match row.item.option_content()? {
        Some((is_some, item)) => Table::from_row(Row { key: row.key, is_present: row.is_present.and(&is_some), item }),
        None => Table::EMPTY,
    };
    Ok(Value::Table(Iterator, table))
}

/// Returns an arbitrary item whose rank, as computed by the closure, no other item beats. A real iterator is finite, so
/// it has such an item unless it is empty.
fn best_by_key(
    machine: &mut Machine<'_>,
    call: &Call<'_>,
    is_beaten: fn(&Value, &Value) -> Outcome<Term>,
) -> Outcome<Value> {
    let items = receiver_items(call)?;
    if !machine.branch(&items.has_rows()?)? {
        return Ok(Value::none());
    }

    let row = pick_row(machine, items)?;
    let rank = machine.run_pure(|machine| call.call_closure(machine, &row.item))?;
    let better_items = map_items(machine, call, items)?.filter(|rival| is_beaten(&rank, &rival.item))?;
    machine.assume(&better_items.has_rows()?.not())?;
    Ok(Value::some_if(Term::boolean(true), row.item))
}

/// Models collecting into a set or map. Each item must keep its key, which guarantees that no item overwrites another.
/// The keys must not be numbers, because the result could also be a `Vec`, whose `get` would treat a number as an
/// index.
fn collect(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let Some(row) = call.table_arg(0, Iterator)?.generic_row()? else {
        return Ok(Value::Handle("EmptyCollection", [].into()));
    };
    let has_number_keys = row.key.to_term(machine.program.protocol.number_sort()).is_ok();

    match &row.item {
        Value::Term(node) if node.sort() == Sort::Node && row.item == row.key => {
            Ok(Value::Table(Set, Table::from_row(Row { item: Value::unit(), ..row })))
        }
        Value::Struct(name, pair)
            if let [(_, key), (_, item)] = &**pair
                && name.is_empty()
                && *key == row.key
                && !has_number_keys =>
        {
            Ok(Value::Table(Map, Table::from_row(Row { item: item.clone(), ..row })))
        }
        _ => unsupported("this use of `collect`"),
    }
}
