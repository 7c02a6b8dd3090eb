//! Describes the binary layout of a serialised type.
//!
//! Logs and snapshots don't contain field names, so a type that has changed can misinterpret old bytes. Nodes compare
//! layouts to detect a type that was changed without raising the version. The `probe` module discovers a type's layout,
//! and may find only part of it.

mod probe;

use alloc::{format, string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::wire::Reader;

/// The width of an encoded enum's variant index.
const VARIANT_INDEX_BYTES: u8 = 4;

/// A type's fields in order, with nested structs and tuples flattened.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Layout {
    fields: Vec<Field>,
    /// Whether `fields` is complete. If not, the remaining fields are unknown and match anything.
    is_whole: bool,
}

/// One field of a layout, described by how it is encoded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Field {
    /// A number that is this many bytes wide.
    Number(u8),
    /// A collection, string or option: a count that is this many bytes wide, followed by elements with this layout.
    Counted(u8, Layout),
    /// An enum: the variant's index, followed by that variant's fields.
    Enum(Vec<Variant>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Variant {
    name: String,
    /// Whether the probe has visited this variant. See `probe.rs`.
    is_probed: bool,
    layout: Layout,
}

/// The reason why a value couldn't be read to its end.
#[derive(PartialEq)]
enum ReadError {
    /// The layouts disagree, or the bytes don't fit them.
    Mismatch,
    /// The value reaches a part of a layout that is unknown.
    UnknownLayout,
}

impl Layout {
    /// Describes the first incompatible difference between two layouts. Renaming is allowed, and so are extra variants
    /// at the end of an enum. If `forbid_removal` is set, only `newer` may have such extra variants.
    pub(super) fn first_conflict(&self, newer: &Self, forbid_removal: bool) -> Option<String> {
        if self.differs_in_length(newer) {
            return Some("a field was added or removed".into());
        }

        self.fields.iter().zip(&newer.fields).find_map(|pair| match pair {
            (Field::Number(old_width), Field::Number(new_width)) if old_width == new_width => None,
            (Field::Counted(old_width, old), Field::Counted(new_width, new)) if old_width == new_width => {
                old.first_conflict(new, forbid_removal)
            }
            (Field::Enum(old), Field::Enum(new)) => old.iter().enumerate().find_map(|(index, old_variant)| {
                let name = &old_variant.name;
                match new.get(index) {
                    None if forbid_removal => Some(format!("`{name}` was removed")),
                    None => None,
                    Some(new_variant) if has_moved(old, new, index) => {
                        Some(format!("`{}` has taken the place of `{name}`", new_variant.name))
                    }
                    Some(new_variant) => {
                        let difference = old_variant.layout.first_conflict(&new_variant.layout, forbid_removal)?;
                        Some(format!("in `{name}`, {difference}"))
                    }
                }
            }),
            _ => Some("a field's type has changed".into()),
        })
    }

    /// Whether both types would decode `bytes` to the same value, as far as their layouts are known.
    pub(super) fn decodes_same_as(&self, other: &Self, bytes: &[u8]) -> bool {
        let mut reader = Reader::new(bytes);
        match self.read_with_both(other, &mut reader) {
            Ok(()) => reader.is_empty(),
            Err(error) => error == ReadError::UnknownLayout,
        }
    }

    /// Reads past one value, checking that both layouts agree on every field that it contains.
    fn read_with_both(&self, other: &Self, reader: &mut Reader<'_>) -> Result<(), ReadError> {
        if self.differs_in_length(other) {
            return Err(ReadError::Mismatch);
        }

        for pair in self.fields.iter().zip(&other.fields) {
            match pair {
                (Field::Number(width), Field::Number(other_width)) if width == other_width => {
                    _ = read_number(reader, *width)?;
                }
                (Field::Counted(width, element), Field::Counted(other_width, other_element))
                    if width == other_width =>
                {
                    // Cap the count. Otherwise, zero-sized elements would let a client make this loop arbitrarily long.
                    let count = read_number(reader, *width)?.min(reader.remaining() + 1);
                    for _ in 0..count {
                        element.read_with_both(other_element, reader)?;
                    }
                }
                (Field::Enum(variants), Field::Enum(other_variants)) => {
                    let index = read_number(reader, VARIANT_INDEX_BYTES)?;
                    if index >= variants.len().min(other_variants.len()) || has_moved(variants, other_variants, index) {
                        return Err(ReadError::Mismatch);
                    }
                    variants[index].layout.read_with_both(&other_variants[index].layout, reader)?;
                }
                _ => return Err(ReadError::Mismatch),
            }
        }

        if self.is_whole && other.is_whole { Ok(()) } else { Err(ReadError::UnknownLayout) }
    }

    /// Whether one layout is complete and yet has fewer fields than the other.
    const fn differs_in_length(&self, other: &Self) -> bool {
        let len = self.fields.len();
        let other_len = other.fields.len();
        (self.is_whole && len < other_len) || (other.is_whole && other_len < len)
    }
}

/// Whether two enums have different variants at `index`. If neither name appears in the other enum, the variant was
/// only renamed.
fn has_moved(left: &[Variant], right: &[Variant], index: usize) -> bool {
    let contains =
        |variants: &[Variant], variant: &Variant| variants.iter().any(|candidate| candidate.name == variant.name);
    left[index].name != right[index].name && (contains(left, &right[index]) || contains(right, &left[index]))
}

/// Reads a little-endian number that is `width` bytes wide.
fn read_number(reader: &mut Reader<'_>, width: u8) -> Result<usize, ReadError> {
    let bytes = reader.take(width.into()).ok_or(ReadError::Mismatch)?;
    Ok(bytes.iter().rfold(0, |number, byte| number << 8 | usize::from(*byte)))
}

#[cfg(test)]
mod tests {
    use alloc::{boxed::Box, collections::BTreeMap, vec};

    use super::*;

    /// The original type. The next three enums are changed versions of it.
    #[derive(Serialize, Deserialize)]
    enum Old {
        Stop,
        Pay(i64),
    }

    #[derive(Serialize, Deserialize)]
    enum Appended {
        Renamed,
        Pay { amount: i64 },
        Refund(i64),
    }

    #[derive(Serialize, Deserialize)]
    enum Inserted {
        Stop,
        Refund(i64),
        Pay(i64),
    }

    #[derive(Serialize, Deserialize)]
    enum Tree {
        Stop,
        Pay(i64, Box<Self>, Box<Self>),
    }

    /// Wraps `T` in collections, to check that changes are found at depth.
    type Nested<T> = (BTreeMap<String, Old>, Option<Vec<T>>, char);

    #[test]
    fn only_renamed_and_appended_variants_are_compatible() {
        let old = Layout::of::<Nested<Old>>();
        let appended = Layout::of::<Nested<Appended>>();
        let assert_conflict =
            |new: Layout, expected: &str| assert_eq!(old.first_conflict(&new, false).unwrap(), expected);

        assert_conflict(Layout::of::<Nested<Inserted>>(), "`Refund` has taken the place of `Pay`");
        assert_conflict(Layout::of::<Nested<Tree>>(), "in `Pay`, a field was added or removed");
        assert_conflict(Layout::of::<Nested<u32>>(), "a field's type has changed");

        // Appending is always allowed, whereas the reverse counts as a removal.
        let forbid_removal = true;
        assert_eq!(old.first_conflict(&appended, forbid_removal), None);
        assert_eq!(appended.first_conflict(&old, !forbid_removal), None);
        assert_eq!(appended.first_conflict(&old, forbid_removal).unwrap(), "`Refund` was removed");
    }

    #[test]
    fn value_decodes_the_same_unless_it_uses_a_changed_variant() {
        fn matches_old_layout<T: Serialize + serde::de::DeserializeOwned>(inner: T) -> bool {
            let value: Nested<T> = ([("ann".into(), Old::Pay(1))].into(), Some(vec![inner]), 'é');
            let bytes = paxos_codec::encode_long(&value).unwrap();
            Layout::of::<Nested<T>>().decodes_same_as(&Layout::of::<Nested<Old>>(), &bytes)
        }

        assert!(matches_old_layout(Appended::Renamed));
        assert!(matches_old_layout(Appended::Pay { amount: 1 }));
        assert!(matches_old_layout(Inserted::Stop));

        assert!(!matches_old_layout(Appended::Refund(1)));
        assert!(!matches_old_layout(Inserted::Refund(1)));
        assert!(!matches_old_layout(Inserted::Pay(1)));
    }
}
