//! Reads, writes and borrows the interpreted code's variables.
//!
//! The code may modify a local variable, except in two cases where the result depends on the variable's type, which the
//! interpreter doesn't know:
//!
//! - A closure may have moved the variable. If the function or closure that declared the variable then assigns to it,
//!   there are two variables with the same name.
//! - The variable may hold a shared reference. Where rustc expects such a reference, it implicitly replaces
//!   `&mut variable` with it. A later assignment to the variable is then invisible through the new reference.

use super::{Machine, WORLD};
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::syntax::{Code, Item};
use crate::trusted::value::{Collection, Place, Scope, Value, Variant, map_fields};

/// The storage for one variable or temporary value.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Cell {
    value: Value,
    /// Whether the variable is declared `mut`. rustc allows no other variable to be modified, so a write to an
    /// immutable cell means that the interpreter has made a copy where the code has a reference.
    is_mutable: bool,
}

impl Cell {
    pub(super) const fn world(value: Value) -> Self {
        Self { value, is_mutable: true }
    }
}

impl Machine<'_> {
    pub(crate) fn get(&self, place: &Place) -> Outcome<Value> {
        self.cells[place.cell].value.project_all(&place.projections)
    }

    /// Stores a value. Only plain data can be stored in a local variable, so no reference or closure outlives the loop
    /// iteration that created it.
    pub(crate) fn set(&mut self, place: &Place, value: Value) -> Outcome<()> {
        self.reject_if_pure()?;
        let value = if place.cell == WORLD.cell { value } else { value.to_owned_data()? };
        self.write(place, value)
    }

    /// Executes an `=` assignment, which must not modify a variable that a closure has captured.
    pub(super) fn assign_to_place(&mut self, place: &Place, value: Value) -> Outcome<()> {
        self.set(place, value)?;
        if self.captured_cells.contains(&place.cell) {
            return unsupported("modifying a local variable that a closure captures");
        }
        Ok(())
    }

    /// Like [`Self::set`], but accepts any value. This is needed to extend a `Vec` and to mark an iterator as consumed.
    pub(super) fn write(&mut self, place: &Place, value: Value) -> Outcome<()> {
        self.reject_if_pure()?;
        if self.borrowed_cells.contains(&place.cell) {
            return unsupported("modifying a local variable after it has been borrowed with `&mut`");
        }

        // A reference can't be redirected to another target, so references can't form a cycle.
        let is_reference = matches!(self.get(place)?, Value::Reference(_));
        let cell = &mut self.cells[place.cell];
        if is_reference || !cell.is_mutable {
            return unsupported("modifying a value through this expression");
        }

        cell.value = cell.value.with_replaced(&place.projections, value)?;
        self.writes.push(place.clone());
        Ok(())
    }

    pub(super) fn is_mutable(&self, place: &Place) -> bool {
        self.cells[place.cell].is_mutable
    }

    /// Creates a mutable reference. A reference to an iterator is rejected, because the code could use it to take items
    /// without the interpreter noticing.
    pub(super) fn mutable_reference(&mut self, place: Place) -> Outcome<Value> {
        if place.cell != WORLD.cell {
            let value = self.dereference(self.get(&place)?)?;
            if !matches!(value, Value::Handle("Effects", _)) && self.copy_data(&value).is_err() {
                return unsupported(format!("a mutable reference to `{}`", value.type_name()));
            }
            self.borrowed_cells.insert(place.cell);
        }
        Ok(Value::Reference(place))
    }

    pub(super) fn capture(&mut self, closure: &Code, scope: &Scope) {
        for (name, cell) in scope {
            if closure.mentioned_names.contains(name) {
                self.captured_cells.insert(*cell);
            }
        }
    }

    pub(super) fn new_cell(&mut self, value: Value, is_mutable: bool) -> Place {
        self.cells.push(Cell { value, is_mutable });
        Place { cell: self.cells.len() - 1, projections: Vec::new() }
    }

    /// Follows any references, and returns the place that they lead to.
    pub(super) fn follow_references(&self, place: Place) -> Outcome<Place> {
        match self.get(&place)? {
            Value::Reference(target) => self.follow_references(target),
            _ => Ok(place),
        }
    }

    /// Follows any references, and returns the value that they lead to.
    pub(crate) fn dereference(&self, value: Value) -> Outcome<Value> {
        match value {
            Value::Reference(target) => self.dereference(self.get(&target)?),
            _ => Ok(value),
        }
    }

    /// Returns a deep copy in which every reference is replaced with its target. Only plain data can be copied.
    pub(crate) fn copy_data(&self, value: &Value) -> Outcome<Value> {
        match value {
            Value::Term(_) => Ok(value.clone()),
            Value::Table(kind, _) if *kind != Collection::Iterator => Ok(value.clone()),
            Value::Reference(target) => self.copy_data(&self.get(target)?),
            Value::Struct(name, fields) => {
                Ok(Value::Struct(name.clone(), map_fields(fields, |field| self.copy_data(field))?))
            }
            Value::Enum(name, variants) => {
                let copy_variant = |variant: &Variant| {
                    let fields = map_fields(&variant.fields, |field| self.copy_data(field))?;
                    Ok(Variant { fields, ..variant.clone() })
                };
                Ok(Value::Enum(name.clone(), variants.iter().map(copy_variant).collect::<Outcome<_>>()?))
            }
            _ => unsupported(format!("treating `{}` as data that can be copied", value.type_name())),
        }
    }
}

/// Returns the place of the innermost variable with this name, if one is in scope.
pub(super) fn find_variable(item: &Item, scope: &Scope) -> Option<Place> {
    let (_, cell) = scope.iter().rev().find(|(name, _)| item.owner.is_none() && *name == item.name)?;
    Some(Place { cell: *cell, projections: Vec::new() })
}
