//! Parses the text of a log's messages, so that the narrator can describe them.
//!
//! The `Fact`s that the invariant checkers use aren't suitable for this. They describe the sender's memory, and a node
//! with a broken rule may send something different.

use paxos_messages::{Ballot, Slot, Vote};
use paxos_process::NodeId;

use crate::phrases::{NO_OP, join_list};

/// The printed form of a Multi-Paxos or Raft message, such as `Accept b1.1 s0 x`. It starts with the message's kind,
/// which is usually followed by its ballot or term.
#[derive(Clone, Copy)]
pub(super) struct Message<'a> {
    pub(super) text: &'a str,
}

impl<'a> Message<'a> {
    pub(super) const fn new(text: &'a str) -> Self {
        Self { text }
    }

    /// Returns the kind of message, such as `Prepare`.
    pub(super) fn kind(self) -> &'a str {
        self.word(0)
    }

    pub(super) fn ballot(self) -> Option<Ballot> {
        parse_ballot(self.word(1))
    }

    /// If this is a `Refused`, returns the ballot that its sender has promised.
    pub(super) fn promised_ballot(self) -> Option<Ballot> {
        parse_ballot(self.word_after(" for ").filter(|_| self.kind() == "Refused")?)
    }

    /// If this is an `Accepted`, returns the slots that it votes in, which are written as one slot or as a range.
    pub(super) fn voted_slots(self) -> impl Iterator<Item = Slot> {
        let word = if self.kind() == "Accepted" { self.word(2) } else { "" };
        let range = match word.split_once("..") {
            Some((first, end)) => parse_slot(first).zip(parse_slot(end)),
            None => parse_slot(word).map(|slot| (slot, slot.next())),
        };
        range.into_iter().flat_map(|(Slot(first), Slot(end))| (first..end).map(Slot))
    }

    /// Returns the leader's *mark*, the slot below which it reports that every slot is chosen.
    pub(super) fn mark(self) -> Option<Slot> {
        if !["Accept", "Heartbeat", "AppendEntries"].contains(&self.kind()) {
            return None;
        }
        parse_slot(self.word_after(" chosen below ")?)
    }

    /// Whether this is a heartbeat. In Raft, that is an `AppendEntries` without any entries.
    pub(super) fn is_heartbeat(self) -> bool {
        // An entry is printed as `VALUE of TERM`, so `nothing of` is an entry whose value happens to be "nothing".
        let has_no_entries = self.word(5) == "nothing" && self.word(6) != "of";
        self.kind() == "Heartbeat" || (self.kind() == "AppendEntries" && has_no_entries)
    }

    /// Returns the ballot and round number of a heartbeat or a reply to one.
    pub(super) fn round(self) -> Option<(Ballot, u64)> {
        let number = self.word_after(" round ").filter(|_| self.is_heartbeat() || self.kind() == "Alive")?;
        self.ballot().zip(number.parse().ok())
    }

    /// Returns the votes that a promise reports. `paxos-small` sends them all in one message, whereas `paxos-multi`
    /// splits its promise into pages with one vote each.
    pub(super) fn reported_votes(self) -> Vec<(Slot, Vote<String>)> {
        let parse_vote = |slot_text: &str, vote_text: &str| {
            let (value, ballot_text) = vote_text.rsplit_once(" in ")?;
            Some((parse_slot(slot_text)?, Vote { ballot: parse_ballot(ballot_text)?, value: value.to_owned() }))
        };

        // A page covers a range of slots, and its vote belongs to the first of them.
        if let Some((first_slot, _)) = self.word(2).split_once("..") {
            let vote = self.without_mark().split_once(" voted ").and_then(|(_, rest)| parse_vote(first_slot, rest));
            return vote.into_iter().collect();
        }

        // Otherwise each vote is written as `(SLOT VALUE in BALLOT)`. A value can contain parentheses too, so only one
        // that follows a ballot ends a vote.
        let mut votes = Vec::new();
        let mut start = self.text.find('(').unwrap_or(0) + 1;
        for (end, _) in self.text.match_indices(')') {
            if let Some((slot_text, vote_text)) = self.text.get(start..end).and_then(|inner| inner.split_once(' '))
                && let Some(vote) = parse_vote(slot_text, vote_text)
            {
                votes.push(vote);
                start = end + ") (".len();
            }
        }
        votes
    }

    /// Describes what the message does, as a phrase that follows the sender's name. Returns `None` if the general
    /// description for its kind is enough.
    pub(super) fn describe(self) -> Option<String> {
        let ballot = self.word(1);
        Some(match self.kind() {
            "Prepare" => {
                let first_slot = self.word(3);
                format!("asks for a promise covering all slots, and for any votes from {first_slot} onwards")
            }
            "Promise" => format!("promises {ballot} and reports {}", self.describe_reported_votes()),
            "Accept" => {
                let slot = parse_slot(self.word(2))?;
                let value = self.without_mark().splitn(4, ' ').nth(3)?;
                if value == NO_OP {
                    format!("asks for a vote for a no-op, which fills {slot} and changes nothing")
                } else {
                    format!("asks for a vote for {value} in {slot}")
                }
            }
            "Accepted" => format!("has voted in {}", parse_slot(self.word(2))?),
            "Learn" => {
                let slot = self.word(1);
                let value = self.text.splitn(3, ' ').nth(2)?;
                format!("reports that {value} is chosen in {slot}")
            }
            "Fetch" if self.word(3).is_empty() => format!("asks for the chosen values from {} onwards", self.word(2)),
            _ if self.is_heartbeat() => {
                let mark = self.mark().filter(|mark| *mark > Slot(0))?;
                format!("reports that it is still the leader and that all slots below {mark} are chosen")
            }
            "AppendEntries" => self.describe_entries()?,
            _ => return None,
        })
    }

    /// Describes an `AppendEntries` that isn't a heartbeat. Each of its entries is printed as `VALUE of TERM`.
    fn describe_entries(self) -> Option<String> {
        let first_slot = self.word(4);
        let (_, entries) = self.without_mark().split_once(": ")?;
        let (payload, _last_term) = entries.rsplit_once(" of ")?;
        let has_several_entries = payload.contains(" of t");

        Some(match payload {
            NO_OP => format!("asks the follower to store a no-op, which fills {first_slot} and changes nothing"),
            _ if has_several_entries => format!("asks the follower to store entries from {first_slot} onwards"),
            value => format!("asks the follower to store {value} in {first_slot}"),
        })
    }

    /// Lists the votes in a promise, as a phrase such as `its vote for x in s0`.
    fn describe_reported_votes(self) -> String {
        let describe_vote = |(slot, vote): &(Slot, Vote<String>)| format!("its vote for {} in {slot}", vote.value);
        let votes: Vec<String> = self.reported_votes().iter().map(describe_vote).collect();

        match self.word(2).split_once("..") {
            _ if !votes.is_empty() => join_list(&votes, "and"),
            Some((first, "")) => format!("no votes from {first} onwards"),
            Some(_) => "no votes in this part of its reply".to_owned(),
            None => "no votes".to_owned(),
        }
    }

    fn without_mark(self) -> &'a str {
        self.text.rsplit_once(", chosen below s").map_or(self.text, |(body, _)| body)
    }

    /// Returns the word at `index` without any trailing comma or colon, or an empty string if there is no such word.
    fn word(self, index: usize) -> &'a str {
        self.text.split(' ').nth(index).unwrap_or_default().trim_end_matches([',', ':'])
    }

    /// Returns the word that follows the last occurrence of `phrase`.
    fn word_after(self, phrase: &str) -> Option<&'a str> {
        self.text.rsplit_once(phrase).map(|(_, rest)| Message::new(rest).word(0))
    }
}

/// Parses a slot such as `s3`.
fn parse_slot(word: &str) -> Option<Slot> {
    word.strip_prefix('s')?.parse().ok().map(Slot)
}

/// Parses a ballot such as `b2.1`, or a Raft term such as `t2`. A term becomes a ballot with node 0.
fn parse_ballot(word: &str) -> Option<Ballot> {
    let (round, node) = match word.strip_prefix('t') {
        Some(term) => (term, "0"),
        None => word.strip_prefix('b')?.split_once('.')?,
    };
    Some(Ballot { round: round.parse().ok()?, node: NodeId(node.parse().ok()?) })
}
