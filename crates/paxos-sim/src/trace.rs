//! Writes traces in the `paxos-trace/1` format, a JSON Lines file that an external validator can check against
//! Lamport's specification.
//!
//! The first line gives the format, the acceptors and the *stride*. The stride is greater than every proposer's number,
//! and is used to turn a ballot `[round, proposer]` into a single integer. If the quorums aren't majorities, `quorums1`
//! and `quorums2` list the minimal quorums of each phase. Every other line is one event, and `1a` to `2b` are Lamport's
//! names for the phases:
//!
//! | `ev` | fields | written when |
//! |---|---|---|
//! | `1a` | `bal`, `from` | a proposer opens a ballot |
//! | `1b` | `bal`, `from`, `votes` | a promise is durable and is sent |
//! | `2a` | `bal`, `slot`, `val`, `q` | a proposer has selected the value, with the promises of `q` |
//! | `2b` | `bal`, `slot`, `val` | a vote is durable and is sent |
//! | `chosen` | `slot`, `val` | a learner considers the slot chosen for the first time |
//! | `restart` | `promised`, `from`, `votes` | an acceptor has restarted with this state from its disk |
//!
//! `from` is the first slot that an event covers. Ballots are opened and promised for all slots, so it is always 0 in
//! `1a`. In `1b` and `restart`, it is greater than 0 only if the acceptor has discarded its votes in the earlier slots
//! because they are chosen. Installing a snapshot produces no event, because it isn't a step of the specification: it
//! only informs a learner of which values are chosen.
//!
//! `val` is the value's text. Two values in a run can have the same text, for example if they are long and of equal
//! length. The second one then gets the suffix `~2`, so that a validator can tell them apart.
//!
//! Every event has `node` and `run` fields, because a file can contain many runs. An exact duplicate of an earlier
//! event is marked with `"dup":true`. The format has no null values, and an absent ballot is written as `[]`.
//!
//! Refusals and confirmations promise nothing, so they are omitted. So is a retransmitted promise that starts at a
//! different slot but otherwise reports the same votes. Acceptors in the specification never lose their state, so a
//! run's trace ends when a disk is lost.

use std::{
    collections::BTreeMap,
    fmt::Display,
    hash::Hash,
    io::{self, Write},
};

use paxos_messages::{Ballot, Fact, Observed, Slot, Vote};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_run::JsonLines;
use serde_json::{Value as Json, json};

use crate::{Happening, Watch, fingerprint::fingerprint};

/// An observer that writes a `paxos-trace/1` trace of a run, for an external validator to check.
#[derive(Debug)]
pub struct Trace<W> {
    lines: JsonLines<W>,
    /// The number of the current run, which is added to each event.
    run_number: u64,
    /// The events written in this run, indexed by [`event_key`]. A later event with the same key is a duplicate.
    written_events: BTreeMap<String, Json>,
    value_names: ValueNames,
    /// Whether a disk has been lost in this run, after which nothing more is written.
    has_lost_disk: bool,
}

impl<W: Write> Trace<W> {
    /// Starts a trace for a cluster of `members` that uses majority quorums.
    pub fn new(out: W, members: NodeSet) -> Self {
        Self::with_header(out, &header_json(members))
    }

    /// Starts a trace for a cluster that uses `quorums`.
    ///
    /// # Panics
    ///
    /// If the quorums aren't majorities and the cluster has more than 16 members, because there would be too many
    /// quorums to list.
    pub fn with_quorums(out: W, quorums: &Quorums) -> Self {
        let members = quorums.members();
        let mut header = header_json(members);
        if Quorums::majority(members).as_ref() != Ok(quorums) {
            header["quorums1"] = json!(minimal_quorums(members, |nodes| quorums.is_phase1(nodes)));
            header["quorums2"] = json!(minimal_quorums(members, |nodes| quorums.is_phase2(nodes)));
        }
        Self::with_header(out, &header)
    }

    /// Starts a trace of a single run, without the file's header line. Use this to simulate many runs in parallel and
    /// concatenate their traces afterwards.
    pub const fn of_run(out: W, run: u64) -> Self {
        Self {
            lines: JsonLines::new(out),
            run_number: run,
            written_events: BTreeMap::new(),
            value_names: ValueNames { fingerprints_by_text: BTreeMap::new() },
            has_lost_disk: false,
        }
    }

    fn with_header(out: W, header: &Json) -> Self {
        let mut trace = Self::of_run(out, 0);
        trace.lines.write(header);
        trace
    }

    /// Starts a new run with the number `run` in the same trace.
    pub fn begin(&mut self, run: u64) {
        self.run_number = run;
        self.written_events.clear();
        self.value_names = ValueNames::default();
        self.has_lost_disk = false;
    }

