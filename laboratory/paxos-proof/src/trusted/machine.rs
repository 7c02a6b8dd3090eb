//! The interpreter, which executes Rust on symbolic values along one path. This file handles branches and calls.
//!
//! An expression is evaluated in one of two modes. Normally, a `match` takes a single arm, and other paths take the
//! other arms. A *pure* expression, such as an invariant or an iterator's closure, instead becomes one formula that
//! covers all arms. If a pure expression has a side effect, its evaluation stops with [`Stop::Impure`].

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
use super::program::{Function, FunctionKind, Program, Statement};
use super::stop::{Line, Outcome, Stop, missing, unsupported};
use super::syntax::{Code, Item, Type};
use super::term::{Sort, Term};
use super::value::{Fields, Place, Scope, Value, positional_fields};

/// The state of the interpreter on one path.
pub(crate) struct Machine<'a> {
    pub(crate) program: &'a Program,
    library: &'a Library,
    environment: &'a dyn Environment,
    pub(crate) path: &'a mut Path,
    /// The storage for all variables. The first cell holds the [`WORLD`].
    pub(crate) cells: Vec<Cell>,
    /// The cells that may be captured by a closure that the current function or closure has created.
    captured_cells: BTreeSet<usize>,
    /// The cells that the code has borrowed mutably.
    borrowed_cells: BTreeSet<usize>,
    /// The places that have been written, in order.
    writes: Vec<Place>,
    pub(crate) effects: Vec<Effect>,
    /// The lines of the statements and match arms that have run, for use in a counterexample.
    pub(crate) lines: Vec<Line>,
    /// The role method that a node in `claims/` has called, for use in a counterexample.
    pub(crate) role_call: Option<RoleCall>,
    /// The library rules (models of external functions) that have run, for the comparison with the compiled code.
    pub(crate) used_rules: BTreeSet<&'static str>,
    /// The value of the `return` that is currently unwinding as [`Stop::Return`].
    return_value: Value,
    /// Whether a pure expression is being evaluated.
    is_pure: bool,
    /// Set while running code that the real node doesn't wait for. An infinite loop in such code would hide what the
    /// node does next.
    pub(crate) must_terminate: bool,
    call_depth: usize,
}

/// The place that holds the state of the cluster.
pub(crate) const WORLD: Place = Place { cell: 0, projections: Vec::new() };

#[derive(Clone)]
pub(crate) struct RoleCall {
    /// The method's name, in the form `Owner::method`.
    pub(crate) method: String,
    /// The arguments that are plain data, which excludes closures and the `Effects`.
    pub(crate) arguments: Vec<Value>,
}

#[derive(Clone)]
pub(crate) struct Effect {
    pub(crate) kind: EffectKind,
    /// A single message, record or output, or an iterator over them.
    pub(crate) value: Value,
    pub(crate) line: Line,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EffectKind {
    Send,
    Persist,
    SendAfterSync,
    Emit,
    /// A fact that a node in `claims/` adds directly to the history.
    Note,
}

/// The operations that the interpreter delegates to its user, which is either the proof or the comparison with the
/// compiled code.
pub(crate) trait Environment {
    /// Requires the condition to hold at this point. If there is no statement, the condition is an assertion or a
    /// library precondition.
    fn require(
        &self,
        machine: &Machine<'_>,
        line: &Line,
        statement: Option<&Statement>,
        condition: Term,
    ) -> Outcome<()>;

    /// Runs a loop, given a function that runs one iteration.
    fn run_loop(&self, machine: &mut Machine<'_>, line: &Line, iteration: Iteration<'_>) -> Outcome<()>;

    /// Applies the pending effects, so that they appear in the history.
    fn apply_effects(&self, _machine: &mut Machine<'_>) -> Outcome<()> {
        Ok(())
    }

    /// Stands in for a call to a method that is proved separately, for all arguments that its contract allows.
    fn call_by_contract(&self, _machine: &mut Machine<'_>, _contract: &Statement, _arguments: &[Value]) -> Outcome<()> {
        unsupported("a contract")
    }

    /// Returns whether the code may collect effects in an `Effects` of its own and then discard them.
    fn allows_new_effects(&self) -> bool {
        false
    }

