//! Recognises the *routine* events of a replicated log: heartbeats, their replies, and a follower's report of who its
//! leader is. A diagram omits any step that consists only of such events.
//!
//! This crate doesn't depend on any protocol, so it recognises the events by their text, as scripts do.

use std::collections::BTreeMap;

use paxos_messages::Phase;
use paxos_process::NodeId;

/// Tracks as much of a run's history as is needed to decide whether a message is routine.
#[derive(Clone, Debug, Default)]
pub(super) struct HeartbeatTracker {
    /// The highest round seen in a heartbeat or reply, keyed by sender, recipient and ballot (or Raft term).
    highest_rounds: BTreeMap<(NodeId, NodeId, String), u64>,
    /// Whether the current step is handling a heartbeat.
    pub(super) is_handling_heartbeat: bool,
}

impl HeartbeatTracker {
    /// Records a sent message and returns whether it is routine. The first heartbeat of a new round and its reply
    /// aren't routine, because they confirm a read or a lease.
    pub(super) fn record_message(&mut self, (from, to): (NodeId, NodeId), phase: Phase, text: &str) -> bool {
        // Raft uses the same reply for new entries and for heartbeats.
        let is_reply = text.starts_with("Alive ") || (self.is_handling_heartbeat && text.starts_with("Appended "));
        if !is_reply && !is_heartbeat(phase, text) {
            return false;
        }

        // The second word is the ballot or term, and the word after "round" is the round.
        let mut words = text.split([' ', ',']);
        let ballot = words.nth(1).unwrap_or_default().to_owned();
        let round_text = words.skip_while(|word| *word != "round").nth(1);
        let round = round_text.and_then(|digits| digits.parse().ok()).unwrap_or(0);

        let highest_round = self.highest_rounds.entry((from, to, ballot)).or_default();
        let is_routine = round <= *highest_round;
        *highest_round = round.max(*highest_round);
        is_routine
    }
}

/// Whether an output only reports a new leader, which every follower does on that leader's first heartbeat.
pub(super) fn is_routine_output(text: &str) -> bool {
    text.starts_with("follows ")
}

/// Whether a message is a heartbeat. In Raft, that is an empty `AppendEntries`, which has a different phase from one
/// that carries an entry.
pub(super) fn is_heartbeat(phase: Phase, text: &str) -> bool {
    text.starts_with("Heartbeat ") || (phase == Phase::Learn && text.starts_with("AppendEntries "))
}
