//! How a type is laid out in bytes. Logs and snapshots contain no names, so a changed type can read old bytes as
//! something else. Nodes compare layouts to notice such a change when the version was not raised.

mod probe;

use alloc::{format, string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::wire::Reader;

/// The fields of a type in order, with those of its structs and tuples in their place.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Layout {
    fields: Vec<Field>,
    /// If not, unknown fields follow, which fit everything.
    is_whole: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Field {
    /// A number of this many bytes.
    Number(u8),
    /// A count of this many bytes, and then the elements: a collection, a text or an option.
    Counted(u8, Layout),
    Enum(Vec<Variant>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Variant {
    name: String,
    is_probed: bool,
    layout: Layout,
}

/// Why a value was not read to its end.
#[derive(PartialEq)]
enum Stop {
    Differs,
    Unknown,
}

impl Layout {
    /// Describes the first difference, apart from names and from variants at the end of an enum. With `must_grow`, only
    /// `newer` may have such variants.
    pub(super) fn conflict(&self, newer: &Self, must_grow: bool) -> Option<String> {
        if self.differs_in_length(newer) {
            return Some("a field was added or removed".into());
        }
        self.fields.iter().zip(&newer.fields).find_map(|fields| match fields {
            (Field::Number(old), Field::Number(new)) if old == new => None,
            (Field::Counted(width, old), Field::Counted(same, new)) if width == same => old.conflict(new, must_grow),
            (Field::Enum(old), Field::Enum(new)) => old.iter().enumerate().find_map(|(index, variant)| {
                let name = &variant.name;
                match new.get(index) {
                    None => must_grow.then(|| format!("`{name}` was removed")),
                    Some(other) if has_moved(old, new, index) => {
                        Some(format!("`{}` has taken the place of `{name}`", other.name))
                    }
                    Some(new) => variant.layout.conflict(&new.layout, must_grow).map(|it| format!("in `{name}`, {it}")),
                }
            }),
            _ => Some("a field's type has changed".into()),
        })
    }

    /// Whether both types read these bytes as the same value, as far as their layouts are known.
    pub(super) fn reads_like(&self, other: &Self, bytes: &[u8]) -> bool {
        let mut unread = Reader::new(bytes);
        self.read(other, &mut unread).map_or_else(|stop| stop == Stop::Unknown, |()| unread.is_empty())
    }

    fn read(&self, other: &Self, unread: &mut Reader<'_>) -> Result<(), Stop> {
        if self.differs_in_length(other) {
            return Err(Stop::Differs);
        }
        for fields in self.fields.iter().zip(&other.fields) {
            match fields {
                (Field::Number(width), Field::Number(same)) if width == same => _ = number(unread, *width)?,
                (Field::Counted(width, own), Field::Counted(same, other)) if width == same => {
                    // Elements without bytes would otherwise let a client choose the length of this loop.
                    let count = number(unread, *width)?.min(unread.remaining() + 1);
                    (0..count).try_for_each(|_| own.read(other, unread))?;
                }
                (Field::Enum(own), Field::Enum(other)) => {
                    let index = number(unread, 4)?;
                    if own.len().min(other.len()) <= index || has_moved(own, other, index) {
                        return Err(Stop::Differs);
                    }
                    own[index].layout.read(&other[index].layout, unread)?;
                }
                _ => return Err(Stop::Differs),
            }
        }
        if self.is_whole && other.is_whole { Ok(()) } else { Err(Stop::Unknown) }
    }

    const fn differs_in_length(&self, other: &Self) -> bool {
        let (own, others) = (self.fields.len(), other.fields.len());
        (self.is_whole && own < others) || (other.is_whole && others < own)
    }
}

/// Whether two enums have different variants at this index. A name that only one of them has is a renamed variant.
fn has_moved(one: &[Variant], other: &[Variant], index: usize) -> bool {
    let has = |all: &[Variant], variant: &Variant| all.iter().any(|it| it.name == variant.name);
    one[index].name != other[index].name && (has(one, &other[index]) || has(other, &one[index]))
}

fn number(unread: &mut Reader<'_>, width: u8) -> Result<usize, Stop> {
    let bytes = unread.take(width.into()).ok_or(Stop::Differs)?;
    Ok(bytes.iter().rfold(0, |number, byte| number << 8 | usize::from(*byte)))
}

#[cfg(test)]
mod tests {
    use alloc::{boxed::Box, collections::BTreeMap, vec};

    use super::*;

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

    type Nested<T> = (BTreeMap<String, Old>, Option<Vec<T>>, char);

    #[test]
    fn only_new_names_and_variants_at_the_end_are_no_conflict() {
        let (old, appended) = (Layout::of::<Nested<Old>>(), Layout::of::<Nested<Appended>>());
        let check = |new: Layout, text: &str| assert_eq!(old.conflict(&new, false).unwrap(), text);
        check(Layout::of::<Nested<Inserted>>(), "`Refund` has taken the place of `Pay`");
        check(Layout::of::<Nested<Tree>>(), "in `Pay`, a field was added or removed");
        check(Layout::of::<Nested<u32>>(), "a field's type has changed");
        assert_eq!((old.conflict(&appended, true), appended.conflict(&old, false)), (None, None));
        assert_eq!(appended.conflict(&old, true).unwrap(), "`Refund` was removed");
    }

    #[test]
    fn a_value_is_read_alike_unless_it_contains_what_has_changed() {
        fn check<T: Serialize + serde::de::DeserializeOwned>(inner: T) -> bool {
            let value: Nested<T> = ([("ann".into(), Old::Pay(1))].into(), Some(vec![inner]), 'é');
            let bytes = paxos_codec::encode_long(&value).unwrap();
            Layout::of::<Nested<T>>().reads_like(&Layout::of::<Nested<Old>>(), &bytes)
        }
        assert!(check(Appended::Renamed) && check(Appended::Pay { amount: 1 }) && check(Inserted::Stop));
        assert!(!check(Appended::Refund(1)) && !check(Inserted::Refund(1)) && !check(Inserted::Pay(1)));
    }
}
