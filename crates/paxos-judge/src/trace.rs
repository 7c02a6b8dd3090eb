//! Checks a trace of the messages between nodes against Lamport's specification of Paxos.
//!
//! Each line of a `paxos-trace/1` file must be a step that the specification allows in the state reached by the
//! preceding lines. A file can contain several *runs* (independent executions of a cluster), which are checked
//! separately. A ballot covers all slots, while each slot has its own votes. This file is a Rust implementation of the
//! specification `Paxos.tla`. It knows only the trace format and shares no protocol code with the programs that write
//! traces.
//!
//! The specification says nothing about what a node does with a chosen value or whether a value is ever chosen, so
//! neither does this check. It does detect a lost promise or vote immediately: a `restart` that omits one is rejected
//! even if the loss had no consequences. The reverse is allowed, because a node can crash after syncing a promise or
//! vote but before writing its trace line. That promise or vote is treated as a step taken at the `restart` that
//! reports it, and the specification must allow that step.

mod line;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::BufRead,
};

use paxos_text::json_lines;
use serde_json::Value as Json;

use self::line::{Ballot, Event, Meta, Nodes, PHASE_1, PHASE_2, Slot, Step, Vote, VoteReport, Votes};
use crate::{LineError, history_format::parse_json_line};

/// The result of checking a trace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TraceVerdict {
    /// The specification allows every step in the trace.
    Allowed {
        /// The number of lines checked, excluding the `meta` line.
        lines: usize,
        /// The number of runs in the trace.
        runs: usize,
        /// The number of slots that some node reported as chosen, summed over all runs.
        chosen: usize,
    },
    /// The trace contains a step that the specification forbids. The lines after it were not checked.
    Forbidden {
        /// The step's line number, starting at 1.
        line: usize,
        /// The reason why the step is forbidden.
        what: String,
    },
}

/// Checks a trace of the nodes' messages against Lamport's specification of Paxos.
///
/// Each line must be a step that the specification allows after the preceding lines. A lost promise or vote is detected
/// when the node restarts, even if the loss had no consequences. The check doesn't cover what nodes do with a chosen
/// value or whether a value is ever chosen.
///
/// # Errors
///
/// Returns an error if the input cannot be read or is not a well-formed trace.
pub fn judge_trace(source: impl BufRead) -> Result<TraceVerdict, LineError> {
    let mut meta = None;
    let mut runs = BTreeMap::<u64, SpecState>::new();
    let mut checked_lines = 0;

    for numbered_line in json_lines(source) {
        let (line, text) = numbered_line?;
        let line_error = |reason: String| LineError { line, what: reason };
        let event: Json = parse_json_line(&text).map_err(line_error)?;
        if contains_null(&event) {
            return Err(line_error("null is not allowed in a trace".to_owned()));
        }

        // The first line describes the cluster.
        let Some(meta) = &meta else {
            meta = Some(Meta::parse(&event).map_err(line_error)?);
            continue;
        };

        let step = Step::parse(&event, meta).map_err(line_error)?;
        checked_lines += 1;
        if let Err(reason) = runs.entry(step.run).or_default().apply(&step, meta) {
            return Ok(TraceVerdict::Forbidden { line, what: reason });
        }
    }

    if meta.is_none() {
        return Err(LineError { line: 0, what: "the trace is empty".to_owned() });
    }

    let chosen = runs.values().map(|spec| spec.reported_chosen.len()).sum();
    Ok(TraceVerdict::Allowed { lines: checked_lines, runs: runs.len(), chosen })
}

/// The specification's state for one run. `max_ballot` is the variable `maxBal`, and `max_vote` combines `maxVBal` and
/// `maxVal`. Both are keyed by acceptor. `ballot_owners`, `promises`, `proposals` and `votes` hold the messages sent so
/// far.
#[derive(Default)]
struct SpecState {
    /// The node that opened each ballot.
    ballot_owners: BTreeMap<Ballot, String>,
    /// The highest ballot that each acceptor has promised or voted in.
    max_ballot: BTreeMap<String, Ballot>,
    /// Each acceptor's latest vote in each slot.
    max_vote: BTreeMap<String, Votes>,
    /// The votes that each acceptor reported with its promise for a ballot.
    promises: BTreeMap<(Ballot, String), VoteReport>,
    proposals: BTreeMap<(Ballot, Slot), Proposal>,
    votes: BTreeMap<(Slot, Ballot), Tally>,
    /// All slots below this one are known to be chosen. It is advanced only on demand.
    chosen_below: Slot,
    /// The slots that some node has reported as chosen.
    reported_chosen: BTreeSet<Slot>,
}

