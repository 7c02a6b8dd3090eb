//! The parts of a value: how to name, read and replace one.

use std::rc::Rc;

use super::{Fields, Value, Variant, find};
use crate::trusted::stop::{Outcome, unknown};
use crate::trusted::syntax::Name;

/// A variable, and the steps to a part of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) cell: usize,
    pub(crate) steps: Vec<Step>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Field(Name),
    Payload {
        variant: Name,
        field: Name,
    },
    /// The item of a key that the map has.
    Key(Rc<Value>),
}

impl Place {
    pub(crate) fn then(&self, step: Step) -> Self {
        Self { cell: self.cell, steps: self.steps.iter().cloned().chain([step]).collect() }
    }

    pub(crate) fn is_within(&self, outer: &Self) -> bool {
        self.cell == outer.cell && self.steps.starts_with(&outer.steps)
    }
}

impl Value {
    pub(crate) fn part(&self, step: &Step) -> Outcome<Self> {
        let named = |fields: &Fields, name: &Name| fields.iter().find(|(it, _)| it == name).map(|(_, it)| it.clone());
        let part = match (self, step) {
            (Self::Struct(_, fields), Step::Field(name)) => named(fields, name),
            (Self::Enum(_, variants), Step::Payload { variant, field }) => {
                find(variants, variant).and_then(|variant| named(&variant.fields, field))
            }
            (Self::Table(kind, table), Step::Key(key)) if kind.is_map() => table.at(key)?.map(|row| row.item),
            _ => None,
        };
        part.map_or_else(|| unknown(format!("accessing {} of `{}`", describe(step), self.type_name())), Ok)
    }

    pub(crate) fn at(&self, steps: &[Step]) -> Outcome<Self> {
        steps.iter().try_fold(self.clone(), |value, step| value.part(step))
    }

    pub(crate) fn replaced(&self, steps: &[Step], new: Self) -> Outcome<Self> {
        let Some((step, rest)) = steps.split_first() else { return Ok(new) };
        let part = self.part(step)?.replaced(rest, new)?;
        let with_part = |fields: &Fields, name: &Name| -> Fields {
            fields.iter().map(|(it, old)| (it.clone(), if it == name { &part } else { old }.clone())).collect()
        };
        match (self, step) {
            (Self::Struct(name, fields), Step::Field(field)) => {
                Ok(Self::Struct(name.clone(), with_part(fields, field)))
            }
            (Self::Enum(name, variants), Step::Payload { variant, field }) => {
                let change = |old: &Variant| {
                    let fields = if old.name == *variant { with_part(&old.fields, field) } else { old.fields.clone() };
                    Variant { fields, ..old.clone() }
                };
                Ok(Self::Enum(name.clone(), variants.iter().map(change).collect()))
            }
            (Self::Table(kind, table), Step::Key(key)) => Ok(Self::Table(*kind, table.insert(key, &part)?)),
            _ => unknown(format!("modifying a value of type `{}`", self.type_name())),
        }
    }

    /// The steps to each smallest part that is written differently in `other`.
    pub(crate) fn differences(&self, other: &Self) -> Outcome<Vec<Vec<Step>>> {
        let has_same_cases = |left: &[Variant], right: &[Variant]| {
            left.iter().map(|it| (&it.name, &it.when)).eq(right.iter().map(|it| (&it.name, &it.when)))
        };
        let mut steps = Vec::new();
        match (self, other) {
            _ if self == other => {}
            (Self::Struct(name, fields), Self::Struct(second, _)) if name == second => {
                steps.extend(fields.iter().map(|(name, _)| Step::Field(name.clone())));
            }
            (Self::Enum(_, left), Self::Enum(_, right)) if has_same_cases(left, right) => {
                for Variant { name, fields, .. } in left.iter() {
                    steps.extend(
                        fields.iter().map(|(it, _)| Step::Payload { variant: name.clone(), field: it.clone() }),
                    );
                }
            }
            _ => return Ok(vec![Vec::new()]),
        }
        let mut found = Vec::new();
        for step in steps {
            let inner = self.part(&step)?.differences(&other.part(&step)?)?;
            found.extend(inner.into_iter().map(|rest| [vec![step.clone()], rest].concat()));
        }
        Ok(found)
    }
}

/// Names a step in an error message.
fn describe(step: &Step) -> String {
    match step {
        Step::Field(name) => format!("the field `{name}`"),
        Step::Payload { variant, field } => format!("the field `{field}` in the variant `{variant}`"),
        Step::Key(_) => "an entry".to_owned(),
    }
}
