//! Tests the interpreter and its library: each step of a compiled replica must be one that they allow.
//!
//! The interpreter gets the same symbolic state as in the proof. The real state gives the symbols their values. Then
//! some path must have true facts, the real effects and the real next state. `rules.rs` does the same for each rule on
//! its own.

mod probes;
mod rules;
mod runs;
mod tree;

use std::collections::BTreeSet;
use std::sync::LazyLock;

use paxos_messages::{multi, single};

use self::runs::{Method, Sample, samples};
use self::tree::{Tree, describes, fill};
use crate::finite::{Atom, Finite, Model, atom};
use crate::trusted::machine::library::{Library, library};
use crate::trusted::machine::{Environment, Iteration, Machine, WORLD};
use crate::trusted::path::{Path, explore};
use crate::trusted::program::{Program, Statement};
use crate::trusted::protocol::{BASIC, Protocol, SMALL};
use crate::trusted::solver::symbols;
use crate::trusted::stop::{Line, Outcome, Stop};
use crate::trusted::term::{Sort, Term};
use crate::trusted::value::Value;

#[test]
fn each_step_of_basic_paxos_is_allowed() {
    check(&BASIC, &OF_BASIC, &["propose", "refused", "stop", "refuse", "learn", "replay", "checkpoint"]);
}

#[test]
fn each_step_of_the_small_log_is_allowed() {
    let functions = ["take_over", "on_accepted", "send_heartbeat", "learn_own_votes", "on_alive", "on_learn", "replay"];
    check(&SMALL, &OF_SMALL, &functions);
}

#[test]
fn a_mistake_in_the_library_is_caught() {
    // Each function on the left gets the rule of the one on the right.
    let of_basic = [
        ("Option.filter(_)", "Option.as_ref()"),
        ("Option.is_none_or(_)", "Option.is_some_and(_)"),
        ("NodeSet.insert(_)", "NodeSet.contains(_)"),
        ("BTreeMap.clear()", "Effects.set_timer(_)"),
        ("Effects.send(_, _)", "Effects.send_after_sync(_, _)"),
    ];
    let of_small = [
        ("Iterator.max_by_key(_)", "Iterator.min_by_key(_)"),
        ("BTreeMap.remove(_)", "BTreeMap.get(_)"),
        ("Option.take()", "Option.as_ref()"),
        ("Slot.next()", "Slot.0"),
    ];
    for (protocol, samples, mistakes) in [(&BASIC, &OF_BASIC, &of_basic[..]), (&SMALL, &OF_SMALL, &of_small)] {
        let program = read(protocol);
        for (function, other) in mistakes {
            let mut wrong = library();
            assert!(wrong.insert(function, wrong[other]).is_some(), "the library has no {function}");
            let is_caught = samples.iter().any(|sample| allowing_path(&program, &wrong, sample).unwrap().is_none());
            assert!(is_caught, "no sample step distinguishes {function} from {other}");
        }
    }
}

static OF_BASIC: LazyLock<Vec<Sample>> = LazyLock::new(basic_samples);
static OF_SMALL: LazyLock<Vec<Sample>> = LazyLock::new(small_samples);

fn basic_samples() -> Vec<Sample> {
    use single::Request::{Learn, Propose};
    samples(paxos_basic::Replica::new, &[Propose(1), Propose(2), Learn], &[single::Timer::Retry], true, 25)
}

fn small_samples() -> Vec<Sample> {
    use multi::Timer::{Election, Heartbeat};
    let requests = [1, 2, 3].map(multi::Request::Propose);
    samples(paxos_small::Replica::new, &requests, &[Heartbeat, Election], false, 4)
}

/// The samples must also reach these functions, or the comparison would show little.
fn check(protocol: &'static Protocol, samples: &[Sample], functions: &[&str]) {
    let program = read(protocol);
    let library = library();
    let mut lines = Vec::new();
    for sample in samples {
        let path =
            allowing_path(&program, &library, sample).unwrap_or_else(|stop| panic!("{stop:?} in {}", sample.text));
        lines.extend(path.unwrap_or_else(|| panic!("no interpreter path matches this step: {}", sample.text)).lines);
    }
    println!("{} different steps", samples.len());
    for function in functions {
        assert!(lines.iter().any(|line| &*line.function == *function), "no step has reached `{function}`");
    }
}

fn read(protocol: &'static Protocol) -> Program {
    Program::read(protocol, &crate::read(protocol, &[]).unwrap()).unwrap()
}

/// What a path has used.
struct Used {
    lines: Vec<Line>,
    rules: BTreeSet<&'static str>,
}

