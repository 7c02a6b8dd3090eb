//! The part of Rust that the prover knows. [`Reader`] makes it from the tree of `syn`, and refuses everything else.

mod macros;
mod patterns;
mod reader;
mod spelling;
mod types;

use std::rc::Rc;

pub(crate) use self::reader::Reader;
pub(crate) use self::spelling::{check_spelling, text_of, words_of};
use super::stop::Line;

pub(crate) type Name = Rc<str>;

/// A function or a closure.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Code {
    pub(crate) parameters: Vec<Parameter>,
    pub(crate) body: Expr,
    /// For a closure: all names in its body that could be variables.
    pub(crate) mentions: Vec<Name>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Parameter {
    pub(crate) pattern: Pattern,
    pub(crate) declared: Option<Type>,
}

impl Parameter {
    pub(crate) fn name(&self) -> &str {
        if let Pattern::Variable { name, .. } = &self.pattern { name } else { "_" }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Type {
    Named(Name, Vec<Self>),
    Tuple(Vec<Self>),
    Shared(Box<Self>),
    Mutable(Box<Self>),
    /// `impl Fn` or `impl Iterator`.
    Impl,
    /// The type of a field that the prover does not know. The code can only pass its value on.
    Unknown,
}

impl Type {
    pub(crate) fn named(name: &str) -> Self {
        Self::Named(name.into(), Vec::new())
    }
}

/// `name` or `Owner::name`. `Self` is already replaced, and `Some` is `Option::Some`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Item {
    pub(crate) owner: Option<Name>,
    pub(crate) name: Name,
}

impl Item {
    pub(crate) fn text(&self) -> String {
        self.owner.as_ref().map_or_else(|| self.name.to_string(), |owner| format!("{owner}::{}", self.name))
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Expr {
    pub(crate) line: Line,
    pub(crate) kind: Box<Kind>,
}

/// `if`, `?` and `matches!` become a `Match`, and `while` becomes a `Loop` around one.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Bool(bool),
    Number(u64),
    /// A string. It can only be the message of `expect`.
    Text,
    Item(Item),
    Field(Expr, Name),
    Deref(Expr),
    Borrow(Expr),
    BorrowMut(Expr),
    Tuple(Vec<Expr>),
    Array(Vec<Expr>),
    /// With its fields, and the value after `..`.
    Struct(Item, Vec<(Name, Expr)>, Option<Expr>),
    /// A rule of the library that Rust does not write as a call, such as `_-_`.
    Operator(&'static str, Vec<Expr>),
    /// Any value of this type.
    Any(Type),
    Not(Expr),
    And(Expr, Expr),
    Or(Expr, Expr),
    Compare(Expr, Comparison, Expr),
    Call(Item, Vec<Expr>),
    Method(Expr, Name, Vec<Expr>),
    Closure(Rc<Code>),
    Assign(Expr, Expr),
    /// `|=` and the like, with the operator before the `=`.
    Update(Expr, &'static str, Expr),
    /// `_` on the left of an assignment.
    Nowhere,
    Block(Vec<Statement>),
    Match(Expr, Vec<Arm>),
    Loop(Expr),
    For {
        pattern: Pattern,
        items: Expr,
        body: Expr,
    },
    Return(Expr),
    Break,
    Continue,
    /// `assert!`, `debug_assert_eq!` and the like.
    Assert(Expr),
    Panic,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Comparison {
    Equal,
    Unequal,
    Less,
    AtMost,
    Greater,
    AtLeast,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Statement {
    Let { pattern: Pattern, value: Expr, otherwise: Option<Expr> },
    Expr { value: Expr, has_semicolon: bool },
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Arm {
    pub(crate) pattern: Pattern,
    /// The tests of a guard or of a let chain. Each sees the variables of the earlier ones.
    pub(crate) guard: Vec<Test>,
    pub(crate) body: Expr,
}

/// `let pattern = value`. A condition has the pattern `true`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Test {
    pub(crate) pattern: Pattern,
    pub(crate) value: Expr,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Pattern {
    Anything,
    Bool(bool),
    Number(u64),
    Variable {
        name: Name,
        is_mutable: bool,
    },
    /// `&pattern` or `ref name`. Neither can change what it matches.
    Shared(Box<Self>),
    /// A variant or a struct, or without an item a tuple. Fields without a name have their number.
    Fields(Option<Item>, Vec<(Name, Self)>),
    Or(Vec<Self>),
}

impl Pattern {
    pub(crate) fn has_variables(&self) -> bool {
        match self {
            Self::Anything | Self::Bool(_) | Self::Number(_) => false,
            Self::Variable { .. } => true,
            Self::Shared(inner) => inner.has_variables(),
            Self::Fields(_, fields) => fields.iter().any(|(_, field)| field.has_variables()),
            Self::Or(cases) => cases.iter().any(Self::has_variables),
        }
    }

    /// Whether a value can match in two ways. Then Rust tries the guard once for each of them.
    pub(crate) fn is_ambiguous(&self) -> bool {
        match self {
            Self::Anything | Self::Bool(_) | Self::Number(_) | Self::Variable { .. } => false,
            Self::Shared(inner) => inner.is_ambiguous(),
            Self::Fields(_, fields) => fields.iter().any(|(_, field)| field.is_ambiguous()),
            Self::Or(cases) => {
                let mut variants = Vec::new();
                for case in cases {
                    match case {
                        Self::Fields(Some(item), _) if !variants.contains(&item) && !case.is_ambiguous() => {
                            variants.push(item);
                        }
                        _ => return true,
                    }
                }
                false
            }
        }
    }
}
