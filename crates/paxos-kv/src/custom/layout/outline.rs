//! The form of a layout that every release can decode from data directories, backups and peers. It gives the size of
//! each field, but not its name or the kind of a number, and ends before the first field without a known size.

use alloc::{string::String, vec, vec::Vec};

use serde::{Deserialize, Serialize};

use super::{Field, Layout, Variant};

/// A [`Layout`] reduced to sizes and variant names. Its encoding must not change.
#[derive(Default, Serialize, Deserialize)]
pub(in crate::custom) struct Outline {
    fields: Vec<OutlineField>,
    is_whole: bool,
}

#[derive(Serialize, Deserialize)]
enum OutlineField {
    Number(u8),
    Counted(u8, Outline),
    Enum(Vec<OutlineVariant>),
}

#[derive(Serialize, Deserialize)]
struct OutlineVariant {
    name: String,
    /// Part of the encoding, but without an effect on any comparison.
    is_probed: bool,
    layout: Outline,
}

impl Outline {
    /// Creates an outline that carries arbitrary bytes, as the characters of a variant's name.
    pub(in crate::custom) fn carrying(bytes: &[u8]) -> Self {
        let name = bytes.iter().copied().map(char::from).collect();
        let variant = OutlineVariant { name, is_probed: true, layout: Self::default() };
        Self { fields: vec![OutlineField::Enum(vec![variant])], is_whole: true }
    }

    /// Returns the bytes that were passed to [`carrying`](Self::carrying).
    pub(in crate::custom) fn carried_bytes(&self) -> Option<Vec<u8>> {
        let OutlineField::Enum(variants) = self.fields.first()? else { return None };
        variants.first()?.name.chars().map(|character| u8::try_from(character).ok()).collect()
    }
}

impl From<&Layout> for Outline {
    fn from(layout: &Layout) -> Self {
        let outline_variant = |variant: &Variant| OutlineVariant {
            name: variant.name.clone(),
            is_probed: true,
            layout: Self::from(&variant.layout),
        };
        let outline_field = |field: &Field| match field {
            Field::Number(width, _) => Some(OutlineField::Number(*width)),
            Field::Counted(width, element) => Some(OutlineField::Counted(*width, element.into())),
            Field::Enum(variants) => Some(OutlineField::Enum(variants.iter().map(outline_variant).collect())),
            Field::Char | Field::Unknown => None,
        };

        let fields: Vec<_> = layout.fields.iter().map_while(outline_field).collect();
        Self { is_whole: layout.is_whole && fields.len() == layout.fields.len(), fields }
    }
}

impl From<&Outline> for Layout {
    fn from(outline: &Outline) -> Self {
        let layout_variant =
            |variant: &OutlineVariant| Variant { name: variant.name.clone(), layout: Self::from(&variant.layout) };
        let layout_field = |field: &OutlineField| match field {
            OutlineField::Number(width) => Field::Number(*width, None),
            OutlineField::Counted(width, element) => Field::Counted(*width, element.into()),
            OutlineField::Enum(variants) => Field::Enum(variants.iter().map(layout_variant).collect()),
        };

        Self { is_whole: outline.is_whole, ..Self::with_fields(outline.fields.iter().map(layout_field).collect()) }
    }
}
