//! Parses the `Debug` output of a real value into a tree, and compares that tree with the interpreter's symbolic
//! values.
//!
//! The roles' fields are private, so their `Debug` output is the only way for a test to see their state.

use std::iter::Peekable;
use std::vec::IntoIter;

use crate::finite::{Model, as_atom};
use crate::trusted::term::{Operator, Sort, Term};
use crate::trusted::value::{Collection, Fields, Table, Value, find_variant};

/// A parsed value in one of the forms `name`, `name(children)`, `name { children }`, `[children]` or `{children}`.
#[derive(Clone, Default)]
pub(super) struct DebugTree {
    name: String,
    /// The field name or map key under which the parent stores this value.
    key: Option<Box<Self>>,
    children: Vec<Self>,
}

impl DebugTree {
    pub(super) fn parse(text: &str) -> Self {
        // Put spaces around punctuation, so that splitting at whitespace yields the tokens. A range `a..b` becomes two
        // children.
        let mut spaced_text = String::new();
        for character in text.replace("..", ",").chars() {
            if character.is_ascii_punctuation() && character != '_' {
                spaced_text.extend([' ', character, ' ']);
            } else {
                spaced_text.push(character);
            }
        }

        let tokens: Vec<&str> = spaced_text.split_whitespace().collect();
        Self::parse_tokens(&mut tokens.into_iter().peekable())
    }

    fn parse_tokens(tokens: &mut Peekable<IntoIter<&str>>) -> Self {
        let name = tokens.next_if(|token| token.starts_with(char::is_alphanumeric)).unwrap_or_default();
        let mut tree = Self { name: name.into(), ..Self::default() };
        if tokens.next_if(|token| "({[".contains(token)).is_none() {
            assert!(!name.is_empty(), "unexpected {:?}", tokens.peek());
            return tree;
        }

        while tokens.next_if(|token| ")}]".contains(token)).is_none() {
            let mut child = Self::parse_tokens(tokens);
            if tokens.next_if_eq(&":").is_some() {
                child = Self { key: Some(Box::new(child)), ..Self::parse_tokens(tokens) };
            }
            tree.children.push(child);
            tokens.next_if_eq(&",");
        }

        tree.with_slots_as_keys()
    }

    /// Converts `Slots`, `SharedSlots` and `Proposals` to the interpreter's representation, which uses maps keyed by
    /// slot. Other types are unchanged.
    fn with_slots_as_keys(self) -> Self {
        match (self.name.as_str(), self.children.as_slice()) {
            ("Slots", [list]) => {
                let entries = list.children.iter().map(|pair| {
                    let (slot, value) = (&pair.children[0], &pair.children[1]);
                    (slot.to_number(), value)
                });
                Self::slot_map(entries)
            }
            ("SharedSlots", [chunks]) => Self::slot_map(chunks.children.iter().flat_map(|chunk| {
                // A chunk holds either a range of a shared list or a single value.
                let values = match chunk.children.as_slice() {
                    [list, start, end] => &list.children[start.to_number() as usize..end.to_number() as usize],
                    single_value => single_value,
                };
                let first_slot = chunk.key.as_ref().expect("a piece has a slot").to_number();
                (first_slot..).zip(values)
            })),
            ("Proposals", [first, ballot, votes]) => {
                let end = Self::slot(first.to_number() + votes.children.len() as u64);
                let vote_values = votes.children.iter().map(|vote| &vote.children[1]);
                let values = Self::slot_map((first.to_number()..).zip(vote_values));
                Self { children: vec![first.clone(), end, ballot.clone(), values], ..Self::default() }
            }
            _ => self,
        }
    }

    /// Builds a map from records or outputs, keyed by the slot in their first field. Returns `None` unless the slots
    /// are strictly increasing.
    pub(super) fn keyed_by_slot(items: &[&Self]) -> Option<Self> {
        let entries = items.iter().map(|item| (item.children[0].to_number(), *item));
        let is_increasing = entries.clone().is_sorted_by(|(slot, _), (next_slot, _)| slot < next_slot);
        is_increasing.then(|| Self::slot_map(entries))
    }

