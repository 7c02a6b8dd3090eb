//! The interpreter's symbolic values: Rust data structures whose leaves are z3 terms.
//!
//! The code has passed rustc's borrow checker, so a value can't change while a shared reference to it exists. A shared
//! reference is therefore represented by the value itself, and a mutable reference by a [`Place`].

mod place;
mod table;

use std::rc::Rc;

pub(crate) use self::place::{Place, Projection};
pub(crate) use self::table::{Row, Table};
use super::stop::{Outcome, unsupported};
use super::syntax::{Code, Item, Name};
use super::term::{Sort, Term};

/// A symbolic value. `==` compares two values syntactically, whereas [`Value::equals`] models the `==` in the proved
/// code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    Term(Term),
    /// A struct, or a tuple if the name is empty.
    Struct(Name, Fields),
    /// An enum, with the variants that it may have. Exactly one of their conditions is true.
    Enum(Name, Rc<[Variant]>),
    Table(Collection, Table),
    /// A `Vec` or an iterator whose length is known on this path.
    List(Rc<[Self]>),
    Reference(Place),
    Closure(Rc<Closure>),
    Function(Item),
    /// An object from the library that isn't plain data, such as the `Effects`. It can't be copied or compared.
    Handle(&'static str, Rc<[Self]>),
}

