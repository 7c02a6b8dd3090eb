//! Checks the messages of the nodes: compares the trace of a run with Lamport's specification of Paxos.
//!
//! Each line of a `paxos-trace/1` file must be a step that the specification allows in the state after the lines before
//! it. A ballot applies to all slots, and each slot has its own votes. This file implements the specification
//! `Paxos.tla` in Rust. It knows only the format of traces, and shares no protocol code with the programs that write
//! them.
//!
//! The specification does not describe what a node does with a chosen value, or whether a value is ever chosen. So this
//! check does not cover these questions either. But it detects at once if a node has lost a promise or a vote: a
//! `restart` without it is not allowed, even if the loss had no effect. The opposite is allowed: a node can crash when
//! a promise or a vote is on disk, but its line is not in the trace yet. Then the promise or vote counts as a step at
//! the `restart` that reports it, and the specification must allow this step.

mod line;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::BufRead,
};

use paxos_text::json_lines;
use serde_json::Value as Json;

use self::line::{Ballot, Event, Meta, Nodes, Report, Slot, Step, Vote, Votes};
use crate::{LineError, lines::parsed};

/// The result of checking a trace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TraceVerdict {
    /// The specification allows the step of each line.
    Allowed {
        /// The number of checked lines.
        lines: usize,
        /// The number of runs in the trace.
        runs: usize,
        /// The number of slots that a node has reported as chosen, in all runs.
        chosen: usize,
    },
    /// The specification does not allow this step. Later lines were not checked.
    Forbidden {
        /// The line number, from 1.
        line: usize,
        /// The reason.
        what: String,
    },
}

/// Checks a trace of the nodes' messages against Lamport's specification of Paxos.
///
/// Each line must be a step that the specification allows after the lines before it. If a node has lost a promise or a
/// vote, the check detects this at the restart of the node, even if the loss had no effect. It does not check what the
/// nodes do with a chosen value, or whether a value is ever chosen.
///
/// # Errors
///
/// If the file is not a trace, or cannot be read.
pub fn judge_trace(from: impl BufRead) -> Result<TraceVerdict, LineError> {
    let (mut meta, mut runs, mut lines) = (None, BTreeMap::<u64, Spec>::new(), 0);
    for text in json_lines(from) {
        let (line, text) = text?;
        let wrong = |what: String| LineError { line, what };
        let event: Json = parsed(&text).map_err(wrong)?;
        if has_null(&event) {
            return Err(wrong("null is not allowed in a trace".to_owned()));
        }
        let Some(meta) = &meta else {
            meta = Some(Meta::read(&event).map_err(wrong)?);
            continue;
        };
        let step = Step::read(&event, meta).map_err(wrong)?;
        lines += 1;
        match runs.entry(step.run).or_default().take(&step, meta) {
            Ok(()) => {}
            Err(what) => return Ok(TraceVerdict::Forbidden { line, what }),
        }
    }
    if meta.is_none() {
        return Err(LineError { line: 0, what: "the trace is empty".to_owned() });
    }
    let chosen = runs.values().map(|spec| spec.told.len()).sum();
    Ok(TraceVerdict::Allowed { lines, runs: runs.len(), chosen })
}

/// The state of the specification for one run. `max_ballot` is its variable `maxBal`, and `max_vote` combines `maxVBal`
/// and `maxVal`. `opened`, `promises`, `proposals` and `votes` contain the messages that were sent.
#[derive(Default)]
struct Spec {
    /// The node that has opened each ballot.
    opened: BTreeMap<Ballot, String>,
    max_ballot: BTreeMap<String, Ballot>,
    max_vote: BTreeMap<String, Votes>,
    promises: BTreeMap<(Ballot, String), Report>,
    proposals: BTreeMap<(Ballot, Slot), (String, Nodes)>,
    votes: BTreeMap<(Slot, Ballot), (String, Nodes)>,
    /// All slots below this one are chosen. Higher slots are checked only when this is needed.
    settled: Slot,
    /// The slots that a node has reported as chosen.
    told: BTreeSet<Slot>,
}

