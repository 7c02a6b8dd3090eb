//! Applies a step's effects to the modelled cluster. Each one becomes a fact in the *history* of past events. Records
//! also go to the disk, and outputs are checked for delivery order.

use super::{history, my_flag, node_field};
use crate::trusted::machine::{Effect, EffectKind, Machine};
use crate::trusted::protocol::{Action, is_proof_file};
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Collection, Row, Value, find_variant};

pub(super) fn apply_all(machine: &mut Machine<'_>, effects: &[Effect]) -> Outcome<()> {
    // Write the records first, because a message that waits for a sync waits for all the records from its step.
    let (records, other_effects): (Vec<_>, Vec<_>) =
        effects.iter().partition(|effect| effect.kind == EffectKind::Persist);
    for effect in records.into_iter().chain(other_effects) {
        apply(machine, effect).map_err(|stop| stop.at_line(&effect.line))?;
    }
    Ok(())
}

fn apply(machine: &mut Machine<'_>, effect: &Effect) -> Outcome<()> {
    // Treat a single value as an iterator with one row.
    let row = match &effect.value {
        Value::Table(Collection::Iterator, items) => items.generic_row()?,
        value => Some(Row { key: Value::unit(), is_present: Term::boolean(true), item: value.clone() }),
    };
    let Some(row) = row else { return Ok(()) };
    check_allowed(machine, effect, &row.item)?;

    let my_id = machine.get(&node_field("me", "id"))?;
    let mut condition = row.is_present.clone();
    let fact = match effect.kind {
        EffectKind::Persist => {
            if machine.program.protocol.actions.contains(&Action::Restart) {
                let is_iterator = row.item != effect.value;
                if is_iterator {
                    return unsupported("writing records from an iterator");
                }
                write_record(machine, &row.item)?;
            }
            history::fact("Written", &[&row.item])
        }
        EffectKind::Send => history::fact("Sent", &[&my_id, &row.item]),
        EffectKind::SendAfterSync => {
            condition = my_flag(machine, "lost")?.not();
            history::fact("Sent", &[&my_id, &row.item])
        }
        EffectKind::Emit => {
            track_deliveries(machine, &row)?;
            history::fact("Reported", &[&row.item])
        }
        EffectKind::Note if row.item == history::fact("BeginsAgain", &[]) => {
            return machine.set(&node_field("me", "has_delivered"), Term::boolean(false).into());
        }
        EffectKind::Note => row.item.clone(),
    };

    history::add(machine, &row.key.leaves()?, &condition, &fact)
}

/// Rejects an effect that belongs to another role. Each role's proof assumes that the other roles produce only their
/// own messages and records.
fn check_allowed(machine: &Machine<'_>, effect: &Effect, value: &Value) -> Outcome<()> {
    let Value::Enum(owner, variants) = value else {
        return unsupported(format!("`{}` as an effect", value.type_name()));
    };
    let Some(allowed_effects) = machine.program.protocol.allowed_effects.filter(|_| !is_proof_file(effect.line.file))
    else {
        return Ok(());
    };

    for variant in variants.iter() {
        let name = format!("{owner}::{}", variant.name);
        if !allowed_effects.split_whitespace().any(|allowed_name| allowed_name == name) {
            return unsupported(format!("`{name}` as an effect of this role"));
        }
    }
    Ok(())
}

/// Forks into a path on which the record survives the next crash and one on which it is lost.
fn write_record(machine: &mut Machine<'_>, record: &Value) -> Outcome<()> {
    let survives = machine.fork()?;
    if survives {
        machine.assume(&my_flag(machine, "lost")?.not())?;
        // The real node replays the record only after a crash, so it doesn't wait for this call.
        machine.must_terminate = true;
        machine.call_method(&node_field("me", "disk"), "replay", vec![record.clone()])?;
        machine.must_terminate = false;
    }
    machine.set(&node_field("me", "lost"), Term::boolean(!survives).into())
}

/// Updates `has_delivered` and `is_in_order` for these outputs. If every slot is delivered at most once and before all
/// later slots, then the slots are delivered in order and without gaps.
fn track_deliveries(machine: &mut Machine<'_>, outputs: &Row) -> Outcome<()> {
    let Value::Enum(_, variants) = &outputs.item else { return unsupported("this output") };
    let keys = outputs.key.leaves()?;
    let mut is_in_order = my_flag(machine, "is_in_order")?;

    // None of the proofs covers snapshots, and this output would skip slots.
    if let Some(installed) = find_variant(variants, "Installed") {
        is_in_order = is_in_order.and(&outputs.is_present.and(&installed.condition).exists(&keys).not());
    }

    if let Some(chosen) = find_variant(variants, "Chosen")
        && let Some((_, slot)) = chosen.fields.iter().find(|(name, _)| &**name == "slot")
    {
        let any_delivery = |condition: Term| {
            Term::all([outputs.is_present.clone(), chosen.condition.clone(), condition]).exists(&keys)
        };
        // An iterator yields its items in key order, so each output's slot must equal its key.
        if !keys.is_empty() {
            is_in_order = is_in_order.and(&any_delivery(slot.equals(&outputs.key)?.not()).not());
        }

        let slot = slot.to_term(Sort::Slot)?;
        let was_delivered = my_flag(machine, "has_delivered")?;
        let is_delivered_now = any_delivery(slot.equals(&Term::arbitrary_slot()));
        let is_delivered = was_delivered.or(&is_delivered_now);
        let delivers_later_slot = any_delivery(Term::arbitrary_slot().less_than(&slot));

        let is_duplicate = was_delivered.and(&is_delivered_now);
        let is_skipped = delivers_later_slot.and(&is_delivered.not());
        is_in_order = is_in_order.and(&is_duplicate.or(&is_skipped).not());
        machine.set(&node_field("me", "has_delivered"), is_delivered.into())?;
    }

    machine.set(&node_field("me", "is_in_order"), is_in_order.into())
}
