//! The messages, records, timers, requests and outputs of a replicated log.
//!
//! Many messages have the same names as in [`single`](crate::single). Comparing the two modules shows what a log adds
//! to single-decree Paxos:
//!
//! - The four phases are the same. `Prepare` covers *all* slots that are not chosen yet, so one election is enough for
//!   the whole log. `Accept` and `Accepted` specify their slot.
//! - The leader piggybacks the length of the log's chosen prefix on its next `Accept` or `Heartbeat`, so announcing a
//!   decision doesn't take an extra message.
//! - `Probe`, `Willing`, `Heartbeat` and `Alive` are used for failure detection, and `Campaign` for leadership
//!   transfer. None of them commits a node to anything, except for `Alive` in a cluster with leases.
//! - `Fetch`, `Learn` and `Snapshot` let a node catch up on chosen values that it has missed.
//! - `Recall` and `Remind` let a node recover after losing its disk.
//! - `Hello` lets a new node check that it has the same initial members as the others.
//!
//! Messages don't grow with the log. Each one contains at most the values that a leader has in progress at one time, or
//! one part of a snapshot. A longer reply is split into *pages*. A field named `chosen`, `learned` or `upto` is an
//! exclusive bound, which refers to all slots below it.

mod chosen_report;
mod display;
mod hello;
mod observed;
mod outstanding;
mod proposals;
mod refusal;
mod retry_backoff;
mod snapshot_parts;
mod snapshots;

use alloc::string::String;

use paxos_process::{BulkId, NodeId};

pub use self::{
    chosen_report::ReportsChosen,
    hello::Hello,
    outstanding::Outstanding,
    proposals::Proposals,
    refusal::Refusal,
    retry_backoff::RetryBackoff,
    snapshot_parts::{MAX_PART_BYTES, PARTS_PER_FETCH, SnapshotAssembler, SnapshotPart},
    snapshots::{Snapshots, next_parts},
};
use crate::{Ballot, Bytes, Phase, Slot, Vote};

/// The content of a slot.
///
/// A membership change is also a command: see `paxos-members`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Entry<V> {
    /// A no-op. Multi-Paxos and the leaderless log use it to fill holes (*Paxos Made Simple*, §3), and a new Raft
    /// leader starts its term with one.
    Noop,
    /// A command for the application.
    Command(V),
}

