//! What the functions outside the proved files do. A test compares this table with the compiled code.
//!
//! Each rule has the signature of its function as its key: `Type.method(_)`, `Type::function(_)`, `Type.field` or
//! `Type::CONSTANT`, with one `_` for each argument.

mod collections;
mod effects;
mod iterators;
mod logic;
mod numbers;
mod options;
mod paxos;
mod slots;

use std::collections::BTreeMap;

pub(super) use self::iterators::{loop_items, pick};
pub(crate) use self::paxos::{is_in, quorums};
use super::Machine;
use crate::trusted::stop::{Line, Outcome, unknown};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Collection, Place, Table, Value};

pub(crate) type Library = BTreeMap<&'static str, Rule>;

pub(crate) type Rule = fn(&mut Machine<'_>, &Call<'_>) -> Outcome<Value>;

pub(crate) fn library() -> Library {
    let of_rust = [options::RULES, numbers::RULES, collections::RULES, iterators::RULES];
    let of_workspace = [paxos::RULES, slots::RULES, effects::RULES, logic::RULES];
    [of_rust.concat(), of_workspace.concat()].concat().into_iter().collect()
}

pub(super) fn signature(name: &str, arguments: usize) -> String {
    format!("{name}({})", vec!["_"; arguments].join(", "))
}

pub(crate) struct Call<'a> {
    pub(super) receiver: Option<Place>,
    /// For a method or a field, the first one is the value of the receiver.
    pub(crate) arguments: Vec<Value>,
    pub(super) line: &'a Line,
}

impl Call<'_> {
    fn data(&self, machine: &Machine<'_>, index: usize) -> Outcome<Value> {
        machine.copy(&self.arguments[index])
    }

    fn term(&self, machine: &Machine<'_>, index: usize, sort: Sort) -> Outcome<Term> {
        self.data(machine, index)?.term(sort)
    }

    fn table(&self, index: usize, wanted: Collection) -> Outcome<&Table> {
        match &self.arguments[index] {
            Value::Table(kind, table) if *kind == wanted => Ok(table),
            // `collect` cannot know what an iterator without a row becomes. So this has no methods.
            Value::Handle("EmptyCollection", _) => Ok(&Table::EMPTY),
            other => unknown(format!("`{}` as this argument", other.type_name())),
        }
    }

    /// The content of the receiver, which is one of the maps.
    fn map(&self) -> Outcome<&Table> {
        match &self.arguments[0] {
            Value::Table(kind, table) if kind.is_map() => Ok(table),
            other => unknown(format!("`{}` as a map", other.type_name())),
        }
    }

    /// Gives the receiver this content.
    fn store(&self, machine: &mut Machine<'_>, table: Table) -> Outcome<Value> {
        machine.check_impure()?;
        let Value::Table(kind, _) = self.arguments[0] else { return unknown("this map") };
        let mut value = Value::Table(kind, table);
        // A table that is built from an earlier one repeats it several times. A name for each large term ends this
        // growth.
        if machine.program.names_large_terms {
            value = value.map_terms(&mut |term| {
                if term.all_parts().len() < LARGE {
                    return term.clone();
                }
                let variables = term.free_variables();
                let name = Term::symbol(&machine.path.new_name(), term.sort(), &variables);
                machine.path.assume(&name.equals(term).for_all(&variables));
                name
            })?;
        }
        machine.set(self.place()?, value).map(|()| Value::unit())
    }

    fn place(&self) -> Outcome<&Place> {
        self.receiver.as_ref().map_or_else(|| unknown("a method without a receiver"), Ok)
    }

    /// Calls the last argument.
    fn apply(&self, machine: &mut Machine<'_>, argument: &Value) -> Outcome<Value> {
        machine.apply(&self.arguments[self.arguments.len() - 1], vec![argument.clone()], self.line)
    }
}

/// The parts of a handle.
fn parts<'a>(value: &'a Value, wanted: &str) -> Outcome<&'a [Value]> {
    match value {
        Value::Handle(name, parts) if *name == wanted => Ok(parts),
        other => unknown(format!("`{}` where `{wanted}` is expected", other.type_name())),
    }
}

const fn iterator(items: Table) -> Value {
    Value::Table(Collection::Iterator, items)
}

const LARGE: usize = 12;
