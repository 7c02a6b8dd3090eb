//! A cluster of three nodes, with few ballots, slots and values. Counterexamples and the comparison with the
//! compiled code use it. No proof does.
//!
//! Everything is a number here. The ballots 1, 2, 3, 4 are `b1.1`, `b1.2`, `b1.3`, `b2.1`, and a majority has the
//! number of the node that it lacks. The fast ballot and the no-op are 0.

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::trusted::term::{Operator, Sort, Term};

pub(crate) struct Finite {
    pub(crate) ballots: Vec<u64>,
    pub(crate) slots: Vec<u64>,
    pub(crate) values: Vec<u64>,
    /// Otherwise, the quorums are unknown sets.
    pub(crate) has_majorities: bool,
}

/// A symbol with numbers as its arguments.
pub(crate) type Atom = (Rc<str>, Vec<u64>);

/// The values of some atoms.
pub(crate) type Model = BTreeMap<Atom, u64>;

impl Finite {
    pub(crate) fn domain(&self, sort: Sort) -> &[u64] {
        match sort {
            Sort::Bool => &[0, 1],
            Sort::Node => &[1, 2, 3],
            Sort::Quorum1 | Sort::Quorum2 => &[3, 2, 1],
            Sort::Ballot => &self.ballots,
            Sort::Slot => &self.slots,
            Sort::Value => &self.values,
            Sort::Number => &[0, 1, 2],
            Sort::Other => &[0],
        }
    }

    /// All lists of literals with these sorts.
    pub(crate) fn tuples(&self, sorts: impl IntoIterator<Item = Sort>) -> Vec<Vec<Term>> {
        let mut tuples = vec![Vec::new()];
        for sort in sorts {
            let longer = |tuple: Vec<Term>| {
                self.domain(sort).iter().map(move |number| [&tuple[..], &[Term::literal(sort, *number)]].concat())
            };
            tuples = tuples.into_iter().flat_map(longer).collect();
        }
        tuples
    }

    /// Writes out the quantifiers, and puts in the atoms that `known` has. If it has all, the result is a literal.
    pub(crate) fn expand(&self, term: &Term, known: &dyn Fn(&Atom, Sort) -> Option<u64>) -> Term {
        let expanded = term.operands().iter().map(|part| self.expand(part, known));
        match term.operator() {
            Operator::ForAll(binders) => {
                let tuples = self.tuples(binders.iter().map(|(_, sort)| *sort));
                Term::all(tuples.iter().map(|values| self.expand(&term.instantiate(values), known)))
            }
            // These two stop at the first part that decides them.
            Operator::And => Term::all(expanded),
            Operator::Or => Term::any(expanded),
            _ => {
                let term = term.with_operands(expanded.collect());
                let value = atom(&term).and_then(|atom| self.fixed(&atom).or_else(|| known(&atom, term.sort())));
                value.map_or(term.clone(), |number| Term::literal(term.sort(), number))
            }
        }
    }

    /// The symbols of the library.
    pub(crate) fn fixed(&self, (name, arguments): &Atom) -> Option<u64> {
        match (&**name, arguments.as_slice()) {
            ("in Quorum1" | "in Quorum2", [node, quorum]) if self.has_majorities => Some((node != quorum).into()),
            ("is member", _) => Some(1),
            ("command", [value]) => Some(*value),
            ("owner of", [ballot]) => Some((ballot + 2) % 3 + 1),
            ("fast ballot" | "ballot 0" | "no-op", []) => Some(0),
            _ => None,
        }
    }
}

pub(crate) fn atom(term: &Term) -> Option<Atom> {
    let Operator::Symbol(name) = term.operator() else { return None };
    Some((name.clone(), term.operands().iter().map(Term::as_literal).collect::<Option<_>>()?))
}
