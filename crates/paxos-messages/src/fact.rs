//! Facts: what the messages and outputs of a run mean for the safety of Paxos.
//!
//! Each protocol implements [`Observed`] to translate its own messages into [`Fact`]s, which lets all protocols share
//! the same invariants, trace format and history type. A *checker* is any tool that tests those invariants, such as the
//! simulator or the model checker. It also inspects each acceptor's durable state, its [`Memory`].

use alloc::{string::String, vec::Vec};

use paxos_process::{NodeSet, Process, Value};

use crate::{Ballot, CommandId, Phase, Slot, Vote};

/// An event that matters for safety, derived from a node's message or output and passed to the checkers. The phases are
/// those of Lamport's specification.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Fact<V> {
    /// Phase 1a: a proposer opens a ballot.
    Opened {
        /// The new ballot.
        ballot: Ballot,
    },
    /// Phase 1b: an acceptor promises a ballot and reports its votes.
    Promised {
        /// The promised ballot.
        ballot: Ballot,
        /// The first slot of the report. All slots below it are chosen, or the proposer did not ask for them.
        from: Slot,
        /// The acceptor's highest vote in each reported slot.
        votes: Vec<(Slot, Vote<V>)>,
    },
    /// Phase 2a: an elected proposer proposes a value.
    Proposed {
        /// The slot of the proposal.
        slot: Slot,
        /// The ballot in which the proposer was elected.
        ballot: Ballot,
        /// The proposed value.
        value: V,
        /// The acceptors whose promises elected the proposer.
        quorum: NodeSet,
    },
    /// Phase 2b: an acceptor votes.
    Voted {
        /// The slot of the vote.
        slot: Slot,
        /// The vote.
        vote: Vote<V>,
    },
    /// Phase 2b for many slots: an acceptor votes in consecutive slots starting at `from`. In Raft, a single message is
    /// a vote for a whole log.
    VotedAll {
        /// The ballot of the votes.
        ballot: Ballot,
        /// The first slot.
        from: Slot,
        /// The values, one for each slot.
        values: Vec<V>,
    },
    /// Several facts at once, in this order. Used when one message concerns many slots or is both a vote and a promise.
    /// `World` in `paxos-sim` passes each fact to the checkers separately.
    All(Vec<Self>),
    /// A learner considers a value chosen.
    Learned {
        /// The slot of the value.
        slot: Slot,
        /// The chosen value.
        value: V,
    },
    /// A learner has installed a snapshot, which replaces all slots below `upto`.
    Installed {
        /// The first slot that is not in the snapshot.
        upto: Slot,
    },
    /// A node reports that a read may be served from the values it has delivered so far.
    Answered {
        /// The application's ID for the read.
        read: u64,
    },
    /// A node considers a command committed with these dependencies. Used only by protocols whose commands have
    /// [owners](Observed::HAS_OWNERS), such as Egalitarian Paxos.
    Depends {
        /// The slot of the command.
        slot: Slot,
        /// The command's key as text, or `None` if it reads all keys.
        key: Option<String>,
        /// Whether the command can modify its key.
        writes: bool,
        /// The highest dependency for each owner, which also stands for all of that owner's earlier commands.
        deps: Vec<CommandId>,
    },
    /// A node has executed a command. Used only by protocols whose commands have [owners](Observed::HAS_OWNERS).
    Executed {
        /// The slot of the command.
        slot: Slot,
        /// The command's result as text.
        answer: String,
    },
}

/// The durable state of an acceptor: everything that its safety depends on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Memory<V> {
    /// The highest ballot promised for all slots, whether through a promise or a vote.
    pub promised: Option<Ballot>,
    /// The highest promised ballot for each slot, in slot order, if the protocol makes a separate promise for each slot
    /// ([`Observed::PROMISES_EACH_SLOT`]). Empty otherwise.
    pub promises: Vec<(Slot, Ballot)>,
    /// The first slot whose votes are still stored. All slots below it are known to be chosen.
    pub from: Slot,
    /// The highest vote in each slot from `from` on, in slot order.
    pub votes: Vec<(Slot, Vote<V>)>,
}

