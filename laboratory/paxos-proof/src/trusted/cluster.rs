//! The model of a cluster. It explores every path of every [`Action`], and lists the results as [`Case`]s for the
//! induction.
//!
//! The *world* is the modelled state: two nodes, and the *history* of everything that has happened. The node `me` takes
//! the action, while `other` stands for any other node, whose invariants must still hold afterwards. Each node has
//! these fields:
//!
//! - `id` is its ID, and `memory` is its running replica.
//! - `disk` is a new replica that has replayed the records that will survive the next crash. A restart copies it to
//!   `memory`.
//! - `lost` says whether a record written since the last restart won't survive. If so, no later record survives either,
//!   and messages that wait for a sync are never sent. Each record is lost on one path and kept on another, so a crash
//!   can keep any prefix of the records.
//! - `has_delivered` says whether the node has delivered the arbitrary slot `SLOT` since its application started.
//! - `is_in_order` says whether it has always delivered `SLOT` at most once, and before any later slot.

mod effects;
mod history;
mod summaries;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::mem;

use self::summaries::ContractMethod;
use super::machine::library::{Library, quorums};
use super::machine::{Effect, Environment, Iteration, Machine, RoleCall, WORLD};
use super::path::{Path, explore};
use super::program::{Program, Statement, StatementKind};
use super::protocol::Action;
use super::stop::{Line, Outcome, unsupported};
use super::syntax::Name;
use super::term::{Sort, Term};
use super::value::{Place, Projection, Scope, Value, map_fields};

/// One case of the induction: if the invariants hold at `before` and the `facts` are true, then the `obligation` must
/// hold.
#[derive(Clone)]
pub(crate) struct Case {
    /// The starting point, or `None` for the initial state, in which nothing may be assumed.
    pub(crate) before: Option<CutPoint>,
    pub(crate) facts: Vec<Term>,
    pub(crate) obligation: Obligation,
    pub(crate) trace: Trace,
}

#[derive(Clone)]
pub(crate) enum Obligation {
    /// All invariants must hold at this point.
    Invariants(CutPoint),
    /// A single condition must hold. It comes from a loop invariant or contract or, if `statement` is `None`, from an
    /// assertion or a library precondition.
    Condition { line: Line, statement: Option<Name>, condition: Term },
}

/// A point in the execution at which the invariants must hold.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct CutPoint {
    pub(crate) world: Value,
    /// The function whose loop is about to start an iteration, if any.
    pub(crate) loop_function: Option<Name>,
}

/// What has happened since a case's starting point. This is only used to explain a counterexample.
#[derive(Clone)]
pub(crate) struct Trace {
    pub(crate) action: Action,
    /// The event that the node handled or, for `Replay`, the record.
    pub(crate) event: Option<Value>,
    pub(crate) role_call: Option<RoleCall>,
    pub(crate) lines: Vec<Line>,
    pub(crate) effects: Vec<Effect>,
}

/// Runs the actions in the interpreter and collects the resulting cases.
pub(crate) struct Cluster<'a> {
    program: &'a Program,
    library: &'a Library,
    /// For each loop and contract, the parts of the world that an iteration or call can modify.
    write_sets: RefCell<BTreeMap<Line, Vec<Vec<Projection>>>>,
    /// Whether `write_sets` has grown, in which case all paths must be explored again.
    needs_another_pass: Cell<bool>,
    /// The methods with a contract that have been called on some path.
    contract_methods: RefCell<Vec<ContractMethod>>,
    cases: RefCell<Vec<Case>>,
    /// The most recent cut point on the current path.
    last_cut_point: RefCell<Option<CutPoint>>,
    trace: RefCell<Trace>,
}

impl<'a> Cluster<'a> {
    pub(crate) fn new(program: &'a Program, library: &'a Library) -> Self {
        let trace = RefCell::new(Trace::new(Action::Init));
        Self {
            program,
            library,
            write_sets: RefCell::default(),
            needs_another_pass: Cell::new(false),
            contract_methods: RefCell::default(),
            cases: RefCell::default(),
            last_cut_point: RefCell::default(),
            trace,
        }
    }

    /// Returns all cases, exploring the paths repeatedly until the write sets stop growing.
    pub(crate) fn cases(&self) -> Outcome<Vec<Case>> {
        let world = self.symbolic_world("")?;
        for _ in 0..MAX_PASSES {
            self.cases.take();
            let explore_action = |action| explore(|path| self.run_action(action, &world, path));
            for action in self.program.protocol.actions {
                explore_action(*action)?;
            }

            // The list can grow during this loop, because one method can call another.
            for index in (0..).take_while(|index| *index < self.contract_methods.borrow().len()) {
                explore_action(Action::Call(index))?;
            }

            if !self.needs_another_pass.take() {
                return Ok(self.cases.take());
            }
        }

        unsupported("loops that modify this many parts of the state")
    }

