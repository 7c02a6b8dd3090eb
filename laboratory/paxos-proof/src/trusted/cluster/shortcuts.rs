//! The two places at which a path skips code: the rounds of a loop, and a method with a contract.
//!
//! Both are small inductions. The invariants hold before the code, and other paths show that the code keeps them. So
//! the path goes on in any world in which they hold. This world differs from the present one only in the parts that the
//! code can change.

use super::{Cluster, Moment};
use crate::trusted::machine::{Driver as _, Machine, Round, WORLD};
use crate::trusted::program::Statement;
use crate::trusted::stop::{Line, Outcome, Stop, unknown};
use crate::trusted::syntax::{Code, Name, Type};
use crate::trusted::value::{Place, Step, Value};

/// A method with `#[before(Owner::method)]`. Its paths are explored once, and not once for each path of each caller.
#[derive(Clone, PartialEq)]
pub(super) struct Method {
    name: Name,
    receiver: Place,
}

impl Cluster<'_> {
    pub(super) fn run_loop(&self, machine: &mut Machine<'_>, line: &Line, round: Round<'_>) -> Outcome<()> {
        self.check(machine, Some(&line.function))?;
        self.forget(machine, line, Some(&line.function))?;
        let world = machine.get(&WORLD)?;
        let variables = machine.cells[1..].to_vec();
        if !round(machine)? {
            return Ok(());
        }
        self.check(machine, Some(&line.function))?;
        if !machine.cells[1..].starts_with(&variables) {
            return Err(Stop::LoopWithoutInvariant(line.clone()));
        }
        self.note_changes(machine, line, &world)?;
        Err(Stop::End)
    }

    /// The contract gets all arguments but the receiver and the `Effects`.
    pub(super) fn skip_method(
        &self,
        machine: &mut Machine<'_>,
        contract: &Statement,
        arguments: &[Value],
    ) -> Outcome<()> {
        let (Some(name), [Value::Reference(receiver), arguments @ ..]) = (&contract.function, arguments) else {
            return unknown("a contract for a method without `&mut self`");
        };
        if receiver.cell != WORLD.cell || !receiver.steps.iter().all(|step| matches!(step, Step::Field(_))) {
            return unknown("a contract for a method whose receiver is not a field of the node");
        }
        let method = Method { name: name.clone(), receiver: receiver.clone() };
        if !self.methods.borrow().contains(&method) {
            self.methods.borrow_mut().push(method);
        }
        let Some(function) = self.program.function(name) else { return unknown(format!("`{name}`")) };
        for (argument, declared) in arguments.iter().zip(data_types(&*function.code.clone()?)) {
            match declared {
                Some(declared) => {
                    machine.copy(argument)?.check_type(&self.program.any_value(declared, "any", &[])?)?;
                }
                None if is_effects(machine, argument) => {}
                None => return unknown("this argument where `Effects` is expected"),
            }
        }
        self.check(machine, None)?;
        let line = &contract.code.body.line;
        let holds = machine.holds(contract, &without_effects(machine, arguments))?;
        self.require(machine, line, Some(contract), holds)?;
        self.forget(machine, line, None)
    }

    /// Runs a method in any world, with any arguments that its contract allows.
    pub(super) fn run_method(&self, machine: &mut Machine<'_>, index: usize) -> Outcome<()> {
        let Method { name, receiver } = self.methods.borrow()[index].clone();
        let (Some(function), Some(contract)) = (self.program.function(&name), self.program.contract(&name)) else {
            return unknown(format!("`{name}`"));
        };
        let mut arguments = vec![Value::Reference(receiver)];
        for declared in data_types(&*function.code.clone()?) {
            arguments
                .push(declared.map_or_else(|| Ok(Value::Handle("Effects", [].into())), |it| machine.new_value(it))?);
        }
        let holds = machine.holds(contract, &without_effects(machine, &arguments[1..]))?;
        machine.assume(&holds)?;
        let world = machine.get(&WORLD)?;
        if machine.call_function(function, arguments)? != Value::unit() {
            return unknown(format!("a contract for `{name}`, which returns a value"));
        }
        self.check(machine, None)?;
        self.note_changes(machine, &contract.code.body.line, &world)
    }

    /// Gives any values to the parts that the code at this line can change.
    fn forget(&self, machine: &mut Machine<'_>, line: &Line, during: Option<&Name>) -> Outcome<()> {
        let any = self.any_world(&format!("{}.", machine.path.new_name()))?;
        let mut world = machine.get(&WORLD)?;
        for steps in self.changes.borrow().get(line).into_iter().flatten() {
            // A part of a variant is missing on a path where the value is known to have another variant.
            if world.at(steps).is_ok() {
                world = world.replaced(steps, any.at(steps)?)?;
            }
        }
        machine.set(&WORLD, world.clone())?;
        self.before.replace(Some(Moment { world, during: during.cloned() }));
        self.story.borrow_mut().effects.clear();
        machine.lines = vec![line.clone()];
        Ok(())
    }

    fn note_changes(&self, machine: &Machine<'_>, line: &Line, before: &Value) -> Outcome<()> {
        let mut changes = self.changes.borrow_mut();
        let known = changes.entry(line.clone()).or_default();
        for steps in before.differences(&machine.get(&WORLD)?)? {
            if !known.iter().any(|outer| steps.starts_with(outer)) {
                known.push(steps);
                self.is_stale.set(true);
            }
        }
        Ok(())
    }
}

/// The type of the data in each parameter after `self`. `None` stands for the `Effects`.
fn data_types(code: &Code) -> impl Iterator<Item = Option<&Type>> {
    code.parameters.iter().filter_map(|parameter| parameter.declared.as_ref()).map(|declared| match declared {
        Type::Mutable(target) if matches!(&**target, Type::Named(name, _) if &**name == "Effects") => None,
        Type::Shared(target) => Some(&**target),
        other => Some(other),
    })
}

fn without_effects(machine: &Machine<'_>, arguments: &[Value]) -> Vec<Value> {
    arguments.iter().filter(|argument| !is_effects(machine, argument)).cloned().collect()
}

fn is_effects(machine: &Machine<'_>, argument: &Value) -> bool {
    matches!(machine.read(argument.clone()), Ok(Value::Handle("Effects", _)))
}
