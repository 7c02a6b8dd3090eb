//! The rules that a student can replace. They are stored as trait objects, so that the search code is compiled only
//! once and doesn't depend on a student's types.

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

/// The rules that a node follows. Start with [`correct`](Self::correct), then call a lab's method to replace that lab's
/// rules.
#[derive(Clone)]
#[non_exhaustive]
#[expect(missing_docs, clippy::type_complexity, reason = "the starter of each lab explains its functions")]
pub struct Rules {
    // Lab 7: the acceptor.
    pub acceptor: State,
    pub prepare: Arc<dyn Fn(&mut State, Ballot, Slot) -> Option<Vec<(Slot, Vote)>> + Send + Sync>,
    pub accept: Arc<dyn Fn(&mut State, Slot, Vote) -> bool + Send + Sync>,

    // Lab 8: the leader's takeover.
    pub take_over: Arc<dyn Fn(Slot, &[Promise]) -> BTreeMap<Slot, Entry> + Send + Sync>,

    // Lab 9: the learner. A mark is a heartbeat's report that all slots below a given one are chosen.
    pub on_mark: Arc<dyn Fn(&mut Log, Ballot, Slot) -> Vec<Slot> + Send + Sync>,
    pub next_command: Arc<dyn Fn(&mut Log) -> Option<(Slot, Command)> + Send + Sync>,

    // Lab 10: deduplication. The `bool` says whether this node is the leader.
    pub table: State,
    pub apply: Arc<dyn Fn(&mut State, bool, Numbered, &mut String) -> Option<String> + Send + Sync>,
    /// Replaces the client table and the text with a snapshot of them.
    pub restore: Arc<dyn Fn(&mut State, &mut String) + Send + Sync>,

    // Lab 11: reads.
    pub reads: State,
    pub on_read: Arc<dyn Fn(&mut State, &Leader, ReadId) -> Step + Send + Sync>,
    pub on_confirm: Arc<dyn Fn(&mut State, &Leader, NodeId, u64) -> Vec<ReadId> + Send + Sync>,

    // Lab 12: membership changes.
    pub voters: Arc<dyn Fn(Slot, &members::Log<'_>, u64) -> Option<NodeSet> + Send + Sync>,
    pub may_propose: Arc<dyn Fn(NodeSet, NodeSet) -> bool + Send + Sync>,

    /// Given a leader and a slot, returns the nodes whose votes the leader counts if they differ from the slot's
    /// voters. Only a lesson sets this.
    pub(crate) voters_override: Option<Arc<dyn Fn(NodeId, Slot) -> Option<NodeSet> + Send + Sync>>,
}

impl Rules {
    /// Returns the reference solutions to all labs.
    #[must_use]
    pub fn correct() -> Self {
        use answers::{deliver, members, once, read, slots, takeover};

        // The rules that keep state start as placeholders, which the calls below replace.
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
            voters_override: None,
        };

        rules
            .slots(slots::Acceptor::default(), slots::prepare, slots::accept)
            .once(once::Table::default(), once::apply, once::snapshot)
            .read(read::Reads::default(), read::on_read, read::on_confirm)
    }

