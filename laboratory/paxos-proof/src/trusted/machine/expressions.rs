//! The meaning of each kind of expression, in the order of evaluation that Rust has.

use std::rc::Rc;

use super::Machine;
use super::library::{self, Call};
use crate::trusted::program::Form;
use crate::trusted::stop::{Line, Outcome, Stop, unknown};
use crate::trusted::syntax::{Comparison, Expr, Item, Kind, Name, Pattern, Statement};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Closure, Place, Scope, Step, Value};

impl Machine<'_> {
    pub(super) fn run(&mut self, expr: &Expr, scope: &Scope) -> Outcome<Value> {
        self.run_kind(expr, scope).map_err(|stop| stop.at(&expr.line))
    }

    pub(super) fn run_bool(&mut self, expr: &Expr, scope: &Scope) -> Outcome<Term> {
        let value = self.run(expr, scope)?;
        self.read(value)?.term(Sort::Bool)
    }

    fn run_kind(&mut self, expr: &Expr, scope: &Scope) -> Outcome<Value> {
        let line = &expr.line;
        match &*expr.kind {
            Kind::Bool(truth) => Ok(Term::truth(*truth).into()),
            Kind::Number(number) => Ok(Term::literal(Sort::Number, *number).into()),
            Kind::Text => Ok(Value::Handle("str", [].into())),
            Kind::Item(item) if variable(item, scope).is_none() => self.run_item(item, line),
            Kind::Item(_) | Kind::Field(..) | Kind::Deref(_) => self.place(expr, scope).and_then(|it| self.get(&it)),
            Kind::Borrow(inner) => self.run(inner, scope).and_then(|value| self.read(value)),
            Kind::BorrowMut(inner) => self.place(inner, scope).map(Value::Reference),
            Kind::Tuple(parts) => self.run_all(parts, scope).map(Value::tuple),
            Kind::Struct(item, fields) => {
                let fields = fields.iter().map(|(name, value)| Ok((name.clone(), self.run(value, scope)?)));
                let fields = fields.collect::<Outcome<_>>()?;
                self.construct(item, &fields)
            }
            Kind::Range(start, end) => {
                let arguments = self.run_all([start].into_iter().chain(end), scope)?;
                self.call_library(if end.is_some() { "_.._" } else { "_.." }, &Call { receiver: None, arguments, line })
            }
            Kind::Not(inner) => Ok(self.run_bool(inner, scope)?.not().into()),
            Kind::And(left, right) => {
                let left = self.run_bool(left, scope)?;
                Ok(left.and(&self.run_bool_under(&left, right, scope)?).into())
            }
            Kind::Or(left, right) => {
                let left = self.run_bool(left, scope)?;
                Ok(left.or(&self.run_bool_under(&left.not(), right, scope)?).into())
            }
            Kind::Compare(left, comparison, right) => self.compare(left, *comparison, right, scope).map(Value::Term),
            Kind::Call(item, _) if variable(item, scope).is_some() => unknown("a call of a variable"),
            Kind::Call(item, arguments) => self.run_all(arguments, scope).and_then(|it| self.call_item(item, it, line)),
            Kind::Method(receiver, name, arguments) => self.run_method(receiver, name, arguments, scope),
            Kind::Closure(code) => Ok(Value::Closure(Rc::new(Closure { code: code.clone(), scope: scope.clone() }))),
            Kind::Assign(target, value) => {
                let value = self.run(value, scope)?;
                self.assign(target, value, scope).map(|()| Value::unit())
            }
            Kind::Nowhere => unknown("`_` as a value"),
            Kind::Block(statements) => self.run_block(statements, scope.clone()),
            Kind::Match(value, arms) => self.run(value, scope).and_then(|it| self.run_match(&it, arms, scope, line)),
            Kind::While { pattern, value, body } => self.run_while(pattern, value, body, scope, line),
            Kind::For { pattern, items, body } => self.run_for(pattern, items, body, scope, line),
            Kind::Return(value) => {
                self.check_impure()?;
                self.returned = self.run(value, scope)?;
                Err(Stop::Return)
            }
            // A release build leaves `debug_assert!` out, so the condition must have no effect. The path does not assume
            // it afterwards, because a broken rule should fail at its invariant.
            Kind::Assert(condition) => {
                let condition = self.pure(|machine| machine.run_bool(condition, scope))?;
                self.require(line, condition).map(|()| Value::unit())
            }
        }
    }

    fn run_all<'e>(&mut self, list: impl IntoIterator<Item = &'e Expr>, scope: &Scope) -> Outcome<Vec<Value>> {
        list.into_iter().map(|expr| self.run(expr, scope)).collect()
    }

    /// The right side of `&&` or `||`. Where it does not run, its value does not matter.
    fn run_bool_under(&mut self, condition: &Term, expr: &Expr, scope: &Scope) -> Outcome<Term> {
        let value = self.under(condition, &|machine| machine.run_bool(expr, scope).map(Value::Term))?;
        value.map_or_else(|| Ok(Term::truth(false)), |value| value.term(Sort::Bool))
    }

    /// A variant without fields, a constant, or the name of a function.
    fn run_item(&mut self, item: &Item, line: &Line) -> Outcome<Value> {
        let name = item.text();
        if self.program.fields(item).is_some_and(|fields| fields.is_empty()) {
            return self.construct(item, &[].into());
        }
        match self.program.function(&name) {
            Some(function) if function.form == Form::Constant => self.call_item(item, Vec::new(), line),
            None if self.library.contains_key(name.as_str()) => {
                self.call_library(&name, &Call { receiver: None, arguments: Vec::new(), line })
            }
            Some(_) => Ok(Value::Function(item.clone())),
            None if self.program.fields(item).is_some()
                || self.library.contains_key(&*library::signature(&name, 1)) =>
            {
                Ok(Value::Function(item.clone()))
            }
            None => unknown(format!("`{name}`")),
        }
    }

    /// The place that an expression names. Any other value gets a cell that cannot be changed.
    fn place(&mut self, expr: &Expr, scope: &Scope) -> Outcome<Place> {
        let value = match &*expr.kind {
            Kind::Item(item) if let Some(cell) = variable(item, scope) => return Ok(Place { cell, steps: Vec::new() }),
            Kind::Field(outer, name) => {
                let outer = self.place(outer, scope).and_then(|place| self.follow(place))?;
                match self.get(&outer)? {
                    Value::Struct(..) => return Ok(outer.then(Step::Field(name.clone()))),
                    value => {
                        let signature = format!("{}.{name}", value.type_name());
                        self.call_library(
                            &signature,
                            &Call { receiver: None, arguments: vec![value], line: &expr.line },
                        )?
                    }
                }
            }
            Kind::Deref(inner) => match self.run(inner, scope)? {
                // rustc can have removed one of the two references silently.
                Value::Reference(target) if matches!(self.get(&target)?, Value::Reference(_)) => {
                    return unknown("a reference to a mutable reference");
                }
                Value::Reference(target) => return Ok(target),
                shared => shared,
            },
            _ => self.run(expr, scope)?,
        };
        Ok(self.new_cell(value, false))
    }

    fn assign(&mut self, target: &Expr, value: Value, scope: &Scope) -> Outcome<()> {
        match &*target.kind {
            Kind::Nowhere => Ok(()),
            Kind::Tuple(targets) => targets
                .iter()
                .enumerate()
                .try_for_each(|(index, target)| self.assign(target, value.field(&index.to_string())?, scope)),
            _ => self.place(target, scope).and_then(|place| self.set(&place, value)),
        }
    }

    fn compare(&mut self, left: &Expr, comparison: Comparison, right: &Expr, scope: &Scope) -> Outcome<Term> {
        let left = self.run(left, scope).and_then(|value| self.copy(&value))?;
        let right = self.run(right, scope).and_then(|value| self.copy(&value))?;
        Ok(match comparison {
            Comparison::Equal => left.equals(&right)?,
            Comparison::Unequal => left.equals(&right)?.not(),
            Comparison::Less => left.less(&right)?,
            Comparison::AtMost => right.less(&left)?.not(),
            Comparison::Greater => right.less(&left)?,
            Comparison::AtLeast => left.less(&right)?.not(),
        })
    }

    fn run_method(&mut self, receiver: &Expr, name: &Name, arguments: &[Expr], scope: &Scope) -> Outcome<Value> {
        let direct = self.place(receiver, scope)?;
        let place = self.follow(direct.clone())?;
        let value = self.get(&place)?;
        let mut arguments = self.run_all(arguments, scope)?;
        // Rust would pass the old value to `self`, but the new one to `&mut self`.
        if self.get(&place)? != value {
            return unknown("an argument that changes the receiver");
        }
        let type_name = value.type_name();
        if self.program.function(&format!("{type_name}::{name}")).is_some() {
            return self.call_method(&place, name, arguments);
        }
        if &**name == "clone" && arguments.is_empty() {
            return self.copy(&value);
        }
        // The library does not record how far an iterator has come. So no second call may reach the same iterator.
        let is_temporary = direct == place && matches!(*receiver.kind, Kind::Method(..) | Kind::Range(..));
        if !is_temporary && (type_name == "Iterator" || type_name == "Vec" && &**name != "extend") {
            return unknown("an iterator in a variable");
        }
        let signature = library::signature(&format!("{type_name}.{name}"), arguments.len());
        arguments.insert(0, value);
        self.call_library(&signature, &Call { receiver: Some(place), arguments, line: &receiver.line })
    }

    fn run_block(&mut self, statements: &[Statement], mut scope: Scope) -> Outcome<Value> {
        let mut result = Value::unit();
        for statement in statements {
            let (Statement::Let { value: expr, .. } | Statement::Expr { value: expr, .. }) = statement;
            if !self.is_pure {
                self.lines.push(expr.line.clone());
            }
            let value = self.run(expr, &scope)?;
            result = Value::unit();
            match statement {
                Statement::Expr { has_semicolon: true, .. } => {}
                Statement::Expr { has_semicolon: false, .. } => result = value,
                Statement::Let { pattern, otherwise: None, .. } => self.bind_always(pattern, value, &mut scope)?,
                Statement::Let { pattern, otherwise: Some(otherwise), .. } => {
                    let outer = scope.clone();
                    let matches = self.bind(pattern, value, &mut scope)?;
                    if !self.branch(&matches)? {
                        self.run(otherwise, &outer)?;
                        return unknown("an `else` that does not leave");
                    }
                }
            }
        }
        Ok(result)
    }

    fn run_while(
        &mut self,
        pattern: &Pattern,
        value: &Expr,
        body: &Expr,
        scope: &Scope,
        line: &Line,
    ) -> Outcome<Value> {
        self.check_impure()?;
        let round = |machine: &mut Machine<'_>| {
            let mut scope = scope.clone();
            let value = machine.run(value, &scope)?;
            let matches = machine.bind(pattern, value, &mut scope)?;
            if machine.branch(&matches)? { machine.run(body, &scope).map(|_| true) } else { Ok(false) }
        };
        self.driver.repeat(self, line, &round).map(|()| Value::unit())
    }

    /// Each round takes any item, and the loop can end after any round. This includes the real order.
    fn run_for(&mut self, pattern: &Pattern, items: &Expr, body: &Expr, scope: &Scope, line: &Line) -> Outcome<Value> {
        self.check_impure()?;
        let items = library::loop_items(&self.run(items, scope)?)?;
        let round = |machine: &mut Machine<'_>| {
            if !machine.either()? {
                return Ok(false);
            }
            let mut scope = scope.clone();
            let item = library::pick(machine, &items)?.item;
            machine.bind_always(pattern, item, &mut scope)?;
            machine.run(body, &scope).map(|_| true)
        };
        self.driver.repeat(self, line, &round).map(|()| Value::unit())
    }
}

/// The cell of the variable with this name.
fn variable(item: &Item, scope: &Scope) -> Option<usize> {
    scope.iter().rev().find(|(name, _)| item.owner.is_none() && *name == item.name).map(|(_, cell)| *cell)
}
