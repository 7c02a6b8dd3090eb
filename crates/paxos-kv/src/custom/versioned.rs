//! A state machine together with its earlier versions, of which one is in effect.
//!
//! An updated node runs the earlier type itself until the log raises the version. So it has the same states, answers
//! and snapshots as a node that is not updated, and an old log keeps its meaning. The idea is that of the machine
//! versions in RabbitMQ's library `ra`.

use alloc::{borrow::Cow, boxed::Box, format, string::String, vec::Vec};
use core::panic::{RefUnwindSafe, UnwindSafe};

use paxos_members::Function;
use paxos_messages::Bytes;

use super::{
    StateMachine,
    encoding::{asked, chosen, decoded, encoded},
    erased::{AnyMachine, AnySaving, Earlier, Upgrade},
    layout::Layout,
    program::{Program, Types},
    saving::{self, Saving},
};
use crate::{Failure, Found, Query, wire::Reader};

impl<M: StateMachine> Upgrade<M> {
    /// `convert` makes the new state from that of the previous version. Like `apply`, it must be deterministic, and
    /// must not panic.
    #[must_use]
    pub fn with<Old: StateMachine>(convert: fn(Old) -> M) -> Self {
        const { assert!(Old::VERSION + 1 == M::VERSION, "set VERSION to the VERSION of the old type plus 1") };
        assert!(Old::NAME == M::NAME, "all versions must have the same NAME: change {} to {}", M::NAME, Old::NAME);
        Self(Some(Box::new(Previous { state: Versioned::default(), convert: Function(convert) })))
    }
}

impl Program {
    /// The program with the state machine `M`.
    #[must_use]
    pub fn of<M: StateMachine>() -> Self {
        let types = |version| Some((version, Versioned::<M>::begin(version).in_effect()?.types()));
        Self { types: (1..=M::VERSION).rev().map_while(types).collect() }
    }
}

/// The state, in the type of the version that is in effect.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Versioned<M> {
    pub(super) version: u32,
    /// This is the default until the version of `M` is in effect.
    pub(super) newest: M,
    earlier: Option<Box<dyn Earlier<M>>>,
}

/// The state before the first command, when the log has not yet shown with which version it begins.
impl<M: Default> Default for Versioned<M> {
    fn default() -> Self {
        Self { version: 1, newest: M::default(), earlier: None }
    }
}

// The box would take these traits from `Custom`.
impl<M: UnwindSafe> UnwindSafe for Versioned<M> {}
impl<M: RefUnwindSafe> RefUnwindSafe for Versioned<M> {}

impl<M: StateMachine> Versioned<M> {
    /// The default state of this version.
    pub(super) fn begin(version: u32) -> Self {
        const { assert!(0 < M::VERSION, "VERSION must be at least 1") };
        let mut earlier = M::upgrade().0.filter(|_| version < M::VERSION);
        earlier.iter_mut().for_each(|earlier| earlier.begin(version));
        Self { version, newest: M::default(), earlier }
    }

    /// Upgrades the state step by step, up to this version.
    pub(super) fn raise(&mut self, version: u32) {
        self.version = version;
        if let Some(earlier) = self.earlier.take_if(|_| M::VERSION <= version) {
            self.newest = earlier.upgraded();
        }
        self.earlier.iter_mut().for_each(|earlier| earlier.raise(version));
    }

    /// The state machine of the version in effect, if this program has it.
    pub(super) fn in_effect(&self) -> Option<&dyn AnyMachine> {
        if self.version == M::VERSION { Some(&self.newest) } else { self.earlier.as_ref()?.in_effect() }
    }

    /// The same to change it. The error says what to do.
    pub(super) fn in_effect_mut(&mut self) -> Result<&mut dyn AnyMachine, String> {
        let (version, name, own) = (self.version, M::NAME, M::VERSION);
        if version == own {
            return Ok(&mut self.newest);
        }
        self.earlier.as_mut().and_then(|earlier| earlier.in_effect_mut()).ok_or_else(|| {
            let remedy = if own < version {
                "Start this node with the newest program"
            } else {
                "Keep the type of every version since then, and convert each one in the next version's \
                 `StateMachine::upgrade`"
            };
            format!("the data was written by version {version} of {name}, but this program has version {own}. {remedy}")
        })
    }

    /// The state machine that answers queries and is saved. Before the first command, it is the newest one.
    pub(super) fn current(&self) -> &dyn AnyMachine {
        self.in_effect().unwrap_or(&self.newest)
    }

    /// The state as it would be after all upgrades.
    pub(super) fn view(&self) -> Cow<'_, M> {
        self.earlier.clone().map_or(Cow::Borrowed(&self.newest), |earlier| Cow::Owned(earlier.upgraded()))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Previous<Old, M> {
    state: Versioned<Old>,
    convert: Function<fn(Old) -> M>,
}

impl<Old: StateMachine, M: StateMachine> Earlier<M> for Previous<Old, M> {
    fn in_effect(&self) -> Option<&dyn AnyMachine> {
        self.state.in_effect()
    }

    fn in_effect_mut(&mut self) -> Option<&mut dyn AnyMachine> {
        self.state.in_effect_mut().ok()
    }

    fn begin(&mut self, version: u32) {
        self.state = Versioned::begin(version);
    }

    fn raise(&mut self, version: u32) {
        self.state.raise(version);
    }

    fn upgraded(mut self: Box<Self>) -> M {
        self.state.raise(Old::VERSION);
        self.convert.0(self.state.newest)
    }

    fn cloned(&self) -> Box<dyn Earlier<M>> {
        Box::new(self.clone())
    }
}

impl<M: StateMachine> AnyMachine for M {
    fn knows(&self, command: &[u8]) -> bool {
        decoded::<M, M::Command>(command).is_ok()
    }

    fn knows_query(&self, query: &Query<&[u8]>) -> bool {
        asked::<M>(query).is_ok()
    }

    fn execute(&mut self, command: &[u8]) -> Option<Bytes> {
        encoded(&self.apply(chosen::<M>(command))).ok()
    }

    fn answer(&self, query: &Query<&[u8]>) -> Result<Found, Failure> {
        Ok(Found::Value(encoded(&self.read(asked::<M>(query)?)).ok()))
    }

    fn save(&self, head: Vec<u8>) -> (Box<dyn AnySaving>, usize) {
        let (saving, length) = Saving::new(head, self);
        (Box::new(saving), length)
    }

    fn restore(&mut self, parts: &mut Reader<'_>) -> Result<(), String> {
        saving::join_parts(parts).map(|machine| *self = machine)
    }

    fn content(&self) -> Option<u64> {
        saving::hash(self)
    }

    fn types(&self) -> Types {
        Types {
            state: Layout::of::<M>(),
            commands: Layout::of::<M::Command>(),
            queries: Layout::of::<M::Query>(),
            answers: Layout::of::<M::Answer>(),
        }
    }
}

impl<M: StateMachine> AnySaving for Saving<M> {
    fn write(&mut self, out: &mut Vec<u8>, end: usize) -> bool {
        self.write(out, end)
    }

    fn cloned(&self) -> Box<dyn AnySaving> {
        Box::new(self.clone())
    }
}
