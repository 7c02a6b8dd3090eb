//! Traces in the format `paxos-trace/1`: JSON Lines that an external validator can compare with Lamport's
//! specification.
//!
//! The first line contains the format, the acceptors and the *stride*. The stride is higher than the number of every
//! proposer, and turns a ballot `[round, proposer]` into one integer. If the quorums are not majorities, `quorums1` and
//! `quorums2` list the smallest quorums of each phase. Each further line is one event:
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
//! `from` is the first slot that an event concerns. Ballots are opened and promised for all slots, so it is 0 in `1a`.
//! In `1b` and `restart` it is above 0 only if the acceptor has removed its votes in the slots below, because they are
//! chosen. The installation of a snapshot has no event, because it is not a step of the specification: it only tells a
//! learner which values are chosen.
//!
//! `val` is the text form of a value. Two values of a run can have the same text, such as two long values of the same
//! length. Then the second one gets the suffix `~2`, because a validator must be able to distinguish them.
//!
//! All events have `node` and `run`, because a file can contain many runs. An identical repetition has `"dup":true`.
//! There are no null values. A missing ballot is `[]`.
//!
//! Refusals and confirmations promise nothing, so they are not written. A repeated promise is not written either if it
//! only begins at another slot and reports the same votes. In the specification, acceptors never lose their state. So a
//! run is written only until a disk is lost.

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

/// Writes a trace while a run happens.
#[derive(Debug)]
pub struct Trace<W> {
    lines: JsonLines<W>,
    run: u64,
    /// The events that were written in this run, each with its key. A second event with the same key is a repetition.
    written: BTreeMap<String, Json>,
    names: Names,
    /// Whether a disk was lost in this run.
    is_over: bool,
}

impl<W: Write> Trace<W> {
    /// Starts a trace of a cluster of `members` with majorities.
    pub fn new(out: W, members: NodeSet) -> Self {
        Self::begin_with(out, &meta(members))
    }

    /// Starts a trace of a cluster with these quorums.
    ///
    /// # Panics
    ///
    /// If the quorums are not majorities and the cluster has more than 16 members, because the list of the quorums
    /// would be too long.
    pub fn with_quorums(out: W, quorums: &Quorums) -> Self {
        let members = quorums.members();
        let mut meta = meta(members);
        if Quorums::majority(members).as_ref() != Ok(quorums) {
            meta["quorums1"] = json!(smallest(members, |nodes| quorums.is_phase1(nodes)));
            meta["quorums2"] = json!(smallest(members, |nodes| quorums.is_phase2(nodes)));
        }
        Self::begin_with(out, &meta)
    }

    /// Starts a trace of one run without the first line of the file. Use this to make many runs at the same time, and
    /// join their traces afterwards.
    pub const fn of_run(out: W, run: u64) -> Self {
        Self {
            lines: JsonLines::new(out),
            run,
            written: BTreeMap::new(),
            names: Names(BTreeMap::new()),
            is_over: false,
        }
    }

    fn begin_with(out: W, meta: &Json) -> Self {
        let mut trace = Self::of_run(out, 0);
        trace.lines.write(meta);
        trace
    }

    /// Starts another run.
    pub fn begin(&mut self, run: u64) {
        self.run = run;
        self.written.clear();
        self.names = Names::default();
        self.is_over = false;
    }

    /// Ends the trace.
    ///
    /// # Errors
    ///
    /// The first write error.
    pub fn finish(self) -> io::Result<W> {
        self.lines.finish()
    }

    fn event(&mut self, node: NodeId, mut event: Json) {
        self.sign(node, &mut event);
        let (ev, about) = (event["ev"].clone(), about(&event));
        match self.written.get(&about) {
            _ if ev == "restart" => {}
            None => _ = self.written.insert(about, event.clone()),
            Some(_) if ev == "chosen" => return, // a restarted learner has learned it again: not the first time
            Some(before) if ev == "1b" && *before != event => {
                if tells_the_same(before, &event) {
                    return;
                }
                // The second promise reports other votes. The specification does not allow this, so the trace must show
                // it.
            }
            Some(before) => {
                event.clone_from(before);
                event["dup"] = json!(true);
            }
        }
        self.lines.write(&event);
    }

    fn sign(&self, node: NodeId, event: &mut Json) {
        event["node"] = json!(node.to_string());
        event["run"] = json!(self.run);
    }

    /// A disk can contain promises and votes that the node had not sent before it crashed. The event of the restart
    /// contains them, so a later event for them is a repetition.
    fn told_by_restart(&mut self, node: NodeId, mut event: Json) {
        self.sign(node, &mut event);
        self.written.entry(about(&event)).or_insert(event);
    }
}

impl<P: Observed<Decree: Display>, W: Write> Watch<P> for Trace<W> {
    fn see(&mut self, happening: Happening<'_, P>) {
        match happening {
            _ if self.is_over => {}
            Happening::Lost(_) => self.is_over = true,
            Happening::Fact(node, fact) => {
                if let Fact::VotedAll { ballot, from, values } = fact {
                    for (slot, value) in (from.0..).zip(values) {
                        let vote = self.names.vote(*ballot, Slot(slot), value);
                        self.event(node, vote);
                    }
                } else if let Some(line) = self.names.fact(fact) {
                    self.event(node, line);
                }
            }
            Happening::Restarted(node, memory) => {
                let promised = memory.promised.map_or_else(|| json!([]), ballot);
                let votes = self.names.votes(&memory.votes);
                self.event(node, json!({"ev": "restart", "promised": promised, "from": memory.from.0, "votes": votes}));
                for (slot, vote) in &memory.votes {
                    let vote = self.names.vote(vote.ballot, *slot, &vote.value);
                    self.told_by_restart(node, vote);
                }
                if let Some(promised) = memory.promised {
                    let promise = self.names.promise(promised, memory.from, &memory.votes);
                    self.told_by_restart(node, promise);
                }
            }
            _ => {}
        }
    }
}

