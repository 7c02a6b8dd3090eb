//! The messages and records of Raft, as in Figure 2 of *In Search of an Understandable Consensus Algorithm* (Ongaro and
//! Ousterhout, 2014), and the additions of Ongaro's dissertation (2014).
//!
//! The requests and outputs are those of every replicated log in `paxos_messages::multi`. So the same service works
//! with both protocols. Compare the messages with `Message` there:
//!
//! - `RequestVote` corresponds to `Prepare`, and `Vote` to `Promise`. But a vote reports no entries. The candidate must
//!   already have every entry that a promise would report.
//! - `AppendEntries` corresponds to `Accept`. But it also contains the position *before* its entry. A follower whose
//!   log is different there refuses the message.
//!
//! | the paper | here |
//! |---|---|
//! | `prevLogIndex`, `prevLogTerm` | `before`: a [`Position`], which ends *before* the slot of the entry |
//! | `lastLogIndex`, `lastLogTerm` | `last` |
//! | `leaderCommit`, `commitIndex` | `chosen` |
//! | success of `AppendEntries`, and `matchIndex` | `Appended`, `matched` |
//! | failure of `AppendEntries` | `Behind`; its `hint` is the information about the conflict from the end of §5.3 |
//! | a vote granted | `Vote`; if a vote is not granted, there is no answer |
//! | a pre-vote granted | `Willing` |
//!
//! A message does not grow with the log. It contains at most the entries that are proposed together, or one part of a
//! snapshot.

mod display;
mod parts;

use alloc::{sync::Arc, vec::Vec};

use paxos_messages::{
    Ballot, Bytes, Phase, Slot,
    multi::{Entry, Heartbeat, Output, Request, SnapshotPart, Timer},
};
use paxos_process::{BulkId, NodeId};

/// A term: a ballot without the ID of a node. The number alone does not determine the leader. A term has at most one
/// leader because each node votes only once in it (§5.2). Shown as `t3`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Term(pub u64);

/// A position in a log: the slot `end`, and the term of the entry before it.
///
/// Two logs with the same position have the same entries before it (§5.3, Log Matching). Positions are ordered by term,
/// and then by length, as in §5.4.1: the log with the greater last position is more *up-to-date*. Shown as `t3 s7`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Position {
    /// The term of the entry in the last slot before `end`. It is 0 at the beginning of the log.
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
    /// The beginning of every log.
    pub const ORIGIN: Self = Self { term: Term(0), end: Slot(0) };
}

/// A message between the nodes of Raft.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message<V> {
    /// Pre-vote (dissertation, §9.6), to all: "I receive no messages from a leader, and my log ends at `last`. Would
    /// you vote for me?"
    PreVote {
        /// The number of this pre-vote, so that a late answer to an earlier one is not counted.
        round: u64,
        /// The end of the sender's log.
        last: Position,
    },
    /// The answer to a `PreVote`, if this node receives no messages from a leader either, and if the other log is not
    /// behind. Otherwise there is no answer.
    Willing {
        /// The number of the pre-vote.
        round: u64,
        /// The term of this node. The term of the new election should be higher.
        term: Term,
    },
    /// "Vote for me in this term. My log ends at `last`."
    RequestVote {
        /// The term in which the candidate wants to be the leader.
        term: Term,
        /// The end of the candidate's log.
        last: Position,
    },
    /// "I vote for you in this term, and for no other node. I ignore leaders of lower terms."
    Vote {
        /// The term of the vote.
        term: Term,
    },
    /// "No, the current term is higher." Sent to a candidate or a leader with an old term.
    Refused {
        /// The higher term.
        term: Term,
        /// The phase of this answer: `Elect` after a `RequestVote`, `Decide` after an entry, `Learn` after a heartbeat
        /// or a part of a snapshot.
        phase: Phase,
    },
    /// Leader → follower: "This entry comes after this position." Without an entry, the message is a heartbeat.
    AppendEntries {
        /// The term of the leader.
        term: Term,
        /// The position before the entry. A follower whose log is different there refuses the entry.
        before: Position,
        /// The next entry of the leader's log, and the term in which it was first appended. `None` in a heartbeat.
        entry: Option<(Term, Entry<V>)>,
        /// All slots below this one are chosen (*committed* in the terms of Raft).
        chosen: Slot,
        /// All members have stored all slots below this one, so no node needs them any more.
        everywhere: Slot,
        /// The number of the leader's latest round of heartbeats. The answer contains the same number, so the leader
        /// knows that the answer was sent after this round began.
        round: u64,
    },
    /// "My log is equal to the leader's log in all slots below `matched`." This is a vote for all of them if the last
    /// entry belongs to this term.
    Appended {
        /// The term of the leader.
        term: Term,
        /// The first slot that may be different.
        matched: Slot,
        /// The `round` of the message that this answers. It is 0 if this answers a snapshot.
        round: u64,
    },
    /// "Before slot `refused`, I have a different entry, or none." The consistency check of §5.3 has failed.
    ///
    /// During a snapshot transfer, a `Behind` that refuses slot 0 reports a part that has arrived beyond a gap. The
    /// number of that part is in `hint.end`.
    Behind {
        /// The term of the leader.
        term: Term,
        /// The end of the position `before` in the refused message.
        refused: Slot,
        /// The logs of leader and follower can be equal up to this position, but not further. So the leader can go back
        /// in large steps (§5.3, at its end).
        hint: Position,
        /// The `round` of the refused message.
        round: u64,
    },
    /// Leader → follower: a part of a snapshot, for a follower that needs entries that the leader no longer stores
    /// (§7).
    InstallSnapshot {
        /// The term of the leader.
        term: Term,
        /// The term of the last entry that the snapshot covers.
        last: Term,
        /// The part of the snapshot.
        part: SnapshotPart,
    },
    /// "I have received this many bytes of the snapshot."
    Received {
        /// The term of the leader.
        term: Term,
        /// The first slot that is not in the snapshot.
        upto: Slot,
        /// The number of bytes.
        bytes: u64,
    },
    /// Leader → one node: "Your log is equal to mine. Start an election now" (dissertation, §3.10).
    TimeoutNow {
        /// The term of the leader.
        term: Term,
    },
    /// Several `AppendEntries` for neighbouring slots. A leader sends them as one message if they are proposed
    /// together.
    AppendAll {
        /// The term of the leader.
        term: Term,
        /// The position before the first entry.
        before: Position,
        /// The next entries of the leader's log, and their terms. Copies share their memory.
        entries: Arc<Vec<(Term, Entry<V>)>>,
        /// All slots below this one are chosen.
        chosen: Slot,
        /// All members have stored all slots below this one.
        everywhere: Slot,
        /// The number of the leader's latest round of heartbeats.
        round: u64,
    },
    /// `InstallSnapshot` for a snapshot that replaces changes of members.
    InstallSnapshotAndMembers {
        /// The term of the leader.
        term: Term,
        /// The term of the last entry that the snapshot covers.
        last: Term,
        /// The part of the snapshot.
        part: SnapshotPart,
        /// The result of the changes: see `paxos-members`.
        members: Bytes,
    },
}

