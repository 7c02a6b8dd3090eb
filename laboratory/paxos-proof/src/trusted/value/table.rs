//! Symbolic sets, maps and iterators of any size.
//!
//! A [`Table`] describes all of its rows with a single generic row whose key consists of variables. To look up a key,
//! it substitutes that key for the variables.

use std::rc::Rc;

use super::Value;
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::term::Term;

/// A symbolic collection. A newly created one has no generic row, because the interpreter doesn't know its key and item
/// types.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Table(Option<Rc<Row>>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) key: Value,
    /// Whether the collection contains this key. If it doesn't, the item is meaningless.
    pub(crate) is_present: Term,
    pub(crate) item: Value,
}

impl Table {
    pub(crate) const EMPTY: Self = Self(None);

    /// Creates a table from its generic row. The key must consist of fresh variables, which the table then binds.
    pub(crate) fn from_row(row: Row) -> Self {
        Self(Some(Rc::new(row)))
    }

    pub(crate) fn row_at(&self, key: &Value) -> Outcome<Option<Row>> {
        let Some(row) = &self.0 else { return Ok(None) };
        let variables = row.key.leaves()?;
        let values = key.leaves()?;
        if !variables.iter().map(Term::sort).eq(values.iter().map(Term::sort)) {
            return unsupported(format!("`{}` as a key of this collection", key.type_name()));
        }

        let item = row.item.map_terms(&mut |term| term.substitute(&variables, &values))?;
        Ok(Some(Row { key: key.clone(), is_present: row.is_present.substitute(&variables, &values), item }))
    }

    /// Returns the generic row, with fresh variables in its key.
    pub(crate) fn generic_row(&self) -> Outcome<Option<Row>> {
        let Some(row) = &self.0 else { return Ok(None) };
        self.row_at(&row.key.with_fresh_variables("key")?)
    }

    pub(crate) fn contains_key(&self, key: &Value) -> Outcome<Term> {
        Ok(self.row_at(key)?.map_or_else(|| Term::boolean(false), |row| row.is_present))
    }

    pub(crate) fn get(&self, key: &Value) -> Outcome<Value> {
        Ok(self.row_at(key)?.map_or_else(Value::none, |row| Value::some_if(row.is_present, row.item)))
    }

    pub(crate) fn has_rows(&self) -> Outcome<Term> {
        let Some(row) = self.generic_row()? else { return Ok(Term::boolean(false)) };
        Ok(row.is_present.exists(&row.key.leaves()?))
    }

    /// Replaces each row's item with the result of `new_item`.
    pub(crate) fn map(&self, new_item: impl FnOnce(&Row) -> Outcome<Value>) -> Outcome<Self> {
        let Some(row) = self.generic_row()? else { return Ok(Self::EMPTY) };
        Ok(Self::from_row(Row { item: new_item(&row)?, ..row }))
    }

    /// Keeps the rows for which `predicate` holds.
    pub(crate) fn filter(&self, predicate: impl FnOnce(&Row) -> Outcome<Term>) -> Outcome<Self> {
        let Some(row) = self.generic_row()? else { return Ok(Self::EMPTY) };
        Ok(Self::from_row(Row { is_present: row.is_present.and(&predicate(&row)?), ..row }))
    }

    pub(crate) fn insert(&self, key: &Value, item: &Value) -> Outcome<Self> {
        let generic_key = key.with_fresh_variables("key")?;
        let is_inserted_key = generic_key.equals(key)?;

        let row = match self.row_at(&generic_key)? {
            Some(old_row) => Row {
                key: generic_key,
                is_present: is_inserted_key.or(&old_row.is_present),
                item: Value::if_else(&is_inserted_key, item, &old_row.item)?,
            },
            None => Row { key: generic_key, is_present: is_inserted_key, item: item.clone() },
        };
        Ok(Self::from_row(row))
    }

    pub(crate) fn remove(&self, key: &Value) -> Outcome<Self> {
        self.filter(|row| Ok(row.key.equals(key)?.not()))
    }

    /// Returns the union of both tables. If both contain a key, this table's item takes precedence over the one in
    /// `base`.
    pub(crate) fn overlay(&self, base: &Self) -> Outcome<Self> {
        let Some(row) = self.generic_row()? else { return Ok(base.clone()) };
        let Some(base_row) = base.row_at(&row.key)? else { return Ok(self.clone()) };

        let item = Value::if_else(&row.is_present, &row.item, &base_row.item)?;
        Ok(Self::from_row(Row { key: row.key, is_present: row.is_present.or(&base_row.is_present), item }))
    }

    /// Replaces each item with its key.
    pub(crate) fn keys(&self) -> Outcome<Self> {
        self.map(|row| Ok(row.key.clone()))
    }

    /// Replaces each item with a `(key, item)` pair.
    pub(crate) fn entries(&self) -> Outcome<Self> {
        self.map(|row| Ok(Value::tuple(vec![row.key.clone(), row.item.clone()])))
    }

    pub(crate) fn below(&self, end: &Value) -> Outcome<Self> {
        self.filter(|row| row.key.less_than(end))
    }

    pub(crate) fn starting_at(&self, start: &Value) -> Outcome<Self> {
        self.filter(|row| Ok(row.key.less_than(start)?.not()))
    }

    pub(crate) fn within(&self, range: &Value) -> Outcome<Self> {
        self.starting_at(&range.field("start")?)?.below(&range.field("end")?)
    }

    pub(super) fn equals(&self, other: &Self) -> Outcome<Term> {
        let Some(left) = self.generic_row()? else { return Ok(other.has_rows()?.not()) };
        let Some(right) = other.row_at(&left.key)? else { return Ok(self.has_rows()?.not()) };

        let keys_match = left.is_present.equals(&right.is_present);
        let items_match = left.is_present.implies(&left.item.equals(&right.item)?);
        Ok(keys_match.and(&items_match).for_all(&left.key.leaves()?))
    }

    pub(super) fn if_else(condition: &Term, then: &Self, otherwise: &Self) -> Outcome<Self> {
        let Some(left) = then.generic_row()? else { return otherwise.filter(|_| Ok(condition.not())) };
        let Some(right) = otherwise.row_at(&left.key)? else { return then.filter(|_| Ok(condition.clone())) };

        let item = Value::if_else(condition, &left.item, &right.item)?;
        let is_present = condition.if_else(&left.is_present, &right.is_present);
        Ok(Self::from_row(Row { key: left.key, is_present, item }))
    }

    pub(super) fn map_terms(&self, transform: &mut dyn FnMut(&Term) -> Term) -> Outcome<Self> {
        let Some(row) = &self.0 else { return Ok(Self::EMPTY) };
        Ok(Self::from_row(Row {
            key: row.key.clone(),
            is_present: transform(&row.is_present),
            item: row.item.map_terms(transform)?,
        }))
    }
}
