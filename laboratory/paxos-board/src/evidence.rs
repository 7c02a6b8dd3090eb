//! Explains the invariants and the chosen values to a student. When an invariant is violated, this module finds the
//! *evidence*: two facts from the run that contradict each other.

use paxos_judge::Explanation;
use paxos_members::Change;
use paxos_messages::Ballot;
use paxos_process::NodeSet;
use paxos_sim::{History, Invariant};

use crate::{
    Chosen, Evidence, Question,
    observer::{Decision, Decree, Observer, Votes},
    phrases::{join_list, list_nodes, node_names},
};

/// States `invariant` in one sentence. `has_slots` is whether the protocol decides a value for each of several slots,
/// and `promises_each_slot` is whether a promise covers only one slot.
pub(crate) fn describe_invariant(invariant: Invariant, has_slots: bool, promises_each_slot: bool) -> String {
    let scope = if has_slots { " in the same slot" } else { "" };
    match invariant {
        Invariant::Agreement => format!("No two different values are ever chosen{scope}."),
        Invariant::Validity if has_slots => "Every chosen value is a client's value or a no-op.".to_owned(),
        Invariant::Validity => "Every chosen value was proposed by a client.".to_owned(),
        Invariant::OnlyChosenIsLearned => "A node learns a value only if that value is chosen.".to_owned(),
        Invariant::PromisesOnlyGrow => {
            let scope = if promises_each_slot { " in the same slot" } else { "" };
            format!("A node never promises or votes in a ballot lower than its earlier ones{scope}.")
        }
        Invariant::OneValuePerBallot => format!("A ballot never proposes two different values{scope}."),
        Invariant::ChosenStaysChosen => {
            format!("Once a value is chosen, every higher ballot proposes that value{scope}.")
        }
        Invariant::DurableBeforeVote => "Every promise and vote is on disk before it is sent.".to_owned(),
        Invariant::LogsArePrefixes => "Every node learns the log in order and without gaps.".to_owned(),
        Invariant::FreshReads => "A read reflects everything that any client saw before it started.".to_owned(),
        Invariant::Visibility => "If two committed commands conflict, one depends on the other.".to_owned(),
        Invariant::SameOrder => "All nodes execute conflicting commands in the same order.".to_owned(),
    }
}

/// Returns the last `limit` chosen values, each with the votes that chose it. A value appears once for each ballot in
/// which it was chosen.
pub(crate) fn chosen_values<V: Decree>(observer: &Observer<V>, limit: usize) -> Vec<Chosen> {
    let omitted = observer.decisions().count().saturating_sub(limit);
    observer.decisions().skip(omitted).map(|decision| decision_view(observer, decision)).collect()
}

fn decision_view<V: Decree>(observer: &Observer<V>, ((slot, ballot, value), voters, since): Decision<'_, V>) -> Chosen {
    Chosen {
        slot: observer.kind.has_slots().then(|| observer.voters.name(*slot)),
        value: value.to_string(),
        ballot: observer.kind.format_ballot(*ballot),
        voters: node_names(voters),
        since,
    }
}

/// Builds the question "Is a value chosen now?" and its answer. If the protocol has slots, the question is about the
/// value and slot of the newest vote.
pub(crate) fn chosen_question<V: Decree>(observer: &Observer<V>, chosen: &[Chosen]) -> Question {
    let general_text = "Is a value chosen now?".to_owned();
    let Some(newest_vote @ ((newest_slot, ..), ..)) = observer.newest_vote() else {
        return Question {
            text: general_text,
            is_so: false,
            is_open: !observer.kind.has_slots(),
            since: None,
            why: "No node has stored a vote yet.".to_owned(),
        };
    };

    // Find the chosen values that the question is about. Without slots, that is all of them.
    let Chosen { slot, value, ballot, voters, .. } = decision_view(observer, newest_vote);
    let is_relevant = |entry: &&Chosen| slot.is_none() || (entry.slot == slot && entry.value == value);
    let mut relevant: Vec<&Chosen> = chosen.iter().filter(is_relevant).collect();
    relevant.dedup_by_key(|entry| &entry.value);

    let explanation = if !relevant.is_empty() {
        let sentences = relevant
            .iter()
            .map(|entry| format!("{} voted for {} in {}.", join_list(&entry.voters, "and"), entry.value, entry.ballot));
        format!("{} That is a quorum.", sentences.collect::<Vec<_>>().join(" "))
    } else if observer.kind.name == "raft" {
        format!("No leader has stored both {value} and an entry from its own term on a majority of the voters.")
    } else {
        format!("Only {} voted for {value} in {ballot}.", join_list(&voters, "and"))
    };

    // The question isn't worth asking about a chosen slot once some node knows the answer.
    let is_learned = observer
        .nodes
        .values()
        .any(|node| node.learned.contains_key(newest_slot) || node.learned_before_crash.contains_key(newest_slot));
    let leader_has_quorum =
        observer.narrator.as_ref().is_some_and(|narrator| narrator.slots_with_quorum.contains(newest_slot));
    let since = chosen.iter().filter(is_relevant).map(|entry| entry.since).min();

    Question {
        text: slot.as_ref().map_or(general_text, |slot| format!("Is {value} chosen in {slot} now?")),
        is_so: !relevant.is_empty(),
        is_open: slot.is_none() || since.is_none() || !(is_learned || leader_has_quorum),
        since,
        why: explanation + &observer.describe_voters(*newest_slot),
    }
}

