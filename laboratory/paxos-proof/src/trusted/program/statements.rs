//! Reads the functions of `claims/` and `invariants/`. Their attributes say what each one is.

use std::rc::Rc;

use super::guards::{is_taken, names_in};
use super::{Form, Function, Program, Role, Statement};
use crate::trusted::stop::{Outcome, missing, unknown};
use crate::trusted::syntax::{Name, Reader, text_of};

impl Program {
    pub(super) fn add_statement(&mut self, reader: &Reader, function: &syn::ItemFn) -> Outcome<()> {
        let name: Name = function.sig.ident.to_string().into();
        // The invariants are not trusted, so they must not replace a function of the library.
        if is_taken(&name) || self.protocol.has_type(&name) {
            return unknown(format!("a function with the name `{name}`, which could be confused with another item"));
        }
        let code = Rc::new(reader.function(&function.sig, &function.block)?);
        let mut role = None;
        let mut sentence = None;
        let mut uses = Vec::new();
        let mut of_function = None;
        let mut is_claim = false;
        for attribute in &function.attrs {
            let word = text_of(attribute.path());
            is_claim |= word == "claim";
            if ["not_during", "in_loop", "in_quiet_loop", "before"].contains(&word.as_str()) {
                of_function = names_in(attribute)?.pop();
            }
            match (word.as_str(), code.parameters.len()) {
                ("doc", _) | ("not_during", 1) => {}
                ("history", _) => role = Some(Role::History),
                ("claim" | "lemma", 0) => role = Some(Role::Consequence),
                ("invariant", 0) => role = Some(Role::OfMessages),
                ("claim" | "invariant", 1) => role = Some(Role::OfNode),
                ("in_loop", _) => role = Some(Role::OfLoop),
                ("in_quiet_loop", _) => role = Some(Role::OfQuietLoop),
                ("before", _) => role = Some(Role::Contract),
                ("shown", _) => {
                    let text = attribute.parse_args::<syn::LitStr>().or_else(|_| reader.refuse(attribute))?;
                    sentence = Some(text.value());
                }
                ("uses", _) => uses.extend(names_in(attribute)?),
                _ => return reader.refuse(attribute),
            }
        }
        let form = if role == Some(Role::History) { Form::History } else { Form::Plain };
        self.define(name.to_string(), Function::new(form, Ok(code.clone())))?;
        if let Some(role) = role {
            self.statements.push(Statement { name, role, code, sentence, uses, function: of_function, is_claim });
        }
        Ok(())
    }

    /// After a rename, an attribute would silently have no effect, and the proof would fail as if the code were unsafe.
    pub(super) fn check_statements(&self) -> Outcome<()> {
        self.statements.iter().try_for_each(|it| self.check_names(it).map_err(|stop| stop.at(&it.code.body.line)))
    }

    fn check_names(&self, statement: &Statement) -> Outcome<()> {
        if let Some(name) = statement.uses.iter().find(|name| self.statements.iter().all(|it| it.name != **name)) {
            return missing(format!("the invariant `{name}`"));
        }
        let Some(name) = &statement.function else { return Ok(()) };
        let is_named = |full: &str| full == &**name || full.ends_with(&format!("::{name}"));
        let functions: Vec<_> = self.functions.iter().filter(|(full, _)| is_named(full)).collect();
        if functions.is_empty() {
            return missing(format!("the function `{name}`"));
        }
        let is_loop = |word: &String| ["for", "for_each", "loop", "while"].contains(&word.as_str());
        if statement.role != Role::Contract && !functions.iter().any(|(_, it)| it.words.iter().any(is_loop)) {
            return missing(format!("a loop in `{name}`"));
        }
        for parameter in statement.code.parameters.iter().filter(|_| statement.is_of_loop()) {
            let variable = parameter.name().trim_start_matches("old__").split("__").next().unwrap_or_default();
            if variable != "done" && !functions.iter().any(|(_, it)| it.words.iter().any(|word| word == variable)) {
                return missing(format!("the variable `{variable}`"));
            }
        }
        Ok(())
    }
}

impl Statement {
    pub(crate) const fn is_of_loop(&self) -> bool {
        matches!(self.role, Role::OfLoop | Role::OfQuietLoop)
    }
}
