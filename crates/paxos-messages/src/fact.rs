//! Facts: what the messages and outputs of a run mean for the safety of Paxos.
//!
//! Each protocol has its own messages, and translates them into [`Fact`]s. So the same invariants, the same trace
//! format and the same type of history work for all protocols.

use alloc::{string::String, vec::Vec};

use paxos_process::{NodeSet, Process, Value};

use crate::{Ballot, CommandId, Phase, Slot, Vote};

/// What a message or an output of a node shows to a checker. The phases are those of Lamport's specification.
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
    /// Phase 2b, for many slots: an acceptor votes in each slot from `from` on. In Raft, one message is a vote for a
    /// whole log.
    VotedAll {
        /// The ballot of the votes.
        ballot: Ballot,
        /// The first slot.
        from: Slot,
        /// The values, one for each slot.
        values: Vec<V>,
    },
    /// Several facts at once, in this order. Used when one message concerns many slots, or is a vote and a promise.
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
    /// A node reports that a read may be answered from the values that it has delivered so far.
    Answered {
        /// The number of the read.
        read: u64,
    },
    /// With [owners](Observed::HAS_OWNERS): a node considers a command committed with these dependencies.
    Depends {
        /// The slot of the command.
        slot: Slot,
        /// Its key as text, or `None` if it reads all keys.
        key: Option<String>,
        /// Whether it can change its key.
        writes: bool,
        /// The highest dependency of each owner. It also covers the earlier commands of this owner.
        deps: Vec<CommandId>,
    },
    /// With [owners](Observed::HAS_OWNERS): a node has executed a command.
    Executed {
        /// The slot of the command.
        slot: Slot,
        /// Its result as text.
        answer: String,
    },
}

/// The durable state of an acceptor: everything that its safety depends on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Memory<V> {
    /// The highest ballot that is promised in all slots, by a promise or by a vote.
    pub promised: Option<Ballot>,
    /// The highest promised ballot of each slot, in slot order, if the protocol promises in each slot separately
    /// ([`Observed::PROMISES_EACH_SLOT`]). Otherwise empty.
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
        self.promised.max(find(&self.promises, slot).copied())
    }

    /// The highest vote in `slot`.
    #[must_use]
    pub fn vote_in(&self, slot: Slot) -> Option<&Vote<V>> {
        find(&self.votes, slot)
    }
}

/// Finds the item of a slot, quickly if the list is in slot order.
fn find<T>(items: &[(Slot, T)], slot: Slot) -> Option<&T> {
    let position = items.binary_search_by_key(&slot, |(at, _)| *at).ok();
    let position = position.or_else(|| items.iter().position(|(at, _)| *at == slot))?;
    Some(&items[position].1)
}

/// A process that can be checked: it translates its messages and outputs into [`Fact`]s.
///
/// A fact describes what the process sends or reports. A report can be wrong, such as "this value is chosen". So the
/// checker compares it with the votes.
pub trait Observed: Process {
    /// The type of a decision.
    type Decree: Value;

    /// Whether an acceptor may give up a vote when a leader with a higher ballot requires it. In Raft, a leader can
    /// truncate the logs of its followers. In CASPaxos, a vote replaces a whole register, which checkers see as a log.
    /// All other protocols never allow this.
    const GIVES_UP_VOTES: bool = false;

    /// Whether a promise is valid for one slot only, because each slot is its own instance of Paxos. If one election
    /// covers the whole log, a promise is valid in all slots.
    const PROMISES_EACH_SLOT: bool = false;

    /// Whether each slot is a [command of one node](CommandId::of), as in Egalitarian Paxos. Then the slots have no order,
    /// and the fast ballot chooses a value only with the vote of this node. [`memory_of`](Self::memory_of) must show by its
    /// `from` whether a slot is known to be chosen.
    const HAS_OWNERS: bool = false;

    /// The fact that becomes true when `message` is sent. Called right after the step that creates the message. The
    /// message may leave later, after the sync. `None` for messages without such a fact, such as refusals.
    fn said(&self, message: &Self::Message) -> Option<Fact<Self::Decree>>;

    /// The fact that `output` reports to the application, if there is one.
    fn told(&self, output: &Self::Output) -> Option<Fact<Self::Decree>>;

    /// The value that `request` proposes. `None` for requests that propose nothing, such as reads.
    fn wanted(request: &Self::Request) -> Option<Self::Decree>;

    /// If the nodes add something to a requested value, such as dependencies, returns `value` without it.
    fn as_requested(_value: &Self::Decree) -> Option<Self::Decree> {
        None
    }

    /// The number of the read that `request` starts, if it is a read: see [`Fact::Answered`].
    fn read(_request: &Self::Request) -> Option<u64> {
        None
    }

    /// Values that can be chosen although no application has proposed them, such as a no-op.
    fn unasked() -> Vec<Self::Decree> {
        Vec::new()
    }

    /// If the members of the log can change, returns the first ones, as the text of `Members` in `paxos-members`.
    fn first_members(&self) -> Option<String> {
        None
    }

    /// If `value` is a change of members, returns it as the text of `Change` in `paxos-members`. A checker finds the voters
    /// of each slot from the chosen changes, and not from what the processes believe.
    fn change_of_members(&self, _value: &Self::Decree) -> Option<String> {
        None
    }

    /// Creates the process that replaces this one after its disk was lost. The new process knows that its data is lost.
    /// `life` is the number of this start. Returns `None` if the protocol has no recovery rule. The node must then stay
    /// down.
    fn without_memory(&self, life: u64) -> Option<Self>
    where
        Self: Sized,
    {
        let _ = life;
        None
    }

    /// Whether a search and a random run let `timer` fire. It returns `false` for a timer that only repeats what
    /// another timer can cause: a search without this timer is smaller and finds the same mistakes. It also returns
    /// `false` for the timer of a lease, because a search has no clock. Scripts and simulations with a clock let every
    /// timer fire.
    fn is_searched(timer: Self::Timer) -> bool {
        let _ = timer;
        true
    }

    /// Whether a search leaves `message` in flight for now, because this process would ignore it. By default, a search
    /// delivers every message, which also tests that late messages do no harm.
    fn ignores(&self, message: &Self::Message) -> bool {
        let _ = message;
        false
    }

    /// The state of the acceptor that a restart would restore if all records of this process were stable.
    fn memory(&self) -> Memory<Self::Decree>;

    /// The part of [`memory`](Self::memory) that concerns the slots from `first` to `last`. It may also contain votes
    /// in other slots. By default, it contains all votes. A checker needs this part after each vote, so a process with
    /// a long log should return no more than that.
    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Self::Decree> {
        let _ = (first, last);
        self.memory()
    }

    /// The phase of `message`. Traces label every message with it.
    fn phase(message: &Self::Message) -> Phase;
}

/// A process that contains another one and sends the same kinds of messages, such as a replica with a mistake. It
/// implements [`Observed`]: its messages and outputs mean the same to a checker as those of the inner process.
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

    fn unasked() -> Vec<Self::Decree> {
        W::Inner::unasked()
    }

    fn first_members(&self) -> Option<String> {
        self.inner().first_members()
    }

    fn change_of_members(&self, value: &Self::Decree) -> Option<String> {
        self.inner().change_of_members(value)
    }

    fn is_searched(timer: Self::Timer) -> bool {
        W::Inner::is_searched(timer)
    }

    fn memory(&self) -> Memory<Self::Decree> {
        self.inner().memory()
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<Self::Decree> {
        self.inner().memory_of(first, last)
    }

    fn phase(message: &Self::Message) -> Phase {
        W::Inner::phase(message)
    }
}
