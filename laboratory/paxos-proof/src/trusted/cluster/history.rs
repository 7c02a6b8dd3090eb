//! The network and the applications: everything that was ever sent, requested, reported or written.
//!
//! A function such as `voted(a, b, v)` says which facts it looks for. The history has a table for each such function,
//! with the arguments for which there was a fact. It only grows, and any node can receive any message that was sent. So
//! messages can be lost, late, repeated and delivered to the wrong node.

use crate::trusted::machine::{Machine, WORLD};
use crate::trusted::program::{Program, Role, Statement};
use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::term::{Operator, Sort, Term};
use crate::trusted::value::{Collection, Place, Row, Scope, Step, Table, Value, numbered};

/// A variant of the `Fact` in `claims/`.
pub(super) fn fact(name: &str, parts: &[&Value]) -> Value {
    Value::variant("Fact", name, numbered(parts.iter().copied().cloned().collect()))
}

pub(super) fn any(program: &Program, prefix: &str) -> Outcome<Value> {
    let mut tables = Vec::new();
    for function in functions(program) {
        let key = Value::tuple(program.variables(&function.code)?);
        let has = Term::symbol(&format!("{prefix}history.{}", function.name), Sort::Bool, &key.leaves()?);
        tables.push((&*function.name, Value::Table(Collection::Set, Table::of(Row { key, has, item: Value::unit() }))));
    }
    Ok(Value::with_fields("History", tables))
}

pub(super) fn clear(machine: &mut Machine<'_>) -> Outcome<()> {
    let empty = Value::Table(Collection::Set, Table::EMPTY);
    functions(machine.program).try_for_each(|function| machine.set(&place(function), empty.clone()))
}

/// Adds the fact for all values of the variables for which the condition holds.
pub(super) fn add(machine: &mut Machine<'_>, variables: &[Term], condition: &Term, fact: &Value) -> Outcome<()> {
    for function in functions(machine.program) {
        let Lookup { key, is_found, is_known } = look_up(machine, function, fact)?;
        let is_new = condition.and(&is_found).exists(variables);
        if !is_new.is(false) {
            let table = Table::of(Row { key, has: is_known.or(&is_new), item: Value::unit() });
            machine.set(&place(function), Value::Table(Collection::Set, table))?;
        }
    }
    Ok(())
}

/// Assumes that this fact was added earlier.
pub(super) fn recall(machine: &mut Machine<'_>, fact: &Value) -> Outcome<()> {
    for function in functions(machine.program) {
        let Lookup { key, is_found, is_known } = look_up(machine, function, fact)?;
        let mut assumption = is_found.implies(&is_known);
        let mut variables = key.leaves()?;
        // An assumption for all values also holds for one. If the function names this one, z3 need not search for it.
        for equation in is_found.conjuncts().iter().filter(|part| *part.operator() == Operator::Equal) {
            for (variable, value) in
                [(0, 1), (1, 0)].map(|(left, right)| (&equation.parts()[left], &equation.parts()[right]))
            {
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

struct Lookup {
    /// Variables for the arguments of the function.
    key: Value,
    /// Whether the function looks for the fact.
    is_found: Term,
    /// Whether the history already has these arguments.
    is_known: Term,
}

fn look_up(machine: &mut Machine<'_>, function: &Statement, fact: &Value) -> Outcome<Lookup> {
    let variables = machine.program.variables(&function.code)?;
    let key = Value::tuple(variables.clone());
    // The test runs without the world. If it could read the history, its answer for an old fact could change.
    let is_found = machine.formula(Value::unit(), |machine| {
        let test = machine.call_code(&function.code, Scope::new(), variables)?;
        machine.apply(&test, vec![fact.clone()], &function.code.body.line)
    })?;
    let Value::Table(_, table) = machine.get(&place(function))? else { return unknown("this history") };
    Ok(Lookup { is_known: table.has(&key)?, key, is_found })
}

fn functions(program: &Program) -> impl Iterator<Item = &Statement> {
    program.statements.iter().filter(|statement| statement.role == Role::History)
}

fn place(function: &Statement) -> Place {
    WORLD.then(Step::Field("history".into())).then(Step::Field(function.name.clone()))
}
