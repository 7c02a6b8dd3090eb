//! The interpreter's models (*rules*) of `Slots` and `SharedSlots`, which are sorted maps from slots to values. z3 must
//! prove that callers meet the preconditions in their documentation.

use super::collections::{get, insert, iter};
use super::iterators::{first, last, loop_items, map_items};
use super::numbers::end_slot;
use super::{Call, Machine, Rule, handle_contents, iterator};
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::Collection::{SharedSlots, Slots};
use crate::trusted::value::{Projection, Table, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("Slots::new()", |_, _| Ok(Value::Table(Slots, Table::EMPTY))),
    ("Slots.get(_)", get),
    ("Slots.insert(_, _)", insert),
    ("Slots.push(_, _)", push),
    ("Slots.iter()", iter),
    ("Slots.into_iter()", iter),
    ("Slots.iter_from(_)", iter_from),
    ("Slots.first()", |machine, call| first(machine, &call.receiver_map()?.entries()?)),
    ("Slots.last()", |machine, call| last(machine, &call.receiver_map()?.entries()?)),
    ("Slots.first_mut()", |machine, call| select_mut(machine, call, first, call.receiver_map()?)),
    ("Slots.last_mut()", |machine, call| select_mut(machine, call, last, call.receiver_map()?)),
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
    ("SharedSlots.iter_from(_)", iter_from),
    ("SharedSlots.first()", |machine, call| first(machine, &call.receiver_map()?.keys()?)),
    ("SharedSlots.end()", end),
    ("SharedSlots.forget(_)", forget),
    ("SharedSlots.forget_below(_)", forget_below),
    ("SharedSlots.move_below(_, _, _)", move_below),
    // These rules are for the arguments of the `move_below` closure, which can only zip the values with their slots and
    // map them.
    ("List.iter()", |_, call| Ok(Value::Handle("ItemsOfList", handle_contents(&call.arguments[0], "List")?.into()))),
    ("ItemsOfList.map(_)", |machine, call| {
        Ok(wrap_items(map_items(machine, call, &unwrap_items(&call.arguments[0])?)?))
    }),
    ("FirstOfList.and_later()", |_, _| Ok(Value::Handle("SlotsOfList", [].into()))),
    ("SlotsOfList.zip(_)", |_, call| Ok(wrap_items(unwrap_items(&call.arguments[1])?.entries()?))),
];

fn iter_from(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    Ok(iterator(call.receiver_map()?.starting_at(&call.data_arg(machine, 1)?)?.entries()?))
}

fn push(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let has_later_slot = call.receiver_map()?.starting_at(&call.data_arg(machine, 1)?)?.has_rows()?;
    machine.require(call.line, has_later_slot.not())?;
    insert(machine, call)
}