/// Returns two facts from the run that together violate `invariant`.
pub(crate) fn violation_evidence<V: Decree>(
    history: &History<V>,
    invariant: Invariant,
    observer: &Observer<V>,
) -> [Evidence; 2] {
    let violators = invariant.violators(history);
    let culprits = list_nodes(violators);
    let fact = |text: String| observer.evidence(violators, text);

    let facts =
        match invariant {
            Invariant::Agreement => find_two_chosen_values(observer).or_else(|| {
                let conflicting = history.learned().windows(2).find_map(|pair| match pair {
                    [first @ (slot, _), second @ (next_slot, _)] if slot == next_slot => Some([first, second]),
                    _ => None,
                })?;
                Some(conflicting.map(|(slot, value)| {
                    fact(format!("A node has committed {} as {value}.", observer.voters.name(*slot)))
                }))
            }),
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
                    fact(format!("{culprits} voted to let the old voters shut down.")),
                    fact(format!("Some chosen values from the old voters' slots are not on disk at {culprits}.")),
                ])
            }
            Invariant::DurableBeforeVote => {
                let sent = fact(format!("{culprits} made a promise or cast a vote."));
                let at = observer.last_commitment_position(violators).unwrap_or(sent.at);
                Some([Evidence { at, ..sent }, fact(format!("That promise or vote is not on disk at {culprits}."))])
            }
            Invariant::LogsArePrefixes => Some([
                fact(format!("{culprits} delivered a slot to the application.")),
                fact(format!("An earlier slot had not been delivered at {culprits}.")),
            ]),
            Invariant::FreshReads => {
                let known_value = violators.iter().find_map(|node| observer.nodes[&node].learned_before_read.clone());
                known_value.map(|learned| {
                    [learned, fact(format!("Later, {culprits} received a read and responded without that value."))]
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
    observer
        .votes
        .iter()
        .filter(|(_, votes)| is_relevant(votes))
        .find_map(|((.., value), _)| value.to_string().parse().ok())
}

/// Returns the evidence for a linearizability violation: what the earlier responses imply, and the response that
/// contradicts them.
pub(crate) fn linearizability_evidence<V: Decree>(explanation: &Explanation, observer: &Observer<V>) -> [Evidence; 2] {
    let value = explanation.value.as_ref().map_or_else(|| "no value".to_owned(), |value| format!("the value {value}"));
    [
        format!("Given all earlier responses, the key {} must have {value}.", explanation.key),
        format!(
            "Request {} nevertheless received this response: {}.",
            explanation.misfit.client, explanation.misfit.action
        ),
    ]
    .map(|text| observer.evidence(NodeSet::EMPTY, text))
}

/// Finds two different values that are chosen in the same slot.
pub(crate) fn find_two_chosen_values<V: Decree>(observer: &Observer<V>) -> Option<[Evidence; 2]> {
    // The decisions are sorted by slot, so if a slot has two different values, some adjacent pair differs.
    let mut neighbours = observer.decisions().zip(observer.decisions().skip(1));
    let (first, second) = neighbours.find(|(first, second)| {
        let ((slot, _, value), ..) = first;
        let ((next_slot, _, next_value), ..) = second;
        slot == next_slot && value != next_value
    })?;
    Some([observer.chosen_evidence(first), observer.chosen_evidence(second)])
}

/// Finds a chosen value that no client proposed.
fn find_unrequested_value<V: Decree>(history: &History<V>, observer: &Observer<V>) -> Option<[Evidence; 2]> {
    let decision = observer.decisions().find(|((.., value), ..)| !history.wanted().contains(value))?;
    let ((.., value), ..) = decision;
    let unrequested = observer.evidence(NodeSet::EMPTY, format!("No client has proposed {value}."));
    Some([observer.chosen_evidence(decision), unrequested])
}

/// Finds two different values that were proposed or voted for in the same slot and ballot. Fast Paxos's fast ballot is
/// exempt, because it allows several values.
fn find_two_values_in_ballot<V: Decree>(observer: &Observer<V>) -> Option<[Evidence; 2]> {
    let proposals =
        observer.proposals.iter().map(|(proposal, origin)| (proposal, observer.proposal_evidence(proposal, *origin)));
    let votes =
        observer.votes.iter().map(|(proposal @ (_, ballot, value), Votes { voters, last_vote_position, .. })| {
            let text =
                format!("{} voted for {value} in {}.", list_nodes(*voters), observer.kind.format_ballot(*ballot));
            (proposal, Evidence { at: *last_vote_position, ..observer.evidence(*voters, text) })
        });
    let facts: Vec<_> = proposals.chain(votes).filter(|((_, ballot, _), _)| *ballot != Ballot::FAST).collect();

    facts.iter().find_map(|((slot, ballot, value), evidence)| {
        let (_, conflicting) = facts.iter().find(|((other_slot, other_ballot, other_value), _)| {
            other_slot == slot && other_ballot == ballot && other_value != value
        })?;
        Some([evidence.clone(), conflicting.clone()])
    })
}

/// Finds a chosen value, and a different value that was proposed for the same slot in a higher ballot.
fn find_proposal_against_chosen<V: Decree>(observer: &Observer<V>) -> Option<[Evidence; 2]> {
    observer.decisions().find_map(|decision| {
        let ((chosen_slot, chosen_ballot, chosen_value), ..) = decision;
        let (proposal, origin) = observer.proposals.iter().find(|((slot, ballot, value), _)| {
            slot == chosen_slot && ballot > chosen_ballot && value != chosen_value
        })?;
        Some([observer.chosen_evidence(decision), observer.proposal_evidence(proposal, *origin)])
    })
}
