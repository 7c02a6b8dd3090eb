//! A fake deserialiser, which makes up values and records what a type asks for. `discovery.rs` drives it.

use alloc::{format, string::String, vec, vec::Vec};
use core::{any::type_name, cell::Cell, mem::discriminant};

use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error as _, MapAccess, SeqAccess, VariantAccess, Visitor,
    value::{Error, StrDeserializer, U32Deserializer},
};

use super::{Field, Layout, NumberKind};

/// The fake deserialiser for one value during one pass.
pub(super) struct Probe<'a> {
    /// Where the findings about this value are recorded.
    node: &'a mut Node,
    /// The child indices that lead to the pass's target, or `None` if the target isn't within this value.
    route: Option<&'a [usize]>,
    pass: &'a Pass,
    /// The type names of the collections and enums that contain this value.
    enclosing_types: Vec<&'static str>,
}

/// What is known about one value in a type's tree.
#[derive(Default)]
pub(super) struct Node {
    pub(super) kind: Kind,
    /// The name of a struct or enum. Otherwise this is empty.
    pub(super) type_name: &'static str,
    /// The names of a struct's fields or an enum's variants.
    pub(super) child_names: Vec<&'static str>,
    pub(super) children: Vec<Self>,
    /// Whether the type has ever accepted its made-up value.
    is_accepted: bool,
}

#[derive(Default)]
pub(super) enum Kind {
    /// No pass has reached the value, or its type is recursive or isn't supported by the encoding.
    #[default]
    Unknown,
    Primitive(Field),
    /// A struct, tuple or unit, whose children are its fields.
    Group,
    /// A collection or option whose count is this many bytes wide. Its children make up one element.
    Counted(u8),
    /// An enum, whose children are its variants.
    Enum,
}

/// The settings and the result of one pass.
pub(super) struct Pass {
    /// Whether the structs on the route are presented as maps that contain only the field on the route.
    skips_fields: bool,
    /// The field or variant to look up in the target, if any.
    lookup: Option<Key>,
    /// The result of the lookup, which is equal for keys that select the same field or variant.
    pub(super) identifier: Cell<Option<String>>,
}

/// Selects a field or variant.
#[derive(Clone, Copy)]
pub(super) enum Key {
    Index(u32),
    Name(&'static str),
}

type ProbeResult<T> = Result<T, Error>;

impl Pass {
    pub(super) const fn new(skips_fields: bool, lookup: Option<Key>) -> Self {
        Self { skips_fields, lookup, identifier: Cell::new(None) }
    }
}

impl<'a> Probe<'a> {
    /// Creates the probe for a pass that follows `route` from `root`.
    pub(super) const fn new(root: &'a mut Node, route: &'a [usize], pass: &'a Pass) -> Self {
        Self { node: root, route: Some(route), pass, enclosing_types: Vec::new() }
    }

    /// Records what this value is, unless an earlier pass has done so.
    fn record(&mut self, kind: Kind, type_name: &'static str, child_names: &[&'static str], child_count: usize) {
        if matches!(self.node.kind, Kind::Unknown) {
            let children = (0..child_count).map(|_| Node::default()).collect();
            *self.node = Node { kind, type_name, child_names: child_names.into(), children, is_accepted: false };
        }
    }

    /// Notes that the children are inside a `T`. Fails if `T` is recursive, because its tree would never end.
    fn enter<T>(&mut self) -> ProbeResult<()> {
        if self.enclosing_types.contains(&type_name::<T>()) {
            return end_pass();
        }
        self.enclosing_types.push(type_name::<T>());
        Ok(())
    }

    /// Records a collection or option of type `T`, and returns whether to give it an element. An element that may be
    /// rejected is left out unless it leads to the target.
    fn record_counted<T>(&mut self, width: u8, child_count: usize) -> ProbeResult<bool> {
        self.enter::<T>()?;
        self.record(Kind::Counted(width), "", &[], child_count);
        Ok(self.child_on_route().is_some() || self.node.children.iter().all(|child| child.is_accepted))
    }

    /// Returns the index of the child that leads to the target.
    fn child_on_route(&self) -> Option<usize> {
        self.route?.first().copied()
    }

    /// Returns the key to look up, if this value is the target of a lookup.
    fn lookup(&self) -> Option<Key> {
        self.pass.lookup.filter(|_| self.route.is_some_and(<[usize]>::is_empty))
    }