impl Spec {
    /// Applies a step if the specification allows it. Otherwise, the error is the reason.
    fn take(&mut self, step: &Step, meta: &Meta) -> Result<(), String> {
        let Step { node, again, event, .. } = step;
        match event {
            Event::Opens(ballot) => self.open(node, *ballot),
            Event::Promises(ballot, report) if *again => {
                let same = self.promises.get(&(*ballot, node.clone())) == Some(report);
                ensure(same, || format!("{node} resends a promise for {} that it never made", shown(*ballot)))
            }
            Event::Promises(ballot, report) => self.promise(node, *ballot, report, meta),
            Event::Proposes { ballot, slot, value, quorum } if *again => {
                let same = self.proposals.get(&(*ballot, *slot)) == Some(&(value.clone(), quorum.clone()));
                ensure(same, || format!("{node} resends a proposal in {} that it never made", shown(*ballot)))
            }
            Event::Proposes { ballot, slot, value, quorum } => self.propose(node, *ballot, *slot, value, quorum, meta),
            Event::Votes { ballot, slot, value } if *again => {
                let same =
                    self.votes.get(&(*slot, *ballot)).is_some_and(|(cast, by)| cast == value && by.contains(node));
                ensure(same, || format!("{node} resends a vote in {} that it never cast", shown(*ballot)))
            }
            Event::Votes { ballot, slot, value } => {
                let fresh =
                    self.max_vote.get(node).and_then(|votes| votes.get(slot)) != Some(&(*ballot, value.clone()));
                ensure(fresh, || format!("{node} casts the same vote again, but the line isn't marked `dup`"))?;
                self.vote(node, *ballot, *slot, value)
            }
            Event::Chosen { slot, value, ballot } => {
                let chosen =
                    self.chosen(*slot, meta).any(|(at, chosen)| chosen == value && ballot.is_none_or(|b| b == at));
                self.told.insert(*slot);
                ensure(chosen, || {
                    let ballot = ballot.map_or_else(|| "any one ballot".to_owned(), shown);
                    format!("{node} learns {value:?} in slot {slot}, but no quorum has voted for it in {ballot}")
                })
            }
            Event::Restarts(promised, report) => self.restart(node, *promised, report, meta),
        }
    }

    /// Phase 1a. A proposer may open its ballot again, but no other proposer may open it.
    fn open(&mut self, node: &str, ballot: Ballot) -> Result<(), String> {
        let by = self.opened.entry(ballot).or_insert_with(|| node.to_owned());
        ensure(by == node, || format!("{node} opens {}, but {by} has already opened that ballot", shown(ballot)))
    }

    /// Phase 1b. The ballot must be higher than every ballot that the node has promised, and the promise must report
    /// all votes of the node.
    fn promise(&mut self, node: &str, ballot: Ballot, report: &Report, meta: &Meta) -> Result<(), String> {
        ensure(self.opened.contains_key(&ballot), || unopened(node, ballot))?;
        if let Some(promised) = self.max_ballot.get(node).filter(|promised| ballot <= **promised) {
            return Err(format!("{node} promises {}, but has already promised {}", shown(ballot), shown(*promised)));
        }
        self.remembers(node, report, meta)?;
        self.max_ballot.insert(node.to_owned(), ballot);
        self.promises.insert((ballot, node.to_owned()), report.clone());
        Ok(())
    }

    /// Phase 2a. The value must be that of the highest vote in the promises of a quorum. If they report no vote, any
    /// value is allowed. But if a promise reports only slots above this one, this slot is already chosen, and the
    /// proposal must have the chosen value.
    fn propose(
        &mut self,
        node: &str,
        ballot: Ballot,
        slot: Slot,
        value: &str,
        quorum: &Nodes,
        meta: &Meta,
    ) -> Result<(), String> {
        ensure(self.opened.get(&ballot).is_some_and(|by| by == node), || {
            format!("{node} proposes in {}, but has not opened that ballot", shown(ballot))
        })?;
        ensure(meta.is_quorum(1, quorum), || {
            let names = Vec::from_iter(quorum.iter().map(String::as_str)).join(", ");
            format!("{node} proposes without a phase 1 quorum (promises: {names})")
        })?;
        let promises = quorum.iter().map(|acceptor| {
            let promise = self.promises.get(&(ballot, acceptor.clone()));
            promise.ok_or_else(|| format!("{node} proposes in {}, but {acceptor} has not promised it", shown(ballot)))
        });
        let promises: Vec<&Report> = promises.collect::<Result<_, _>>()?;
        if promises.iter().any(|promise| slot < promise.from) {
            let other = self.chosen(slot, meta).find(|(_, chosen)| *chosen != value);
            ensure(other.is_none(), || {
                format!("{node} proposes {value:?} in slot {slot}, where another value is already chosen")
            })?;
        }
        if let Some((at, safe)) = promises.iter().filter_map(|promise| promise.votes.get(&slot)).max() {
            ensure(safe == value, || {
                format!(
                    "{node} proposes {value:?} in slot {slot}, but must propose {safe:?}, the value of the highest \
                     reported vote (in {})",
                    shown(*at)
                )
            })?;
        }
        let before = self.proposals.insert((ballot, slot), (value.to_owned(), quorum.clone()));
        ensure(before.is_none(), || format!("{node} makes a second proposal for slot {slot} in {}", shown(ballot)))
    }

