//! Explains the invariants and the chosen values to a student. When an invariant is violated, this module finds the
//! *evidence*: two facts from the run that contradict each other.

use paxos_judge::Explanation;
use paxos_members::Change;
use paxos_messages::{Ballot, Slot};
use paxos_process::NodeSet;
use paxos_sim::{History, Invariant};

use crate::{
    Chosen, Evidence, Kind, Question,
    observer::{Decision, Decree, Observer, Proposal, Votes},
    phrases::{list_nodes, node_names},
};

/// States `invariant` in one sentence, in the protocol's own words. `promises_each_slot` is whether a promise covers
/// only one slot.
pub(crate) fn describe_invariant(invariant: Invariant, kind: &Kind, promises_each_slot: bool) -> String {
    let has_slots = kind.has_slots();
    let ballot = kind.ballot_noun();
    let scope = if has_slots { " in the same slot" } else { "" };
    match invariant {
        Invariant::Agreement => format!("No two different values are ever chosen{scope}."),
        Invariant::Validity if has_slots => "Every chosen value is a client's value or a no-op.".to_owned(),
        Invariant::Validity => "Every chosen value was proposed by a client.".to_owned(),
        Invariant::OnlyChosenIsLearned => "A node learns a value only if that value is chosen.".to_owned(),
        Invariant::PromisesOnlyGrow if kind.is_raft() => {
            "A node never votes or acknowledges an entry in a term lower than its earlier ones.".to_owned()
        }
        Invariant::PromisesOnlyGrow => {
            let scope = if promises_each_slot { " in the same slot" } else { "" };
            format!("A node never promises or votes in a ballot lower than its earlier ones{scope}.")
        }
        Invariant::OneValuePerBallot => format!("A {ballot} never proposes two different values{scope}."),
        Invariant::ChosenStaysChosen => {
            format!("Once a value is chosen, every higher {ballot} proposes that value{scope}.")
        }
        Invariant::DurableBeforeVote if kind.is_raft() => {
            "A node sends a vote or acknowledges an entry only once that would survive a restart.".to_owned()
        }
        Invariant::DurableBeforeVote => "A promise or vote is sent only once it would survive a restart.".to_owned(),
        Invariant::LogsArePrefixes => "Every node learns the log in order and without gaps.".to_owned(),
        Invariant::FreshReads => "A read reflects every value that any node learned before it started.".to_owned(),
        Invariant::Visibility => "If two committed commands conflict, one depends on the other.".to_owned(),
        Invariant::SameOrder => "All nodes execute conflicting commands in the same order.".to_owned(),
    }
}

/// Returns the last `limit` chosen values, each with the votes that chose it. A value appears once for each ballot in
/// which it was chosen.
pub(crate) fn chosen_values<V: Decree>(observer: &Observer<V>, limit: usize) -> Vec<Chosen> {
    let omitted_count = observer.decisions().count().saturating_sub(limit);
    observer.decisions().skip(omitted_count).map(|decision| decision_view(observer, &decision)).collect()
}

fn decision_view<V: Decree>(observer: &Observer<V>, decision: &Decision<'_, V>) -> Chosen {
    let Proposal { slot, ballot, value } = decision.proposal;
    Chosen {
        slot: observer.kind.has_slots().then(|| observer.voters.name(*slot)),
        value: value.to_string(),
        ballot: observer.kind.format_ballot(*ballot),
        voters: node_names(decision.voters),
        since: decision.position,
    }
}

/// Builds the question "Is a value chosen now?" and its answer. If the protocol has slots, the question is about the
/// value and slot of the newest vote. `chosen` must list all the [`chosen_values`].
pub(crate) fn chosen_question<V: Decree>(observer: &Observer<V>, chosen: &[Chosen]) -> Question {
    let general_text = "Is a value chosen now?".to_owned();
    let Some(newest_vote) = observer.newest_vote() else {
        return Question {
            text: general_text,
            is_so: false,
            is_open: !observer.kind.has_slots(),
            since: None,
            why: "No node has stored a vote yet.".to_owned(),
        };
    };

    // Find the chosen values that the question is about. Without slots, that is all of them.
    let Chosen { slot, value, .. } = decision_view(observer, &newest_vote);
    let is_relevant = |entry: &&Chosen| slot.is_none() || (entry.slot == slot && entry.value == value);
    let mut relevant_values: Vec<_> =
        observer.decisions().zip(chosen).filter(|(_, entry)| is_relevant(entry)).collect();
    relevant_values.dedup_by_key(|(_, entry)| &entry.value);

    let describe = |decision: &Decision<'_, V>| observer.describe_votes(decision.proposal, decision.voters);
    let explanation = if !relevant_values.is_empty() {
        let sentences: String = relevant_values.iter().map(|(decision, _)| describe(decision) + ". ").collect();
        format!("{sentences}That is a quorum.")
    } else if observer.kind.is_raft() {
        format!("No leader has stored both {value} and an entry from its own term on a majority of the voters.")
    } else {
        format!("Only {}.", describe(&newest_vote))
    };

    // The question isn't worth asking about a chosen slot once some node knows the answer.
    let newest_slot = &newest_vote.proposal.slot;
    let mut histories = observer.nodes.values();
    let is_learned = histories
        .any(|node| node.learned.contains_key(newest_slot) || node.learned_before_crash.contains_key(newest_slot));
    let leader_has_quorum =
        observer.narrator.as_ref().is_some_and(|narrator| narrator.slots_with_quorum.contains(newest_slot));
    let is_answer_known = is_learned || leader_has_quorum;

    let chosen_position = chosen.iter().filter(is_relevant).map(|entry| entry.since).min();
    Question {
        text: slot.as_ref().map_or(general_text, |slot| format!("Is {value} chosen in {slot} now?")),
        is_so: !relevant_values.is_empty(),
        is_open: slot.is_none() || chosen_position.is_none() || !is_answer_known,
        since: chosen_position,
        why: explanation + &observer.describe_voters(*newest_slot),
    }
}

