//! Raft's messages and records, from Figure 2 of *In Search of an Understandable Consensus Algorithm* (Ongaro and
//! Ousterhout, 2014), with the additions from Ongaro's dissertation (2014).
//!
//! Requests and outputs are the ones that `paxos_messages::multi` defines for every replicated log, so the same service
//! can run on either protocol. As there, a *slot* is a log index, counted from 0. The messages compare with that
//! module's `Message` as follows:
//!
//! - `RequestVote` corresponds to `Prepare` and `Vote` to `Promise`, but a vote doesn't report any entries. The
//!   candidate must already have every entry that a promise would report.
//! - `AppendEntries` corresponds to `Accept`, but also contains the position *before* its entry. A follower rejects the
//!   message if its log doesn't match at that position.
//!
//! | in the paper | in this crate |
//! |---|---|
//! | `prevLogIndex`, `prevLogTerm` | `before`: the [`Position`] just *before* the entry's slot |
//! | `lastLogIndex`, `lastLogTerm` | `last` |
//! | `leaderCommit`, `commitIndex` | `chosen` |
//! | a successful `AppendEntries`, `matchIndex` | `Appended`, `matched` |
//! | a rejected `AppendEntries` | `Behind`, whose `hint` is the conflict information from the end of §5.3 |
//! | a granted vote | `Vote`. A node that doesn't grant its vote doesn't reply |
//! | a granted pre-vote | `Willing` |
//!
//! The size of a message doesn't depend on the length of the log. It contains at most one batch of entries or one part
//! of a snapshot.

mod display;
mod parts;

use alloc::{string::String, sync::Arc, vec::Vec};

use paxos_messages::{
    Ballot, Bytes, Phase, Slot,
    multi::{Entry, Hello, Output, ReportsChosen, Request, SnapshotPart, Timer},
};
use paxos_process::{BulkId, NodeId};

/// A Raft term, displayed as `t3`. It is like a ballot without a node ID, so the number alone doesn't identify the
/// leader. A term still has at most one leader, because each node votes only once per term (§5.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Term(pub u64);

/// A position in a log, given by the slot `end` and the term of the entry before it. It is displayed as `t3 s7`.
///
/// If two logs contain the same position, they have the same entries before it (§5.3, Log Matching). Positions are
/// ordered first by term and then by length, so the log with the greater last position is the more *up-to-date* one
/// (§5.4.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Position {
    /// The term of the entry just before `end`, or 0 at the start of the log.
    pub term: Term,
    /// The first slot after that entry.
    pub end: Slot,
}

impl From<Position> for Slot {
    fn from(position: Position) -> Self {
        position.end
    }
}

impl Position {
    /// The start of every log.
    pub const ORIGIN: Self = Self { term: Term(0), end: Slot(0) };
}

