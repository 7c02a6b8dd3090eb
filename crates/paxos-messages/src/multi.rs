//! The messages, records and requests of a replicated log.
//!
//! Many messages have the same names as in [`single`](crate::single). Compare the two files to see what a log needs in
//! addition:
//!
//! - The four phases are the same. `Prepare` covers *all* slots that are not chosen yet, so one election is enough for
//!   the whole log. `Accept` and `Accepted` name their slot.
//! - The leader reports how far the log is chosen in its next `Accept` or `Heartbeat`. So no extra message is needed
//!   for this.
//! - `Probe`, `Willing`, `Heartbeat` and `Alive` are for failure detection, and `Campaign` hands over the leadership.
//!   These messages commit a node to nothing, except an `Alive` in a cluster with leases.
//! - With `Fetch`, `Learn` and `Snapshot`, a node gets the chosen values that it has missed.
//! - `Recall` and `Remind` are for the recovery of a node that has lost its disk.
//!
//! No message grows with the log: it contains at most the values that a leader works on at a time, or one part of a
//! snapshot.

mod display;
mod heartbeat;
mod incoming;
mod observed;
mod patience;
mod proposals;
mod refusal;
mod snapshots;

use paxos_process::{BulkId, NodeId};

pub use self::{
    heartbeat::Heartbeat,
    incoming::{Incoming, PART, PARTS, SnapshotPart},
    patience::Patience,
    proposals::Proposals,
    refusal::Refusal,
    snapshots::{Snapshots, next_parts},
};
use crate::{Ballot, Bytes, Phase, Slot, Vote};

// ANCHOR: entry
/// The content of a slot.
///
/// A change of members is a command too: see `paxos-members`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Entry<V> {
    /// No command. Multi-Paxos and the log without a leader fill gaps with it (*Paxos Made Simple*, §3). A new leader
    /// in Raft begins its term with it.
    Noop,
    /// A command for the application.
    Command(V),
}
// ANCHOR_END: entry

// ANCHOR: message
/// A message between the nodes of a replicated log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message<V> {
    /// To all other nodes: "I receive no messages from a leader. Would you answer if I started an election?"
    Probe {
        /// The number of this probe, so that a late answer to an earlier one is not counted.
        round: u64,
    },
    /// The answer to a `Probe`: "I receive no messages from a leader either." A leader does not answer, and neither
    /// does a node that has recently received a message from its leader.
    Willing {
        /// The number of the probe.
        round: u64,
        /// The highest ballot that this node has promised. The ballot of the new election should be higher.
        promised: Option<Ballot>,
    },
    /// Leader → one node: "Take over. I have stopped proposing."
    Campaign,
    /// Phase 1a, for every slot from `from` on: "Promise me this ballot, and report your votes."
    Prepare {
        /// The ballot in which the proposer wants to be elected.
        ballot: Ballot,
        /// The first requested slot. All slots below it are chosen, or the acceptor has already reported them.
        from: Slot,
    },
    /// Phase 1b, one page of the answer: "I will not vote in a lower ballot, in any slot." The page covers the slots
    /// from `from` to the next page. Only slot `from` can have a vote. The other slots of the page have none.
    Promise {
        /// The promised ballot, the same as in the `Prepare`.
        ballot: Ballot,
        /// The first slot of this page.
        from: Slot,
        /// The end of this page.
        until: Until,
        /// The acceptor knows that all slots below this one are chosen. So it keeps no votes for them.
        chosen: Slot,
        /// The acceptor's vote in slot `from`, if it has voted there.
        accepted: Option<Vote<Entry<V>>>,
    },
    /// Phase 2a: "Vote for this value in this slot and ballot. And all slots below `chosen` are chosen."
    Accept {
        /// The ballot in which the proposer was elected.
        ballot: Ballot,
        /// The slot of the proposal.
        slot: Slot,
        /// The value. This ballot never has another value in this slot.
        value: Entry<V>,
        /// The first slot that the leader does not know to be chosen.
        chosen: Slot,
    },
    /// Phase 2b, acceptor → leader of the ballot: "I have voted for your proposal."
    Accepted {
        /// The ballot of the vote.
        ballot: Ballot,
        /// The slot of the vote. The value is not needed, because a ballot has only one value in each slot.
        slot: Slot,
    },
    /// "No, I have promised a higher ballot." This also answers the `Heartbeat` of a leader with a lower ballot.
    Refused {
        /// The refused ballot.
        ballot: Ballot,
        /// The higher ballot that the acceptor has promised.
        promised: Ballot,
        /// The phase of this answer: `Elect` after a `Prepare`, `Decide` after an `Accept`, `Learn` after a
        /// `Heartbeat`.
        phase: Phase,
    },
    /// Leader → all other nodes, at regular intervals and for reads: "I am running, and all slots below `chosen` are
    /// chosen."
    Heartbeat {
        /// The ballot of the leader.
        ballot: Ballot,
        /// The number of the leader's latest round of heartbeats. Answers with this number confirm its reads.
        round: u64,
        /// The first slot that the leader does not know to be chosen.
        chosen: Slot,
        /// All members have learned the slots below this one, so a snapshot may replace them. A node that lacks them gets the snapshot.
        everywhere: Slot,
    },
    /// The answer to a `Heartbeat`: "I have not promised a higher ballot." It is also sent together with `Remind`, so that
    /// the recovering node knows how much it has missed.
    Alive {
        /// The ballot of the heartbeat.
        ballot: Ballot,
        /// The round of the heartbeat.
        round: u64,
        /// The first slot that the sender has not learned.
        learned: Slot,
    },
    /// "I do not have the chosen values from slot `from` on." The answer is a page of `Learn` messages. If the other
    /// node no longer has this slot in its log, it sends parts of its snapshot instead.
    Fetch {
        /// The first slot that the sender has not learned.
        from: Slot,
        /// What the sender already has, so that the answer can leave it out:
        ///
        /// - `(slot, 0)`: the chosen value of this later slot. The answer ends before it.
        /// - `(upto, bytes)`: the first bytes of the snapshot up to this slot. The answer continues after them.
        partial: Option<(Slot, u64)>,
    },
    /// "This value is chosen in this slot."
    Learn {
        /// The slot of the value.
        slot: Slot,
        /// The chosen value.
        value: Entry<V>,
    },
    /// A part of a snapshot. The whole snapshot replaces all slots below its `upto`.
    Snapshot(SnapshotPart),
    /// From a node that has lost its disk, to all other nodes: "Which ballot may I have promised?"
    Recall {
        /// The number of the node's current start, so that an answer to an earlier start is not counted.
        life: u64,
    },
    /// The answer to a `Recall`. A node that is itself recovering does not answer.
    Remind {
        /// The `life` of the `Recall`.
        life: u64,
        /// The highest ballot that this node has promised or opened.
        highest: Option<Ballot>,
    },
    /// Several `Accept` for neighbouring slots. A leader sends them as one message if it proposes them together.
    AcceptAll {
        /// The ballot, the slots and the values.
        proposals: Proposals<V>,
        /// The first slot that the leader does not know to be chosen.
        chosen: Slot,
    },
    /// Several `Accepted` for neighbouring slots.
    AcceptedAll {
        /// The ballot of all votes.
        ballot: Ballot,
        /// The slot of the first vote.
        from: Slot,
        /// The slot after the last vote.
        until: Slot,
    },
    /// A part of a snapshot that replaces changes of members, and the result of these changes: see `paxos-members`.
    SnapshotAndMembers(SnapshotPart, Bytes),
}
// ANCHOR_END: message

