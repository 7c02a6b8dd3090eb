//! Summarises loops and calls to methods with a contract, so that a path doesn't have to execute them in full.
//!
//! Both use a small induction of their own. The invariants hold before the skipped code, and other paths show that this
//! code preserves them. The current path can therefore continue in any *world* (cluster state) that satisfies the
//! invariants and differs from the present one only in the code's *write set*, the parts that it can modify.

use super::{Cluster, CutPoint};
use crate::trusted::machine::{Environment as _, Iteration, Machine, WORLD};
use crate::trusted::program::Statement;
use crate::trusted::stop::{Line, Outcome, Stop, unsupported};
use crate::trusted::syntax::{Code, Name, Type};
use crate::trusted::value::{Place, Projection, Value};

/// A method that has a contract, written `#[before(Owner::method)]`. Its paths are explored only once, instead of once
/// for every path of every caller.
#[derive(Clone, PartialEq)]
pub(super) struct ContractMethod {
    name: Name,
    receiver: Place,
}

impl Cluster<'_> {
    /// Runs one iteration from an arbitrary state. If the loop exits, the path continues after it. Otherwise, the
    /// iteration must preserve the invariants, and the path ends.
    pub(super) fn summarise_loop(
        &self,
        machine: &mut Machine<'_>,
        line: &Line,
        iteration: Iteration<'_>,
    ) -> Outcome<()> {
        self.require_invariants(machine, Some(&line.function))?;
        self.havoc(machine, line, Some(&line.function))?;

        let world_before = machine.get(&WORLD)?;
        // Cell 0 is the world, and the other cells are local variables.
        let locals_before = machine.cells[1..].to_vec();
        if !iteration(machine)? {
            return Ok(());
        }

        self.require_invariants(machine, Some(&line.function))?;
        if !machine.cells[1..].starts_with(&locals_before) {
            return Err(Stop::LoopWithoutInvariant(line.clone()));
        }
        self.extend_write_set(machine, line, &world_before)?;
        Err(Stop::End)
    }

    /// Replaces a call with a check of the method's contract. The contract receives all arguments except the receiver
    /// and the `Effects`.
    pub(super) fn summarise_call(
        &self,
        machine: &mut Machine<'_>,
        contract: &Statement,
        arguments: &[Value],
    ) -> Outcome<()> {
        let (Some(name), [Value::Reference(receiver), arguments @ ..]) = (&contract.function, arguments) else {
            return unsupported("a contract for a method without `&mut self`");
        };
        let has_only_fields = receiver.projections.iter().all(|projection| matches!(projection, Projection::Field(_)));
        if receiver.cell != WORLD.cell || !has_only_fields {
            return unsupported("a contract for a method whose receiver is not a field of the node");
        }

        let method = ContractMethod { name: name.clone(), receiver: receiver.clone() };
        if !self.contract_methods.borrow().contains(&method) {
            self.contract_methods.borrow_mut().push(method);
        }

        self.check_argument_types(machine, name, arguments)?;

        self.require_invariants(machine, None)?;
        let line = &contract.code.body.line;
        let precondition = machine.evaluate_statement(contract, &without_effects(machine, arguments))?;
        self.require(machine, line, Some(contract), precondition)?;
        self.havoc(machine, line, None)
    }

    fn check_argument_types(&self, machine: &Machine<'_>, name: &str, arguments: &[Value]) -> Outcome<()> {
        let Some(function) = self.program.function(name) else { return unsupported(format!("`{name}`")) };
        let code = function.code.clone()?;

        for (argument, ty) in arguments.iter().zip(parameter_types(&code)) {
            match ty {
                Some(ty) => machine.copy_data(argument)?.check_type(&self.program.symbolic_value(ty, "any", &[])?)?,
                None if is_effects(machine, argument) => {}
                None => return unsupported("this argument where `Effects` is expected"),
            }
        }
        Ok(())
    }

    /// Runs a method in an arbitrary world, with any arguments that its contract allows.
    pub(super) fn run_contract_method(&self, machine: &mut Machine<'_>, index: usize) -> Outcome<()> {
        let ContractMethod { name, receiver } = self.contract_methods.borrow()[index].clone();
        let (Some(function), Some(contract)) = (self.program.function(&name), self.program.contract(&name)) else {
            return unsupported(format!("`{name}`"));
        };

        let mut arguments = vec![Value::Reference(receiver)];
        for ty in parameter_types(&*function.code.clone()?) {
            let argument = match ty {
                Some(ty) => machine.fresh_value(ty)?,
                None => Value::Handle("Effects", [].into()),
            };
            arguments.push(argument);
        }

        let precondition = machine.evaluate_statement(contract, &without_effects(machine, &arguments[1..]))?;
        machine.assume(&precondition)?;

        let world_before = machine.get(&WORLD)?;
        if machine.call_function(function, arguments)? != Value::unit() {
            return unsupported(format!("a contract for `{name}`, which returns a value"));
        }

        self.require_invariants(machine, None)?;
        self.extend_write_set(machine, &contract.code.body.line, &world_before)
    }

    /// Assigns arbitrary values to the parts of the world that the code at this line can modify, and starts a new cut
    /// point.
    fn havoc(&self, machine: &mut Machine<'_>, line: &Line, loop_function: Option<&Name>) -> Outcome<()> {
        let fresh_world = self.symbolic_world(&format!("{}.", machine.path.fresh_name()))?;
        let mut world = machine.get(&WORLD)?;
        for projections in self.write_sets.borrow().get(line).into_iter().flatten() {
            // A variant's field doesn't exist on a path where the value is known to be a different variant.
            if world.project_all(projections).is_ok() {
                world = world.with_replaced(projections, fresh_world.project_all(projections)?)?;
            }
        }

        machine.set(&WORLD, world.clone())?;
        self.last_cut_point.replace(Some(CutPoint { world, loop_function: loop_function.cloned() }));
        self.trace.borrow_mut().effects.clear();
        machine.lines = vec![line.clone()];
        Ok(())
    }

    /// Adds the parts of the world that differ from `world_before` to the write set of the code at this line.
    fn extend_write_set(&self, machine: &Machine<'_>, line: &Line, world_before: &Value) -> Outcome<()> {
        let mut write_sets = self.write_sets.borrow_mut();
        let write_set = write_sets.entry(line.clone()).or_default();
        for projections in world_before.differences(&machine.get(&WORLD)?)? {
            if !write_set.iter().any(|outer| projections.starts_with(outer)) {
                write_set.push(projections);
                self.needs_another_pass.set(true);
            }
        }
        Ok(())
    }
}

/// Returns the type of each parameter after `self`, without any `&`. The `Effects` parameter yields `None`.
fn parameter_types(code: &Code) -> impl Iterator<Item = Option<&Type>> {
    code.parameters.iter().filter_map(|parameter| parameter.ty.as_ref()).map(|ty| match ty {
        Type::MutableRef(target) if matches!(&**target, Type::Named(name, _) if &**name == "Effects") => None,
        Type::SharedRef(target) => Some(&**target),
        other => Some(other),
    })
}

fn without_effects(machine: &Machine<'_>, arguments: &[Value]) -> Vec<Value> {
    arguments.iter().filter(|argument| !is_effects(machine, argument)).cloned().collect()
}

fn is_effects(machine: &Machine<'_>, argument: &Value) -> bool {
    matches!(machine.dereference(argument.clone()), Ok(Value::Handle("Effects", _)))
}
