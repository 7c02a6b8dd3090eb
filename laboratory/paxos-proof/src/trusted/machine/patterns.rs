//! Patterns, and the choice of an arm.

use super::Machine;
use crate::trusted::stop::{Line, Outcome, Stop, missing, unknown};
use crate::trusted::syntax::{Arm, Item, Name, Pattern, Test};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Place, Scope, Step, Value, find};

impl Machine<'_> {
    /// The condition under which the value matches. Adds the variables of the pattern, unless it can never match.
    pub(super) fn bind(&mut self, pattern: &Pattern, value: Value, scope: &mut Scope) -> Outcome<Term> {
        match pattern {
            Pattern::Anything => Ok(Term::truth(true)),
            Pattern::Bool(truth) => {
                let term = self.read(value)?.term(Sort::Bool)?;
                Ok(if *truth { term } else { term.not() })
            }
            Pattern::Number(number) => {
                self.read(value)?.equals(&Term::literal(self.program.protocol.numbers(), *number).into())
            }
            Pattern::Variable { name, is_mutable } => {
                scope.push((name.clone(), self.new_cell(value, *is_mutable).cell));
                Ok(Term::truth(true))
            }
            Pattern::Shared(inner) => self.bind(inner, self.read(value)?, scope),
            Pattern::Fields(item, fields) => self.bind_fields(item.as_ref(), fields, value, scope),
            Pattern::Or(cases) => {
                let mut bound = Scope::new();
                let condition = self.bind_cases(cases, &value, &mut bound)?;
                if !bound.is_empty() && pattern.is_ambiguous() {
                    return unknown("binding a variable in patterns with `|` that can overlap");
                }
                scope.extend(bound);
                Ok(condition)
            }
        }
    }

    /// Each variable gets its value from the first case that matches.
    fn bind_cases(&mut self, cases: &[Pattern], value: &Value, scope: &mut Scope) -> Outcome<Term> {
        let mut condition = Term::truth(false);
        for case in cases {
            let mut own = Scope::new();
            let matches = self.bind(case, value.clone(), &mut own)?;
            for (name, cell) in own {
                let mut merged = self.get(&Place { cell, steps: Vec::new() })?;
                if let Some(&(_, cell)) = scope.iter().rfind(|(earlier, _)| *earlier == name) {
                    merged = Value::if_else(&condition, &self.get(&Place { cell, steps: Vec::new() })?, &merged)?;
                }
                scope.push((name, self.new_cell(merged, false).cell));
            }
            condition = condition.or(&matches);
        }
        Ok(condition)
    }

    pub(super) fn bind_always(&mut self, pattern: &Pattern, value: Value, scope: &mut Scope) -> Outcome<()> {
        if self.bind(pattern, value, scope)?.is(true) { Ok(()) } else { unknown("a pattern that can fail here") }
    }

    /// Through a mutable reference, a pattern binds mutable references to the fields.
    fn bind_fields(
        &mut self,
        item: Option<&Item>,
        fields: &[(Name, Pattern)],
        value: Value,
        scope: &mut Scope,
    ) -> Outcome<Term> {
        let place = if let Value::Reference(place) = &value { Some(self.follow(place.clone())?) } else { None };
        let value = self.read(value)?;
        if let Some(item) = item {
            let Some(declared) = self.program.fields(item) else { return missing(format!("`{}`", item.text())) };
            if let Some((name, _)) = fields.iter().find(|(name, _)| declared.iter().all(|(field, _)| field != name)) {
                return missing(format!("the field `{name}` of `{}`", item.text()));
            }
        }
        let (mut condition, variant) = match (&value, item) {
            (Value::Struct(name, _), None) if name.is_empty() => (Term::truth(true), None),
            (Value::Struct(name, _), Some(Item { owner: None, name: wanted })) if name == wanted => {
                (Term::truth(true), None)
            }
            (Value::Enum(name, variants), Some(item)) if item.owner.as_ref() == Some(name) => {
                let Some(variant) = find(variants, &item.name) else { return Ok(Term::truth(false)) };
                (variant.when.clone(), Some(&item.name))
            }
            _ => return unknown(format!("this pattern for `{}`", value.type_name())),
        };
        for (field, pattern) in fields {
            let step = match variant {
                Some(variant) => Step::Payload { variant: variant.clone(), field: field.clone() },
                None => Step::Field(field.clone()),
            };
            let part = match &place {
                Some(place) => Value::Reference(place.then(step)),
                None => value.part(&step)?,
            };
            condition = condition.and(&self.bind(pattern, part, scope)?);
        }
        Ok(condition)
    }

    /// Each test runs only if the condition and the earlier tests hold. Returns whether all hold.
    fn run_guard(&mut self, mut condition: Term, guard: &[Test], scope: &mut Scope) -> Outcome<Term> {
        for test in guard {
            let Some(value) = self.under(&condition, &|machine| machine.run(&test.value, scope))? else {
                return Ok(Term::truth(false));
            };
            condition = condition.and(&self.bind(&test.pattern, value, scope)?);
        }
        Ok(condition)
    }

    pub(super) fn run_match(&mut self, value: &Value, arms: &[Arm], scope: &Scope, line: &Line) -> Outcome<Value> {
        let mut possible = Vec::new();
        let writes = self.writes.len();
        for arm in arms {
            // rustc lets a guard change those parts of the value that no pattern tests.
            if writes != self.writes.len() && arm.pattern.has_variables() {
                return unknown("binding a variable in a match arm after a guard that changes something");
            }
            let mut scope = scope.clone();
            let mut condition = self.bind(&arm.pattern, value.clone(), &mut scope)?;
            if arm.pattern.is_ambiguous() || arm.guard.iter().any(|test| test.pattern.is_ambiguous()) {
                condition = self.pure(|machine| machine.run_guard(condition, &arm.guard, &mut scope))?;
            } else {
                condition = self.run_guard(condition, &arm.guard, &mut scope)?;
            }
            if !self.is_pure {
                if self.branch(&condition)? {
                    self.lines.push(arm.body.line.clone());
                    return self.run(&arm.body, &scope);
                }
                continue;
            }
            let truth = self.path.truth(&condition);
            if truth != Some(false) {
                possible.push((condition, self.run(&arm.body, &scope)?));
            }
            if truth == Some(true) {
                break;
            }
        }
        // rustc has checked that some arm matches. So the last possible one needs no condition.
        let Some((_, mut result)) = possible.pop() else { return self.panic(line) };
        for (condition, value) in possible.iter().rev() {
            // Only data can be merged. Anything else needs a branch.
            result = Value::if_else(condition, value, &result).map_err(|_| Stop::Impure)?;
        }
        Ok(result)
    }
}
