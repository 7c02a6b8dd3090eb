//! The inductive proof: the invariants hold initially, every case preserves them, and they imply the *claims* (the
//! safety properties).
//!
//! Each conjunct of an invariant in each case becomes a [`Goal`], and z3 must show that the goal's negation contradicts
//! the assumptions. Leaving out an assumption can only make that harder, so the hints in `#[uses]` don't have to be
//! trusted.

use std::rc::Rc;

use super::cluster::{Case, Cluster, CutPoint, Obligation};
use super::machine::library::library;
use super::program::{Program, Statement, StatementKind};
use super::solver::{Attempt, Solver};
use super::stop::{Outcome, unsupported};
use super::term::{Operator, Term};
use super::value::Value;

pub(crate) enum Verdict<T> {
    /// Contains the name of each statement and the number of goals proved for it.
    Proved(Vec<(String, usize)>),
    NotProved(T),
}

/// Explains a goal that z3 failed to prove. An implementation has no way to make a goal count as proved.
pub(crate) trait FailureReporter {
    type Report;

    /// Searches for a counterexample. Finding one ends the proof, so that no long attempts are wasted on a false goal.
    fn counterexample(&mut self, goal: &Goal<'_>) -> Outcome<Option<Self::Report>>;

    /// Reports a goal that has neither a proof nor a counterexample.
    fn give_up(&mut self, goal: &Goal<'_>) -> Self::Report;
}

/// A single formula for z3 to prove.
pub(crate) struct Goal<'a> {
    /// The statement that the goal belongs to, or `None` for an assertion in the source.
    pub(crate) statement: Option<&'a Statement>,
    /// Whether the goal is about the node `other` instead of `me`.
    pub(crate) is_about_other: bool,
    /// The case that the goal belongs to, or `None` for a claim that follows from the invariants.
    pub(crate) case: Option<&'a Case>,
    /// The cluster state in which the assumptions hold.
    pub(crate) world: Option<Value>,
    assumptions: Rc<[Formula<'a>]>,
    /// The facts of the case and the negation of the goal.
    negation: Vec<Term>,
    /// For a universally quantified goal, each variable's name and a symbol for the value at which the goal is false.
    pub(crate) witnesses: Vec<(Rc<str>, Term)>,
}

/// A statement, evaluated in one world.
#[derive(Clone)]
struct Formula<'a> {
    statement: &'a Statement,
    is_about_other: bool,
    term: Term,
}

/// Proves the claims in `statements`, using the invariants in the same list. The statement named by `try_first` is
/// tried first, which only affects which failure is reported.
pub(crate) fn prove<R: FailureReporter>(
    program: &Program,
    statements: &[&Statement],
    try_first: Option<&str>,
    solver: &mut Solver,
    reporter: &mut R,
) -> Outcome<Verdict<R::Report>> {
    let selected_claim_count = statements.iter().filter(|statement| statement.is_claim).count();
    let total_claim_count = program.statements.iter().filter(|statement| statement.is_claim).count();
    if total_claim_count == 0 || selected_claim_count != total_claim_count {
        return unsupported("a proof that has no claims or leaves one out");
    }

    let library = library();
    let cluster = Cluster::new(program, &library);
    let cases = cluster.cases()?;
    let mut induction = Induction { cluster: &cluster, statements, formula_cache: Vec::new() };

    // Skip the cases whose facts are contradictory, since no run can reach them.
    let mut feasible_cases = Vec::new();
    for case in &cases {
        if !solver.refutes(&case.facts, Attempt::Quick)? {
            feasible_cases.push(case);
        }
    }

    // `None` stands for the assertions in the source.
    let mut to_prove: Vec<_> =
        statements.iter().filter(|statement| statement.kind != StatementKind::History).copied().map(Some).collect();
    to_prove.push(None);
    to_prove.sort_by_key(|statement| Some(statement_name(*statement)) != try_first);

    let mut goal_counts = Vec::new();
    for statement in to_prove {
        let goals = induction.goals(statement, &feasible_cases)?;
        if let Some(report) = find_failure(&goals, solver, reporter)? {
            return Ok(Verdict::NotProved(report));
        }
        goal_counts.push((statement_name(statement).to_owned(), goals.len()));
    }
    Ok(Verdict::Proved(goal_counts))
}

/// Returns the statement's name. Assertions in the source and library preconditions have no statement, and are reported
/// as `NoPanic`.
pub(crate) fn statement_name(statement: Option<&Statement>) -> &str {
    statement.map_or("NoPanic", |statement| &statement.name)
}

/// Tries to prove every goal, and returns `None` only if z3 proves them all. The long attempts come last, because a
/// later goal may have a counterexample.
fn find_failure<R: FailureReporter>(
    goals: &[Goal<'_>],
    solver: &mut Solver,
    reporter: &mut R,
) -> Outcome<Option<R::Report>> {
    let mut hard_goals = Vec::new();
    for goal in goals {
        if prove_with_short_attempts(goal, solver)? {
            continue;
        }

        match reporter.counterexample(goal)? {
            Some(report) => return Ok(Some(report)),
            None => hard_goals.push(goal),
        }
    }

    for goal in hard_goals {
        if !prove_with_long_attempts(goal, solver)? {
            return Ok(Some(reporter.give_up(goal)));
        }
    }
    Ok(None)
}

fn prove_with_short_attempts(goal: &Goal<'_>, solver: &mut Solver) -> Outcome<bool> {
    // An assertion has no hints and often needs no invariants, so try it without any first.
    if goal.statement.is_none() && solver.refutes(&goal.negation, Attempt::Quick)? {
        return Ok(true);
    }

    let hinted_query = goal.query(true);
    if solver.refutes(&hinted_query, Attempt::Quick)?
        || solver.refutes(&hinted_query, Attempt::Fresh { max_steps: 500_000, seed: 0 })?
    {
        return Ok(true);
    }

    let full_query = goal.query(false);
    solver.refutes(&full_query, Attempt::Fresh { max_steps: 1_000_000, seed: 1 })
}

fn prove_with_long_attempts(goal: &Goal<'_>, solver: &mut Solver) -> Outcome<bool> {
    for seed in 1..=4 {
        let use_hints = seed % 2 == 0;
        if solver.refutes(&goal.query(use_hints), Attempt::Fresh { max_steps: 3_000_000, seed })? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Turns statements and cases into goals.
struct Induction<'a> {
    cluster: &'a Cluster<'a>,
    statements: &'a [&'a Statement],
    /// Caches the formulas for each cut point, since many cases share one.
    formula_cache: Vec<(CutPoint, Rc<[Formula<'a>]>)>,
}

impl<'a> Induction<'a> {
    /// Returns the goals for a statement, or for the assertions if `statement` is `None`.
    fn goals(&mut self, statement: Option<&'a Statement>, cases: &[&'a Case]) -> Outcome<Vec<Goal<'a>>> {
        if let Some(claim) = statement.filter(|statement| statement.kind == StatementKind::Consequence) {
            return self.claim_goals(claim);
        }

        let mut goals = Vec::new();
        for &case in cases {
            let world = case.before.as_ref().map(|point| point.world.clone());
            let assumptions = case.before.as_ref().map_or_else(|| Ok([].into()), |point| self.formulas_at(point))?;
            let negation = case.facts.clone();
            let template = Goal {
                statement,
                is_about_other: false,
                case: Some(case),
                world,
                assumptions,
                negation,
                witnesses: Vec::new(),
            };

            match (&case.obligation, statement) {
                (Obligation::Condition { statement: name, condition, .. }, _) => {
                    if name.as_ref() == statement.map(|statement| &statement.name) {
                        goals.extend(template.split(condition, false));
                    }
                }
                (Obligation::Invariants(after), Some(statement)) => {
                    let formulas = self.formulas_at(after)?;
                    for formula in formulas.iter().filter(|formula| formula.statement.name == statement.name) {
                        goals.extend(template.split(&formula.term, formula.is_about_other));
                    }
                }
                (Obligation::Invariants(_), None) => {}
            }
        }
        Ok(goals)
    }

    /// Returns the goals for a claim or lemma, which must follow from the message invariants alone. Those invariants
    /// hold at every cut point, so the cases may assume the claim too.
    fn claim_goals(&mut self, claim: &'a Statement) -> Outcome<Vec<Goal<'a>>> {
        let world = self.cluster.symbolic_world("")?;
        let formulas = self.formulas_at(&CutPoint { world: world.clone(), loop_function: None })?;
        let assumptions = formulas
            .iter()
            .filter(|formula| formula.statement.kind == StatementKind::MessageInvariant)
            .cloned()
            .collect();
        let term = self.cluster.statement_formula(claim, &world, "me")?;

        let world = Some(world);
        let template = Goal {
            statement: Some(claim),
            is_about_other: false,
            case: None,
            world,
            assumptions,
            negation: Vec::new(),
            witnesses: Vec::new(),
        };
        Ok(template.split(&term, false))
    }

    /// Returns the claims and invariants that hold at a cut point.
    fn formulas_at(&mut self, point: &CutPoint) -> Outcome<Rc<[Formula<'a>]>> {
        if let Some((_, formulas)) = self.formula_cache.iter().find(|(cached_point, _)| cached_point == point) {
            return Ok(formulas.clone());
        }

        let mut formulas = Vec::new();
        for &statement in self.statements {
            let nodes: &[&str] = match statement.kind {
                StatementKind::History
                | StatementKind::LoopInvariant
                | StatementKind::QuietLoopInvariant
                | StatementKind::Contract => &[],
                StatementKind::Consequence | StatementKind::MessageInvariant => &["me"],
                // `#[not_during]` exempts `me` inside this loop.
                StatementKind::NodeInvariant
                    if point.loop_function.is_some() && point.loop_function == statement.function =>
                {
                    &["other"]
                }
                StatementKind::NodeInvariant => &["me", "other"],
            };
            for node in nodes {
                let term = self.cluster.statement_formula(statement, &point.world, node)?;
                formulas.push(Formula { statement, is_about_other: *node == "other", term });
            }
        }

        let formulas: Rc<[Formula<'a>]> = formulas.into();
        self.formula_cache.push((point.clone(), formulas.clone()));
        Ok(formulas)
    }
}

impl Goal<'_> {
    /// Returns the formulas that z3 must find contradictory: the goal's negation and the assumptions. With `use_hints`,
    /// only the goal's own statement and those listed in its `#[uses]` are assumed.
    pub(crate) fn query(&self, use_hints: bool) -> Vec<Term> {
        let is_hinted = |formula: &Formula<'_>| {
            let name = &formula.statement.name;
            let is_used =
                self.statement.is_none_or(|statement| statement.name == *name || statement.uses.contains(name));
            is_used && (self.is_about_other || !formula.is_about_other)
        };

        let assumptions = self.assumptions.iter().filter(|formula| !use_hints || is_hinted(formula));
        assumptions.map(|formula| formula.term.clone()).chain(self.negation.iter().cloned()).collect()
    }

    /// Returns one goal for each conjunct of the formula that isn't literally among the assumptions.
    fn split(&self, formula: &Term, is_about_other: bool) -> Vec<Self> {
        let is_same_statement = |assumption: &&Formula<'_>| {
            assumption.is_about_other == is_about_other
                && self.statement.is_some_and(|statement| statement.name == assumption.statement.name)
        };
        let assumed_conjuncts: Vec<&Term> = self
            .assumptions
            .iter()
            .filter(is_same_statement)
            .flat_map(|assumption| assumption.term.conjuncts())
            .collect();

        let mut goals = Vec::new();
        for conjunct in formula.conjuncts() {
            if conjunct.is(true) || assumed_conjuncts.contains(&conjunct) {
                continue;
            }

            let mut negation = self.negation.clone();
            let mut witnesses = Vec::new();
            if let Operator::ForAll(binders) = conjunct.operator() {
                for (index, (name, sort)) in binders.iter().enumerate() {
                    witnesses.push((name.clone(), Term::symbol(&format!("witness!{index}"), *sort, &[])));
                }
                let values: Vec<Term> = witnesses.iter().map(|(_, value)| value.clone()).collect();
                negation.push(conjunct.instantiate(&values).not());

                // The assumed invariant holds for these values too. z3 often needs this instance but finds it slowly.
                let same_binders = assumed_conjuncts.iter().filter(|term| term.operator() == conjunct.operator());
                negation.extend(same_binders.map(|term| term.instantiate(&values)));
            } else {
                negation.push(conjunct.not());
            }

            goals.push(Self {
                is_about_other,
                negation,
                witnesses,
                world: self.world.clone(),
                assumptions: self.assumptions.clone(),
                ..*self
            });
        }
        goals
    }
}
