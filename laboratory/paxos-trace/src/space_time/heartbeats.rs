//! Finds the routine events of a log: heartbeats, their answers, and a follower's report of its leader. A drawing
//! leaves out each step that consists only of such events.
//!
//! This crate knows no protocol, so it recognises the events by their texts, as scripts do.

use std::collections::BTreeMap;

use paxos_messages::Phase;
use paxos_process::NodeId;

/// The part of a run's past that decides whether an event is routine.
#[derive(Clone, Debug, Default)]
pub(super) struct Heartbeats {
    /// For each link and ballot, the highest round of a heartbeat or of an answer.
    rounds: BTreeMap<(NodeId, NodeId, String), u64>,
    /// Whether the current step handles a heartbeat.
    pub(super) is_answering: bool,
}

impl Heartbeats {
    /// Notes a sent message, and returns whether it is routine. The first heartbeat of a new round and its answer are
    /// not, because they confirm a read or a lease.
    pub(super) fn note_message(&mut self, (from, to): (NodeId, NodeId), phase: Phase, text: &str) -> bool {
        // Raft answers entries and heartbeats with the same message.
        let is_answer = text.starts_with("Alive ") || (self.is_answering && text.starts_with("Appended "));
        if !is_answer && !is_heartbeat(phase, text) {
            return false;
        }
        let mut words = text.split([' ', ',']);
        let ballot = words.nth(1).unwrap_or_default().to_owned();
        let round = words.skip_while(|word| *word != "round").nth(1).and_then(|round| round.parse().ok()).unwrap_or(0);
        let highest = self.rounds.entry((from, to, ballot)).or_default();
        let is_routine = round <= *highest;
        *highest = round.max(*highest);
        is_routine
    }
}

/// Each follower reports the new leader at its first heartbeat.
pub(super) fn is_routine_output(text: &str) -> bool {
    text.starts_with("follows ")
}

/// A heartbeat of Raft is an `AppendEntries` without an entry. With an entry, this message has another phase.
pub(super) fn is_heartbeat(phase: Phase, text: &str) -> bool {
    text.starts_with("Heartbeat ") || (phase == Phase::Learn && text.starts_with("AppendEntries "))
}
