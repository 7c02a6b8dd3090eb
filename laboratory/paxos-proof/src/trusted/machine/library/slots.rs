//! `Slots` and `SharedSlots`: sorted maps from slots to values. z3 must prove what their documentation asks of the
//! caller.

use super::collections::{get, insert, iter};
use super::iterators::{first, last, loop_items, mapped};
use super::numbers::highest;
use super::{Call, Machine, Rule, iterator, parts};
use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::Collection::{SharedSlots, Slots};
use crate::trusted::value::{Step, Table, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("Slots::new()", |_, _| Ok(Value::Table(Slots, Table::EMPTY))),
    ("Slots.get(_)", get),
    ("Slots.insert(_, _)", insert),
    ("Slots.push(_, _)", push),
    ("Slots.iter()", iter),
    ("Slots.into_iter()", iter),
    ("Slots.from(_)", from),
    ("Slots.first()", |machine, call| first(machine, &call.map()?.pairs()?)),
    ("Slots.last()", |machine, call| last(machine, &call.map()?.pairs()?)),
    ("Slots.first_mut()", |machine, call| lent(machine, call, first, call.map()?)),
    ("Slots.last_mut()", |machine, call| lent(machine, call, last, call.map()?)),
    ("Slots.at_or_before(_)", at_or_before),
    ("Slots.at_or_before_mut(_)", at_or_before_mut),
    ("Slots.range_mut(_)", range_mut),
    ("Slots.pop_first()", pop_first),
    ("Slots.forget_below(_)", forget_below),
    ("SharedSlots::new()", |_, _| Ok(Value::Table(SharedSlots, Table::EMPTY))),
    ("SharedSlots.get(_)", get),
    ("SharedSlots.insert(_, _)", insert_shared),
    ("SharedSlots.insert_all(_, _)", |machine, call| insert_list(machine, call, None)),
    ("SharedSlots.insert_part(_, _, _)", |machine, call| insert_list(machine, call, Some(&call.arguments[1]))),
    ("SharedSlots.iter()", iter),
    ("SharedSlots.from(_)", from),
    ("SharedSlots.first()", |machine, call| first(machine, &call.map()?.keys()?)),
    ("SharedSlots.end()", end),
    ("SharedSlots.forget(_)", forget),
    ("SharedSlots.forget_below(_)", forget_below),
    ("SharedSlots.move_below(_, _, _)", move_below),
    // The closure of `move_below` gets these. It can only pair the values with their slots, and map them.
    ("List.iter()", |_, call| Ok(Value::Handle("ItemsOfList", parts(&call.arguments[0], "List")?.into()))),
    ("ItemsOfList.map(_)", |machine, call| Ok(items_of_list(mapped(machine, call, &items(&call.arguments[0])?)?))),
    ("FirstOfList.and_later()", |_, _| Ok(Value::Handle("SlotsOfList", [].into()))),
    ("SlotsOfList.zip(_)", |_, call| Ok(items_of_list(items(&call.arguments[1])?.pairs()?))),
];

fn from(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(iterator(call.map()?.starting_at(&call.data(machine, 1)?)?.pairs()?))
}

fn push(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let has_later = call.map()?.starting_at(&call.data(machine, 1)?)?.has_rows()?;
    machine.require(call.line, has_later.not())?;
    insert(machine, call)
}

