//! Uses z3 to find the smallest counterexample to a goal in a cluster of three nodes.
//!
//! The search goes through the *atoms* (the individual unknowns) one by one, and fixes each to the first value for
//! which a counterexample still exists. As a result, the history contains no unnecessary facts, and the output doesn't
//! depend on which counterexample z3 happens to find first.

use std::collections::BTreeMap;

use super::notation::Notation;
use crate::finite::{FiniteCluster, as_atom};
use crate::trusted::induction::Goal;
use crate::trusted::program::Program;
use crate::trusted::solver::{Z3, axioms, smt_script, symbols};
use crate::trusted::stop::{Outcome, Stop};
use crate::trusted::term::{Operator, Sort, Term};

/// Returns the smallest counterexample, or `None` if z3 finds none. Unless `has_majorities` is set, z3 may also pick
/// the quorums.
pub(super) fn find_smallest(
    z3: &mut Z3,
    program: &Program,
    goal: &Goal<'_>,
    has_majorities: bool,
) -> Outcome<Option<Notation>> {
    // Restrict the goal and all its assumptions to a small cluster. The no-op (0) is the last value to be tried.
    let has_no_op = program.protocol.sort_of("Entry").is_some();
    let entry_values = if has_no_op { vec![1, 2, 0] } else { vec![1, 2] };
    let cluster =
        FiniteCluster { ballots: vec![1, 2, 3, 4], slots: vec![0, 1, 2], values: entry_values, has_majorities };

    let expand = |term: &Term| cluster.expand(term, &|_, _| None);
    let use_hints = false;
    let mut formulas: Vec<Term> = axioms().iter().chain(&goal.query(use_hints)).map(expand).collect();
    formulas.extend(next_slot_bounds(&formulas));

    let atoms = declare_atoms(&cluster, &mut formulas);
    let atoms = sort_for_minimisation(atoms);

    z3.execute(&format!("(reset)(set-option :rlimit 0){SORT_DEFINITIONS}{}", smt_script(&formulas)))?;
    let Some(atom_values) = minimise(z3, &cluster, &atoms)? else { return Ok(None) };
    let model = atoms.iter().filter_map(as_atom).zip(atom_values).collect();
    Ok(Some(Notation { cluster, model }))
}

/// Returns bounds that keep every `slot + 1` within range, since the expanded quantifiers cover only slots 0 to 2.
fn next_slot_bounds(formulas: &[Term]) -> Vec<Term> {
    let mut bounds = BTreeMap::new();
    for term in formulas.iter().flat_map(Term::subterms) {
        let is_increment = *term.operator() == Operator::Plus && term.operands()[1].as_literal() == Some(1);
        if is_increment && term.sort() == Sort::Slot {
            bounds.insert(term.to_string(), term.less_than(&Term::literal(Sort::Slot, 3)));
        }
    }
    bounds.into_values().collect()
}

/// Returns the atoms whose values z3 must find, and adds formulas that restrict each one to its domain.
fn declare_atoms(cluster: &FiniteCluster, formulas: &mut Vec<Term>) -> Vec<Term> {
    let mut atoms = Vec::new();
    for symbol in symbols(formulas).values() {
        for arguments in cluster.cartesian_product(symbol.operands().iter().map(Term::sort)) {
            let term = symbol.with_operands(arguments);
            match as_atom(&term).and_then(|atom| cluster.built_in_value(&atom)) {
                Some(number) => formulas.push(equals_number(&term, number)),
                None => atoms.push(term),
            }
        }
    }

    for atom in atoms.iter().filter(|atom| atom.sort() != Sort::Bool) {
        let domain = cluster.domain(atom.sort());
        formulas.push(Term::any(domain.iter().map(|number| equals_number(atom, *number))));
    }

    // These tautologies declare the atoms that appear in no other formula.
    for atom in atoms.iter().filter(|atom| atom.sort() == Sort::Bool) {
        formulas.push(atom.or(&atom.not()));
    }
    atoms
}

