//! The messages, records and requests of CASPaxos. The messages are those of Basic Paxos, with the key of the register,
//! and with one more ballot.
//!
//! | the paper (Rystsov, *CASPaxos*, 2018, §2.2) | here |
//! |---|---|
//! | "prepare", and its confirmation | `Prepare`, `Promise` |
//! | "accept", and its confirmation | `Accept`, `Accepted` |
//! | a conflict | `Refused` |
//! | the next "prepare", piggybacked on "accept" (§2.2.1) | `next` of `Accept` |
//! | removal of a tombstone (§3.1, step 2d) | `Forget` |

mod display;

use core::{ops::RangeInclusive, time::Duration};

use paxos_messages::{Ballot, Phase, Timed, Timeouts, Vote, single};
use paxos_process::NodeSet;

use crate::Change;

/// A message between the nodes about the register `key`. `R` is the content of a register.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message<K, R> {
    /// Phase 1a: "Promise me this ballot, and report your vote."
    Prepare {
        /// The key of the register.
        key: K,
        /// The ballot to promise.
        ballot: Ballot,
    },
    /// Phase 1b: "I will not vote in a lower ballot, and this is my last vote."
    Promise {
        /// The key of the register.
        key: K,
        /// The promised ballot.
        ballot: Ballot,
        /// The vote with the highest ballot, if there is one.
        accepted: Option<Vote<R>>,
        /// If there is no vote: the ballot up to which this acceptor has removed registers. This register may be one of
        /// them.
        forgotten: Option<Ballot>,
    },
    /// Phase 2a: "Vote for this content."
    Accept {
        /// The key of the register.
        key: K,
        /// The ballot in which the proposer was elected.
        ballot: Ballot,
        /// The new content of the register: the value that phase 1 found, with the change applied.
        register: R,
        /// "Also promise me this ballot." It is the proposer's next ballot. So the next change does not need phase 1.
        /// `None` if the register is to be removed.
        next: Option<Ballot>,
    },
    /// Phase 2b: "I have voted for your proposal. If you asked for a promise of the next ballot, you have that too."
    Accepted {
        /// The key of the register.
        key: K,
        /// The ballot of the vote.
        ballot: Ballot,
    },
    /// "No, I have promised a higher ballot."
    Refused {
        /// The key of the register.
        key: K,
        /// The refused ballot.
        ballot: Ballot,
        /// The higher ballot that the acceptor has promised.
        promised: Ballot,
        /// The phase of this answer, as in `paxos_messages::single`.
        phase: Phase,
    },
    /// "All nodes have voted for an empty register in this ballot. If this is still your vote, remove the register."
    Forget {
        /// The key of the register.
        key: K,
        /// The ballot of the vote for the empty register.
        ballot: Ballot,
    },
    /// From a node to itself, when the new set of acceptors is on its disk. The node then starts to use this set. It
    /// ignores the message if it has recorded another set in the meantime.
    Settled {
        /// The acceptors.
        members: NodeSet,
    },
    /// Phase 2a of a [removal](Request::Collect), if the acceptors have ever changed: "Vote for this empty register, if
    /// you have the same acceptors." With other acceptors there is no answer, and the register is not removed.
    AcceptEmpty {
        /// The key of the register.
        key: K,
        /// The ballot in which the proposer was elected.
        ballot: Ballot,
        /// The content of the register, without a value.
        register: R,
        /// The acceptors that the proposer asks.
        members: NodeSet,
    },
}

impl<K, R> Message<K, R> {
    /// The phase of this message.
    pub const fn phase(&self) -> Phase {
        match self {
            Self::Prepare { .. } | Self::Promise { .. } => Phase::Elect,
            Self::Accept { .. } | Self::AcceptEmpty { .. } => Phase::Propose,
            Self::Accepted { .. } => Phase::Decide,
            Self::Refused { phase, .. } => *phase,
            Self::Forget { .. } | Self::Settled { .. } => Phase::Learn,
        }
    }
}

