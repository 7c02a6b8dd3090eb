//! What a node reports about its program, and the rules for changing a program.

use alloc::{collections::BTreeMap, format, string::String};

use serde::{Deserialize, Serialize};

use super::layout::Layout;

/// The versions of a state machine that a program contains, with the layouts of their types. The default is a program
/// that reports nothing, because its library is too old: it has version 1.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    pub(super) types: BTreeMap<u32, Types>,
}

/// The types of one version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Types {
    pub(super) state: Layout,
    pub(super) commands: Layout,
    pub(super) queries: Layout,
    pub(super) answers: Layout,
}

impl Program {
    /// The newest version.
    #[must_use]
    pub fn version(&self) -> u32 {
        self.types.last_key_value().map_or(1, |(version, _)| *version)
    }

    /// This program without its newest version. `None` if it has no other one.
    #[must_use]
    pub fn earlier(&self) -> Option<Self> {
        let mut types = self.types.clone();
        types.pop_last();
        (!types.is_empty()).then_some(Self { types })
    }

    /// If a version would misread the clients of the version before it: the reason, and what to do.
    #[must_use]
    pub fn mistake(&self) -> Option<String> {
        self.types.values().zip(self.types.iter().skip(1)).find_map(|(old, (version, new))| {
            let (what, how) = old.conflict(new, true)?;
            Some(format!(
                "the {what} of version {version} do not extend those of version {}: {how}. {APPEND}",
                version - 1
            ))
        })
    }

    /// If this program and `other` would read the bytes of one version differently: the reason, and what to do.
    #[must_use]
    pub fn conflict(&self, other: &Self) -> Option<String> {
        self.types.iter().find_map(|(version, new)| {
            let old = other.types.get(version)?;
            if let Some((what, how)) = old.conflict(new, false) {
                return Some(format!("the {what} of version {version} have changed: {how}. {APPEND}"));
            }
            let how = old.state.conflict(&new.state, false)?;
            Some(format!("the state of version {version} has changed: {how}. {RAISE}"))
        })
    }
}

impl Types {
    /// The first conflict in the types that clients use.
    fn conflict(&self, new: &Self, must_grow: bool) -> Option<(&'static str, String)> {
        let all = [
            ("commands", &self.commands, &new.commands),
            ("queries", &self.queries, &new.queries),
            ("answers", &self.answers, &new.answers),
        ];
        all.into_iter().find_map(|(what, old, new)| Some((what, old.conflict(new, must_grow)?)))
    }
}

const APPEND: &str = "Leave the existing variants as they are, and add new ones at the end of the enum";
pub(super) const RAISE: &str = "To change the state type, keep the old type, raise VERSION in the new one, and \
                                implement `StateMachine::upgrade`";
