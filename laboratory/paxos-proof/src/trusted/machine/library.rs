//! What the functions outside the proved files do. A test compares this table with the compiled code.
//!
//! Each rule has the signature of its function as its key: `Type.method(_)`, `Type::function(_)`, `Type.field` or
//! `Type::CONSTANT`, with one `_` for each argument.

mod collections;
mod logic;
mod options;
mod paxos;

use std::collections::BTreeMap;

pub(super) use self::collections::{loop_items, pick};
pub(crate) use self::paxos::{is_in, quorums};
use super::Machine;
use crate::trusted::stop::{Line, Outcome, unknown};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Collection, Place, Table, Value};

pub(crate) type Library = BTreeMap<&'static str, Rule>;

pub(crate) type Rule = fn(&mut Machine<'_>, &Call<'_>) -> Outcome<Value>;

pub(crate) fn library() -> Library {
    [options::RULES, collections::RULES, paxos::RULES, logic::RULES].concat().into_iter().collect()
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

    fn place(&self) -> Outcome<&Place> {
        self.receiver.as_ref().map_or_else(|| unknown("a method without a receiver"), Ok)
    }

    /// Calls the last argument.
    fn apply(&self, machine: &mut Machine<'_>, argument: &Value) -> Outcome<Value> {
        machine.apply(&self.arguments[self.arguments.len() - 1], vec![argument.clone()], self.line)
    }
}
