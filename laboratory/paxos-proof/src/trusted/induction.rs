//! The proof: the invariants hold at the beginning, each case keeps them, and the claims follow from them.
//!
//! Each part of an invariant in each case is a [`Goal`]. z3 must show that its denial contradicts the assumptions.
//! Leaving out an assumption can only make this harder, so the hints in `#[uses]` need no trust.

use std::rc::Rc;

use super::cluster::{Aim, Case, Cluster, Moment};
use super::machine::library::library;
use super::program::{Program, Role, Statement};
use super::solver::{Attempt, Solver};
use super::stop::{Outcome, unknown};
use super::term::{Operator, Term};
use super::value::Value;

/// How a proof has ended.
pub(crate) enum Verdict<T> {
    /// The name of each statement, with the number of its goals.
    Proved(Vec<(String, usize)>),
    NotProved(T),
}

/// Describes a goal that z3 has not proved. It cannot make a goal count as proved.
pub(crate) trait Critic {
    type Report;

    /// A report ends the proof, so that no long attempt is wasted on a false goal.
    fn counterexample(&mut self, goal: &Goal<'_>) -> Outcome<Option<Self::Report>>;

    fn give_up(&mut self, goal: &Goal<'_>) -> Self::Report;
}

pub(crate) struct Goal<'a> {
    /// `None` for an assertion of the source.
    pub(crate) statement: Option<&'a Statement>,
    pub(crate) is_of_other: bool,
    /// `None` for a claim.
    pub(crate) case: Option<&'a Case>,
    /// The world in which the assumptions hold.
    pub(crate) world: Option<Value>,
    assumed: Rc<[Formula<'a>]>,
    /// The facts of the case, and that the goal is false.
    denial: Vec<Term>,
    /// The variables of a "for all", each with a symbol for a value at which it is false.
    pub(crate) witnesses: Vec<(Rc<str>, Term)>,
}

/// What a statement says about one world.
#[derive(Clone)]
struct Formula<'a> {
    statement: &'a Statement,
    is_of_other: bool,
    term: Term,
}

/// Proves the claims with these invariants. `first` only decides which failure is found first.
pub(crate) fn prove<C: Critic>(
    program: &Program,
    statements: &[&Statement],
    first: Option<&str>,
    solver: &mut Solver,
    critic: &mut C,
) -> Outcome<Verdict<C::Report>> {
    let claims = |list: &mut dyn Iterator<Item = &Statement>| list.filter(|it| it.is_claim).count();
    if claims(&mut statements.iter().copied()) != claims(&mut program.statements.iter()).max(1) {
        return unknown("a proof that has no claims or leaves one out");
    }
    let library = library();
    let cluster = Cluster::new(program, &library);
    let cases = cluster.cases()?;
    let mut induction = Induction { cluster: &cluster, statements, known: Vec::new() };
    let mut possible = Vec::new();
    for case in &cases {
        if !solver.refutes(&case.facts, Attempt::Quick)? {
            possible.push(case);
        }
    }
    let mut counts = Vec::new();
    let mut to_prove: Vec<_> = statements.iter().filter(|it| it.role != Role::History).copied().map(Some).collect();
    to_prove.push(None);
    to_prove.sort_by_key(|statement| Some(name_of(*statement)) != first);
    for statement in to_prove {
        let goals = induction.goals(statement, &possible)?;
        if let Some(report) = failure(&goals, solver, critic)? {
            return Ok(Verdict::NotProved(report));
        }
        counts.push((name_of(statement).to_owned(), goals.len()));
    }
    Ok(Verdict::Proved(counts))
}

/// Without a statement, a goal belongs to an assertion of the source or to a precondition of the library.
pub(crate) fn name_of(statement: Option<&Statement>) -> &str {
    statement.map_or("NoPanic", |statement| &statement.name)
}

/// `None` only if z3 has proved each goal. The long attempts come last, because a later goal may have a counterexample.
fn failure<C: Critic>(goals: &[Goal<'_>], solver: &mut Solver, critic: &mut C) -> Outcome<Option<C::Report>> {
    let mut hard = Vec::new();
    for goal in goals {
        let hinted = goal.question(true);
        // An assertion has no hints, and often needs no invariant.
        if goal.statement.is_none() && solver.refutes(&goal.denial, Attempt::Quick)?
            || solver.refutes(&hinted, Attempt::Quick)?
            || solver.refutes(&hinted, Attempt::Fresh { steps: 500_000, seed: 0 })?
            || solver.refutes(&goal.question(false), Attempt::Fresh { steps: 1_000_000, seed: 1 })?
        {
            continue;
        }
        match critic.counterexample(goal)? {
            Some(report) => return Ok(Some(report)),
            None => hard.push(goal),
        }
    }
    for goal in hard {
        let mut is_proved = false;
        for seed in 1..=4 {
            is_proved = is_proved
                || solver.refutes(&goal.question(seed % 2 == 0), Attempt::Fresh { steps: 3_000_000, seed })?;
        }
        if !is_proved {
            return Ok(Some(critic.give_up(goal)));
        }
    }
    Ok(None)
}

struct Induction<'a> {
    cluster: &'a Cluster<'a>,
    statements: &'a [&'a Statement],
    /// Many cases share a moment, so its formulas are kept.
    known: Vec<(Moment, Rc<[Formula<'a>]>)>,
}

impl<'a> Induction<'a> {
    /// The goals of a statement, or with `None` those of the assertions.
    fn goals(&mut self, statement: Option<&'a Statement>, cases: &[&'a Case]) -> Outcome<Vec<Goal<'a>>> {
        if let Some(claim) = statement.filter(|statement| statement.role == Role::Consequence) {
            return self.goals_of_claim(claim);
        }
        let mut goals = Vec::new();
        for &case in cases {
            let world = case.before.as_ref().map(|moment| moment.world.clone());
            let assumed = case.before.as_ref().map_or_else(|| Ok([].into()), |moment| self.formulas(moment))?;
            let denial = case.facts.clone();
            let base =
                Goal { statement, is_of_other: false, case: Some(case), world, assumed, denial, witnesses: Vec::new() };
            match (&case.aim, statement) {
                (Aim::Condition { statement: name, condition, .. }, _) => {
                    if name.as_ref() == statement.map(|statement| &statement.name) {
                        goals.extend(base.split(condition, false));
                    }
                }
                (Aim::Invariants(after), Some(statement)) => {
                    for formula in self.formulas(after)?.iter().filter(|it| it.statement.name == statement.name) {
                        goals.extend(base.split(&formula.term, formula.is_of_other));
                    }
                }
                (Aim::Invariants(_), None) => {}
            }
        }
        Ok(goals)
    }

