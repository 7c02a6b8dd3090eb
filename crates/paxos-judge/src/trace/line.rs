//! Parses and validates the lines of a `paxos-trace/1` file, which logs the Paxos messages that a cluster's nodes send.
//! Each line is a JSON object. The first describes the cluster ([`Meta`]), and each of the others is a [`Step`].

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

/// A round and a proposer's index.
pub(super) type Ballot = (u64, u64);
pub(super) type Slot = u64;
/// A ballot and the value voted for in it.
pub(super) type Vote = (Ballot, String);
pub(super) type Votes = BTreeMap<Slot, Vote>;
/// A set of node names.
pub(super) type Nodes = BTreeSet<String>;

/// The prepare phase, in which a proposer collects promises.
pub(super) const PHASE_1: usize = 1;
/// The accept phase, in which the acceptors vote.
pub(super) const PHASE_2: usize = 2;

/// The exclusive upper bound on a ballot's number, which must fit in a signed 32-bit integer.
const BALLOT_NUMBER_LIMIT: u64 = 1 << 31;

/// The trace's first line, which describes the cluster.
pub(super) struct Meta {
    acceptors: Nodes,
    /// An upper bound (exclusive) on proposer indices. The specification numbers ballots as
    /// `round * stride + proposer`.
    stride: u64,
    /// The minimal quorums for phases 1 and 2, or `None` if every majority is a quorum.
    quorums: Option<[Vec<Nodes>; 2]>,
}

impl Meta {
    /// Parses the `meta` line. It may list the quorums for both phases (`quorums`) or for each phase (`quorums1` and
    /// `quorums2`).
    pub(super) fn parse(line: &Json) -> Result<Self, String> {
        if line["ev"] != "meta" || line["format"] != "paxos-trace/1" {
            return Err("expected a `meta` line with the format paxos-trace/1 as the first line".to_owned());
        }

        let acceptors = parse_nodes(&line["acceptors"])?;
        let stride =
            line["stride"].as_u64().filter(|stride| *stride > 0).ok_or("`stride` must be a positive whole number")?;

        let parse_quorums = |field: &str| -> Result<Option<Vec<Nodes>>, String> {
            let Some(list) = line.get(field) else { return Ok(None) };
            let quorums: Vec<Nodes> = list
                .as_array()
                .ok_or("expected a list of quorums")?
                .iter()
                .map(parse_nodes)
                .collect::<Result<_, _>>()?;

            let has_invalid_quorum = quorums.iter().any(|quorum| quorum.is_empty() || !quorum.is_subset(&acceptors));
            if has_invalid_quorum {
                return Err(format!("`{field}` contains an empty quorum or a node that is not an acceptor"));
            }
            Ok(Some(quorums))
        };

        let quorums = match (parse_quorums("quorums")?, parse_quorums("quorums1")?, parse_quorums("quorums2")?) {
            (None, None, None) => None,
            (Some(both), None, None) => Some([both.clone(), both]),
            (None, Some(phase1), Some(phase2)) => Some([phase1, phase2]),
            _ => return Err("expected either `quorums`, or both `quorums1` and `quorums2`".to_owned()),
        };
        Ok(Self { acceptors, stride, quorums })
    }

    /// Whether `nodes` includes a quorum for `phase`, which is [`PHASE_1`] or [`PHASE_2`].
    pub(super) fn is_quorum(&self, phase: usize, nodes: &Nodes) -> bool {
        match &self.quorums {
            None => 2 * nodes.intersection(&self.acceptors).count() > self.acceptors.len(),
            Some(quorums) => quorums[phase - 1].iter().any(|quorum| quorum.is_subset(nodes)),
        }
    }

    /// Parses `[round, proposer]`, or `[]` for no ballot. The ballot's number must fit in a signed 32-bit integer.
    fn parse_ballot(&self, json: &Json) -> Result<Option<Ballot>, String> {
        let numbers: Option<Vec<u64>> =
            json.as_array().and_then(|list| list.iter().map(Json::as_u64).collect::<Option<_>>());

        match numbers.as_deref() {
            Some([]) => Ok(None),
            Some([round, proposer]) if *proposer < self.stride => {
                let is_in_range =
                    round.checked_mul(self.stride).is_some_and(|number| number < BALLOT_NUMBER_LIMIT - proposer);
                if is_in_range { Ok(Some((*round, *proposer))) } else { Err(format!("the ballot {json} is too high")) }
            }
            _ => Err(format!(
                "invalid ballot {json}: expected [round, proposer], with a proposer below the stride of {}",
                self.stride
            )),
        }
    }

