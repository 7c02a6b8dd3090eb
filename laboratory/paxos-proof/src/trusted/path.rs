//! One path through the code: which way it takes at each branch, and what is true on it.
//!
//! [`explore`] runs the code once for each path. A run repeats the choices of an earlier run up to some branch, and
//! there takes the other way.

use super::stop::{Outcome, Stop, unknown};
use super::term::{Operator, Sort, Term};

#[derive(Default)]
pub(crate) struct Path {
    /// The choices with which this path begins.
    script: Vec<bool>,
    taken: Vec<bool>,
    /// The scripts of the paths that leave this one.
    others: Vec<Vec<bool>>,
    facts: Vec<Term>,
    names: usize,
}

/// Calls `run` for each path, and returns their number.
pub(crate) fn explore(mut run: impl FnMut(&mut Path) -> Outcome<()>) -> Outcome<usize> {
    let mut scripts = vec![Vec::new()];
    for count in 0..MAX_PATHS {
        let Some(script) = scripts.pop() else { return Ok(count) };
        let mut path = Path { script, ..Path::default() };
        match run(&mut path) {
            Ok(()) | Err(Stop::End) => scripts.append(&mut path.others),
            Err(stop) => return Err(stop),
        }
    }
    unknown(format!("code with {MAX_PATHS} paths or more"))
}

impl Path {
    /// Returns true on this path, and false on another one.
    pub(crate) fn either(&mut self) -> bool {
        let scripted = self.script.get(self.taken.len()).copied();
        if scripted.is_none() {
            self.others.push([self.taken.as_slice(), &[false]].concat());
        }
        let choice = scripted.unwrap_or(true);
        self.taken.push(choice);
        choice
    }

    /// False while this path only repeats the beginning of an earlier one.
    pub(crate) fn is_new(&self) -> bool {
        self.script.len() <= self.taken.len()
    }

    pub(crate) fn facts(&self) -> &[Term] {
        &self.facts
    }

    /// Keeps only the first facts. With fewer facts, a proof can only become harder.
    pub(crate) fn keep_facts(&mut self, count: usize) {
        self.facts.truncate(count);
    }

    /// Whether this path has made no symbol.
    pub(crate) fn is_blank(&self) -> bool {
        self.names == 0
    }

    pub(crate) fn assume(&mut self, fact: &Term) {
        match (fact.operator(), fact.parts()) {
            (Operator::And, parts) => parts.iter().for_each(|part| self.assume(part)),
            (Operator::Not, [inner]) if *inner.operator() == Operator::Or => {
                inner.parts().iter().for_each(|part| self.assume(&part.not()));
            }
            _ if self.truth(fact) == Some(true) => {}
            _ => self.facts.push(fact.clone()),
        }
    }

    /// Whether the condition holds on this path. `None` if this is not obvious without z3.
    pub(crate) fn truth(&self, condition: &Term) -> Option<bool> {
        if self.facts.contains(condition) {
            return Some(true);
        }
        if self.facts.contains(&condition.not()) {
            return Some(false);
        }
        let decisive = match condition.operator() {
            Operator::Literal(_) => return Some(condition.is(true)),
            Operator::Not => return self.truth(&condition.parts()[0]).map(|truth| !truth),
            Operator::And => false,
            Operator::Or => true,
            _ => return None,
        };
        let parts: Vec<_> = condition.parts().iter().map(|part| self.truth(part)).collect();
        if parts.contains(&Some(decisive)) { Some(decisive) } else { (!parts.contains(&None)).then_some(!decisive) }
    }

    /// A name that this path has not used. No name from the source contains a `!`.
    pub(crate) fn new_name(&mut self) -> String {
        self.names += 1;
        format!("new!{}", self.names)
    }

    pub(crate) fn new_symbol(&mut self, sort: Sort) -> Term {
        Term::symbol(&self.new_name(), sort, &[])
    }
}

const MAX_PATHS: usize = 20_000;
