//! Patterns, and the choice of an arm.

use super::Machine;
use crate::trusted::stop::{Line, Outcome, Stop, unknown};
use crate::trusted::syntax::{Arm, Item, Name, Pattern};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Scope, Step, Value, find};

impl Machine<'_> {
    /// The condition under which the value matches. Adds the variables of the pattern, unless it can never match.
    pub(super) fn bind(&mut self, pattern: &Pattern, value: Value, scope: &mut Scope) -> Outcome<Term> {
        match pattern {
            Pattern::Anything => Ok(Term::truth(true)),
            Pattern::Bool(truth) => {
                let term = self.read(value)?.term(Sort::Bool)?;
                Ok(if *truth { term } else { term.not() })
            }
            Pattern::Variable { name, is_mutable } => {
                scope.push((name.clone(), self.new_cell(value, *is_mutable).cell));
                Ok(Term::truth(true))
            }
            Pattern::Shared(inner) => self.bind(inner, self.read(value)?, scope),
            Pattern::Fields(item, fields) => self.bind_fields(item.as_ref(), fields, value, scope),
            Pattern::Or(cases) => {
                let mut bound = Scope::new();
                let cases = cases.iter().map(|case| self.bind(case, value.clone(), &mut bound));
                let condition = Term::any(cases.collect::<Outcome<Vec<_>>>()?);
                if bound.is_empty() { Ok(condition) } else { unknown("a variable in a pattern with `|`") }
            }
        }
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
        let (mut condition, variant) = match (&value, item) {
            (Value::Struct(name, _), None) if name.is_empty() => (Term::truth(true), None),
            (Value::Struct(name, _), Some(Item { owner: None, name: wanted })) if name == wanted => {
                (Term::truth(true), None)
            }
            (Value::Enum(name, variants), Some(item))
                if item.owner.as_ref() == Some(name) && self.program.fields(item).is_some() =>
            {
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

    pub(super) fn run_match(&mut self, value: &Value, arms: &[Arm], scope: &Scope, line: &Line) -> Outcome<Value> {
        let mut possible = Vec::new();
        for arm in arms {
            let mut scope = scope.clone();
            let mut condition = self.bind(&arm.pattern, value.clone(), &mut scope)?;
            if let Some(guard) = arm.guard.as_ref().filter(|_| self.path.truth(&condition) != Some(false)) {
                condition = condition.and(&self.pure(|machine| machine.run_bool(guard, &scope))?);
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
