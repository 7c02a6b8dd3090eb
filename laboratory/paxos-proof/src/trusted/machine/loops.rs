//! Loops. The driver knows the invariants of the cluster, which hold before each round. A function with `#[in_loop(f)]`
//! adds an invariant about the variables of `f`, and its parameters name them:
//!
//! - `x__y` is `x.y`, and `old__x` is `x` before the loop. A round may change a local variable only if its parameter
//!   has `mut`.
//! - `done` has the keys of the items that the loop has finished. With slots as keys, the loop takes them in their
//!   order.
//!
//! With `#[in_quiet_loop(f)]`, a round must have no effect, and change only what has `mut`. Then the driver need not
//! see the loop.

use super::library::{self, pick};
use super::variables::variable;
use super::{Machine, Round, WORLD};
use crate::trusted::program::{Role, Statement};
use crate::trusted::stop::{Line, Outcome, Stop, missing, unknown};
use crate::trusted::syntax::{Expr, Item, Parameter, Pattern};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Collection, Place, Row, Scope, Step, Table, Value};

/// The body of a loop, for one item.
type Body<'a, T> = &'a dyn Fn(&mut Machine<'_>, T) -> Outcome<Value>;

/// A place that a round can change, and a value that stands for all that it can have.
struct Change {
    place: Place,
    any: Value,
}

impl<'a> Machine<'a> {
    pub(super) fn run_loop(&mut self, body: &Expr, scope: &Scope, line: &Line) -> Outcome<Value> {
        if self.must_return {
            return unknown("`loop` or `while` in the `replay` of a record");
        }
        let invariant = self.invariant(scope, line)?;
        self.repeat(invariant, Vec::new(), scope, line, &|machine| goes_on(machine.run(body, scope)))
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
        self.for_items(&items, scope, line, &|machine, item| {
            let mut scope = scope.clone();
            machine.bind_always(pattern, item, &mut scope)?;
            machine.run(body, &scope)
        })
    }

    pub(super) fn run_for_each(&mut self, arguments: &[Value], scope: &Scope, line: &Line) -> Outcome<Value> {
        let [items, each] = arguments else { return unknown("this `for_each`") };
        self.for_items(items, scope, line, &|machine, item| machine.apply(each, vec![item], line))
    }

    fn for_items(&mut self, items: &Value, scope: &Scope, line: &Line, body: Body<'_, Value>) -> Outcome<Value> {
        self.check_impure()?;
        match items {
            Value::List(items) => {
                for item in items.iter() {
                    if !goes_on(body(self, item.clone()))? {
                        break;
                    }
                }
                Ok(Value::unit())
            }
            // Nothing is counted, so each item can have any number.
            Value::Handle("Enumerate", parts) => self.for_items(&parts[0], scope, line, &|machine, item| {
                let number = machine.new_symbol(machine.program.protocol.numbers())?;
                body(machine, Value::tuple(vec![number.into(), item]))
            }),
            Value::Handle("RangeMut", parts) => self.for_range_mut(&parts[0], &parts[1], scope, line, body),
            _ => self.for_rows(&library::loop_items(items)?, scope, line, &|machine, row| body(machine, row.item)),
        }
    }

    /// The loop has borrowed the map, so its keys stay the same.
    fn for_range_mut(
        &mut self,
        map: &Value,
        range: &Value,
        scope: &Scope,
        line: &Line,
        body: Body<'_, Value>,
    ) -> Outcome<Value> {
        let Value::Reference(place) = map else { return unknown("this range") };
        let table = |machine: &Machine<'_>| match machine.get(place)? {
            Value::Table(_, table) => Ok(table),
            _ => unknown("this range"),
        };
        let change = |machine: &mut Machine<'_>, key: Value| {
            machine.assume(&table(machine)?.has(&key)?)?;
            let item = Value::Reference(place.then(Step::Key(key.clone().into())));
            body(machine, Value::tuple(vec![key, item]))
        };
        // One slot needs no loop. So the invariants need not hold right after it.
        let start = range.field("start")?;
        if range.field("end")? == start.term(Sort::Slot)?.plus(&Term::literal(Sort::Slot, 1)).into() {
            if self.branch(&table(self)?.has(&start)?)? {
                goes_on(change(self, start))?;
            }
            return Ok(Value::unit());
        }
        self.for_rows(&table(self)?.within(range)?, scope, line, &|machine, row| change(machine, row.key))
    }

    /// Without `done`, each round takes any item, and the loop can end after any round. This includes the real order.
    fn for_rows(&mut self, items: &Table, scope: &Scope, line: &Line, body: Body<'_, Row>) -> Outcome<Value> {
        let keys = |is_done: &dyn Fn(&Value) -> Outcome<Term>| {
            let done = items.filter(|row| is_done(&row.key))?;
            Ok(Value::Table(Collection::Map, done.map(|_| Ok(Value::unit()))?))
        };
        let done = self.new_cell(keys(&|_| Ok(Term::truth(false)))?, true);
        let scope = &[scope.as_slice(), &[("done".into(), done.cell)]].concat();
        let invariant = self.invariant(scope, line)?;
        let needs_done = invariant.is_some_and(|it| it.code.parameters.iter().any(|it| it.name() == "done"));
        let Some(any) = items.any_row()?.filter(|_| needs_done) else {
            let round = |machine: &mut Machine<'_>| {
                Ok(machine.either()? && pick(machine, items).and_then(|row| goes_on(body(machine, row)))?)
            };
            return self.repeat(invariant, Vec::new(), scope, line, &round);
        };
        let is_ordered = any.key.term(Sort::Slot).is_ok();
        let name = self.path.new_name();
        let is_done = |key: &Value| {
            if is_ordered {
                key.less(&Term::symbol(&name, Sort::Slot, &[]).into())
            } else {
                Ok(Term::symbol(&name, Sort::Bool, &key.leaves()?))
            }
        };
        let rest = items.filter(|row| Ok(is_done(&row.key)?.not()))?;
        let round = |machine: &mut Machine<'_>| {
            if !machine.either()? {
                return machine.assume(&rest.has_rows()?.not()).map(|()| false);
            }
            let row = pick(machine, &rest)?;
            if is_ordered {
                machine.assume(&rest.below(&row.key)?.has_rows()?.not())?;
            }
            machine.set(&done, keys(&|key| Ok(is_done(key)?.or(&key.equals(&row.key)?)))?)?;
            goes_on(body(machine, row))
        };
        self.repeat(invariant, vec![Change { place: done.clone(), any: keys(&is_done)? }], scope, line, &round)
    }

    /// The invariant holds before the first round, and one round from any state in which it holds keeps it.
    fn repeat(
        &mut self,
        invariant: Option<&Statement>,
        mut changes: Vec<Change>,
        scope: &Scope,
        line: &Line,
        round: Round<'_>,
    ) -> Outcome<Value> {
        self.check_impure()?;
        let Some(invariant) = invariant else { return self.driver.repeat(self, line, round).map(|()| Value::unit()) };
        let is_quiet = invariant.role == Role::OfQuietLoop;
        let mut arguments = Vec::new();
        for parameter in &invariant.code.parameters {
            let place = self.named(parameter, scope)?;
            if let (Pattern::Variable { is_mutable: true, .. }, Some(declared)) =
                (&parameter.pattern, &parameter.declared)
            {
                if place.cell == WORLD.cell && !is_quiet {
                    return unknown("a `mut` parameter for part of the node's state in an `#[in_loop]` invariant");
                }
                changes.push(Change { place: place.clone(), any: self.new_value(declared)? });
            }
            let is_old = parameter.name().starts_with("old__");
            arguments.push(if is_old { self.get(&place)? } else { Value::Reference(place) });
        }
        let check_and_forget = |machine: &mut Machine<'_>| {
            if !is_quiet {
                machine.driver.carry_out(machine)?;
            }
            let holds = machine.holds(invariant, &arguments)?;
            machine.driver.require(machine, line, Some(invariant), holds)?;
            for Change { place, any } in &changes {
                machine.get(place)?.check_type(any)?;
                machine.set(place, any.clone())?;
            }
            Ok(())
        };
        let checked_round = |machine: &mut Machine<'_>| {
            let holds = machine.holds(invariant, &arguments)?;
            machine.assume(&holds)?;
            let goes_on = round(machine)?;
            if goes_on {
                check_and_forget(machine)?;
            }
            Ok(goes_on)
        };
        check_and_forget(self)?;
        if !is_quiet {
            return self.driver.repeat(self, line, &checked_round).map(|()| Value::unit());
        }
        let (cells, writes, effects) = (self.cells.len(), self.writes.len(), self.effects.len());
        if !checked_round(self)? {
            return Ok(Value::unit());
        }
        let is_allowed = |place: &Place| cells <= place.cell || changes.iter().any(|it| place.is_within(&it.place));
        if effects != self.effects.len() || !self.writes[writes..].iter().all(is_allowed) {
            return unknown(
                "a quiet loop that has an effect or modifies anything but its invariant's `mut` parameters",
            );
        }
        Err(Stop::End)
    }

    /// A function can have several loops. Each gets the last invariant whose variables all exist.
    fn invariant(&self, scope: &Scope, line: &Line) -> Outcome<Option<&'a Statement>> {
        let all = self.program.statements.iter().filter(|statement| statement.is_of_loop());
        let mut found = Ok(None);
        for statement in all.filter(|statement| statement.function.as_ref() == Some(&line.function)) {
            match statement.code.parameters.iter().try_for_each(|it| self.named(it, scope).map(|_| ())) {
                Ok(()) => found = Ok(Some(statement)),
                Err(stop) if matches!(found, Ok(None)) => found = Err(stop.at(&statement.code.body.line)),
                Err(_) => {}
            }
        }
        found
    }

    fn named(&self, parameter: &Parameter, scope: &Scope) -> Outcome<Place> {
        let name = parameter.name().trim_start_matches("old__");
        let mut parts = name.split("__");
        let first = Item { owner: None, name: parts.next().unwrap_or(name).into() };
        let place = variable(&first, scope).and_then(|place| {
            parts.try_fold(self.follow(place).ok()?, |outer, field| {
                self.follow(outer.then(Step::Field(field.into()))).ok()
            })
        });
        place.map_or_else(|| missing(format!("the variable `{}`", name.replace("__", "."))), Ok)
    }
}

/// Whether a loop goes on after a round that has ended like this.
fn goes_on(end: Outcome<Value>) -> Outcome<bool> {
    match end {
        Ok(_) | Err(Stop::Continue) => Ok(true),
        Err(Stop::Break) => Ok(false),
        Err(other) => Err(other),
    }
}