impl<V> Memory<V> {
    /// The highest ballot promised in `slot`.
    #[must_use]
    pub fn promised_in(&self, slot: Slot) -> Option<Ballot> {
        self.promised.max(find_by_slot(&self.promises, slot).copied())
    }

    /// The highest vote in `slot`.
    #[must_use]
    pub fn vote_in(&self, slot: Slot) -> Option<&Vote<V>> {
        find_by_slot(&self.votes, slot)
    }
}

/// Finds the item for `slot`. It tries a binary search first and falls back to a linear scan, so `items` doesn't have
/// to be sorted.
fn find_by_slot<T>(items: &[(Slot, T)], slot: Slot) -> Option<&T> {
    let position = items.binary_search_by_key(&slot, |(item_slot, _)| *item_slot).ok();
    let position = position.or_else(|| items.iter().position(|(item_slot, _)| *item_slot == slot))?;
    let (_, item) = &items[position];
    Some(item)
}

/// A process that can be checked, because it translates its messages and outputs into [`Fact`]s.
///
/// The main methods are [`said`](Self::said) for sent messages, [`told`](Self::told) for outputs and
/// [`wanted`](Self::wanted) for requests. A fact describes what the process sends or reports. A report such as "this
/// value is chosen" may be wrong, so the checker verifies it against the votes.
pub trait Observed: Process {
    /// The type of the values that the protocol chooses, which Lamport calls *decrees*.
    type Decree: Value;

    /// Whether an acceptor may give up a vote when a leader with a higher ballot requires it. In Raft, a leader can
    /// truncate its followers' logs. In CASPaxos, a vote replaces a whole register, which the checkers view as a log.
    /// No other protocol allows this.
    const GIVES_UP_VOTES: bool = false;

    /// Whether a promise applies to only one slot, because each slot is a separate instance of Paxos. If one election
    /// covers the whole log, a promise applies to all slots.
    const PROMISES_EACH_SLOT: bool = false;

    /// Whether each slot represents a [command owned by one node](CommandId::of), as in Egalitarian Paxos. If so, the
    /// slots are unordered, and the fast ballot can choose a value only with the owner's vote. The `from` field
    /// returned by [`memory_of`](Self::memory_of) must then indicate whether a slot is known to be chosen.
    const HAS_OWNERS: bool = false;

    /// Translates `message` into the fact that becomes true when it is sent. Returns `None` if there is no such fact,
    /// as for a refusal. This is called right after the step that creates the message, although the message may not be
    /// sent until after the sync.
    fn said(&self, message: &Self::Message) -> Option<Fact<Self::Decree>>;

    /// Translates `output` into the fact that it reports to the application, if there is one.
    fn told(&self, output: &Self::Output) -> Option<Fact<Self::Decree>>;

    /// The value that `request` proposes. `None` for requests that propose nothing, such as reads.
    fn wanted(request: &Self::Request) -> Option<Self::Decree>;

    /// Returns `value` as the application requested it, without anything that the nodes have attached, such as
    /// dependencies. Returns `None` by default, for protocols that attach nothing.
    fn as_requested(_value: &Self::Decree) -> Option<Self::Decree> {
        None
    }

    /// The ID of the read that `request` starts, if it is a read: see [`Fact::Answered`].
    fn read(_request: &Self::Request) -> Option<u64> {
        None
    }

    /// Values that can be chosen even though no application has proposed them, such as a no-op.
    fn implicit_values() -> Vec<Self::Decree> {
        Vec::new()
    }

    /// If the log supports membership changes, returns its initial members in the text form of `Members` from
    /// `paxos-members`.
    fn initial_members(&self) -> Option<String> {
        None
    }

    /// If `value` is a membership change, returns it in the text form of `Change` from `paxos-members`. A checker
    /// derives each slot's voters from the chosen changes instead of trusting what the processes believe.
    fn membership_change(&self, _value: &Self::Decree) -> Option<String> {
        None
    }

