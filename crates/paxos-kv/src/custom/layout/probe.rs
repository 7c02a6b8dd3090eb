//! Finds the layout of a type: a deserializer invents a value, and notes what the type asks for.
//!
//! One pass sees one variant of each enum, so the passes are repeated until all variants are seen. A type can refuse an
//! invented value, as a URL does. The fields after it then stay unknown.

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
    pub(in crate::custom) fn of<T: DeserializeOwned>() -> Self {
        let mut layout = Self::default();
        for _ in 0..PASSES {
            // An error leaves a part of the layout unknown.
            let _ = catch_panic(|| layout.probe(&[], |probe| T::deserialize(probe)));
            if layout.is_probed() {
                break;
            }
        }
        layout
    }

    fn probe<T>(&mut self, outer: &[&'static str], pass: impl FnOnce(&mut Probe<'_>) -> Probed<T>) -> Probed<T> {
        let value = pass(&mut Probe { fields: &mut self.fields, next: 0, outer })?;
        self.is_whole = true;
        Ok(value)
    }

    fn is_probed(&self) -> bool {
        self.fields.iter().all(|field| match field {
            Field::Number(_) => true,
            Field::Counted(_, element) => element.is_probed(),
            Field::Enum(variants) => unprobed(variants).is_none(),
        })
    }
}

fn unprobed(variants: &[Variant]) -> Option<usize> {
    variants.iter().position(|variant| !variant.is_probed || !variant.layout.is_probed())
}

type Probed<T> = Result<T, Error>;

struct Probe<'a> {
    fields: &'a mut Vec<Field>,
    next: usize,
    /// The collections and enums around these fields.
    outer: &'a [&'static str],
}

impl Probe<'_> {
    /// The next field. It is `new`, unless an earlier pass has found it.
    fn field(&mut self, new: Field) -> &mut Field {
        if self.fields.len() == self.next {
            self.fields.push(new);
        }
        self.next += 1;
        &mut self.fields[self.next - 1]
    }

    /// The types around the fields of a `T`. Fails if `T` contains itself, because the pass would not end.
    fn inside<T>(&self) -> Probed<Vec<&'static str>> {
        let name = type_name::<T>();
        if self.outer.contains(&name) { unknown() } else { Ok([self.outer, &[name]].concat()) }
    }

    fn counted<T>(&mut self, width: u8, pass: impl FnOnce(&mut Probe<'_>) -> Probed<T>) -> Probed<T> {
        let outer = self.inside::<T>();
        let Field::Counted(_, element) = self.field(Field::Counted(width, Layout::default())) else { return unknown() };
        element.probe(&outer?, pass)
    }
}

fn unknown<T>() -> Probed<T> {
    Err(Error::custom("unknown layout"))
}

fn bytes() -> Field {
    Field::Counted(8, Layout { fields: [Field::Number(1)].into(), is_whole: true })
}

/// Each line has a method, the field that it notes, and the value that it invents.
macro_rules! invent {
    ($($method:ident: $field:expr, $visit:ident($value:expr);)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Probed<V::Value> {
            self.field($field);
            visitor.$visit($value)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Probe<'_> {
    type Error = Error;

    invent! {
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
        deserialize_str: bytes(), visit_borrowed_str("1");
        deserialize_string: bytes(), visit_borrowed_str("1");
        deserialize_bytes: bytes(), visit_borrowed_bytes(&[1; 16]); // a UUID needs this length
        deserialize_byte_buf: bytes(), visit_borrowed_bytes(&[1; 16]);
    }

    serde::forward_to_deserialize_any!(char identifier ignored_any);

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Probed<V::Value> {
        unknown()
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Probed<V::Value> {
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Probed<V::Value> {
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Probed<V::Value> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, left: usize, visitor: V) -> Probed<V::Value> {
        visitor.visit_seq(Elements { probe: self, left })
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: &str, length: usize, visitor: V) -> Probed<V::Value> {
        self.deserialize_tuple(length, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(self, _: &str, fields: &[&str], visitor: V) -> Probed<V::Value> {
        self.deserialize_tuple(fields.len(), visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Probed<V::Value> {
        self.counted(1, |probe| visitor.visit_some(probe))
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Probed<V::Value> {
        self.counted(8, |probe| visitor.visit_seq(Elements { probe, left: 1 }))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Probed<V::Value> {
        self.counted(8, |probe| visitor.visit_map(Elements { probe, left: 1 }))
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, names: &[&str], visitor: V) -> Probed<V::Value> {
        let outer = self.inside::<V::Value>();
        let is_probed = outer.is_err();
        let new = names.iter().map(|name| Variant { name: (*name).into(), is_probed, layout: Layout::default() });
        let Field::Enum(variants) = self.field(Field::Enum(new.collect())) else { return unknown() };
        // A variant that has accepted its invented value lets the pass reach the fields after this enum.
        let passable = || variants.iter().position(|variant| variant.layout.is_whole);
        let Some(index) = unprobed(variants).or_else(passable) else { return unknown() };
        variants[index].is_probed = true;
        let mut exists = true;
        let value = variants[index]
            .layout
            .probe(&outer?, |probe| visitor.visit_enum(Selected { probe, index, exists: &mut exists }));
        if !exists {
            // The names include those of `#[serde(alias)]`, so they do not belong to their places.
            variants.truncate(index);
            variants
                .iter_mut()
                .enumerate()
                .for_each(|(index, variant)| variant.name = alloc::format!("variant {index}"));
        }
        value
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

struct Elements<'a, 'b> {
    probe: &'a mut Probe<'b>,
    left: usize,
}

impl<'de> SeqAccess<'de> for Elements<'_, '_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Probed<Option<T::Value>> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        self.left = left;
        seed.deserialize(&mut *self.probe).map(Some)
    }
}

impl<'de> MapAccess<'de> for Elements<'_, '_> {
    type Error = Error;

    fn next_key_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Probed<Option<T::Value>> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Probed<T::Value> {
        seed.deserialize(&mut *self.probe)
    }
}

/// The variant of this pass.
struct Selected<'a, 'b> {
    probe: &'a mut Probe<'b>,
    index: usize,
    exists: &'a mut bool,
}

impl<'de, 'a, 'b> EnumAccess<'de> for Selected<'a, 'b> {
    type Error = Error;
    type Variant = &'a mut Probe<'b>;

    fn variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Probed<(T::Value, Self::Variant)> {
        let variant = seed.deserialize(U32Deserializer::<Error>::new(self.index as u32));
        *self.exists = variant.is_ok();
        Ok((variant?, self.probe))
    }
}

impl<'de> VariantAccess<'de> for &mut Probe<'_> {
    type Error = Error;

    fn unit_variant(self) -> Probed<()> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Probed<T::Value> {
        seed.deserialize(self)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Probed<V::Value> {
        self.deserialize_tuple(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: &[&str], visitor: V) -> Probed<V::Value> {
        self.deserialize_tuple(fields.len(), visitor)
    }
}

/// A type with more variants than this is only partly known.
const PASSES: usize = 2_000;