/// A proposed value, and the quorum whose promises it was based on.
struct Proposal {
    value: String,
    quorum: Nodes,
}

/// The value voted for in one slot and ballot, and the acceptors that voted for it.
struct Tally {
    value: String,
    voters: Nodes,
}

impl SpecState {
    /// Applies a step if the specification allows it, and otherwise returns the reason why not. A retransmission
    /// changes nothing, but must match an earlier message.
    fn apply(&mut self, step: &Step, meta: &Meta) -> Result<(), String> {
        let Step { node, is_retransmission, event, .. } = step;
        match event {
            Event::Prepare(ballot) => self.open_ballot(node, *ballot),
            Event::Promise(ballot, report) if *is_retransmission => {
                let was_sent = self.promises.get(&(*ballot, node.clone())) == Some(report);
                ensure(was_sent, || {
                    format!("{node} resends a promise for {} that it never made", format_ballot(*ballot))
                })
            }
            Event::Promise(ballot, report) => self.promise(node, *ballot, report, meta),
            Event::Propose { ballot, slot, value, quorum } if *is_retransmission => {
                let original = self.proposals.get(&(*ballot, *slot));
                let was_sent = original.is_some_and(|proposal| proposal.value == *value && proposal.quorum == *quorum);
                ensure(was_sent, || {
                    format!("{node} resends a proposal in {} that it never made", format_ballot(*ballot))
                })
            }
            Event::Propose { ballot, slot, value, quorum } => self.propose(node, *ballot, *slot, value, quorum, meta),
            Event::Vote { ballot, slot, value } if *is_retransmission => {
                let tally = self.votes.get(&(*slot, *ballot));
                let was_sent = tally.is_some_and(|tally| tally.value == *value && tally.voters.contains(node));
                ensure(was_sent, || format!("{node} resends a vote in {} that it never cast", format_ballot(*ballot)))
            }
            Event::Vote { ballot, slot, value } => {
                let is_new =
                    self.max_vote.get(node).and_then(|votes| votes.get(slot)) != Some(&(*ballot, value.clone()));
                ensure(is_new, || format!("{node} casts the same vote again, but the line isn't marked `dup`"))?;
                self.vote(node, *ballot, *slot, value)
            }
            Event::Chosen { slot, value, ballot } => {
                let is_chosen = self.chosen_values(*slot, meta).any(|(chosen_ballot, chosen_value)| {
                    chosen_value == value && ballot.is_none_or(|reported| reported == chosen_ballot)
                });
                self.reported_chosen.insert(*slot);
                ensure(is_chosen, || {
                    let ballot = ballot.map_or_else(|| "any one ballot".to_owned(), format_ballot);
                    format!("{node} learns {value:?} in slot {slot}, but no quorum has voted for it in {ballot}")
                })
            }
            Event::Restart(promised, report) => self.restart(node, *promised, report, meta),
        }
    }

    /// Phase 1a. A proposer may reopen its own ballot, but not one that another proposer opened.
    fn open_ballot(&mut self, node: &str, ballot: Ballot) -> Result<(), String> {
        let owner = self.ballot_owners.entry(ballot).or_insert_with(|| node.to_owned());
        ensure(owner == node, || {
            format!("{node} opens {}, but {owner} has already opened that ballot", format_ballot(ballot))
        })
    }

    /// Phase 1b. The ballot must be higher than any that the node has promised, and the promise must report all of the
    /// node's votes.
    fn promise(&mut self, node: &str, ballot: Ballot, report: &VoteReport, meta: &Meta) -> Result<(), String> {
        ensure(self.ballot_owners.contains_key(&ballot), || unopened_ballot_error(node, ballot))?;
        if let Some(promised) = self.max_ballot.get(node).filter(|promised| ballot <= **promised) {
            return Err(format!(
                "{node} promises {}, but has already promised {}",
                format_ballot(ballot),
                format_ballot(*promised)
            ));
        }
        self.check_report(node, report, meta)?;

        self.max_ballot.insert(node.to_owned(), ballot);
        self.promises.insert((ballot, node.to_owned()), report.clone());
        Ok(())
    }

