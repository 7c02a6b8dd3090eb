//! Matches symbolic values against patterns, and evaluates `match` expressions.

use super::Machine;
use crate::trusted::stop::{Line, Outcome, Stop, missing, unsupported};
use crate::trusted::syntax::{Arm, Item, LetCondition, Name, Pattern};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::{Place, Projection, Scope, Value, find_variant};

impl Machine<'_> {
    /// Returns the condition under which the value matches the pattern. Unless it can never match, this also adds the
    /// pattern's variables to the scope.
    pub(super) fn bind(&mut self, pattern: &Pattern, value: Value, scope: &mut Scope) -> Outcome<Term> {
        match pattern {
            Pattern::Wildcard => Ok(Term::boolean(true)),
            Pattern::Bool(expected) => {
                let term = self.dereference(value)?.to_term(Sort::Bool)?;
                Ok(if *expected { term } else { term.not() })
            }
            Pattern::Number(number) => {
                self.dereference(value)?.equals(&Term::literal(self.program.protocol.number_sort(), *number).into())
            }
            Pattern::Variable { name, is_mutable } => {
                scope.push((name.clone(), self.new_cell(value, *is_mutable).cell));
                Ok(Term::boolean(true))
            }
            Pattern::SharedRef(inner) => self.bind(inner, self.dereference(value)?, scope),
            Pattern::Fields(item, fields) => self.bind_fields(item.as_ref(), fields, value, scope),
            Pattern::Or(alternatives) => {
                let mut bindings = Scope::new();
                let condition = self.bind_alternatives(alternatives, &value, &mut bindings)?;
                if !bindings.is_empty() && pattern.is_ambiguous() {
                    return unsupported("binding a variable in patterns with `|` that can overlap");
                }
                scope.extend(bindings);
                Ok(condition)
            }
        }
    }

    /// Matches an or-pattern. Each variable gets its value from the first alternative that matches.
    fn bind_alternatives(&mut self, alternatives: &[Pattern], value: &Value, scope: &mut Scope) -> Outcome<Term> {
        let mut condition = Term::boolean(false);
        for alternative in alternatives {
            let mut bindings = Scope::new();
            let matches = self.bind(alternative, value.clone(), &mut bindings)?;
            for (name, cell) in bindings {
                let cell_value = |cell| self.get(&Place { cell, projections: Vec::new() });
                let mut merged_value = cell_value(cell)?;
                if let Some(&(_, earlier_cell)) = scope.iter().rfind(|(earlier_name, _)| *earlier_name == name) {
                    merged_value = Value::if_else(&condition, &cell_value(earlier_cell)?, &merged_value)?;
                }

                let is_mutable = false;
                scope.push((name, self.new_cell(merged_value, is_mutable).cell));
            }
            condition = condition.or(&matches);
        }
        Ok(condition)
    }

    pub(super) fn bind_irrefutable(&mut self, pattern: &Pattern, value: Value, scope: &mut Scope) -> Outcome<()> {
        if self.bind(pattern, value, scope)?.is(true) { Ok(()) } else { unsupported("a pattern that can fail here") }
    }

    /// Matches a struct, tuple or variant pattern. If the value is a mutable reference, the pattern binds mutable
    /// references to its fields.
    fn bind_fields(
        &mut self,
        item: Option<&Item>,
        fields: &[(Name, Pattern)],
        value: Value,
        scope: &mut Scope,
    ) -> Outcome<Term> {
        let place =
            if let Value::Reference(place) = &value { Some(self.follow_references(place.clone())?) } else { None };
        let value = self.dereference(value)?;

        if let Some(item) = item {
            self.check_fields_exist(item, fields)?;
        }

        let (mut condition, variant) = match (&value, item) {
            (Value::Struct(name, _), None) if name.is_empty() => (Term::boolean(true), None),
            (Value::Struct(name, _), Some(Item { owner: None, name: expected })) if name == expected => {
                (Term::boolean(true), None)
            }
            (Value::Enum(name, variants), Some(item)) if item.owner.as_ref() == Some(name) => {
                let Some(variant) = find_variant(variants, &item.name) else { return Ok(Term::boolean(false)) };
                (variant.condition.clone(), Some(&item.name))
            }
            _ => return unsupported(format!("this pattern for `{}`", value.type_name())),
        };

        for (field, pattern) in fields {
            let projection = match variant {
                Some(variant) => Projection::VariantField { variant: variant.clone(), field: field.clone() },
                None => Projection::Field(field.clone()),
            };
            let part = match &place {
                Some(place) => Value::Reference(place.join(projection)),
                None => value.project(&projection)?,
            };
            condition = condition.and(&self.bind(pattern, part, scope)?);
        }
        Ok(condition)
    }

    fn check_fields_exist(&self, item: &Item, fields: &[(Name, Pattern)]) -> Outcome<()> {
        let Some(field_types) = self.program.field_types(item) else {
            return missing(format!("`{}`", item.full_name()));
        };

        for (name, _) in fields {
            if field_types.iter().all(|(field, _)| field != name) {
                return missing(format!("the field `{name}` of `{}`", item.full_name()));
            }
        }
        Ok(())
    }

    /// Returns the conjunction of `condition` and the guard. Each part of the guard runs only if `condition` and the
    /// earlier parts hold.
    fn run_guard(&mut self, mut condition: Term, guard: &[LetCondition], scope: &mut Scope) -> Outcome<Term> {
        for part in guard {
            let Some(value) = self.run_conditionally(&condition, &|machine| machine.run(&part.value, scope))? else {
                return Ok(Term::boolean(false));
            };
            condition = condition.and(&self.bind(&part.pattern, value, scope)?);
        }
        Ok(condition)
    }

    /// Evaluates a `match`. In pure code, the results of all possible arms are merged. Otherwise, this path takes one
    /// arm.
    pub(super) fn run_match(&mut self, value: &Value, arms: &[Arm], scope: &Scope, line: &Line) -> Outcome<Value> {
        let mut possible_arms = Vec::new();
        let write_count = self.writes.len();
        for arm in arms {
            // rustc lets a guard modify the parts of the value that no pattern inspects.
            if self.writes.len() != write_count && arm.pattern.has_variables() {
                return unsupported("binding a variable in a match arm after a guard that changes something");
            }

            let mut scope = scope.clone();
            let mut condition = self.bind(&arm.pattern, value.clone(), &mut scope)?;
            // Rust may run the guard once for each way to match, so it must then be pure.
            if arm.pattern.is_ambiguous() || arm.guard.iter().any(|part| part.pattern.is_ambiguous()) {
                condition = self.run_pure(|machine| machine.run_guard(condition, &arm.guard, &mut scope))?;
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

            let truth = self.path.known_truth(&condition);
            if truth != Some(false) {
                possible_arms.push((condition, self.run(&arm.body, &scope)?));
            }
            if truth == Some(true) {
                break;
            }
        }

        // rustc has checked that the match is exhaustive, so the last possible arm needs no condition.
        let Some((_, mut result)) = possible_arms.pop() else { return self.panic(line) };
        for (condition, value) in possible_arms.iter().rev() {
            // Only plain data can be merged. Anything else requires forking the path.
            result = Value::if_else(condition, value, &result).map_err(|_| Stop::Impure)?;
        }
        Ok(result)
    }
}