/// Starts with any counterexample and minimises one atom at a time. Returns the atoms' final values.
fn minimise(z3: &mut Z3, cluster: &FiniteCluster, atoms: &[Term]) -> Outcome<Option<Vec<u64>>> {
    let Some(mut atom_values) = solve(z3, &Term::boolean(true), atoms)? else { return Ok(None) };

    let mut pending_assertions = Vec::new();
    for (index, atom) in atoms.iter().enumerate() {
        let current_value = atom_values[index];
        for candidate in cluster.domain(atom.sort()).iter().take_while(|candidate| **candidate != current_value) {
            let commands = pending_assertions.drain(..).map(|assertion| format!("(assert {assertion})"));
            z3.execute(&commands.collect::<String>())?;

            if let Some(smaller_values) = solve(z3, &equals_number(atom, *candidate), atoms)? {
                atom_values = smaller_values;
                break;
            }
        }
        pending_assertions.push(equals_number(atom, atom_values[index]));
    }

    Ok(Some(atom_values))
}

fn sort_for_minimisation(atoms: Vec<Term>) -> Vec<Term> {
    let is_in_history = |term: &Term| term.to_string().contains("history.");
    let (history_atoms, other_atoms): (Vec<Term>, Vec<Term>) = atoms.into_iter().partition(is_in_history);

    // Reverse the history's atoms, so that facts about high ballots and nodes are eliminated first.
    let mut atoms: Vec<Term> = history_atoms.into_iter().rev().chain(other_atoms).collect();
    atoms.sort_by_key(minimisation_order);
    atoms
}

/// Returns an atom's position in the order of minimisation. A counterexample is easiest to read if it loses no records,
/// and after that, if its history is short.
fn minimisation_order(term: &Term) -> usize {
    let text = term.to_string();
    let patterns = [".lost", "history.reported", "history.voted", "history."];
    patterns.iter().position(|pattern| text.contains(pattern)).unwrap_or(usize::MAX)
}

fn equals_number(term: &Term, number: u64) -> Term {
    term.equals(&Term::literal(term.sort(), number))
}

/// Asks z3 for a counterexample that also satisfies `constraint`, and returns the values of the atoms in it.
fn solve(z3: &mut Z3, constraint: &Term, atoms: &[Term]) -> Outcome<Option<Vec<u64>>> {
    let verdict = z3.execute(&format!(
        "(push)(assert {constraint})(set-option :rlimit {MAX_SOLVER_STEPS})(check-sat)(set-option :rlimit 0)"
    ))?;
    let is_satisfiable = verdict == "sat";

    let atoms_to_read = if is_satisfiable { atoms } else { &[] };
    let eval_commands = atoms_to_read.iter().map(|term| format!("(eval {term} :completion true)"));
    let reply = z3.execute(&format!("{}(pop)", eval_commands.collect::<String>()))?;

    let parse_number = |word: &str| match word {
        "false" => Ok(0),
        "true" => Ok(1),
        _ => word.parse().map_err(|_| Stop::Solver(format!("z3 returned the unexpected value `{word}`"))),
    };
    let values: Vec<u64> = reply.lines().map(parse_number).collect::<Outcome<_>>()?;
    Ok((is_satisfiable && values.len() == atoms.len()).then_some(values))
}

/// Defines every sort as the integers, to match the encoding in `finite.rs`.
const SORT_DEFINITIONS: &str =
    "(define-sort Node () Int)(define-sort Value () Int)(define-sort Quorum1 () Int)(define-sort Quorum2 () Int)
    (define-sort Other () Int)(define-sort Ballot () Int)(define-sort Slot () Int)(define-sort Number () Int)\n";

/// z3's resource limit (`rlimit`) for one query.
const MAX_SOLVER_STEPS: u32 = 10_000_000;
