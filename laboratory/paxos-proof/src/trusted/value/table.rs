//! Sets, maps and iterators of any size. One row with variables in its key describes all rows.

use std::rc::Rc;

use super::Value;
use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::term::Term;

/// A new collection has no row, because the interpreter does not know the types of its keys and items.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Table(Option<Rc<Row>>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) key: Value,
    /// Whether the collection has this key. If not, the item means nothing.
    pub(crate) has: Term,
    pub(crate) item: Value,
}

impl Table {
    pub(crate) const EMPTY: Self = Self(None);

    /// The key of the row must consist of new variables. They now belong to this table.
    pub(crate) fn of(row: Row) -> Self {
        Self(Some(Rc::new(row)))
    }

    pub(crate) fn at(&self, key: &Value) -> Outcome<Option<Row>> {
        let Some(row) = &self.0 else { return Ok(None) };
        let variables = row.key.leaves()?;
        let values = key.leaves()?;
        if !variables.iter().map(Term::sort).eq(values.iter().map(Term::sort)) {
            return unknown(format!("`{}` as a key of this collection", key.type_name()));
        }
        let item = row.item.map_terms(&mut |term| term.substitute(&variables, &values))?;
        Ok(Some(Row { key: key.clone(), has: row.has.substitute(&variables, &values), item }))
    }

    /// The row of a key that consists of new variables.
    pub(crate) fn any_row(&self) -> Outcome<Option<Row>> {
        self.0.as_ref().map_or(Ok(None), |row| self.at(&row.key.variables_like("key")?))
    }

    pub(crate) fn has(&self, key: &Value) -> Outcome<Term> {
        Ok(self.at(key)?.map_or_else(|| Term::truth(false), |row| row.has))
    }

    pub(crate) fn get(&self, key: &Value) -> Outcome<Value> {
        Ok(self.at(key)?.map_or_else(Value::none, |row| Value::some_if(row.has, row.item)))
    }

    pub(crate) fn has_rows(&self) -> Outcome<Term> {
        self.any_row()?.map_or_else(|| Ok(Term::truth(false)), |row| Ok(row.has.exists(&row.key.leaves()?)))
    }

    /// Gives each row the item that `item` computes.
    pub(crate) fn map(&self, item: impl FnOnce(&Row) -> Outcome<Value>) -> Outcome<Self> {
        let Some(row) = self.any_row()? else { return Ok(Self::EMPTY) };
        Ok(Self::of(Row { item: item(&row)?, ..row }))
    }

    /// Keeps the rows for which `keeps` holds.
    pub(crate) fn filter(&self, keeps: impl FnOnce(&Row) -> Outcome<Term>) -> Outcome<Self> {
        let Some(row) = self.any_row()? else { return Ok(Self::EMPTY) };
        Ok(Self::of(Row { has: row.has.and(&keeps(&row)?), ..row }))
    }

    pub(crate) fn insert(&self, key: &Value, item: &Value) -> Outcome<Self> {
        let any_key = key.variables_like("key")?;
        let is_it = any_key.equals(key)?;
        Ok(Self::of(match self.at(&any_key)? {
            Some(old) => Row { key: any_key, has: is_it.or(&old.has), item: Value::if_else(&is_it, item, &old.item)? },
            None => Row { key: any_key, has: is_it, item: item.clone() },
        }))
    }

    pub(crate) fn remove(&self, key: &Value) -> Outcome<Self> {
        self.filter(|row| Ok(row.key.equals(key)?.not()))
    }

    /// The rows of this table, and those of `old` with other keys.
    pub(crate) fn over(&self, old: &Self) -> Outcome<Self> {
        let Some(row) = self.any_row()? else { return Ok(old.clone()) };
        let Some(old) = old.at(&row.key)? else { return Ok(self.clone()) };
        let item = Value::if_else(&row.has, &row.item, &old.item)?;
        Ok(Self::of(Row { key: row.key, has: row.has.or(&old.has), item }))
    }

    /// Each item becomes its key.
    pub(crate) fn keys(&self) -> Outcome<Self> {
        self.map(|row| Ok(row.key.clone()))
    }

    /// Each item becomes the pair of its key and itself.
    pub(crate) fn pairs(&self) -> Outcome<Self> {
        self.map(|row| Ok(Value::tuple(vec![row.key.clone(), row.item.clone()])))
    }

    pub(crate) fn below(&self, end: &Value) -> Outcome<Self> {
        self.filter(|row| row.key.less(end))
    }

    pub(crate) fn starting_at(&self, start: &Value) -> Outcome<Self> {
        self.filter(|row| Ok(row.key.less(start)?.not()))
    }

    pub(crate) fn within(&self, range: &Value) -> Outcome<Self> {
        self.starting_at(&range.field("start")?)?.below(&range.field("end")?)
    }

    pub(super) fn equals(&self, other: &Self) -> Outcome<Term> {
        let Some(left) = self.any_row()? else { return Ok(other.has_rows()?.not()) };
        let Some(right) = other.at(&left.key)? else { return Ok(self.has_rows()?.not()) };
        let is_same = left.has.equals(&right.has).and(&left.has.implies(&left.item.equals(&right.item)?));
        Ok(is_same.for_all(&left.key.leaves()?))
    }

    pub(super) fn if_else(condition: &Term, then: &Self, otherwise: &Self) -> Outcome<Self> {
        let Some(left) = then.any_row()? else { return otherwise.filter(|_| Ok(condition.not())) };
        let Some(right) = otherwise.at(&left.key)? else { return then.filter(|_| Ok(condition.clone())) };
        let item = Value::if_else(condition, &left.item, &right.item)?;
        Ok(Self::of(Row { key: left.key, has: condition.if_else(&left.has, &right.has), item }))
    }

    pub(super) fn map_terms(&self, change: &mut dyn FnMut(&Term) -> Term) -> Outcome<Self> {
        let Some(row) = &self.0 else { return Ok(Self::EMPTY) };
        Ok(Self::of(Row { key: row.key.clone(), has: change(&row.has), item: row.item.map_terms(change)? }))
    }
}