    /// Returns whether to explore a path on which this fact holds. A proof explores every path.
    fn should_explore(&self, _fact: &Term) -> bool {
        true
    }
}

/// Runs a loop's condition and body once. Returns false if the loop has exited.
pub(crate) type Iteration<'a> = &'a dyn Fn(&mut Machine<'_>) -> Outcome<bool>;

impl<'a> Machine<'a> {
    pub(crate) fn new(
        program: &'a Program,
        library: &'a Library,
        environment: &'a dyn Environment,
        path: &'a mut Path,
        world: Value,
    ) -> Self {
        Self {
            program,
            library,
            environment,
            path,
            cells: vec![Cell::world(world)],
            captured_cells: BTreeSet::new(),
            borrowed_cells: BTreeSet::new(),
            writes: Vec::new(),
            effects: Vec::new(),
            lines: Vec::new(),
            role_call: None,
            used_rules: BTreeSet::new(),
            return_value: Value::unit(),
            is_pure: false,
            must_terminate: false,
            call_depth: 0,
        }
    }

    /// Evaluates `compute` to a formula in the given world. It runs in a new machine, without access to this one's
    /// variables or path.
    pub(crate) fn build_formula(
        &self,
        world: Value,
        compute: impl FnOnce(&mut Machine<'_>) -> Outcome<Value>,
    ) -> Outcome<Term> {
        let mut path = Path::default();
        let mut machine = Machine::new(self.program, self.library, self.environment, &mut path, world);
        let formula = machine.run_pure(|machine| compute(machine))?.to_term(Sort::Bool)?;

        // A fresh symbol from this temporary path would mean something else on the path of a case.
        if path.has_no_fresh_names() {
            Ok(formula)
        } else {
            unsupported("taking the first or last item of a collection in an invariant")
        }
    }

    // ---- Branches ----

    pub(crate) fn fork(&mut self) -> Outcome<bool> {
        self.reject_if_pure()?;
        Ok(self.path.fork())
    }

    /// Adds a fact to the path, or ends the path if the fact is known to be false.
    pub(crate) fn assume(&mut self, fact: &Term) -> Outcome<()> {
        self.reject_if_pure()?;
        if self.path.known_truth(fact) == Some(false) || !self.environment.should_explore(fact) {
            return Err(Stop::End);
        }
        self.path.assume(fact);
        Ok(())
    }

    /// Returns whether the condition holds on this path. If it could go either way, another path explores the other
    /// outcome.
    fn branch(&mut self, condition: &Term) -> Outcome<bool> {
        if let Some(truth) = self.path.known_truth(condition) {
            return Ok(truth);
        }

        let holds = self.fork()?;
        self.assume(&if holds { condition.clone() } else { condition.not() })?;
        Ok(holds)
    }

    /// Runs code that must not have side effects or fork the path.
    pub(crate) fn run_pure<T>(&mut self, compute: impl FnOnce(&mut Self) -> Outcome<T>) -> Outcome<T> {
        let description = "side effects or control flow in an expression that must be pure, such as an assertion, an \
                           invariant or an iterator's closure";
        match self.try_run_pure(compute)? {
            Some(result) => Ok(result),
            None => unsupported(description),
        }
    }

    /// Like [`Self::run_pure`], but returns `None` if the code turns out to be impure.
    fn try_run_pure<T>(&mut self, compute: impl FnOnce(&mut Self) -> Outcome<T>) -> Outcome<Option<T>> {
        let was_pure = mem::replace(&mut self.is_pure, true);
        let fact_count = self.path.facts().len();
        let result = compute(self);
        self.is_pure = was_pure;

        match result {
            Err(Stop::Impure) => {
                self.path.truncate_facts(fact_count);
                Ok(None)
            }
            other => other.map(Some),
        }
    }

    /// Runs code that the source executes only if `condition` holds. The result is meaningful only under that
    /// condition, and is `None` if the condition is false on this path. Pure code is evaluated without forking.
    fn run_conditionally(
        &mut self,
        condition: &Term,
        compute: &dyn Fn(&mut Self) -> Outcome<Value>,
    ) -> Outcome<Option<Value>> {
        if self.path.known_truth(condition).is_none()
            && let Some(value) = self.try_run_pure(compute)?
        {
            return Ok(Some(value));
        }
        if self.branch(condition)? { compute(self).map(Some) } else { Ok(None) }
    }

    fn reject_if_pure(&self) -> Outcome<()> {
        if self.is_pure { Err(Stop::Impure) } else { Ok(()) }
    }

    /// Returns a symbol for an arbitrary value. This counts as impure, because an iterator's closure would need a
    /// different symbol for each item.
    fn fresh_symbol(&mut self, sort: Sort) -> Outcome<Term> {
        self.reject_if_pure()?;
        Ok(self.path.fresh_symbol(sort))
    }

    /// Returns an arbitrary value of the given type.
    pub(crate) fn fresh_value(&mut self, ty: &Type) -> Outcome<Value> {
        self.reject_if_pure()?;
        let value = self.program.symbolic_value(ty, &self.path.fresh_name(), &[])?;

        // z3 models slots as integers, so rule out the negative ones.
        if let Value::Term(number) = &value
            && number.sort() == Sort::Slot
        {
            self.assume(&number.less_than(&Term::literal(Sort::Slot, 0)).not())?;
        }
        Ok(value)
    }

    fn require(&mut self, line: &Line, condition: Term) -> Outcome<()> {
        if condition.is(true) {
            return Ok(());
        }
        self.reject_if_pure()?;
        self.environment.require(self, line, None, condition)
    }

    /// Ends the path at a panic. z3 must show that no run takes this path.
    fn panic<T>(&mut self, line: &Line) -> Outcome<T> {
        self.require(line, Term::boolean(false))?;
        Err(Stop::End)
    }

    // ---- Calls ----

    /// Calls a method that is defined in the source.
    pub(crate) fn call_method(&mut self, receiver: &Place, name: &str, mut arguments: Vec<Value>) -> Outcome<Value> {
        let value = self.get(receiver)?;
        let full_name = format!("{}::{name}", value.type_name());
        let Some(function) = self.program.function(&full_name) else { return unsupported(format!("`{full_name}`")) };

        match function.kind {
            FunctionKind::MutatingMethod => arguments.insert(0, self.mutable_reference(receiver.clone())?),
            FunctionKind::Method => arguments.insert(0, value),
            FunctionKind::Constant | FunctionKind::Plain | FunctionKind::History => {
                return unsupported(format!("`{full_name}` as a method"));
            }
        }

        if let Some(contract) = self.program.contract(&full_name) {
            self.reject_if_pure()?;
            self.environment.call_by_contract(self, contract, &arguments)?;
            return Ok(Value::unit());
        }
        self.call_function(function, arguments)
    }

    /// Calls a function that is defined in the source. If the function doesn't take `&mut self`, it is evaluated to a
    /// single formula where possible, which reduces the number of paths.
    pub(crate) fn call_function(&mut self, function: &Function, arguments: Vec<Value>) -> Outcome<Value> {
        let code = function.code.clone()?;
        if !self.is_pure
            && function.kind != FunctionKind::MutatingMethod
            && let Some(value) =
                self.try_run_pure(|machine| machine.call_code(&code, Scope::new(), arguments.clone()))?
        {
            return Ok(value);
        }

        self.call_code(&code, Scope::new(), arguments)
    }

    /// Returns the formula for a statement from `invariants/`, applied to these arguments.
    pub(crate) fn evaluate_statement(&mut self, statement: &Statement, arguments: &[Value]) -> Outcome<Term> {
        let arguments = arguments.iter().map(|argument| self.copy_data(argument)).collect::<Outcome<_>>()?;
        self.run_pure(|machine| machine.call_code(&statement.code, Scope::new(), arguments))?.to_term(Sort::Bool)
    }

    pub(crate) fn call_code(&mut self, code: &Code, mut scope: Scope, arguments: Vec<Value>) -> Outcome<Value> {
        if code.parameters.len() != arguments.len() {
            return unsupported("a call with this number of arguments");
        }
        if self.call_depth >= MAX_CALL_DEPTH {
            return unsupported("recursion");
        }

        for (parameter, argument) in code.parameters.iter().zip(arguments) {
            self.bind_irrefutable(&parameter.pattern, argument, &mut scope)?;
        }

        let caller_captures = mem::take(&mut self.captured_cells);
        self.call_depth += 1;
        let result = self.run(&code.body, &scope);
        self.call_depth -= 1;
        self.captured_cells = caller_captures;

        match result {
            Err(Stop::Return) => Ok(mem::replace(&mut self.return_value, Value::unit())),
            other => other,
        }
    }

    /// Calls a closure, or a function that was passed by name.
    pub(crate) fn call_value(&mut self, function: &Value, arguments: Vec<Value>, line: &Line) -> Outcome<Value> {
        match function {
            Value::Function(item) => self.call_item(item, arguments, line),
            Value::Closure(closure) => self.call_code(&closure.code, closure.scope.clone(), arguments),
            _ => unsupported(format!("calling a value of type `{}`", function.type_name())),
        }
    }

    fn call_item(&mut self, item: &Item, arguments: Vec<Value>, line: &Line) -> Outcome<Value> {
        if self.program.field_types(item).is_some() {
            return self.construct(item, &positional_fields(arguments));
        }

        let name = item.full_name();
        match self.program.function(&name) {
            Some(function) if function.kind == FunctionKind::History => {
                let Value::Table(_, table) = self.get(&WORLD)?.field("history")?.field(&name)? else {
                    return unsupported(format!("the history `{name}`"));
                };
                let key = self.copy_data(&Value::tuple(arguments))?;
                Ok(table.contains_key(&key)?.into())
            }
            Some(function) => {
                self.program.record_call(function, line);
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
            return unsupported(format!("`{signature}`"));
        };
        self.used_rules.insert(name);
        rule(self, call)
    }

    /// Builds a struct or variant. Its fields are put in declaration order, because `<` depends on that order.
    fn construct(&self, item: &Item, given_fields: &Fields) -> Outcome<Value> {
        let Some(field_types) = self.program.field_types(item) else {
            return missing(format!("`{}`", item.full_name()));
        };

        let mut fields = Vec::new();
        for (name, ty) in &field_types {
            match given_fields.iter().find(|(field_name, _)| field_name == name) {
                // The value could come from `collect`, whose result would then have this unsupported type.
                Some(_) if *ty == Type::Unknown => return unsupported(format!("the type of `{name}`")),
                Some(field) => fields.push(field.clone()),
                None => break,
            }
        }
        if fields.len() != field_types.len() || fields.len() != given_fields.len() {
            return missing(format!("`{}` with these fields", item.full_name()));
        }

        let fields: Fields = fields.into();
        Ok(match &item.owner {
            Some(owner) => Value::variant(owner, &item.name, fields),
            None => Value::Struct(item.name.clone(), fields),
        })
    }
}

const MAX_CALL_DEPTH: usize = 24;
