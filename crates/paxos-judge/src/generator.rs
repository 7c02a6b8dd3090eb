//! Generates the operations of clients, so that their history can be checked quickly.
//!
//! The search for a valid order is short if all writes to a key have different values, and if a key has few operations.
//! So every written value contains the number of its operation, and a key gets a new name after a number of uses.

use std::collections::BTreeMap;

use crate::{Action, Before};

/// The kind of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants of `Action`, which explains them")]
pub enum Kind {
    Get,
    Put,
    Delete,
    CompareAndSwap,
    Append,
}

/// Generates operations. The caller selects the keys and the kinds, usually with random numbers from a seed.
///
/// ```
/// use paxos_judge::{Action, Generator, Kind};
///
/// let mut generator = Generator::new(4, Some(100));
/// let (key, action) = generator.next("colour", Kind::Put, 7);
/// assert_eq!(key, "colour.0");
/// assert_eq!(action, Action::put("7..."));
/// ```
#[derive(Clone, Debug)]
pub struct Generator {
    value_size: usize,
    renamed_at: Option<u64>,
    /// How often each key was used. Empty if keys keep their names.
    uses: BTreeMap<String, u64>,
    /// How often all keys got new names at once.
    renamed: u64,
    found: BTreeMap<String, Option<String>>,
}

impl Generator {
    /// Creates a generator. A written value has at least `value_size` bytes. A key gets a new name with each use whose
    /// number is a multiple of `renamed_at`, which must not be 0. With `None`, keys keep their names.
    #[must_use]
    pub const fn new(value_size: usize, renamed_at: Option<u64>) -> Self {
        Self { value_size, renamed_at, uses: BTreeMap::new(), renamed: 0, found: BTreeMap::new() }
    }

    /// Returns the current name of `key`, and an operation on it without an answer. No other operation may have the
    /// same `number`.
    pub fn next(&mut self, key: &str, kind: Kind, number: u64) -> (String, Action) {
        let key = self.name(key);
        let action = match kind {
            Kind::Get => Action::get(),
            Kind::Put => Action::put(self.value(number)),
            Kind::Delete => Action::delete(),
            Kind::CompareAndSwap => {
                Action::compare_and_swap(self.found.get(&key).cloned().flatten(), self.value(number))
            }
            Kind::Append => Action::append(format!("{number}{END}")),
        };
        (key, action)
    }

    /// Gives all keys new names, for example after some operations with an unknown outcome: they make the search longer
    /// until the end of the history. Does nothing if keys keep their names.
    pub const fn rename_keys(&mut self) {
        self.renamed += 1;
    }

    /// Stores the value that a client has read or put. The next compare-and-swap on this key expects it. Without a
    /// stored value, the key must be absent.
    pub fn store(&mut self, key: &str, action: &Action) {
        match action {
            Action::Get { result } => _ = self.found.insert(key.to_owned(), result.clone()),
            Action::Put { value, .. } => _ = self.found.insert(key.to_owned(), Some(value.clone())),
            Action::Delete { .. } | Action::CompareAndSwap { .. } | Action::Append { .. } => {}
        }
    }

    fn name(&mut self, key: &str) -> String {
        let Some(renamed_at) = self.renamed_at else { return key.to_owned() };
        let uses = self.uses.entry(key.to_owned()).or_default();
        *uses += 1;
        format!("{key}.{}", *uses / renamed_at + self.renamed)
    }

    fn value(&self, number: u64) -> String {
        let number = number.to_string();
        let mut value = END.encode_utf8(&mut [0; 4]).repeat(self.value_size.max(number.len() + 1));
        value.replace_range(..number.len(), &number);
        value
    }
}

impl Action {
    /// A read without an answer.
    #[must_use]
    pub const fn get() -> Self {
        Self::Get { result: None }
    }

    /// A put without an answer.
    #[must_use]
    pub fn put(value: impl Into<String>) -> Self {
        Self::Put { value: value.into(), before: Before::default() }
    }

    /// A deletion without an answer.
    #[must_use]
    pub const fn delete() -> Self {
        Self::Delete { before: Before { existed: None, value: None } }
    }

    /// A compare-and-swap without an answer.
    #[must_use]
    pub fn compare_and_swap(expect: Option<String>, value: impl Into<String>) -> Self {
        Self::CompareAndSwap { expect, value: value.into(), swapped: false, before: Before::default() }
    }

    /// An append without an answer.
    #[must_use]
    pub fn append(suffix: impl Into<String>) -> Self {
        Self::Append { suffix: suffix.into(), before: Before::default() }
    }
}

/// The last character of each value and each appended text.
const END: char = '.';

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_contain_the_number_and_have_the_size() {
        let mut generator = Generator::new(5, None);
        for (number, value) in [(7, "7...."), (1234, "1234."), (123_456, "123456.")] {
            assert_eq!(generator.next("k", Kind::Put, number), ("k".into(), Action::put(value)));
        }
        assert_eq!(generator.next("k", Kind::Append, 7).1, Action::append("7."));
    }

    #[test]
    fn keys_get_new_names_after_some_uses_or_on_request() {
        let mut generator = Generator::new(0, Some(3));
        let names: Vec<_> = (0..7).map(|number| generator.next("k", Kind::Get, number).0).collect();
        assert_eq!(names, ["k.0", "k.0", "k.1", "k.1", "k.1", "k.2", "k.2"]);
        generator.rename_keys();
        assert_eq!(generator.next("k", Kind::Get, 7).0, "k.3");
        assert_eq!(generator.next("other", Kind::Get, 8).0, "other.1");
    }

    #[test]
    fn a_swap_expects_the_stored_value() {
        let mut generator = Generator::new(0, None);
        let mut expects = |stored: Option<Action>| {
            stored.into_iter().for_each(|action| generator.store("k", &action));
            let Action::CompareAndSwap { expect, .. } = generator.next("k", Kind::CompareAndSwap, 1).1 else {
                panic!()
            };
            expect
        };
        assert_eq!(expects(None), None);
        assert_eq!(expects(Some(Action::put("a"))), Some("a".into()));
        assert_eq!(expects(Some(Action::Get { result: Some("b".into()) })), Some("b".into()));
        assert_eq!(expects(Some(Action::get())), None);
    }
}