    /// Replaces the acceptor's rules (lab 7). Each node starts with a copy of `acceptor`.
    #[must_use]
    pub fn slots<A: Clone + Send + Sync + 'static>(
        self,
        acceptor: A,
        prepare: impl Fn(&mut A, Ballot, Slot) -> Option<Vec<(Slot, Vote)>> + Send + Sync + 'static,
        accept: impl Fn(&mut A, Slot, Vote) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self {
            acceptor: State::new(acceptor),
            prepare: Arc::new(move |state, ballot, first_slot| {
                prepare(state.record_call((ballot, first_slot)), ballot, first_slot)
            }),
            accept: Arc::new(move |state, slot, vote| accept(state.record_call((slot, &vote)), slot, vote)),
            ..self
        }
    }

    /// Replaces the rule for what a new leader proposes (lab 8).
    #[must_use]
    pub fn takeover(self, rule: impl Fn(Slot, &[Promise]) -> BTreeMap<Slot, Entry> + Send + Sync + 'static) -> Self {
        Self { take_over: Arc::new(rule), ..self }
    }

    /// Replaces the rules for learning and delivering values (lab 9).
    #[must_use]
    pub fn deliver(
        self,
        on_mark: impl Fn(&mut Log, Ballot, Slot) -> Vec<Slot> + Send + Sync + 'static,
        next_command: impl Fn(&mut Log) -> Option<(Slot, Command)> + Send + Sync + 'static,
    ) -> Self {
        Self { on_mark: Arc::new(on_mark), next_command: Arc::new(next_command), ..self }
    }

    /// Replaces the rules for deduplicating commands (lab 10). Each node starts with a copy of `table`.
    #[must_use]
    pub fn once<T: Clone + Send + Sync + 'static>(
        self,
        table: T,
        apply: impl Fn(&mut T, bool, Numbered, &mut String) -> Option<String> + Send + Sync + 'static,
        snapshot: impl Fn(&T, &str) -> (T, String) + Send + Sync + 'static,
    ) -> Self {
        Self {
            table: State::new(table),
            apply: Arc::new(move |state, is_leader, command, text| {
                apply(state.record_call((is_leader, command)), is_leader, command, text)
            }),
            restore: Arc::new(move |state, text| {
                let table = state.record_call(());
                (*table, *text) = snapshot(table, text);
            }),
            ..self
        }
    }

    /// Replaces the rules for serving reads (lab 11). Each leader starts with a copy of `reads`.
    #[must_use]
    pub fn read<R: Clone + Send + Sync + 'static>(
        self,
        reads: R,
        on_read: impl Fn(&mut R, &Leader, ReadId) -> Step + Send + Sync + 'static,
        on_confirm: impl Fn(&mut R, &Leader, NodeId, u64) -> Vec<ReadId> + Send + Sync + 'static,
    ) -> Self {
        Self {
            reads: State::new(reads),
            on_read: Arc::new(move |state, leader, read| on_read(state.record_call((leader, read)), leader, read)),
            on_confirm: Arc::new(move |state, leader, from, question| {
                on_confirm(state.record_call((leader, from, question)), leader, from, question)
            }),
            ..self
        }
    }

    /// Replaces the rules for membership changes (lab 12).
    #[must_use]
    pub fn members(
        self,
        voters: impl Fn(Slot, &members::Log<'_>, u64) -> Option<NodeSet> + Send + Sync + 'static,
        may_propose: impl Fn(NodeSet, NodeSet) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self { voters: Arc::new(voters), may_propose: Arc::new(may_propose), ..self }
    }
}

/// The state of a rule, stored as a type-erased value of the student's own type.
///
/// Two states are equal if the same sequence of calls produced them. The student's type therefore needs neither `Eq`
/// nor `Hash`, and the size of a search doesn't depend on how an answer is written.
#[derive(Clone)]
pub struct State {
    value: Arc<dyn Any + Send + Sync>,
    /// A hash of all the calls that [`Self::record_call`] has recorded.
    history_hash: u64,
}

impl State {
    fn new(value: impl Any + Send + Sync) -> Self {
        Self { value: Arc::new(value), history_hash: 0 }
    }

    /// Adds a call with these `arguments` to the history, and returns the value for the rule to modify. The value is
    /// cloned first if another `State` shares it.
    fn record_call<T: Any + Clone + Send + Sync>(&mut self, arguments: impl Hash) -> &mut T {
        let mut hasher = DefaultHasher::new();
        (self.history_hash, arguments).hash(&mut hasher);
        self.history_hash = hasher.finish();

        if Arc::get_mut(&mut self.value).is_none() {
            self.value = Arc::new(self.value.downcast_ref::<T>().expect("a rule gets its own state").clone());
        }
        Arc::get_mut(&mut self.value).and_then(|value| value.downcast_mut()).expect("a rule gets its own state")
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.history_hash == other.history_hash
    }
}

impl Eq for State {}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let Self { value: _, history_hash } = self;
        history_hash.hash(hasher);
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "State({:x})", self.history_hash)
    }
}