impl<V> Message<V> {
    /// The phase of this message.
    pub const fn phase(&self) -> Phase {
        match self {
            Self::PreVote { .. }
            | Self::Willing { .. }
            | Self::RequestVote { .. }
            | Self::Vote { .. }
            | Self::TimeoutNow { .. } => Phase::Elect,
            Self::AppendEntries { entry: Some(_), .. } | Self::AppendAll { .. } => Phase::Propose,
            Self::Appended { .. } | Self::Behind { .. } => Phase::Decide,
            Self::AppendEntries { entry: None, .. }
            | Self::InstallSnapshot { .. }
            | Self::InstallSnapshotAndMembers { .. }
            | Self::Received { .. } => Phase::Learn,
            Self::Refused { phase, .. } => *phase,
        }
    }

    /// The ID of the data in this message, if it contains a part of the log. All entries count, also new ones, so that
    /// no entry overtakes another one. See [`Process::bulk`](paxos_process::Process::bulk).
    pub const fn bulk(&self) -> Option<BulkId> {
        match self {
            Self::AppendEntries { term, before, entry: Some(_), .. } | Self::AppendAll { term, before, .. } => {
                Some((before.end.0, u64::MAX - term.0))
            }
            Self::InstallSnapshot { part, .. } | Self::InstallSnapshotAndMembers { part, .. } => Some(part.bulk()),
            _ => None,
        }
    }

    /// The term to which this message belongs. A message from a lower term is out of date. `None` for a pre-vote and
    /// its answer, because they belong to no term.
    pub const fn term(&self) -> Option<Term> {
        match self {
            Self::PreVote { .. } | Self::Willing { .. } => None,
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

impl<V> Heartbeat for Message<V> {
    fn sign_of_life(&self, from: NodeId) -> Option<(Ballot, Slot)> {
        if let Self::AppendEntries { term, entry: None, chosen, .. } = self {
            Some((Ballot { round: term.0, node: from }, *chosen))
        } else {
            None
        }
    }
}

/// Records that must survive a crash: the current term, the vote in it, and the log (Figure 2, *persistent state*).
/// There is no record of how far the log is chosen. After a restart, the node gets this information from the leader, or
/// finds it out as the leader.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record<V> {
    /// The node has entered this term, and has not voted in it.
    Term(Term),
    /// This node has voted in this term for this candidate, which can be the node itself.
    Voted(Term, NodeId),
    /// This entry with this term is now in this slot. The old entry there and all entries after it are removed.
    Appended(Slot, Term, Entry<V>),
    /// A part of a snapshot. The term is that of the last entry that it covers. After the last part, the snapshot
    /// replaces all slots below its `upto`.
    Snapshot(Term, SnapshotPart),
    /// Several `Appended` for neighbouring slots, from this one on.
    AppendedAll(Slot, Arc<Vec<(Term, Entry<V>)>>),
    /// `Snapshot` for a snapshot that replaces changes of members, with the result of these changes.
    SnapshotAndMembers(Term, SnapshotPart, Bytes),
}

/// An event for a replica of Raft.
pub type Event<V> = paxos_process::Event<Message<V>, Timer, Request<V>>;

/// The effects of a replica of Raft.
pub type Effects<V> = paxos_process::Effects<Message<V>, Record<V>, Timer, Output<V>>;