/// The key of an event. It leaves out the fields that can differ in a repetition. When a proposal is repeated, more
/// acceptors may have promised, but it was made with the promises of the first time.
fn about(event: &Json) -> String {
    let mut about = event.clone();
    for (of, name) in [("1b", "votes"), ("1b", "from"), ("2a", "q")] {
        if event["ev"] == of {
            about[name] = json!(0);
        }
    }
    about.to_string()
}

/// Whether two promises of one ballot report the same votes in the slots that both cover. In the meantime, the acceptor
/// may have learned that more slots are chosen, or it may have restarted and lost this knowledge.
fn tells_the_same(first: &Json, second: &Json) -> bool {
    let from = first["from"].as_u64().max(second["from"].as_u64());
    let told = |report: &Json| -> Vec<Json> {
        let votes = report["votes"].as_array().into_iter().flatten();
        votes.filter(|vote| from <= vote["slot"].as_u64()).cloned().collect()
    };
    told(first) == told(second)
}

fn meta(members: NodeSet) -> Json {
    let stride = members.iter().map(|node| u32::from(node.0) + 1).max().unwrap_or(1);
    json!({"ev": "meta", "format": "paxos-trace/1", "acceptors": names(members), "stride": stride})
}

/// The minimal quorums: without any one of its members, such a set is no longer enough.
fn smallest(members: NodeSet, is_enough: impl Fn(NodeSet) -> bool) -> Vec<Vec<String>> {
    assert!(members.len() <= 16, "cannot list the quorums of {} nodes: the limit is 16 nodes", members.len());
    let is_smallest = |nodes: &NodeSet| is_enough(*nodes) && nodes.iter().all(|node| !is_enough(nodes.without(node)));
    members.subsets().filter(is_smallest).map(names).collect()
}

/// The names of the values of a run. Values with the same text are numbered in the order in which they appeared.
#[derive(Clone, Debug, Default)]
struct Names(BTreeMap<String, Vec<u64>>);

impl Names {
    fn of<V: Display + Hash>(&mut self, value: &V) -> String {
        let (text, value) = (value.to_string(), fingerprint(value));
        let alike = self.0.entry(text.clone()).or_default();
        let position = alike.iter().position(|known| *known == value).unwrap_or_else(|| {
            alike.push(value);
            alike.len() - 1
        });
        if position == 0 { text } else { format!("{text}~{}", position + 1) }
    }

    fn fact<V: Display + Hash>(&mut self, fact: &Fact<V>) -> Option<Json> {
        Some(match fact {
            Fact::Opened { ballot: bal } => json!({"ev": "1a", "bal": ballot(*bal), "from": 0}),
            Fact::Promised { ballot: bal, from, votes } => self.promise(*bal, *from, votes),
            Fact::Proposed { slot, ballot: bal, value, quorum } => json!({
                "ev": "2a", "bal": ballot(*bal), "slot": slot.0, "val": self.of(value), "q": names(*quorum)
            }),
            Fact::Voted { slot, vote } => self.vote(vote.ballot, *slot, &vote.value),
            Fact::Learned { slot, value } => json!({"ev": "chosen", "slot": slot.0, "val": self.of(value)}),
            // Snapshots and reads are not steps of the specification.
            Fact::Installed { .. } | Fact::Answered { .. } | Fact::Depends { .. } | Fact::Executed { .. } => {
                return None;
            }
            Fact::VotedAll { .. } | Fact::All(_) => return None, // each part has its own line
        })
    }

    fn promise<V: Display + Hash>(&mut self, bal: Ballot, from: Slot, votes: &[(Slot, Vote<V>)]) -> Json {
        json!({"ev": "1b", "bal": ballot(bal), "from": from.0, "votes": self.votes(votes)})
    }

    fn vote<V: Display + Hash>(&mut self, bal: Ballot, slot: Slot, value: &V) -> Json {
        json!({"ev": "2b", "bal": ballot(bal), "slot": slot.0, "val": self.of(value)})
    }

    fn votes<V: Display + Hash>(&mut self, votes: &[(Slot, Vote<V>)]) -> Json {
        let vote = |(slot, vote): &(Slot, Vote<V>)| json!({"slot": slot.0, "bal": ballot(vote.ballot), "val": self.of(&vote.value)});
        votes.iter().map(vote).collect()
    }
}

fn ballot(ballot: Ballot) -> Json {
    json!([ballot.round, ballot.node.0])
}

fn names(nodes: NodeSet) -> Vec<String> {
    nodes.iter().map(|node| node.to_string()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A value that is shown only by its length, as long values are.
    #[derive(Hash)]
    struct Long(&'static str);

    impl Display for Long {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            write!(f, "<{} bytes>", self.0.len())
        }
    }

    #[test]
    fn values_with_the_same_text_have_different_names() {
        let mut names = Names::default();
        let named = ["aa", "bb", "c", "bb", "aa"].map(|value| names.of(&Long(value)));
        assert_eq!(named, ["<2 bytes>", "<2 bytes>~2", "<1 bytes>", "<2 bytes>~2", "<2 bytes>"]);
    }
}
