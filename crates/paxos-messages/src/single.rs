//! The messages, records, timers, requests and outputs of single-decree Paxos, which decides one value, and their text
//! form.

use alloc::{format, string::String};
use core::{fmt, str::FromStr};

use paxos_process::NodeSet;

use crate::{Ballot, Fact, Phase, Slot, Vote};

// ANCHOR: message
/// A message between the proposers, acceptors and learners of single-decree Paxos.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Message<V> {
    /// Phase 1a, proposer → acceptors: "Promise me this ballot, and report your vote."
    Prepare {
        /// The ballot in which the proposer wants to be elected.
        ballot: Ballot,
    },
    /// Phase 1b, acceptor → proposer: "I will not vote in a lower ballot, and this is my highest vote."
    Promise {
        /// The promised ballot, the same as in the `Prepare`.
        ballot: Ballot,
        /// The acceptor's vote with the highest ballot, if it has ever voted.
        accepted: Option<Vote<V>>,
    },
    /// Phase 2a, proposer → acceptors: "Vote for this value in this ballot."
    Accept {
        /// The ballot in which the proposer was elected.
        ballot: Ballot,
        /// The proposed value. No other value is ever proposed in this ballot, unless it is the fast ballot of Fast
        /// Paxos, in which any node may propose without being elected.
        value: V,
    },
    /// Phase 2b, acceptor → proposer: "I have voted for this value." The votes are counted by the learner on the
    /// proposer's node, which Lamport calls the *distinguished learner*.
    Accepted {
        /// The ballot of the vote.
        ballot: Ballot,
        /// The value of the vote.
        value: V,
    },
    /// Acceptor → proposer: "No, I have promised a higher ballot." Paxos also works without this message (*Paxos Made
    /// Simple*, §2.2), which only lets the proposer find out immediately that it needs a higher ballot.
    Refused {
        /// The refused ballot, the same as in the `Prepare` or `Accept`.
        ballot: Ballot,
        /// The higher ballot that the acceptor has promised.
        promised: Ballot,
        /// The phase of this reply: [`Phase::Elect`] for a refused `Prepare`, [`Phase::Decide`] for an `Accept`.
        phase: Phase,
    },
    /// Confirmation, learner → other learners: "This value is chosen."
    Learn {
        /// The chosen value.
        value: V,
    },
}
// ANCHOR_END: message

impl<V> Message<V> {
    /// The phase of this message.
    pub const fn phase(&self) -> Phase {
        match self {
            Self::Prepare { .. } | Self::Promise { .. } => Phase::Elect,
            Self::Accept { .. } => Phase::Propose,
            Self::Accepted { .. } => Phase::Decide,
            Self::Refused { phase, .. } => *phase,
            Self::Learn { .. } => Phase::Learn,
        }
    }

    /// Translates this message for the safety checkers, into the [`Fact`] that becomes true when it is sent. Returns
    /// `None` for `Refused` and `Learn`. `quorum` is the set of acceptors that have promised the proposer's ballot,
    /// whose promises justify a proposal.
    pub fn fact(&self, quorum: NodeSet) -> Option<Fact<V>>
    where
        V: Clone,
    {
        let slot = Slot::ONLY;
        Some(match self.clone() {
            Self::Prepare { ballot } => Fact::Opened { ballot },
            Self::Promise { ballot, accepted } => {
                Fact::Promised { ballot, from: slot, votes: accepted.into_iter().map(|vote| (slot, vote)).collect() }
            }
            Self::Accept { ballot, value } => Fact::Proposed { slot, ballot, value, quorum },
            Self::Accepted { ballot, value } => Fact::Voted { slot, vote: Vote { ballot, value } },
            Self::Refused { .. } | Self::Learn { .. } => return None,
        })
    }
}

/// Displayed as `Prepare b1.1`, `Promise b1.2 voted a in b1.1`, `Accept b1.1 a` or `Refused b1.1 for b1.2`.
impl<V: fmt::Display> fmt::Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Prepare { ballot } => write!(f, "Prepare {ballot}"),
            Self::Promise { ballot, accepted: None } => write!(f, "Promise {ballot}"),
            Self::Promise { ballot, accepted: Some(vote) } => {
                write!(f, "Promise {ballot} voted {} in {}", vote.value, vote.ballot)
            }
            Self::Accept { ballot, value } => write!(f, "Accept {ballot} {value}"),
            Self::Accepted { ballot, value } => write!(f, "Accepted {ballot} {value}"),
            Self::Refused { ballot, promised, .. } => write!(f, "Refused {ballot} for {promised}"),
            Self::Learn { value } => write!(f, "Learn {value}"),
        }
    }
}

