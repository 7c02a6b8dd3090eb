//! The sentences and labels of one language. The code chooses a sentence and fills its gaps, and never joins fragments.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
};

use paxos_messages::Ballot;
use paxos_process::NodeId;

/// A table with lines such as `asks = {from} asks {to}`.
pub(super) struct Words {
    pub(super) patterns: BTreeMap<&'static str, &'static str>,
    /// The keys that were asked for, so that a test finds the others.
    pub(super) used: RefCell<BTreeSet<String>>,
}

impl Words {
    pub(super) fn new(table: &'static str) -> Self {
        let lines = table.lines().filter(|line| !line.starts_with('#'));
        Self { patterns: lines.filter_map(|line| line.split_once(" = ")).collect(), used: RefCell::default() }
    }

    /// The pattern with this key, with `gaps` filled in. [`say`] is the short way to call this.
    pub(super) fn fill(&self, key: &str, gaps: &[(&str, &dyn Spoken)]) -> String {
        let mut text =
            (*self.patterns.get(key).unwrap_or_else(|| panic!("the table of words has no entry for {key:?}")))
                .to_owned();
        self.used.borrow_mut().insert(key.to_owned());
        for (name, value) in gaps {
            text = text.replace(&format!("{{{name}}}"), &value.spoken(self));
        }
        assert!(!text.contains('{'), "the entry for {key:?} has an unfilled placeholder: {text}");
        text
    }

    pub(super) fn paragraph(&self, sentences: impl IntoIterator<Item = String>) -> String {
        sentences.into_iter().reduce(|first, second| say!(self, "two-sentences", first, second)).unwrap_or_default()
    }
}

/// `say!(words, "asks", from, to)` fills the gaps `{from}` and `{to}` with the variables of these names.
macro_rules! say {
    ($words:expr, $key:expr $(, $gap:ident)*) => {
        $words.fill($key, &[$((stringify!($gap), &$gap)),*])
    };
}
pub(super) use say;

/// What can fill a gap.
pub(super) trait Spoken {
    fn spoken(&self, words: &Words) -> String;
}

macro_rules! spoken_as_displayed {
    ($($name:ty),*) => {$(
        impl Spoken for $name {
            fn spoken(&self, _: &Words) -> String {
                self.to_string()
            }
        }
    )*};
}
spoken_as_displayed!(NodeId, usize, &str, String);

impl Spoken for Ballot {
    /// A ballot of node 0 is one without the name of its proposer.
    fn spoken(&self, _: &Words) -> String {
        if self.node == NodeId(0) { format!("b{}", self.round) } else { self.to_string() }
    }
}