    /// Finishes the trace and returns the underlying writer.
    ///
    /// # Errors
    ///
    /// Returns the first write error, if any occurred.
    pub fn finish(self) -> io::Result<W> {
        self.lines.finish()
    }

    /// Writes `event`, unless it is redundant. A duplicate of an earlier event is marked as such.
    fn write_event(&mut self, node: NodeId, mut event: Json) {
        self.add_node_and_run(node, &mut event);
        let kind = event["ev"].clone();
        let key = event_key(&event);

        match self.written_events.get(&key) {
            _ if kind == "restart" => {} // every restart is a new event
            None => _ = self.written_events.insert(key, event.clone()),
            Some(_) if kind == "chosen" => return, // a restarted learner has relearned the value
            Some(original) if kind == "1b" && *original != event => {
                if have_same_votes(original, &event) {
                    return;
                }
                // This promise reports different votes from the first one. The specification forbids that, so the trace
                // must show it.
            }
            Some(original) => {
                event.clone_from(original);
                event["dup"] = json!(true);
            }
        }

        self.lines.write(&event);
    }

    fn add_node_and_run(&self, node: NodeId, event: &mut Json) {
        event["node"] = json!(node.to_string());
        event["run"] = json!(self.run_number);
    }

    /// Remembers `event` as if it had been written.
    ///
    /// A disk can hold promises and votes that the node hadn't sent before it crashed. The `restart` event already
    /// reports them, so sending one of them later counts as a duplicate.
    fn mark_as_written(&mut self, node: NodeId, mut event: Json) {
        self.add_node_and_run(node, &mut event);
        self.written_events.entry(event_key(&event)).or_insert(event);
    }
}

impl<P: Observed<Decree: Display>, W: Write> Watch<P> for Trace<W> {
    /// Writes the trace events for facts (promises, proposals, votes and so on) and for restarts.
    fn see(&mut self, happening: Happening<'_, P>) {
        match happening {
            _ if self.has_lost_disk => {}
            Happening::Lost(_) => self.has_lost_disk = true,
            Happening::Fact(node, fact) => {
                if let Fact::VotedAll { ballot, from: first_slot, values } = fact {
                    for (slot, value) in (first_slot.0..).zip(values) {
                        let vote = self.value_names.vote_event(*ballot, Slot(slot), value);
                        self.write_event(node, vote);
                    }
                } else if let Some(event) = self.value_names.fact_event(fact) {
                    self.write_event(node, event);
                }
            }
            Happening::Restarted(node, acceptor_state) => {
                let promised = acceptor_state.promised.map_or_else(|| json!([]), ballot_json);
                let votes = self.value_names.votes_json(&acceptor_state.votes);
                self.write_event(
                    node,
                    json!({"ev": "restart", "promised": promised, "from": acceptor_state.from.0, "votes": votes}),
                );

                for (slot, vote) in &acceptor_state.votes {
                    let vote = self.value_names.vote_event(vote.ballot, *slot, &vote.value);
                    self.mark_as_written(node, vote);
                }
                if let Some(promised) = acceptor_state.promised {
                    let promise = self.value_names.promise_event(promised, acceptor_state.from, &acceptor_state.votes);
                    self.mark_as_written(node, promise);
                }
            }
            _ => {}
        }
    }
}

/// Returns the key that identifies duplicates of `event`. It blanks out the fields that can differ in a retransmission.
/// For example, more acceptors may have promised by the time a proposal is retransmitted, but the proposal is still
/// based on the original promises.
fn event_key(event: &Json) -> String {
    let mut key = event.clone();
    for (kind, field) in [("1b", "votes"), ("1b", "from"), ("2a", "q")] {
        if event["ev"] == kind {
            key[field] = json!(0);
        }
    }
    key.to_string()
}

/// Whether two promises for the same ballot report the same votes in the slots that both cover. They can cover
/// different slots, because in between the acceptor may have learned that more slots are chosen, or forgotten that in a
/// restart.
fn have_same_votes(first: &Json, second: &Json) -> bool {
    let first_shared_slot = first["from"].as_u64().max(second["from"].as_u64());
    let shared_votes = |promise: &Json| -> Vec<Json> {
        let votes = promise["votes"].as_array().into_iter().flatten();
        votes.filter(|vote| vote["slot"].as_u64() >= first_shared_slot).cloned().collect()
    };
    shared_votes(first) == shared_votes(second)
}

