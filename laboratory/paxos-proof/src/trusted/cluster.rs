//! Everything that can happen in a cluster, as a list of [`Case`]s. Each path of each [`Action`] gives some.
//!
//! The *world* has two nodes and the history. `me` acts, and `other` stands for each other node, whose invariants must
//! survive this. A node has these fields:
//!
//! - `id`, and `memory`: its replica.
//! - `disk`: a new replica that has replayed the records that will survive the next crash. A restart copies it.
//! - `lost`: whether a record since the last restart will not survive. Then no later record survives, and no message
//!   leaves that waits for the disk. One path loses each record and another keeps it, so a crash can keep any prefix.
//! - `has_delivered`: whether it has delivered `SLOT` since its application began.
//! - `is_in_order`: whether it has always delivered `SLOT` once, and before each later slot.

mod effects;
mod history;
mod shortcuts;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::mem;

use self::shortcuts::Method;
use super::machine::library::{Library, quorums};
use super::machine::{Driver, Effect, Machine, RoleCall, Round, WORLD};
use super::path::{Path, explore};
use super::program::{Program, Role, Statement};
use super::protocol::Action;
use super::stop::{Line, Outcome, unknown};
use super::syntax::Name;
use super::term::{Sort, Term};
use super::value::{Place, Scope, Step, Value, map_fields};

/// If the invariants hold `before` and the `facts` are true, then the `aim` must hold.
#[derive(Clone)]
pub(crate) struct Case {
    /// `None` at the beginning, where nothing may be assumed.
    pub(crate) before: Option<Moment>,
    pub(crate) facts: Vec<Term>,
    pub(crate) aim: Aim,
    pub(crate) story: Story,
}

#[derive(Clone)]
pub(crate) enum Aim {
    Invariants(Moment),
    /// The statement of a loop or a contract, or else an assertion or a precondition of the library.
    Condition {
        line: Line,
        statement: Option<Name>,
        condition: Term,
    },
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Moment {
    pub(crate) world: Value,
    /// The function whose loop is about to begin a round.
    pub(crate) during: Option<Name>,
}

/// What has happened since `before`. Only a counterexample needs it.
#[derive(Clone)]
pub(crate) struct Story {
    pub(crate) action: Action,
    /// For `Replay`, this is the record.
    pub(crate) event: Option<Value>,
    pub(crate) role_call: Option<RoleCall>,
    pub(crate) lines: Vec<Line>,
    pub(crate) effects: Vec<Effect>,
}

pub(crate) struct Cluster<'a> {
    program: &'a Program,
    library: &'a Library,
    /// For each loop and each contract, the parts of the world that a round or a call can change.
    changes: RefCell<BTreeMap<Line, Vec<Vec<Step>>>>,
    /// Whether `changes` has grown. Then all paths must run again.
    is_stale: Cell<bool>,
    /// The methods with a contract that some path has called.
    methods: RefCell<Vec<Method>>,
    cases: RefCell<Vec<Case>>,
    /// The last moment of the current path at which the invariants hold.
    before: RefCell<Option<Moment>>,
    story: RefCell<Story>,
}

impl<'a> Cluster<'a> {
    pub(crate) fn new(program: &'a Program, library: &'a Library) -> Self {
        let story = RefCell::new(Story::of(Action::Begin));
        Self {
            program,
            library,
            changes: RefCell::default(),
            is_stale: Cell::new(false),
            methods: RefCell::default(),
            cases: RefCell::default(),
            before: RefCell::default(),
            story,
        }
    }

    pub(crate) fn cases(&self) -> Outcome<Vec<Case>> {
        let world = self.any_world("")?;
        for _ in 0..MAX_CHANGES {
            self.cases.take();
            let all_paths = |action| explore(|path| self.act(action, &world, path));
            for action in self.program.protocol.actions {
                all_paths(*action)?;
            }
            // A method can call further ones.
            for index in (0..).take_while(|index| *index < self.methods.borrow().len()) {
                all_paths(Action::Call(index))?;
            }
            if !self.is_stale.take() {
                return Ok(self.cases.take());
            }
        }
        unknown("loops that modify this many parts of the state")
    }