/// A path that does what the compiled code has done.
fn allowing_path(program: &Program, library: &Library, sample: &Sample) -> Outcome<Option<Used>> {
    let state = program
        .symbolic_value_of(if matches!(sample.method, Method::Probe(_)) { "Probe" } else { "Replica" }, "state")?;
    let out = Value::Handle("Effects", [].into());
    let (name, arguments) = match &sample.method {
        Method::Step(_) => ("step", vec![program.symbolic_value_of("Event", "input")?, out]),
        Method::Replay(_) => ("replay", vec![program.symbolic_value_of("Record", "input")?]),
        Method::Checkpoint(_) => ("checkpoint", Vec::new()),
        Method::Probe(name) => {
            let code = program.function(&format!("Probe::{name}")).expect("a probe").code.clone()?;
            (*name, vec![out; code.parameters.len() - 1])
        }
    };
    let mut model = Model::new();
    fill(&mut model, &describes(&state, &sample.before), true);
    if let Method::Step(input) | Method::Replay(input) = &sample.method {
        fill(&mut model, &describes(&arguments[0], input), true);
    }
    let real = Real { sample, finite: sample.finite(), model };
    let mut found = None;
    let run = |path: &mut Path| {
        if found.is_some() {
            return Ok(());
        }
        let mut machine = Machine::new(program, library, &real, path, state.clone());
        let result = machine.call_method(&WORLD, name, arguments.clone())?;
        let Some((mut conditions, 0)) = real.conditions(&machine) else { return Ok(()) };
        conditions.push(describes(&machine.get(&WORLD)?, &sample.after));
        if let Method::Checkpoint(records) = &sample.method {
            conditions.push(describes(&result, records));
        }
        if real.can_hold(&conditions, &Model::new()) {
            found = Some(Used { lines: machine.lines, rules: machine.used_rules });
        }
        Ok(())
    };
    explore(run)?;
    Ok(found)
}

/// Follows only the paths that fit a real step, and runs their loops round by round.
struct Real<'a> {
    sample: &'a Sample,
    finite: Finite,
    model: Model,
}

impl Real<'_> {
    /// The facts of the path, that its effects so far are real, and how many are still missing. `None` if it has too
    /// many.
    fn conditions(&self, machine: &Machine<'_>) -> Option<(Vec<Term>, usize)> {
        let mut conditions = machine.path.facts().to_vec();
        let mut rest: Vec<&(_, Tree)> = self.sample.effects.iter().collect();
        for effect in &machine.effects {
            if let Value::Table(..) = effect.value {
                let all: Vec<_> = rest.extract_if(.., |(kind, _)| *kind == effect.kind).map(|(_, real)| real).collect();
                conditions.push(describes(&effect.value, &Tree::by_slot(&all)?));
            } else {
                let (_, real) = rest.remove(rest.iter().position(|(kind, _)| *kind == effect.kind)?);
                conditions.push(describes(&effect.value, real));
            }
        }
        Some((conditions, rest.len()))
    }

    /// Whether the symbols that the path has made can get values for which all conditions hold.
    fn can_hold(&self, conditions: &[Term], chosen: &Model) -> bool {
        let rest = Term::all(conditions.iter().map(|condition| self.evaluate(condition, chosen)));
        let open = symbols(&rest.conjuncts()[..1]).into_values().find(|symbol| atom(symbol).is_some());
        let Some(symbol) = open else { return rest.is(true) };
        let choose = |number: &u64| Model::from([(atom(&symbol).unwrap(), *number)]);
        self.finite.domain(symbol.sort()).iter().any(|number| self.can_hold(rest.conjuncts(), &choose(number)))
    }

    fn evaluate(&self, term: &Term, chosen: &Model) -> Term {
        let known = |atom: &Atom, sort: Sort| match self.model.get(atom) {
            _ if atom.0.starts_with("new!") => chosen.get(atom).copied(),
            Some(number) => Some(*number),
            None => Some(self.finite.domain(sort)[0]),
        };
        self.finite.expand(term, &known)
    }
}

impl Environment for Real<'_> {
    /// The real step has not panicked.
    fn require(&self, _: &Machine<'_>, _: &Line, _: Option<&Statement>, condition: Term) -> Outcome<()> {
        if self.should_explore(&condition) { Ok(()) } else { Err(Stop::End) }
    }

    /// Each round must add a real effect, except in a probe. So the loop ends. To leave out rounds can only make the
    /// test fail.
    fn run_loop(&self, machine: &mut Machine<'_>, _: &Line, round: Iteration<'_>) -> Outcome<()> {
        let is_probe = matches!(self.sample.method, Method::Probe(_));
        for _ in 0..=if is_probe { 3 } else { self.sample.effects.len() } {
            let before = machine.effects.len();
            if !round(machine)? {
                return Ok(());
            }
            let fits =
                self.conditions(machine).is_some_and(|(conditions, _)| self.can_hold(&conditions, &Model::new()));
            if !fits || machine.effects.len() == before && !is_probe {
                break;
            }
        }
        Err(Stop::End)
    }

    fn should_explore(&self, fact: &Term) -> bool {
        !self.evaluate(fact, &Model::new()).is(false)
    }
}
