//! The terms and formulas that the prover sends to z3, and their text in the SMT-LIB language.
//!
//! Bound variables are identified by position (de Bruijn indices). As a result, a substitution can't capture a
//! variable, and the same formula always has the same text.

use std::fmt;
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The type of a term. z3 knows nothing about how many nodes, values or quorums there are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Sort {
    Bool,
    Node,
    /// A ballot. The roles only compare ballots, so integers in the same order can represent them.
    Ballot,
    /// A slot number. In the Multi-Paxos roles, every `u64` and `usize` has this sort too.
    Slot,
    Value,
    /// A set of nodes for which `Quorums::is_phase1` is true.
    Quorum1,
    /// A set of nodes for which `Quorums::is_phase2` is true.
    Quorum2,
    Number,
    /// Opaque data that the proved code only passes along.
    Other,
}

/// An immutable expression tree. A term of sort `Bool` is a formula.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Term(Rc<TermNode>);

#[derive(Debug, PartialEq, Eq)]
struct TermNode {
    operator: Operator,
    sort: Sort,
    operands: Vec<Term>,
    has_variables: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Operator {
    /// A constant. For `Bool`, 0 is false and 1 is true.
    Literal(u64),
    /// An uninterpreted constant, or an uninterpreted function of the operands.
    Symbol(Rc<str>),
    /// A free variable, which no quantifier has bound yet.
    Variable {
        id: u64,
        name: Rc<str>,
    },
    /// Variable number `index` of an enclosing quantifier. `depth` is 0 for the innermost quantifier.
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
    /// A universal quantifier, with each bound variable's name and sort.
    ForAll(Rc<[(Rc<str>, Sort)]>),
}

impl Term {
    pub(crate) fn literal(sort: Sort, number: u64) -> Self {
        Self::new(Operator::Literal(number), sort, Vec::new())
    }

    pub(crate) fn boolean(value: bool) -> Self {
        Self::literal(Sort::Bool, value.into())
    }

    pub(crate) fn symbol(name: &str, sort: Sort, arguments: &[Self]) -> Self {
        Self::new(Operator::Symbol(name.into()), sort, arguments.to_vec())
    }

    /// The arbitrary slot that the claims call `SLOT`. Whatever is proved for it holds for every slot below
    /// `Slot::END`.
    pub(crate) fn arbitrary_slot() -> Self {
        Self::symbol("the slot", Sort::Slot, &[])
    }

    /// Creates a variable that is distinct from all others. Its name is only used in messages.
    pub(crate) fn variable(name: &str, sort: Sort) -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
        Self::new(Operator::Variable { id, name: name.into() }, sort, Vec::new())
    }

    pub(crate) fn operator(&self) -> &Operator {
        &self.0.operator
    }

    pub(crate) fn sort(&self) -> Sort {
        self.0.sort
    }

    pub(crate) fn operands(&self) -> &[Self] {
        &self.0.operands
    }

    pub(crate) fn has_variables(&self) -> bool {
        self.0.has_variables
    }

    /// Returns this term and all the terms inside it, in breadth-first order.
    pub(crate) fn subterms(&self) -> Vec<&Self> {
        let mut subterms = vec![self];
        let mut next_index = 0;
        while let Some(term) = subterms.get(next_index).copied() {
            subterms.extend(term.operands());
            next_index += 1;
        }
        subterms
    }

    pub(crate) fn free_variables(&self) -> Vec<Self> {
        let mut variables = Vec::new();
        for subterm in self.subterms() {
            if matches!(subterm.operator(), Operator::Variable { .. }) && !variables.contains(subterm) {
                variables.push(subterm.clone());
            }
        }
        variables
    }

    pub(crate) fn as_literal(&self) -> Option<u64> {
        if let Operator::Literal(number) = self.operator() { Some(*number) } else { None }
    }

    /// Returns whether this term is literally the given boolean.
    pub(crate) fn is(&self, value: bool) -> bool {
        self.sort() == Sort::Bool && self.as_literal() == Some(value.into())
    }

    pub(crate) fn not(&self) -> Self {
        match self.operator() {
            Operator::Literal(number) => Self::boolean(*number == 0),
            Operator::Not => self.operands()[0].clone(),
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
            (Some(left), Some(right)) => Self::boolean(left == right),
            _ if self == other => Self::boolean(true),
            _ => Self::new(Operator::Equal, Sort::Bool, vec![self.clone(), other.clone()]),
        }
    }

    pub(crate) fn less_than(&self, other: &Self) -> Self {
        match (self.as_literal(), other.as_literal()) {
            (Some(left), Some(right)) => Self::boolean(left < right),
            _ => Self::new(Operator::Less, Sort::Bool, vec![self.clone(), other.clone()]),
        }
    }

    /// Adds two mathematical integers, so the sum never overflows.
    pub(crate) fn plus(&self, other: &Self) -> Self {
        match self.as_literal().zip(other.as_literal()).and_then(|(left, right)| left.checked_add(right)) {
            Some(sum) => Self::literal(self.sort(), sum),
            None => Self::new(Operator::Plus, self.sort(), vec![self.clone(), other.clone()]),
        }
    }

