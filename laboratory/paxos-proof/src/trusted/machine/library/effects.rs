//! `Effects`. Any node can receive any message, and any timer can fire at any time. So receivers and timers do not
//! matter.

use super::collections::listed;
use super::{Call, Machine, Rule, iterator};
use crate::trusted::machine::{Effect, EffectKind};
use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::value::{Collection, Value};

pub(super) const RULES: &[(&str, Rule)] = &[
    ("Effects::new()", new),
    ("Effects.send(_, _)", |machine, call| add_last(machine, call, EffectKind::Send)),
    ("Effects.send_after_sync(_, _)", |machine, call| add_last(machine, call, EffectKind::SendAfterSync)),
    ("Effects.persist(_)", |machine, call| add_last(machine, call, EffectKind::Persist)),
    ("Effects.emit(_)", |machine, call| add_last(machine, call, EffectKind::Emit)),
    ("Effects.set_timer(_)", |_, _| Ok(Value::unit())),
    ("Effects.cancel_timer(_)", |_, _| Ok(Value::unit())),
    ("Effects.outputs", |_, _| Ok(Value::Handle("Outputs", [].into()))),
    ("Outputs.extend(_)", |machine, call| extend(machine, call, EffectKind::Emit)),
    ("Effects.records", |_, _| Ok(Value::Handle("Records", [].into()))),
    ("Records.extend(_)", |machine, call| extend(machine, call, EffectKind::Persist)),
];

/// The last argument becomes an effect.
pub(super) fn add_last(machine: &mut Machine<'_>, call: &Call<'_>, kind: EffectKind) -> Outcome<Value> {
    let value = call.data(machine, call.arguments.len() - 1)?;
    add(machine, call, kind, value)
}

/// The interpreter has only one list of effects. So the code may only make a list where no driver has passed it one.
fn new(machine: &mut Machine<'_>, _: &Call<'_>) -> Outcome<Value> {
    if machine.driver.allows_new_effects() {
        return Ok(Value::Handle("Effects", [].into()));
    }
    unknown("`Effects::new()` outside a learner's `replay`")
}

fn add(machine: &mut Machine<'_>, call: &Call<'_>, kind: EffectKind, value: Value) -> Outcome<Value> {
    machine.check_impure()?;
    machine.effects.push(Effect { kind, value, line: call.line.clone() });
    Ok(Value::unit())
}

fn extend(machine: &mut Machine<'_>, call: &Call<'_>, kind: EffectKind) -> Outcome<Value> {
    let values = match &call.arguments[1] {
        Value::Table(Collection::Iterator, items) => vec![iterator(items.map(|row| machine.copy(&row.item))?)],
        // `move_below` turns these into an iterator.
        items @ Value::Handle("ItemsOfList", _) => vec![items.clone()],
        other => listed(machine, other)?.iter().map(|item| machine.copy(item)).collect::<Outcome<_>>()?,
    };
    values.into_iter().try_fold(Value::unit(), |_, value| add(machine, call, kind, value))
}
