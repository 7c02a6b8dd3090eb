//! Tests the interpreter against the compiled code. Every step that a real replica takes must be one that the
//! interpreter allows.
//!
//! Each recorded step is a [`Sample`]. The interpreter starts from the same symbolic state as in the proof, and the
//! sample supplies the values of the symbols. There must then be a path through the code whose conditions hold, and
//! which produces the sample's effects and next state.
//!
//! The interpreter models the functions outside the proved files with a table of *rules*, called the *library*.
//! `rules.rs` runs the same comparison for individual rules.

mod probes;
mod rules;
mod runs;
mod tree;

use std::collections::BTreeSet;
use std::sync::LazyLock;

use paxos_messages::{multi, single};

use self::runs::{Method, Sample, collect_samples};
use self::tree::{DebugTree, equals_tree, extend_model};
use crate::finite::{Atom, FiniteCluster, Model, as_atom};
use crate::trusted::machine::library::{Library, library};
use crate::trusted::machine::{Environment, Iteration, Machine, WORLD};
use crate::trusted::path::{Path, explore};
use crate::trusted::program::{Program, Statement};
use crate::trusted::protocol::{BASIC, Protocol, SMALL};
use crate::trusted::solver::symbols;
use crate::trusted::stop::{Line, Outcome, Stop};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::Value;

const MAX_PROBE_ITERATIONS: usize = 3;

#[test]
fn interpreter_allows_every_step_of_basic_paxos() {
    assert_samples_are_allowed(
        &BASIC,
        &BASIC_SAMPLES,
        &["propose", "refused", "stop", "refuse", "learn", "replay", "checkpoint"],
    );
}

#[test]
fn interpreter_allows_every_step_of_paxos_small() {
    let functions = ["take_over", "on_accepted", "send_heartbeat", "learn_own_votes", "on_alive", "on_learn", "replay"];
    assert_samples_are_allowed(&SMALL, &SMALL_SAMPLES, &functions);
}

#[test]
fn comparison_catches_bugs_in_the_library() {
    // Each pair injects a bug by giving the first function the rule of the second.
    let basic_bugs = [
        ("Option.filter(_)", "Option.as_ref()"),
        ("Option.is_none_or(_)", "Option.is_some_and(_)"),
        ("NodeSet.insert(_)", "NodeSet.contains(_)"),
        ("BTreeMap.clear()", "Effects.set_timer(_)"),
        ("Effects.send(_, _)", "Effects.send_after_sync(_, _)"),
    ];
    let small_bugs = [
        ("Iterator.max_by_key(_)", "Iterator.min_by_key(_)"),
        ("BTreeMap.remove(_)", "BTreeMap.get(_)"),
        ("Option.take()", "Option.as_ref()"),
        ("Slot.next()", "Slot.0"),
    ];

    let test_cases = [(&BASIC, &BASIC_SAMPLES, &basic_bugs[..]), (&SMALL, &SMALL_SAMPLES, &small_bugs)];
    for (protocol, samples, bugs) in test_cases {
        let program = read_program(protocol);
        for (function, substitute) in bugs {
            let mut buggy_library = library();
            let replaced_rule = buggy_library.insert(function, buggy_library[substitute]);
            assert!(replaced_rule.is_some(), "the library has no {function}");

            let is_caught =
                samples.iter().any(|sample| find_matching_path(&program, &buggy_library, sample).unwrap().is_none());
            assert!(is_caught, "no sample step distinguishes {function} from {substitute}");
        }
    }
}

static BASIC_SAMPLES: LazyLock<Vec<Sample>> = LazyLock::new(basic_samples);
static SMALL_SAMPLES: LazyLock<Vec<Sample>> = LazyLock::new(small_samples);

fn basic_samples() -> Vec<Sample> {
    use single::Request::{Learn, Propose};

    let has_checkpoints = true;
    let max_per_kind = 25;
    collect_samples(
        paxos_basic::Replica::new,
        &[Propose(1), Propose(2), Learn],
        &[single::Timer::Retry],
        has_checkpoints,
        max_per_kind,
    )
}