    /// Creates the process that replaces this one after it loses its disk. The new process knows that its data is lost,
    /// and `incarnation` identifies this start of the node. Returns `None` if the protocol has no recovery procedure,
    /// in which case the node must stay down.
    fn without_memory(&self, incarnation: u64) -> Option<Self>
    where
        Self: Sized,
    {
        let _ = incarnation;
        None
    }

    /// Whether `timer` may fire in a model checker's search or a random run.
    ///
    /// Return `false` for a timer that can only cause what another timer also causes, since a search without it is
    /// smaller and finds the same bugs. Also return `false` for a lease timer, because a search has no clock. Scripts
    /// and simulations with a clock let every timer fire.
    fn may_fire_in_search(timer: Self::Timer) -> bool {
        let _ = timer;
        true
    }

    /// Whether a search should leave `message` in flight for now because this process would ignore it. By default, a
    /// search delivers every message, which also tests that late messages are harmless.
    fn ignores(&self, message: &Self::Message) -> bool {
        let _ = message;
        false
    }

    /// The acceptor state that a restart would restore if all of this process's records were durable.
    fn memory(&self) -> Memory<Self::Decree>;

    /// The part of [`memory`](Self::memory) that concerns the slots from `first_slot` to `last_slot`. The result may
    /// include votes in other slots, and by default it includes all of them. A checker calls this after every vote, so
    /// a process with a long log should return only the requested part.
    fn memory_of(&self, first_slot: Slot, last_slot: Slot) -> Memory<Self::Decree> {
        let _ = (first_slot, last_slot);
        self.memory()
    }

    /// The phase of `message`. Traces label every message with it.
    fn phase(message: &Self::Message) -> Phase;
}

/// A process that wraps another one and sends the same kinds of messages, such as a replica with an injected bug.
///
/// It automatically implements [`Observed`], so a checker interprets its messages and outputs like those of the inner
/// process.
pub trait Wrapper:
    Process<
        Message = <Self::Inner as Process>::Message,
        Timer = <Self::Inner as Process>::Timer,
        Request = <Self::Inner as Process>::Request,
        Output = <Self::Inner as Process>::Output,
    >
{
    /// The type of the inner process.
    type Inner: Observed;

    /// The inner process.
    fn inner(&self) -> &Self::Inner;
}

/// Delegates to the inner process, except for `without_memory` and `ignores`, which keep their defaults.
impl<W: Wrapper> Observed for W {
    type Decree = <W::Inner as Observed>::Decree;

    const GIVES_UP_VOTES: bool = W::Inner::GIVES_UP_VOTES;
    const PROMISES_EACH_SLOT: bool = W::Inner::PROMISES_EACH_SLOT;
    const HAS_OWNERS: bool = W::Inner::HAS_OWNERS;

    fn said(&self, message: &Self::Message) -> Option<Fact<Self::Decree>> {
        self.inner().said(message)
    }

    fn told(&self, output: &Self::Output) -> Option<Fact<Self::Decree>> {
        self.inner().told(output)
    }

    fn wanted(request: &Self::Request) -> Option<Self::Decree> {
        W::Inner::wanted(request)
    }

    fn as_requested(value: &Self::Decree) -> Option<Self::Decree> {
        W::Inner::as_requested(value)
    }

    fn read(request: &Self::Request) -> Option<u64> {
        W::Inner::read(request)
    }

    fn implicit_values() -> Vec<Self::Decree> {
        W::Inner::implicit_values()
    }

    fn initial_members(&self) -> Option<String> {
        self.inner().initial_members()
    }

    fn membership_change(&self, value: &Self::Decree) -> Option<String> {
        self.inner().membership_change(value)
    }

    fn may_fire_in_search(timer: Self::Timer) -> bool {
        W::Inner::may_fire_in_search(timer)
    }

    fn memory(&self) -> Memory<Self::Decree> {
        self.inner().memory()
    }

    fn memory_of(&self, first_slot: Slot, last_slot: Slot) -> Memory<Self::Decree> {
        self.inner().memory_of(first_slot, last_slot)
    }

    fn phase(message: &Self::Message) -> Phase {
        W::Inner::phase(message)
    }
}
