//! Everything that can happen in a cluster, as a list of [`Case`]s. Each path of each [`Action`] gives some.
//!
//! The *world* has two nodes and the history. `me` acts, and `other` stands for each other node, whose invariants must
//! survive this. A node has these fields:
//!
//! - `id`, and `memory`: its replica.
//! - `disk`: a new replica that has replayed the records that will survive the next crash. A restart copies it.
//! - `lost`: whether a record since the last restart will not survive. Then no later record survives, and no message
//!   leaves that waits for the disk. One path loses each record and another keeps it, so a crash can keep any prefix.

mod history;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::mem;

use super::machine::library::{Library, quorums};
use super::machine::{Driver, Effect, EffectKind, Machine, Round, WORLD};
use super::path::{Path, explore};
use super::program::{Program, Role, Statement};
use super::protocol::Action;
use super::stop::{Line, Outcome, Stop, unknown};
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
    NoPanic(Line, Term),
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
    pub(crate) event: Option<Value>,
    pub(crate) lines: Vec<Line>,
    pub(crate) effects: Vec<Effect>,
}

pub(crate) struct Cluster<'a> {
    program: &'a Program,
    library: &'a Library,
    /// For each loop, the parts of the world that a round can change.
    changes: RefCell<BTreeMap<Line, Vec<Vec<Step>>>>,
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
            cases: RefCell::default(),
            before: RefCell::default(),
            story,
        }
    }

    pub(crate) fn cases(&self) -> Outcome<Vec<Case>> {
        let world = self.any_world("")?;
        for _ in 0..MAX_CHANGES {
            self.cases.take();
            let all_paths = |action: &Action| explore(|path| self.act(*action, &world, path)).map(|_| ());
            match self.program.protocol.actions.iter().try_for_each(all_paths) {
                Err(Stop::Again) => {}
                result => return result.map(|()| self.cases.take()),
            }
        }
        unknown("loops that change so much")
    }

    /// A world about which nothing is known. Worlds with different prefixes share no symbol.
    pub(crate) fn any_world(&self, prefix: &str) -> Outcome<Value> {
        let mut fields = vec![("history", history::any(self.program, prefix)?)];
        for name in ["me", "other"].into_iter().filter(|_| !self.program.protocol.actions.is_empty()) {
            let node = vec![
                ("id", Term::symbol(&format!("{prefix}{name}.id"), Sort::Node, &[]).into()),
                ("memory", self.program.any("Replica", &format!("{prefix}{name}.memory"))?),
                ("disk", self.program.any("Replica", &format!("{prefix}{name}.disk"))?),
                ("lost", Term::symbol(&format!("{prefix}{name}.lost"), Sort::Bool, &[]).into()),
            ];
            fields.push((name, Value::with_fields("Node", node)));
        }
        Ok(Value::with_fields("World", fields))
    }

    /// What a claim or an invariant says about a world. `node` is `me` or `other`.
    pub(crate) fn formula(&self, statement: &Statement, world: &Value, node: &str) -> Outcome<Term> {
        let arguments = if statement.role == Role::OfNode { vec![world.field(node)?] } else { Vec::new() };
        let mut path = Path::default();
        let mut machine = Machine::new(self.program, self.library, self, &mut path, world.clone());
        machine.pure(|machine| machine.call_code(&statement.code, Scope::new(), arguments))?.term(Sort::Bool)
    }

    fn act(&self, action: Action, world: &Value, path: &mut Path) -> Outcome<()> {
        self.before.replace((action != Action::Begin).then(|| Moment { world: world.clone(), during: None }));
        self.story.replace(Story::of(action));
        let machine = &mut Machine::new(self.program, self.library, self, path, world.clone());
        machine.assume(&world.field("me")?.field("id")?.equals(&world.field("other")?.field("id")?)?.not())?;
        match action {
            Action::Begin => begin(machine)?,
            Action::Step => self.step(machine)?,
            Action::Restart => {
                machine.set(&part("me", "memory"), machine.get(&part("me", "disk"))?)?;
                machine.set(&part("me", "lost"), Term::truth(false).into())?;
            }
            Action::Checkpoint => checkpoint(machine)?,
        }
        self.check(machine, None)
    }

    fn step(&self, machine: &mut Machine<'_>) -> Outcome<()> {
        let event = one_variant(machine, &self.program.any("Event", "event")?, 2)?;
        self.story.borrow_mut().event = Some(event.clone());
        let Value::Enum(_, variants) = &event else { return unknown("this `Event`") };
        match (&*variants[0].name, &*variants[0].fields) {
            ("Receive", [(_, from), (_, message)]) => history::recall(machine, &history::sent(from, message))?,
            ("Request", [(_, request)]) => history::add(machine, &Term::truth(true), &history::requested(request))?,
            ("Start" | "Timeout", _) => {}
            _ => return unknown("this `Event`"),
        }
        machine.call_method(&part("me", "memory"), "step", vec![event, Value::Handle("Effects", [].into())]).map(|_| ())
    }

    /// Carries out the effects so far. Then the invariants must hold.
    fn check(&self, machine: &mut Machine<'_>, during: Option<&Name>) -> Outcome<()> {
        let effects = mem::take(&mut machine.effects);
        self.story.borrow_mut().effects.extend(effects.iter().cloned());
        for effect in effects.iter().filter(|effect| effect.kind == EffectKind::Persist) {
            let survives = machine.either()?;
            if survives {
                machine.assume(&is_lost(machine)?.not())?;
                machine.call_method(&part("me", "disk"), "replay", vec![effect.value.clone()])?;
            }
            machine.set(&part("me", "lost"), Term::truth(!survives).into())?;
        }
        let me = machine.get(&part("me", "id"))?;
        for Effect { kind, value } in &effects {
            match kind {
                EffectKind::Persist => {}
                EffectKind::Send => history::add(machine, &Term::truth(true), &history::sent(&me, value))?,
                EffectKind::SendAfterSync => {
                    history::add(machine, &is_lost(machine)?.not(), &history::sent(&me, value))?;
                }
                EffectKind::Emit => history::add(machine, &Term::truth(true), &history::reported(value))?,
            }
        }
        self.add_case(machine, Aim::Invariants(Moment { world: machine.get(&WORLD)?, during: during.cloned() }));
        Ok(())
    }

    fn add_case(&self, machine: &Machine<'_>, aim: Aim) {
        if machine.path.is_new() {
            let story = Story { lines: machine.lines.clone(), ..self.story.borrow().clone() };
            let before = self.before.borrow().clone();
            self.cases.borrow_mut().push(Case { before, facts: machine.path.facts().to_vec(), aim, story });
        }
    }
}

