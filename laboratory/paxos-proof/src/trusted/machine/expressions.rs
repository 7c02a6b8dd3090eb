//! The interpreter's evaluation of expressions and blocks on symbolic values, following Rust's order of evaluation.

use std::rc::Rc;

use super::library::{self, Call};
use super::variables::find_variable;
use super::{Machine, RoleCall};
use crate::trusted::program::FunctionKind;
use crate::trusted::protocol::is_proof_file;
use crate::trusted::stop::{Line, Outcome, Stop, missing, unsupported};
use crate::trusted::syntax::{Comparison, Expr, ExprKind, Item, Name, Stmt};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Closure, Place, Projection, Scope, Value};

impl Machine<'_> {
    pub(super) fn run(&mut self, expr: &Expr, scope: &Scope) -> Outcome<Value> {
        self.run_kind(expr, scope).map_err(|stop| stop.at_line(&expr.line))
    }

    pub(super) fn run_bool(&mut self, expr: &Expr, scope: &Scope) -> Outcome<Term> {
        let value = self.run(expr, scope)?;
        self.dereference(value)?.to_term(Sort::Bool)
    }

    fn run_kind(&mut self, expr: &Expr, scope: &Scope) -> Outcome<Value> {
        let line = &expr.line;
        match &*expr.kind {
            ExprKind::Bool(value) => Ok(Term::boolean(*value).into()),
            ExprKind::Number(number) => Ok(Term::literal(self.program.protocol.number_sort(), *number).into()),
            ExprKind::Str => Ok(Value::Handle("str", [].into())),
            ExprKind::Item(item) if find_variable(item, scope).is_none() => {
                self.run_item(&self.program.resolve(item, line), line)
            }
            ExprKind::Item(_) | ExprKind::Field(..) | ExprKind::Deref(_) => {
                self.place_of(expr, scope).and_then(|place| self.get(&place))
            }
            ExprKind::Borrow(inner) => self.run(inner, scope).and_then(|value| self.dereference(value)),
            ExprKind::BorrowMut(inner) => self.place_of(inner, scope).and_then(|place| self.mutable_reference(place)),
            ExprKind::Tuple(elements) => self.run_all(elements, scope).map(Value::tuple),
            ExprKind::Array(items) => self.run_all(items, scope).map(|items| Value::List(items.into())),
            ExprKind::Struct(item, fields, base) => self.run_struct(item, fields, base.as_ref(), scope),
            ExprKind::Operator(name, operands) => {
                let arguments = self.run_all(operands, scope)?;
                self.call_library(name, &Call { receiver: None, arguments, line })
            }
            ExprKind::Any(ty) => self.fresh_value(ty),
            ExprKind::Not(inner) => Ok(self.run_bool(inner, scope)?.not().into()),
            ExprKind::And(left, right) => {
                let left = self.run_bool(left, scope)?;
                Ok(left.and(&self.run_right_operand(&left, right, scope)?).into())
            }
            ExprKind::Or(left, right) => {
                let left = self.run_bool(left, scope)?;
                Ok(left.or(&self.run_right_operand(&left.not(), right, scope)?).into())
            }
            ExprKind::Compare(left, comparison, right) => {
                self.compare(left, *comparison, right, scope).map(Value::Term)
            }
            ExprKind::Call(item, arguments) => self.run_call(item, arguments, scope, line),
            ExprKind::MethodCall(receiver, name, arguments) => self.run_method_call(receiver, name, arguments, scope),
            ExprKind::Closure(code) => {
                self.capture(code, scope);
                Ok(Value::Closure(Rc::new(Closure { code: code.clone(), scope: scope.clone() })))
            }
            ExprKind::Assign(target, value) => {
                let value = self.run(value, scope)?;
                self.assign(target, value, scope).map(|()| Value::unit())
            }
            // The library supports these operators only for `bool` and numbers, for which Rust evaluates the right-hand
            // side first.
            ExprKind::CompoundAssign(target, operator, value) => {
                let value = self.run(value, scope)?;
                let place = self.place_of(target, scope)?;
                let arguments = vec![self.get(&place)?, value];
                let new_value = self.call_library(operator, &Call { receiver: None, arguments, line })?;
                self.set(&place, new_value).map(|()| Value::unit())
            }
            ExprKind::Underscore => unsupported("`_` as a value"),
            ExprKind::Block(statements) => self.run_block(statements, scope.clone()),
            ExprKind::Match(scrutinee, arms) => {
                self.run(scrutinee, scope).and_then(|value| self.run_match(&value, arms, scope, line))
            }
            ExprKind::Loop(body) => self.run_loop(body, scope, line),
            ExprKind::For { pattern, items, body } => self.run_for(pattern, items, body, scope, line),
            ExprKind::Return(value) => {
                self.reject_if_pure()?;
                self.return_value = self.run(value, scope)?;
                Err(Stop::Return)
            }
            ExprKind::Break => self.reject_if_pure().and(Err(Stop::Break)),
            ExprKind::Continue => self.reject_if_pure().and(Err(Stop::Continue)),
            ExprKind::Assert(condition) => self.run_assertion(condition, scope, line).map(|()| Value::unit()),
            ExprKind::Panic => self.panic(line),
        }
    }

    fn run_call(&mut self, item: &Item, arguments: &[Expr], scope: &Scope, line: &Line) -> Outcome<Value> {
        let function = match find_variable(item, scope) {
            Some(place) => self.get(&self.follow_references(place)?)?,
            None => Value::Function(self.program.resolve(item, line)),
        };
        let arguments = self.run_all(arguments, scope)?;
        self.call_value(&function, arguments, line)
    }

    /// Requires an assertion to hold. The condition must be pure, because release builds omit `debug_assert!`. The path
    /// doesn't assume the condition afterwards, so that a broken protocol rule is reported at the invariant that it
    /// violates.
    fn run_assertion(&mut self, condition: &Expr, scope: &Scope, line: &Line) -> Outcome<()> {
        let fact_count = self.path.facts().len();
        let condition = self.run_pure(|machine| machine.run_bool(condition, scope))?;
        if !self.program.protocol.may_panic.contains(&&*line.function) {
            self.require(line, condition)?;
        }
        self.path.truncate_facts(fact_count);
        Ok(())
    }

    fn run_struct(
        &mut self,
        item: &Item,
        fields: &[(Name, Expr)],
        base: Option<&Expr>,
        scope: &Scope,
    ) -> Outcome<Value> {
        let mut given_fields = Vec::new();
        for (name, value) in fields {
            given_fields.push((name.clone(), self.run(value, scope)?));
        }

        if let Some(base) = base {
            let Value::Struct(_, base_fields) = self.run(base, scope)? else {
                return unsupported("this value after `..`");
            };
            let is_omitted = |base_name: &Name| fields.iter().all(|(name, _)| name != base_name);
            given_fields.extend(base_fields.iter().filter(|(name, _)| is_omitted(name)).cloned());
        }

        self.construct(item, &given_fields.into())
    }

    fn run_all<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Expr>, scope: &Scope) -> Outcome<Vec<Value>> {
        exprs.into_iter().map(|expr| self.run(expr, scope)).collect()
    }

    /// Evaluates the right-hand side of `&&` or `||`, which runs only if `condition` holds. Otherwise, its value is
    /// irrelevant.
    fn run_right_operand(&mut self, condition: &Term, expr: &Expr, scope: &Scope) -> Outcome<Term> {
        let value = self.run_conditionally(condition, &|machine| machine.run_bool(expr, scope).map(Value::Term))?;
        value.map_or_else(|| Ok(Term::boolean(false)), |value| value.to_term(Sort::Bool))
    }

    /// Evaluates a path that names a unit variant, a constant or a function.
    fn run_item(&mut self, item: &Item, line: &Line) -> Outcome<Value> {
        let name = item.full_name();
        if self.program.field_types(item).is_some_and(|fields| fields.is_empty()) {
            return self.construct(item, &[].into());
        }

        let is_constructor = self.program.field_types(item).is_some();
        let is_library_function = (0..2).any(|arity| self.library.contains_key(&*library::signature(&name, arity)));
        match self.program.function(&name) {
            Some(function) if function.kind == FunctionKind::Constant => self.call_item(item, Vec::new(), line),
            None if self.library.contains_key(name.as_str()) => {
                self.call_library(&name, &Call { receiver: None, arguments: Vec::new(), line })
            }
            Some(_) => Ok(Value::Function(item.clone())),
            None if is_constructor || is_library_function => Ok(Value::Function(item.clone())),
            None => unsupported(format!("`{name}`")),
        }
    }

    /// Returns the place that an expression refers to. Any other expression is evaluated into a new immutable cell.
    fn place_of(&mut self, expr: &Expr, scope: &Scope) -> Outcome<Place> {
        let value = match &*expr.kind {
            ExprKind::Item(item) if let Some(place) = find_variable(item, scope) => return Ok(place),
            ExprKind::Field(base, name) => {
                let base = self.place_of(base, scope).and_then(|place| self.follow_references(place))?;
                match self.get(&base)? {
                    Value::Struct(owner, fields) if fields.iter().all(|(field, _)| field != name) => {
                        return missing(format!("the field `{name}` of `{owner}`"));
                    }
                    Value::Struct(..) => return Ok(base.join(Projection::Field(name.clone()))),
                    value => {
                        let signature = format!("{}.{name}", value.type_name());
                        let call = Call { receiver: None, arguments: vec![value], line: &expr.line };
                        self.call_library(&signature, &call)?
                    }
                }
            }
            ExprKind::Deref(inner) => match self.run(inner, scope)? {
                // rustc may have implicitly dereferenced one of the two references.
                Value::Reference(target) if matches!(self.get(&target)?, Value::Reference(_)) => {
                    return unsupported("a reference to a mutable reference");
                }
                Value::Reference(target) => return Ok(target),
                shared => shared,
            },
            _ => self.run(expr, scope)?,
        };

        let is_mutable = false;
        Ok(self.new_cell(value, is_mutable))
    }

    fn assign(&mut self, target: &Expr, value: Value, scope: &Scope) -> Outcome<()> {
        match &*target.kind {
            ExprKind::Underscore => Ok(()),
            ExprKind::Tuple(targets) => {
                for (index, target) in targets.iter().enumerate() {
                    self.assign(target, value.field(&index.to_string())?, scope)?;
                }
                Ok(())
            }
            _ => self.place_of(target, scope).and_then(|place| self.assign_to_place(&place, value)),
        }
    }

    fn compare(&mut self, left: &Expr, comparison: Comparison, right: &Expr, scope: &Scope) -> Outcome<Term> {
        let left = self.run(left, scope).and_then(|value| self.copy_data(&value))?;
        let right = self.run(right, scope).and_then(|value| self.copy_data(&value))?;
        self.program.check_equality(&left)?;

        Ok(match comparison {
            Comparison::Equal => left.equals(&right)?,
            Comparison::NotEqual => left.equals(&right)?.not(),
            Comparison::Less => left.less_than(&right)?,
            Comparison::LessOrEqual => right.less_than(&left)?.not(),
            Comparison::Greater => right.less_than(&left)?,
            Comparison::GreaterOrEqual => left.less_than(&right)?.not(),
        })
    }

    fn run_method_call(&mut self, receiver: &Expr, name: &Name, arguments: &[Expr], scope: &Scope) -> Outcome<Value> {
        let receiver_place = self.place_of(receiver, scope)?;
        let target_place = self.follow_references(receiver_place.clone())?;
        let value = self.get(&target_place)?;
        let mut arguments = self.run_all(arguments, scope)?;

        // Rust would pass the old value to a `self` method, but the new value to a `&mut self` method.
        if self.get(&target_place)? != value {
            return unsupported("an argument that changes the receiver");
        }

        let type_name = value.type_name();
        let method = format!("{type_name}::{name}");
        if let Some(function) = self.program.function(&method) {
            self.program.record_call(function, &receiver.line);

            // The disk model calls `replay` during the step that writes a record. The real node doesn't, so leave that
            // call out of counterexamples.
            if function.is_entry_point && is_proof_file(receiver.line.file) && &*receiver.line.function != "replay" {
                let arguments = arguments.iter().filter_map(|argument| self.copy_data(argument).ok()).collect();
                self.role_call = Some(RoleCall { method, arguments });
            }
            return self.call_method(&target_place, name, arguments);
        }

        if &**name == "clone" && arguments.is_empty() {
            return self.copy_data(&value);
        }

        // The library doesn't track how far an iterator has advanced, so the same iterator must not be used twice.
        // rustc allows that only through a reference or a `mut` variable. Calling `into_iter` on a reference is
        // rejected too, because it would yield references.
        let is_iterator = type_name == "Iterator" || (type_name == "Vec" && &**name != "extend");
        let is_iterated = is_iterator || &**name == "into_iter" || (type_name == "Range" && &**name != "is_empty");
        if is_iterated && receiver_place != target_place {
            return unsupported("an iterator behind a reference");
        }
        if is_iterator && self.is_mutable(&target_place) {
            self.write(&target_place, Value::Handle("UsedIterator", [].into()))?;
        }

        let signature = library::signature(&format!("{type_name}.{name}"), arguments.len());
        arguments.insert(0, value);
        if &**name == "for_each" {
            return self.run_for_each(&arguments, scope, &receiver.line);
        }
        self.call_library(&signature, &Call { receiver: Some(target_place), arguments, line: &receiver.line })
    }

    fn run_block(&mut self, statements: &[Stmt], mut scope: Scope) -> Outcome<Value> {
        let mut result = Value::unit();
        for statement in statements {
            let (Stmt::Let { value: expr, .. } | Stmt::Expr { value: expr, .. }) = statement;
            if !self.is_pure {
                self.lines.push(expr.line.clone());
            }

            let value = self.run(expr, &scope)?;
            result = Value::unit();
            match statement {
                Stmt::Expr { has_semicolon: true, .. } => {}
                Stmt::Expr { has_semicolon: false, .. } => result = value,
                Stmt::Let { pattern, otherwise: None, .. } => self.bind_irrefutable(pattern, value, &mut scope)?,
                Stmt::Let { pattern, otherwise: Some(otherwise), .. } => {
                    let outer_scope = scope.clone();
                    let matches = self.bind(pattern, value, &mut scope)?;
                    if !self.branch(&matches)? {
                        self.run(otherwise, &outer_scope)?;
                        return unsupported("a `let ... else` whose `else` block does not diverge");
                    }
                }
            }
        }
        Ok(result)
    }
}