    /// Returns a world about which nothing is known. Worlds with different prefixes have no symbols in common.
    pub(crate) fn symbolic_world(&self, prefix: &str) -> Outcome<Value> {
        let mut fields = vec![("history", history::symbolic(self.program, prefix)?)];
        if self.program.protocol.actions.is_empty() {
            return Ok(Value::with_fields("World", fields));
        }

        for name in ["me", "other"] {
            let mut node = vec![
                ("id", Term::symbol(&format!("{prefix}{name}.id"), Sort::Node, &[]).into()),
                ("memory", self.program.symbolic_value_of("Replica", &format!("{prefix}{name}.memory"))?),
                ("disk", self.program.symbolic_value_of("Replica", &format!("{prefix}{name}.disk"))?),
            ];
            for flag in ["lost", "has_delivered", "is_in_order"] {
                node.push((flag, Term::symbol(&format!("{prefix}{name}.{flag}"), Sort::Bool, &[]).into()));
            }
            fields.push((name, Value::with_fields("Node", node)));
        }

        Ok(Value::with_fields("World", fields))
    }

    /// Returns the formula for a claim or invariant in this world. `node` is `me` or `other`.
    pub(crate) fn statement_formula(&self, statement: &Statement, world: &Value, node: &str) -> Outcome<Term> {
        let arguments =
            if statement.kind == StatementKind::NodeInvariant { vec![world.field(node)?] } else { Vec::new() };

        let mut path = Path::default();
        let machine = Machine::new(self.program, self.library, self, &mut path, Value::unit());
        let formula =
            machine.build_formula(world.clone(), |machine| machine.call_code(&statement.code, Scope::new(), arguments));
        formula.map_err(|stop| stop.at_line(&statement.code.body.line))
    }

    fn run_action(&self, action: Action, world: &Value, path: &mut Path) -> Outcome<()> {
        let start = (action != Action::Init).then(|| CutPoint { world: world.clone(), loop_function: None });
        self.last_cut_point.replace(start);
        self.trace.replace(Trace::new(action));

        let machine = &mut Machine::new(self.program, self.library, self, path, world.clone());
        let my_id = world.field("me")?.field("id")?;
        let other_id = world.field("other")?.field("id")?;
        machine.assume(&my_id.equals(&other_id)?.not())?;

        match action {
            Action::Init => initialise(machine)?,
            Action::Step => self.step(machine)?,
            Action::Restart => restart(machine, "me", machine.get(&node_field("me", "disk"))?)?,
            Action::Checkpoint => checkpoint(machine)?,
            Action::Forget => {
                let replica = new_replica(machine, "me")?;
                restart(machine, "me", replica)?;
            }
            Action::Replay => {
                let record = fork_on_variant(machine, &self.program.symbolic_value_of("Record", "record")?, 1)?;
                self.trace.borrow_mut().event = Some(record.clone());
                history::assume_happened(machine, &history::fact("Written", &[&record]))?;
                machine.call_method(&node_field("me", "memory"), "replay", vec![record])?;
            }
            Action::Call(index) => return self.run_contract_method(machine, index),
        }

        self.require_invariants(machine, None)
    }

    /// Passes an arbitrary event to the node. A message must have been sent before it can be received.
    fn step(&self, machine: &mut Machine<'_>) -> Outcome<()> {
        // Fork twice: on the event, and on its message, request or timer.
        let event = fork_on_variant(machine, &self.program.symbolic_value_of("Event", "event")?, 2)?;
        self.trace.borrow_mut().event = Some(event.clone());

        let Value::Enum(_, variants) = &event else { return unsupported("this definition of `Event`") };
        match (&*variants[0].name, &*variants[0].fields) {
            ("Receive", [(_, from), (_, message)]) => {
                history::assume_happened(machine, &history::fact("Sent", &[from, message]))?;
            }
            ("Request", [(_, request)]) => {
                history::add(machine, &[], &Term::boolean(true), &history::fact("Requested", &[request]))?;
            }
            _ => {}
        }

        let out = Value::Handle("Effects", [].into());
        machine.call_method(&node_field("me", "memory"), "step", vec![event, out])?;
        Ok(())
    }

    /// Applies the pending effects and adds a case that requires the invariants to hold at this point.
    fn require_invariants(&self, machine: &mut Machine<'_>, loop_function: Option<&Name>) -> Outcome<()> {
        self.apply_effects(machine)?;

        let symbolic_replica = self.program.symbolic_value_of("Replica", "any")?;
        for field in ["memory", "disk"] {
            machine.get(&node_field("me", field))?.check_type(&symbolic_replica)?;
        }

        let cut_point = CutPoint { world: machine.get(&WORLD)?, loop_function: loop_function.cloned() };
        self.add_case(machine, Obligation::Invariants(cut_point));
        Ok(())
    }

