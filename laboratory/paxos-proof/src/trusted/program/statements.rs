//! Reads the *statements* (claims, invariants, contracts and so on) in `claims/` and `invariants/`. Each is a function
//! whose attributes give its kind.

use std::rc::Rc;

use super::restrictions::{attribute_arguments, is_reserved};
use super::{Function, FunctionKind, Program, Statement, StatementKind};
use crate::trusted::stop::{Outcome, missing, unsupported};
use crate::trusted::syntax::{Name, Reader, compact_text};

impl Program {
    pub(super) fn add_statement(&mut self, reader: &Reader, function: &syn::ItemFn) -> Outcome<()> {
        let name: Name = function.sig.ident.to_string().into();
        // The invariants aren't trusted, so they must not be able to replace a library function.
        if is_reserved(&name) || self.protocol.has_type(&name) {
            return unsupported(format!(
                "a function with the name `{name}`, which could be confused with another item"
            ));
        }

        let code = Rc::new(reader.read_function(&function.sig, &function.block)?);

        let mut kind = None;
        let mut sentence = None;
        let mut uses = Vec::new();
        let mut target_function = None;
        let mut is_claim = false;
        for attribute in &function.attrs {
            let attribute_name = compact_text(attribute.path());
            is_claim |= attribute_name == "claim";
            if ["not_during", "in_loop", "in_quiet_loop", "before"].contains(&attribute_name.as_str()) {
                target_function = attribute_arguments(attribute)?.pop();
            }

            match (attribute_name.as_str(), code.parameters.len()) {
                ("doc", _) | ("not_during", 1) => {}
                ("history", _) => kind = Some(StatementKind::History),
                ("claim" | "lemma", 0) => kind = Some(StatementKind::Consequence),
                ("invariant", 0) => kind = Some(StatementKind::MessageInvariant),
                ("claim" | "invariant", 1) => kind = Some(StatementKind::NodeInvariant),
                ("in_loop", _) => kind = Some(StatementKind::LoopInvariant),
                ("in_quiet_loop", _) => kind = Some(StatementKind::QuietLoopInvariant),
                ("before", _) => kind = Some(StatementKind::Contract),
                ("shown", _) => {
                    let text = attribute.parse_args::<syn::LitStr>().or_else(|_| reader.reject(attribute))?;
                    sentence = Some(text.value());
                }
                ("uses", _) => uses.extend(attribute_arguments(attribute)?),
                _ => return reader.reject(attribute),
            }
        }

        let function_kind =
            if kind == Some(StatementKind::History) { FunctionKind::History } else { FunctionKind::Plain };
        self.define(name.to_string(), Function::new(function_kind, Ok(code.clone())))?;
        if let Some(kind) = kind {
            self.statements.push(Statement { name, kind, code, sentence, uses, function: target_function, is_claim });
        }
        Ok(())
    }

    /// Checks that everything that the statements refer to exists. Otherwise, a rename in the source would silently
    /// disable an attribute, and the proof would fail as if the code were unsafe.
    pub(super) fn check_statements(&self) -> Outcome<()> {
        for statement in &self.statements {
            self.check_references(statement).map_err(|stop| stop.at_line(&statement.code.body.line))?;
        }
        Ok(())
    }

    fn check_references(&self, statement: &Statement) -> Outcome<()> {
        for name in &statement.uses {
            if self.statements.iter().all(|other| other.name != *name) {
                return missing(format!("the invariant `{name}`"));
            }
        }

        let Some(name) = &statement.function else { return Ok(()) };
        let matches_name = |full_name: &str| full_name == &**name || full_name.ends_with(&format!("::{name}"));
        let functions: Vec<_> = self.functions.iter().filter(|(full_name, _)| matches_name(full_name)).collect();
        if functions.is_empty() {
            return missing(format!("the function `{name}`"));
        }

        let has_token =
            |text: &str| functions.iter().any(|(_, function)| function.tokens.iter().any(|token| token == text));
        let has_loop = ["for", "for_each", "loop", "while"].into_iter().any(has_token);
        if statement.kind != StatementKind::Contract && !has_loop {
            return missing(format!("a loop in `{name}`"));
        }

        // `machine/loops.rs` explains `old__`, `__` and `done`.
        for parameter in statement.code.parameters.iter().filter(|_| statement.is_loop_invariant()) {
            let variable = parameter.name().trim_start_matches("old__").split("__").next().unwrap_or_default();
            if variable != "done" && !has_token(variable) {
                return missing(format!("the variable `{variable}`"));
            }
        }
        Ok(())
    }
}

impl Statement {
    pub(crate) const fn is_loop_invariant(&self) -> bool {
        matches!(self.kind, StatementKind::LoopInvariant | StatementKind::QuietLoopInvariant)
    }
}
