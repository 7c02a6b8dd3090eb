//! Runs Rust on symbolic values, along one path. This file has the variables, the branches and the calls.
//!
//! An expression runs in one of two ways. Usually, each `match` takes one arm, and other paths take the other arms. But a
//! *pure* expression, such as an invariant or the closure of an iterator, becomes one formula for all arms. It must have no
//! effect, and otherwise stops with [`Stop::Impure`].

mod expressions;
pub(crate) mod library;
mod patterns;

use std::mem;

use self::library::{Call, Library};
use super::path::Path;
use super::program::{Form, Program};
use super::stop::{Line, Outcome, Stop, unknown};
use super::syntax::{Code, Item};
use super::term::{Sort, Term};
use super::value::{Collection, Fields, Place, Scope, Value, Variant, map_fields, numbered};

pub(crate) struct Machine<'a> {
    pub(crate) program: &'a Program,
    library: &'a Library,
    driver: &'a dyn Driver,
    pub(crate) path: &'a mut Path,
    /// All variables. The first one is the [`WORLD`].
    pub(crate) cells: Vec<Cell>,
    pub(crate) effects: Vec<Effect>,
    /// The statements and arms that have run, for a counterexample.
    pub(crate) lines: Vec<Line>,
    returned: Value,
    is_pure: bool,
    depth: usize,
}

/// The state of the cluster.
pub(crate) const WORLD: Place = Place { cell: 0, steps: Vec::new() };

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Cell {
    value: Value,
    /// rustc lets the code change only a variable with `mut`. So a change of another cell would show that the interpreter
    /// has made a copy where the code has a reference.
    is_mutable: bool,
}