    /// Calls `deserialize` with the probe for a child.
    fn probe_child<T>(
        &mut self,
        index: usize,
        deserialize: impl FnOnce(Probe<'_>) -> ProbeResult<T>,
    ) -> ProbeResult<T> {
        let Some(node) = self.node.children.get_mut(index) else { return end_pass() };
        let route = self.route.and_then(|route| route.strip_prefix(&[index]));
        let enclosing_types = self.enclosing_types.clone();

        let value = deserialize(Probe { node: &mut *node, route, pass: self.pass, enclosing_types })?;
        node.is_accepted = true;
        Ok(value)
    }

    /// Presents all children in order, or none of them if `is_filled` is false.
    const fn into_elements(self, is_filled: bool) -> Elements<'a> {
        let count = if is_filled { self.node.children.len() } else { 0 };
        Elements { probe: self, next_index: 0, count }
    }
}

/// Returns the error that ends a pass.
fn end_pass<T>() -> ProbeResult<T> {
    Err(Error::custom("the pass has ended"))
}

/// Returns the field for a string or byte array: a 64-bit count followed by single bytes.
fn byte_string_field() -> Field {
    Field::Counted(LENGTH_BYTES, Layout::with_fields(vec![Field::Number(1, Some(NumberKind::Unsigned))]))
}

/// Implements the `Deserializer` methods for primitive types. Each line gives a method, the field that it records and
/// the value that it makes up.
macro_rules! deserialize_primitives {
    ($($method:ident: $recorded:expr, $visit:ident($value:expr);)*) => {$(
        fn $method<V: Visitor<'de>>(mut self, visitor: V) -> ProbeResult<V::Value> {
            self.record(Kind::Primitive($recorded), "", &[], 0);
            visitor.$visit($value)
        }
    )*};
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Error;

    deserialize_primitives! {
        deserialize_bool: Field::Number(1, Some(NumberKind::Bool)), visit_bool(true);
        deserialize_u8: Field::Number(1, Some(NumberKind::Unsigned)), visit_u8(1);
        deserialize_u16: Field::Number(2, Some(NumberKind::Unsigned)), visit_u16(1);
        deserialize_u32: Field::Number(4, Some(NumberKind::Unsigned)), visit_u32(1);
        deserialize_u64: Field::Number(8, Some(NumberKind::Unsigned)), visit_u64(1);
        deserialize_u128: Field::Number(16, Some(NumberKind::Unsigned)), visit_u128(1);
        deserialize_i8: Field::Number(1, Some(NumberKind::Signed)), visit_i8(1);
        deserialize_i16: Field::Number(2, Some(NumberKind::Signed)), visit_i16(1);
        deserialize_i32: Field::Number(4, Some(NumberKind::Signed)), visit_i32(1);
        deserialize_i64: Field::Number(8, Some(NumberKind::Signed)), visit_i64(1);
        deserialize_i128: Field::Number(16, Some(NumberKind::Signed)), visit_i128(1);
        deserialize_f32: Field::Number(4, Some(NumberKind::Float)), visit_f32(1.0);
        deserialize_f64: Field::Number(8, Some(NumberKind::Float)), visit_f64(1.0);
        deserialize_char: Field::Char, visit_char('1');
        deserialize_str: byte_string_field(), visit_borrowed_str("1");
        deserialize_string: byte_string_field(), visit_borrowed_str("1");
        deserialize_bytes: byte_string_field(), visit_borrowed_bytes(&[1; 16]); // a UUID needs this length
        deserialize_byte_buf: byte_string_field(), visit_borrowed_bytes(&[1; 16]);
    }

    serde::forward_to_deserialize_any!(identifier ignored_any);

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> ProbeResult<V::Value> {
        end_pass()
    }

    fn deserialize_unit<V: Visitor<'de>>(mut self, visitor: V) -> ProbeResult<V::Value> {
        self.record(Kind::Group, "", &[], 0);
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> ProbeResult<V::Value> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(mut self, name: &'static str, visitor: V) -> ProbeResult<V::Value> {
        self.record(Kind::Group, name, &[], 1);
        self.probe_child(0, |probe| visitor.visit_newtype_struct(probe))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> ProbeResult<V::Value> {
        self.deserialize_tuple_struct("", length, visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        mut self,
        name: &'static str,
        length: usize,
        visitor: V,
    ) -> ProbeResult<V::Value> {
        self.record(Kind::Group, name, &[], length);
        visitor.visit_seq(self.into_elements(true))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        mut self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> ProbeResult<V::Value> {
        self.record(Kind::Group, name, fields, fields.len());
        match self.child_on_route() {
            Some(index) if self.pass.skips_fields => visitor.visit_map(SelectedChild { probe: self, index }),
            None if self.lookup().is_some() => visitor.visit_map(SelectedChild { probe: self, index: 0 }),
            _ => visitor.visit_seq(self.into_elements(true)),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(mut self, visitor: V) -> ProbeResult<V::Value> {
        let is_filled = self.record_counted::<V::Value>(OPTION_TAG_BYTES, 1)?;
        if is_filled { self.probe_child(0, |probe| visitor.visit_some(probe)) } else { visitor.visit_none() }
    }

    fn deserialize_seq<V: Visitor<'de>>(mut self, visitor: V) -> ProbeResult<V::Value> {
        let is_filled = self.record_counted::<V::Value>(LENGTH_BYTES, 1)?;
        visitor.visit_seq(self.into_elements(is_filled))
    }

    fn deserialize_map<V: Visitor<'de>>(mut self, visitor: V) -> ProbeResult<V::Value> {
        let is_filled = self.record_counted::<V::Value>(LENGTH_BYTES, 2)?; // a key and a value
        visitor.visit_map(self.into_elements(is_filled))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        mut self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> ProbeResult<V::Value> {
        self.enter::<V::Value>()?;
        self.record(Kind::Enum, name, variants, variants.len());

        // Away from the route, pick a variant that has been accepted, so that the pass can get past this enum.
        let first_accepted = || self.node.children.iter().position(|child| child.is_accepted);
        let index = self.child_on_route().or_else(first_accepted).unwrap_or_default();
        visitor.visit_enum(SelectedChild { probe: self, index })
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// Makes up the elements of a tuple, struct, sequence or map.
struct Elements<'a> {
    probe: Probe<'a>,
    next_index: usize,
    count: usize,
}

impl<'de> SeqAccess<'de> for Elements<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> ProbeResult<Option<T::Value>> {
        if self.next_index < self.count { self.next_value_seed(seed).map(Some) } else { Ok(None) }
    }
}

impl<'de> MapAccess<'de> for Elements<'_> {
    type Error = Error;

    fn next_key_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> ProbeResult<Option<T::Value>> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> ProbeResult<T::Value> {
        self.next_index += 1;
        self.probe.probe_child(self.next_index - 1, |probe| seed.deserialize(probe))
    }

    /// Probes the value even if the key is rejected.
    fn next_entry_seed<K: DeserializeSeed<'de>, V: DeserializeSeed<'de>>(
        &mut self,
        key_seed: K,
        value_seed: V,
    ) -> ProbeResult<Option<(K::Value, V::Value)>> {
        let Some(key) = self.next_key_seed(key_seed).transpose() else { return Ok(None) };
        let value = self.next_value_seed(value_seed)?;
        Ok(Some((key?, value)))
    }
}

/// Presents one variant of an enum, or one field of a struct.
struct SelectedChild<'a> {
    probe: Probe<'a>,
    index: usize,
}

impl SelectedChild<'_> {
    /// Makes up the child's identifier. For the target of a lookup, reports the result and ends the pass instead.
    fn identifier<'de, T: DeserializeSeed<'de>>(&self, seed: T) -> ProbeResult<T::Value> {
        let lookup = self.probe.lookup();
        let identifier = match lookup.unwrap_or(Key::Index(self.index as u32)) {
            Key::Index(index) => seed.deserialize(U32Deserializer::<Error>::new(index)),
            Key::Name(name) => seed.deserialize(StrDeserializer::<Error>::new(name)),
        }?;
        if lookup.is_none() {
            return Ok(identifier);
        }

        // A derived identifier is a private enum, so its discriminant is all that can be compared.
        self.probe.pass.identifier.set(Some(format!("{:?}", discriminant(&identifier))));
        end_pass()
    }
}

