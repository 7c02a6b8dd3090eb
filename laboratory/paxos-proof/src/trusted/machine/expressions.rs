//! The meaning of each kind of expression, in the order of evaluation that Rust has.

use std::rc::Rc;

use super::library::{self, Call};
use super::variables::variable;
use super::{Machine, RoleCall};
use crate::trusted::program::Form;
use crate::trusted::protocol::is_of_proof;
use crate::trusted::stop::{Line, Outcome, Stop, missing, unknown};
use crate::trusted::syntax::{Comparison, Expr, Item, Kind, Name, Statement};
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
            Kind::Number(number) => Ok(Term::literal(self.program.protocol.numbers(), *number).into()),
            Kind::Text => Ok(Value::Handle("str", [].into())),
            Kind::Item(item) if variable(item, scope).is_none() => {
                self.run_item(&self.program.resolve(item, line), line)
            }
            Kind::Item(_) | Kind::Field(..) | Kind::Deref(_) => self.place(expr, scope).and_then(|it| self.get(&it)),
            Kind::Borrow(inner) => self.run(inner, scope).and_then(|value| self.read(value)),
            Kind::BorrowMut(inner) => self.place(inner, scope).and_then(|place| self.lend(place)),
            Kind::Tuple(parts) => self.run_all(parts, scope).map(Value::tuple),
            Kind::Array(items) => self.run_all(items, scope).map(|items| Value::List(items.into())),
            Kind::Struct(item, fields, base) => self.run_struct(item, fields, base.as_ref(), scope),
            Kind::Operator(name, operands) => {
                let arguments = self.run_all(operands, scope)?;
                self.call_library(name, &Call { receiver: None, arguments, line })
            }
            Kind::Any(declared) => self.new_value(declared),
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
            Kind::Call(item, arguments) => {
                let function = match variable(item, scope) {
                    Some(place) => self.get(&self.follow(place)?)?,
                    None => Value::Function(self.program.resolve(item, line)),
                };
                self.run_all(arguments, scope).and_then(|arguments| self.apply(&function, arguments, line))
            }
            Kind::Method(receiver, name, arguments) => self.run_method(receiver, name, arguments, scope),
            Kind::Closure(code) => {
                self.capture(code, scope);
                Ok(Value::Closure(Rc::new(Closure { code: code.clone(), scope: scope.clone() })))
            }
            Kind::Assign(target, value) => {
                let value = self.run(value, scope)?;
                self.assign(target, value, scope).map(|()| Value::unit())
            }
            // The library has these operators only for `bool` and numbers. For them, Rust computes the right side
            // first.
            Kind::Update(target, operator, value) => {
                let value = self.run(value, scope)?;
                let place = self.place(target, scope)?;
                let new = self.call_library(
                    operator,
                    &Call { receiver: None, arguments: vec![self.get(&place)?, value], line },
                )?;
                self.set(&place, new).map(|()| Value::unit())
            }
            Kind::Nowhere => unknown("`_` as a value"),
            Kind::Block(statements) => self.run_block(statements, scope.clone()),
            Kind::Match(value, arms) => self.run(value, scope).and_then(|it| self.run_match(&it, arms, scope, line)),
            Kind::Loop(body) => self.run_loop(body, scope, line),
            Kind::For { pattern, items, body } => self.run_for(pattern, items, body, scope, line),
            Kind::Return(value) => {
                self.check_impure()?;
                self.returned = self.run(value, scope)?;
                Err(Stop::Return)
            }
            Kind::Break => self.check_impure().and(Err(Stop::Break)),
            Kind::Continue => self.check_impure().and(Err(Stop::Continue)),
            Kind::Assert(condition) => self.run_assertion(condition, scope, line).map(|()| Value::unit()),
            Kind::Panic => self.panic(line),
        }
    }

    /// A release build leaves `debug_assert!` out, so the condition must have no effect. The path does not assume it
    /// afterwards, because a broken rule should fail at its invariant.
    fn run_assertion(&mut self, condition: &Expr, scope: &Scope, line: &Line) -> Outcome<()> {
        let facts = self.path.facts().len();
        let condition = self.pure(|machine| machine.run_bool(condition, scope))?;
        if !self.program.protocol.may_panic.contains(&&*line.function) {
            self.require(line, condition)?;
        }
        self.path.keep_facts(facts);
        Ok(())
    }

    fn run_struct(
        &mut self,
        item: &Item,
        fields: &[(Name, Expr)],
        base: Option<&Expr>,
        scope: &Scope,
    ) -> Outcome<Value> {
        let mut given = Vec::new();
        for (name, value) in fields {
            given.push((name.clone(), self.run(value, scope)?));
        }
        if let Some(base) = base {
            let Value::Struct(_, others) = self.run(base, scope)? else { return unknown("this value after `..`") };
            given.extend(others.iter().filter(|(other, _)| fields.iter().all(|(name, _)| name != other)).cloned());
        }
        self.construct(item, &given.into())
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
                || (0..2).any(|count| self.library.contains_key(&*library::signature(&name, count))) =>
            {
                Ok(Value::Function(item.clone()))
            }
            None => unknown(format!("`{name}`")),
        }
    }

    /// The place that an expression names. Any other value gets a cell that cannot be changed.
    fn place(&mut self, expr: &Expr, scope: &Scope) -> Outcome<Place> {
        let value = match &*expr.kind {
            Kind::Item(item) if let Some(place) = variable(item, scope) => return Ok(place),
            Kind::Field(outer, name) => {
                let outer = self.place(outer, scope).and_then(|place| self.follow(place))?;
                match self.get(&outer)? {
                    Value::Struct(owner, fields) if fields.iter().all(|(field, _)| field != name) => {
                        return missing(format!("the field `{name}` of `{owner}`"));
                    }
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
            _ => self.place(target, scope).and_then(|place| self.overwrite(&place, value)),
        }
    }

    fn compare(&mut self, left: &Expr, comparison: Comparison, right: &Expr, scope: &Scope) -> Outcome<Term> {
        let left = self.run(left, scope).and_then(|value| self.copy(&value))?;
        let right = self.run(right, scope).and_then(|value| self.copy(&value))?;
        self.program.check_equality(&left)?;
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
        let method = format!("{type_name}::{name}");
        if let Some(function) = self.program.function(&method) {
            self.program.note_call(function, &receiver.line);
            // The model of the disk calls `replay` during the step that writes a record, but the node does not.
            if function.is_entrance && is_of_proof(receiver.line.file) && &*receiver.line.function != "replay" {
                let arguments = arguments.iter().filter_map(|argument| self.copy(argument).ok()).collect();
                self.role_call = Some(RoleCall { method, arguments });
            }
            return self.call_method(&place, name, arguments);
        }
        if &**name == "clone" && arguments.is_empty() {
            return self.copy(&value);
        }
        // The library does not record how far an iterator has come, so no second call may reach the same one. rustc
        // allows this only through a reference or with `mut`. And `into_iter` for a reference would give references.
        let is_iterator = type_name == "Iterator" || type_name == "Vec" && &**name != "extend";
        let is_iterated = is_iterator || &**name == "into_iter" || type_name == "Range" && &**name != "is_empty";
        if is_iterated && direct != place {
            return unknown("an iterator behind a reference");
        }
        if is_iterator && self.is_mutable(&place) {
            self.change(&place, Value::Handle("UsedIterator", [].into()))?;
        }
        let signature = library::signature(&format!("{type_name}.{name}"), arguments.len());
        arguments.insert(0, value);
        if &**name == "for_each" {
            return self.run_for_each(&arguments, scope, &receiver.line);
        }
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
                        return unknown("a `let ... else` whose `else` block does not diverge");
                    }
                }
            }
        }
        Ok(result)
    }
}