/// Returns the slot that `select` picks from `candidates`, along with a mutable reference to its value.
fn select_mut(
    machine: &mut Machine<'_>,
    call: &Call<'_>,
    select: fn(&mut Machine<'_>, &Table) -> Outcome<Value>,
    candidates: &Table,
) -> Outcome<Value> {
    let Some((is_some, slot)) = select(machine, &candidates.keys()?)?.option_content()? else {
        return Ok(Value::none());
    };
    let value = machine.mutable_reference(call.receiver_place()?.join(Projection::Key(slot.clone().into())))?;
    Ok(Value::some_if(is_some, Value::tuple(vec![slot, value])))
}

fn at_or_before(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let slot = call.data_arg(machine, 1)?;
    let candidates = call.receiver_map()?.filter(|row| Ok(slot.less_than(&row.key)?.not()))?;
    last(machine, &candidates.entries()?)
}

fn at_or_before_mut(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let slot = call.data_arg(machine, 1)?;
    let candidates = call.receiver_map()?.filter(|row| Ok(slot.less_than(&row.key)?.not()))?;
    select_mut(machine, call, last, &candidates)
}

/// Models `range_mut` with a placeholder that only a loop can use.
fn range_mut(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let map_reference = machine.mutable_reference(call.receiver_place()?.clone())?;
    let range = call.data_arg(machine, 1)?;
    Ok(Value::Handle("RangeMut", [map_reference, range].into()))
}

fn pop_first(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let first_entry = first(machine, &call.receiver_map()?.entries()?)?;
    if let Some((_, entry)) = first_entry.option_content()? {
        let slot = entry.field("0")?;
        call.store(machine, call.receiver_map()?.remove(&slot)?)?;
    }
    Ok(first_entry)
}

fn forget_below(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let rest = call.receiver_map()?.starting_at(&call.data_arg(machine, 1)?)?;
    call.store(machine, rest)
}

fn forget(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let range = call.data_arg(machine, 1)?;
    let is_outside =
        |slot: &Value| Ok(slot.less_than(&range.field("start")?)?.or(&slot.less_than(&range.field("end")?)?.not()));
    call.store(machine, call.receiver_map()?.filter(|row| is_outside(&row.key))?)
}

/// Models `SharedSlots::insert`. The slot must not be `Slot::END`, because `iter` and `end` would miss a value there.
fn insert_shared(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let is_end = call.term_arg(machine, 1, Sort::Slot)?.equals(&end_slot());
    machine.require(call.line, is_end.not())?;
    insert(machine, call)
}

fn end(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let zero = Term::literal(Sort::Slot, 0);
    let Some((is_some, slot)) = last(machine, &call.receiver_map()?.keys()?)?.option_content()? else {
        return Ok(zero.into());
    };
    let next_slot = slot.to_term(Sort::Slot)?.plus(&Term::literal(Sort::Slot, 1));
    Ok(is_some.if_else(&next_slot, &zero).into())
}

/// Inserts a list of votes, or only those in `range`. The list comes from `Proposals::votes` and knows its slots, so
/// the code must insert it at those slots.
fn insert_list(machine: &mut Machine<'_>, call: &Call<'_>, range: Option<&Value>) -> Outcome<Value> {
    let [.., first_slot, list] = call.arguments.as_slice() else { return unsupported("this list of votes") };
    let [list_first_slot, votes] = handle_contents(list, "Votes")? else { return unsupported("this list of votes") };
    machine.require(call.line, first_slot.equals(list_first_slot)?)?;

    let mut votes = loop_items(votes)?;
    if let Some(range) = range {
        votes = votes.within(range)?;
    }
    call.store(machine, votes.overlay(call.receiver_map()?)?)
}

/// Models `SharedSlots::move_below`, which really calls its closure once for each list of consecutive slots. A single
/// call can stand for all of them, provided that it modifies nothing and each of its effects belongs to one value.
fn move_below(machine: &mut Machine<'_>, call: &Call<'_>) -> Outcome<Value> {
    let end = call.data_arg(machine, 1)?;
    let moved_rows = call.receiver_map()?.below(&end)?;
    let Value::Reference(target) = &call.arguments[2] else { return unsupported("this destination for `move_below`") };
    let target = machine.follow_references(target.clone())?;
    let Value::Table(SharedSlots, target_table) = machine.get(&target)? else {
        return unsupported("this destination for `move_below`");
    };

    // All of the target's slots must be lower than the moved ones.
    let out_of_order = moved_rows.filter(|row| target_table.starting_at(&row.key)?.has_rows())?;
    machine.require(call.line, out_of_order.has_rows()?.not())?;

    run_move_closure(machine, call, &moved_rows)?;

    machine.set(&target, Value::Table(SharedSlots, moved_rows.overlay(&target_table)?))?;
    call.store(machine, call.receiver_map()?.starting_at(&end)?)
}

/// Calls the closure of `move_below` once for all the moved rows, and turns its effects into iterators.
fn run_move_closure(machine: &mut Machine<'_>, call: &Call<'_>, moved_rows: &Table) -> Outcome<()> {
    let write_count = machine.writes.len();
    let effect_count = machine.effects.len();

    if machine.branch(&moved_rows.has_rows()?)? {
        let first_slot = Value::Handle("FirstOfList", [].into());
        let list = Value::Handle("List", [iterator(moved_rows.clone())].into());
        machine.call_value(&call.arguments[3], vec![first_slot, list], call.line)?;
    }
    if machine.writes.len() != write_count {
        return unsupported("modifying state in the closure passed to `move_below`");
    }

    for index in effect_count..machine.effects.len() {
        let Ok(values) = unwrap_items(&machine.effects[index].value) else {
            return unsupported("this effect in the closure passed to `move_below`");
        };
        machine.effects[index].value = iterator(values.map(|row| machine.copy_data(&row.item))?);
    }
    Ok(())
}

fn wrap_items(items: Table) -> Value {
    Value::Handle("ItemsOfList", [iterator(items)].into())
}

fn unwrap_items(handle: &Value) -> Outcome<Table> {
    loop_items(&handle_contents(handle, "ItemsOfList")?[0])
}
