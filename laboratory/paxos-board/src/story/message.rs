//! Reads a message of a log from its text, and says what it means.
//!
//! The facts for the checkers would not do: they describe the memory of the sender, and a wrong rule can send something
//! else.

use paxos_messages::{Ballot, Slot, Vote};
use paxos_process::NodeId;

use crate::words::{NO_OP, joined};

/// A message of Multi-Paxos or Raft.
#[derive(Clone, Copy)]
pub(super) struct Message<'a>(pub(super) &'a str);

impl<'a> Message<'a> {
    pub(super) fn kind(self) -> &'a str {
        self.word(0)
    }

    pub(super) fn ballot(self) -> Option<Ballot> {
        ballot(self.word(1))
    }

    /// The ballot that the sender of a refusal has promised.
    pub(super) fn promised(self) -> Option<Ballot> {
        ballot(self.after(" for ").filter(|_| self.kind() == "Refused")?)
    }

    /// The slots in which an `Accepted` votes.
    pub(super) fn voted(self) -> impl Iterator<Item = Slot> {
        let word = if self.kind() == "Accepted" { self.word(2) } else { "" };
        let range = match word.split_once("..") {
            Some((first, end)) => slot(first).zip(slot(end)),
            None => slot(word).map(|only| (only, only.next())),
        };
        range.into_iter().flat_map(|(first, end)| (first.0..end.0).map(Slot))
    }

    /// A leader reports that all slots below this one are chosen.
    pub(super) fn mark(self) -> Option<Slot> {
        slot(self.after(" chosen below ").filter(|_| ["Accept", "Heartbeat", "AppendEntries"].contains(&self.kind()))?)
    }

    pub(super) fn is_heartbeat(self) -> bool {
        self.kind() == "Heartbeat"
            || (self.kind() == "AppendEntries" && self.word(5) == "nothing" && self.word(6) != "of")
    }

    /// The ballot and the number of a heartbeat, or of its answer.
    pub(super) fn round(self) -> Option<(Ballot, u64)> {
        let number = self.after(" round ").filter(|_| self.is_heartbeat() || self.kind() == "Alive")?;
        self.ballot().zip(number.parse().ok())
    }

    /// The votes in a promise. The small log sends all in one message, and `paxos-multi` one in each page.
    pub(super) fn reports(self) -> Vec<(Slot, Vote<String>)> {
        let report = |at: &str, vote: &str| {
            let (value, voted) = vote.rsplit_once(" in ")?;
            Some((slot(at)?, Vote { ballot: ballot(voted)?, value: value.to_owned() }))
        };
        if let Some((first, _)) = self.word(2).split_once("..") {
            return self.body().split_once(" voted ").and_then(|(_, vote)| report(first, vote)).into_iter().collect();
        }
        let (mut reports, mut start) = (Vec::new(), self.0.find('(').unwrap_or(0) + 1);
        // A value can contain a parenthesis, but only the one after a ballot ends a vote.
        for (end, _) in self.0.match_indices(')') {
            if let Some(vote) =
                self.0.get(start..end).and_then(|it| it.split_once(' ')).and_then(|it| report(it.0, it.1))
            {
                reports.push(vote);
                start = end + ") (".len();
            }
        }
        reports
    }

    /// What the message does, without its sender. `None` if its kind says everything.
    pub(super) fn meaning(self) -> Option<String> {
        let ballot = self.word(1);
        Some(match self.kind() {
            "Prepare" => {
                format!("asks for a promise covering all slots, and for any votes from {} onwards", self.word(3))
            }
            "Promise" => format!("promises {ballot} and reports {}", self.reported()),
            "Accept" => match (slot(self.word(2))?, self.body().splitn(4, ' ').nth(3)?) {
                (slot, NO_OP) => format!("asks for a vote for a no-op, which fills {slot} and changes nothing"),
                (slot, value) => format!("asks for a vote for {value} in {slot}"),
            },
            "Accepted" => format!("has voted in {}", slot(self.word(2))?),
            "Learn" => format!("reports that {} is chosen in {}", self.0.splitn(3, ' ').nth(2)?, self.word(1)),
            "Fetch" if self.word(3).is_empty() => format!("asks for the chosen values from {} onwards", self.word(2)),
            _ if self.is_heartbeat() => {
                let mark = self.mark().filter(|mark| Slot(0) < *mark)?;
                format!("reports that it is still the leader and that all slots below {mark} are chosen")
            }
            "AppendEntries" => match self.body().split_once(": ")?.1.rsplit_once(" of ")?.0 {
                NO_OP => {
                    format!("asks the follower to store a no-op, which fills {} and changes nothing", self.word(4))
                }
                entries if entries.contains(" of t") => {
                    format!("asks the follower to store entries from {} onwards", self.word(4))
                }
                value => format!("asks the follower to store {value} in {}", self.word(4)),
            },
            _ => return None,
        })
    }

    fn reported(self) -> String {
        let vote = |(slot, vote): &(Slot, Vote<String>)| format!("its vote for {} in {slot}", vote.value);
        let votes: Vec<String> = self.reports().iter().map(vote).collect();
        match self.word(2).split_once("..") {
            _ if !votes.is_empty() => joined(&votes, "and"),
            Some((first, "")) => format!("no votes from {first} onwards"),
            Some(_) => "no votes in this part of its reply".to_owned(),
            None => "no votes".to_owned(),
        }
    }

    /// The text before the mark.
    fn body(self) -> &'a str {
        self.0.rsplit_once(", chosen below s").map_or(self.0, |(body, _)| body)
    }

    fn word(self, place: usize) -> &'a str {
        self.0.split(' ').nth(place).unwrap_or_default().trim_end_matches([',', ':'])
    }

    fn after(self, words: &str) -> Option<&'a str> {
        self.0.rsplit_once(words).map(|(_, rest)| Message(rest).word(0))
    }
}

fn slot(word: &str) -> Option<Slot> {
    word.strip_prefix('s')?.parse().ok().map(Slot)
}

/// A term of Raft is a ballot that names no node.
fn ballot(word: &str) -> Option<Ballot> {
    let (round, node) =
        word.strip_prefix('t').map(|term| (term, "0")).or_else(|| word.strip_prefix('b')?.split_once('.'))?;
    Some(Ballot { round: round.parse().ok()?, node: NodeId(node.parse().ok()?) })
}
