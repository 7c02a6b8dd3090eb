//! The syntax tree for the subset of Rust that the prover supports. [`Reader`] builds it from the `syn` tree and
//! rejects everything else.

mod checks;
mod macros;
mod patterns;
mod reader;
mod types;

use std::rc::Rc;

pub(crate) use self::checks::{check_syntax, compact_text, flatten_tokens};
pub(crate) use self::reader::Reader;
use super::stop::Line;

pub(crate) type Name = Rc<str>;

/// The parameters and body of a function or closure.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Code {
    pub(crate) parameters: Vec<Parameter>,
    pub(crate) body: Expr,
    /// For a closure, all the names in its body that could refer to variables.
    pub(crate) mentioned_names: Vec<Name>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Parameter {
    pub(crate) pattern: Pattern,
    pub(crate) ty: Option<Type>,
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
    SharedRef(Box<Self>),
    MutableRef(Box<Self>),
    /// `impl Fn` or `impl Iterator`.
    Impl,
    /// A field type that the prover doesn't support. The code can only pass such a value along.
    Unknown,
}

impl Type {
    pub(crate) fn named(name: &str) -> Self {
        Self::Named(name.into(), Vec::new())
    }
}

/// A path of the form `name` or `Owner::name`. `Self` has already been resolved, and `Some` has become `Option::Some`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Item {
    pub(crate) owner: Option<Name>,
    pub(crate) name: Name,
}

impl Item {
    pub(crate) fn full_name(&self) -> String {
        self.owner.as_ref().map_or_else(|| self.name.to_string(), |owner| format!("{owner}::{}", self.name))
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Expr {
    pub(crate) line: Line,
    pub(crate) kind: Box<ExprKind>,
}

/// The kinds of expression. `if`, `?` and `matches!` are desugared to a `Match`, and `while` to a `Loop` around a
/// `Match`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ExprKind {
    Bool(bool),
    Number(u64),
    /// A string literal, which can only be used as the message for `expect`.
    Str,
    Item(Item),
    Field(Expr, Name),
    Deref(Expr),
    Borrow(Expr),
    BorrowMut(Expr),
    Tuple(Vec<Expr>),
    Array(Vec<Expr>),
    /// A struct literal, with its fields and the base expression after `..`.
    Struct(Item, Vec<(Name, Expr)>, Option<Expr>),
    /// A call to a library rule that isn't written as a function call in Rust, such as `_-_`.
    Operator(&'static str, Vec<Expr>),
    /// An arbitrary value of this type.
    Any(Type),
    Not(Expr),
    And(Expr, Expr),
    Or(Expr, Expr),
    Compare(Expr, Comparison, Expr),
    Call(Item, Vec<Expr>),
    MethodCall(Expr, Name, Vec<Expr>),
    Closure(Rc<Code>),
    Assign(Expr, Expr),
    /// An assignment such as `|=`, with the name of the operator's library rule.
    CompoundAssign(Expr, &'static str, Expr),
    /// `_` on the left-hand side of an assignment.
    Underscore,
    Block(Vec<Stmt>),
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
    /// An assertion such as `assert!` or `debug_assert_eq!`.
    Assert(Expr),
    Panic,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Stmt {
    Let { pattern: Pattern, value: Expr, otherwise: Option<Expr> },
    Expr { value: Expr, has_semicolon: bool },
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Arm {
    pub(crate) pattern: Pattern,
    /// The conditions of a match guard or let chain. Each one can use the variables that the earlier ones bind.
    pub(crate) guard: Vec<LetCondition>,
    pub(crate) body: Expr,
}

/// `let pattern = value` in a guard. A plain boolean condition has the pattern `true`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct LetCondition {
    pub(crate) pattern: Pattern,
    pub(crate) value: Expr,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Pattern {
    Wildcard,
    Bool(bool),
    Number(u64),
    Variable {
        name: Name,
        is_mutable: bool,
    },
    /// `&pattern` or `ref name`. Neither gives mutable access to the matched value.
    SharedRef(Box<Self>),
    /// A variant or struct pattern, or a tuple pattern if there is no item. Positional fields are named by their index.
    Fields(Option<Item>, Vec<(Name, Self)>),
    Or(Vec<Self>),
}

impl Pattern {
    pub(crate) fn has_variables(&self) -> bool {
        match self {
            Self::Wildcard | Self::Bool(_) | Self::Number(_) => false,
            Self::Variable { .. } => true,
            Self::SharedRef(inner) => inner.has_variables(),
            Self::Fields(_, fields) => fields.iter().any(|(_, field)| field.has_variables()),
            Self::Or(alternatives) => alternatives.iter().any(Self::has_variables),
        }
    }

    /// Returns whether a value might match in more than one way. Rust would then try the guard once for each way.
    pub(crate) fn is_ambiguous(&self) -> bool {
        match self {
            Self::Wildcard | Self::Bool(_) | Self::Number(_) | Self::Variable { .. } => false,
            Self::SharedRef(inner) => inner.is_ambiguous(),
            Self::Fields(_, fields) => fields.iter().any(|(_, field)| field.is_ambiguous()),
            Self::Or(alternatives) => {
                // Alternatives can't overlap if they are all different variants.
                let mut seen_variants = Vec::new();
                for alternative in alternatives {
                    match alternative {
                        Self::Fields(Some(item), _)
                            if !seen_variants.contains(&item) && !alternative.is_ambiguous() =>
                        {
                            seen_variants.push(item);
                        }
                        _ => return true,
                    }
                }
                false
            }
        }
    }
}
