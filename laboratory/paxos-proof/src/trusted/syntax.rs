//! The part of Rust that the prover knows. [`Reader`] makes it from the tree of `syn`, and refuses everything else.

mod reader;
mod spelling;

use std::rc::Rc;

pub(crate) use self::reader::Reader;
pub(crate) use self::spelling::{check_spelling, text_of};
use super::stop::Line;

pub(crate) type Name = Rc<str>;

/// A function or a closure.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Code {
    pub(crate) parameters: Vec<Parameter>,
    pub(crate) body: Expr,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Parameter {
    pub(crate) pattern: Pattern,
    pub(crate) declared: Option<Type>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Type {
    Named(Name, Vec<Self>),
    Tuple(Vec<Self>),
    Reference,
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

/// `if`, `if let` and `matches!` become a `Match`.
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
    Struct(Item, Vec<(Name, Expr)>),
    Range(Expr, Option<Expr>),
    Not(Expr),
    And(Expr, Expr),
    Or(Expr, Expr),
    Compare(Expr, Comparison, Expr),
    Call(Item, Vec<Expr>),
    Method(Expr, Name, Vec<Expr>),
    Closure(Rc<Code>),
    Assign(Expr, Expr),
    /// `_` on the left of an assignment.
    Nowhere,
    Block(Vec<Statement>),
    Match(Expr, Vec<Arm>),
    While {
        pattern: Pattern,
        value: Expr,
        body: Expr,
    },
    For {
        pattern: Pattern,
        items: Expr,
        body: Expr,
    },
    Return(Expr),
    /// `assert!` or `debug_assert!`.
    Assert(Expr),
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
    pub(crate) guard: Option<Expr>,
    pub(crate) body: Expr,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Pattern {
    Anything,
    Bool(bool),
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
