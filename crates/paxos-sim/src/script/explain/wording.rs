//! Describes events and votes in the terms that the run itself uses.

use paxos_messages::{Ballot, CommandId, Slot, Vote};
use paxos_process::NodeSet;

use super::events::{Action, Event, Missing, Tally};

/// The invariants treat every protocol as Paxos, but a reader of the run sees the protocol's own messages.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Vocabulary {
    Paxos,
    Raft,
    Egalitarian,
}

impl Vocabulary {
    /// Describes the last [`MAX_LISTED_VOTES`] of one slot's `tallies`. If the protocol has replies that look like
    /// votes but aren't, it also says which ones count.
    pub(super) fn list_votes(self, tallies: &[Tally]) -> String {
        let omitted_count = tallies.len().saturating_sub(MAX_LISTED_VOTES);
        let descriptions: Vec<_> = tallies[omitted_count..].iter().map(|tally| self.describe_votes(tally)).collect();
        let ellipsis = if omitted_count > 0 { "…; " } else { "" };
        let votes = if tallies.is_empty() { "no node had sent a vote".to_owned() } else { descriptions.join("; ") };

        let rule = match self {
            Self::Paxos => "",
            Self::Raft => " (`Appended` counts as a vote only if it includes an entry from the leader's own term)",
            Self::Egalitarian => " (`PreAcceptOk` counts as a vote only if it adds no dependency)",
        };
        format!("{ellipsis}{votes}{rule}")
    }

    pub(super) fn describe_votes(self, Tally { slot, vote, voters, is_chosen, .. }: &Tally) -> String {
        let voters = list_nodes(*voters);
        let place = self.place(*slot, vote.ballot);
        if *is_chosen {
            format!("`{}` was chosen in {place}, by {voters}", vote.value)
        } else {
            // Another node may have cast a vote that is still waiting for its disk.
            format!("only {voters} had sent a vote for `{}` in {place}", vote.value)
        }
    }

    pub(super) fn describe(self, Event { node, action }: &Event) -> String {
        match action {
            Action::Promised(slot, ballot) => match self {
                Self::Paxos => format!("{node} promised {ballot}"),
                Self::Raft => format!("{node} voted in the election of term {}", self.ballot_name(*ballot)),
                Self::Egalitarian if *ballot == Ballot::FAST => {
                    format!("{node} pre-accepted {}", self.slot_name(*slot))
                }
                Self::Egalitarian => format!("{node} promised {ballot} for {}", self.slot_name(*slot)),
            },
            Action::Proposed(slot, Vote { ballot, value }) => {
                format!("{node} proposed `{value}` in {}", self.place(*slot, *ballot))
            }
            Action::Voted(slot, Vote { ballot, value }) => {
                format!("{node} voted for `{value}` in {}", self.place(*slot, *ballot))
            }
            Action::Learned(slot, value) => format!("{node} learned `{value}` in {}", self.slot_name(*slot)),
            Action::Installed(end) => format!("{node} installed a snapshot of the slots below {end}"),
            Action::StartedRead(read) => format!("{node} received read {read}"),
            Action::ServedRead(read) => format!("{node} served read {read}"),
            Action::Restarted => format!("{node} restarted"),
        }
    }

    /// Names the `missing` part of an event that [`describe`](Self::describe) has just described.
    pub(super) fn describe_missing(self, missing: Missing) -> String {
        match (missing, self) {
            (Missing::Vote, _) | (Missing::Promise(_), Self::Raft) => "that vote".to_owned(),
            (Missing::Promise(Ballot::FAST), Self::Egalitarian) => "that command".to_owned(),
            (Missing::Promise(_), _) => "that promise".to_owned(),
            (Missing::ImpliedPromise(ballot), Self::Raft) => format!("its current term, {}", self.ballot_name(ballot)),
            (Missing::ImpliedPromise(ballot), _) => format!("the promise of {ballot} that a vote implies"),
        }
    }

    pub(super) fn slot_name(self, slot: Slot) -> String {
        if self == Self::Egalitarian { CommandId::of(slot).to_string() } else { slot.to_string() }
    }

    pub(super) fn ballot_name(self, ballot: Ballot) -> String {
        if self == Self::Raft { format!("t{}", ballot.round) } else { ballot.to_string() }
    }

    /// Formats a slot and a ballot, as in `s0, in ballot b1.2`.
    fn place(self, slot: Slot, ballot: Ballot) -> String {
        let noun = if self == Self::Raft { "term" } else { "ballot" };
        format!("{}, in {noun} {}", self.slot_name(slot), self.ballot_name(ballot))
    }
}

/// Formats nodes as in `n1, n2 and n3`.
fn list_nodes(nodes: NodeSet) -> String {
    let names: Vec<String> = nodes.iter().map(|node| node.to_string()).collect();
    match names.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}

const MAX_LISTED_VOTES: usize = 4;
