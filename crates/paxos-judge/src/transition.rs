//! Reduces each call (a client operation) to a [`Transition`] for the linearizability search: a precondition on the
//! key's value and an effect on that value.
//!
//! Values are interned as numeric IDs so that the search can compare them quickly. Each call is translated only once.
//! For example:
//!
//! - A put that reports the previous value `"a"` requires exactly that value.
//! - A put that reports only that the key existed allows any value except "absent".
//! - A successful compare-and-swap is equivalent to a put that reports the expected value as the previous one.

use std::{collections::HashMap, rc::Rc};

use crate::{Action, Before, Call, End};

/// A call, reduced to what the search needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Transition {
    pub(crate) precondition: Precondition,
    pub(crate) effect: Effect,
}

/// The values that the key may have held just before a call, given the call's response. Values are IDs in a
/// [`ValueTable`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Precondition {
    Any,
    Only(usize),
    /// Any value except these two, which may be equal.
    AnyExcept([usize; 2]),
}

/// How a call changes the key's value when its precondition holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Leaves the value unchanged.
    Keep,
    /// Replaces the value with this one.
    Set(usize),
    /// A compare-and-swap with an unknown outcome. It replaces `expected` with `new_value` and leaves any other value
    /// unchanged.
    Swap { expected: usize, new_value: usize },
    /// Appends this suffix. The call doesn't report the previous value, so the result depends on the current value in
    /// the search.
    Append(usize),
}

impl Transition {
    /// Translates a call that didn't fail. Returns `None` if its response contradicts itself.
    pub(crate) fn from_call(call: &Call, values: &mut ValueTable) -> Option<Self> {
        let has_response = matches!(call.end, End::Returned(_));

        let (precondition, effect) = match &call.action {
            Action::Get { result } if has_response => {
                (Precondition::Only(values.intern(result.as_deref())), Effect::Keep)
            }
            Action::Get { .. } => (Precondition::Any, Effect::Keep),
            Action::Put { value, before } => {
                (values.write_precondition(before, has_response)?, Effect::Set(values.intern(Some(value))))
            }
            Action::Delete { before } => {
                (values.write_precondition(before, has_response)?, Effect::Set(ValueTable::ABSENT))
            }
            Action::Append { suffix, before } => match values.write_precondition(before, has_response)? {
                // If the previous value is known, so is the result, and the append becomes an ordinary write.
                Precondition::Only(value) => {
                    let suffix = values.intern(Some(suffix));
                    (Precondition::Only(value), Effect::Set(values.intern_concatenation(value, suffix)))
                }
                precondition => (precondition, Effect::Append(values.intern(Some(suffix)))),
            },
            Action::CompareAndSwap { expect, value, swapped, before } => {
                let expected = values.intern(expect.as_deref());
                let new_value = values.intern(Some(value));
                let precondition = values.write_precondition(before, has_response)?;

                if !has_response {
                    (Precondition::Any, Effect::Swap { expected, new_value })
                } else if !*swapped {
                    (precondition.excluding(expected)?, Effect::Keep)
                } else if precondition.allows(expected) {
                    (Precondition::Only(expected), Effect::Set(new_value))
                } else {
                    return None; // the swap succeeded, but the reported previous value isn't the expected one
                }
            }
        };
        Some(Self { precondition, effect })
    }

    /// Returns the value that this call writes if it is an overwrite, meaning a write that doesn't require one
    /// particular previous value.
    pub(crate) const fn overwrite_value(self) -> Option<usize> {
        match (self.precondition, self.effect) {
            (Precondition::Any | Precondition::AnyExcept(_), Effect::Set(value)) => Some(value),
            _ => None,
        }
    }
}

impl Precondition {
    pub(crate) fn allows(self, value: usize) -> bool {
        match self {
            Self::Any => true,
            Self::Only(required) => required == value,
            Self::AnyExcept(excluded) => !excluded.contains(&value),
        }
    }

    /// Narrows the precondition so that it also excludes `value`. Returns `None` if no value would satisfy it. The
    /// precondition must not already exclude two different values.
    fn excluding(self, value: usize) -> Option<Self> {
        match self {
            Self::Any => Some(Self::AnyExcept([value; 2])),
            Self::AnyExcept([excluded, _]) => Some(Self::AnyExcept([excluded, value])),
            Self::Only(required) => (required != value).then_some(self),
        }
    }
}

/// Interns the values that appear in one key's history, giving each distinct value a numeric ID.
pub(crate) struct ValueTable {
    /// The text of each value, indexed by ID. Only [`ABSENT`](Self::ABSENT) has no text.
    texts: Vec<Option<Rc<str>>>,
    ids: HashMap<Rc<str>, usize>,
    /// The total length of all texts.
    text_bytes: usize,
}

impl ValueTable {
    /// The ID that stands for an absent key. Every key is initially absent.
    pub(crate) const ABSENT: usize = 0;

    pub(crate) fn new() -> Self {
        Self { texts: vec![None], ids: HashMap::new(), text_bytes: 0 }
    }

    pub(crate) const fn len(&self) -> usize {
        self.texts.len()
    }

    pub(crate) fn text(&self, id: usize) -> Option<&str> {
        self.texts[id].as_deref()
    }

    /// Returns the ID of `text`, or `None` if it hasn't been interned.
    pub(crate) fn lookup(&self, text: &str) -> Option<usize> {
        self.ids.get(text).copied()
    }

    /// Returns the ID of `value`, assigning a new one if necessary.
    pub(crate) fn intern(&mut self, value: Option<&str>) -> usize {
        let Some(text) = value else { return Self::ABSENT };
        if let Some(id) = self.lookup(text) {
            return id;
        }

        let id = self.texts.len();
        let text = Rc::<str>::from(text);
        self.text_bytes += text.len();
        self.texts.push(Some(Rc::clone(&text)));
        self.ids.insert(text, id);
        id
    }

    /// Returns the ID of the value that results from appending `suffix` to `value`. An absent value is treated as
    /// empty.
    fn intern_concatenation(&mut self, value: usize, suffix: usize) -> usize {
        let text = [value, suffix].map(|part| self.text(part).unwrap_or_default()).concat();
        self.intern(Some(&text))
    }

    /// An estimate of the memory that the table uses.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.text_bytes + VALUE_OVERHEAD_BYTES * self.texts.len()
    }

    /// Derives a write's precondition from what its response reported about the previous value. Returns `None` if the
    /// response contradicts itself.
    fn write_precondition(&mut self, before: &Before, has_response: bool) -> Option<Precondition> {
        match (&before.value, before.existed) {
            _ if !has_response => Some(Precondition::Any),
            // The response reports both a previous value and whether the key existed, and they disagree.
            (Some(value), Some(existed)) if existed != value.is_some() => None,
            (Some(value), _) => Some(Precondition::Only(self.intern(value.as_deref()))),
            (None, Some(true)) => Some(Precondition::AnyExcept([Self::ABSENT; 2])),
            (None, Some(false)) => Some(Precondition::Only(Self::ABSENT)),
            (None, None) => Some(Precondition::Any),
        }
    }
}

/// The memory that a value needs in addition to its text: its entries in the two tables, which can be half empty.
const VALUE_OVERHEAD_BYTES: usize = 80;