fn small_samples() -> Vec<Sample> {
    use multi::Timer::{Election, Heartbeat};

    let requests = [1, 2, 3].map(multi::Request::Propose);
    let has_checkpoints = false;
    let max_per_kind = 4;
    collect_samples(paxos_small::Replica::new, &requests, &[Heartbeat, Election], has_checkpoints, max_per_kind)
}

/// Asserts that the interpreter allows every sample. The samples must also reach all of `required_functions`, or the
/// comparison would show little.
fn assert_samples_are_allowed(protocol: &'static Protocol, samples: &[Sample], required_functions: &[&str]) {
    let program = read_program(protocol);
    let library = library();

    let mut executed_lines = Vec::new();
    for sample in samples {
        let coverage = find_matching_path(&program, &library, sample)
            .unwrap_or_else(|stop| panic!("{stop:?} in {}", sample.description))
            .unwrap_or_else(|| panic!("no interpreter path matches this step: {}", sample.description));
        executed_lines.extend(coverage.lines);
    }
    println!("{} different steps", samples.len());

    for function in required_functions {
        assert!(executed_lines.iter().any(|line| &*line.function == *function), "no step has reached `{function}`");
    }
}

fn read_program(protocol: &'static Protocol) -> Program {
    Program::read(protocol, &crate::read_sources(protocol, &[]).unwrap()).unwrap()
}

/// The source lines and library rules that a path has executed.
struct Coverage {
    lines: Vec<Line>,
    rules: BTreeSet<&'static str>,
}

/// Searches for an interpreter path that does the same as the compiled code did in `sample`, and returns its coverage.
fn find_matching_path(program: &Program, library: &Library, sample: &Sample) -> Outcome<Option<Coverage>> {
    let state_type = if matches!(sample.method, Method::Probe(_)) { "Probe" } else { "Replica" };
    let symbolic_state = program.symbolic_value_of(state_type, "state")?;
    let out = Value::Handle("Effects", [].into());
    let (method_name, arguments) = match &sample.method {
        Method::Step(_) => ("step", vec![program.symbolic_value_of("Event", "input")?, out]),
        Method::Replay(_) => ("replay", vec![program.symbolic_value_of("Record", "input")?]),
        Method::Checkpoint(_) => ("checkpoint", Vec::new()),
        Method::Probe(name) => {
            let code = program.function(&format!("Probe::{name}")).expect("a probe").code.clone()?;
            // The only parameter that a probe may have after `self` is `out`.
            (*name, vec![out; code.parameters.len() - 1])
        }
    };

    // Assign the sample's values to the symbols in the state and the input.
    let mut model = Model::new();
    extend_model(&mut model, &equals_tree(&symbolic_state, &sample.before), true);
    if let Method::Step(input) | Method::Replay(input) = &sample.method {
        extend_model(&mut model, &equals_tree(&arguments[0], input), true);
    }

    let environment = SampleEnvironment { sample, cluster: sample.finite_cluster(), model };
    let mut coverage = None;
    let try_path = |path: &mut Path| {
        if coverage.is_some() {
            return Ok(());
        }

        let mut machine = Machine::new(program, library, &environment, path, symbolic_state.clone());
        let result = machine.call_method(&WORLD, method_name, arguments.clone())?;
        let Some((mut conditions, missing_effect_count)) = environment.path_conditions(&machine) else { return Ok(()) };
        if missing_effect_count > 0 {
            return Ok(());
        }

        conditions.push(equals_tree(&machine.get(&WORLD)?, &sample.after));
        if let Method::Checkpoint(records) = &sample.method {
            conditions.push(equals_tree(&result, records));
        }
        if environment.is_satisfiable(&conditions, &Model::new()) {
            coverage = Some(Coverage { lines: machine.lines, rules: machine.used_rules });
        }
        Ok(())
    };

    explore(try_path)?;
    Ok(coverage)
}

/// An interpreter environment that follows only the paths that are consistent with one sample. Unlike the proof, it
/// runs loops one iteration at a time.
struct SampleEnvironment<'a> {
    sample: &'a Sample,
    cluster: FiniteCluster,
    /// The values of the symbols in the sample's initial state and input.
    model: Model,
}