/// The slot that `select` finds in `part`, and a reference to its value.
fn lent(
    machine: &mut Machine<'_>,
    call: &Call<'_>,
    select: fn(&mut Machine<'_>, &Table) -> Outcome<Value>,
    part: &Table,
) -> Outcome<Value> {
    let Some((is_some, slot)) = select(machine, &part.keys()?)?.content()? else { return Ok(Value::none()) };
    let value = machine.lend(call.place()?.then(Step::Key(slot.clone().into())))?;
    Ok(Value::some_if(is_some, Value::tuple(vec![slot, value])))
}

fn at_or_before(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let slot = call.data(machine, 1)?;
    last(machine, &call.map()?.filter(|row| Ok(slot.less(&row.key)?.not()))?.pairs()?)
}

fn at_or_before_mut(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let slot = call.data(machine, 1)?;
    lent(machine, call, last, &call.map()?.filter(|row| Ok(slot.less(&row.key)?.not()))?)
}

/// Only a loop can use the result.
fn range_mut(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(Value::Handle("RangeMut", [machine.lend(call.place()?.clone())?, call.data(machine, 1)?].into()))
}

fn pop_first(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let first = first(machine, &call.map()?.pairs()?)?;
    if let Some((_, pair)) = first.content()? {
        call.store(machine, call.map()?.remove(&pair.field("0")?)?)?;
    }
    Ok(first)
}

fn forget_below(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let rest = call.map()?.starting_at(&call.data(machine, 1)?)?;
    call.store(machine, rest)
}

fn forget(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let range = call.data(machine, 1)?;
    let is_outside = |slot: &Value| Ok(slot.less(&range.field("start")?)?.or(&slot.less(&range.field("end")?)?.not()));
    call.store(machine, call.map()?.filter(|row| is_outside(&row.key))?)
}

/// `iter` and `end` would not show a value in `Slot::END`.
fn insert_shared(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let is_end = call.term(machine, 1, Sort::Slot)?.equals(&highest());
    machine.require(call.line, is_end.not())?;
    insert(machine, call)
}

fn end(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let zero = Term::literal(Sort::Slot, 0);
    let Some((is_some, slot)) = last(machine, &call.map()?.keys()?)?.content()? else { return Ok(zero.into()) };
    Ok(is_some.if_else(&slot.term(Sort::Slot)?.plus(&Term::literal(Sort::Slot, 1)), &zero).into())
}

/// The list is the result of `Proposals::votes`. It knows its slots, so the code must put it there.
fn insert_list(machine: &mut Machine<'_>, call: &Call<'_>, part: Option<&Value>) -> Outcome<Value> {
    let [.., first, list] = call.arguments.as_slice() else { return unknown("this list of votes") };
    let [own_first, votes] = parts(list, "Votes")? else { return unknown("this list of votes") };
    machine.require(call.line, first.equals(own_first)?)?;
    let mut votes = loop_items(votes)?;
    if let Some(range) = part {
        votes = votes.within(range)?;
    }
    call.store(machine, votes.over(call.map()?)?)
}

/// The real function calls its closure once for each list of neighbouring slots. One call can stand for all of
/// them if it changes nothing, and if each of its effects belongs to one value.
fn move_below(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let end = call.data(machine, 1)?;
    let moved = call.map()?.below(&end)?;
    let Value::Reference(target) = &call.arguments[2] else { return unknown("this destination for `move_below`") };
    let target = machine.follow(target.clone())?;
    let Value::Table(SharedSlots, old) = machine.get(&target)? else {
        return unknown("this destination for `move_below`");
    };
    let too_early = moved.filter(|row| old.starting_at(&row.key)?.has_rows())?;
    machine.require(call.line, too_early.has_rows()?.not())?;

    let (writes, effects) = (machine.writes.len(), machine.effects.len());
    let list = vec![Value::Handle("FirstOfList", [].into()), Value::Handle("List", [iterator(moved.clone())].into())];
    if machine.branch(&moved.has_rows()?)? {
        machine.apply(&call.arguments[3], list, call.line)?;
    }
    if writes != machine.writes.len() {
        return unknown("modifying state in the closure passed to `move_below`");
    }
    for index in effects..machine.effects.len() {
        let Ok(values) = items(&machine.effects[index].value) else {
            return unknown("this effect in the closure passed to `move_below`");
        };
        machine.effects[index].value = iterator(values.map(|row| machine.copy(&row.item))?);
    }
    machine.set(&target, Value::Table(SharedSlots, moved.over(&old)?))?;
    call.store(machine, call.map()?.starting_at(&end)?)
}

fn items_of_list(items: Table) -> Value {
    Value::Handle("ItemsOfList", [iterator(items)].into())
}

fn items(handle: &Value) -> Outcome<Table> {
    loop_items(&parts(handle, "ItemsOfList")?[0])
}
