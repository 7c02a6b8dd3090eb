//! Executes loops by induction over their iterations.
//!
//! The environment knows the cluster's invariants, which must hold before each iteration. A function marked
//! `#[in_loop(f)]` adds an invariant about the variables of `f`. Its parameter names say which variables it refers to:
//!
//! - `x__y` means `x.y`, and `old__x` is the value that `x` had before the loop. An iteration may modify a local
//!   variable only if the corresponding parameter is `mut`.
//! - `done` contains the keys of the items that the loop has already processed. If the keys are slots, the loop visits
//!   them in order.
//!
//! A loop whose invariant is marked `#[in_quiet_loop(f)]` must have no effects, and may modify only the `mut`
//! parameters. The environment doesn't need to see such a loop.

use super::library::{self, pick_row};
use super::variables::find_variable;
use super::{Iteration, Machine, WORLD};
use crate::trusted::program::{Statement, StatementKind};
use crate::trusted::stop::{Line, Outcome, Stop, missing, unsupported};
use crate::trusted::syntax::{Expr, Item, Parameter, Pattern};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Collection, Place, Projection, Row, Scope, Table, Value};

type LoopBody<'a, T> = &'a dyn Fn(&mut Machine<'_>, T) -> Outcome<Value>;

/// A place that an iteration can modify, and a symbolic value that stands for anything that it might hold.
struct LoopVariable {
    place: Place,
    symbolic: Value,
}

impl<'a> Machine<'a> {
    pub(super) fn run_loop(&mut self, body: &Expr, scope: &Scope, line: &Line) -> Outcome<Value> {
        if self.must_terminate {
            return unsupported("`loop` or `while` in the `replay` of a record");
        }
        let invariant = self.find_invariant(scope, line)?;
        self.run_by_induction(invariant, Vec::new(), scope, line, &|machine| loop_continues(machine.run(body, scope)))
    }

    pub(super) fn run_for(
        &mut self,
        pattern: &Pattern,
        items: &Expr,
        body: &Expr,
        scope: &Scope,
        line: &Line,
    ) -> Outcome<Value> {
        let items = self.run(items, scope)?;
        self.run_over_items(&items, scope, line, &|machine, item| {
            let mut scope = scope.clone();
            machine.bind_irrefutable(pattern, item, &mut scope)?;
            machine.run(body, &scope)
        })
    }

    pub(super) fn run_for_each(&mut self, arguments: &[Value], scope: &Scope, line: &Line) -> Outcome<Value> {
        let [items, closure] = arguments else { return unsupported("this `for_each`") };
        self.run_over_items(items, scope, line, &|machine, item| machine.call_value(closure, vec![item], line))
    }

    fn run_over_items(
        &mut self,
        items: &Value,
        scope: &Scope,
        line: &Line,
        body: LoopBody<'_, Value>,
    ) -> Outcome<Value> {
        self.reject_if_pure()?;
        match items {
            Value::List(items) => {
                for item in items.iter() {
                    if !loop_continues(body(self, item.clone()))? {
                        break;
                    }
                }
                Ok(Value::unit())
            }
            // The model doesn't count items, so each one gets an arbitrary index.
            Value::Handle("Enumerate", contents) => self.run_over_items(&contents[0], scope, line, &|machine, item| {
                let index = machine.fresh_symbol(machine.program.protocol.number_sort())?;
                body(machine, Value::tuple(vec![index.into(), item]))
            }),
            Value::Handle("RangeMut", contents) => {
                self.run_over_range_mut(&contents[0], &contents[1], scope, line, body)
            }
            _ => self.run_over_rows(&library::loop_items(items)?, scope, line, &|machine, row| body(machine, row.item)),
        }
    }

    /// Runs a loop over `range_mut`. The loop borrows the map, so the map's keys can't change.
    fn run_over_range_mut(
        &mut self,
        map: &Value,
        range: &Value,
        scope: &Scope,
        line: &Line,
        body: LoopBody<'_, Value>,
    ) -> Outcome<Value> {
        let Value::Reference(place) = map else { return unsupported("this range") };
        let current_table = |machine: &Machine<'_>| match machine.get(place)? {
            Value::Table(_, table) => Ok(table),
            _ => unsupported("this range"),
        };
        let visit = |machine: &mut Machine<'_>, key: Value| {
            machine.assume(&current_table(machine)?.contains_key(&key)?)?;
            let item = Value::Reference(place.join(Projection::Key(key.clone().into())));
            body(machine, Value::tuple(vec![key, item]))
        };

        // A range of one slot doesn't need a loop, so the invariants don't have to hold right after it.
        let start = range.field("start")?;
        if range.field("end")? == start.to_term(Sort::Slot)?.plus(&Term::literal(Sort::Slot, 1)).into() {
            if self.branch(&current_table(self)?.contains_key(&start)?)? {
                loop_continues(visit(self, start))?;
            }
            return Ok(Value::unit());
        }

        self.run_over_rows(&current_table(self)?.within(range)?, scope, line, &|machine, row| visit(machine, row.key))
    }

    /// Runs a loop over a table's rows. Unless the invariant uses `done`, each iteration takes an arbitrary item and
    /// the loop can exit after any iteration. The real execution is one of these possibilities.
    fn run_over_rows(&mut self, items: &Table, scope: &Scope, line: &Line, body: LoopBody<'_, Row>) -> Outcome<Value> {
        let keys_where = |predicate: &dyn Fn(&Value) -> Outcome<Term>| {
            let rows = items.filter(|row| predicate(&row.key))?;
            Ok(Value::Table(Collection::Map, rows.map(|_| Ok(Value::unit()))?))
        };
        let done_keys = self.new_cell(keys_where(&|_| Ok(Term::boolean(false)))?, true);
        let scope = &[scope.as_slice(), &[("done".into(), done_keys.cell)]].concat();

        let invariant = self.find_invariant(scope, line)?;
        let needs_done = invariant
            .is_some_and(|invariant| invariant.code.parameters.iter().any(|parameter| parameter.name() == "done"));
        let Some(generic_row) = items.generic_row()?.filter(|_| needs_done) else {
            let iteration = |machine: &mut Machine<'_>| {
                if !machine.fork()? {
                    return Ok(false);
                }
                let row = pick_row(machine, items)?;
                loop_continues(body(machine, row))
            };
            return self.run_by_induction(invariant, Vec::new(), scope, line, &iteration);
        };

        // For slots, `done` contains the keys below an arbitrary bound. Otherwise, it is an arbitrary set of keys.
        let is_ordered = generic_row.key.to_term(Sort::Slot).is_ok();
        let done_symbol = self.path.fresh_name();
        let is_done = |key: &Value| {
            if is_ordered {
                key.less_than(&Term::symbol(&done_symbol, Sort::Slot, &[]).into())
            } else {
                Ok(Term::symbol(&done_symbol, Sort::Bool, &key.leaves()?))
            }
        };
        let remaining_items = items.filter(|row| Ok(is_done(&row.key)?.not()))?;

        let iteration = |machine: &mut Machine<'_>| {
            if !machine.fork()? {
                machine.assume(&remaining_items.has_rows()?.not())?;
                return Ok(false);
            }

            let row = pick_row(machine, &remaining_items)?;
            if is_ordered {
                machine.assume(&remaining_items.below(&row.key)?.has_rows()?.not())?;
            }

            machine.set(&done_keys, keys_where(&|key| Ok(is_done(key)?.or(&key.equals(&row.key)?)))?)?;
            loop_continues(body(machine, row))
        };

        let done_variable = LoopVariable { place: done_keys.clone(), symbolic: keys_where(&is_done)? };
        self.run_by_induction(invariant, vec![done_variable], scope, line, &iteration)
    }

    /// Runs a loop by induction. The invariant must hold before the first iteration, and an iteration from any state
    /// that satisfies it must preserve it.
    fn run_by_induction(
        &mut self,
        invariant: Option<&Statement>,
        mut loop_variables: Vec<LoopVariable>,
        scope: &Scope,
        line: &Line,
        iteration: Iteration<'_>,
    ) -> Outcome<Value> {
        self.reject_if_pure()?;
        let Some(invariant) = invariant else {
            return self.environment.run_loop(self, line, iteration).map(|()| Value::unit());
        };

        let is_quiet = invariant.kind == StatementKind::QuietLoopInvariant;
        let mut arguments = Vec::new();
        for parameter in &invariant.code.parameters {
            let place = self.resolve_parameter(parameter, scope)?;
            if let (Pattern::Variable { is_mutable: true, .. }, Some(ty)) = (&parameter.pattern, &parameter.ty) {
                if place.cell == WORLD.cell && !is_quiet {
                    return unsupported("a `mut` parameter for part of the node's state in an `#[in_loop]` invariant");
                }
                loop_variables.push(LoopVariable { place: place.clone(), symbolic: self.fresh_value(ty)? });
            }
            let is_old = parameter.name().starts_with("old__");
            arguments.push(if is_old { self.get(&place)? } else { Value::Reference(place) });
        }

        // Requires the invariant to hold, and then assigns arbitrary values to the loop's variables.
        let check_and_havoc = |machine: &mut Machine<'_>| {
            if !is_quiet {
                machine.environment.apply_effects(machine)?;
            }
            let formula = machine.evaluate_statement(invariant, &arguments)?;
            machine.environment.require(machine, line, Some(invariant), formula)?;
            for LoopVariable { place, symbolic } in &loop_variables {
                machine.get(place)?.check_type(symbolic)?;
                machine.set(place, symbolic.clone())?;
            }
            Ok(())
        };

        let checked_iteration = |machine: &mut Machine<'_>| {
            let formula = machine.evaluate_statement(invariant, &arguments)?;
            machine.assume(&formula)?;
            let continues = iteration(machine)?;
            if continues {
                check_and_havoc(machine)?;
            }
            Ok(continues)
        };

        check_and_havoc(self)?;
        if !is_quiet {
            return self.environment.run_loop(self, line, &checked_iteration).map(|()| Value::unit());
        }

        self.run_quiet_iteration(&checked_iteration, &loop_variables)
    }

    /// Runs one iteration of a quiet loop. Unless the loop exits, this checks what it modified and ends the path.
    fn run_quiet_iteration(&mut self, iteration: Iteration<'_>, loop_variables: &[LoopVariable]) -> Outcome<Value> {
        let cell_count = self.cells.len();
        let write_count = self.writes.len();
        let effect_count = self.effects.len();
        if !iteration(self)? {
            return Ok(Value::unit());
        }

        let is_allowed = |place: &Place| {
            let is_declared_in_loop = place.cell >= cell_count;
            is_declared_in_loop || loop_variables.iter().any(|variable| place.is_within(&variable.place))
        };
        if self.effects.len() != effect_count || !self.writes[write_count..].iter().all(is_allowed) {
            return unsupported(
                "a quiet loop that has an effect or modifies anything but its invariant's `mut` parameters",
            );
        }
        Err(Stop::End)
    }

    /// Finds the invariant for the loop at `line`. A function can have several loops, and each one gets the last
    /// invariant whose variables are all in scope.
    fn find_invariant(&self, scope: &Scope, line: &Line) -> Outcome<Option<&'a Statement>> {
        let loop_invariants = self.program.statements.iter().filter(|statement| statement.is_loop_invariant());
        let mut result = Ok(None);
        for statement in loop_invariants.filter(|statement| statement.function.as_ref() == Some(&line.function)) {
            let parameters = &statement.code.parameters;
            match parameters.iter().try_for_each(|parameter| self.resolve_parameter(parameter, scope).map(|_| ())) {
                Ok(()) => result = Ok(Some(statement)),
                Err(stop) if matches!(result, Ok(None)) => result = Err(stop.at_line(&statement.code.body.line)),
                Err(_) => {}
            }
        }
        result
    }

    /// Returns the place that a loop invariant's parameter refers to.
    fn resolve_parameter(&self, parameter: &Parameter, scope: &Scope) -> Outcome<Place> {
        let name = parameter.name().trim_start_matches("old__");
        let mut segments = name.split("__");
        let root = Item { owner: None, name: segments.next().unwrap_or(name).into() };

        let place = find_variable(&root, scope).and_then(|place| {
            segments.try_fold(self.follow_references(place).ok()?, |outer, field| {
                self.follow_references(outer.join(Projection::Field(field.into()))).ok()
            })
        });
        place.map_or_else(|| missing(format!("the variable `{}`", name.replace("__", "."))), Ok)
    }
}

/// Returns whether a loop continues after an iteration with this outcome.
fn loop_continues(outcome: Outcome<Value>) -> Outcome<bool> {
    match outcome {
        Ok(_) | Err(Stop::Continue) => Ok(true),
        Err(Stop::Break) => Ok(false),
        Err(other) => Err(other),
    }
}
