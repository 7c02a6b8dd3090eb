//! What the effects of a step do to the disk, the history and the application.

use super::{flag, history, part};
use crate::trusted::machine::{Effect, EffectKind, Machine};
use crate::trusted::protocol::{Action, is_of_proof};
use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Collection, Row, Value, find};

pub(super) fn carry_out(machine: &mut Machine<'_>, effects: &[Effect]) -> Outcome<()> {
    // A message that waits for the disk waits for all records of its step.
    let (records, others): (Vec<_>, Vec<_>) = effects.iter().partition(|effect| effect.kind == EffectKind::Persist);
    for effect in records.into_iter().chain(others) {
        apply(machine, effect).map_err(|stop| stop.at(&effect.line))?;
    }
    Ok(())
}

fn apply(machine: &mut Machine<'_>, effect: &Effect) -> Outcome<()> {
    let row = match &effect.value {
        Value::Table(Collection::Iterator, items) => items.any_row()?,
        one => Some(Row { key: Value::unit(), has: Term::truth(true), item: one.clone() }),
    };
    let Some(row) = row else { return Ok(()) };
    check_kind(machine, effect, &row.item)?;
    let me = machine.get(&part("me", "id"))?;
    let mut happens = row.has.clone();
    let fact = match effect.kind {
        EffectKind::Persist => {
            let has_disk = machine.program.protocol.actions.contains(&Action::Restart);
            if has_disk && row.item != effect.value {
                return unknown("writing records from an iterator");
            }
            if has_disk {
                write(machine, &row.item)?;
            }
            history::fact("Written", &[&row.item])
        }
        EffectKind::Send => history::fact("Sent", &[&me, &row.item]),
        EffectKind::SendAfterSync => {
            happens = flag(machine, "lost")?.not();
            history::fact("Sent", &[&me, &row.item])
        }
        EffectKind::Emit => {
            deliver(machine, &row)?;
            history::fact("Reported", &[&row.item])
        }
        EffectKind::Note if row.item == history::fact("BeginsAgain", &[]) => {
            return machine.set(&part("me", "has_delivered"), Term::truth(false).into());
        }
        EffectKind::Note => row.item.clone(),
    };
    history::add(machine, &row.key.leaves()?, &happens, &fact)
}

/// The proof of one role assumes that the others keep to their own messages and records.
fn check_kind(machine: &Machine<'_>, effect: &Effect, value: &Value) -> Outcome<()> {
    let Value::Enum(owner, variants) = value else { return unknown(format!("`{}` as an effect", value.type_name())) };
    let Some(allowed) = machine.program.protocol.effects.filter(|_| !is_of_proof(effect.line.file)) else {
        return Ok(());
    };
    for variant in variants.iter() {
        let name = format!("{owner}::{}", variant.name);
        if !allowed.split_whitespace().any(|it| it == name) {
            return unknown(format!("`{name}` as an effect of this role"));
        }
    }
    Ok(())
}

fn write(machine: &mut Machine<'_>, record: &Value) -> Outcome<()> {
    let survives = machine.either()?;
    if survives {
        machine.assume(&flag(machine, "lost")?.not())?;
        // The real node replays the record only after a crash.
        machine.must_return = true;
        machine.call_method(&part("me", "disk"), "replay", vec![record.clone()])?;
        machine.must_return = false;
    }
    machine.set(&part("me", "lost"), Term::truth(!survives).into())
}

/// If each slot is delivered at most once, and before all later ones, then the slots come in order and without gaps.
fn deliver(machine: &mut Machine<'_>, outputs: &Row) -> Outcome<()> {
    let Value::Enum(_, variants) = &outputs.item else { return unknown("this output") };
    let keys = outputs.key.leaves()?;
    let mut is_in_order = flag(machine, "is_in_order")?;
    // No proof has snapshots, and this output would skip slots.
    if let Some(installed) = find(variants, "Installed") {
        is_in_order = is_in_order.and(&outputs.has.and(&installed.when).exists(&keys).not());
    }
    if let Some(chosen) = find(variants, "Chosen")
        && let Some((_, slot)) = chosen.fields.iter().find(|(name, _)| &**name == "slot")
    {
        let some_slot = |test: Term| Term::all([outputs.has.clone(), chosen.when.clone(), test]).exists(&keys);
        // An iterator gives its items in the order of their keys.
        if !keys.is_empty() {
            is_in_order = is_in_order.and(&some_slot(slot.equals(&outputs.key)?.not()).not());
        }
        let slot = slot.term(Sort::Slot)?;
        let before = flag(machine, "has_delivered")?;
        let now = some_slot(slot.equals(&Term::the_slot()));
        let is_repeated = before.and(&now);
        let is_skipped = some_slot(Term::the_slot().less(&slot)).and(&before.or(&now).not());
        is_in_order = is_in_order.and(&is_repeated.or(&is_skipped).not());
        machine.set(&part("me", "has_delivered"), before.or(&now).into())?;
    }
    machine.set(&part("me", "is_in_order"), is_in_order.into())
}