    /// A claim follows from the invariants of the messages alone. These hold at each moment, so the cases may assume
    /// it.
    fn goals_of_claim(&mut self, claim: &'a Statement) -> Outcome<Vec<Goal<'a>>> {
        let world = self.cluster.any_world("")?;
        let formulas = self.formulas(&Moment { world: world.clone(), during: None })?;
        let assumed = formulas.iter().filter(|formula| formula.statement.role == Role::OfMessages).cloned().collect();
        let term = self.cluster.formula(claim, &world, "me")?;
        let world = Some(world);
        let base = Goal {
            statement: Some(claim),
            is_of_other: false,
            case: None,
            world,
            assumed,
            denial: Vec::new(),
            witnesses: Vec::new(),
        };
        Ok(base.split(&term, false))
    }

    /// The claims and invariants that hold at a moment.
    fn formulas(&mut self, moment: &Moment) -> Outcome<Rc<[Formula<'a>]>> {
        if let Some((_, formulas)) = self.known.iter().find(|(known, _)| known == moment) {
            return Ok(formulas.clone());
        }
        let mut formulas = Vec::new();
        for &statement in self.statements {
            let nodes: &[&str] = match statement.role {
                Role::History | Role::OfLoop | Role::OfQuietLoop | Role::Contract => &[],
                Role::Consequence | Role::OfMessages => &["me"],
                Role::OfNode if moment.during.is_some() && moment.during == statement.function => &["other"],
                Role::OfNode => &["me", "other"],
            };
            for node in nodes {
                let term = self.cluster.formula(statement, &moment.world, node)?;
                formulas.push(Formula { statement, is_of_other: *node == "other", term });
            }
        }
        let formulas: Rc<[Formula<'a>]> = formulas.into();
        self.known.push((moment.clone(), formulas.clone()));
        Ok(formulas)
    }
}

impl Goal<'_> {
    /// The formulas that must contradict each other: the denial, with all assumptions or with those that `#[uses]`
    /// names.
    pub(crate) fn question(&self, follows_hints: bool) -> Vec<Term> {
        let is_hinted = |formula: &Formula<'_>| {
            let name = &formula.statement.name;
            let is_used = self.statement.is_none_or(|it| it.name == *name || it.uses.contains(name));
            is_used && (self.is_of_other || !formula.is_of_other)
        };
        let assumed = self.assumed.iter().filter(|formula| !follows_hints || is_hinted(formula));
        assumed.map(|formula| formula.term.clone()).chain(self.denial.iter().cloned()).collect()
    }

    /// One goal for each part of the formula that is not literally among the assumptions.
    fn split(&self, formula: &Term, is_of_other: bool) -> Vec<Self> {
        let is_same = |old: &&Formula<'_>| {
            old.is_of_other == is_of_other && self.statement.is_some_and(|it| it.name == old.statement.name)
        };
        let old: Vec<&Term> = self.assumed.iter().filter(is_same).flat_map(|old| old.term.conjuncts()).collect();
        let mut goals = Vec::new();
        for part in formula.conjuncts().iter().filter(|part| !part.is(true) && !old.contains(part)) {
            let mut denial = self.denial.clone();
            let mut witnesses = Vec::new();
            if let Operator::ForAll(binders) = part.operator() {
                for (index, (name, sort)) in binders.iter().enumerate() {
                    witnesses.push((name.clone(), Term::symbol(&format!("witness!{index}"), *sort, &[])));
                }
                let values: Vec<Term> = witnesses.iter().map(|(_, value)| value.clone()).collect();
                denial.push(part.instance(&values).not());
                // The old invariant holds for these values too. z3 often needs this instance, and finds it slowly.
                denial.extend(
                    old.iter().filter(|old| old.operator() == part.operator()).map(|old| old.instance(&values)),
                );
            } else {
                denial.push(part.not());
            }
            goals.push(Self {
                is_of_other,
                denial,
                witnesses,
                world: self.world.clone(),
                assumed: self.assumed.clone(),
                ..*self
            });
        }
        goals
    }
}