    /// A world about which nothing is known. Worlds with different prefixes share no symbol.
    pub(crate) fn any_world(&self, prefix: &str) -> Outcome<Value> {
        let mut fields = vec![("history", history::any(self.program, prefix)?)];
        for name in ["me", "other"].into_iter().filter(|_| !self.program.protocol.actions.is_empty()) {
            let mut node = vec![
                ("id", Term::symbol(&format!("{prefix}{name}.id"), Sort::Node, &[]).into()),
                ("memory", self.program.any("Replica", &format!("{prefix}{name}.memory"))?),
                ("disk", self.program.any("Replica", &format!("{prefix}{name}.disk"))?),
            ];
            for flag in ["lost", "has_delivered", "is_in_order"] {
                node.push((flag, Term::symbol(&format!("{prefix}{name}.{flag}"), Sort::Bool, &[]).into()));
            }
            fields.push((name, Value::with_fields("Node", node)));
        }
        Ok(Value::with_fields("World", fields))
    }

    /// What a claim or an invariant says about a world. `node` is `me` or `other`.
    pub(crate) fn formula(&self, statement: &Statement, world: &Value, node: &str) -> Outcome<Term> {
        let arguments = if statement.role == Role::OfNode { vec![world.field(node)?] } else { Vec::new() };
        let mut path = Path::default();
        let machine = Machine::new(self.program, self.library, self, &mut path, Value::unit());
        let formula = machine.formula(world.clone(), |it| it.call_code(&statement.code, Scope::new(), arguments));
        formula.map_err(|stop| stop.at(&statement.code.body.line))
    }

    fn act(&self, action: Action, world: &Value, path: &mut Path) -> Outcome<()> {
        self.before.replace((action != Action::Begin).then(|| Moment { world: world.clone(), during: None }));
        self.story.replace(Story::of(action));
        let machine = &mut Machine::new(self.program, self.library, self, path, world.clone());
        machine.assume(&world.field("me")?.field("id")?.equals(&world.field("other")?.field("id")?)?.not())?;
        match action {
            Action::Begin => begin(machine)?,
            Action::Step => self.step(machine)?,
            Action::Restart => restart(machine, "me", machine.get(&part("me", "disk"))?)?,
            Action::Checkpoint => checkpoint(machine)?,
            Action::Forget => new_replica(machine, "me").and_then(|replica| restart(machine, "me", replica))?,
            Action::Replay => {
                let record = one_variant(machine, &self.program.any("Record", "record")?, 1)?;
                self.story.borrow_mut().event = Some(record.clone());
                history::recall(machine, &history::fact("Written", &[&record]))?;
                machine.call_method(&part("me", "memory"), "replay", vec![record])?;
            }
            Action::Call(index) => return self.run_method(machine, index),
        }
        self.check(machine, None)
    }

    fn step(&self, machine: &mut Machine<'_>) -> Outcome<()> {
        let event = one_variant(machine, &self.program.any("Event", "event")?, 2)?;
        self.story.borrow_mut().event = Some(event.clone());
        let Value::Enum(_, variants) = &event else { return unknown("this definition of `Event`") };
        match (&*variants[0].name, &*variants[0].fields) {
            ("Receive", [(_, from), (_, message)]) => {
                history::recall(machine, &history::fact("Sent", &[from, message]))?;
            }
            ("Request", [(_, request)]) => {
                history::add(machine, &[], &Term::truth(true), &history::fact("Requested", &[request]))?;
            }
            _ => {}
        }
        machine.call_method(&part("me", "memory"), "step", vec![event, Value::Handle("Effects", [].into())]).map(|_| ())
    }

    /// Carries out the effects so far. Then the invariants must hold.
    fn check(&self, machine: &mut Machine<'_>, during: Option<&Name>) -> Outcome<()> {
        self.carry_out(machine)?;
        let any = self.program.any("Replica", "any")?;
        ["memory", "disk"].iter().try_for_each(|field| machine.get(&part("me", field))?.check_type(&any))?;
        self.add_case(machine, Aim::Invariants(Moment { world: machine.get(&WORLD)?, during: during.cloned() }));
        Ok(())
    }

