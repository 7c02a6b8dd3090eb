//! The history of everything that was ever sent, requested, reported or written. It models the network and the
//! applications.
//!
//! A history function such as `voted(a, b, v)` specifies which facts it matches. For each of these functions, the
//! history keeps a table of the arguments for which a matching fact has occurred. The history only grows, and any node
//! can receive any message that was ever sent, so messages can be lost, delayed, duplicated or delivered to the wrong
//! node.

use crate::trusted::machine::{Machine, WORLD};
use crate::trusted::program::{Program, Statement, StatementKind};
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::term::{Operator, Sort, Term};
use crate::trusted::value::{Collection, Place, Projection, Row, Scope, Table, Value, positional_fields};

/// Builds a variant of the `Fact` enum in `claims/`.
pub(super) fn fact(name: &str, fields: &[&Value]) -> Value {
    Value::variant("Fact", name, positional_fields(fields.iter().copied().cloned().collect()))
}

/// Returns a history about which nothing is known.
pub(super) fn symbolic(program: &Program, prefix: &str) -> Outcome<Value> {
    let mut tables = Vec::new();
    for function in history_functions(program) {
        let key = Value::tuple(program.parameter_variables(&function.code)?);
        let is_present = Term::symbol(&format!("{prefix}history.{}", function.name), Sort::Bool, &key.leaves()?);
        let table = Table::from_row(Row { key, is_present, item: Value::unit() });
        tables.push((&*function.name, Value::Table(Collection::Set, table)));
    }
    Ok(Value::with_fields("History", tables))
}

pub(super) fn clear(machine: &mut Machine<'_>) -> Outcome<()> {
    let empty = Value::Table(Collection::Set, Table::EMPTY);
    for function in history_functions(machine.program) {
        machine.set(&table_place(function), empty.clone())?;
    }
    Ok(())
}

/// Adds the fact to the history, for all values of `variables` that satisfy the condition.
pub(super) fn add(machine: &mut Machine<'_>, variables: &[Term], condition: &Term, fact: &Value) -> Outcome<()> {
    for function in history_functions(machine.program) {
        let Lookup { key, matches_fact, is_recorded } = look_up(machine, function, fact)?;
        let is_added = condition.and(&matches_fact).exists(variables);
        if !is_added.is(false) {
            let table = Table::from_row(Row { key, is_present: is_recorded.or(&is_added), item: Value::unit() });
            machine.set(&table_place(function), Value::Table(Collection::Set, table))?;
        }
    }
    Ok(())
}

/// Assumes that the fact was added to the history earlier.
pub(super) fn assume_happened(machine: &mut Machine<'_>, fact: &Value) -> Outcome<()> {
    for function in history_functions(machine.program) {
        let Lookup { key, matches_fact, is_recorded } = look_up(machine, function, fact)?;
        let mut assumption = matches_fact.implies(&is_recorded);
        let mut variables = key.leaves()?;

        // Whatever holds for all values also holds for a particular one. If the function equates a variable with a
        // value, substitute that value so that z3 doesn't have to search for it.
        for equation in matches_fact.conjuncts().iter().filter(|conjunct| *conjunct.operator() == Operator::Equal) {
            let (left, right) = (&equation.operands()[0], &equation.operands()[1]);
            for (variable, value) in [(left, right), (right, left)] {
                if !value.has_variables() && variables.contains(variable) {
                    assumption = assumption.substitute(std::slice::from_ref(variable), std::slice::from_ref(value));
                    variables.retain(|other| other != variable);
                }
            }
        }

        machine.assume(&assumption.for_all(&variables))?;
    }
    Ok(())
}

/// The result of testing a fact against one history function.
struct Lookup {
    /// Variables that stand for the history function's arguments.
    key: Value,
    /// Whether the function matches the fact for these arguments.
    matches_fact: Term,
    /// Whether the function's table already contains these arguments.
    is_recorded: Term,
}

fn look_up(machine: &mut Machine<'_>, function: &Statement, fact: &Value) -> Outcome<Lookup> {
    let variables = machine.program.parameter_variables(&function.code)?;
    let key = Value::tuple(variables.clone());

    // Evaluate the predicate without the cluster's state. If it could read the history, its result for an old fact
    // could change later.
    let matches_fact = machine.build_formula(Value::unit(), |machine| {
        let predicate = machine.call_code(&function.code, Scope::new(), variables)?;
        machine.call_value(&predicate, vec![fact.clone()], &function.code.body.line)
    })?;

    let Value::Table(_, table) = machine.get(&table_place(function))? else { return unsupported("this history") };
    Ok(Lookup { is_recorded: table.contains_key(&key)?, key, matches_fact })
}

fn history_functions(program: &Program) -> impl Iterator<Item = &Statement> {
    program.statements.iter().filter(|statement| statement.kind == StatementKind::History)
}

fn table_place(function: &Statement) -> Place {
    WORLD.join(Projection::Field("history".into())).join(Projection::Field(function.name.clone()))
}