/// A message between Raft nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message<V> {
    /// A pre-vote request (dissertation, §9.6), sent to the other voters: "I have lost contact with the leader, and my
    /// log ends at `last`. Would you vote for me?"
    PreVote {
        /// The number of this pre-vote, so that a late reply to an earlier one isn't counted.
        round: u64,
        /// The end of the sender's log.
        last: Position,
    },
    /// Grants a `PreVote`. A node sends this only if it has lost contact with the leader too and the requester's log is
    /// at least as up-to-date as its own. Otherwise it doesn't reply.
    Willing {
        /// The number of the pre-vote.
        round: u64,
        /// The sender's current term. The new election should use a higher one.
        term: Term,
    },
    /// A candidate's request for a vote: "Vote for me in this term. My log ends at `last`."
    RequestVote {
        /// The term in which the candidate wants to be the leader.
        term: Term,
        /// The end of the candidate's log.
        last: Position,
    },
    /// Grants a `RequestVote`: "I vote for you, and for no other node, in this term. I will ignore leaders of lower
    /// terms."
    Vote {
        /// The term of the vote.
        term: Term,
    },
    /// Rejects a request from a candidate or leader whose term is stale.
    Refused {
        /// The sender's current term, which is higher than the request's.
        term: Term,
        /// The phase of this reply: `Elect` for a `RequestVote`, `Decide` for an entry, and `Learn` for a heartbeat or
        /// a part of a snapshot.
        phase: Phase,
    },
    /// Replicates one entry from the leader to a follower. Without an entry, the message is a heartbeat.
    AppendEntries {
        /// The leader's term.
        term: Term,
        /// The position just before the entry. A follower rejects the message if its log doesn't match there.
        before: Position,
        /// The next entry in the leader's log and the term in which it was first appended, or `None` in a heartbeat.
        entry: Option<(Term, Entry<V>)>,
        /// The leader's commit index: all slots below this one are committed.
        chosen: Slot,
        /// Every member has stored all slots below this one, so no node will need a copy of them again.
        everywhere: Slot,
        /// The number of the leader's latest heartbeat round. The reply echoes it, which shows the leader that the
        /// reply was sent after this round started.
        round: u64,
    },
    /// A successful reply to the leader: "My log matches yours in all slots below `matched`." In Paxos terms, this is a
    /// vote in all of those slots, provided that the last of their entries is from this term.
    Appended {
        /// The leader's term.
        term: Term,
        /// The first slot in which the two logs may differ.
        matched: Slot,
        /// The `round` of the message being acknowledged, or 0 for a snapshot.
        round: u64,
    },
    /// Rejects an `AppendEntries` that failed the consistency check (§5.3): "My entry before slot `refused` is missing
    /// or differs from yours."
    ///
    /// During a snapshot transfer, a `Behind` whose `refused` is slot 0 instead reports a part that has arrived beyond
    /// a gap. `hint.end` then holds the number of that part.
    Behind {
        /// The leader's term.
        term: Term,
        /// The `before.end` of the rejected message.
        refused: Slot,
        /// The last position at which the follower's log can match the leader's. It lets the leader back up many
        /// entries at a time (end of §5.3).
        hint: Position,
        /// The `round` of the rejected message.
        round: u64,
    },
    /// Carries one part of the leader's snapshot to a follower that needs entries that the leader has already discarded
    /// (§7).
    InstallSnapshot {
        /// The leader's term.
        term: Term,
        /// The term of the last entry that the snapshot covers.
        last: Term,
        /// The part of the snapshot.
        part: SnapshotPart,
    },
    /// Acknowledges the bytes of a snapshot that a follower has received so far.
    Received {
        /// The leader's term.
        term: Term,
        /// The first slot that the snapshot doesn't cover.
        upto: Slot,
        /// The number of bytes received without a gap.
        bytes: u64,
    },
    /// Transfers leadership to a follower (dissertation, §3.10): "Your log matches mine. Start an election now."
    TimeoutNow {
        /// The leader's term.
        term: Term,
    },
    /// A batch of `AppendEntries` for consecutive slots. The leader sends this for commands that are proposed together.
    AppendAll {
        /// The leader's term.
        term: Term,
        /// The position just before the first entry.
        before: Position,
        /// The next entries in the leader's log, with their terms. All copies of the message share this list.
        entries: Arc<Vec<(Term, Entry<V>)>>,
        /// The leader's commit index: all slots below this one are committed.
        chosen: Slot,
        /// Every member has stored all slots below this one.
        everywhere: Slot,
        /// The number of the leader's latest heartbeat round.
        round: u64,
    },
    /// Like `InstallSnapshot`, for a snapshot that covers membership changes.
    InstallSnapshotAndMembers {
        /// The leader's term.
        term: Term,
        /// The term of the last entry that the snapshot covers.
        last: Term,
        /// The part of the snapshot.
        part: SnapshotPart,
        /// The configuration that results from those changes: see `paxos-members`.
        members: Bytes,
    },
    /// The sender's settings, which a new replica compares with its own.
    Hello(Hello),
}