impl<'de> MapAccess<'de> for SelectedChild<'_> {
    type Error = Error;

    fn next_key_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> ProbeResult<Option<T::Value>> {
        self.identifier(seed).map(Some)
    }

    /// Probes the field and ends the pass, because the struct can't be built without its other fields.
    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> ProbeResult<T::Value> {
        self.probe.probe_child(self.index, |probe| seed.deserialize(probe))?;
        end_pass()
    }
}

impl<'de> EnumAccess<'de> for SelectedChild<'_> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> ProbeResult<(T::Value, Self)> {
        Ok((self.identifier(seed)?, self))
    }
}

impl<'de> VariantAccess<'de> for SelectedChild<'_> {
    type Error = Error;

    fn unit_variant(self) -> ProbeResult<()> {
        self.newtype_variant()
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(mut self, seed: T) -> ProbeResult<T::Value> {
        self.probe.probe_child(self.index, |probe| seed.deserialize(probe))
    }

    fn tuple_variant<V: Visitor<'de>>(mut self, length: usize, visitor: V) -> ProbeResult<V::Value> {
        self.probe.probe_child(self.index, |probe| probe.deserialize_tuple(length, visitor))
    }

    fn struct_variant<V: Visitor<'de>>(mut self, fields: &'static [&'static str], visitor: V) -> ProbeResult<V::Value> {
        self.probe.probe_child(self.index, |probe| probe.deserialize_struct("", fields, visitor))
    }
}

/// The width of the encoded length of a string or collection.
const LENGTH_BYTES: u8 = 8;
/// The width of an option's tag, which serves as a count of 0 or 1.
const OPTION_TAG_BYTES: u8 = 1;
