//! Runs Rust on symbolic values, along one path. This file has the branches and the calls.
//!
//! An expression runs in one of two ways. Usually, each `match` takes one arm, and other paths take the other arms. But
//! a *pure* expression, such as an invariant or the closure of an iterator, becomes one formula for all arms. It must
//! have no effect, and otherwise stops with [`Stop::Impure`].

mod expressions;
pub(crate) mod library;
mod loops;
mod patterns;
mod variables;

use std::collections::BTreeSet;
use std::mem;

use self::library::{Call, Library};
use self::variables::Cell;
use super::path::Path;
use super::program::{Form, Function, Program, Statement};
use super::stop::{Line, Outcome, Stop, missing, unknown};
use super::syntax::{Code, Item, Type};
use super::term::{Sort, Term};
use super::value::{Fields, Place, Scope, Value, numbered};

pub(crate) struct Machine<'a> {
    pub(crate) program: &'a Program,
    library: &'a Library,
    driver: &'a dyn Driver,
    pub(crate) path: &'a mut Path,
    /// All variables. The first one is the [`WORLD`].
    pub(crate) cells: Vec<Cell>,
    /// The cells that a closure mentions, if the function or closure that runs has made it.
    captured: BTreeSet<usize>,
    /// The cells to which the code has made a mutable reference.
    lent: BTreeSet<usize>,
    /// The places that were changed.
    writes: Vec<Place>,
    pub(crate) effects: Vec<Effect>,
    /// The statements and arms that have run, for a counterexample.
    pub(crate) lines: Vec<Line>,
    /// The method of a role that a node of `claims/` has called, for a counterexample.
    pub(crate) role_call: Option<RoleCall>,
    /// The rules of the library that have run, for the comparison with compiled code.
    pub(crate) rules: BTreeSet<&'static str>,
    returned: Value,
    is_pure: bool,
    /// Whether the real node does not wait for the code that runs. A loop without an end would then hide what the node
    /// does next.
    pub(crate) must_return: bool,
    depth: usize,
}

/// The state of the cluster.
pub(crate) const WORLD: Place = Place { cell: 0, steps: Vec::new() };

#[derive(Clone)]
pub(crate) struct RoleCall {
    /// In the form `Owner::method`.
    pub(crate) method: String,
    /// Only the arguments that are data, so no closure and no `Effects`.
    pub(crate) arguments: Vec<Value>,
}

#[derive(Clone)]
pub(crate) struct Effect {
    pub(crate) kind: EffectKind,
    /// One message, record or output, or an iterator of them.
    pub(crate) value: Value,
    pub(crate) line: Line,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EffectKind {
    Send,
    Persist,
    SendAfterSync,
    Emit,
    /// A node of `claims/` adds a fact to the history.
    Note,
}

/// What the interpreter leaves to its user: the proof, or the comparison with compiled code.
pub(crate) trait Driver {
    /// The condition must hold here. Without a statement, it is an assertion or a precondition of the library.
    fn require(
        &self,
        machine: &Machine<'_>,
        line: &Line,
        statement: Option<&Statement>,
        condition: Term,
    ) -> Outcome<()>;

    /// Runs a loop. `round` runs its test and its body once, and returns false if the loop has ended instead.
    fn repeat(&self, machine: &mut Machine<'_>, line: &Line, round: Round<'_>) -> Outcome<()>;

    /// Carries out the effects so far, so that the history has them.
    fn carry_out(&self, _machine: &mut Machine<'_>) -> Outcome<()> {
        Ok(())
    }

    /// Stands for a call of a method that is proved on its own, for all arguments that the contract allows.
    fn skip(&self, _machine: &mut Machine<'_>, _contract: &Statement, _arguments: &[Value]) -> Outcome<()> {
        unknown("a contract")
    }