/// Records that must survive a crash. The ballots of a proposer need no records of their own. A proposer only uses a
/// ballot that its own acceptor has promised, and this promise is a record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record<K, R> {
    /// The acceptor of a register has promised or voted.
    Of(K, single::Record<R>),
    /// The node has promised this ballot for all registers that it does not store.
    Forgotten(Ballot),
    /// This register was removed.
    Removed(K),
    /// The new set of acceptors.
    Members(NodeSet),
}

/// The timers of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Timer {
    /// Unfinished changes start again, in a higher ballot. The time should be much longer than a change takes. The
    /// driver selects a random length, so that two proposers do not interrupt each other again and again.
    Retry,
}

impl Timed for Timer {
    fn length(self, timeouts: &Timeouts) -> RangeInclusive<Duration> {
        match self {
            Self::Retry => timeouts.retry.clone(),
        }
    }
}

/// A request of the application to its node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Request<K, C> {
    /// Change a register. A node makes and answers the changes of one register in the order of the requests.
    Change(K, C),
    /// Remove a register that was deleted. All acceptors must vote for the removal.
    ///
    /// No register is removed while the acceptors [change](Self::Members): from when the first node gets the new set
    /// until all nodes have it. Otherwise one node could give an old value to a new acceptor, while another node
    /// removes the register from all acceptors except the new one. Then the deleted value would return. While a node
    /// changes its acceptors, it refuses this request, and gives up earlier removals that are not finished. At all
    /// times, a node votes only for removals by nodes with the same acceptors.
    Collect(K),
    /// Set the acceptors. The new set must have one node more or one node less than the old one.
    ///
    /// - Send this request to every node, and again to nodes that were down.
    /// - If a node leaves, send the request to the leaving node first. Send it to the others only when the leaving node
    ///   has answered, or is permanently gone.
    /// - Start the next change of acceptors only when every node has answered. No register is removed in the meantime.
    /// - The other nodes do not answer a new node before they have received this request.
    ///
    /// The quorums must be majorities before and after the change. With other quorums, such a step is not safe.
    Members(NodeSet),
}

/// A report of a node to its application.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Output<K, C, S, R> {
    /// A change was made.
    Changed {
        /// The key of the register.
        key: K,
        /// The change.
        change: C,
        /// The value before the change.
        before: Option<S>,
        /// The chosen content of the register, with this change.
        register: R,
    },
    /// The outcome of a change is unknown: it may have been made or not. A node that is not an acceptor also reports
    /// this, and makes no changes.
    Unknown {
        /// The key of the register.
        key: K,
        /// The change.
        change: C,
    },
    /// The register was removed: all acceptors have voted for the empty register, and no longer need to store it.
    Collected(K),
    /// The register was not removed. It contains a value, or not all acceptors have voted, or the acceptors are
    /// changing, or this node is not an acceptor.
    Kept(K),
    /// The change of acceptors is finished at this node: a quorum of the new acceptors has stored all registers of this
    /// node again. A node that is no longer an acceptor reports this at once, and writes nothing. If the acceptors have
    /// ever changed, a node also reports this after each restart.
    Members(NodeSet),
    /// This node refuses this change of acceptors. The new set is empty or differs from the current one by more than
    /// one node, or the last change is not finished, or the quorums are not majorities.
    Refused(NodeSet),
}

/// An event for a replica. `C` is the type of changes.
pub type Event<K, C, H = ()> = paxos_process::Event<Message<K, RegisterOf<C, H>>, Timer, Request<K, C>>;

/// The effects of a replica. `C` is the type of changes.
pub type Effects<K, C, H = ()> = paxos_process::Effects<
    Message<K, RegisterOf<C, H>>,
    Record<K, RegisterOf<C, H>>,
    Timer,
    Output<K, C, <C as Change>::State, RegisterOf<C, H>>,
>;

/// The content of a register that `C` changes.
pub type RegisterOf<C, H = ()> = crate::Register<<C as Change>::State, H>;
