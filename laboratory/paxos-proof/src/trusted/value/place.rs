//! Places, which identify a part of a variable, and the functions that read and replace a part of a value.

use std::rc::Rc;

use super::{Fields, Value, Variant, find_variant};
use crate::trusted::stop::{Outcome, unsupported};
use crate::trusted::syntax::Name;

/// A variable's cell, and the projections that lead from the variable to one of its parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) cell: usize,
    pub(crate) projections: Vec<Projection>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Projection {
    Field(Name),
    VariantField {
        variant: Name,
        field: Name,
    },
    /// The item stored under a key that the map contains.
    Key(Rc<Value>),
}

impl Place {
    pub(crate) fn join(&self, projection: Projection) -> Self {
        Self { cell: self.cell, projections: self.projections.iter().cloned().chain([projection]).collect() }
    }

    pub(crate) fn is_within(&self, outer: &Self) -> bool {
        self.cell == outer.cell && self.projections.starts_with(&outer.projections)
    }
}

impl Value {
    pub(crate) fn project(&self, projection: &Projection) -> Outcome<Self> {
        let find_field = |fields: &Fields, name: &Name| {
            fields.iter().find(|(field, _)| field == name).map(|(_, value)| value.clone())
        };
        let part = match (self, projection) {
            (Self::Struct(_, fields), Projection::Field(name)) => find_field(fields, name),
            (Self::Enum(_, variants), Projection::VariantField { variant, field }) => {
                find_variant(variants, variant).and_then(|variant| find_field(&variant.fields, field))
            }
            (Self::Table(kind, table), Projection::Key(key)) if kind.is_map() => table.row_at(key)?.map(|row| row.item),
            _ => None,
        };

        part.map_or_else(
            || unsupported(format!("accessing {} of `{}`", describe_projection(projection), self.type_name())),
            Ok,
        )
    }

    pub(crate) fn project_all(&self, projections: &[Projection]) -> Outcome<Self> {
        projections.iter().try_fold(self.clone(), |value, projection| value.project(projection))
    }

    /// Returns a copy of this value in which the part at `projections` is replaced with `new_value`.
    pub(crate) fn with_replaced(&self, projections: &[Projection], new_value: Self) -> Outcome<Self> {
        let Some((projection, rest)) = projections.split_first() else { return Ok(new_value) };
        let new_part = self.project(projection)?.with_replaced(rest, new_value)?;

        let replace_field = |fields: &Fields, name: &Name| -> Fields {
            let update_field = |(field, old_value): &(Name, Self)| {
                (field.clone(), if field == name { &new_part } else { old_value }.clone())
            };
            fields.iter().map(update_field).collect()
        };

        match (self, projection) {
            (Self::Struct(name, fields), Projection::Field(field)) => {
                Ok(Self::Struct(name.clone(), replace_field(fields, field)))
            }
            (Self::Enum(name, variants), Projection::VariantField { variant, field }) => {
                let update_variant = |old_variant: &Variant| {
                    let fields = if old_variant.name == *variant {
                        replace_field(&old_variant.fields, field)
                    } else {
                        old_variant.fields.clone()
                    };
                    Variant { fields, ..old_variant.clone() }
                };
                Ok(Self::Enum(name.clone(), variants.iter().map(update_variant).collect()))
            }
            (Self::Table(kind, table), Projection::Key(key)) => Ok(Self::Table(*kind, table.insert(key, &new_part)?)),
            _ => unsupported(format!("modifying a value of type `{}`", self.type_name())),
        }
    }

    /// Returns the projections that lead to each of the smallest parts that differ syntactically in `other`.
    pub(crate) fn differences(&self, other: &Self) -> Outcome<Vec<Vec<Projection>>> {
        let have_same_variants = |left: &[Variant], right: &[Variant]| {
            left.len() == right.len()
                && left
                    .iter()
                    .zip(right)
                    .all(|(left, right)| left.name == right.name && left.condition == right.condition)
        };

        let mut projections = Vec::new();
        match (self, other) {
            _ if self == other => {}
            (Self::Struct(name, fields), Self::Struct(other_name, _)) if name == other_name => {
                projections.extend(fields.iter().map(|(name, _)| Projection::Field(name.clone())));
            }
            (Self::Enum(_, left), Self::Enum(_, right)) if have_same_variants(left, right) => {
                for Variant { name, fields, .. } in left.iter() {
                    for (field, _) in fields.iter() {
                        projections.push(Projection::VariantField { variant: name.clone(), field: field.clone() });
                    }
                }
            }
            // The empty list of projections means the whole value.
            _ => return Ok(vec![Vec::new()]),
        }

        let mut differences = Vec::new();
        for projection in projections {
            let inner_differences = self.project(&projection)?.differences(&other.project(&projection)?)?;
            differences.extend(inner_differences.into_iter().map(|rest| [vec![projection.clone()], rest].concat()));
        }
        Ok(differences)
    }
}

fn describe_projection(projection: &Projection) -> String {
    match projection {
        Projection::Field(name) => format!("the field `{name}`"),
        Projection::VariantField { variant, field } => format!("the field `{field}` in the variant `{variant}`"),
        Projection::Key(_) => "an entry".to_owned(),
    }
}
