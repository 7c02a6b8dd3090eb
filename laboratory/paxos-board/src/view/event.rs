//! The events of a run as plain data. A lesson's goal is a list of conditions on these events, so rewording a message
//! or an explanation can't change whether a student has reached it.

use serde::Serialize;

/// Something that happened at one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Event {
    /// The position of the command that caused the event.
    pub at: usize,
    /// The node's name, such as `n1`.
    pub node: String,
    /// What happened. This determines which of the remaining fields are set.
    pub kind: EventKind,
    /// The value that the event concerns.
    pub value: Option<String>,
    /// The ballot that the event concerns.
    pub ballot: Option<EventBallot>,
    /// For a refusal, the higher ballot that the node had promised.
    pub promised: Option<EventBallot>,
}

/// What happened in an [`Event`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    /// The node's application asked it to propose `value`.
    Asked,
    /// The node became the leader in `ballot`. This comes before the other events of the same command.
    Elected,
    /// The node asked for votes for `value` in `ballot`.
    Proposed,
    /// The node voted for `value` in `ballot`.
    Voted,
    /// In a single-decree protocol, the node refused to vote in `ballot`.
    Refused,
    /// A vote by the node made `value` chosen in `ballot`.
    Chosen,
    /// The node told its application that `value` is chosen. It may do so more than once.
    Learned,
    /// The node wrote a promise, which isn't durable until its next sync.
    WrotePromise,
    /// The node's disk synced.
    Synced,
    /// The node lost an unsynced promise. The crash that destroyed it is the next event.
    LostPromise,
    /// The node crashed.
    Crashed,
    /// The node restarted.
    Restarted,
}

/// A ballot in an [`Event`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EventBallot {
    /// The ballot's round.
    pub round: u64,
    /// The only node that may propose in the ballot. `None` for the fast ballot and for Raft's terms.
    pub owner: Option<String>,
}
