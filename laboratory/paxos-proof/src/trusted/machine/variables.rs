//! Variables, and references to them.
//!
//! A local variable may change, except in two cases in which only its type would tell what happens:
//!
//! - A closure can have moved the variable. If its owner then assigns to it, there are two variables with one name. The
//!   owner can be another closure.
//! - The variable can hold a shared reference. rustc silently replaces `&mut variable` by this reference where it
//!   expects one. Then a later change of the variable does not show through the new reference.

use super::{Machine, WORLD};
use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::syntax::{Code, Item};
use crate::trusted::value::{Collection, Place, Scope, Value, Variant, map_fields};

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Cell {
    value: Value,
    /// rustc lets the code change only a variable with `mut`. So a change of another cell would show that the
    /// interpreter has made a copy where the code has a reference.
    is_mutable: bool,
}

impl Cell {
    pub(super) const fn world(value: Value) -> Self {
        Self { value, is_mutable: true }
    }
}

impl Machine<'_> {
    pub(crate) fn get(&self, place: &Place) -> Outcome<Value> {
        self.cells[place.cell].value.at(&place.steps)
    }

    /// A local variable can only get data. So no reference and no closure outlives the round of a loop that has made
    /// it.
    pub(crate) fn set(&mut self, place: &Place, value: Value) -> Outcome<()> {
        self.check_impure()?;
        self.change(place, if place.cell == WORLD.cell { value } else { value.owned()? })
    }

    /// Runs `=`.
    pub(super) fn overwrite(&mut self, place: &Place, value: Value) -> Outcome<()> {
        self.set(place, value)?;
        if self.captured.contains(&place.cell) {
            return unknown("modifying a local variable that a closure captures");
        }
        Ok(())
    }

    /// Like `set`, but also for a `Vec` that grows, and for an iterator that is used up.
    pub(super) fn change(&mut self, place: &Place, value: Value) -> Outcome<()> {
        self.check_impure()?;
        if self.lent.contains(&place.cell) {
            return unknown("modifying a local variable after it has been borrowed with `&mut`");
        }
        // A reference keeps its target. So references cannot form a circle.
        let is_reference = matches!(self.get(place)?, Value::Reference(_));
        let cell = &mut self.cells[place.cell];
        if is_reference || !cell.is_mutable {
            return unknown("modifying a value through this expression");
        }
        cell.value = cell.value.replaced(&place.steps, value)?;
        self.writes.push(place.clone());
        Ok(())
    }

    pub(super) fn is_mutable(&self, place: &Place) -> bool {
        self.cells[place.cell].is_mutable
    }

    /// A new mutable reference. Through one to an iterator, the code could take items without the interpreter's notice.
    pub(super) fn lend(&mut self, place: Place) -> Outcome<Value> {
        if place.cell != WORLD.cell {
            let value = self.read(self.get(&place)?)?;
            if !matches!(value, Value::Handle("Effects", _)) && self.copy(&value).is_err() {
                return unknown(format!("a mutable reference to `{}`", value.type_name()));
            }
            self.lent.insert(place.cell);
        }
        Ok(Value::Reference(place))
    }

    pub(super) fn capture(&mut self, closure: &Code, scope: &Scope) {
        self.captured.extend(scope.iter().filter(|(name, _)| closure.mentions.contains(name)).map(|(_, cell)| *cell));
    }

    pub(super) fn new_cell(&mut self, value: Value, is_mutable: bool) -> Place {
        self.cells.push(Cell { value, is_mutable });
        Place { cell: self.cells.len() - 1, steps: Vec::new() }
    }

    /// The place behind all references.
    pub(super) fn follow(&self, place: Place) -> Outcome<Place> {
        match self.get(&place)? {
            Value::Reference(target) => self.follow(target),
            _ => Ok(place),
        }
    }

    /// The value behind all references.
    pub(crate) fn read(&self, value: Value) -> Outcome<Value> {
        match value {
            Value::Reference(target) => self.read(self.get(&target)?),
            _ => Ok(value),
        }
    }

    /// A copy without references at any depth. Only data can be copied.
    pub(crate) fn copy(&self, value: &Value) -> Outcome<Value> {
        match value {
            Value::Term(_) => Ok(value.clone()),
            Value::Table(kind, _) if *kind != Collection::Iterator => Ok(value.clone()),
            Value::Reference(target) => self.copy(&self.get(target)?),
            Value::Struct(name, fields) => Ok(Value::Struct(name.clone(), map_fields(fields, |it| self.copy(it))?)),
            Value::Enum(name, variants) => {
                let copy =
                    |old: &Variant| Ok(Variant { fields: map_fields(&old.fields, |it| self.copy(it))?, ..old.clone() });
                Ok(Value::Enum(name.clone(), variants.iter().map(copy).collect::<Outcome<_>>()?))
            }
            _ => unknown(format!("treating `{}` as data that can be copied", value.type_name())),
        }
    }
}

/// The place of the variable with this name.
pub(super) fn variable(item: &Item, scope: &Scope) -> Option<Place> {
    let (_, cell) = scope.iter().rev().find(|(name, _)| item.owner.is_none() && *name == item.name)?;
    Some(Place { cell: *cell, steps: Vec::new() })
}
