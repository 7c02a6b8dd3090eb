//! Formats the values in a counterexample using the book's notation. For example, `n1` is a node, `b1.2` is the ballot
//! of node 2 in round 1, and `Promise b1.2 voted a in b1.1` is a message.

use std::collections::BTreeSet;
use std::rc::Rc;

use crate::finite::{FiniteCluster, Model};
use crate::trusted::machine::RoleCall;
use crate::trusted::machine::library::is_in_quorum;
use crate::trusted::program::Statement;
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::term::{Operator, Sort, Term};
use crate::trusted::value::{Collection, Fields, Row, Table, Value, Variant};

/// Evaluates and formats symbolic values, using the concrete values from one counterexample.
pub(super) struct Notation {
    pub(super) cluster: FiniteCluster,
    /// The values that z3 found for the symbols.
    pub(super) model: Model,
}

/// The fields that are left out of a counterexample, such as a node's fixed configuration.
pub(super) const HIDDEN_FIELDS: &[&str] = &["id", "quorums", "nodes", "phase"];

impl Notation {
    /// Returns whether a formula is true in the counterexample.
    pub(super) fn holds(&self, term: &Term) -> bool {
        self.evaluate(term) == 1
    }

    /// Formats a scalar value by decoding its number, as described in `finite.rs`.
    pub(super) fn format_term(&self, term: &Term) -> String {
        let number = self.evaluate(term);
        match term.sort() {
            Sort::Bool => (number == 1).to_string(),
            Sort::Node => format!("n{number}"),
            Sort::Ballot if number == 0 => "b0.0".into(),
            Sort::Ballot => {
                let round = number.div_ceil(3);
                let node = (number + 2) % 3 + 1;
                format!("b{round}.{node}")
            }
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

    /// Lists the distinct quorums of one phase.
    pub(super) fn format_quorums(&self, sort: Sort) -> String {
        let quorums: BTreeSet<String> = (1..=3).map(|number| self.format_term(&Term::literal(sort, number))).collect();
        Vec::from_iter(quorums).join(" ")
    }

    /// Fills in the placeholders in a statement's `#[shown]` text. A statement without that attribute is formatted as
    /// its name followed by the values.
    pub(super) fn format_sentence(&self, statement: &Statement, bindings: &[(Rc<str>, Term)]) -> String {
        let default_template =
            || bindings.iter().fold(statement.name.to_string(), |text, (name, _)| format!("{text} {{{name}}}"));
        let mut sentence = statement.sentence.clone().unwrap_or_else(default_template);

        let slot_binding = ("SLOT".into(), Term::arbitrary_slot());
        for (name, value) in bindings.iter().chain([&slot_binding]) {
            sentence = sentence.replace(&format!("{{{name}}}"), &self.format_term(value));
        }
        sentence
    }

    /// Formats an event as a verb phrase, such as "receives … from n1".
    pub(super) fn format_event(&self, event: &Value) -> Outcome<String> {
        let variant = self.active_variant(event)?;
        Ok(match (&*variant.name, &*variant.fields) {
            ("Receive", [(_, from), (_, message)]) => {
                format!("receives {} from {}", self.format_value(message)?, self.format_value(from)?)
            }
            ("Request", [(_, request)]) => format!("receives the request {}", self.format_value(request)?),
            ("Timeout", [(_, timer)]) => format!("handles the timeout {}", self.format_value(timer)?),
            _ => "starts".into(),
        })
    }

    /// Formats a call to a role's method as a verb phrase.
    pub(super) fn format_call(&self, call: &RoleCall) -> Outcome<String> {
        let mut text = format!("calls `{}`", call.method);
        for (index, argument) in call.arguments.iter().enumerate() {
            text += if index == 0 { " with " } else { ", " };
            text += &self.format_value(argument)?;
        }
        Ok(text)
    }

    pub(super) fn format_value(&self, value: &Value) -> Outcome<String> {
        Ok(match value {
            Value::Term(term) => self.format_term(term),
            Value::Struct(name, _) if &**name == "Vote" => {
                let voted_value = self.format_value(&value.field("value")?)?;
                let ballot = self.format_value(&value.field("ballot")?)?;
                format!("{voted_value} in {ballot}")
            }
            Value::Struct(_, fields) => self.format_fields(fields)?,
            Value::Enum(enum_name, _) => {
                let Variant { name, fields, .. } = self.active_variant(value)?;
                match (&**enum_name, &**fields) {
                    ("Option", []) => "none".into(),
                    ("Option", [(_, content)]) => self.format_value(content)?,
                    (_, []) => name.to_string(),
                    ("Message" | "Record", _) => format!("{name}{}", self.format_message_fields(fields)?),
                    _ => format!("{name} {}", self.format_fields(fields)?),
                }
            }
            Value::Table(Collection::Set, table) => {
                let mut keys = Vec::new();
                for row in self.present_rows(table)? {
                    keys.push(self.format_value(&row.key)?);
                }
                format!("{{{}}}", keys.join(","))
            }
            Value::Table(_, table) => {
                let mut entries = Vec::new();
                for row in self.present_rows(table)? {
                    entries.push(format!("{}: {}", self.format_value(&row.key)?, self.format_value(&row.item)?));
                }
                format!("{{{}}}", entries.join(", "))
            }
            other => other.type_name(),
        })
    }

    /// Returns the rows that a symbolic table contains in the counterexample, by trying every possible key.
    pub(super) fn present_rows(&self, table: &Table) -> Outcome<Vec<Row>> {
        let Some(generic_row) = table.generic_row()? else { return Ok(Vec::new()) };
        let variables = generic_row.key.leaves()?;

        let mut rows = Vec::new();
        for values in self.cluster.cartesian_product(variables.iter().map(Term::sort)) {
            let key = generic_row.key.map_terms(&mut |leaf| leaf.substitute(&variables, &values))?;
            rows.extend(table.row_at(&key)?.filter(|row| self.holds(&row.is_present)));
        }
        Ok(rows)
    }

    /// Evaluates a term to a number. An atom that doesn't affect the counterexample gets the first value of its sort.
    fn evaluate(&self, term: &Term) -> u64 {
        let value_of = |atom: &_, sort| Some(self.model.get(atom).copied().unwrap_or(self.cluster.domain(sort)[0]));
        self.cluster.expand(term, &value_of).as_literal().expect("every atom should have a value")
    }

    /// Returns the variant that a symbolic enum has in the counterexample.
    pub(super) fn active_variant<'a>(&self, value: &'a Value) -> Outcome<&'a Variant> {
        match value {
            Value::Enum(_, variants)
                if let Some(variant) = variants.iter().find(|variant| self.holds(&variant.condition)) =>
            {
                Ok(variant)
            }
            _ => unsupported(format!("displaying this variant of `{}`", value.type_name())),
        }
    }