/// Returns two facts from the run that together violate `invariant`. They stay on display as the run continues, so
/// anything that can still change is in the past tense.
pub(crate) fn violation_evidence<V: Decree>(
    history: &History<V>,
    invariant: Invariant,
    observer: &Observer<V>,
) -> [Evidence; 2] {
    let violators = invariant.violators(history);
    let violator_names = list_nodes(violators);
    let fact = |text: String| observer.evidence(violators, text);

    let facts = match invariant {
        Invariant::Agreement => {
            find_two_chosen_values(observer).or_else(|| find_two_learned_values(history, observer, violators))
        }
        Invariant::Visibility => history.unordered().map(|[one, other]| {
            let [one, other] = [one, other].map(|slot| observer.voters.name(slot));
            [(&one, &other), (&other, &one)]
                .map(|(one, other)| fact(format!("{one} is committed and doesn't depend on {other}.")))
        }),
        Invariant::SameOrder => history.two_answers().map(|(slot, results)| {
            results.map(|result| {
                fact(format!("A node has executed {} with the result {result}.", observer.voters.name(slot)))
            })
        }),
        Invariant::Validity => find_unrequested_value(history, observer),
        Invariant::OnlyChosenIsLearned => observer.premature_learning.clone(),
        Invariant::OneValuePerBallot => find_two_values_in_ballot(observer),
        Invariant::ChosenStaysChosen => find_proposal_against_chosen(observer),
        Invariant::PromisesOnlyGrow => observer.ballot_regression.clone(),
        Invariant::DurableBeforeVote
            if matches!(change_just_voted_for(observer, violators), Some(Change::Settle(_))) =>
        {
            Some([
                fact(format!("{violator_names} voted to let the old voters shut down.")),
                fact(format!("Some chosen values from the old voters' slots were not on disk at {violator_names}.")),
            ])
        }
        Invariant::DurableBeforeVote => {
            let action = if observer.kind.is_raft() {
                "cast a vote or acknowledged an entry"
            } else {
                "made a promise or cast a vote"
            };
            let commitment = fact(format!("{violator_names} {action}."));
            let position = observer.last_commitment_position(violators).unwrap_or(commitment.at);
            // The record may well be on disk, if the bug is in the code that reads it back.
            let not_durable = fact(format!("A restart of {violator_names} at that point would not have restored it."));
            Some([Evidence { at: position, ..commitment }, not_durable])
        }
        Invariant::LogsArePrefixes => Some(find_gap(observer, violators).unwrap_or_else(|| {
            [
                fact(format!("{violator_names} delivered a slot to the application.")),
                fact(format!("An earlier slot had not been delivered at {violator_names}.")),
            ]
        })),
        Invariant::FreshReads => {
            let known_value = violators.iter().find_map(|node| observer.nodes[&node].learned_before_read.clone());
            known_value.map(|learned| {
                [learned, fact(format!("Later, {violator_names} received a read and responded without that value."))]
            })
        }
    };

    let fallback = ["This step violated the invariant.", "See the diagram of the run."];
    facts.unwrap_or_else(|| fallback.map(|text| fact(text.to_owned())))
}

/// Returns the membership change that one of `nodes` voted for during the last command, if any.
fn change_just_voted_for<V: Decree>(observer: &Observer<V>, nodes: NodeSet) -> Option<Change> {
    let is_relevant =
        |votes: &Votes| votes.last_vote_position == observer.position && !votes.voters.intersection(nodes).is_empty();
    let relevant_votes = observer.votes.iter().filter(|(_, votes)| is_relevant(votes));
    relevant_votes.map(|(proposal, _)| proposal.value.to_string()).find_map(|value| value.parse().ok())
}

