//! Finds the smallest counterexample with three nodes.
//!
//! Each atom in turn gets the first value with which a counterexample remains. So no fact of the history is needless,
//! and the result does not depend on which counterexample z3 happens to find first.

use std::collections::BTreeMap;

use super::notation::Notation;
use crate::finite::{Finite, atom};
use crate::trusted::induction::Goal;
use crate::trusted::program::Program;
use crate::trusted::solver::{Z3, axioms, smt_script, symbols};
use crate::trusted::stop::{Outcome, Stop};
use crate::trusted::term::{Operator, Sort, Term};

pub(super) fn smallest(
    z3: &mut Z3,
    program: &Program,
    goal: &Goal<'_>,
    has_majorities: bool,
) -> Outcome<Option<Notation>> {
    let has_no_op = program.protocol.sort_of("Entry").is_some();
    let values = if has_no_op { vec![1, 2, 0] } else { vec![1, 2] };
    let finite = Finite { ballots: vec![1, 2, 3, 4], slots: vec![0, 1, 2], values, has_majorities };
    let expand = |term: &Term| finite.expand(term, &|_, _| None);
    let mut formulas: Vec<Term> = axioms().iter().chain(&goal.query(false)).map(expand).collect();

    // The quantifiers say nothing about the slot after the last one.
    let is_next = |term: &&Term| *term.operator() == Operator::Plus && term.operands()[1].as_literal() == Some(1);
    let next_slots = formulas.iter().flat_map(Term::subterms).filter(is_next).filter(|term| term.sort() == Sort::Slot);
    let limits: BTreeMap<String, Term> =
        next_slots.map(|slot| (slot.to_string(), slot.less_than(&Term::literal(Sort::Slot, 3)))).collect();
    formulas.extend(limits.into_values());

    let mut atoms = Vec::new();
    for symbol in symbols(&formulas).values() {
        for arguments in finite.tuples(symbol.operands().iter().map(Term::sort)) {
            let term = symbol.with_operands(arguments);
            match atom(&term).and_then(|atom| finite.fixed(&atom)) {
                Some(number) => formulas.push(is(&term, number)),
                None => atoms.push(term),
            }
        }
    }
    let ranged = atoms.iter().filter(|term| term.sort() != Sort::Bool);
    formulas.extend(ranged.map(|term| Term::any(finite.domain(term.sort()).iter().map(|number| is(term, *number)))));
    // This declares the atoms that no other formula has.
    formulas.extend(atoms.iter().filter(|term| term.sort() == Sort::Bool).map(|term| term.or(&term.not())));
    // High ballots and nodes are removed from the history first, so that the low ones remain.
    let in_history = |term: &Term| term.to_string().contains("history.");
    let (history, rest): (Vec<Term>, Vec<Term>) = atoms.into_iter().partition(in_history);
    let mut atoms: Vec<Term> = history.into_iter().rev().chain(rest).collect();
    atoms.sort_by_key(rank);

    z3.execute(&format!("(reset)(set-option :rlimit 0){SORTS}{}", smt_script(&formulas)))?;
    let Some(mut values) = solve(z3, &Term::boolean(true), &atoms)? else { return Ok(None) };
    let mut decided = Vec::new();
    for (index, term) in atoms.iter().enumerate() {
        let present = values[index];
        for wish in finite.domain(term.sort()).iter().take_while(|wish| **wish != present) {
            z3.execute(&decided.drain(..).map(|it| format!("(assert {it})")).collect::<String>())?;
            if let Some(better) = solve(z3, &is(term, *wish), &atoms)? {
                values = better;
                break;
            }
        }
        decided.push(is(term, values[index]));
    }
    Ok(Some(Notation { finite, model: atoms.iter().filter_map(atom).zip(values).collect() }))
}

/// A counterexample is easiest to read without lost records, and then with a short history.
fn rank(term: &Term) -> usize {
    let text = term.to_string();
    [".lost", "history.reported", "history.voted", "history."]
        .iter()
        .position(|it| text.contains(it))
        .unwrap_or(usize::MAX)
}

fn is(term: &Term, number: u64) -> Term {
    term.equals(&Term::literal(term.sort(), number))
}

/// The values of the atoms in some counterexample in which the wish holds.
fn solve(z3: &mut Z3, wish: &Term, atoms: &[Term]) -> Outcome<Option<Vec<u64>>> {
    let answer =
        z3.execute(&format!("(push)(assert {wish})(set-option :rlimit {STEPS})(check-sat)(set-option :rlimit 0)"))?;
    let questions = atoms.iter().filter(|_| answer == "sat").map(|term| format!("(eval {term} :completion true)"));
    let values = z3.execute(&format!("{}(pop)", questions.collect::<String>()))?;
    let number = |word: &str| match word {
        "false" => Ok(0),
        "true" => Ok(1),
        _ => word.parse().map_err(|_| Stop::Solver(format!("z3 returned the unexpected value `{word}`"))),
    };
    let values: Vec<u64> = values.lines().map(number).collect::<Outcome<_>>()?;
    Ok((answer == "sat" && values.len() == atoms.len()).then_some(values))
}

const SORTS: &str =
    "(define-sort Node () Int)(define-sort Value () Int)(define-sort Quorum1 () Int)(define-sort Quorum2 () Int)
    (define-sort Other () Int)(define-sort Ballot () Int)(define-sort Slot () Int)(define-sort Number () Int)\n";

const STEPS: u32 = 10_000_000;