impl Driver for Cluster<'_> {
    fn require(&self, machine: &Machine<'_>, line: &Line, condition: Term) -> Outcome<()> {
        self.add_case(machine, Aim::NoPanic(line.clone(), condition));
        Ok(())
    }

    /// A loop is a small induction. The invariants hold before the first round, and one round from any such world keeps
    /// them. This world differs from the present one only in the parts that a round can change.
    fn repeat(&self, machine: &mut Machine<'_>, line: &Line, round: Round<'_>) -> Outcome<()> {
        self.check(machine, Some(&line.function))?;
        let any = self.any_world(&format!("{}.", machine.path.new_name()))?;
        let changes = self.changes.borrow().get(line).cloned().unwrap_or_default();
        let mut world = machine.get(&WORLD)?;
        let mut forgotten = Vec::new();
        for steps in &changes {
            // A part of a variant is missing on a path where the value is known to have another variant.
            if world.at(steps).is_ok() {
                world = world.replaced(steps, any.at(steps)?)?;
                forgotten.push(steps);
            }
        }
        machine.set(&WORLD, world.clone())?;
        self.before.replace(Some(Moment { world: world.clone(), during: Some(line.function.clone()) }));
        self.story.borrow_mut().effects.clear();
        machine.lines = vec![line.clone()];
        let variables = machine.cells[1..].to_vec();

        if !round(machine)? {
            return Ok(());
        }
        self.check(machine, Some(&line.function))?;
        if !machine.cells[1..].starts_with(&variables) {
            return unknown("a loop that changes a local variable");
        }
        let mut changed = world.differences(&machine.get(&WORLD)?)?;
        changed.retain(|steps| !forgotten.iter().any(|outer| steps.starts_with(outer)));
        if changed.is_empty() {
            return Err(Stop::End);
        }
        self.changes.borrow_mut().entry(line.clone()).or_default().extend(changed);
        Err(Stop::Again)
    }
}

impl Story {
    const fn of(action: Action) -> Self {
        Self { action, event: None, lines: Vec::new(), effects: Vec::new() }
    }
}

fn part(node: &str, field: &str) -> Place {
    WORLD.then(Step::Field(node.into())).then(Step::Field(field.into()))
}

fn is_lost(machine: &Machine<'_>) -> Outcome<Term> {
    machine.get(&part("me", "lost"))?.term(Sort::Bool)
}

fn new_replica(machine: &mut Machine<'_>, node: &str) -> Outcome<Value> {
    let Some(new) = machine.program.function("Replica::new") else { return unknown("a replica without `new`") };
    machine.call_code(&*new.code.clone()?, Scope::new(), vec![machine.get(&part(node, "id"))?, quorums()])
}

fn begin(machine: &mut Machine<'_>) -> Outcome<()> {
    for node in ["me", "other"] {
        for field in ["memory", "disk"] {
            let replica = new_replica(machine, node)?;
            machine.set(&part(node, field), replica)?;
        }
        machine.set(&part(node, "lost"), Term::truth(false).into())?;
    }
    history::clear(machine)
}

/// A checkpoint that survives contains all records so far, so none of them is lost. One that does not survive changes nothing.
fn checkpoint(machine: &mut Machine<'_>) -> Outcome<()> {
    machine.assume(&is_lost(machine)?.not())?;
    let Value::List(records) = machine.call_method(&part("me", "memory"), "checkpoint", Vec::new())? else {
        return unknown("this checkpoint");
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