impl<V> Message<V> {
    /// The protocol phase to which this message belongs.
    pub const fn phase(&self) -> Phase {
        match self {
            Self::PreVote { .. }
            | Self::Willing { .. }
            | Self::RequestVote { .. }
            | Self::Vote { .. }
            | Self::TimeoutNow { .. }
            | Self::Hello(_) => Phase::Elect,
            Self::AppendEntries { entry: Some(_), .. } | Self::AppendAll { .. } => Phase::Propose,
            Self::Appended { .. } | Self::Behind { .. } => Phase::Decide,
            Self::AppendEntries { entry: None, .. }
            | Self::InstallSnapshot { .. }
            | Self::InstallSnapshotAndMembers { .. }
            | Self::Received { .. } => Phase::Learn,
            Self::Refused { phase, .. } => *phase,
        }
    }

    /// Identifies the log entries or snapshot part that this message carries, if any. Even newly proposed entries count
    /// as bulk data, so that one entry can't overtake another. See [`Process::bulk`](paxos_process::Process::bulk).
    pub const fn bulk(&self) -> Option<BulkId> {
        match self {
            Self::AppendEntries { term, before, entry: Some(_), .. } | Self::AppendAll { term, before, .. } => {
                // Counting the term down from the maximum keeps this ID apart from a snapshot part's, which has a byte
                // offset here.
                Some((before.end.0, u64::MAX - term.0))
            }
            Self::InstallSnapshot { part, .. } | Self::InstallSnapshotAndMembers { part, .. } => Some(part.bulk()),
            _ => None,
        }
    }

    /// The term to which this message belongs. A message from a term below the receiver's is stale. Returns `None` for
    /// a pre-vote, its reply and `Hello`, which don't belong to any term.
    pub const fn term(&self) -> Option<Term> {
        match self {
            Self::PreVote { .. } | Self::Willing { .. } | Self::Hello(_) => None,
            Self::RequestVote { term, .. }
            | Self::Vote { term }
            | Self::Refused { term, .. }
            | Self::AppendEntries { term, .. }
            | Self::AppendAll { term, .. }
            | Self::Appended { term, .. }
            | Self::Behind { term, .. }
            | Self::InstallSnapshot { term, .. }
            | Self::InstallSnapshotAndMembers { term, .. }
            | Self::Received { term, .. }
            | Self::TimeoutNow { term } => Some(*term),
        }
    }
}

impl<V> ReportsChosen for Message<V> {
    /// If this message is a heartbeat, returns the sender's term as a ballot, and its commit index.
    fn chosen_report(&self, from: NodeId) -> Option<(Ballot, Slot)> {
        if let Self::AppendEntries { term, entry: None, chosen, .. } = self {
            Some((Ballot { round: term.0, node: from }, *chosen))
        } else {
            None
        }
    }
}

/// A record of the state that must survive a crash: the current term, the vote in that term, and the log (Figure 2,
/// *persistent state*).
///
/// The commit index isn't recorded. After a restart, a node learns it from the leader, or works it out if it becomes
/// the leader itself.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record<V> {
    /// The node has entered this term and hasn't voted in it yet.
    Term(Term),
    /// The node has voted in this term for this candidate, which may be the node itself.
    Voted(Term, NodeId),
    /// This slot now holds this entry from this term. Any previous entry in the slot is deleted, along with all that
    /// followed it.
    Appended(Slot, Term, Entry<V>),
    /// One part of a snapshot, with the term of the last entry that the snapshot covers. Once the last part is
    /// recorded, the snapshot replaces all slots below its `upto`.
    Snapshot(Term, SnapshotPart),
    /// A batch of `Appended` records for consecutive slots, starting at this one.
    AppendedAll(Slot, Arc<Vec<(Term, Entry<V>)>>),
    /// Like `Snapshot`, for a snapshot that covers membership changes. It includes the resulting configuration.
    SnapshotAndMembers(Term, SnapshotPart, Bytes),
    /// The ID, initial members and quorums of the replica that wrote these records, and whether its membership can
    /// change: see [`Process::identity`](paxos_process::Process::identity).
    Identity(String),
}

/// An input to a Raft replica.
pub type Event<V> = paxos_process::Event<Message<V>, Timer, Request<V>>;

/// The effects that a Raft replica asks its driver to perform.
pub type Effects<V> = paxos_process::Effects<Message<V>, Record<V>, Timer, Output<V>>;
