//! A single execution path through the interpreted code, with its branch choices and the facts that they imply.
//!
//! [`explore`] runs the code from the start once for each path. Each run replays an earlier run's choices up to some
//! branch, and then takes the other side of that branch.

use super::stop::{Outcome, Stop, unsupported};
use super::term::{Operator, Sort, Term};

#[derive(Default)]
pub(crate) struct Path {
    /// The choices that this path must start with.
    prefix: Vec<bool>,
    choices: Vec<bool>,
    alternative_prefixes: Vec<Vec<bool>>,
    /// The path condition: the formulas that are assumed to hold on this path.
    facts: Vec<Term>,
    fresh_name_count: usize,
}

/// Calls `run` once for each path, and returns the number of paths.
pub(crate) fn explore(mut run: impl FnMut(&mut Path) -> Outcome<()>) -> Outcome<usize> {
    let mut pending_prefixes = vec![Vec::new()];
    for path_count in 0..MAX_PATHS {
        let Some(prefix) = pending_prefixes.pop() else { return Ok(path_count) };
        let mut path = Path { prefix, ..Path::default() };
        match run(&mut path) {
            Ok(()) | Err(Stop::End) => pending_prefixes.append(&mut path.alternative_prefixes),
            Err(stop) => return Err(stop),
        }
    }

    unsupported(format!("code with {MAX_PATHS} paths or more"))
}

impl Path {
    /// Forks the path. Returns true on one path and false on the other.
    pub(crate) fn fork(&mut self) -> bool {
        let replayed_choice = self.prefix.get(self.choices.len()).copied();
        // At a new branch, take the `true` side and leave the `false` side to a later path.
        if replayed_choice.is_none() {
            self.alternative_prefixes.push([self.choices.as_slice(), &[false]].concat());
        }

        let choice = replayed_choice.unwrap_or(true);
        self.choices.push(choice);
        choice
    }

    /// Returns false while this path is still replaying the start of an earlier one.
    pub(crate) fn has_diverged(&self) -> bool {
        self.choices.len() >= self.prefix.len()
    }

    pub(crate) fn facts(&self) -> &[Term] {
        &self.facts
    }

    /// Keeps only the first `count` facts. This is sound, because having fewer facts can only make a proof harder.
    pub(crate) fn truncate_facts(&mut self, count: usize) {
        self.facts.truncate(count);
    }

    pub(crate) fn has_no_fresh_names(&self) -> bool {
        self.fresh_name_count == 0
    }

    /// Adds a fact to the path condition, split into its conjuncts.
    pub(crate) fn assume(&mut self, fact: &Term) {
        match (fact.operator(), fact.operands()) {
            (Operator::And, conjuncts) => {
                for conjunct in conjuncts {
                    self.assume(conjunct);
                }
            }
            (Operator::Not, [inner]) if *inner.operator() == Operator::Or => {
                for disjunct in inner.operands() {
                    self.assume(&disjunct.not());
                }
            }
            _ if self.known_truth(fact) == Some(true) => {}
            _ => self.facts.push(fact.clone()),
        }
    }

    /// Returns whether the condition holds on this path, or `None` if it would take z3 to decide.
    pub(crate) fn known_truth(&self, condition: &Term) -> Option<bool> {
        if self.facts.contains(condition) {
            return Some(true);
        }
        if self.facts.contains(&condition.not()) {
            return Some(false);
        }

        // A single false operand decides a conjunction, and a single true operand decides a disjunction.
        let deciding_value = match condition.operator() {
            Operator::Literal(_) => return Some(condition.is(true)),
            Operator::Not => return self.known_truth(&condition.operands()[0]).map(|truth| !truth),
            Operator::And => false,
            Operator::Or => true,
            _ => return None,
        };
        let truths: Vec<_> = condition.operands().iter().map(|operand| self.known_truth(operand)).collect();
        if truths.contains(&Some(deciding_value)) {
            Some(deciding_value)
        } else if truths.contains(&None) {
            None
        } else {
            Some(!deciding_value)
        }
    }

    /// Returns a name that this path hasn't used yet. It can't clash with a name from the source, which never contains
    /// `!`.
    pub(crate) fn fresh_name(&mut self) -> String {
        self.fresh_name_count += 1;
        format!("new!{}", self.fresh_name_count)
    }

    pub(crate) fn fresh_symbol(&mut self, sort: Sort) -> Term {
        Term::symbol(&self.fresh_name(), sort, &[])
    }
}

const MAX_PATHS: usize = 20_000;