    /// Subtracts two mathematical integers, so the difference can be negative.
    pub(crate) fn minus(&self, other: &Self) -> Self {
        match self.as_literal().zip(other.as_literal()).and_then(|(left, right)| left.checked_sub(right)) {
            Some(difference) => Self::literal(self.sort(), difference),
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

    /// Universally quantifies this formula over `variables`.
    pub(crate) fn for_all(&self, variables: &[Self]) -> Self {
        let to_binder = |variable: &Self| match variable.operator() {
            Operator::Variable { name, .. } => (name.clone(), variable.sort()),
            other => panic!("only a variable can be bound, not {other:?}"),
        };
        let body = self.rewrite(0, &|term, depth| {
            let index = variables.iter().position(|variable| variable == term)?;
            Some(Self::new(Operator::Bound { depth, index }, term.sort(), Vec::new()))
        });

        Self::quantified(variables.iter().map(to_binder).collect(), body)
    }

    pub(crate) fn exists(&self, variables: &[Self]) -> Self {
        self.not().for_all(variables).not()
    }

    /// Returns the body of this `ForAll` formula, with `values` in place of its bound variables.
    pub(crate) fn instantiate(&self, values: &[Self]) -> Self {
        self.operands()[0].rewrite(0, &|term, current_depth| match term.operator() {
            Operator::Bound { depth, index } if *depth == current_depth => Some(values[*index].clone()),
            _ => None,
        })
    }

    /// Replaces each of the `variables` with the element of `values` at the same position.
    pub(crate) fn substitute(&self, variables: &[Self], values: &[Self]) -> Self {
        self.rewrite(0, &|term, _| {
            let index = variables.iter().position(|variable| variable == term)?;
            Some(values[index].clone())
        })
    }

    /// Returns the operands of a conjunction, or just this formula if it isn't one.
    pub(crate) fn conjuncts(&self) -> &[Self] {
        if *self.operator() == Operator::And { self.operands() } else { std::slice::from_ref(self) }
    }

    /// Applies this term's operator to new operands, and simplifies the result.
    pub(crate) fn with_operands(&self, operands: Vec<Self>) -> Self {
        match self.operator() {
            Operator::Literal(_) | Operator::Variable { .. } | Operator::Bound { .. } => self.clone(),
            Operator::Symbol(_) => Self::new(self.operator().clone(), self.sort(), operands),
            Operator::Not => operands[0].not(),
            Operator::And => Self::all(operands),
            Operator::Or => Self::any(operands),
            Operator::Equal => operands[0].equals(&operands[1]),
            Operator::Less => operands[0].less_than(&operands[1]),
            Operator::Plus => operands[0].plus(&operands[1]),
            Operator::Minus => operands[0].minus(&operands[1]),
            Operator::IfElse => operands[0].if_else(&operands[1], &operands[2]),
            Operator::ForAll(binders) => Self::quantified(binders.clone(), operands[0].clone()),
        }
    }

    fn new(operator: Operator, sort: Sort, operands: Vec<Self>) -> Self {
        let is_variable = matches!(operator, Operator::Variable { .. } | Operator::Bound { .. });
        let has_variables = is_variable || operands.iter().any(|operand| operand.0.has_variables);
        Self(Rc::new(TermNode { operator, sort, operands, has_variables }))
    }

    /// Builds a `ForAll` formula. No sort is empty, so quantifying `true` or `false` leaves it unchanged.
    fn quantified(binders: Rc<[(Rc<str>, Sort)]>, body: Self) -> Self {
        if binders.is_empty() || body.as_literal().is_some() {
            return body;
        }
        Self::new(Operator::ForAll(binders), Sort::Bool, vec![body])
    }

    /// Builds a flattened conjunction or disjunction. `identity` is the literal that doesn't affect the result.
    fn join(operator: Operator, identity: bool, terms: &mut dyn Iterator<Item = Self>) -> Self {
        let mut operands = Vec::new();
        for term in terms {
            if term.is(!identity) {
                return term;
            } else if *term.operator() == operator {
                operands.extend_from_slice(term.operands());
            } else if !term.is(identity) {
                operands.push(term);
            }
        }

        match operands.len() {
            0 => Self::boolean(identity),
            1 => operands.remove(0),
            _ => Self::new(operator, Sort::Bool, operands),
        }
    }

    /// Replaces every variable for which `replace` returns a term. `depth` counts the quantifiers entered so far.
    fn rewrite(&self, depth: usize, replace: &dyn Fn(&Self, usize) -> Option<Self>) -> Self {
        if !self.0.has_variables {
            return self.clone();
        }
        if self.operands().is_empty() {
            return replace(self, depth).unwrap_or_else(|| self.clone());
        }

        let depth = depth + usize::from(matches!(self.operator(), Operator::ForAll(_)));
        self.with_operands(self.operands().iter().map(|operand| operand.rewrite(depth, replace)).collect())
    }

    /// Writes the term in SMT-LIB syntax. `level` is the number of enclosing quantifiers.
    fn write(&self, f: &mut fmt::Formatter<'_>, level: usize) -> fmt::Result {
        let mut operand_level = level;
        match self.operator() {
            Operator::Literal(number) if self.sort() == Sort::Bool => return write!(f, "{}", *number == 1),
            Operator::Literal(number) => return write!(f, "{number}"),
            // This name is never declared, so z3 reports an error.
            Operator::Variable { id, .. } => return write!(f, "unbound{id}"),
            Operator::Bound { depth, index } => return write!(f, "?{}.{index}", level - depth - 1),
            Operator::Symbol(name) if self.operands().is_empty() => return write!(f, "|{name}|"),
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
                operand_level += 1;
            }
        }

        for operand in self.operands() {
            f.write_str(" ")?;
            operand.write(f, operand_level)?;
        }
        f.write_str(")")
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f, 0)
    }
}