/// A message between the nodes of a replicated log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message<V> {
    /// A pre-vote, sent to all other nodes: "I am not hearing from a leader. Would you respond if I started an
    /// election?"
    #[doc(alias("pre-vote", "PreVote"))]
    Probe {
        /// The number of this probe, which keeps late replies to an earlier probe from being counted.
        round: u64,
    },
    /// The reply to a `Probe`: "I am not hearing from a leader either." A leader doesn't reply, and neither does a node
    /// that has recently heard from its leader.
    Willing {
        /// The number of the probe.
        round: u64,
        /// The highest ballot that this node has promised. The new election should use a higher one.
        promised: Option<Ballot>,
    },
    /// Leadership transfer, leader → one node: "Take over. I have stopped proposing."
    Campaign,
    /// Phase 1a, for every slot from `from` on: "Promise me this ballot, and report your votes."
    Prepare {
        /// The ballot in which the proposer wants to be elected.
        ballot: Ballot,
        /// The first requested slot. Every lower slot is either chosen or has already been reported by the acceptor.
        from: Slot,
    },
    /// Phase 1b, one page of the reply: "I will not vote in a lower ballot, in any slot." A page covers the slots from
    /// `from` up to the start of the next page. Of these, only slot `from` can contain a vote.
    Promise {
        /// The promised ballot, the same as in the `Prepare`.
        ballot: Ballot,
        /// The first slot of this page.
        from: Slot,
        /// The end of this page.
        until: Until,
        /// The acceptor knows that all slots below this one are chosen, so it no longer keeps votes for them.
        chosen: Slot,
        /// The acceptor's vote in slot `from`, if it has voted there.
        accepted: Option<Vote<Entry<V>>>,
    },
    /// Phase 2a: "Vote for this value in this slot and ballot. Also, all slots below `chosen` are chosen."
    Accept {
        /// The ballot in which the proposer was elected.
        ballot: Ballot,
        /// The slot of the proposal.
        slot: Slot,
        /// The proposed value. No other value is ever proposed for this slot in this ballot.
        value: Entry<V>,
        /// The first slot that the leader does not know to be chosen.
        chosen: Slot,
    },
    /// Phase 2b, acceptor → leader of the ballot: "I have voted for your proposal."
    Accepted {
        /// The ballot of the vote.
        ballot: Ballot,
        /// The slot of the vote. The value is omitted because a ballot has only one value for each slot.
        slot: Slot,
    },
    /// "No, I have promised a higher ballot." This is also the reply to a `Heartbeat` from a leader with a lower
    /// ballot.
    #[doc(alias = "nack")]
    Refused {
        /// The refused ballot.
        ballot: Ballot,
        /// The higher ballot that the acceptor has promised.
        promised: Ballot,
        /// The phase of this reply: `Elect` after a `Prepare`, `Decide` after an `Accept`, and `Learn` after a
        /// `Heartbeat`.
        phase: Phase,
    },
    /// Leader → all other nodes, periodically and to confirm reads: "I am running, and all slots below `chosen` are
    /// chosen."
    Heartbeat {
        /// The leader's ballot.
        ballot: Ballot,
        /// The number of the leader's latest round of heartbeats. Replies that carry this number confirm its reads.
        round: u64,
        /// The first slot that the leader does not know to be chosen.
        chosen: Slot,
        /// All members have learned the slots below this one, so a snapshot may replace them. A node that is missing
        /// those slots is sent the snapshot.
        everywhere: Slot,
    },
    /// The reply to a `Heartbeat`: "I have not promised a higher ballot." It is also sent along with `Remind` to tell
    /// the recovering node how much it has missed.
    Alive {
        /// The ballot of the heartbeat.
        ballot: Ballot,
        /// The round of the heartbeat.
        round: u64,
        /// The first slot that the sender has not learned.
        learned: Slot,
    },
    /// A catch-up request: "I am missing the chosen values from slot `from` on." The reply is a page of `Learn`
    /// messages or, if the receiver no longer has that slot in its log, parts of its snapshot.
    Fetch {
        /// The first slot that the sender requests.
        from: Slot,
        /// What the reply can omit:
        ///
        /// - `(slot, 0)`: this later slot, which the sender has or requests separately. The reply stops before it.
        /// - `(upto, bytes)`: the first `bytes` bytes of the snapshot up to this slot. The reply resumes after them.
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
    /// A recovery request, from a node that has lost its disk to all other nodes: "Which ballot might I have promised?"
    Recall {
        /// The node's incarnation, a number that identifies its current start. It keeps replies meant for an earlier
        /// incarnation from being counted.
        #[cfg_attr(feature = "serde", serde(rename = "life"))] // the name in recorded runs
        incarnation: u64,
    },
    /// The reply to a `Recall`. A node that is itself recovering doesn't reply.
    Remind {
        /// The incarnation, copied from the `Recall`.
        #[cfg_attr(feature = "serde", serde(rename = "life"))] // the name in recorded runs
        incarnation: u64,
        /// The highest ballot that this node has promised or opened.
        highest: Option<Ballot>,
    },
    /// Several `Accept` messages for consecutive slots, combined because the leader proposed their values together.
    AcceptAll {
        /// The ballot, the slots and the values.
        proposals: Proposals<V>,
        /// The first slot that the leader does not know to be chosen.
        chosen: Slot,
    },
    /// Several `Accepted` messages for consecutive slots.
    AcceptedAll {
        /// The ballot of all votes.
        ballot: Ballot,
        /// The slot of the first vote.
        from: Slot,
        /// The slot after the last vote.
        until: Slot,
    },
    /// A part of a snapshot that covers membership changes, along with the resulting membership: see `paxos-members`.
    SnapshotAndMembers(SnapshotPart, Bytes),
    /// The sender's settings, which a new replica compares with its own.
    Hello(Hello),
}

/// Where a page of a [`Message::Promise`] ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Until {
    /// At this slot. The next page starts there and follows in another message.
    Next(Slot),
    /// At this slot. The reply has grown too long, so the proposer must request the rest, starting from there.
    Ask(Slot),
    /// At the end of the log. There are no further pages.
    End,
}

impl<V> Message<V> {
    /// The ID of the data in this message, if it is a reply to a `Fetch`. Such *bulk* messages are sent with a lower
    /// priority: see [`Process::bulk`](paxos_process::Process::bulk).
    pub const fn bulk(&self) -> Option<BulkId> {
        match self {
            // A snapshot part never has 0 as its second number, so the two kinds of ID can't collide.
            Self::Learn { slot, .. } => Some((slot.0, 0)),
            Self::Snapshot(part) | Self::SnapshotAndMembers(part, _) => Some(part.bulk()),
            _ => None,
        }
    }