    /// Formats fields as `(name value, …)`. Tuple fields have no name, and a single field has no parentheses.
    fn format_fields(&self, fields: &Fields) -> Outcome<String> {
        let mut parts = Vec::new();
        for (name, value) in fields.iter().filter(|(name, _)| !HIDDEN_FIELDS.contains(&&**name)) {
            let is_tuple_field = name.starts_with(|first: char| first.is_ascii_digit());
            parts.push(if is_tuple_field {
                self.format_value(value)?
            } else {
                format!("{name} {}", self.format_value(value)?)
            });
        }

        Ok(if parts.len() == 1 { parts.remove(0) } else { format!("({})", parts.join(", ")) })
    }

    /// Formats the fields of a message or record as a phrase, with a space before each field.
    fn format_message_fields(&self, fields: &Fields) -> Outcome<String> {
        let mut text = String::new();
        for (name, value) in fields.iter().filter(|(name, _)| !HIDDEN_FIELDS.contains(&&**name)) {
            let value_text = self.format_value(value)?;
            text += &match &**name {
                "accepted" if value_text == "none" => String::new(),
                "accepted" => format!(" voted {value_text}"),
                "first" => format!(" from {value_text}"),
                "promised" => format!(" for {value_text}"),
                "chosen_below" => format!(" chosen below {value_text}"),
                "missing" => format!(" learned below {value_text}"),
                _ => format!(" {value_text}"),
            };
        }
        Ok(text)
    }
}

/// Returns the name of a variable, or `None` for any other kind of term.
pub(super) fn variable_name(term: &Term) -> Option<Rc<str>> {
    if let Operator::Variable { name, .. } = term.operator() { Some(name.clone()) } else { None }
}
