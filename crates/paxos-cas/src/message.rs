//! The messages, records, requests and outputs of CASPaxos. The messages are those of Basic Paxos, extended with the
//! register's key and one extra ballot.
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

/// A message between nodes, usually about the register `key`. `R` is the type of a register's contents.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message<K, R> {
    /// Phase 1a: "Promise me this ballot, and report your vote."
    Prepare {
        /// The register's key.
        key: K,
        /// The ballot to promise.
        ballot: Ballot,
    },
    /// Phase 1b: "I will not vote in a lower ballot, and this is my last vote."
    Promise {
        /// The register's key.
        key: K,
        /// The promised ballot.
        ballot: Ballot,
        /// The acceptor's highest-ballot vote, if it has voted.
        accepted: Option<Vote<R>>,
        /// The ballot up to which this acceptor has removed registers, possibly including this one. Only set if there
        /// is no vote.
        forgotten: Option<Ballot>,
    },
    /// Phase 2a: "Vote for these register contents."
    Accept {
        /// The register's key.
        key: K,
        /// The ballot in which the proposer was elected.
        ballot: Ballot,
        /// The register's new contents: the value found in phase 1, with the change applied.
        register: R,
        /// The proposer's next ballot. An acceptor that votes also promises this ballot, so that the next change can
        /// skip phase 1. `None` if the register is about to be removed.
        next: Option<Ballot>,
    },
    /// Phase 2b: "I have voted for your proposal, and promised your next ballot if you sent one."
    Accepted {
        /// The register's key.
        key: K,
        /// The ballot of the vote.
        ballot: Ballot,
    },
    /// A negative acknowledgement: "I have already promised a higher ballot."
    Refused {
        /// The register's key.
        key: K,
        /// The refused ballot.
        ballot: Ballot,
        /// The higher ballot that the acceptor has promised.
        promised: Ballot,
        /// The phase that this reply belongs to, as in `paxos_messages::single`.
        phase: Phase,
    },
    /// Completes a removal: "All nodes have voted for an empty register in this ballot. If that is still your latest
    /// vote, remove the register."
    Forget {
        /// The register's key.
        key: K,
        /// The ballot of the vote for the empty register.
        ballot: Ballot,
    },
    /// Sent by a node to itself once a new set of acceptors is durable, so that it starts using that set. The node
    /// ignores the message if it has recorded a different set in the meantime, or is still rewriting its registers.
    Settled {
        /// The new set of acceptors.
        members: NodeSet,
    },
    /// Phase 2a of a [removal](Request::Collect) in a cluster whose membership has changed at least once: "Vote for
    /// this empty register if your set of acceptors is the same as mine." A node with a different set doesn't reply,
    /// and the register isn't removed.
    AcceptEmpty {
        /// The register's key.
        key: K,
        /// The ballot in which the proposer was elected.
        ballot: Ballot,
        /// The register's contents, which have no value.
        register: R,
        /// The proposer's set of acceptors.
        members: NodeSet,
    },
}

impl<K, R> Message<K, R> {
    /// Returns the protocol phase that this message belongs to.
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

/// A record that must survive a crash. A proposer doesn't record its ballots, because it only proposes in a ballot that
/// its own acceptor has promised, and that promise is already recorded.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record<K, R> {
    /// A promise or a vote by the acceptor of this register.
    Of(K, single::Record<R>),
    /// The node has promised this ballot for every register that it doesn't store.
    Forgotten(Ballot),
    /// This register was removed.
    Removed(K),
    /// The new set of acceptors.
    Members(NodeSet),
}

/// A replica's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Timer {
    /// Retries unfinished changes in a higher ballot. The timeout should be much longer than a change normally takes.
    /// The driver randomises it so that two proposers don't keep interrupting each other.
    Retry,
}

impl Timed for Timer {
    fn length(self, timeouts: &Timeouts) -> RangeInclusive<Duration> {
        match self {
            Self::Retry => timeouts.retry.clone(),
        }
    }
}

/// A request from the application to its node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Request<K, C> {
    /// Changes a register. A node applies the changes to each register, and reports their results, in the order in
    /// which they were requested.
    Change(K, C),
    /// Garbage-collects a deleted register. Every acceptor must vote for the removal.
    ///
    /// No register is removed during a [membership change](Self::Members), which lasts from when the first node
    /// receives the new set until all nodes have it. Otherwise one node could copy an old value to a new acceptor while
    /// another node removes the register from all the old acceptors, and the deleted value would reappear. A node that
    /// is changing its acceptors therefore rejects this request and abandons its unfinished removals. In addition, a
    /// node only ever votes for a removal if the proposer has the same set of acceptors.
    Collect(K),
    /// Changes the set of acceptors (a membership change). The new set must add or remove a single node.
    ///
    /// - Send this request to every node, and resend it to any node that was down.
    /// - If a node is leaving, send it the request first. Don't send the request to the others until the leaving node
    ///   has responded or is permanently gone.
    /// - Don't start the next membership change until every node has responded. No register is removed in the meantime.
    /// - A node doesn't reply to a new member until it has received this request.
    ///
    /// The quorums must be majorities both before and after the change. With other quorum systems, adding or removing a
    /// node in this way is unsafe.
    Members(NodeSet),
}

/// A result that a node reports to its application. `K` is the key type, `C` the change type, `S` the value type and
/// `R` the type of a register's contents.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Output<K, C, S, R> {
    /// A change has taken effect.
    Changed {
        /// The register's key.
        key: K,
        /// The requested change.
        change: C,
        /// The value before the change.
        before: Option<S>,
        /// The register's chosen contents, which include this change.
        register: R,
    },
    /// The outcome of a change is unknown: it may or may not have taken effect. A node that isn't an acceptor can't
    /// make changes, and reports this for every one.
    Unknown {
        /// The register's key.
        key: K,
        /// The requested change.
        change: C,
    },
    /// The register was garbage-collected: every acceptor has voted for the empty register and no longer needs to store
    /// it.
    Collected(K),
    /// The register wasn't removed, because it holds a value, some acceptor hasn't voted, a membership change is in
    /// progress, or this node isn't an acceptor.
    Kept(K),
    /// This node has finished a membership change: it has rewritten all its registers to a quorum of the new acceptors.
    /// A node that is no longer an acceptor reports this immediately, without rewriting anything. Once the membership
    /// has changed, a node also reports this after every restart.
    Members(NodeSet),
    /// This node has rejected a membership change, because the new set is empty or differs from the current one by more
    /// than one node, the previous change hasn't finished, or the quorums aren't majorities.
    Refused(NodeSet),
}

/// An input event for a replica whose change type is `C`. `H` is the registers' [`Lineage`](crate::Lineage).
pub type Event<K, C, H = ()> = paxos_process::Event<Message<K, RegisterOf<C, H>>, Timer, Request<K, C>>;

/// The effects of a replica whose change type is `C`.
pub type Effects<K, C, H = ()> = paxos_process::Effects<
    Message<K, RegisterOf<C, H>>,
    Record<K, RegisterOf<C, H>>,
    Timer,
    Output<K, C, <C as Change>::State, RegisterOf<C, H>>,
>;

/// The contents of a register whose change type is `C`.
pub type RegisterOf<C, H = ()> = crate::Register<<C as Change>::State, H>;