    /// The phase of this message. Messages that prepare for an election or a recovery count as part of the election.
    /// Heartbeats, their replies, and messages that fetch or deliver chosen values count as learning.
    pub const fn phase(&self) -> Phase {
        match self {
            Self::Probe { .. }
            | Self::Willing { .. }
            | Self::Campaign
            | Self::Prepare { .. }
            | Self::Promise { .. }
            | Self::Recall { .. }
            | Self::Remind { .. }
            | Self::Hello(_) => Phase::Elect,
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

/// Records that must survive a crash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record<V> {
    /// A proposer has opened this ballot and must never open it again.
    Round(Ballot),
    /// An acceptor has promised this ballot, in every slot.
    Promised(Ballot),
    /// An acceptor has voted in this slot, which also counts as promising the vote's ballot.
    Accepted(Slot, Vote<Entry<V>>),
    /// The leader of this ballot has reported that all slots below this slot are chosen. For these slots, a stored
    /// value that was proposed in this ballot is the chosen one.
    Chosen(Ballot, Slot),
    /// A learner has learned this value in this slot. Slots are learned in order.
    Learned(Slot, Entry<V>),
    /// A part of a snapshot. After the last part, the snapshot replaces all slots below its `upto`.
    Snapshot(SnapshotPart),
    /// This node has lost its data and must not vote until it has recovered. The number identifies the node's current
    /// incarnation.
    Forgotten(u64),
    /// The node has recovered. Its acceptor promises this ballot and knows that all slots below this slot are chosen.
    /// In a checkpoint, this record replaces the votes in those slots, and the ballot is that of the highest vote.
    Recalled(Option<Ballot>, Slot),
    /// Several `Accepted` records for consecutive slots.
    AcceptedAll(Proposals<V>),
    /// A part of a snapshot that covers membership changes, along with the resulting membership: see `paxos-members`.
    SnapshotAndMembers(SnapshotPart, Bytes),
    /// All slots below this one are chosen, and earlier records contain their values. During a membership change, a
    /// node writes this record before voting to let the old voters stop.
    Settled(Slot),
    /// The ID, initial members and quorums of the replica that wrote these records, and whether its membership can
    /// change: see [`Process::identity`](paxos_process::Process::identity).
    Identity(String),
}

/// The timers of a replicated log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Timer {
    /// On the leader: send a heartbeat and retransmit proposals that have not received enough votes.
    Heartbeat,
    /// The election timeout, whose duration is random and several times that of `Heartbeat`. On a leader, it triggers a
    /// check that a quorum has responded since the last check. On any other node, it means that no message from a
    /// leader has arrived for that long.
    Election,
    /// On a follower: the leader has been silent for the shortest possible `Election` timeout. The follower doesn't
    /// start an election yet, but it will support another node that does.
    Suspicion,
    /// On a leader with leases: the lease with this number expires. A lease must be shorter than `Suspicion` by more
    /// than two nodes' clocks can drift apart in that time.
    Lease(u64),
}

/// A request from the application to its node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Request<V> {
    /// Propose this command. Unless the node refuses it, the command may or may not be chosen.
    Propose(V),
    /// Confirm that this node is still the leader, in order to serve a read. The application picks the number to
    /// identify the read. The response is [`Output::Readable`] or [`Output::Unreadable`].
    Read(u64),
    /// Compact the log, given the application's state after applying all slots below `upto`. The node no longer needs
    /// those slots in its log, and the file shrinks at the next checkpoint.
    ///
    /// The request is ignored, without any output, if the node has not delivered all of those slots since it started,
    /// if it already has a snapshot that covers them, or if the state is too large.
    Compact {
        /// The first slot that is not in the state.
        upto: Slot,
        /// The state, at most 1 GiB. Its bytes may differ from node to node unless the replicas were configured with
        /// `with_equal_snapshots(true)`.
        state: Bytes,
    },
    /// Open a ballot immediately, without first probing for an existing leader. This deposes a working leader, and if
    /// this node is behind, the log can stall until it has caught up. If you only want to skip the first timeout, use
    /// the replica's `probing_at_start` instead, which does no such harm.
    ///
    /// The request is ignored by a leader, by a non-voting node and, if leases are enabled, by a follower that is
    /// receiving heartbeats.
    Campaign,
    /// Transfer leadership to this voter. Only a leader handles this request, and there is no output in response.
    ///
    /// By default, the leader keeps serving until the other node has caught up, and abandons the request within two
    /// election timeouts, so retry it until you see [`Output::Follows`]. Without
    /// [`catch_up_first`](crate::Tuning::catch_up_first), clients have to wait while the other node catches up. In that
    /// case, choose a node that is not far behind and don't retry the request.
    ///
    /// After a failed transfer, the leader by default ignores requests for the same node until it has been leader for
    /// another 16 election timeouts or has followed that node: see [`backs_off`](crate::Tuning::backs_off).
    Transfer(NodeId),
}

/// A notification from a node to its application.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Output<V> {
    /// This value is chosen in this slot. Values are delivered in slot order, without gaps, and only once between
    /// restarts of the node.
    Chosen {
        /// The slot of the value.
        slot: Slot,
        /// The chosen value.
        value: Entry<V>,
    },
    /// Replace the application's state with this one, which reflects all slots below `upto`.
    Installed {
        /// The first slot that is not in the state. The next [`Output::Chosen`] is for this slot.
        upto: Slot,
        /// The new state.
        state: Bytes,
    },
    /// This node is the leader and knows the chosen value of every slot that may have been decided earlier.
    Leads {
        /// The leader's ballot.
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
        /// Why the command was refused.
        why: Refusal,
    },
    /// The read with this number may be served from the current state, which reflects every command that had been
    /// delivered to any application when the read was requested.
    Readable(u64),
    /// This node cannot serve the read with this number at the moment.
    Unreadable {
        /// The number of the read.
        read: u64,
        /// Why the read cannot be served.
        why: Refusal,
    },
}

/// An event for a role or replica of a replicated log.
pub type Event<V> = paxos_process::Event<Message<V>, Timer, Request<V>>;

/// The effects of a role or replica of a replicated log.
pub type Effects<V> = paxos_process::Effects<Message<V>, Record<V>, Timer, Output<V>>;

#[cfg(test)]
mod tests;
