//! Finds the events that violate an invariant, and describes them in words. All values have already been converted to
//! text.

use paxos_messages::{Ballot, CommandId, Memory, Slot, Vote};
use paxos_process::{NodeId, NodeSet};

use crate::Invariant;

/// A run up to the choice that violates an invariant.
pub(super) struct Evidence<'a> {
    pub(super) events: &'a [Event],
    /// The index of the first event of that choice.
    pub(super) choice_start: usize,
    /// All votes, sorted by slot and ballot.
    pub(super) tallies: Vec<Tally>,
    /// The node that violated the invariant and its disk, if the invariant is about a single node.
    pub(super) culprit: Option<(NodeId, Ballots)>,
    /// Two conflicting commands, neither of which depends on the other.
    pub(super) unordered: Option<[Slot; 2]>,
    /// A command with two different results.
    pub(super) two_results: Option<(Slot, [String; 2])>,
    pub(super) slots_have_owners: bool,
    pub(super) promises_each_slot: bool,
}

/// An acceptor's promises and votes, without their values.
pub(super) type Ballots = Memory<()>;

/// Something that a node did.
pub(super) struct Event {
    pub(super) node: NodeId,
    pub(super) action: Action,
}

pub(super) enum Action {
    Promised(Slot, Ballot),
    Proposed(Slot, Vote<String>),
    Voted(Slot, Vote<String>),
    Learned(Slot, String),
    /// Installed a snapshot of the slots below this one.
    Installed(Slot),
    StartedRead(u64),
    ServedRead(u64),
    Restarted,
}

/// The votes for one value in one slot and ballot.
pub(super) struct Tally {
    pub(super) slot: Slot,
    pub(super) vote: Vote<String>,
    pub(super) voters: NodeSet,
    pub(super) is_chosen: bool,
    /// Whether a client asked for the value, or it needs no request.
    pub(super) is_valid: bool,
}