    /// Phase 2a. The value must come from the highest vote in a quorum's promises. If they report no vote, any value is
    /// allowed. However, if a promise covers only later slots, then this slot is already chosen and the proposal must
    /// carry the chosen value.
    fn propose(
        &mut self,
        node: &str,
        ballot: Ballot,
        slot: Slot,
        value: &str,
        quorum: &Nodes,
        meta: &Meta,
    ) -> Result<(), String> {
        ensure(self.ballot_owners.get(&ballot).is_some_and(|owner| owner == node), || {
            format!("{node} proposes in {}, but has not opened that ballot", format_ballot(ballot))
        })?;
        ensure(meta.is_quorum(PHASE_1, quorum), || {
            let names = Vec::from_iter(quorum.iter().map(String::as_str)).join(", ");
            format!("{node} proposes without a phase 1 quorum (promises: {names})")
        })?;

        let promises = quorum.iter().map(|acceptor| {
            let promise = self.promises.get(&(ballot, acceptor.clone()));
            promise.ok_or_else(|| {
                format!("{node} proposes in {}, but {acceptor} has not promised it", format_ballot(ballot))
            })
        });
        let promises: Vec<&VoteReport> = promises.collect::<Result<_, _>>()?;

        if promises.iter().any(|promise| slot < promise.first_slot) {
            let conflicting_value = self.chosen_values(slot, meta).find(|(_, chosen)| *chosen != value);
            ensure(conflicting_value.is_none(), || {
                format!("{node} proposes {value:?} in slot {slot}, where another value is already chosen")
            })?;
        }

        let highest_vote = promises.iter().filter_map(|promise| promise.votes.get(&slot)).max();
        if let Some((vote_ballot, safe_value)) = highest_vote {
            ensure(safe_value == value, || {
                format!(
                    "{node} proposes {value:?} in slot {slot}, but must propose {safe_value:?}, the value of the \
                     highest reported vote (in {})",
                    format_ballot(*vote_ballot)
                )
            })?;
        }

        let proposal = Proposal { value: value.to_owned(), quorum: quorum.clone() };
        let earlier_proposal = self.proposals.insert((ballot, slot), proposal);
        ensure(earlier_proposal.is_none(), || {
            format!("{node} makes a second proposal for slot {slot} in {}", format_ballot(ballot))
        })
    }

    /// Phase 2b. The value must have been proposed in this ballot, and the node must not have promised a higher ballot.
    fn vote(&mut self, node: &str, ballot: Ballot, slot: Slot, value: &str) -> Result<(), String> {
        let was_proposed = self.proposals.get(&(ballot, slot)).is_some_and(|proposal| proposal.value == value);
        ensure(was_proposed, || {
            format!(
                "{node} votes for {value:?} in {}, but that value was not proposed in that ballot",
                format_ballot(ballot)
            )
        })?;
        if let Some(promised) = self.max_ballot.get(node).filter(|promised| ballot < **promised) {
            return Err(format!(
                "{node} votes in {}, but has already promised {}",
                format_ballot(ballot),
                format_ballot(*promised)
            ));
        }

        self.max_ballot.insert(node.to_owned(), ballot);
        self.max_vote.entry(node.to_owned()).or_default().insert(slot, (ballot, value.to_owned()));
        let empty_tally = || Tally { value: value.to_owned(), voters: Nodes::new() };
        self.votes.entry((slot, ballot)).or_insert_with(empty_tally).voters.insert(node.to_owned());
        Ok(())
    }