    /// Parses a list of votes, each with a slot, a ballot (`bal`) and a value (`val`).
    fn parse_votes(&self, list: &Json) -> Result<Votes, String> {
        let mut votes = Votes::new();
        for vote in list.as_array().ok_or("invalid votes: expected a list")? {
            let ballot = self.parse_ballot(&vote["bal"])?.ok_or("a vote has no ballot")?;
            let slot = parse_number_field(vote, "slot")?;
            let value = parse_string_field(vote, "val")?;
            if votes.insert(slot, (ballot, value)).is_some() {
                return Err("two votes are reported for one slot".to_owned());
            }
        }
        Ok(votes)
    }
}

/// An event at one node. Every line after the first is a step.
pub(super) struct Step {
    /// The number of the run (one execution of the cluster) that this step belongs to. It defaults to 0.
    pub(super) run: u64,
    pub(super) node: String,
    /// Whether the line is marked `dup`, which means that the node is sending an earlier message again.
    pub(super) is_retransmission: bool,
    pub(super) event: Event,
}

/// The action that a node takes. The first four variants are phases 1a, 1b, 2a and 2b.
pub(super) enum Event {
    Prepare(Ballot),
    Promise(Ballot, VoteReport),
    Propose {
        ballot: Ballot,
        slot: Slot,
        value: String,
        quorum: Nodes,
    },
    Vote {
        ballot: Ballot,
        slot: Slot,
        value: String,
    },
    /// The node has learned that `value` is chosen. It may also report the ballot in which that happened.
    Chosen {
        slot: Slot,
        value: String,
        ballot: Option<Ballot>,
    },
    /// The promise and the votes that an acceptor recovered from its disk.
    Restart(Option<Ballot>, VoteReport),
}

/// The votes that an acceptor reports: its highest vote in each slot from `first_slot` on.
#[derive(Clone, PartialEq)]
pub(super) struct VoteReport {
    pub(super) first_slot: Slot,
    pub(super) votes: Votes,
}

impl Step {
    /// Parses any line after the first. Only an acceptor may promise, vote or restart.
    pub(super) fn parse(line: &Json, meta: &Meta) -> Result<Self, String> {
        // Each kind of event has different fields, so these closures parse a field only when it is needed.
        let ballot = || meta.parse_ballot(&line["bal"])?.ok_or_else(|| "the ballot is missing".to_owned());
        let slot = || parse_number_field(line, "slot");
        let value = || parse_string_field(line, "val");
        let first_slot = || if line.get("from").is_some() { parse_number_field(line, "from") } else { Ok(0) };
        let report =
            || Ok::<_, String>(VoteReport { first_slot: first_slot()?, votes: meta.parse_votes(&line["votes"])? });

        let event = match line["ev"].as_str().unwrap_or_default() {
            // A prepare's first slot is validated but not used.
            "1a" => first_slot().and_then(|_| ballot()).map(Event::Prepare)?,
            "1b" => Event::Promise(ballot()?, report()?),
            "2a" => {
                Event::Propose { ballot: ballot()?, slot: slot()?, value: value()?, quorum: parse_nodes(&line["q"])? }
            }
            "2b" => Event::Vote { ballot: ballot()?, slot: slot()?, value: value()? },
            "chosen" => {
                let ballot = line.get("bal").map(|_| ballot()).transpose()?;
                Event::Chosen { slot: slot()?, value: value()?, ballot }
            }
            "restart" => Event::Restart(meta.parse_ballot(&line["promised"])?, report()?),
            other => return Err(format!("unknown event {other:?}")),
        };

        let node = parse_string_field(line, "node")?;
        let is_acceptor_event = matches!(event, Event::Promise(..) | Event::Vote { .. } | Event::Restart(..));
        if is_acceptor_event && !meta.acceptors.contains(&node) {
            return Err(format!("{node} is not an acceptor"));
        }

        let run = if line.get("run").is_some() { parse_number_field(line, "run")? } else { 0 };
        Ok(Self { run, node, is_retransmission: line["dup"] == true, event })
    }
}

fn parse_number_field(line: &Json, name: &str) -> Result<u64, String> {
    line[name].as_u64().ok_or_else(|| format!("invalid `{name}`: expected a non-negative whole number"))
}

fn parse_string_field(line: &Json, name: &str) -> Result<String, String> {
    line[name].as_str().map(str::to_owned).ok_or_else(|| format!("invalid `{name}`: expected a string"))
}

/// Parses a list of distinct node names.
fn parse_nodes(list: &Json) -> Result<Nodes, String> {
    let names: Option<Vec<String>> =
        list.as_array().and_then(|list| list.iter().map(|name| name.as_str().map(str::to_owned)).collect());
    let names = names.ok_or_else(|| format!("invalid nodes {list}: expected a list of names"))?;

    let count = names.len();
    let nodes = names.into_iter().collect::<Nodes>();
    if count == nodes.len() { Ok(nodes) } else { Err(format!("{list} contains a node twice")) }
}
