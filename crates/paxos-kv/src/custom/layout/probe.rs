//! Discovers a type's layout with a fake deserialiser, which makes up values and records the fields that the type asks
//! for.
//!
//! Each pass visits only one variant of each enum, so passes are repeated until every variant has been visited. A type
//! can reject a made-up value, as a URL type does, and the fields after it then remain unknown.

use alloc::vec::Vec;
use core::any::type_name;

use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, MapAccess, SeqAccess, VariantAccess,
    Visitor,
    value::{Error, U32Deserializer},
};

use super::{Field, Layout, Variant};
use crate::custom::panics::catch_panic;

impl Layout {
    /// Discovers the layout of `T`.
    pub(in crate::custom) fn of<T: DeserializeOwned>() -> Self {
        let mut layout = Self::default();
        for _ in 0..MAX_PASSES {
            // An error leaves part of the layout unknown.
            let _ = catch_panic(|| layout.probe(&[], |probe| T::deserialize(probe)));
            if layout.is_fully_probed() {
                break;
            }
        }
        layout
    }

    /// Records the fields that `deserialize` asks for, and marks the layout as complete if it succeeds.
    fn probe<T>(
        &mut self,
        enclosing_types: &[&'static str],
        deserialize: impl FnOnce(&mut Probe<'_>) -> ProbeResult<T>,
    ) -> ProbeResult<T> {
        let value = deserialize(&mut Probe { fields: &mut self.fields, next_index: 0, enclosing_types })?;
        self.is_whole = true;
        Ok(value)
    }

    /// Whether every variant of every enum in this layout has been visited.
    fn is_fully_probed(&self) -> bool {
        self.fields.iter().all(|field| match field {
            Field::Number(_) => true,
            Field::Counted(_, element) => element.is_fully_probed(),
            Field::Enum(variants) => first_unprobed(variants).is_none(),
        })
    }
}

/// Returns the index of the first variant that needs another pass.
fn first_unprobed(variants: &[Variant]) -> Option<usize> {
    variants.iter().position(|variant| !variant.is_probed || !variant.layout.is_fully_probed())
}

type ProbeResult<T> = Result<T, Error>;

/// The fake deserialiser. It records the fields of one layout during one pass.
struct Probe<'a> {
    fields: &'a mut Vec<Field>,
    /// The index in `fields` of the next field that the type asks for.
    next_index: usize,
    /// The type names of the collections and enums that contain these fields.
    enclosing_types: &'a [&'static str],
}

impl Probe<'_> {
    /// Returns the next field, adding `new_field` unless an earlier pass has already recorded one.
    fn next_field(&mut self, new_field: Field) -> &mut Field {
        if self.fields.len() == self.next_index {
            self.fields.push(new_field);
        }
        self.next_index += 1;
        &mut self.fields[self.next_index - 1]
    }

    /// Returns the enclosing types for the fields of a `T`. Fails if `T` is recursive, because the pass would never
    /// end.
    fn enclosing_types_with<T>(&self) -> ProbeResult<Vec<&'static str>> {
        let name = type_name::<T>();
        if self.enclosing_types.contains(&name) {
            unknown_layout()
        } else {
            Ok([self.enclosing_types, &[name]].concat())
        }
    }

    /// Records a collection or option whose count is `width` bytes wide, and probes its element.
    fn probe_counted<T>(
        &mut self,
        width: u8,
        deserialize: impl FnOnce(&mut Probe<'_>) -> ProbeResult<T>,
    ) -> ProbeResult<T> {
        let enclosing_types = self.enclosing_types_with::<T>();
        let Field::Counted(_, element) = self.next_field(Field::Counted(width, Layout::default())) else {
            return unknown_layout();
        };
        element.probe(&enclosing_types?, deserialize)
    }
}

/// Returns the error that ends a pass and leaves the rest of the layout unknown.
fn unknown_layout<T>() -> ProbeResult<T> {
    Err(Error::custom("unknown layout"))
}

/// Returns the field for a string or byte array: a 64-bit count followed by single bytes.
fn byte_string_field() -> Field {
    Field::Counted(LENGTH_BYTES, Layout { fields: [Field::Number(1)].into(), is_whole: true })
}