#[derive(Clone)]
pub(crate) struct Effect {
    pub(crate) kind: EffectKind,
    pub(crate) value: Value,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EffectKind {
    Send,
    Persist,
    SendAfterSync,
    Emit,
}

/// What the interpreter leaves to its user: the proof, or the comparison with compiled code.
pub(crate) trait Driver {
    /// The code panics at this line unless the condition holds.
    fn require(&self, machine: &Machine<'_>, line: &Line, condition: Term) -> Outcome<()>;

    /// Runs a loop. `round` runs its test and its body once, and returns false if the loop has ended instead.
    fn repeat(&self, machine: &mut Machine<'_>, line: &Line, round: Round<'_>) -> Outcome<()>;

    /// Whether a path with this fact is of interest. In a proof, each one is.
    fn follows(&self, _fact: &Term) -> bool {
        true
    }
}

pub(crate) type Round<'a> = &'a dyn Fn(&mut Machine<'_>) -> Outcome<bool>;

impl<'a> Machine<'a> {
    pub(crate) fn new(
        program: &'a Program,
        library: &'a Library,
        driver: &'a dyn Driver,
        path: &'a mut Path,
        world: Value,
    ) -> Self {
        Self {
            program,
            library,
            driver,
            path,
            cells: vec![Cell { value: world, is_mutable: true }],
            effects: Vec::new(),
            lines: Vec::new(),
            returned: Value::unit(),
            is_pure: false,
            depth: 0,
        }
    }

    /// A second machine that knows nothing of this one's variables and path.
    pub(crate) fn without_world<'b>(&'b self, path: &'b mut Path) -> Machine<'b> {
        Machine::new(self.program, self.library, self.driver, path, Value::unit())
    }

    // ---- Variables ----

    pub(crate) fn get(&self, place: &Place) -> Outcome<Value> {
        self.cells[place.cell].value.at(&place.steps)
    }

    /// Only the world can get a new value. With a local variable, the interpreter would have to know whether a closure has
    /// moved it, and whether rustc has replaced a reference to it by the reference in it.
    pub(crate) fn set(&mut self, place: &Place, value: Value) -> Outcome<()> {
        self.change(place, value)?;
        if place.cell == WORLD.cell { Ok(()) } else { unknown("a change of a local variable") }
    }

    /// Like `set`, but also for a local variable. This only serves a `Vec` that grows.
    fn change(&mut self, place: &Place, value: Value) -> Outcome<()> {
        self.check_impure()?;
        // A reference keeps its target. So references cannot form a circle.
        let is_reference = matches!(self.get(place)?, Value::Reference(_));
        let cell = &mut self.cells[place.cell];
        if is_reference || !cell.is_mutable {
            return unknown("a change of this place");
        }
        cell.value = cell.value.replaced(&place.steps, value)?;
        Ok(())
    }

    fn new_cell(&mut self, value: Value, is_mutable: bool) -> Place {
        self.cells.push(Cell { value, is_mutable });
        Place { cell: self.cells.len() - 1, steps: Vec::new() }
    }

    /// The place behind all references.
    fn follow(&self, place: Place) -> Outcome<Place> {
        match self.get(&place)? {
            Value::Reference(target) => self.follow(target),
            _ => Ok(place),
        }
    }

    /// The value behind all references.
    fn read(&self, value: Value) -> Outcome<Value> {
        match value {
            Value::Reference(target) => self.read(self.get(&target)?),
            _ => Ok(value),
        }
    }

    /// A copy without references at any depth. Only data can be copied.
    fn copy(&self, value: &Value) -> Outcome<Value> {
        match value {
            Value::Term(_) | Value::Table(Collection::Set | Collection::Map, _) => Ok(value.clone()),
            Value::Reference(target) => self.copy(&self.get(target)?),
            Value::Struct(name, fields) => Ok(Value::Struct(name.clone(), map_fields(fields, |it| self.copy(it))?)),
            Value::Enum(name, variants) => {
                let copy =
                    |old: &Variant| Ok(Variant { fields: map_fields(&old.fields, |it| self.copy(it))?, ..old.clone() });
                Ok(Value::Enum(name.clone(), variants.iter().map(copy).collect::<Outcome<_>>()?))
            }
            _ => unknown(format!("`{}` as data", value.type_name())),
        }
    }

    // ---- Branches ----

    pub(crate) fn either(&mut self) -> Outcome<bool> {
        self.check_impure()?;
        Ok(self.path.either())
    }

    pub(crate) fn assume(&mut self, fact: &Term) -> Outcome<()> {
        self.check_impure()?;
        if self.path.truth(fact) == Some(false) || !self.driver.follows(fact) {
            return Err(Stop::End);
        }
        self.path.assume(fact);
        Ok(())
    }

    /// Whether the condition holds on this path. If both answers are possible, another path gets the other one.
    fn branch(&mut self, condition: &Term) -> Outcome<bool> {
        if let Some(truth) = self.path.truth(condition) {
            return Ok(truth);
        }
        let holds = self.either()?;
        self.assume(&if holds { condition.clone() } else { condition.not() })?;
        Ok(holds)
    }

    /// Runs code that must have no effect, and must need no branch.
    pub(crate) fn pure<T>(&mut self, compute: impl FnOnce(&mut Self) -> Outcome<T>) -> Outcome<T> {
        self.try_pure(compute)?.map_or_else(|| unknown("an effect in this place"), Ok)
    }

    fn try_pure<T>(&mut self, compute: impl FnOnce(&mut Self) -> Outcome<T>) -> Outcome<Option<T>> {
        let was_pure = mem::replace(&mut self.is_pure, true);
        let result = compute(self);
        self.is_pure = was_pure;
        match result {
            Err(Stop::Impure) => Ok(None),
            other => other.map(Some),
        }
    }

    /// Runs code that the source runs only under a condition. The result has a meaning only where the condition holds,
    /// and is `None` if it does not hold on this path. Code without effects needs no branch.
    fn under(&mut self, condition: &Term, compute: &dyn Fn(&mut Self) -> Outcome<Value>) -> Outcome<Option<Value>> {
        if self.path.truth(condition).is_none()
            && let Some(value) = self.try_pure(compute)?
        {
            return Ok(Some(value));
        }
        if self.branch(condition)? { compute(self).map(Some) } else { Ok(None) }
    }

    fn check_impure(&self) -> Outcome<()> {
        if self.is_pure { Err(Stop::Impure) } else { Ok(()) }
    }

    /// Any value. It is impure, because a closure of an iterator would need another one for each item.
    fn new_symbol(&mut self, sort: Sort) -> Outcome<Term> {
        self.check_impure()?;
        Ok(self.path.new_symbol(sort))
    }

    fn require(&mut self, line: &Line, condition: Term) -> Outcome<()> {
        self.check_impure()?;
        self.driver.require(self, line, condition)
    }

    /// The code cannot continue here. z3 must show that no run takes this path.
    fn panic<T>(&mut self, line: &Line) -> Outcome<T> {
        self.require(line, Term::truth(false))?;
        Err(Stop::End)
    }

    // ---- Calls ----

    /// Calls a method of the source.
    pub(crate) fn call_method(&mut self, receiver: &Place, name: &str, mut arguments: Vec<Value>) -> Outcome<Value> {
        let value = self.get(receiver)?;
        let name = format!("{}::{name}", value.type_name());
        let Some(function) = self.program.function(&name) else { return unknown(format!("`{name}`")) };
        match function.form {
            Form::Changing => arguments.insert(0, Value::Reference(receiver.clone())),
            Form::Reading => arguments.insert(0, value),
            Form::Constant | Form::Plain | Form::History => return unknown(format!("`{name}` as a method")),
        }
        self.call_code(&*function.code.clone()?, Scope::new(), arguments)
    }

    pub(crate) fn call_code(&mut self, code: &Code, mut scope: Scope, arguments: Vec<Value>) -> Outcome<Value> {
        if code.parameters.len() != arguments.len() {
            return unknown("this number of arguments");
        }
        if MAX_DEPTH <= self.depth {
            return unknown("recursion");
        }
        for (parameter, argument) in code.parameters.iter().zip(arguments) {
            self.bind_always(&parameter.pattern, argument, &mut scope)?;
        }
        self.depth += 1;
        let result = self.run(&code.body, &scope);
        self.depth -= 1;
        match result {
            Err(Stop::Return) => Ok(mem::replace(&mut self.returned, Value::unit())),
            other => other,
        }
    }

    /// Calls a closure, or a function that was passed by its name.
    pub(crate) fn apply(&mut self, function: &Value, arguments: Vec<Value>, line: &Line) -> Outcome<Value> {
        match function {
            Value::Function(item) => self.call_item(item, arguments, line),
            Value::Closure(closure) => self.call_code(&closure.code, closure.scope.clone(), arguments),
            _ => unknown(format!("a call of `{}`", function.type_name())),
        }
    }

    fn call_item(&mut self, item: &Item, arguments: Vec<Value>, line: &Line) -> Outcome<Value> {
        if self.program.fields(item).is_some() {
            return self.construct(item, &numbered(arguments));
        }
        let name = item.text();
        match self.program.function(&name) {
            Some(function) if function.form == Form::History => {
                let Value::Table(_, happened) = self.get(&WORLD)?.field("history")?.field(&name)? else {
                    return unknown(format!("the history `{name}`"));
                };
                Ok(happened.has(&self.copy(&Value::tuple(arguments))?)?.into())
            }
            Some(function) => self.call_code(&*function.code.clone()?, Scope::new(), arguments),
            None => {
                let signature = library::signature(&name, arguments.len());
                self.call_library(&signature, &Call { receiver: None, arguments, line })
            }
        }
    }

    fn call_library(&mut self, signature: &str, call: &Call<'_>) -> Outcome<Value> {
        match self.library.get(signature) {
            Some(rule) => rule(self, call),
            None => unknown(format!("`{signature}`")),
        }
    }

    /// A struct or a variant. Its fields get the order of the declaration, on which `<` depends.
    fn construct(&self, item: &Item, given: &Fields) -> Outcome<Value> {
        let declared = self.program.fields(item).filter(|declared| declared.len() == given.len());
        let field = |name| given.iter().find(|(it, _)| *it == name).cloned();
        let Some(fields) = declared.and_then(|names| names.into_iter().map(field).collect::<Option<Fields>>()) else {
            return unknown(format!("`{}` with these fields", item.text()));
        };
        Ok(match &item.owner {
            Some(owner) => Value::variant(owner, &item.name, fields),
            None => Value::Struct(item.name.clone(), fields),
        })
    }
}

const MAX_DEPTH: usize = 16;