/// Returns the first line of a trace, without the lists of quorums.
fn header_json(members: NodeSet) -> Json {
    let stride = members.iter().map(|node| u32::from(node.0) + 1).max().unwrap_or(1);
    json!({"ev": "meta", "format": "paxos-trace/1", "acceptors": node_names(members), "stride": stride})
}

/// Lists the minimal quorums, which stop being quorums if any one node is removed.
fn minimal_quorums(members: NodeSet, is_quorum: impl Fn(NodeSet) -> bool) -> Vec<Vec<String>> {
    assert!(members.len() <= 16, "cannot list the quorums of {} nodes: the limit is 16 nodes", members.len());
    let is_minimal = |nodes: &NodeSet| is_quorum(*nodes) && nodes.iter().all(|node| !is_quorum(nodes.without(node)));
    members.subsets().filter(is_minimal).map(node_names).collect()
}

/// Gives each value in a run a unique name: its text, plus a suffix such as `~2` if an earlier value has the same text.
#[derive(Clone, Debug, Default)]
struct ValueNames {
    /// For each text, the hashes of the values that have it, in order of first appearance.
    fingerprints_by_text: BTreeMap<String, Vec<u64>>,
}

impl ValueNames {
    fn name_of<V: Display + Hash>(&mut self, value: &V) -> String {
        let text = value.to_string();
        let hash = fingerprint(value);

        let known_hashes = self.fingerprints_by_text.entry(text.clone()).or_default();
        let position = known_hashes.iter().position(|known_hash| *known_hash == hash).unwrap_or_else(|| {
            known_hashes.push(hash);
            known_hashes.len() - 1
        });

        if position == 0 { text } else { format!("{text}~{}", position + 1) }
    }

    /// Converts `fact` into a trace event, if the format has one for it.
    fn fact_event<V: Display + Hash>(&mut self, fact: &Fact<V>) -> Option<Json> {
        Some(match fact {
            Fact::Opened { ballot } => json!({"ev": "1a", "bal": ballot_json(*ballot), "from": 0}),
            Fact::Promised { ballot, from: first_slot, votes } => self.promise_event(*ballot, *first_slot, votes),
            Fact::Proposed { slot, ballot, value, quorum } => json!({
                "ev": "2a",
                "bal": ballot_json(*ballot),
                "slot": slot.0,
                "val": self.name_of(value),
                "q": node_names(*quorum)
            }),
            Fact::Voted { slot, vote } => self.vote_event(vote.ballot, *slot, &vote.value),
            Fact::Learned { slot, value } => json!({"ev": "chosen", "slot": slot.0, "val": self.name_of(value)}),
            // The specification has no steps for snapshots, reads, dependencies or execution.
            Fact::Installed { .. } | Fact::Answered { .. } | Fact::Depends { .. } | Fact::Executed { .. } => {
                return None;
            }
            Fact::VotedAll { .. } | Fact::All(_) => return None, // each part is written separately
        })
    }

    fn promise_event<V: Display + Hash>(
        &mut self,
        ballot: Ballot,
        first_slot: Slot,
        votes: &[(Slot, Vote<V>)],
    ) -> Json {
        json!({"ev": "1b", "bal": ballot_json(ballot), "from": first_slot.0, "votes": self.votes_json(votes)})
    }

    fn vote_event<V: Display + Hash>(&mut self, ballot: Ballot, slot: Slot, value: &V) -> Json {
        json!({"ev": "2b", "bal": ballot_json(ballot), "slot": slot.0, "val": self.name_of(value)})
    }

    fn votes_json<V: Display + Hash>(&mut self, votes: &[(Slot, Vote<V>)]) -> Json {
        let to_json = |(slot, vote): &(Slot, Vote<V>)| {
            let name = self.name_of(&vote.value);
            json!({"slot": slot.0, "bal": ballot_json(vote.ballot), "val": name})
        };
        votes.iter().map(to_json).collect()
    }
}

fn ballot_json(ballot: Ballot) -> Json {
    json!([ballot.round, ballot.node.0])
}

fn node_names(nodes: NodeSet) -> Vec<String> {
    nodes.iter().map(|node| node.to_string()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A value that displays only its length, as long values do.
    #[derive(Hash)]
    struct LongValue(&'static str);

    impl Display for LongValue {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            write!(f, "<{} bytes>", self.0.len())
        }
    }

    #[test]
    fn values_with_the_same_text_have_different_names() {
        let mut value_names = ValueNames::default();
        let names = ["aa", "bb", "c", "bb", "aa"].map(|value| value_names.name_of(&LongValue(value)));
        assert_eq!(names, ["<2 bytes>", "<2 bytes>~2", "<1 bytes>", "<2 bytes>~2", "<2 bytes>"]);
    }
}
