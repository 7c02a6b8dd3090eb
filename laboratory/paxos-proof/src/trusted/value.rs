//! The values of the interpreter: Rust data whose leaves are formulas.
//!
//! rustc has checked the borrows. So nothing changes while a shared reference to it exists, and this reference is
//! simply the value. A mutable reference is a [`Place`].

mod place;
mod table;

use std::rc::Rc;

pub(crate) use self::place::{Place, Step};
pub(crate) use self::table::{Row, Table};
use super::stop::{Outcome, unknown};
use super::syntax::{Code, Item, Name};
use super::term::{Sort, Term};

/// `==` compares how two values are written. [`Value::equals`] is the `==` of the proved code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    Term(Term),
    /// A tuple has the empty name.
    Struct(Name, Fields),
    /// The variants that are possible. Exactly one of their conditions is true.
    Enum(Name, Rc<[Variant]>),
    Table(Collection, Table),
    /// A `Vec` or an iterator whose length is known on this path.
    List(Rc<[Self]>),
    Reference(Place),
    Closure(Rc<Closure>),
    Function(Item),
    /// Something of the library that is not data, such as the `Effects`. It cannot be copied or compared.
    Handle(&'static str, Rc<[Self]>),
}

pub(crate) type Fields = Rc<[(Name, Value)]>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Variant {
    pub(crate) name: Name,
    pub(crate) when: Term,
    pub(crate) fields: Fields,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Collection {
    Set,
    Map,
    Slots,
    SharedSlots,
    /// It gives its items in the order of their keys.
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

/// The visible variables with their cells. A later one hides an earlier one.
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
        Self::Struct("".into(), numbered(values))
    }

    pub(crate) fn with_fields(name: &str, fields: Vec<(&str, Self)>) -> Self {
        Self::Struct(name.into(), fields.into_iter().map(|(name, value)| (name.into(), value)).collect())
    }

    pub(crate) fn variant(owner: &str, name: &str, fields: Fields) -> Self {
        Self::Enum(owner.into(), [Variant { name: name.into(), when: Term::truth(true), fields }].into())
    }

    pub(crate) fn none() -> Self {
        Self::variant("Option", "None", [].into())
    }

    /// `Some(content)` if the condition holds, otherwise `None`.
    pub(crate) fn some_if(condition: Term, content: Self) -> Self {
        let none = Variant { name: "None".into(), when: condition.not(), fields: [].into() };
        let some = Variant { name: "Some".into(), when: condition, fields: numbered(vec![content]) };
        Self::Enum("Option".into(), [none, some].into_iter().filter(|variant| !variant.when.is(false)).collect())
    }

    pub(crate) fn range(start: Self, end: Self) -> Self {
        Self::with_fields("Range", vec![("start", start), ("end", end)])
    }

    /// The name under which the methods of this value are found.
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

    pub(crate) fn term(&self, sort: Sort) -> Outcome<Term> {
        match self {
            Self::Term(term) if term.sort() == sort => Ok(term.clone()),
            _ => unknown(format!("`{}` where `{sort:?}` is expected", self.type_name())),
        }
    }

    pub(crate) fn field(&self, name: &str) -> Outcome<Self> {
        self.part(&Step::Field(name.into()))
    }

    /// When this option is `Some`, and its content. `None` if it never is.
    pub(crate) fn content(&self) -> Outcome<Option<(Term, Self)>> {
        match self {
            Self::Enum(name, variants) if &**name == "Option" => {
                Ok(find(variants, "Some").map(|some| (some.when.clone(), some.fields[0].1.clone())))
            }
            _ => unknown(format!("`{}` where an `Option` is expected", self.type_name())),
        }
    }

    pub(crate) fn is_some(&self) -> Outcome<Term> {
        Ok(self.content()?.map_or_else(|| Term::truth(false), |(when, _)| when))
    }

    /// The `==` that `derive(PartialEq)` gives.
    pub(crate) fn equals(&self, other: &Self) -> Outcome<Term> {
        let fields = |left: &Fields, right: &Fields| -> Outcome<Term> {
            let parts = pairs(left, right)?.map(|(_, left, right)| left.equals(right));
            Ok(Term::all(parts.collect::<Outcome<Vec<_>>>()?))
        };
        match (self, other) {
            (Self::Term(left), Self::Term(right)) if left.sort() == right.sort() => Ok(left.equals(right)),
            (Self::Struct(name, left), Self::Struct(second, right)) if name == second => fields(left, right),
            (Self::Enum(name, left), Self::Enum(second, right)) if name == second => {
                let common = left.iter().filter_map(|left| Some((left, find(right, &left.name)?)));
                let cases = common
                    .map(|(left, right)| Ok(left.when.and(&right.when).and(&fields(&left.fields, &right.fields)?)));
                Ok(Term::any(cases.collect::<Outcome<Vec<_>>>()?))
            }
            (Self::Table(kind, left), Self::Table(second, right))
                if kind == second && *kind != Collection::Iterator =>
            {
                left.equals(right)
            }
            _ => unknown(format!("`==` between `{}` and `{}`", self.type_name(), other.type_name())),
        }
    }

    /// The `<` that `derive(PartialOrd)` gives. Each of these orders is total.
    pub(crate) fn less(&self, other: &Self) -> Outcome<Term> {
        match (self, other) {
            (Self::Term(left), _) if matches!(left.sort(), Sort::Ballot | Sort::Slot | Sort::Number) => {
                Ok(left.less(&other.term(left.sort())?))
            }
            (Self::Struct(name, left), Self::Struct(second, right)) if name == second && is_ordered(name) => {
                let mut later = Term::truth(false);
                for (_, left, right) in pairs(left, right)?.rev() {
                    later = left.less(right)?.or(&left.equals(right)?.and(&later));
                }
                Ok(later)
            }
            (Self::Enum(name, _), _) if &**name == "Option" => Ok(match (self.content()?, other.content()?) {
                (_, None) => Term::truth(false),
                (None, Some((has_right, _))) => has_right,
                (Some((has_left, left)), Some((has_right, right))) => {
                    has_right.and(&has_left.implies(&left.less(&right)?))
                }
            }),
            _ => unknown(format!("ordering values of type `{}`", self.type_name())),
        }
    }

    pub(crate) fn if_else(condition: &Term, then: &Self, otherwise: &Self) -> Outcome<Self> {
        let fields = |left: &Fields, right: &Fields| -> Outcome<Fields> {
            pairs(left, right)?
                .map(|(name, left, right)| Ok((name.clone(), Self::if_else(condition, left, right)?)))
                .collect()
        };
        match (then, otherwise) {
            (Self::Term(left), Self::Term(right)) if left.sort() == right.sort() => {
                Ok(condition.if_else(left, right).into())
            }
            (Self::Struct(name, left), Self::Struct(second, right)) if name == second => {
                Ok(Self::Struct(name.clone(), fields(left, right)?))
            }
            (Self::Enum(name, left), Self::Enum(second, right)) if name == second => {
                let mut variants = Vec::new();
                for variant in left.iter() {
                    variants.push(match find(right, &variant.name) {
                        Some(other) => Variant {
                            name: variant.name.clone(),
                            when: condition.if_else(&variant.when, &other.when),
                            fields: fields(&variant.fields, &other.fields)?,
                        },
                        None => Variant { when: condition.and(&variant.when), ..variant.clone() },
                    });
                }
                for variant in right.iter().filter(|variant| find(left, &variant.name).is_none()) {
                    variants.push(Variant { when: condition.not().and(&variant.when), ..variant.clone() });
                }
                Ok(Self::Enum(name.clone(), variants.into()))
            }
            (Self::Table(kind, left), Self::Table(second, right))
                if kind == second && *kind != Collection::Iterator =>
            {
                Ok(Self::Table(*kind, Table::if_else(condition, left, right)?))
            }
            _ => unknown(format!("merging values of the types `{}` and `{}`", then.type_name(), otherwise.type_name())),
        }
    }

    /// Before the proof puts `any` in the place of this value. Any value of a type stands for no value of another type:
    /// one that the interpreter cannot see into could be other `Quorums`.
    pub(crate) fn check_type(&self, any: &Self) -> Outcome<()> {
        Self::if_else(&Term::truth(true), self, any).map(|_| ())
    }

    /// The terms of a key of a map.
    pub(crate) fn leaves(&self) -> Outcome<Vec<Term>> {
        match self {
            Self::Term(term) => Ok(vec![term.clone()]),
            Self::Struct(name, fields) if is_ordered(name) => {
                Ok(fields.iter().map(|(_, field)| field.leaves()).collect::<Outcome<Vec<_>>>()?.concat())
            }
            _ => unknown(format!("`{}` as a key", self.type_name())),
        }
    }

    /// A key of the same type, with a new variable in each leaf.
    pub(crate) fn variables_like(&self, name: &str) -> Outcome<Self> {
        self.leaves()?;
        self.map_terms(&mut |leaf| Term::variable(name, leaf.sort()))
    }

    /// Unlike a copy, this refuses a reference, through which the code could later write.
    pub(crate) fn owned(&self) -> Outcome<Self> {
        self.map_terms(&mut Term::clone)
    }

    /// Changes each term, except the keys of tables: they are bound variables.
    pub(crate) fn map_terms(&self, change: &mut dyn FnMut(&Term) -> Term) -> Outcome<Self> {
        Ok(match self {
            Self::Term(term) => change(term).into(),
            Self::Struct(name, fields) => Self::Struct(name.clone(), map_fields(fields, |it| it.map_terms(change))?),
            Self::Enum(name, variants) => {
                let variant = |variant: &Variant| {
                    let fields = map_fields(&variant.fields, |field| field.map_terms(change))?;
                    Ok(Variant { name: variant.name.clone(), when: change(&variant.when), fields })
                };
                Self::Enum(name.clone(), variants.iter().map(variant).collect::<Outcome<_>>()?)
            }
            Self::Table(kind, table) => Self::Table(*kind, table.map_terms(change)?),
            _ => return unknown(format!("`{}` in a collection", self.type_name())),
        })
    }
}

pub(crate) fn numbered(values: Vec<Value>) -> Fields {
    values.into_iter().enumerate().map(|(index, value)| (index.to_string().into(), value)).collect()
}

pub(crate) fn find<'a>(variants: &'a [Variant], name: &str) -> Option<&'a Variant> {
    variants.iter().find(|variant| &*variant.name == name)
}

pub(crate) fn map_fields(fields: &Fields, mut change: impl FnMut(&Value) -> Outcome<Value>) -> Outcome<Fields> {
    fields.iter().map(|(name, value)| Ok((name.clone(), change(value)?))).collect()
}

/// Tuples, and the structs that must derive their order.
pub(crate) fn is_ordered(name: &str) -> bool {
    ["", "Ballot", "Slot", "Vote"].contains(&name)
}

fn pairs<'a>(
    left: &'a Fields,
    right: &'a Fields,
) -> Outcome<impl DoubleEndedIterator<Item = (&'a Name, &'a Value, &'a Value)>> {
    if !left.iter().map(|(name, _)| name).eq(right.iter().map(|(name, _)| name)) {
        return unknown("comparing or merging two values with different fields");
    }
    Ok(left.iter().zip(right.iter()).map(|((name, left), (_, right))| (name, left, right)))
}