pub(crate) type Fields = Rc<[(Name, Value)]>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Variant {
    pub(crate) name: Name,
    /// The condition under which the enum has this variant.
    pub(crate) condition: Term,
    pub(crate) fields: Fields,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Collection {
    Set,
    Map,
    Slots,
    SharedSlots,
    /// An iterator, which yields its items in key order.
    Iterator,
}

impl Collection {
    pub(crate) const fn is_map(self) -> bool {
        matches!(self, Self::Map | Self::Slots | Self::SharedSlots)
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Closure {
    pub(crate) code: Rc<Code>,
    pub(crate) scope: Scope,
}

/// The variables in scope, each with the index of its cell. Later entries shadow earlier ones.
pub(crate) type Scope = Vec<(Name, usize)>;

impl From<Term> for Value {
    fn from(term: Term) -> Self {
        Self::Term(term)
    }
}

impl Value {
    pub(crate) fn unit() -> Self {
        Self::tuple(Vec::new())
    }

    pub(crate) fn tuple(values: Vec<Self>) -> Self {
        Self::Struct("".into(), positional_fields(values))
    }

    pub(crate) fn with_fields(name: &str, fields: Vec<(&str, Self)>) -> Self {
        Self::Struct(name.into(), fields.into_iter().map(|(name, value)| (name.into(), value)).collect())
    }

    pub(crate) fn variant(owner: &str, name: &str, fields: Fields) -> Self {
        Self::Enum(owner.into(), [Variant { name: name.into(), condition: Term::boolean(true), fields }].into())
    }

    pub(crate) fn none() -> Self {
        Self::variant("Option", "None", [].into())
    }

    /// Returns `Some(content)` if the condition holds, and `None` otherwise.
    pub(crate) fn some_if(condition: Term, content: Self) -> Self {
        let none = Variant { name: "None".into(), condition: condition.not(), fields: [].into() };
        let some = Variant { name: "Some".into(), condition, fields: positional_fields(vec![content]) };
        Self::Enum("Option".into(), [none, some].into_iter().filter(|variant| !variant.condition.is(false)).collect())
    }

    pub(crate) fn range(start: Self, end: Self) -> Self {
        Self::with_fields("Range", vec![("start", start), ("end", end)])
    }

    /// Returns the type name under which this value's methods are looked up.
    pub(crate) fn type_name(&self) -> String {
        match self {
            Self::Term(term) => format!("{:?}", term.sort()),
            Self::Struct(name, _) | Self::Enum(name, _) => name.to_string(),
            Self::Table(Collection::Set, _) => "NodeSet".into(),
            Self::Table(Collection::Map, _) => "BTreeMap".into(),
            Self::Table(kind, _) => format!("{kind:?}"),
            Self::List(_) => "Vec".into(),
            Self::Reference(_) => "&mut".into(),
            Self::Closure(_) | Self::Function(_) => "Fn".into(),
            Self::Handle(name, _) => (*name).into(),
        }
    }

    pub(crate) fn to_term(&self, sort: Sort) -> Outcome<Term> {
        match self {
            Self::Term(term) if term.sort() == sort => Ok(term.clone()),
            _ => unsupported(format!("`{}` where `{sort:?}` is expected", self.type_name())),
        }
    }

    pub(crate) fn field(&self, name: &str) -> Outcome<Self> {
        self.project(&Projection::Field(name.into()))
    }

    /// Returns the condition under which this option is `Some`, along with its content, or `None` if it can never be
    /// `Some`.
    pub(crate) fn option_content(&self) -> Outcome<Option<(Term, Self)>> {
        match self {
            Self::Enum(name, variants) if &**name == "Option" => {
                let Some(some) = find_variant(variants, "Some") else { return Ok(None) };
                let (_, content) = &some.fields[0];
                Ok(Some((some.condition.clone(), content.clone())))
            }
            _ => unsupported(format!("`{}` where an `Option` is expected", self.type_name())),
        }
    }

    pub(crate) fn is_some(&self) -> Outcome<Term> {
        Ok(self.option_content()?.map_or_else(|| Term::boolean(false), |(condition, _)| condition))
    }

    /// Models the `==` that `derive(PartialEq)` generates.
    pub(crate) fn equals(&self, other: &Self) -> Outcome<Term> {
        let fields_equal = |left: &Fields, right: &Fields| -> Outcome<Term> {
            let equalities = zip_fields(left, right)?.map(|(_, left, right)| left.equals(right));
            Ok(Term::all(equalities.collect::<Outcome<Vec<_>>>()?))
        };

        match (self, other) {
            (Self::Term(left), Self::Term(right)) if left.sort() == right.sort() => Ok(left.equals(right)),
            (Self::Struct(name, left), Self::Struct(other_name, right)) if name == other_name => {
                fields_equal(left, right)
            }
            (Self::Enum(name, left), Self::Enum(other_name, right)) if name == other_name => {
                let mut cases = Vec::new();
                for variant in left.iter() {
                    let Some(other_variant) = find_variant(right, &variant.name) else { continue };
                    let is_same_variant = variant.condition.and(&other_variant.condition);
                    cases.push(is_same_variant.and(&fields_equal(&variant.fields, &other_variant.fields)?));
                }
                Ok(Term::any(cases))
            }
            (Self::Table(kind, left), Self::Table(other_kind, right))
                if kind == other_kind && *kind != Collection::Iterator =>
            {
                left.equals(right)
            }
            _ => unsupported(format!("`==` between `{}` and `{}`", self.type_name(), other.type_name())),
        }
    }

    /// Models the `<` that `derive(PartialOrd)` generates. All the supported types are totally ordered.
    pub(crate) fn less_than(&self, other: &Self) -> Outcome<Term> {
        match (self, other) {
            (Self::Term(left), _) if matches!(left.sort(), Sort::Ballot | Sort::Slot | Sort::Number) => {
                Ok(left.less_than(&other.to_term(left.sort())?))
            }
            (Self::Struct(name, left), Self::Struct(other_name, right))
                if name == other_name && is_ordered_struct(name) =>
            {
                // Build the lexicographic comparison from the last field to the first.
                let mut is_less = Term::boolean(false);
                for (_, left, right) in zip_fields(left, right)?.rev() {
                    is_less = left.less_than(right)?.or(&left.equals(right)?.and(&is_less));
                }
                Ok(is_less)
            }
            (Self::Enum(name, _), _) if &**name == "Option" => {
                Ok(match (self.option_content()?, other.option_content()?) {
                    (_, None) => Term::boolean(false),
                    (None, Some((has_right, _))) => has_right,
                    (Some((has_left, left)), Some((has_right, right))) => {
                        has_right.and(&has_left.implies(&left.less_than(&right)?))
                    }
                })
            }
            _ => unsupported(format!("ordering values of type `{}`", self.type_name())),
        }
    }

    /// Merges two values into one that equals `then` if the condition holds, and `otherwise` if it doesn't.
    pub(crate) fn if_else(condition: &Term, then: &Self, otherwise: &Self) -> Outcome<Self> {
        match (then, otherwise) {
            (Self::Term(left), Self::Term(right)) if left.sort() == right.sort() => {
                Ok(condition.if_else(left, right).into())
            }
            (Self::Struct(name, left), Self::Struct(other_name, right)) if name == other_name => {
                Ok(Self::Struct(name.clone(), merge_fields(condition, left, right)?))
            }
            (Self::Enum(name, left), Self::Enum(other_name, right)) if name == other_name => {
                Ok(Self::Enum(name.clone(), merge_variants(condition, left, right)?.into()))
            }
            (Self::Table(kind, left), Self::Table(other_kind, right))
                if kind == other_kind && *kind != Collection::Iterator =>
            {
                Ok(Self::Table(*kind, Table::if_else(condition, left, right)?))
            }
            _ => unsupported(format!(
                "merging values of the types `{}` and `{}`",
                then.type_name(),
                otherwise.type_name()
            )),
        }
    }

    /// Checks that this value has the same type as `symbolic`, which the proof is about to put in its place. A symbolic
    /// value only represents values of its own type, and an opaque value could be a different `Quorums`, for example.
    pub(crate) fn check_type(&self, symbolic: &Self) -> Outcome<()> {
        Self::if_else(&Term::boolean(true), self, symbolic).map(|_| ())
    }

    /// Returns the terms that make up a map key.
    pub(crate) fn leaves(&self) -> Outcome<Vec<Term>> {
        match self {
            Self::Term(term) => Ok(vec![term.clone()]),
            Self::Struct(name, fields) if is_ordered_struct(name) => {
                Ok(fields.iter().map(|(_, field)| field.leaves()).collect::<Outcome<Vec<_>>>()?.concat())
            }
            _ => unsupported(format!("`{}` as a key", self.type_name())),
        }
    }

    /// Returns a key of the same type, with a fresh variable in each leaf.
    pub(crate) fn with_fresh_variables(&self, name: &str) -> Outcome<Self> {
        self.leaves()?; // Rejects a value that can't be a key.
        self.map_terms(&mut |leaf| Term::variable(name, leaf.sort()))
    }

    /// Clones plain data. Unlike `Machine::copy_data`, this rejects a mutable reference, which the code could later
    /// write through.
    pub(crate) fn to_owned_data(&self) -> Outcome<Self> {
        self.map_terms(&mut Term::clone)
    }

    /// Applies `transform` to every term except the keys of tables, which are bound variables.
    pub(crate) fn map_terms(&self, transform: &mut dyn FnMut(&Term) -> Term) -> Outcome<Self> {
        Ok(match self {
            Self::Term(term) => transform(term).into(),
            Self::Struct(name, fields) => {
                Self::Struct(name.clone(), map_fields(fields, |field| field.map_terms(transform))?)
            }
            Self::Enum(name, variants) => {
                let map_variant = |variant: &Variant| {
                    let fields = map_fields(&variant.fields, |field| field.map_terms(transform))?;
                    Ok(Variant { name: variant.name.clone(), condition: transform(&variant.condition), fields })
                };
                Self::Enum(name.clone(), variants.iter().map(map_variant).collect::<Outcome<_>>()?)
            }
            Self::Table(kind, table) => Self::Table(*kind, table.map_terms(transform)?),
            _ => return unsupported(format!("`{}` in a collection", self.type_name())),
        })
    }
}

pub(crate) fn positional_fields(values: Vec<Value>) -> Fields {
    values.into_iter().enumerate().map(|(index, value)| (index.to_string().into(), value)).collect()
}

pub(crate) fn find_variant<'a>(variants: &'a [Variant], name: &str) -> Option<&'a Variant> {
    variants.iter().find(|variant| &*variant.name == name)
}

pub(crate) fn map_fields(fields: &Fields, mut transform: impl FnMut(&Value) -> Outcome<Value>) -> Outcome<Fields> {
    fields.iter().map(|(name, value)| Ok((name.clone(), transform(value)?))).collect()
}

/// Returns whether this is the name of a tuple (the empty name) or of a struct that must derive its ordering.
pub(crate) fn is_ordered_struct(name: &str) -> bool {
    ["", "Ballot", "Slot", "Vote"].contains(&name)
}

fn merge_fields(condition: &Term, then: &Fields, otherwise: &Fields) -> Outcome<Fields> {
    zip_fields(then, otherwise)?
        .map(|(name, left, right)| Ok((name.clone(), Value::if_else(condition, left, right)?)))
        .collect()
}

/// Like [`Value::if_else`], for the variants of two enums. A variant may occur on only one side.
fn merge_variants(condition: &Term, then: &[Variant], otherwise: &[Variant]) -> Outcome<Vec<Variant>> {
    let mut variants = Vec::new();
    for variant in then {
        variants.push(match find_variant(otherwise, &variant.name) {
            Some(other) => Variant {
                name: variant.name.clone(),
                condition: condition.if_else(&variant.condition, &other.condition),
                fields: merge_fields(condition, &variant.fields, &other.fields)?,
            },
            None => Variant { condition: condition.and(&variant.condition), ..variant.clone() },
        });
    }

    for variant in otherwise.iter().filter(|variant| find_variant(then, &variant.name).is_none()) {
        variants.push(Variant { condition: condition.not().and(&variant.condition), ..variant.clone() });
    }
    Ok(variants)
}

fn zip_fields<'a>(
    left: &'a Fields,
    right: &'a Fields,
) -> Outcome<impl DoubleEndedIterator<Item = (&'a Name, &'a Value, &'a Value)>> {
    if !left.iter().map(|(name, _)| name).eq(right.iter().map(|(name, _)| name)) {
        return unsupported("comparing or merging two values with different fields");
    }
    Ok(left.iter().zip(right.iter()).map(|((name, left), (_, right))| (name, left, right)))
}
