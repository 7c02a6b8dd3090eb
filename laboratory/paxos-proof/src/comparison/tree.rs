//! Reads the text of `{:?}`. The fields of the roles are private, so this is the only view of a real state.

use std::iter::Peekable;
use std::vec::IntoIter;

use crate::finite::{Model, atom};
use crate::trusted::term::{Operator, Sort, Term};
use crate::trusted::value::{Collection, Fields, Table, Value, find_variant};

/// `name`, `name(parts)`, `name { parts }`, `[parts]` or `{parts}`.
#[derive(Clone, Default)]
pub(super) struct Tree {
    name: String,
    /// The name of a field, or the key in a map.
    key: Option<Box<Self>>,
    parts: Vec<Self>,
}

impl Tree {
    pub(super) fn parse(text: &str) -> Self {
        let spaced: String = text
            .replace("..", ",")
            .chars()
            .map(|it| if it.is_ascii_punctuation() && it != '_' { format!(" {it} ") } else { it.into() })
            .collect();
        Self::read(&mut spaced.split_whitespace().collect::<Vec<_>>().into_iter().peekable())
    }

    fn read(words: &mut Peekable<IntoIter<&str>>) -> Self {
        let name = words.next_if(|word| word.starts_with(char::is_alphanumeric)).unwrap_or_default();
        let mut tree = Self { name: name.into(), ..Self::default() };
        if words.next_if(|word| "({[".contains(word)).is_none() {
            assert!(!name.is_empty(), "unexpected {:?}", words.peek());
            return tree;
        }
        while words.next_if(|word| ")}]".contains(word)).is_none() {
            let mut part = Self::read(words);
            if words.next_if_eq(&":").is_some() {
                part = Self { key: Some(Box::new(part)), ..Self::read(words) };
            }
            tree.parts.push(part);
            words.next_if_eq(&",");
        }
        tree.with_slots_as_keys()
    }

    /// The form in which the interpreter keeps these types.
    fn with_slots_as_keys(self) -> Self {
        match (self.name.as_str(), self.parts.as_slice()) {
            ("Slots", [list]) => Self::map(list.parts.iter().map(|pair| (pair.parts[0].number(), &pair.parts[1]))),
            ("SharedSlots", [pieces]) => Self::map(pieces.parts.iter().flat_map(|piece| {
                let values = match piece.parts.as_slice() {
                    [list, start, end] => &list.parts[start.number() as usize..end.number() as usize],
                    one => one,
                };
                (piece.key.as_ref().expect("a piece has a slot").number()..).zip(values)
            })),
            ("Proposals", [first, ballot, votes]) => {
                let end = Self::slot(first.number() + votes.parts.len() as u64);
                let values = Self::map((first.number()..).zip(votes.parts.iter().map(|vote| &vote.parts[1])));
                Self { parts: vec![first.clone(), end, ballot.clone(), values], ..Self::default() }
            }
            _ => self,
        }
    }

    /// Records or outputs, each with its slot as the key. `None` unless these slots grow.
    pub(super) fn by_slot(items: &[&Self]) -> Option<Self> {
        let entries = items.iter().map(|item| (item.parts[0].number(), *item));
        entries.clone().is_sorted_by(|left, right| left.0 < right.0).then(|| Self::map(entries))
    }

    fn map<'a>(entries: impl Iterator<Item = (u64, &'a Self)>) -> Self {
        let parts = entries.map(|(slot, item)| Self { key: Some(Box::new(Self::slot(slot))), ..item.clone() });
        Self { parts: parts.collect(), ..Self::default() }
    }

    fn slot(number: u64) -> Self {
        Self::parse(&format!("Slot({number})"))
    }

    /// The highest number of a ballot or a slot in this tree.
    pub(super) fn highest(&self, sort: Sort) -> u64 {
        let own = if self.name == format!("{sort:?}") { self.number() } else { 0 };
        self.parts.iter().chain(self.key.as_deref()).map(|part| part.highest(sort)).fold(own, u64::max)
    }

    /// The number that `finite.rs` has for this leaf.
    fn number(&self) -> u64 {
        match (self.name.as_str(), self.parts.as_slice()) {
            ("Ballot", [round, node]) => (round.number() - 1) * 3 + node.number(),
            ("NodeId" | "Slot" | "Command", [inner]) => inner.number(),
            ("false" | "Noop", []) => 0,
            ("true", []) => 1,
            (name, _) => name.trim_start_matches('n').parse().unwrap_or_else(|_| panic!("{name} is not a number")),
        }
    }

    fn leaves(&self) -> Vec<u64> {
        if self.name == "Vote" || self.name.is_empty() {
            self.parts.iter().map(Self::number).collect()
        } else {
            vec![self.number()]
        }
    }
}

/// The formula "this symbolic value is the real one".
pub(super) fn describes(value: &Value, tree: &Tree) -> Term {
    let fields = |fields: &Fields| Term::all(fields.iter().zip(&tree.parts).map(|((_, it), part)| describes(it, part)));
    match value {
        Value::Term(term) => term.equals(&Term::literal(term.sort(), tree.number())),
        Value::Struct(_, parts) => fields(parts),
        Value::Enum(_, variants) => find_variant(variants, &tree.name)
            .map_or_else(|| Term::boolean(false), |it| it.condition.and(&fields(&it.fields))),
        Value::Table(kind, table) => describes_table(*kind, table, tree),
        Value::List(items) if items.len() != tree.parts.len() => Term::boolean(false),
        Value::List(items) => Term::all(items.iter().zip(&tree.parts).map(|(item, part)| describes(item, part))),
        other => panic!("{} is not a data type", other.type_name()),
    }
}

fn describes_table(kind: Collection, table: &Table, tree: &Tree) -> Term {
    let Some(any) = table.generic_row().unwrap() else { return Term::boolean(tree.parts.is_empty()) };
    let mut conditions = Vec::new();
    let mut is_other = any.is_present.clone();
    for part in &tree.parts {
        let mut numbers = part.key.as_deref().unwrap_or(part).leaves().into_iter();
        let key = any.key.map_terms(&mut |leaf| Term::literal(leaf.sort(), numbers.next().unwrap())).unwrap();
        let row = table.row_at(&key).unwrap().unwrap();
        conditions.push(row.is_present);
        conditions.extend((kind != Collection::Set).then(|| describes(&row.item, part)));
        is_other = is_other.and(&any.key.equals(&key).unwrap().not());
    }
    Term::all(conditions).and(&is_other.not().for_all(&any.key.leaves().unwrap()))
}

/// Gives the atoms of a description the values that make it true. All other keys are missing by default.
pub(super) fn fill(model: &mut Model, description: &Term, truth: bool) {
    match (description.operator(), description.operands()) {
        (Operator::And, parts) => parts.iter().for_each(|part| fill(model, part, truth)),
        (Operator::Not, [inner]) => fill(model, inner, !truth),
        (Operator::Equal, [symbol, number]) => _ = model.insert(atom(symbol).unwrap(), number.as_literal().unwrap()),
        (Operator::Symbol(_), _) => _ = model.insert(atom(description).unwrap(), truth.into()),
        (Operator::ForAll(_) | Operator::Literal(1), _) => {}
        _ => panic!("{description} does not describe a value"),
    }
}
