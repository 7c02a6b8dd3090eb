//! Generates client operations whose history can be checked quickly.
//!
//! The linearizability checker searches for a valid order of each key's operations. That search is fast if a key has
//! few operations and all of its writes have distinct values. Each written value therefore contains the operation's
//! number, and each key is renamed after a certain number of uses: `k.0` becomes `k.1`, which the store sees as a fresh
//! key.
//!
//! This file also has the constructors for an [`Action`] whose result isn't known yet.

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

/// Generates client operations that write unique values. The caller picks the key and the [`Kind`] of each operation,
/// usually with a seeded random number generator.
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
    min_value_bytes: usize,
    /// The number of uses after which a key is renamed, or `None` if renaming is disabled.
    uses_per_name: Option<u64>,
    /// The number of times that each key has been used. Empty if renaming is disabled.
    use_counts: BTreeMap<String, u64>,
    /// The number of calls to [`rename_keys`](Self::rename_keys).
    forced_renames: u64,
    /// The last value that was read or put for each key, which the next compare-and-swap will expect.
    last_values: BTreeMap<String, Option<String>>,
}

impl Generator {
    /// Creates a generator whose put and compare-and-swap values are at least `value_size` bytes long. A key is
    /// renamed whenever its use count reaches a multiple of `uses_per_name`, which must not be 0. `None` disables
    /// renaming.
    #[must_use]
    pub const fn new(value_size: usize, uses_per_name: Option<u64>) -> Self {
        Self {
            min_value_bytes: value_size,
            uses_per_name,
            use_counts: BTreeMap::new(),
            forced_renames: 0,
            last_values: BTreeMap::new(),
        }
    }

    /// Returns the current name of `key` and an operation on it, with the result not yet filled in. `operation_number`
    /// must be unique to this operation.
    pub fn next(&mut self, key: &str, kind: Kind, operation_number: u64) -> (String, Action) {
        let key = self.use_key(key);
        let action = match kind {
            Kind::Get => Action::get(),
            Kind::Put => Action::put(self.unique_value(operation_number)),
            Kind::Delete => Action::delete(),
            Kind::CompareAndSwap => Action::compare_and_swap(
                self.last_values.get(&key).cloned().flatten(),
                self.unique_value(operation_number),
            ),
            Kind::Append => Action::append(format!("{operation_number}{DELIMITER}")),
        };
        (key, action)
    }

    /// Renames all keys, unless renaming is disabled. This is useful after operations with an unknown outcome, because
    /// they slow down the search for the rest of a key's history.
    pub const fn rename_keys(&mut self) {
        self.forced_renames += 1;
    }

    /// Remembers the value that a client has read or put, so that the next compare-and-swap on `key` expects it. If no
    /// value has been remembered, the compare-and-swap expects the key to be absent.
    pub fn store(&mut self, key: &str, action: &Action) {
        match action {
            Action::Get { result } => _ = self.last_values.insert(key.to_owned(), result.clone()),
            Action::Put { value, .. } => _ = self.last_values.insert(key.to_owned(), Some(value.clone())),
            Action::Delete { .. } | Action::CompareAndSwap { .. } | Action::Append { .. } => {}
        }
    }

    /// Counts a use of `key` and returns its current name.
    fn use_key(&mut self, key: &str) -> String {
        let Some(uses_per_name) = self.uses_per_name else { return key.to_owned() };
        let uses = self.use_counts.entry(key.to_owned()).or_default();
        *uses += 1;
        format!("{key}.{}", *uses / uses_per_name + self.forced_renames)
    }

    /// Returns `number` followed by at least one delimiter, padded with more delimiters to `min_value_bytes` bytes.
    fn unique_value(&self, number: u64) -> String {
        let digits = number.to_string();
        let length = self.min_value_bytes.max(digits.len() + 1);
        let mut value = DELIMITER.encode_utf8(&mut [0; 4]).repeat(length);
        value.replace_range(..digits.len(), &digits);
        value
    }
}

impl Action {
    /// Creates a read whose result is not yet filled in.
    #[must_use]
    pub const fn get() -> Self {
        Self::Get { result: None }
    }

    /// Creates a put whose result is not yet filled in.
    #[must_use]
    pub fn put(value: impl Into<String>) -> Self {
        Self::Put { value: value.into(), before: Before::default() }
    }

    /// Creates a delete whose result is not yet filled in.
    #[must_use]
    pub const fn delete() -> Self {
        Self::Delete { before: Before { existed: None, value: None } }
    }

    /// Creates a compare-and-swap whose result is not yet filled in.
    #[must_use]
    pub fn compare_and_swap(expect: Option<String>, value: impl Into<String>) -> Self {
        Self::CompareAndSwap { expect, value: value.into(), swapped: false, before: Before::default() }
    }

    /// Creates an append whose result is not yet filled in.
    #[must_use]
    pub fn append(suffix: impl Into<String>) -> Self {
        Self::Append { suffix: suffix.into(), before: Before::default() }
    }
}

/// The last character of every generated value and suffix.
const DELIMITER: char = '.';

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_contain_the_operation_number_and_are_padded() {
        let mut generator = Generator::new(5, None);
        for (number, value) in [(7, "7...."), (1234, "1234."), (123_456, "123456.")] {
            assert_eq!(generator.next("k", Kind::Put, number), ("k".into(), Action::put(value)));
        }
        assert_eq!(generator.next("k", Kind::Append, 7).1, Action::append("7."));
    }

    #[test]
    fn keys_are_renamed_periodically_and_on_request() {
        let mut generator = Generator::new(0, Some(3));
        let names: Vec<_> = (0..7).map(|number| generator.next("k", Kind::Get, number).0).collect();
        assert_eq!(names, ["k.0", "k.0", "k.1", "k.1", "k.1", "k.2", "k.2"]);

        generator.rename_keys();
        assert_eq!(generator.next("k", Kind::Get, 7).0, "k.3");
        assert_eq!(generator.next("other", Kind::Get, 8).0, "other.1");
    }

    #[test]
    fn compare_and_swap_expects_the_last_stored_value() {
        let mut generator = Generator::new(0, None);
        let mut expected_after = |last_action: Option<Action>| {
            if let Some(action) = last_action {
                generator.store("k", &action);
            }
            let Action::CompareAndSwap { expect, .. } = generator.next("k", Kind::CompareAndSwap, 1).1 else {
                panic!()
            };
            expect
        };

        assert_eq!(expected_after(None), None);
        assert_eq!(expected_after(Some(Action::put("a"))), Some("a".into()));
        assert_eq!(expected_after(Some(Action::Get { result: Some("b".into()) })), Some("b".into()));
        assert_eq!(expected_after(Some(Action::get())), None);
    }
}
