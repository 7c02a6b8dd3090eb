//! Describes the state machine versions that a node's program contains, and checks that changes to them are compatible.
//! The checks compare each type's *layout*, which is the structure of its binary encoding.

use alloc::{collections::BTreeMap, format, string::String};

use serde::{Deserialize, Serialize};

use super::layout::Layout;

/// The versions of a state machine that a program contains, and the layouts of their types. The default value stands
/// for a program whose library is too old to report this information, and counts as version 1.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Program {
    /// The layouts of the types, by version.
    pub(super) types: BTreeMap<u32, Types>,
}

/// The layouts of one version's types.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Types {
    pub(super) state: Layout,
    pub(super) commands: Layout,
    pub(super) queries: Layout,
    pub(super) answers: Layout,
}

impl Program {
    /// Returns the program's newest version.
    #[must_use]
    pub fn version(&self) -> u32 {
        self.types.last_key_value().map_or(1, |(version, _)| *version)
    }

    /// Returns this program without its newest version, or `None` if it has no earlier version.
    #[must_use]
    pub fn earlier(&self) -> Option<Self> {
        let mut types = self.types.clone();
        types.pop_last();
        if types.is_empty() { None } else { Some(Self { types }) }
    }

    /// Checks that each version is compatible with clients of the previous version. If one isn't, returns a message
    /// that gives the reason and the fix.
    #[must_use]
    pub fn mistake(&self) -> Option<String> {
        let forbid_removal = true;
        let mut consecutive_versions = self.types.values().zip(self.types.iter().skip(1));
        consecutive_versions.find_map(|(old, (version, new))| {
            let (kind, difference) = old.first_conflict(new, forbid_removal)?;
            Some(format!(
                "the {kind} of version {version} do not extend those of version {}: {difference}. \
                 {APPEND_VARIANTS_HINT}",
                version - 1
            ))
        })
    }

    /// Checks that this program and `other` agree on the types of every version that both contain. If they would decode
    /// the same bytes differently, returns a message that gives the reason and the fix.
    #[must_use]
    pub fn conflict(&self, other: &Self) -> Option<String> {
        let forbid_removal = false; // either program may be the one with the extra variants
        self.types.iter().find_map(|(version, new)| {
            let old = other.types.get(version)?;
            if let Some((kind, difference)) = old.first_conflict(new, forbid_removal) {
                return Some(format!(
                    "the {kind} of version {version} have changed: {difference}. {APPEND_VARIANTS_HINT}"
                ));
            }

            let difference = old.state.first_conflict(&new.state, forbid_removal)?;
            Some(format!("the state of version {version} has changed: {difference}. {RAISE_VERSION_HINT}"))
        })
    }
}

impl Types {
    /// Finds the first conflict in the types that clients use. Returns the kind of type and a description of the
    /// difference. If `forbid_removal` is set, `new` must keep all the enum variants.
    fn first_conflict(&self, new: &Self, forbid_removal: bool) -> Option<(&'static str, String)> {
        let layouts = [
            ("commands", &self.commands, &new.commands),
            ("queries", &self.queries, &new.queries),
            ("answers", &self.answers, &new.answers),
        ];
        layouts.into_iter().find_map(|(kind, old, new)| Some((kind, old.first_conflict(new, forbid_removal)?)))
    }
}

const APPEND_VARIANTS_HINT: &str = "Leave the existing variants as they are, and add new ones at the end of the enum";
pub(super) const RAISE_VERSION_HINT: &str =
    "To change the state type, keep the old type, raise VERSION in the new one, and implement `StateMachine::upgrade`";
