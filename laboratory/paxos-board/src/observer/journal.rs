//! Lists a run's [`Event`]s in order, for the lessons to check their goals against.

use std::collections::BTreeMap;

use paxos_messages::{Ballot, Fact, Phase};
use paxos_process::NodeId;
use paxos_sim::{Happening, Scriptable};

use super::{Decree, Observer};
use crate::view::{Event, EventBallot, EventKind};

/// The first [`MAX_EVENTS`] events of a run.
#[derive(Clone, Default)]
pub(crate) struct Journal {
    pub(crate) events: Vec<Event>,
    /// The ballot in which each node was last elected.
    elections: BTreeMap<NodeId, Ballot>,
}

impl<V: Decree> Observer<V> {
    /// Adds the event for `happening`, if there is one. Call this before a crash removes records from the node's disk.
    pub(super) fn note_happening<P: Scriptable<Decree = V>>(&mut self, happening: Happening<'_, P>) {
        match happening {
            Happening::Asked(node, request) => {
                if let Some(value) = P::wanted(request) {
                    self.note(node, EventKind::Asked, Some(&value), None);
                }
            }
            Happening::Sent(packet) if !self.kind.has_slots() && P::phase(&packet.message) == Phase::Decide => {
                self.note_refusal(packet.from, &packet.message.to_string());
            }
            Happening::Wrote(node, record) if !self.syncs_immediately && is_promise(&record.to_string()) => {
                self.note(node, EventKind::WrotePromise, None, None);
            }
            Happening::Fact(node, fact) => self.note_fact(node, fact),
            Happening::Synced(node) => self.note(node, EventKind::Synced, None, None),
            Happening::Crashed(node, lost_records) => self.note_crash(node, lost_records),
            Happening::Restarted(node, _) => self.note(node, EventKind::Restarted, None, None),
            _ => {}
        }
    }

    /// Adds an election, unless `node` was already known to lead in `ballot`.
    ///
    /// The simulator doesn't report elections, so the board notices them only after a command. The event goes before
    /// the command's other events, because those include whatever the new leader went on to do.
    pub(crate) fn note_leader(&mut self, node: NodeId, ballot: Ballot) {
        let is_new = self.journal.elections.insert(node, ballot) != Some(ballot);
        if is_new && self.journal.events.len() < MAX_EVENTS {
            let index = self.journal.events.partition_point(|event| event.at < self.position);
            let event = self.event(node, EventKind::Elected, None, Some(ballot));
            self.journal.events.insert(index, event);
        }
    }

    /// Adds an event to the current command.
    pub(super) fn note(&mut self, node: NodeId, kind: EventKind, value: Option<&V>, ballot: Option<Ballot>) {
        self.journal.push(self.event(node, kind, value, ballot));
    }

    fn note_fact(&mut self, node: NodeId, fact: &Fact<V>) {
        match fact {
            Fact::Proposed { ballot, value, .. } => self.note(node, EventKind::Proposed, Some(value), Some(*ballot)),
            Fact::Learned { value, .. } => self.note(node, EventKind::Learned, Some(value), None),
            _ => {}
        }
    }

    /// Adds a refusal if `message` is one. A refusal establishes no [`Fact`], so only the script syntax reveals it.
    fn note_refusal(&mut self, node: NodeId, message: &str) {
        let ballots = message.strip_prefix("Refused ").and_then(|rest| rest.split_once(" for "));
        let Some((refused, promised)) = ballots else { return };

        let event = self.event(node, EventKind::Refused, None, parse_ballot(refused));
        self.journal.push(Event { promised: parse_ballot(promised).map(event_ballot), ..event });
    }

    fn note_crash(&mut self, node: NodeId, lost_records: usize) {
        if self.node_mut(node).disk.iter().rev().take(lost_records).any(|record| is_promise(&record.text)) {
            self.note(node, EventKind::LostPromise, None, None);
        }
        self.note(node, EventKind::Crashed, None, None);
    }

    fn event(&self, node: NodeId, kind: EventKind, value: Option<&V>, ballot: Option<Ballot>) -> Event {
        Event {
            at: self.position,
            node: node.to_string(),
            kind,
            value: value.map(V::to_string),
            ballot: ballot.map(event_ballot),
            promised: None,
        }
    }
}

impl Journal {
    fn push(&mut self, event: Event) {
        if self.events.len() < MAX_EVENTS {
            self.events.push(event);
        }
    }
}

fn is_promise(record: &str) -> bool {
    record.starts_with("Promised ")
}

/// Parses a ballot such as `b2.1`.
fn parse_ballot(text: &str) -> Option<Ballot> {
    let (round, node) = text.strip_prefix('b')?.split_once('.')?;
    Some(Ballot { round: round.parse().ok()?, node: NodeId(node.parse().ok()?) })
}

fn event_ballot(Ballot { round, node }: Ballot) -> EventBallot {
    EventBallot { round, owner: (node != Ballot::FAST.node).then(|| node.to_string()) }
}

/// A task takes a few dozen events. The limit keeps the view small in a run whose clock has been going for minutes.
const MAX_EVENTS: usize = 2_000;