    /// Adds a case, unless an earlier path with the same prefix has already added it.
    fn add_case(&self, machine: &Machine<'_>, obligation: Obligation) {
        if machine.path.has_diverged() {
            let trace = Trace {
                role_call: machine.role_call.clone(),
                lines: machine.lines.clone(),
                ..self.trace.borrow().clone()
            };
            let before = self.last_cut_point.borrow().clone();
            self.cases.borrow_mut().push(Case { before, facts: machine.path.facts().to_vec(), obligation, trace });
        }
    }
}

impl Environment for Cluster<'_> {
    fn require(
        &self,
        machine: &Machine<'_>,
        line: &Line,
        statement: Option<&Statement>,
        condition: Term,
    ) -> Outcome<()> {
        let statement = statement.map(|statement| statement.name.clone());
        self.add_case(machine, Obligation::Condition { line: line.clone(), statement, condition });
        Ok(())
    }

    fn run_loop(&self, machine: &mut Machine<'_>, line: &Line, iteration: Iteration<'_>) -> Outcome<()> {
        self.summarise_loop(machine, line, iteration)
    }

    fn apply_effects(&self, machine: &mut Machine<'_>) -> Outcome<()> {
        let effects = mem::take(&mut machine.effects);
        self.trace.borrow_mut().effects.extend(effects.iter().cloned());
        effects::apply_all(machine, &effects)
    }

    fn call_by_contract(&self, machine: &mut Machine<'_>, contract: &Statement, arguments: &[Value]) -> Outcome<()> {
        self.summarise_call(machine, contract, arguments)
    }

    /// A learner's `replay` discards its effects, but the proof treats them as real. They only add facts to the
    /// history, and the node redelivers its values with `Learner::tell`.
    fn allows_new_effects(&self) -> bool {
        self.trace.borrow().action == Action::Replay
    }
}

impl Trace {
    const fn new(action: Action) -> Self {
        Self { action, event: None, role_call: None, lines: Vec::new(), effects: Vec::new() }
    }
}

fn node_field(node: &str, field: &str) -> Place {
    WORLD.join(Projection::Field(node.into())).join(Projection::Field(field.into()))
}

fn my_flag(machine: &Machine<'_>, name: &str) -> Outcome<Term> {
    machine.get(&node_field("me", name))?.to_term(Sort::Bool)
}

fn new_replica(machine: &mut Machine<'_>, node: &str) -> Outcome<Value> {
    let Some(constructor) = machine.program.function("Replica::new") else {
        return unsupported("a `Replica` without a `new` function");
    };
    let code = constructor.code.clone()?;
    let id = machine.get(&node_field(node, "id"))?;
    machine.call_code(&code, Scope::new(), vec![id, quorums()])
}

fn initialise(machine: &mut Machine<'_>) -> Outcome<()> {
    for node in ["me", "other"] {
        let replica = new_replica(machine, node)?;
        machine.set(&node_field(node, "disk"), replica.clone())?;
        machine.set(&node_field(node, "is_in_order"), Term::boolean(true).into())?;
        restart(machine, node, replica)?;
    }
    history::clear(machine)
}

fn restart(machine: &mut Machine<'_>, node: &str, replica: Value) -> Outcome<()> {
    machine.set(&node_field(node, "memory"), replica)?;
    machine.set(&node_field(node, "lost"), Term::boolean(false).into())?;
    machine.set(&node_field(node, "has_delivered"), Term::boolean(false).into())
}

/// Models a checkpoint that survives the next crash. It covers all records so far, so none of them is lost. A
/// checkpoint that doesn't survive changes nothing, and needs no case.
fn checkpoint(machine: &mut Machine<'_>) -> Outcome<()> {
    machine.assume(&my_flag(machine, "lost")?.not())?;
    let Value::List(records) = machine.call_method(&node_field("me", "memory"), "checkpoint", Vec::new())? else {
        return unsupported("a `checkpoint` that returns anything but a list of records");
    };

    let replica = new_replica(machine, "me")?;
    machine.set(&node_field("me", "disk"), replica)?;
    for record in records.iter() {
        machine.call_method(&node_field("me", "disk"), "replay", vec![record.clone()])?;
    }
    Ok(())
}

/// Forks one path for each variant of an enum, and does the same for its fields, down to `depth` levels.
fn fork_on_variant(machine: &mut Machine<'_>, value: &Value, depth: usize) -> Outcome<Value> {
    if let Value::Enum(name, variants) = value
        && depth > 0
    {
        for (index, variant) in variants.iter().enumerate() {
            let is_last = index + 1 == variants.len();
            if is_last || machine.fork()? {
                let fields = map_fields(&variant.fields, |field| fork_on_variant(machine, field, depth - 1))?;
                return Ok(Value::variant(name, &variant.name, fields));
            }
        }
    }
    Ok(value.clone())
}

const MAX_PASSES: usize = 100;