impl Evidence<'_> {
    /// Says what violates `invariant`, or lists the last votes if the violation is of a kind that has no description.
    pub(super) fn explain(&self, invariant: Invariant) -> String {
        let explanation = match invariant {
            Invariant::Agreement => self.two_chosen_values().or_else(|| self.two_learned_values()),
            Invariant::Validity => self.unrequested_value(),
            Invariant::OnlyChosenIsLearned => self.unchosen_value(),
            Invariant::PromisesOnlyGrow => self.lower_ballot(),
            Invariant::OneValuePerBallot => self.two_values_in_a_ballot(),
            Invariant::ChosenStaysChosen => self.proposal_against_chosen_value(),
            Invariant::DurableBeforeVote => self.missing_record(),
            Invariant::LogsArePrefixes => self.delivery_out_of_order(),
            Invariant::FreshReads => self.stale_read(),
            Invariant::Visibility => self.unordered.map(|slots| {
                let [one, other] = slots.map(|slot| self.slot_name(slot));
                format!("{one} and {other} conflict and are both committed, but neither depends on the other")
            }),
            Invariant::SameOrder => self.two_results.as_ref().map(|(slot, [one, other])| {
                format!("{} had the result `{one}` on one node and `{other}` on another", self.slot_name(*slot))
            }),
        };
        explanation.unwrap_or_else(|| self.last_votes())
    }

    /// Lists the votes in the last few slots and ballots.
    pub(super) fn last_votes(&self) -> String {
        self.list_votes(&self.tallies).unwrap_or_else(|| "no node has voted".to_owned())
    }

    fn two_chosen_values(&self) -> Option<String> {
        self.chosen().find_map(|first| {
            let second =
                self.chosen().find(|other| other.slot == first.slot && other.vote.value != first.vote.value)?;
            Some(format!("{}; {}", self.describe_votes(first), self.describe_votes(second)))
        })
    }

    /// In Egalitarian Paxos, two nodes can commit different values although only one of them is chosen.
    fn two_learned_values(&self) -> Option<String> {
        self.conflicting_events(|earlier, later| match (&earlier.action, &later.action) {
            (Action::Learned(slot, value), Action::Learned(later_slot, other)) => slot == later_slot && value != other,
            _ => false,
        })
    }

    fn unrequested_value(&self) -> Option<String> {
        let tally = self.chosen().find(|tally| !tally.is_valid)?;
        Some(format!("{}, but no client asked for it", self.describe_votes(tally)))
    }

    fn unchosen_value(&self) -> Option<String> {
        self.events.iter().find_map(|event| {
            let Action::Learned(slot, value) = &event.action else { return None };
            if self.chosen().any(|tally| tally.slot == *slot && tally.vote.value == *value) {
                return None;
            }

            let start = self.tallies.partition_point(|tally| tally.slot < *slot);
            let end = self.tallies.partition_point(|tally| tally.slot <= *slot);
            let votes = self.list_votes(&self.tallies[start..end]);
            let votes = votes.unwrap_or_else(|| "no node has voted there".to_owned());
            Some(format!("{}, although it isn't chosen: {votes}", self.describe(event)))
        })
    }

    fn lower_ballot(&self) -> Option<String> {
        let (culprit, _) = self.culprit.as_ref()?;
        self.conflicting_events(|earlier, later| {
            let (Some((slot, ballot)), Some((later_slot, later_ballot))) = (earlier.commitment(), later.commitment())
            else {
                return false;
            };
            let is_same_promise = !self.promises_each_slot || slot == later_slot;
            earlier.node == *culprit && later.node == *culprit && is_same_promise && later_ballot < ballot
        })
    }

    fn two_values_in_a_ballot(&self) -> Option<String> {
        self.conflicting_events(|earlier, later| {
            let ((Action::Proposed(slot, vote), Action::Proposed(later_slot, later_vote))
            | (Action::Voted(slot, vote), Action::Voted(later_slot, later_vote))) = (&earlier.action, &later.action)
            else {
                return false;
            };

            // A fast ballot may have several values, as long as each acceptor votes for only one.
            let is_one_voter = earlier.node == later.node && matches!(later.action, Action::Voted(..));
            let is_forbidden = vote.ballot != Ballot::FAST || is_one_voter;
            slot == later_slot && vote.ballot == later_vote.ballot && vote.value != later_vote.value && is_forbidden
        })
    }

    fn proposal_against_chosen_value(&self) -> Option<String> {
        self.events.iter().enumerate().find_map(|(index, Event { node, action })| {
            let Action::Proposed(slot, Vote { ballot, value }) = action else { return None };
            let is_contradicted =
                |tally: &&Tally| tally.slot == *slot && tally.vote.ballot < *ballot && tally.vote.value != *value;
            let chosen = self.chosen().find(is_contradicted)?;

            let when = if index >= self.choice_start { "then" } else { "had already" };
            Some(format!("{}; {node} {when} proposed `{value}` in {ballot}", self.describe_votes(chosen)))
        })
    }

    fn missing_record(&self) -> Option<String> {
        let (culprit, disk) = self.culprit.as_ref()?;
        let is_missing = |event: &&Event| match &event.action {
            Action::Promised(slot, ballot) => disk.promised_in(*slot) < Some(*ballot),
            Action::Voted(slot, vote) => {
                let stored_ballot = disk.vote_in(*slot).map(|stored| stored.ballot);
                (*slot >= disk.from && stored_ballot < Some(vote.ballot)) || disk.promised_in(*slot) < Some(vote.ballot)
            }
            _ => false,
        };

        let last_choice = || self.events[self.choice_start..].iter().filter(|event| event.node == *culprit);
        if last_choice().any(|event| matches!(event.action, Action::Restarted)) {
            let event = self.events.iter().filter(|event| event.node == *culprit).rfind(is_missing)?;
            return Some(format!("{}, then restarted without that on its disk", self.describe(event)));
        }

        // With `disk at-once`, the record may have reached the disk later in the same choice.
        let event =
            last_choice().find(is_missing).or_else(|| last_choice().find(|event| event.commitment().is_some()))?;
        Some(format!("{}, and announced that before it was safely on its disk", self.describe(event)))
    }

    fn delivery_out_of_order(&self) -> Option<String> {
        let (culprit, _) = self.culprit.as_ref()?;
        self.events.iter().enumerate().skip(self.choice_start).find_map(|(index, event)| {
            let Action::Learned(slot, _) = event.action else { return None };
            let missing = self.first_undelivered(*culprit, index);
            (event.node == *culprit && slot > missing)
                .then(|| format!("{}, although it hadn't delivered {missing}", self.describe(event)))
        })
    }

    fn stale_read(&self) -> Option<String> {
        let (culprit, _) = self.culprit.as_ref()?;
        self.events.iter().enumerate().skip(self.choice_start).find_map(|(index, event)| {
            let Action::ServedRead(read) = event.action else { return None };
            let is_request = |request: &Event| {
                request.node == *culprit && matches!(request.action, Action::StartedRead(number) if number == read)
            };
            let request_index = self.events[..index].iter().rposition(is_request)?;

            let missing = self.first_undelivered(*culprit, index);
            let is_missed = |earlier: &&Event| matches!(earlier.action, Action::Learned(slot, _) if slot >= missing);
            let missed = self.events[..request_index].iter().find(is_missed)?;
            Some(format!("{}; {culprit} then received read {read} and served it without that", self.describe(missed)))
        })
    }

    /// Returns the first slot that `node` hadn't delivered since its last start, before the event at `end`.
    fn first_undelivered(&self, node: NodeId, end: usize) -> Slot {
        let mut first = Slot(0);
        for event in self.events[..end].iter().filter(|event| event.node == node) {
            match event.action {
                Action::Learned(slot, _) if slot == first => first = slot.next(),
                Action::Installed(snapshot_end) => first = snapshot_end,
                Action::Restarted => first = Slot(0),
                _ => {}
            }
        }
        first
    }

    /// Describes an event of the last choice, together with the latest event before it for which `is_conflict` holds.
    fn conflicting_events(&self, is_conflict: impl Fn(&Event, &Event) -> bool) -> Option<String> {
        self.events.iter().enumerate().skip(self.choice_start).find_map(|(index, later)| {
            let earlier = self.events[..index].iter().rfind(|earlier| is_conflict(earlier, later))?;
            Some(format!("{}; later, {}", self.describe(earlier), self.describe(later)))
        })
    }

    fn chosen(&self) -> impl Iterator<Item = &Tally> {
        self.tallies.iter().filter(|tally| tally.is_chosen)
    }

    /// Describes the last [`MAX_LISTED_VOTES`] of `tallies`, or returns `None` if there aren't any.
    fn list_votes(&self, tallies: &[Tally]) -> Option<String> {
        let omitted_count = tallies.len().saturating_sub(MAX_LISTED_VOTES);
        let descriptions: Vec<_> = tallies[omitted_count..].iter().map(|tally| self.describe_votes(tally)).collect();
        let ellipsis = if omitted_count > 0 { "…; " } else { "" };
        (!tallies.is_empty()).then(|| format!("{ellipsis}{}", descriptions.join("; ")))
    }

    fn describe_votes(&self, Tally { slot, vote, voters, is_chosen, .. }: &Tally) -> String {
        let Vote { ballot, value } = vote;
        let slot = self.slot_name(*slot);
        let voters = list_nodes(*voters);
        if *is_chosen {
            format!("`{value}` was chosen in {slot}, in ballot {ballot}, by {voters}")
        } else {
            format!("only {voters} voted for `{value}` in {slot}, in ballot {ballot}")
        }
    }

    fn describe(&self, Event { node, action }: &Event) -> String {
        let describe_value = |slot: &Slot, Vote { ballot, value }: &Vote<String>| {
            format!("`{value}` in {}, in ballot {ballot}", self.slot_name(*slot))
        };
        match action {
            Action::Promised(_, ballot) => format!("{node} promised {ballot}"),
            Action::Proposed(slot, vote) => format!("{node} proposed {}", describe_value(slot, vote)),
            Action::Voted(slot, vote) => format!("{node} voted for {}", describe_value(slot, vote)),
            Action::Learned(slot, value) => format!("{node} learned `{value}` in {}", self.slot_name(*slot)),
            Action::Installed(end) => format!("{node} installed a snapshot of the slots below {end}"),
            Action::StartedRead(read) => format!("{node} received read {read}"),
            Action::ServedRead(read) => format!("{node} served read {read}"),
            Action::Restarted => format!("{node} restarted"),
        }
    }

    fn slot_name(&self, slot: Slot) -> String {
        if self.slots_have_owners { CommandId::of(slot).to_string() } else { slot.to_string() }
    }
}

impl Event {
    /// Returns the slot and ballot of a promise or a vote. Both commit the acceptor to refusing lower ballots.
    const fn commitment(&self) -> Option<(Slot, Ballot)> {
        match &self.action {
            Action::Promised(slot, ballot) => Some((*slot, *ballot)),
            Action::Voted(slot, vote) => Some((*slot, vote.ballot)),
            _ => None,
        }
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