    fn slot_map<'a>(entries: impl Iterator<Item = (u64, &'a Self)>) -> Self {
        let children = entries.map(|(slot, item)| Self { key: Some(Box::new(Self::slot(slot))), ..item.clone() });
        Self { children: children.collect(), ..Self::default() }
    }

    fn slot(number: u64) -> Self {
        Self::parse(&format!("Slot({number})"))
    }

    /// Returns the highest ballot or slot in this tree (depending on `sort`), encoded as a number.
    pub(super) fn highest(&self, sort: Sort) -> u64 {
        let root_number = if self.name == format!("{sort:?}") { self.to_number() } else { 0 };
        self.children.iter().chain(self.key.as_deref()).map(|child| child.highest(sort)).fold(root_number, u64::max)
    }

    /// Encodes this scalar value as a number, as described in `finite.rs`.
    fn to_number(&self) -> u64 {
        match (self.name.as_str(), self.children.as_slice()) {
            ("Ballot", [round, node]) => (round.to_number() - 1) * 3 + node.to_number(),
            ("NodeId" | "Slot" | "Command", [inner]) => inner.to_number(),
            ("false" | "Noop", []) => 0,
            ("true", []) => 1,
            (name, _) => name.trim_start_matches('n').parse().unwrap_or_else(|_| panic!("{name} is not a number")),
        }
    }

    /// Encodes a map key or set element as one number for each of its fields.
    fn key_numbers(&self) -> Vec<u64> {
        if self.name == "Vote" || self.name.is_empty() {
            self.children.iter().map(Self::to_number).collect()
        } else {
            vec![self.to_number()]
        }
    }
}

/// Returns a formula that holds if the symbolic `value` equals the real value in `tree`.
pub(super) fn equals_tree(value: &Value, tree: &DebugTree) -> Term {
    let fields_match = |fields: &Fields| {
        Term::all(fields.iter().zip(&tree.children).map(|((_, field), child)| equals_tree(field, child)))
    };

    match value {
        Value::Term(term) => term.equals(&Term::literal(term.sort(), tree.to_number())),
        Value::Struct(_, fields) => fields_match(fields),
        Value::Enum(_, variants) => find_variant(variants, &tree.name)
            .map_or_else(|| Term::boolean(false), |variant| variant.condition.and(&fields_match(&variant.fields))),
        Value::Table(kind, table) => table_equals_tree(*kind, table, tree),
        Value::List(items) if items.len() != tree.children.len() => Term::boolean(false),
        Value::List(items) => Term::all(items.iter().zip(&tree.children).map(|(item, child)| equals_tree(item, child))),
        other => panic!("{} is not a data type", other.type_name()),
    }
}

/// Returns a formula that holds if a symbolic set or map contains exactly the entries in `tree`.
fn table_equals_tree(kind: Collection, table: &Table, tree: &DebugTree) -> Term {
    let Some(generic_row) = table.generic_row().unwrap() else { return Term::boolean(tree.children.is_empty()) };

    let mut conditions = Vec::new();
    let mut is_extra_row = generic_row.is_present.clone();
    for entry in &tree.children {
        let mut numbers = entry.key.as_deref().unwrap_or(entry).key_numbers().into_iter();
        let key = generic_row.key.map_terms(&mut |leaf| Term::literal(leaf.sort(), numbers.next().unwrap())).unwrap();
        let row = table.row_at(&key).unwrap().unwrap();

        conditions.push(row.is_present);
        if kind != Collection::Set {
            conditions.push(equals_tree(&row.item, entry));
        }

        is_extra_row = is_extra_row.and(&generic_row.key.equals(&key).unwrap().not());
    }

    let has_no_extra_rows = is_extra_row.not().for_all(&generic_row.key.leaves().unwrap());
    Term::all(conditions).and(&has_no_extra_rows)
}

/// Adds the values to `model` that make a formula from [`equals_tree`] evaluate to `truth`. The formula's quantifiers
/// only rule out extra keys, and can be skipped because keys are absent by default.
pub(super) fn extend_model(model: &mut Model, formula: &Term, truth: bool) {
    match (formula.operator(), formula.operands()) {
        (Operator::And, conjuncts) => {
            for conjunct in conjuncts {
                extend_model(model, conjunct, truth);
            }
        }
        (Operator::Not, [inner]) => extend_model(model, inner, !truth),
        (Operator::Equal, [symbol, number]) => _ = model.insert(as_atom(symbol).unwrap(), number.as_literal().unwrap()),
        (Operator::Symbol(_), _) => _ = model.insert(as_atom(formula).unwrap(), truth.into()),
        (Operator::ForAll(_) | Operator::Literal(1), _) => {}
        _ => panic!("{formula} does not describe a value"),
    }
}