/// The earlier name of [`Heartbeat`].
#[doc(hidden)]
pub use Heartbeat as SignOfLife;

/// Where a page of a [`Message::Promise`] ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Until {
    /// At this slot. The next page starts there, and follows in another message.
    Next(Slot),
    /// At this slot. The answer is too long, so the proposer must ask again from there on.
    Ask(Slot),
    /// At the end of the log. There are no further pages.
    End,
}

impl<V> Message<V> {
    /// The ID of the data in this message, if it is the answer to a `Fetch`. See
    /// [`Process::bulk`](paxos_process::Process::bulk).
    pub const fn bulk(&self) -> Option<BulkId> {
        match self {
            Self::Learn { slot, .. } => Some((slot.0, 0)),
            Self::Snapshot(part) | Self::SnapshotAndMembers(part, _) => Some(part.bulk()),
            _ => None,
        }
    }

    /// The phase of this message. Messages that prepare an election or a recovery belong to the election. Heartbeats,
    /// their answers, and messages that fetch or send chosen values belong to learning.
    pub const fn phase(&self) -> Phase {
        match self {
            Self::Probe { .. }
            | Self::Willing { .. }
            | Self::Campaign
            | Self::Prepare { .. }
            | Self::Promise { .. }
            | Self::Recall { .. }
            | Self::Remind { .. } => Phase::Elect,
            Self::Accept { .. } | Self::AcceptAll { .. } => Phase::Propose,
            Self::Accepted { .. } | Self::AcceptedAll { .. } => Phase::Decide,
            Self::Refused { phase, .. } => *phase,
            Self::Heartbeat { .. }
            | Self::Alive { .. }
            | Self::Fetch { .. }
            | Self::Learn { .. }
            | Self::Snapshot(_)
            | Self::SnapshotAndMembers(..) => Phase::Learn,
        }
    }
}

// ANCHOR: record
/// Records that must survive a crash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record<V> {
    /// A proposer has opened this ballot, and must never open it again.
    Round(Ballot),
    /// An acceptor has promised this ballot, in every slot.
    Promised(Ballot),
    /// An acceptor has voted in this slot, and thereby promised the ballot of the vote.
    Accepted(Slot, Vote<Entry<V>>),
    /// The leader of this ballot has reported that all slots below this slot are chosen. For these slots, a stored
    /// value that was proposed in this ballot is the chosen one.
    Chosen(Ballot, Slot),
    /// A learner has learned this value in this slot. It learns the slots in order.
    Learned(Slot, Entry<V>),
    /// A part of a snapshot. After the last part, the snapshot replaces all slots below its `upto`.
    Snapshot(SnapshotPart),
    /// This node has lost its data, and must not vote until it has recovered. The number identifies the start of the
    /// node.
    Forgotten(u64),
    /// The node has recovered. Its acceptor promises this ballot, and knows that all slots below this slot are chosen.
    /// In a checkpoint, this record replaces the votes in these slots, and the ballot is that of the highest vote.
    Recalled(Option<Ballot>, Slot),
    /// Several `Accepted` for neighbouring slots.
    AcceptedAll(Proposals<V>),
    /// A part of a snapshot that replaces changes of members, and the result of these changes: see `paxos-members`.
    SnapshotAndMembers(SnapshotPart, Bytes),
    /// All slots below this one are chosen, and the earlier records contain their values. A node writes this before it
    /// votes that the old voters may stop.
    Settled(Slot),
}
// ANCHOR_END: record