    /// Phase 2b. The value must have been proposed in this ballot, and the node must not have promised a higher ballot.
    fn vote(&mut self, node: &str, ballot: Ballot, slot: Slot, value: &str) -> Result<(), String> {
        let proposed = self.proposals.get(&(ballot, slot)).is_some_and(|(proposed, _)| proposed == value);
        ensure(proposed, || {
            format!("{node} votes for {value:?} in {}, but that value was not proposed in that ballot", shown(ballot))
        })?;
        if let Some(promised) = self.max_ballot.get(node).filter(|promised| ballot < **promised) {
            return Err(format!("{node} votes in {}, but has already promised {}", shown(ballot), shown(*promised)));
        }
        self.max_ballot.insert(node.to_owned(), ballot);
        self.max_vote.entry(node.to_owned()).or_default().insert(slot, (ballot, value.to_owned()));
        let (_, by) = self.votes.entry((slot, ballot)).or_insert_with(|| (value.to_owned(), Nodes::new()));
        by.insert(node.to_owned());
        Ok(())
    }

    /// The disk must contain every promise and vote that the trace contains. It may contain more, if the specification
    /// allows the missing steps now.
    fn restart(&mut self, node: &str, promised: Option<Ballot>, report: &Report, meta: &Meta) -> Result<(), String> {
        let known = self.max_vote.get(node).cloned().unwrap_or_default();
        let missing = report.votes.iter().filter(|(slot, vote)| known.get(slot) < Some(vote));
        let mut hidden: Vec<(&Vote, Slot)> = missing.map(|(slot, vote)| (vote, *slot)).collect();
        hidden.sort_unstable();
        for ((ballot, value), slot) in hidden {
            self.vote(node, *ballot, slot, value)?;
        }
        let known = self.max_ballot.get(node).copied();
        if let Some(known) = known.filter(|known| promised < Some(*known)) {
            let found = promised.map_or("no promise".to_owned(), shown);
            return Err(format!(
                "amnesia: {node} had promised {}, but remembers {found} after its restart",
                shown(known)
            ));
        }
        self.remembers(node, report, meta).map_err(|what| format!("after a restart, {what}"))?;
        if let Some(promised) = promised.filter(|promised| known < Some(*promised)) {
            ensure(self.opened.contains_key(&promised), || unopened(node, promised))?;
            self.max_ballot.insert(node.to_owned(), promised);
            self.promises.insert((promised, node.to_owned()), report.clone());
        }
        Ok(())
    }

    /// The chosen values of a slot, each with its ballot.
    fn chosen<'a>(&'a self, slot: Slot, meta: &'a Meta) -> impl Iterator<Item = (Ballot, &'a String)> {
        let there = self.votes.range((slot, (0, 0))..).take_while(move |((at, _), _)| *at == slot);
        there.filter(|(_, (_, by))| meta.is_quorum(2, by)).map(|((_, ballot), (value, _))| (*ballot, value))
    }

    /// The report must contain exactly the votes that `node` has cast in the slots from `report.from` on. All slots
    /// below must be chosen.
    fn remembers(&mut self, node: &str, report: &Report, meta: &Meta) -> Result<(), String> {
        while self.settled < report.from && self.chosen(self.settled, meta).next().is_some() {
            self.settled += 1;
        }
        let settled = self.settled;
        ensure(report.from <= settled, || {
            format!("{node} omits its votes below slot {}, although slot {settled} is not chosen yet", report.from)
        })?;
        let none = Votes::new();
        let cast = self.max_vote.get(node).unwrap_or(&none);
        if let Some(vote) = cast.range(report.from..).find(|(slot, vote)| report.votes.get(slot) != Some(vote)) {
            return Err(format!("{node} does not report its vote {}", shown_vote(vote)));
        }
        match report.votes.iter().find(|(slot, vote)| cast.get(slot) != Some(vote)) {
            Some(vote) => Err(format!("{node} reports a vote {} that it never cast", shown_vote(vote))),
            None => Ok(()),
        }
    }
}

fn ensure(holds: bool, what: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(what()) }
}

fn shown((round, proposer): Ballot) -> String {
    format!("b{round}.{proposer}")
}

fn shown_vote((slot, (ballot, value)): (&Slot, &Vote)) -> String {
    format!("for {value:?} in slot {slot} and ballot {}", shown(*ballot))
}

fn unopened(node: &str, ballot: Ballot) -> String {
    format!("{node} promises {}, but no proposer has opened that ballot", shown(ballot))
}

fn has_null(json: &Json) -> bool {
    match json {
        Json::Null => true,
        Json::Array(list) => list.iter().any(has_null),
        Json::Object(fields) => fields.values().any(has_null),
        Json::Bool(_) | Json::Number(_) | Json::String(_) => false,
    }
}