    /// Checks the state that a node recovered from disk. It must include every promise and vote that the trace shows
    /// for this node. It may include more, provided that the specification allows those untraced steps now.
    fn restart(
        &mut self,
        node: &str,
        promised: Option<Ballot>,
        report: &VoteReport,
        meta: &Meta,
    ) -> Result<(), String> {
        // Cast the votes that are on disk but not in the trace, in the order of their ballots.
        let traced_votes = self.max_vote.get(node).cloned().unwrap_or_default();
        let newer_votes = report.votes.iter().filter(|(slot, vote)| traced_votes.get(slot) < Some(vote));
        let mut untraced_votes: Vec<(&Vote, Slot)> = newer_votes.map(|(slot, vote)| (vote, *slot)).collect();
        untraced_votes.sort_unstable();
        for ((ballot, value), slot) in untraced_votes {
            self.vote(node, *ballot, slot, value)?;
        }

        // The node must remember everything that the trace shows.
        let traced_promise = self.max_ballot.get(node).copied();
        if let Some(traced_ballot) = traced_promise.filter(|ballot| promised < Some(*ballot)) {
            let recovered = promised.map_or("no promise".to_owned(), format_ballot);
            return Err(format!(
                "amnesia: {node} had promised {}, but remembers {recovered} after its restart",
                format_ballot(traced_ballot)
            ));
        }
        self.check_report(node, report, meta).map_err(|reason| format!("after a restart, {reason}"))?;

        // A higher promise than the trace shows was synced just before the crash.
        if let Some(promised) = promised.filter(|promised| Some(*promised) > traced_promise) {
            ensure(self.ballot_owners.contains_key(&promised), || unopened_ballot_error(node, promised))?;
            self.max_ballot.insert(node.to_owned(), promised);
            self.promises.insert((promised, node.to_owned()), report.clone());
        }
        Ok(())
    }

    /// The values that a quorum has voted for in `slot`, each with its ballot.
    fn chosen_values<'a>(&'a self, slot: Slot, meta: &'a Meta) -> impl Iterator<Item = (Ballot, &'a String)> {
        let slot_votes = self.votes.range((slot, (0, 0))..).take_while(move |((vote_slot, _), _)| *vote_slot == slot);
        slot_votes
            .filter(|(_, tally)| meta.is_quorum(PHASE_2, &tally.voters))
            .map(|((_, ballot), tally)| (*ballot, &tally.value))
    }

    /// Checks that `report` contains exactly the node's latest vote in each slot from `report.first_slot` on, and that
    /// all earlier slots are chosen.
    fn check_report(&mut self, node: &str, report: &VoteReport, meta: &Meta) -> Result<(), String> {
        while self.chosen_below < report.first_slot && self.chosen_values(self.chosen_below, meta).next().is_some() {
            self.chosen_below += 1;
        }
        let first_unchosen = self.chosen_below;
        ensure(report.first_slot <= first_unchosen, || {
            format!(
                "{node} omits its votes below slot {}, although slot {first_unchosen} is not chosen yet",
                report.first_slot
            )
        })?;

        let no_votes = Votes::new();
        let cast_votes = self.max_vote.get(node).unwrap_or(&no_votes);
        if let Some(vote) =
            cast_votes.range(report.first_slot..).find(|(slot, vote)| report.votes.get(slot) != Some(vote))
        {
            return Err(format!("{node} does not report its vote {}", format_vote(vote)));
        }
        match report.votes.iter().find(|(slot, vote)| cast_votes.get(slot) != Some(vote)) {
            Some(vote) => Err(format!("{node} reports a vote {} that it never cast", format_vote(vote))),
            None => Ok(()),
        }
    }
}

fn ensure(condition: bool, error_message: impl FnOnce() -> String) -> Result<(), String> {
    if condition { Ok(()) } else { Err(error_message()) }
}

fn format_ballot((round, proposer): Ballot) -> String {
    format!("b{round}.{proposer}")
}

fn format_vote((slot, (ballot, value)): (&Slot, &Vote)) -> String {
    format!("for {value:?} in slot {slot} and ballot {}", format_ballot(*ballot))
}

fn unopened_ballot_error(node: &str, ballot: Ballot) -> String {
    format!("{node} promises {}, but no proposer has opened that ballot", format_ballot(ballot))
}

fn contains_null(json: &Json) -> bool {
    match json {
        Json::Null => true,
        Json::Array(list) => list.iter().any(contains_null),
        Json::Object(fields) => fields.values().any(contains_null),
        Json::Bool(_) | Json::Number(_) | Json::String(_) => false,
    }
}
