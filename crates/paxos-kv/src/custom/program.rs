//! Describes the state machine versions that a node's program contains, and checks that changes to them are compatible.
//! The checks compare each type's *layout*, which is the structure of its binary encoding.

use alloc::{collections::BTreeMap, format, string::String};

use paxos_codec::{decode_long, encode_long, encoded_len};
use serde::{Deserialize, Serialize};

use super::layout::{Layout, Outline};
use crate::{Ask, Query};

/// The versions of a state machine that a program contains, and the layouts of their types. The default value stands
/// for a program whose library is too old to report this information, and counts as version 1.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "EncodedProgram", into = "EncodedProgram")]
pub struct Program {
    /// The layouts of the types, by version.
    pub(super) types: BTreeMap<u32, Types>,
}

/// The layouts of one version's types. Like [`Layout`], this is a stored format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Types<L = Layout> {
    pub(super) state: L,
    pub(super) commands: L,
    pub(super) queries: L,
    pub(super) answers: L,
}

/// The form in which a program is stored and sent: the outlines of its types, by version.
///
/// The full layouts are carried in an extra entry for [`LAYOUTS_KEY`]. Releases that know only outlines ignore that
/// entry, because they compare only the versions that they contain. They also preserve it in the backups that they take
/// and restore.
#[derive(Serialize, Deserialize)]
struct EncodedProgram(BTreeMap<u32, Types<Outline>>);

impl Program {
    /// Returns the program's newest version.
    #[must_use]
    pub fn version(&self) -> u32 {
        self.types.last_key_value().map_or(1, |(version, _)| *version)
    }

    /// Returns the request with which a client asks a node of the state machine `name` for its program. The node
    /// responds with an encoded `Option<Program>`. It is a stale read, so other nodes reject it as unreadable.
    #[doc(hidden)]
    #[must_use]
    pub fn request(name: &str) -> Ask {
        Ask::ReadStale(Query::Custom { query: format!("program:{name}").into_bytes().into() })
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
    pub fn incompatibility(&self) -> Option<String> {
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
        self.conflict_up_to(u32::MAX, other)
    }

    /// Like [`conflict`](Self::conflict), but ignores the versions after `last_version`.
    pub(super) fn conflict_up_to(&self, last_version: u32, other: &Self) -> Option<String> {
        let forbid_removal = false; // either program may be the one with the extra variants
        self.types.range(..=last_version).find_map(|(version, new)| {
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

    /// Whether both programs have the same commands, apart from their names, in every version that both contain.
    pub(super) fn has_same_commands(&self, other: &Self) -> bool {
        let forbid_removal = true;
        let extends = |old: &Types, new: &Types| old.commands.first_conflict(&new.commands, forbid_removal).is_none();
        self.types.iter().all(|(version, types)| {
            other
                .types
                .get(version)
                .is_none_or(|other_types| extends(types, other_types) && extends(other_types, types))
        })
    }
}

impl From<Program> for EncodedProgram {
    fn from(program: Program) -> Self {
        let mut outlines: BTreeMap<_, _> =
            program.types.iter().map(|(version, types)| (*version, types.convert())).collect();

        // In a program without versions, the extra entry would be taken for the newest version.
        if !outlines.is_empty()
            && let Ok(layouts) = encode_long(&program.types)
        {
            outlines.insert(LAYOUTS_KEY, Types { state: Outline::carrying(&layouts), ..Types::default() });
        }
        if !encoded_len(&outlines).is_ok_and(|length| length <= MAX_ENCODED_BYTES) {
            outlines.remove(&LAYOUTS_KEY);
        }
        Self(outlines)
    }
}

/// Uses the outlines only if the program carries no layouts. They detect fewer edits, so they are no substitute for
/// layouts that can't be decoded.
impl TryFrom<EncodedProgram> for Program {
    type Error = &'static str;

    fn try_from(EncodedProgram(mut outlines): EncodedProgram) -> Result<Self, Self::Error> {
        let Some(carrier) = outlines.remove(&LAYOUTS_KEY) else {
            return Ok(Self { types: outlines.iter().map(|(version, types)| (*version, types.convert())).collect() });
        };

        let bytes = carrier.state.carried_bytes().ok_or(INVALID_LAYOUTS_ERROR)?;
        let types: BTreeMap<u32, Types> = decode_long(&bytes).map_err(|_| INVALID_LAYOUTS_ERROR)?;
        if types.keys().eq(outlines.keys()) { Ok(Self { types }) } else { Err(INVALID_LAYOUTS_ERROR) }
    }
}

impl<L> Types<L> {
    /// Converts between layouts and outlines.
    fn convert<'a, T: From<&'a L>>(&'a self) -> Types<T> {
        let Self { state, commands, queries, answers } = self;
        Types { state: state.into(), commands: commands.into(), queries: queries.into(), answers: answers.into() }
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

/// The key of the entry that carries the full layouts. Versions start at 1, so none has this number.
const LAYOUTS_KEY: u32 = 0;
/// A program must fit in a 1 MiB response, so one that would be longer than this is reduced to its outlines.
const MAX_ENCODED_BYTES: usize = 1_000_000;

const INVALID_LAYOUTS_ERROR: &str = "the layouts of the state machine's types cannot be decoded";
const APPEND_VARIANTS_HINT: &str =
    "Leave the existing fields and variants as they are, and add new variants at the end of the enum";
pub(super) const RAISE_VERSION_HINT: &str =
    "To change the state type, keep the old type, raise VERSION in the new one, and implement `StateMachine::upgrade`";