    fn add_case(&self, machine: &Machine<'_>, aim: Aim) {
        if machine.path.is_new() {
            let story = Story {
                role_call: machine.role_call.clone(),
                lines: machine.lines.clone(),
                ..self.story.borrow().clone()
            };
            let before = self.before.borrow().clone();
            self.cases.borrow_mut().push(Case { before, facts: machine.path.facts().to_vec(), aim, story });
        }
    }
}

impl Driver for Cluster<'_> {
    fn require(
        &self,
        machine: &Machine<'_>,
        line: &Line,
        statement: Option<&Statement>,
        condition: Term,
    ) -> Outcome<()> {
        let statement = statement.map(|statement| statement.name.clone());
        self.add_case(machine, Aim::Condition { line: line.clone(), statement, condition });
        Ok(())
    }

    fn repeat(&self, machine: &mut Machine<'_>, line: &Line, round: Round<'_>) -> Outcome<()> {
        self.run_loop(machine, line, round)
    }

    fn carry_out(&self, machine: &mut Machine<'_>) -> Outcome<()> {
        let effects = mem::take(&mut machine.effects);
        self.story.borrow_mut().effects.extend(effects.iter().cloned());
        effects::carry_out(machine, &effects)
    }

    fn skip(&self, machine: &mut Machine<'_>, contract: &Statement, arguments: &[Value]) -> Outcome<()> {
        self.skip_method(machine, contract, arguments)
    }

    /// The proof takes the effects of such a `replay` as real. They only add facts, and the node delivers again with
    /// `tell`.
    fn allows_new_effects(&self) -> bool {
        self.story.borrow().action == Action::Replay
    }
}

impl Story {
    const fn of(action: Action) -> Self {
        Self { action, event: None, role_call: None, lines: Vec::new(), effects: Vec::new() }
    }
}

fn part(node: &str, field: &str) -> Place {
    WORLD.then(Step::Field(node.into())).then(Step::Field(field.into()))
}

fn flag(machine: &Machine<'_>, name: &str) -> Outcome<Term> {
    machine.get(&part("me", name))?.term(Sort::Bool)
}

fn new_replica(machine: &mut Machine<'_>, node: &str) -> Outcome<Value> {
    let Some(new) = machine.program.function("Replica::new") else {
        return unknown("a `Replica` without a `new` function");
    };
    machine.call_code(&*new.code.clone()?, Scope::new(), vec![machine.get(&part(node, "id"))?, quorums()])
}

fn begin(machine: &mut Machine<'_>) -> Outcome<()> {
    for node in ["me", "other"] {
        let replica = new_replica(machine, node)?;
        machine.set(&part(node, "disk"), replica.clone())?;
        machine.set(&part(node, "is_in_order"), Term::truth(true).into())?;
        restart(machine, node, replica)?;
    }
    history::clear(machine)
}

fn restart(machine: &mut Machine<'_>, node: &str, replica: Value) -> Outcome<()> {
    machine.set(&part(node, "memory"), replica)?;
    machine.set(&part(node, "lost"), Term::truth(false).into())?;
    machine.set(&part(node, "has_delivered"), Term::truth(false).into())
}

/// A checkpoint that survives contains all records so far, so none of them is lost. One that does not survive changes
/// nothing.
fn checkpoint(machine: &mut Machine<'_>) -> Outcome<()> {
    machine.assume(&flag(machine, "lost")?.not())?;
    let Value::List(records) = machine.call_method(&part("me", "memory"), "checkpoint", Vec::new())? else {
        return unknown("a `checkpoint` that returns anything but a list of records");
    };
    let replica = new_replica(machine, "me")?;
    machine.set(&part("me", "disk"), replica)?;
    for record in records.iter() {
        machine.call_method(&part("me", "disk"), "replay", vec![record.clone()])?;
    }
    Ok(())
}

/// Takes each variant of an enum on a path of its own, down to this depth.
fn one_variant(machine: &mut Machine<'_>, any: &Value, depth: usize) -> Outcome<Value> {
    if let Value::Enum(name, variants) = any
        && 0 < depth
    {
        for (index, variant) in variants.iter().enumerate() {
            if index + 1 == variants.len() || machine.either()? {
                let fields = map_fields(&variant.fields, |field| one_variant(machine, field, depth - 1))?;
                return Ok(Value::variant(name, &variant.name, fields));
            }
        }
    }
    Ok(any.clone())
}

const MAX_CHANGES: usize = 100;