/// Implements the `Deserializer` methods for primitive types. Each line gives a method, the field that it records and
/// the value that it makes up.
macro_rules! deserialize_primitives {
    ($($method:ident: $recorded:expr, $visit:ident($value:expr);)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> ProbeResult<V::Value> {
            self.next_field($recorded);
            visitor.$visit($value)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Probe<'_> {
    type Error = Error;

    deserialize_primitives! {
        deserialize_bool: Field::Number(1), visit_bool(true);
        deserialize_u8: Field::Number(1), visit_u8(1);
        deserialize_u16: Field::Number(2), visit_u16(1);
        deserialize_u32: Field::Number(4), visit_u32(1);
        deserialize_u64: Field::Number(8), visit_u64(1);
        deserialize_u128: Field::Number(16), visit_u128(1);
        deserialize_i8: Field::Number(1), visit_i8(1);
        deserialize_i16: Field::Number(2), visit_i16(1);
        deserialize_i32: Field::Number(4), visit_i32(1);
        deserialize_i64: Field::Number(8), visit_i64(1);
        deserialize_i128: Field::Number(16), visit_i128(1);
        deserialize_f32: Field::Number(4), visit_f32(1.0);
        deserialize_f64: Field::Number(8), visit_f64(1.0);
        deserialize_str: byte_string_field(), visit_borrowed_str("1");
        deserialize_string: byte_string_field(), visit_borrowed_str("1");
        deserialize_bytes: byte_string_field(), visit_borrowed_bytes(&[1; 16]); // a UUID needs this length
        deserialize_byte_buf: byte_string_field(), visit_borrowed_bytes(&[1; 16]);
    }

    serde::forward_to_deserialize_any!(char identifier ignored_any);

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> ProbeResult<V::Value> {
        unknown_layout()
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> ProbeResult<V::Value> {
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> ProbeResult<V::Value> {
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> ProbeResult<V::Value> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> ProbeResult<V::Value> {
        visitor.visit_seq(Elements { probe: self, remaining: length })
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: &str, length: usize, visitor: V) -> ProbeResult<V::Value> {
        self.deserialize_tuple(length, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(self, _: &str, fields: &[&str], visitor: V) -> ProbeResult<V::Value> {
        self.deserialize_tuple(fields.len(), visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> ProbeResult<V::Value> {
        self.probe_counted(OPTION_TAG_BYTES, |probe| visitor.visit_some(probe))
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> ProbeResult<V::Value> {
        self.probe_counted(LENGTH_BYTES, |probe| visitor.visit_seq(Elements { probe, remaining: 1 }))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> ProbeResult<V::Value> {
        self.probe_counted(LENGTH_BYTES, |probe| visitor.visit_map(Elements { probe, remaining: 1 }))
    }

    /// Records an enum's variants and probes one of them.
    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, names: &[&str], visitor: V) -> ProbeResult<V::Value> {
        let enclosing_types = self.enclosing_types_with::<V::Value>();
        // A recursive enum can't be probed any deeper, so its variants count as visited.
        let is_probed = enclosing_types.is_err();
        let new_variants =
            names.iter().map(|name| Variant { name: (*name).into(), is_probed, layout: Layout::default() });
        let Field::Enum(variants) = self.next_field(Field::Enum(new_variants.collect())) else {
            return unknown_layout();
        };

        // Prefer a variant that needs another pass. Otherwise pick one that accepted its made-up value, so that this
        // pass can reach the fields after the enum.
        let first_complete = || variants.iter().position(|variant| variant.layout.is_whole);
        let Some(index) = first_unprobed(variants).or_else(first_complete) else { return unknown_layout() };
        variants[index].is_probed = true;

        let mut variant_exists = true;
        let value = variants[index].layout.probe(&enclosing_types?, |probe| {
            visitor.visit_enum(SelectedVariant { probe, index, exists: &mut variant_exists })
        });

        if !variant_exists {
            // The list of names includes those from `#[serde(alias)]`, so it is too long and doesn't line up with the
            // variants. Drop the excess and name the variants by their index.
            variants.truncate(index);
            for (index, variant) in variants.iter_mut().enumerate() {
                variant.name = alloc::format!("variant {index}");
            }
        }
        value
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// Makes up the elements of a tuple, struct, sequence or map.
struct Elements<'a, 'b> {
    probe: &'a mut Probe<'b>,
    remaining: usize,
}

impl<'de> SeqAccess<'de> for Elements<'_, '_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> ProbeResult<Option<T::Value>> {
        let Some(remaining) = self.remaining.checked_sub(1) else { return Ok(None) };
        self.remaining = remaining;
        seed.deserialize(&mut *self.probe).map(Some)
    }
}

impl<'de> MapAccess<'de> for Elements<'_, '_> {
    type Error = Error;

    fn next_key_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> ProbeResult<Option<T::Value>> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> ProbeResult<T::Value> {
        seed.deserialize(&mut *self.probe)
    }
}

/// The enum variant that the current pass visits.
struct SelectedVariant<'a, 'b> {
    probe: &'a mut Probe<'b>,
    index: usize,
    /// Set to false if the enum has no variant at `index`.
    exists: &'a mut bool,
}

impl<'de, 'a, 'b> EnumAccess<'de> for SelectedVariant<'a, 'b> {
    type Error = Error;
    type Variant = &'a mut Probe<'b>;

    fn variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> ProbeResult<(T::Value, Self::Variant)> {
        let variant = seed.deserialize(U32Deserializer::<Error>::new(self.index as u32));
        *self.exists = variant.is_ok();
        Ok((variant?, self.probe))
    }
}

impl<'de> VariantAccess<'de> for &mut Probe<'_> {
    type Error = Error;

    fn unit_variant(self) -> ProbeResult<()> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> ProbeResult<T::Value> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> ProbeResult<V::Value> {
        self.deserialize_tuple(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: &[&str], visitor: V) -> ProbeResult<V::Value> {
        self.deserialize_tuple(fields.len(), visitor)
    }
}

/// The maximum number of passes. The layout of a type with more variants than this is only partly discovered.
const MAX_PASSES: usize = 2_000;
/// The width of the encoded length of a string or collection.
const LENGTH_BYTES: u8 = 8;
/// The width of an option's tag, which serves as a count of 0 or 1.
const OPTION_TAG_BYTES: u8 = 1;
