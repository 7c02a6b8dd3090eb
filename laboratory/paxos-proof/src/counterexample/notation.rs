//! Writes the values of a counterexample as the book does: `n1`, `b1.2`, `Promise b1.2 voted a in b1.1`.

use std::collections::BTreeSet;
use std::rc::Rc;

use crate::finite::{Finite, Model};
use crate::trusted::machine::RoleCall;
use crate::trusted::machine::library::is_in_quorum;
use crate::trusted::program::Statement;
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::term::{Operator, Sort, Term};
use crate::trusted::value::{Collection, Fields, Row, Table, Value, Variant};

pub(super) struct Notation {
    pub(super) finite: Finite,
    pub(super) model: Model,
}

/// The fields that are the same in each state.
pub(super) const HIDDEN: &[&str] = &["id", "quorums", "nodes", "phase"];

impl Notation {
    pub(super) fn holds(&self, term: &Term) -> bool {
        self.number(term) == 1
    }

    pub(super) fn term(&self, term: &Term) -> String {
        let number = self.number(term);
        match term.sort() {
            Sort::Bool => (number == 1).to_string(),
            Sort::Node => format!("n{number}"),
            Sort::Ballot if number == 0 => "b0.0".into(),
            Sort::Ballot => format!("b{}.{}", number.div_ceil(3), (number + 2) % 3 + 1),
            Sort::Slot => format!("s{number}"),
            Sort::Value => ["no-op", "a", "b"].get(number as usize).copied().unwrap_or("c").into(),
            Sort::Quorum1 | Sort::Quorum2 => {
                let is_member = |node: &u64| self.holds(&is_in_quorum(&Term::literal(Sort::Node, *node), term));
                let nodes: Vec<String> = (1..=3).filter(is_member).map(|node| format!("n{node}")).collect();
                format!("{{{}}}", nodes.join(","))
            }
            Sort::Number | Sort::Other => number.to_string(),
        }
    }

    pub(super) fn quorums(&self, sort: Sort) -> String {
        let all: BTreeSet<String> = (1..=3).map(|number| self.term(&Term::literal(sort, number))).collect();
        Vec::from_iter(all).join(" ")
    }

    /// The text in `#[shown]`, with these values for its names.
    pub(super) fn sentence(&self, statement: &Statement, values: &[(Rc<str>, Term)]) -> String {
        let slot = ("SLOT".into(), Term::arbitrary_slot());
        let plain = || values.iter().fold(statement.name.to_string(), |text, (name, _)| format!("{text} {{{name}}}"));
        let text = statement.sentence.clone().unwrap_or_else(plain);
        values.iter().chain([&slot]).fold(text, |text, (name, it)| text.replace(&format!("{{{name}}}"), &self.term(it)))
    }

    pub(super) fn event(&self, event: &Value) -> Outcome<String> {
        let variant = self.variant(event)?;
        Ok(match (&*variant.name, &*variant.fields) {
            ("Receive", [(_, from), (_, message)]) => {
                format!("receives {} from {}", self.value(message)?, self.value(from)?)
            }
            ("Request", [(_, request)]) => format!("receives the request {}", self.value(request)?),
            ("Timeout", [(_, timer)]) => format!("handles the timeout {}", self.value(timer)?),
            _ => "starts".into(),
        })
    }

    pub(super) fn call(&self, call: &RoleCall) -> Outcome<String> {
        let mut text = format!("calls `{}`", call.method);
        for (index, argument) in call.arguments.iter().enumerate() {
            text += if index == 0 { " with " } else { ", " };
            text += &self.value(argument)?;
        }
        Ok(text)
    }

    pub(super) fn value(&self, value: &Value) -> Outcome<String> {
        Ok(match value {
            Value::Term(term) => self.term(term),
            Value::Struct(name, _) if &**name == "Vote" => {
                format!("{} in {}", self.value(&value.field("value")?)?, self.value(&value.field("ballot")?)?)
            }
            Value::Struct(_, fields) => self.fields(fields)?,
            Value::Enum(owner, _) => {
                let Variant { name, fields, .. } = self.variant(value)?;
                match (&**owner, &**fields) {
                    ("Option", []) => "none".into(),
                    ("Option", [(_, content)]) => self.value(content)?,
                    (_, []) => name.to_string(),
                    ("Message" | "Record", _) => format!("{name}{}", self.words(fields)?),
                    _ => format!("{name} {}", self.fields(fields)?),
                }
            }
            Value::Table(Collection::Set, table) => {
                let keys = self.rows(table)?.iter().map(|row| self.value(&row.key)).collect::<Outcome<Vec<_>>>()?;
                format!("{{{}}}", keys.join(","))
            }
            Value::Table(_, table) => {
                let pair = |row: &Row| Ok(format!("{}: {}", self.value(&row.key)?, self.value(&row.item)?));
                format!("{{{}}}", self.rows(table)?.iter().map(pair).collect::<Outcome<Vec<_>>>()?.join(", "))
            }
            other => other.type_name(),
        })
    }

    /// The rows that the table has.
    pub(super) fn rows(&self, table: &Table) -> Outcome<Vec<Row>> {
        let Some(any) = table.generic_row()? else { return Ok(Vec::new()) };
        let variables = any.key.leaves()?;
        let mut rows = Vec::new();
        for values in self.finite.tuples(variables.iter().map(Term::sort)) {
            let key = any.key.map_terms(&mut |leaf| leaf.substitute(&variables, &values))?;
            rows.extend(table.row_at(&key)?.filter(|row| self.holds(&row.is_present)));
        }
        Ok(rows)
    }

    /// An atom that does not matter has the first value of its sort.
    fn number(&self, term: &Term) -> u64 {
        let known = |atom: &_, sort| Some(self.model.get(atom).copied().unwrap_or(self.finite.domain(sort)[0]));
        self.finite.expand(term, &known).as_literal().expect("every atom should have a value")
    }

    pub(super) fn variant<'a>(&self, value: &'a Value) -> Outcome<&'a Variant> {
        match value {
            Value::Enum(_, variants) if let Some(variant) = variants.iter().find(|it| self.holds(&it.condition)) => {
                Ok(variant)
            }
            _ => unsupported(format!("displaying this variant of `{}`", value.type_name())),
        }
    }

    fn fields(&self, fields: &Fields) -> Outcome<String> {
        let mut parts = Vec::new();
        for (name, value) in fields.iter().filter(|(name, _)| !HIDDEN.contains(&&**name)) {
            let is_numbered = name.starts_with(|first: char| first.is_ascii_digit());
            parts.push(if is_numbered { self.value(value)? } else { format!("{name} {}", self.value(value)?) });
        }
        Ok(if parts.len() == 1 { parts.remove(0) } else { format!("({})", parts.join(", ")) })
    }

    /// The fields of a message or a record, each after a space.
    fn words(&self, fields: &Fields) -> Outcome<String> {
        let mut text = String::new();
        for (name, value) in fields.iter().filter(|(name, _)| !HIDDEN.contains(&&**name)) {
            let shown = self.value(value)?;
            text += &match &**name {
                "accepted" if shown == "none" => String::new(),
                "accepted" => format!(" voted {shown}"),
                "first" => format!(" from {shown}"),
                "promised" => format!(" for {shown}"),
                "chosen_below" => format!(" chosen below {shown}"),
                "missing" => format!(" learned below {shown}"),
                _ => format!(" {shown}"),
            };
        }
        Ok(text)
    }
}

pub(super) fn name_of(variable: &Term) -> Option<Rc<str>> {
    if let Operator::Variable { name, .. } = variable.operator() { Some(name.clone()) } else { None }
}
