//! The essay's sentences and labels in one language, loaded from `essay/en.txt` or `essay/zh.txt`. To keep the text
//! translatable, the code always selects a whole sentence and fills in its placeholders, and never joins fragments.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
};

use paxos_messages::Ballot;
use paxos_process::NodeId;

use super::NO_OWNER;

/// The translated strings of one edition, parsed from lines such as `move-ask = {from} asks {to}`.
pub(super) struct StringTable {
    /// The template for each key.
    pub(super) templates: BTreeMap<&'static str, &'static str>,
    /// The keys that have been looked up, so that a test can find unused entries.
    pub(super) used_keys: RefCell<BTreeSet<String>>,
}

impl StringTable {
    /// Parses the text of a string table. Lines that start with `#` are comments.
    pub(super) fn new(source: &'static str) -> Self {
        let lines = source.lines().filter(|line| !line.starts_with('#'));
        let templates = lines.filter_map(|line| line.split_once(" = ")).collect();
        Self { templates, used_keys: RefCell::default() }
    }

    /// Returns the template for `key`, with each named placeholder replaced by its value. Usually called through
    /// [`localise`].
    ///
    /// Panics if the key is unknown or a placeholder is left unfilled.
    pub(super) fn render(&self, key: &str, arguments: &[(&str, &dyn Localise)]) -> String {
        let template = self.templates.get(key).unwrap_or_else(|| panic!("the table of words has no entry for {key:?}"));
        self.used_keys.borrow_mut().insert(key.to_owned());

        let mut text = (*template).to_owned();
        for (name, value) in arguments {
            text = text.replace(&format!("{{{name}}}"), &value.localised(self));
        }
        assert!(!text.contains('{'), "the entry for {key:?} has an unfilled placeholder: {text}");
        text
    }

    /// Joins sentences with the separator that this language uses.
    pub(super) fn paragraph(&self, sentences: impl IntoIterator<Item = String>) -> String {
        sentences
            .into_iter()
            .reduce(|first, second| localise!(self, "two-sentences", first, second))
            .unwrap_or_default()
    }
}

/// Looks up a string and fills in its placeholders. For example, `localise!(strings, "move-ask", from, to)` replaces
/// `{from}` and `{to}` with the values of these variables.
///
/// A variable's *name* selects its placeholder, so renaming one means updating both string tables as well.
macro_rules! localise {
    ($strings:expr, $key:expr $(, $variable:ident)*) => {
        $strings.render($key, &[$((stringify!($variable), &$variable)),*])
    };
}
pub(super) use localise;

/// A value that can fill a placeholder.
pub(super) trait Localise {
    /// Returns this value as text in the language of `strings`.
    fn localised(&self, strings: &StringTable) -> String;
}

/// Implements [`Localise`] for types that are written the same way in every language.
macro_rules! localise_with_display {
    ($($name:ty),*) => {$(
        impl Localise for $name {
            fn localised(&self, _: &StringTable) -> String {
                self.to_string()
            }
        }
    )*};
}
localise_with_display!(NodeId, usize, &str, String);

impl Localise for Ballot {
    /// Writes a ballot that doesn't identify its proposer as just its round.
    fn localised(&self, _: &StringTable) -> String {
        if self.node == NO_OWNER { format!("b{}", self.round) } else { self.to_string() }
    }
}
