//! The library: a table of rules that model the functions defined outside the proved files. A test compares these rules
//! with the compiled code.
//!
//! Each rule is keyed by its function's signature, such as `Type.method(_)`, `Type::function(_)`, `Type.field` or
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

pub(super) use self::iterators::{loop_items, pick_row};
pub(crate) use self::paxos::{is_in_quorum, quorums};
use super::Machine;
use crate::trusted::stop::{Line, Outcome, unsupported};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Collection, Place, Table, Value};

pub(crate) type Library = BTreeMap<&'static str, Rule>;

/// The model of one function, which computes the result of a call and applies its side effects.
pub(crate) type Rule = fn(&mut Machine<'_>, &Call<'_>) -> Outcome<Value>;

pub(crate) fn library() -> Library {
    let std_rules = [options::RULES, numbers::RULES, collections::RULES, iterators::RULES];
    let workspace_rules = [paxos::RULES, slots::RULES, effects::RULES, logic::RULES];
    [std_rules.concat(), workspace_rules.concat()].concat().into_iter().collect()
}

pub(super) fn signature(name: &str, arity: usize) -> String {
    format!("{name}({})", vec!["_"; arity].join(", "))
}

/// A call to a library rule.
pub(crate) struct Call<'a> {
    pub(super) receiver: Option<Place>,
    /// The arguments. For a method or field, the first one is the receiver's value.
    pub(crate) arguments: Vec<Value>,
    pub(super) line: &'a Line,
}

impl Call<'_> {
    fn data_arg(&self, machine: &Machine<'_>, index: usize) -> Outcome<Value> {
        machine.copy_data(&self.arguments[index])
    }

    fn term_arg(&self, machine: &Machine<'_>, index: usize, sort: Sort) -> Outcome<Term> {
        self.data_arg(machine, index)?.to_term(sort)
    }

    fn table_arg(&self, index: usize, expected_kind: Collection) -> Outcome<&Table> {
        match &self.arguments[index] {
            Value::Table(kind, table) if *kind == expected_kind => Ok(table),
            // `collect` returns this handle for an iterator without a generic row, because it can't tell which
            // collection is wanted. The handle has no methods of its own.
            Value::Handle("EmptyCollection", _) => Ok(&Table::EMPTY),
            other => unsupported(format!("`{}` as this argument", other.type_name())),
        }
    }

    /// Returns the contents of the receiver, which must be one of the map types.
    fn receiver_map(&self) -> Outcome<&Table> {
        match &self.arguments[0] {
            Value::Table(kind, table) if kind.is_map() => Ok(table),
            other => unsupported(format!("`{}` as a map", other.type_name())),
        }
    }

    /// Replaces the contents of the receiver with `table`.
    fn store(&self, machine: &mut Machine<'_>, table: Table) -> Outcome<Value> {
        machine.reject_if_pure()?;
        let Value::Table(kind, _) = self.arguments[0] else { return unsupported("this map") };
        let mut value = Value::Table(kind, table);

        if machine.program.abbreviates_large_terms {
            value = value.map_terms(&mut |term| abbreviate_if_large(machine, term))?;
        }

        machine.set(self.receiver_place()?, value)?;
        Ok(Value::unit())
    }

    fn receiver_place(&self) -> Outcome<&Place> {
        self.receiver.as_ref().map_or_else(|| unsupported("a method without a receiver"), Ok)
    }

    /// Calls the closure that was passed as the last argument.
    fn call_closure(&self, machine: &mut Machine<'_>, argument: &Value) -> Outcome<Value> {
        machine.call_value(&self.arguments[self.arguments.len() - 1], vec![argument.clone()], self.line)
    }
}

/// Replaces a large term with a fresh symbol that is assumed to equal it. A table that is built from an earlier one
/// contains several copies of its terms, so the formulas would otherwise keep growing.
fn abbreviate_if_large(machine: &mut Machine<'_>, term: &Term) -> Term {
    if term.subterms().len() < LARGE_TERM_THRESHOLD {
        return term.clone();
    }

    let variables = term.free_variables();
    let abbreviation = Term::symbol(&machine.path.fresh_name(), term.sort(), &variables);
    machine.path.assume(&abbreviation.equals(term).for_all(&variables));
    abbreviation
}

/// Returns the values inside a *handle* (a library object that isn't plain data), which must have the expected name.
fn handle_contents<'a>(value: &'a Value, expected_name: &str) -> Outcome<&'a [Value]> {
    match value {
        Value::Handle(name, contents) if *name == expected_name => Ok(contents),
        other => unsupported(format!("`{}` where `{expected_name}` is expected", other.type_name())),
    }
}

const fn iterator(items: Table) -> Value {
    Value::Table(Collection::Iterator, items)
}

/// The number of subterms at which a term is large enough to abbreviate.
const LARGE_TERM_THRESHOLD: usize = 12;