/// Returns the evidence for a linearizability violation: what the earlier responses imply, and the response that
/// contradicts them.
pub(crate) fn linearizability_evidence<V: Decree>(explanation: &Explanation, observer: &Observer<V>) -> [Evidence; 2] {
    let value = explanation.value.as_ref().map_or_else(|| "no value".to_owned(), |value| format!("the value {value}"));
    let expectation = format!("Given all earlier responses, the key {} must have {value}.", explanation.key);

    let operation = &explanation.misfit;
    let contradiction =
        format!("Request {} nevertheless received this response: {}.", operation.client, operation.action);

    [expectation, contradiction].map(|text| observer.evidence(NodeSet::EMPTY, text))
}

/// Finds two different values that are chosen in the same slot.
pub(crate) fn find_two_chosen_values<V: Decree>(observer: &Observer<V>) -> Option<[Evidence; 2]> {
    // The decisions are sorted by slot, so if a slot has two different values, some adjacent pair differs.
    let mut neighbours = observer.decisions().zip(observer.decisions().skip(1));
    let (_, second) = neighbours.find(|(first, second)| {
        first.proposal.slot == second.proposal.slot && first.proposal.value != second.proposal.value
    })?;

    // If the first value was chosen in several ballots, cite the one that decided it.
    let first = observer.decisions().find(|decision| decision.proposal.slot == second.proposal.slot)?;
    Some([observer.chosen_evidence(&first), observer.chosen_evidence(&second)])
}

/// Finds two values that nodes have learned in the same slot, and attributes the evidence to `violators`.
fn find_two_learned_values<V: Decree>(
    history: &History<V>,
    observer: &Observer<V>,
    violators: NodeSet,
) -> Option<[Evidence; 2]> {
    let conflicting = history.learned().windows(2).find_map(|pair| match pair {
        [first @ (slot, _), second @ (next_slot, _)] if slot == next_slot => Some([first, second]),
        _ => None,
    })?;

    Some(conflicting.map(|(slot, value)| {
        let text = format!("A node has committed {} as {value}.", observer.voters.name(*slot));
        observer.evidence(violators, text)
    }))
}

/// Finds a slot that one of `nodes` has delivered without the slot before it. There is none if the same command went on
/// to fill the gap.
fn find_gap<V: Decree>(observer: &Observer<V>, nodes: NodeSet) -> Option<[Evidence; 2]> {
    nodes.iter().find_map(|node| {
        let history = &observer.nodes[&node];
        let expected_slots = history.snapshot_end.unwrap_or(Slot(0)).and_later();
        let ((slot, value), missing) =
            history.learned.iter().zip(expected_slots).find(|((slot, _), next)| *slot > next)?;

        let texts = [
            format!("{node} delivered {value} in {slot} to the application."),
            format!("{node} had not delivered the earlier slot {missing}."),
        ];
        Some(texts.map(|text| observer.evidence(NodeSet::only(node), text)))
    })
}

/// Finds a chosen value that no client proposed.
fn find_unrequested_value<V: Decree>(history: &History<V>, observer: &Observer<V>) -> Option<[Evidence; 2]> {
    let requested_values = history.wanted();
    let decision = observer.decisions().find(|decision| !requested_values.contains(&decision.proposal.value))?;

    let value = &decision.proposal.value;
    let unrequested = observer.evidence(NodeSet::EMPTY, format!("No client had proposed {value}."));
    Some([observer.chosen_evidence(&decision), unrequested])
}

/// Finds two different values that were proposed or voted for in the same slot and ballot. Fast Paxos's fast ballot is
/// exempt, because it allows several values.
fn find_two_values_in_ballot<V: Decree>(observer: &Observer<V>) -> Option<[Evidence; 2]> {
    let mut facts = Vec::new();
    for (proposal, origin) in &observer.proposals {
        facts.push((proposal, observer.proposal_evidence(proposal, *origin)));
    }
    for (proposal, votes) in &observer.votes {
        facts.push((proposal, observer.vote_evidence(proposal, votes)));
    }
    facts.retain(|(proposal, _)| proposal.ballot != Ballot::FAST);

    facts.iter().find_map(|(proposal, evidence)| {
        let (_, conflicting) = facts.iter().find(|(other, _)| {
            other.slot == proposal.slot && other.ballot == proposal.ballot && other.value != proposal.value
        })?;
        Some([evidence.clone(), conflicting.clone()])
    })
}

/// Finds a chosen value, and a different value that was proposed for the same slot in a higher ballot.
fn find_proposal_against_chosen<V: Decree>(observer: &Observer<V>) -> Option<[Evidence; 2]> {
    observer.decisions().find_map(|decision| {
        let chosen = decision.proposal;
        let (proposal, origin) = observer.proposals.iter().find(|(proposal, _)| {
            proposal.slot == chosen.slot && proposal.ballot > chosen.ballot && proposal.value != chosen.value
        })?;
        Some([observer.chosen_evidence(&decision), observer.proposal_evidence(proposal, *origin)])
    })
}