impl SampleEnvironment<'_> {
    /// Returns the conditions under which the path matches the sample so far, and the number of the sample's effects
    /// that the path hasn't produced yet. Returns `None` if the path has an effect that the sample lacks.
    fn path_conditions(&self, machine: &Machine<'_>) -> Option<(Vec<Term>, usize)> {
        let mut conditions = machine.path.facts().to_vec();
        let mut unmatched_effects: Vec<&(_, DebugTree)> = self.sample.effects.iter().collect();

        for effect in &machine.effects {
            if let Value::Table(..) = effect.value {
                // The effect is an iterator, which must produce all the remaining effects of its kind.
                let real_effects: Vec<_> =
                    unmatched_effects.extract_if(.., |(kind, _)| *kind == effect.kind).map(|(_, tree)| tree).collect();
                conditions.push(equals_tree(&effect.value, &DebugTree::keyed_by_slot(&real_effects)?));
            } else {
                let index = unmatched_effects.iter().position(|(kind, _)| *kind == effect.kind)?;
                let (_, real_effect) = unmatched_effects.remove(index);
                conditions.push(equals_tree(&effect.value, real_effect));
            }
        }

        Some((conditions, unmatched_effects.len()))
    }

    /// Returns whether the fresh symbols that the path has created can be given values that satisfy all conditions.
    /// This is a backtracking search, and `assignment` holds the value that it has just picked.
    fn is_satisfiable(&self, conditions: &[Term], assignment: &Model) -> bool {
        let formula = Term::all(conditions.iter().map(|condition| self.evaluate(condition, assignment)));
        let unassigned_symbol =
            symbols(&formula.conjuncts()[..1]).into_values().find(|symbol| as_atom(symbol).is_some());
        let Some(symbol) = unassigned_symbol else { return formula.is(true) };

        let assign = |number: &u64| Model::from([(as_atom(&symbol).unwrap(), *number)]);
        let candidates = self.cluster.domain(symbol.sort());
        candidates.iter().any(|number| self.is_satisfiable(formula.conjuncts(), &assign(number)))
    }

    /// Substitutes the known values into a term. Fresh symbols, whose names start with `new!`, take their values from
    /// `assignment`. Any other symbol that the sample doesn't determine gets the first value of its sort.
    fn evaluate(&self, term: &Term, assignment: &Model) -> Term {
        let value_of = |atom @ (name, _): &Atom, sort: Sort| match self.model.get(atom) {
            _ if name.starts_with("new!") => assignment.get(atom).copied(),
            Some(number) => Some(*number),
            None => Some(self.cluster.domain(sort)[0]),
        };
        self.cluster.expand(term, &value_of)
    }
}

impl Environment for SampleEnvironment<'_> {
    /// Abandons the path if the condition is false, because the real step didn't panic.
    fn require(&self, _: &Machine<'_>, _: &Line, _: Option<&Statement>, condition: Term) -> Outcome<()> {
        if self.should_explore(&condition) { Ok(()) } else { Err(Stop::End) }
    }

    /// Runs a loop for a bounded number of iterations. Except in a probe, each iteration must produce one of the
    /// sample's effects. Cutting a loop short is safe, because it can only make the test fail.
    fn run_loop(&self, machine: &mut Machine<'_>, _: &Line, iteration: Iteration<'_>) -> Outcome<()> {
        let is_probe = matches!(self.sample.method, Method::Probe(_));
        let max_iterations = if is_probe { MAX_PROBE_ITERATIONS } else { self.sample.effects.len() };

        // One extra pass lets the loop exit.
        for _ in 0..=max_iterations {
            let previous_effect_count = machine.effects.len();
            if !iteration(machine)? {
                return Ok(());
            }

            let matches_sample = self
                .path_conditions(machine)
                .is_some_and(|(conditions, _)| self.is_satisfiable(&conditions, &Model::new()));
            let has_no_new_effect = machine.effects.len() == previous_effect_count;
            if !matches_sample || (has_no_new_effect && !is_probe) {
                break;
            }
        }

        Err(Stop::End)
    }

    fn should_explore(&self, fact: &Term) -> bool {
        !self.evaluate(fact, &Model::new()).is(false)
    }
}