// ANCHOR: record
/// Records that must survive a crash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Record<V> {
    /// A proposer has opened this ballot and must never open it again.
    Round(Ballot),
    /// An acceptor has promised this ballot.
    Promised(Ballot),
    /// An acceptor has voted, which also counts as promising the vote's ballot.
    Accepted(Vote<V>),
}
// ANCHOR_END: record

impl<V: fmt::Display> fmt::Display for Record<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Round(ballot) => write!(f, "Round {ballot}"),
            Self::Promised(ballot) => write!(f, "Promised {ballot}"),
            Self::Accepted(Vote { ballot, value }) => write!(f, "Accepted {ballot} {value}"),
        }
    }
}

/// The timer of single-decree Paxos.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Timer {
    /// No decision has been reached yet, so the proposer opens a higher ballot. The timer restarts when a refusal
    /// reports a ballot higher than any the proposer has seen. The driver picks a random duration to keep two proposers
    /// from preempting each other indefinitely.
    Retry,
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Retry => f.write_str("Retry"),
        }
    }
}

/// A request from the application to its node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Request<V> {
    /// Get a value chosen: either this one or the one that has already been chosen.
    Propose(V),
    /// Find out whether a value has been chosen, without proposing a new one (*Paxos Made Simple*, §2.3).
    Learn,
}

impl<V> Request<V> {
    /// The value that this request proposes, if it proposes one.
    pub fn wanted(&self) -> Option<V>
    where
        V: Clone,
    {
        match self {
            Self::Propose(value) => Some(value.clone()),
            Self::Learn => None,
        }
    }
}

impl<V: fmt::Display> fmt::Display for Request<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Propose(value) => write!(f, "propose {value}"),
            Self::Learn => f.write_str("learn"),
        }
    }
}

/// Parsed from `propose VALUE` or `learn`.
impl<V: FromStr<Err: fmt::Display>> FromStr for Request<V> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.trim().split_once(' ') {
            Some(("propose", value)) => {
                value.trim().parse().map(Self::Propose).map_err(|error| format!("invalid value {value:?}: {error}"))
            }
            None if text.trim() == "learn" => Ok(Self::Learn),
            _ => Err(format!("invalid request {text:?}: expected `propose VALUE` or `learn`")),
        }
    }
}

/// A notification from a node to its application.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum Output<V> {
    /// This value is chosen. A node reports it on learning the value, and again in response to each later request.
    Learned(V),
    /// The response to [`Request::Learn`] if no acceptor in a phase-1 quorum has voted. No value has been chosen in any
    /// ballot lower than `below`, and none can be chosen in those ballots any more.
    NothingChosen {
        /// The ballot that the quorum has promised.
        below: Ballot,
    },
}

impl<V> Output<V> {
    /// Translates this output for the safety checkers, into the [`Fact`] that it reports, if there is one.
    pub fn fact(&self) -> Option<Fact<V>>
    where
        V: Clone,
    {
        match self {
            Self::Learned(value) => Some(Fact::Learned { slot: Slot::ONLY, value: value.clone() }),
            Self::NothingChosen { .. } => None,
        }
    }
}

impl<V: fmt::Display> fmt::Display for Output<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Learned(value) => write!(f, "learned {value}"),
            Self::NothingChosen { below } => write!(f, "nothing is chosen below {below}"),
        }
    }
}

/// An event for a role or replica that decides one value.
pub type Event<V> = paxos_process::Event<Message<V>, Timer, Request<V>>;

/// The effects of a role or replica that decides one value.
pub type Effects<V> = paxos_process::Effects<Message<V>, Record<V>, Timer, Output<V>>;

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn requests_round_trip_through_text() {
        for request in [Request::Propose('a'), Request::Learn] {
            assert_eq!(request.to_string().parse(), Ok(request));
        }

        for invalid_text in ["", "propose", "propose ab", "learn a", "buy a"] {
            assert!(invalid_text.parse::<Request<char>>().is_err(), "{invalid_text:?}");
        }
    }
}
