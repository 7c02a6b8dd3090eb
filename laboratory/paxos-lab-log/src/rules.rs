//! The rules that a student can replace. They are called through pointers, so a search is compiled only once.

use std::{
    any::Any,
    collections::BTreeMap,
    fmt,
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

use paxos_messages::{Ballot, Slot};
use paxos_process::{NodeId, NodeSet};

use crate::{
    Command, Entry, Numbered, Vote, answers,
    deliver::Log,
    members,
    read::{Leader, ReadId, Step},
    takeover::Promise,
};

/// The rules of a node. Each method replaces those of one lab.
#[derive(Clone)]
#[non_exhaustive]
#[expect(missing_docs, clippy::type_complexity, reason = "the starter of each lab explains its functions")]
pub struct Rules {
    pub acceptor: State,
    pub prepare: Arc<dyn Fn(&mut State, Ballot, Slot) -> Option<Vec<(Slot, Vote)>> + Send + Sync>,
    pub accept: Arc<dyn Fn(&mut State, Slot, Vote) -> bool + Send + Sync>,

    pub take_over: Arc<dyn Fn(Slot, &[Promise]) -> BTreeMap<Slot, Entry> + Send + Sync>,

    pub on_mark: Arc<dyn Fn(&mut Log, Ballot, Slot) -> Vec<Slot> + Send + Sync>,
    pub next_command: Arc<dyn Fn(&mut Log) -> Option<(Slot, Command)> + Send + Sync>,

    pub table: State,
    pub apply: Arc<dyn Fn(&mut State, bool, Numbered, &mut String) -> Option<String> + Send + Sync>,
    /// Replaces the table and the text with their snapshot.
    pub restore: Arc<dyn Fn(&mut State, &mut String) + Send + Sync>,

    pub reads: State,
    pub on_read: Arc<dyn Fn(&mut State, &Leader, ReadId) -> Step + Send + Sync>,
    pub on_confirm: Arc<dyn Fn(&mut State, &Leader, NodeId, u64) -> Vec<ReadId> + Send + Sync>,

    pub voters: Arc<dyn Fn(Slot, &members::Log<'_>, u64) -> Option<NodeSet> + Send + Sync>,
    pub may_propose: Arc<dyn Fn(NodeSet, NodeSet) -> bool + Send + Sync>,

    /// The nodes whose majority is enough for a leader in a slot, if these are not the voters. Only a lesson sets it.
    pub(crate) counted: Option<Arc<dyn Fn(NodeId, Slot) -> Option<NodeSet> + Send + Sync>>,
}

impl Rules {
    /// The solutions of all labs.
    #[must_use]
    pub fn correct() -> Self {
        use answers::{deliver, members, once, read, slots, takeover};
        // The methods below replace the rules that have a state.
        let rules = Self {
            acceptor: State::new(()),
            prepare: Arc::new(|_, _, _| None),
            accept: Arc::new(|_, _, _| false),
            take_over: Arc::new(takeover::take_over),
            on_mark: Arc::new(deliver::on_mark),
            next_command: Arc::new(deliver::next_command),
            table: State::new(()),
            apply: Arc::new(|_, _, _, _| None),
            restore: Arc::new(|_, _| {}),
            reads: State::new(()),
            on_read: Arc::new(|_, _, _| Step::Refuse),
            on_confirm: Arc::new(|_, _, _, _| Vec::new()),
            voters: Arc::new(members::voters),
            may_propose: Arc::new(members::may_propose),
            counted: None,
        };
        rules
            .slots(slots::Acceptor::default(), slots::prepare, slots::accept)
            .once(once::Table::default(), once::apply, once::snapshot)
            .read(read::Reads::default(), read::on_read, read::on_confirm)
    }

    /// Lab 7. Each node begins with a copy of `acceptor`.
    #[must_use]
    pub fn slots<A: Clone + Send + Sync + 'static>(
        self,
        acceptor: A,
        prepare: impl Fn(&mut A, Ballot, Slot) -> Option<Vec<(Slot, Vote)>> + Send + Sync + 'static,
        accept: impl Fn(&mut A, Slot, Vote) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self {
            acceptor: State::new(acceptor),
            prepare: Arc::new(move |state, ballot, from| prepare(state.for_call((ballot, from)), ballot, from)),
            accept: Arc::new(move |state, slot, vote| accept(state.for_call((slot, &vote)), slot, vote)),
            ..self
        }
    }

    /// Lab 8.
    #[must_use]
    pub fn takeover(self, rule: impl Fn(Slot, &[Promise]) -> BTreeMap<Slot, Entry> + Send + Sync + 'static) -> Self {
        Self { take_over: Arc::new(rule), ..self }
    }

    /// Lab 9.
    #[must_use]
    pub fn deliver(
        self,
        on_mark: impl Fn(&mut Log, Ballot, Slot) -> Vec<Slot> + Send + Sync + 'static,
        next_command: impl Fn(&mut Log) -> Option<(Slot, Command)> + Send + Sync + 'static,
    ) -> Self {
        Self { on_mark: Arc::new(on_mark), next_command: Arc::new(next_command), ..self }
    }

    /// Lab 10. Each node begins with a copy of `table`.
    #[must_use]
    pub fn once<T: Clone + Send + Sync + 'static>(
        self,
        table: T,
        apply: impl Fn(&mut T, bool, Numbered, &mut String) -> Option<String> + Send + Sync + 'static,
        snapshot: impl Fn(&T, &str) -> (T, String) + Send + Sync + 'static,
    ) -> Self {
        Self {
            table: State::new(table),
            apply: Arc::new(move |state, leads, command, text| {
                apply(state.for_call((leads, command)), leads, command, text)
            }),
            restore: Arc::new(move |state, text| {
                let table = state.for_call(());
                (*table, *text) = snapshot(table, text);
            }),
            ..self
        }
    }

    /// Lab 11. Each leader begins with a copy of `reads`.
    #[must_use]
    pub fn read<R: Clone + Send + Sync + 'static>(
        self,
        reads: R,
        on_read: impl Fn(&mut R, &Leader, ReadId) -> Step + Send + Sync + 'static,
        on_confirm: impl Fn(&mut R, &Leader, NodeId, u64) -> Vec<ReadId> + Send + Sync + 'static,
    ) -> Self {
        Self {
            reads: State::new(reads),
            on_read: Arc::new(move |state, leader, read| on_read(state.for_call((leader, read)), leader, read)),
            on_confirm: Arc::new(move |state, leader, from, question| {
                on_confirm(state.for_call((leader, from, question)), leader, from, question)
            }),
            ..self
        }
    }

    /// Lab 12.
    #[must_use]
    pub fn members(
        self,
        voters: impl Fn(Slot, &members::Log<'_>, u64) -> Option<NodeSet> + Send + Sync + 'static,
        may_propose: impl Fn(NodeSet, NodeSet) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self { voters: Arc::new(voters), may_propose: Arc::new(may_propose), ..self }
    }
}

/// A value of a type that the student has defined.
///
/// Two states are equal if the same calls have led to them. So the type needs neither `Eq` nor `Hash`, and the size of
/// a search does not depend on how an answer is written.
#[derive(Clone)]
pub struct State {
    value: Arc<dyn Any + Send + Sync>,
    /// A hash of the arguments of all calls.
    calls: u64,
}

impl State {
    fn new(value: impl Any + Send + Sync) -> Self {
        Self { value: Arc::new(value), calls: 0 }
    }

    /// The value, for a call with these arguments. It is copied first if another state shares it.
    fn for_call<T: Any + Clone + Send + Sync>(&mut self, arguments: impl Hash) -> &mut T {
        let mut hash = DefaultHasher::new();
        (self.calls, arguments).hash(&mut hash);
        self.calls = hash.finish();
        if Arc::get_mut(&mut self.value).is_none() {
            self.value = Arc::new(self.value.downcast_ref::<T>().expect("a rule gets its own state").clone());
        }
        Arc::get_mut(&mut self.value).and_then(|value| value.downcast_mut()).expect("a rule gets its own state")
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.calls == other.calls
    }
}

impl Eq for State {}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.calls.hash(hasher);
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "State({:x})", self.calls)
    }
}
