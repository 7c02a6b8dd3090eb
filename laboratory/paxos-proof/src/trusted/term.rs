//! The formulas that z3 gets, and their text in the language SMT-LIB.
//!
//! A quantifier refers to its variables by position. So a substitution cannot capture a variable, and the same formula
//! always has the same text.

use std::fmt;
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The type of a term. z3 knows nothing about the size of `Node`, `Value` and the quorums.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sort {
    Bool,
    Node,
    /// The roles only compare ballots, so integers in the same order stand for them.
    Ballot,
    /// A slot. In the roles of a log, also each `u64` and `usize`.
    Slot,
    Value,
    /// The sets for which `Quorums::is_phase1` is true.
    Quorum1,
    Quorum2,
    Number,
    /// Data that the proved code only passes on.
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Term(Rc<Node>);

#[derive(Debug, PartialEq, Eq)]
struct Node {
    operator: Operator,
    sort: Sort,
    parts: Vec<Term>,
    has_variables: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Operator {
    /// For `Bool`, 0 is false and 1 is true.
    Literal(u64),
    /// An unknown constant, or an unknown function of the parts.
    Symbol(Rc<str>),
    /// A variable that no quantifier has bound yet.
    Variable {
        id: u64,
        name: Rc<str>,
    },
    /// The variable `index` of the quantifier that is `depth` quantifiers further out.
    Bound {
        depth: usize,
        index: usize,
    },
    Not,
    And,
    Or,
    Equal,
    Less,
    Plus,
    Minus,
    IfElse,
    ForAll(Rc<[(Rc<str>, Sort)]>),
}

impl Term {
    pub(crate) fn literal(sort: Sort, number: u64) -> Self {
        Self::new(Operator::Literal(number), sort, Vec::new())
    }

    pub(crate) fn truth(is_true: bool) -> Self {
        Self::literal(Sort::Bool, is_true.into())
    }

    pub(crate) fn symbol(name: &str, sort: Sort, arguments: &[Self]) -> Self {
        Self::new(Operator::Symbol(name.into()), sort, arguments.to_vec())
    }

    /// One slot about which nothing is known. What is proved for this slot holds for each one before `Slot::END`.
    pub(crate) fn the_slot() -> Self {
        Self::symbol("the slot", Sort::Slot, &[])
    }

    /// A variable that differs from all others. Its name only serves messages.
    pub(crate) fn variable(name: &str, sort: Sort) -> Self {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let id = COUNT.fetch_add(1, Ordering::Relaxed);
        Self::new(Operator::Variable { id, name: name.into() }, sort, Vec::new())
    }

    pub(crate) fn operator(&self) -> &Operator {
        &self.0.operator
    }

    pub(crate) fn sort(&self) -> Sort {
        self.0.sort
    }

    pub(crate) fn parts(&self) -> &[Self] {
        &self.0.parts
    }

    pub(crate) fn has_variables(&self) -> bool {
        self.0.has_variables
    }

    /// This term, and all terms in it.
    pub(crate) fn all_parts(&self) -> Vec<&Self> {
        let mut all = vec![self];
        let mut next = 0;
        while let Some(term) = all.get(next).copied() {
            all.extend(term.parts());
            next += 1;
        }
        all
    }

    /// The variables that no quantifier in this term binds.
    pub(crate) fn free_variables(&self) -> Vec<Self> {
        let mut variables = Vec::new();
        for part in self.all_parts() {
            if matches!(part.operator(), Operator::Variable { .. }) && !variables.contains(part) {
                variables.push(part.clone());
            }
        }
        variables
    }

    pub(crate) fn as_literal(&self) -> Option<u64> {
        if let Operator::Literal(number) = self.operator() { Some(*number) } else { None }
    }

    pub(crate) fn is(&self, truth: bool) -> bool {
        self.sort() == Sort::Bool && self.as_literal() == Some(truth.into())
    }

    pub(crate) fn not(&self) -> Self {
        match self.operator() {
            Operator::Literal(number) => Self::truth(*number == 0),
            Operator::Not => self.parts()[0].clone(),
            _ => Self::new(Operator::Not, Sort::Bool, vec![self.clone()]),
        }
    }

    pub(crate) fn all(terms: impl IntoIterator<Item = Self>) -> Self {
        Self::join(Operator::And, true, &mut terms.into_iter())
    }

    pub(crate) fn any(terms: impl IntoIterator<Item = Self>) -> Self {
        Self::join(Operator::Or, false, &mut terms.into_iter())
    }

    pub(crate) fn and(&self, other: &Self) -> Self {
        Self::all([self.clone(), other.clone()])
    }

    pub(crate) fn or(&self, other: &Self) -> Self {
        Self::any([self.clone(), other.clone()])
    }

    pub(crate) fn implies(&self, other: &Self) -> Self {
        self.not().or(other)
    }

    pub(crate) fn equals(&self, other: &Self) -> Self {
        match (self.as_literal(), other.as_literal()) {
            (Some(left), Some(right)) => Self::truth(left == right),
            _ if self == other => Self::truth(true),
            _ => Self::new(Operator::Equal, Sort::Bool, vec![self.clone(), other.clone()]),
        }
    }

    pub(crate) fn less(&self, other: &Self) -> Self {
        match (self.as_literal(), other.as_literal()) {
            (Some(left), Some(right)) => Self::truth(left < right),
            _ => Self::new(Operator::Less, Sort::Bool, vec![self.clone(), other.clone()]),
        }
    }

    /// The sum of two integers, which never overflows.
    pub(crate) fn plus(&self, other: &Self) -> Self {
        match self.as_literal().zip(other.as_literal()).and_then(|(left, right)| left.checked_add(right)) {
            Some(sum) => Self::literal(self.sort(), sum),
            None => Self::new(Operator::Plus, self.sort(), vec![self.clone(), other.clone()]),
        }
    }

    /// The difference of two integers, which can be negative.
    pub(crate) fn minus(&self, other: &Self) -> Self {
        match self.as_literal().zip(other.as_literal()).and_then(|(left, right)| left.checked_sub(right)) {
            Some(rest) => Self::literal(self.sort(), rest),
            None => Self::new(Operator::Minus, self.sort(), vec![self.clone(), other.clone()]),
        }
    }

    pub(crate) fn if_else(&self, then: &Self, otherwise: &Self) -> Self {
        if self.is(true) || then == otherwise {
            then.clone()
        } else if self.is(false) {
            otherwise.clone()
        } else if then.sort() == Sort::Bool {
            self.and(then).or(&self.not().and(otherwise))
        } else {
            Self::new(Operator::IfElse, then.sort(), vec![self.clone(), then.clone(), otherwise.clone()])
        }
    }

    /// This formula holds for all values of the variables.
    pub(crate) fn for_all(&self, variables: &[Self]) -> Self {
        let binder = |variable: &Self| match variable.operator() {
            Operator::Variable { name, .. } => (name.clone(), variable.sort()),
            other => panic!("only a variable can be bound, not {other:?}"),
        };
        let body = self.rewrite(0, &|term, depth| {
            let index = variables.iter().position(|variable| variable == term)?;
            Some(Self::new(Operator::Bound { depth, index }, term.sort(), Vec::new()))
        });
        Self::quantified(variables.iter().map(binder).collect(), body)
    }

    pub(crate) fn exists(&self, variables: &[Self]) -> Self {
        self.not().for_all(variables).not()
    }

    /// What this "for all" says about the given values.
    pub(crate) fn instance(&self, values: &[Self]) -> Self {
        self.parts()[0].rewrite(0, &|term, here| match term.operator() {
            Operator::Bound { depth, index } if *depth == here => Some(values[*index].clone()),
            _ => None,
        })
    }

    /// Replaces each of the variables by the value at the same position.
    pub(crate) fn substitute(&self, variables: &[Self], values: &[Self]) -> Self {
        self.rewrite(0, &|term, _| Some(values[variables.iter().position(|variable| variable == term)?].clone()))
    }

    /// The formulas that this one joins with "and".
    pub(crate) fn conjuncts(&self) -> &[Self] {
        if *self.operator() == Operator::And { self.parts() } else { std::slice::from_ref(self) }
    }

    /// The same operator with other parts.
    pub(crate) fn with_parts(&self, parts: Vec<Self>) -> Self {
        match self.operator() {
            Operator::Literal(_) | Operator::Variable { .. } | Operator::Bound { .. } => self.clone(),
            Operator::Symbol(_) => Self::new(self.operator().clone(), self.sort(), parts),
            Operator::Not => parts[0].not(),
            Operator::And => Self::all(parts),
            Operator::Or => Self::any(parts),
            Operator::Equal => parts[0].equals(&parts[1]),
            Operator::Less => parts[0].less(&parts[1]),
            Operator::Plus => parts[0].plus(&parts[1]),
            Operator::Minus => parts[0].minus(&parts[1]),
            Operator::IfElse => parts[0].if_else(&parts[1], &parts[2]),
            Operator::ForAll(binders) => Self::quantified(binders.clone(), parts[0].clone()),
        }
    }

    fn new(operator: Operator, sort: Sort, parts: Vec<Self>) -> Self {
        let is_variable = matches!(operator, Operator::Variable { .. } | Operator::Bound { .. });
        let has_variables = is_variable || parts.iter().any(|part| part.0.has_variables);
        Self(Rc::new(Node { operator, sort, parts, has_variables }))
    }

    /// No sort is empty, so a quantifier does not change `true` or `false`.
    fn quantified(binders: Rc<[(Rc<str>, Sort)]>, body: Self) -> Self {
        if binders.is_empty() || body.as_literal().is_some() {
            return body;
        }
        Self::new(Operator::ForAll(binders), Sort::Bool, vec![body])
    }

    fn join(operator: Operator, neutral: bool, terms: &mut dyn Iterator<Item = Self>) -> Self {
        let mut parts = Vec::new();
        for term in terms {
            if term.is(!neutral) {
                return term;
            } else if *term.operator() == operator {
                parts.extend_from_slice(term.parts());
            } else if !term.is(neutral) {
                parts.push(term);
            }
        }
        match parts.len() {
            0 => Self::truth(neutral),
            1 => parts.remove(0),
            _ => Self::new(operator, Sort::Bool, parts),
        }
    }

    /// Replaces variables. `depth` counts the quantifiers that were entered.
    fn rewrite(&self, depth: usize, replace: &dyn Fn(&Self, usize) -> Option<Self>) -> Self {
        if !self.0.has_variables {
            return self.clone();
        }
        if self.parts().is_empty() {
            return replace(self, depth).unwrap_or_else(|| self.clone());
        }
        let depth = depth + usize::from(matches!(self.operator(), Operator::ForAll(_)));
        self.with_parts(self.parts().iter().map(|part| part.rewrite(depth, replace)).collect())
    }

    /// `level` counts the quantifiers around this term.
    fn write(&self, f: &mut fmt::Formatter<'_>, level: usize) -> fmt::Result {
        let mut inner = level;
        match self.operator() {
            Operator::Literal(number) if self.sort() == Sort::Bool => return write!(f, "{}", *number == 1),
            Operator::Literal(number) => return write!(f, "{number}"),
            // Nothing declares this name, so z3 reports an error.
            Operator::Variable { id, .. } => return write!(f, "unbound{id}"),
            Operator::Bound { depth, index } => return write!(f, "?{}.{index}", level - depth - 1),
            Operator::Symbol(name) if self.parts().is_empty() => return write!(f, "|{name}|"),
            Operator::Symbol(name) => write!(f, "(|{name}|")?,
            Operator::Not => f.write_str("(not")?,
            Operator::And => f.write_str("(and")?,
            Operator::Or => f.write_str("(or")?,
            Operator::Equal => f.write_str("(=")?,
            Operator::Less => f.write_str("(<")?,
            Operator::Plus => f.write_str("(+")?,
            Operator::Minus => f.write_str("(-")?,
            Operator::IfElse => f.write_str("(ite")?,
            Operator::ForAll(binders) => {
                f.write_str("(forall (")?;
                for (index, (_, sort)) in binders.iter().enumerate() {
                    write!(f, "(?{level}.{index} {sort:?})")?;
                }
                f.write_str(")")?;
                inner += 1;
            }
        }
        for part in self.parts() {
            f.write_str(" ")?;
            part.write(f, inner)?;
        }
        f.write_str(")")
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f, 0)
    }
}