// ANCHOR: timer
/// The timers of a replicated log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Timer {
    /// At the leader: send a heartbeat, and repeat proposals that have not received enough votes.
    Heartbeat,
    /// At a leader: check whether a quorum has answered since the last check. At other nodes: no message from a leader
    /// has arrived for this time. The length is random, and several times that of `Heartbeat`.
    Election,
    /// At a follower: no message from its leader has arrived for the shortest time that `Election` can take. This node
    /// does not start an election on its own yet, but it helps another node that does.
    Suspicion,
    /// At a leader with leases: the lease with this number ends. A lease must be shorter than `Suspicion`, by more than
    /// the clocks of two nodes can differ in this time.
    Lease(u64),
}
// ANCHOR_END: timer

// ANCHOR: request
/// A request of the application to its node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Request<V> {
    /// Propose this command. Unless the node refuses it, the command may or may not be chosen.
    Propose(V),
    /// Check that this node still leads, for the read with this number. The answer is [`Output::Readable`] or
    /// [`Output::Unreadable`].
    Read(u64),
    /// The state of the application after all slots below `upto`. This node no longer needs these slots in its log. The file gets
    /// shorter with the next checkpoint.
    ///
    /// The request is ignored, without an output, if this node has not delivered all these slots since its start, if it already has
    /// a snapshot of them, or if the state is too large.
    Compact {
        /// The first slot that is not in the state.
        upto: Slot,
        /// The state, at most 1 GiB. Its bytes may differ between the nodes, unless the replicas have `with_equal_snapshots(true)`.
        state: Bytes,
    },
    /// Open a ballot at once, without the probe that asks whether there is a leader. This replaces a working leader, and if this node
    /// is behind, the log can stop until it has caught up. To save the first timeout without harm, use `probing_at_start` of
    /// the replica instead.
    ///
    /// A replica that leads ignores this request. So does a node that does not vote, and with leases a follower that receives heartbeats.
    Campaign,
    /// Hand over the leadership to this voter. Only a leader handles the request, and no output answers it.
    ///
    /// A `shipped` replica goes on serving until the other node has caught up, and drops the request within two election timeouts. So
    /// repeat it until [`Output::Follows`]. Without [`catch_up_first`](crate::Tuning::catch_up_first), clients wait while the other
    /// node catches up: name a node that is not far behind, and do not repeat the request.
    ///
    /// After a failed transfer, a `shipped` replica ignores requests for the same node until it has led for 16 more
    /// election timeouts, or has followed that node: see [`backs_off`](crate::Tuning::backs_off).
    Transfer(NodeId),
}
// ANCHOR_END: request

// ANCHOR: output
/// A report of a node to its application.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Output<V> {
    /// This value is chosen in this slot. Values are delivered in slot order and without gaps, and only once between
    /// two starts of the node.
    Chosen {
        /// The slot of the value.
        slot: Slot,
        /// The chosen value.
        value: Entry<V>,
    },
    /// Replace the application's state by this one. It contains all slots below `upto`.
    Installed {
        /// The first slot that is not in the state. The next [`Output::Chosen`] is for this slot.
        upto: Slot,
        /// The new state.
        state: Bytes,
    },
    /// This node is the leader, and it knows the chosen value of every slot that may have been decided before.
    Leads {
        /// The ballot of the leader.
        ballot: Ballot,
    },
    /// This node is not the leader. Send requests to `leader`, if it is known.
    Follows {
        /// The leader, as far as this node knows.
        leader: Option<NodeId>,
    },
    /// A command was refused and will not be chosen. Send it to another node, or try again later.
    Refused {
        /// The refused command.
        value: V,
        /// The reason.
        why: Refusal,
    },
    /// The read with this number may be answered from the current state. The state contains every command that had been
    /// delivered to any application when the read was requested.
    Readable(u64),
    /// This node cannot answer the read with this number now.
    Unreadable {
        /// The number of the read.
        read: u64,
        /// The reason.
        why: Refusal,
    },
}
// ANCHOR_END: output

/// An event for a role or replica of a replicated log.
pub type Event<V> = paxos_process::Event<Message<V>, Timer, Request<V>>;

/// The effects of a role or replica of a replicated log.
pub type Effects<V> = paxos_process::Effects<Message<V>, Record<V>, Timer, Output<V>>;

#[cfg(test)]
mod tests;
