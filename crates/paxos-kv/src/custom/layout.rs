//! Describes the binary layout of a serialised type.
//!
//! Logs, snapshots and requests don't contain field names, so a type that has changed can misinterpret their bytes.
//! Nodes and clients compare layouts to detect a type that was changed without raising the version.
//!
//! One rule tells a renamed field, variant or type from a reordered one: a name may appear or disappear, but it may not
//! move.

mod discovery;
mod outline;
mod probe;

use alloc::{collections::BTreeSet, format, string::String, vec::Vec};

use serde::{Deserialize, Serialize};

pub(super) use self::outline::Outline;
use crate::wire::Reader;

/// The width of an encoded enum's variant index.
const VARIANT_INDEX_BYTES: u8 = 4;

/// A type's fields in order, with nested structs and tuples flattened.
///
/// This is a stored format. Data directories and backups contain it, and nodes send it to peers and clients, so its
/// encoding and that of the types in it must not change. The `stored_data` tests of `paxos-server` pin the bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Layout {
    fields: Vec<Field>,
    /// The names of the fields and their types, each after the index in `fields` at which it starts.
    names: BTreeSet<(usize, String)>,
    /// Whether `fields` is complete. Only an [`Outline`] can end early, and the rest then matches anything.
    is_whole: bool,
}

/// One field of a layout, described by how it is encoded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Field {
    /// A number that is this many bytes wide. An [`Outline`] doesn't give its kind.
    Number(u8, Option<NumberKind>),
    /// A character in UTF-8.
    Char,
    /// A collection, string or option: a count that is this many bytes wide, followed by elements with this layout.
    Counted(u8, Layout),
    /// An enum: the variant's index, followed by that variant's fields.
    Enum(Vec<Variant>),
    /// A value that couldn't be probed. It may stand for any number of fields.
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum NumberKind {
    Bool,
    Unsigned,
    Signed,
    Float,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Variant {
    name: String,
    layout: Layout,
}

/// The reason why a value couldn't be read to its end.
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
        if let Some(conflict) = self.top_level_conflict(newer) {
            return Some(conflict);
        }

        self.aligned_fields(newer).find_map(|pair| match pair {
            (Field::Counted(_, old), Field::Counted(_, new)) => old.first_conflict(new, forbid_removal),
            (Field::Enum(old), Field::Enum(new)) => first_variant_conflict(old, new, forbid_removal),
            _ => None,
        })
    }

    /// Whether both types would decode `bytes` to the same value, as far as their layouts are known.
    pub(super) fn decodes_same_as(&self, other: &Self, bytes: &[u8]) -> bool {
        let forbid_removal = false;
        let mut reader = Reader::new(bytes);
        match self.read_with_both(other, &mut reader) {
            Ok(()) => reader.is_empty(),
            Err(ReadError::Mismatch) => false,
            // The rest of the value may use any variant, so all of them must agree.
            Err(ReadError::UnknownLayout) => self.first_conflict(other, forbid_removal).is_none(),
        }
    }

    /// Reads past one value, checking that both layouts agree on every field that it contains.
    fn read_with_both(&self, other: &Self, reader: &mut Reader<'_>) -> Result<(), ReadError> {
        if self.top_level_conflict(other).is_some() {
            return Err(ReadError::Mismatch);
        }

        for pair in self.fields.iter().zip(&other.fields) {
            match pair {
                (Field::Number(width, _), Field::Number(..)) => _ = read_number(reader, *width)?,
                (Field::Char, Field::Char) => {
                    // The first byte of a longer character starts with as many ones as the character has bytes.
                    let width = reader.byte().ok_or(ReadError::Mismatch)?.leading_ones() as usize;
                    reader.take(width.saturating_sub(1)).ok_or(ReadError::Mismatch)?;
                }
                (Field::Counted(width, element), Field::Counted(_, other_element)) => {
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
                _ => return Err(ReadError::UnknownLayout),
            }
        }

        if self.is_whole && other.is_whole { Ok(()) } else { Err(ReadError::UnknownLayout) }
    }

    /// Compares the fields themselves, without looking into elements or variants.
    fn top_level_conflict(&self, other: &Self) -> Option<String> {
        let aligned_count = self.aligned_fields(other).count();
        let is_aligned = aligned_count == self.fields.len().min(other.fields.len());
        if is_aligned && self.differs_in_length(other) {
            return Some("a field was added or removed".into());
        }

        // A name has moved if it has left one place and appeared in another.
        let is_comparable = |(index, _): &&(usize, String)| *index <= aligned_count;
        let has_appeared =
            |name: &String| other.names.difference(&self.names).filter(is_comparable).any(|new| new.1 == *name);
        let mut missing_names = self.names.difference(&other.names).filter(is_comparable).map(|(_, name)| name);
        if let Some(name) = missing_names.find(|name| has_appeared(name)) {
            return Some(format!("`{name}` has moved"));
        }

        let changed_index = self.aligned_fields(other).position(|(field, other_field)| !field.matches(other_field))?;
        // Field names sort after the names of types, which are capitalised.
        Some(match self.names.iter().rfind(|(index, _)| *index == changed_index) {
            Some((_, name)) => format!("the type of `{name}` has changed"),
            None => "a field's type has changed".into(),
        })
    }

    /// Pairs up the fields of two layouts. This stops at a field that only one of them knows, because the later fields
    /// may not line up.
    fn aligned_fields<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = (&'a Field, &'a Field)> {
        let is_unknown = |field: &Field| matches!(field, Field::Unknown);
        self.fields.iter().zip(&other.fields).take_while(move |(left, right)| is_unknown(left) == is_unknown(right))
    }

    /// Whether one layout is complete and yet has fewer fields than the other.
    const fn differs_in_length(&self, other: &Self) -> bool {
        let len = self.fields.len();
        let other_len = other.fields.len();
        (self.is_whole && len < other_len) || (other.is_whole && other_len < len)
    }

    /// Creates a complete layout without names.
    const fn with_fields(fields: Vec<Field>) -> Self {
        Self { fields, names: BTreeSet::new(), is_whole: true }
    }
}

impl Field {
    /// Whether two fields have the same type, apart from their elements or variants.
    fn matches(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Number(width, kind), Self::Number(other_width, other_kind)) => {
                width == other_width && (kind == other_kind || kind.is_none() || other_kind.is_none())
            }
            (Self::Counted(width, _), Self::Counted(other_width, _)) => width == other_width,
            (Self::Char, Self::Char) | (Self::Enum(_), Self::Enum(_)) | (Self::Unknown, Self::Unknown) => true,
            _ => false,
        }
    }
}

/// Describes the first incompatible difference between two enums. See [`Layout::first_conflict`].
fn first_variant_conflict(old: &[Variant], new: &[Variant], forbid_removal: bool) -> Option<String> {
    old.iter().enumerate().find_map(|(index, Variant { name, layout })| match new.get(index) {
        None if forbid_removal => Some(format!("`{name}` was removed")),
        None => None,
        Some(new_variant) if has_moved(old, new, index) => {
            Some(format!("`{}` has taken the place of `{name}`", new_variant.name))
        }
        Some(new_variant) => {
            let difference = layout.first_conflict(&new_variant.layout, forbid_removal)?;
            Some(format!("in `{name}`, {difference}"))
        }
    })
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
        assert_conflict(Layout::of::<Nested<u32>>(), "the type of `Old` has changed");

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
