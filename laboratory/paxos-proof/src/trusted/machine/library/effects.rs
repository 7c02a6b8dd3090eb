//! The interpreter's models (*rules*) of the methods and fields of `Effects`.
//!
//! In the model, any node can receive any message and any timer can fire at any time, so these rules ignore recipients
//! and timers.

use super::collections::list_items;
use super::{Call, Machine, Rule, iterator};
use crate::trusted::machine::{Effect, EffectKind};
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::value::{Collection, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("Effects::new()", new_effects),
    ("Effects.send(_, _)", |machine, call| add_last_argument(machine, call, EffectKind::Send)),
    ("Effects.send_after_sync(_, _)", |machine, call| add_last_argument(machine, call, EffectKind::SendAfterSync)),
    ("Effects.persist(_)", |machine, call| add_last_argument(machine, call, EffectKind::Persist)),
    ("Effects.emit(_)", |machine, call| add_last_argument(machine, call, EffectKind::Emit)),
    ("Effects.set_timer(_)", |_, _| Ok(Value::unit())),
    ("Effects.cancel_timer(_)", |_, _| Ok(Value::unit())),
    ("Effects.outputs", |_, _| Ok(Value::Handle("Outputs", [].into()))),
    ("Outputs.extend(_)", |machine, call| extend(machine, call, EffectKind::Emit)),
    ("Effects.records", |_, _| Ok(Value::Handle("Records", [].into()))),
    ("Records.extend(_)", |machine, call| extend(machine, call, EffectKind::Persist)),
];

pub(super) fn add_last_argument(machine: &mut Machine<'_>, call: &Call<'_>, kind: EffectKind) -> Outcome<Value> {
    let value = call.data_arg(machine, call.arguments.len() - 1)?;
    add_effect(machine, call, kind, value)
}

/// Models `Effects::new`. The interpreter has only one list of effects, so the code may create one only where the
/// driver hasn't passed one in.
fn new_effects(machine: &mut Machine<'_>, _: &Call<'_>) -> Outcome<Value> {
    if machine.environment.allows_new_effects() {
        return Ok(Value::Handle("Effects", [].into()));
    }
    unsupported("`Effects::new()` outside a learner's `replay`")
}

fn add_effect(machine: &mut Machine<'_>, call: &Call<'_>, kind: EffectKind, value: Value) -> Outcome<Value> {
    machine.reject_if_pure()?;
    machine.effects.push(Effect { kind, value, line: call.line.clone() });
    Ok(Value::unit())
}

fn extend(machine: &mut Machine<'_>, call: &Call<'_>, kind: EffectKind) -> Outcome<Value> {
    let values = match &call.arguments[1] {
        Value::Table(Collection::Iterator, items) => vec![iterator(items.map(|row| machine.copy_data(&row.item))?)],
        // `move_below` converts this handle to an iterator later.
        items @ Value::Handle("ItemsOfList", _) => vec![items.clone()],
        other => list_items(machine, other)?.iter().map(|item| machine.copy_data(item)).collect::<Outcome<_>>()?,
    };

    for value in values {
        add_effect(machine, call, kind, value)?;
    }
    Ok(Value::unit())
}