    /// Whether the code may collect its effects in a list of its own, and drop them.
    fn allows_new_effects(&self) -> bool {
        false
    }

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
            cells: vec![Cell::world(world)],
            captured: BTreeSet::new(),
            lent: BTreeSet::new(),
            writes: Vec::new(),
            effects: Vec::new(),
            lines: Vec::new(),
            role_call: None,
            rules: BTreeSet::new(),
            returned: Value::unit(),
            is_pure: false,
            must_return: false,
            depth: 0,
        }
    }

    /// The formula that `compute` gives in this world. It knows nothing of this machine's variables and path.
    pub(crate) fn formula(
        &self,
        world: Value,
        compute: impl FnOnce(&mut Machine<'_>) -> Outcome<Value>,
    ) -> Outcome<Term> {
        let mut path = Path::default();
        let mut machine = Machine::new(self.program, self.library, self.driver, &mut path, world);
        let formula = machine.pure(|machine| compute(machine))?.term(Sort::Bool)?;
        // Such a symbol would have another meaning on the path of a case.
        if path.is_blank() {
            Ok(formula)
        } else {
            unknown("taking the first or last item of a collection in an invariant")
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
        let what = "side effects or control flow in an expression that must be pure, such as an assertion, an \
                    invariant or an iterator's closure";
        self.try_pure(compute)?.map_or_else(|| unknown(what), Ok)
    }

    fn try_pure<T>(&mut self, compute: impl FnOnce(&mut Self) -> Outcome<T>) -> Outcome<Option<T>> {
        let was_pure = mem::replace(&mut self.is_pure, true);
        let facts = self.path.facts().len();
        let result = compute(self);
        self.is_pure = was_pure;
        match result {
            Err(Stop::Impure) => {
                self.path.keep_facts(facts);
                Ok(None)
            }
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

    /// Any value of a type.
    pub(crate) fn new_value(&mut self, declared: &Type) -> Outcome<Value> {
        self.check_impure()?;
        let value = self.program.any_value(declared, &self.path.new_name(), &[])?;
        if let Value::Term(number) = &value
            && number.sort() == Sort::Slot
        {
            self.assume(&number.less(&Term::literal(Sort::Slot, 0)).not())?;
        }
        Ok(value)
    }

    fn require(&mut self, line: &Line, condition: Term) -> Outcome<()> {
        if condition.is(true) {
            return Ok(());
        }
        self.check_impure()?;
        self.driver.require(self, line, None, condition)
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
            Form::Changing => arguments.insert(0, self.lend(receiver.clone())?),
            Form::Reading => arguments.insert(0, value),
            Form::Constant | Form::Plain | Form::History => return unknown(format!("`{name}` as a method")),
        }
        if let Some(contract) = self.program.contract(&name) {
            self.check_impure()?;
            return self.driver.skip(self, contract, &arguments).map(|()| Value::unit());
        }
        self.call_function(function, arguments)
    }

    /// One formula for all arms of a function without effects saves paths.
    pub(crate) fn call_function(&mut self, function: &Function, arguments: Vec<Value>) -> Outcome<Value> {
        let code = function.code.clone()?;
        if !self.is_pure
            && function.form != Form::Changing
            && let Some(value) = self.try_pure(|machine| machine.call_code(&code, Scope::new(), arguments.clone()))?
        {
            return Ok(value);
        }
        self.call_code(&code, Scope::new(), arguments)
    }

    /// What a function of `invariants/` says about these values.
    pub(crate) fn holds(&mut self, statement: &Statement, arguments: &[Value]) -> Outcome<Term> {
        let arguments = arguments.iter().map(|argument| self.copy(argument)).collect::<Outcome<_>>()?;
        self.pure(|machine| machine.call_code(&statement.code, Scope::new(), arguments))?.term(Sort::Bool)
    }

    pub(crate) fn call_code(&mut self, code: &Code, mut scope: Scope, arguments: Vec<Value>) -> Outcome<Value> {
        if code.parameters.len() != arguments.len() {
            return unknown("a call with this number of arguments");
        }
        if MAX_DEPTH <= self.depth {
            return unknown("recursion");
        }
        for (parameter, argument) in code.parameters.iter().zip(arguments) {
            self.bind_always(&parameter.pattern, argument, &mut scope)?;
        }
        let outer = mem::take(&mut self.captured);
        self.depth += 1;
        let result = self.run(&code.body, &scope);
        self.depth -= 1;
        self.captured = outer;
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
            _ => unknown(format!("calling a value of type `{}`", function.type_name())),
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
            Some(function) => {
                self.program.note_call(function, line);
                self.call_function(function, arguments)
            }
            None => {
                let signature = library::signature(&name, arguments.len());
                self.call_library(&signature, &Call { receiver: None, arguments, line })
            }
        }
    }

    fn call_library(&mut self, signature: &str, call: &Call<'_>) -> Outcome<Value> {
        let Some((name, rule)) = self.library.get_key_value(signature) else {
            return unknown(format!("`{signature}`"));
        };
        self.rules.insert(name);
        rule(self, call)
    }

    /// A struct or a variant. Its fields get the order of the declaration, on which `<` depends.
    fn construct(&self, item: &Item, given: &Fields) -> Outcome<Value> {
        let Some(declared) = self.program.fields(item) else { return missing(format!("`{}`", item.text())) };
        let mut fields = Vec::new();
        for (name, declared) in &declared {
            match given.iter().find(|(it, _)| it == name) {
                // The value could be the result of `collect`, which would then have this type.
                Some(_) if *declared == Type::Unknown => return unknown(format!("the type of `{name}`")),
                Some(field) => fields.push(field.clone()),
                None => break,
            }
        }
        if fields.len() != declared.len() || fields.len() != given.len() {
            return missing(format!("`{}` with these fields", item.text()));
        }
        let fields: Fields = fields.into();
        Ok(match &item.owner {
            Some(owner) => Value::variant(owner, &item.name, fields),
            None => Value::Struct(item.name.clone(), fields),
        })
    }
}

const MAX_DEPTH: usize = 24;
