//! Evaluates the prover's formulas in a finite cluster, which has three nodes and only a few ballots, slots and values.
//! This is used for counterexamples and for the comparison with the compiled code, but never for a proof.
//!
//! Everything is encoded as a number:
//!
//! - Ballots 1, 2, 3 and 4 are `b1.1`, `b1.2`, `b1.3` and `b2.1`, in the notation `b<round>.<node>`.
//! - A majority is identified by the one node that it leaves out.
//! - The fast ballot and the no-op are both 0.

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::trusted::term::{Operator, Sort, Term};

/// The ballots, slots and values that exist in a cluster of three nodes.
pub(crate) struct FiniteCluster {
    pub(crate) ballots: Vec<u64>,
    pub(crate) slots: Vec<u64>,
    pub(crate) values: Vec<u64>,
    /// Whether the quorums are the majorities. If not, their members are unknowns.
    pub(crate) has_majorities: bool,
}

/// A single unknown: the name of a symbol, and the concrete arguments that it is applied to.
pub(crate) type Atom = (Rc<str>, Vec<u64>);

/// An assignment of values to atoms, which may be partial.
pub(crate) type Model = BTreeMap<Atom, u64>;

impl FiniteCluster {
    /// Returns all values of a sort (a z3 type), in the order in which a search should try them.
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

    /// Returns every combination of literals with these sorts.
    pub(crate) fn cartesian_product(&self, sorts: impl IntoIterator<Item = Sort>) -> Vec<Vec<Term>> {
        let mut tuples = vec![Vec::new()];
        for sort in sorts {
            let extend_tuple = |tuple: Vec<Term>| {
                self.domain(sort).iter().map(move |number| [&tuple[..], &[Term::literal(sort, *number)]].concat())
            };
            tuples = tuples.into_iter().flat_map(extend_tuple).collect();
        }
        tuples
    }

    /// Expands each quantifier into a conjunction over its domain, and substitutes the atoms for which `value_of`
    /// returns a value. If it does so for all atoms, the result is a literal.
    pub(crate) fn expand(&self, term: &Term, value_of: &dyn Fn(&Atom, Sort) -> Option<u64>) -> Term {
        let operands = term.operands().iter().map(|operand| self.expand(operand, value_of));
        match term.operator() {
            Operator::ForAll(binders) => {
                let tuples = self.cartesian_product(binders.iter().map(|(_, sort)| *sort));
                Term::all(tuples.iter().map(|values| self.expand(&term.instantiate(values), value_of)))
            }
            // `operands` is lazy, so these two short-circuit.
            Operator::And => Term::all(operands),
            Operator::Or => Term::any(operands),
            _ => {
                let term = term.with_operands(operands.collect());
                let Some(atom) = as_atom(&term) else { return term };
                match self.built_in_value(&atom).or_else(|| value_of(&atom, term.sort())) {
                    Some(number) => Term::literal(term.sort(), number),
                    None => term,
                }
            }
        }
    }

    /// Returns the value of an atom whose symbol is built into the interpreter's library, or `None` for any other atom.
    pub(crate) fn built_in_value(&self, (name, arguments): &Atom) -> Option<u64> {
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

/// Converts a term to an atom, if it is a symbol whose arguments are all literals.
pub(crate) fn as_atom(term: &Term) -> Option<Atom> {
    let Operator::Symbol(name) = term.operator() else { return None };
    Some((name.clone(), term.operands().iter().map(Term::as_literal).collect::<Option<_>>()?))
}
