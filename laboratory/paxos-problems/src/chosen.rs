//! Generates the problem "Here are the votes of five acceptors. Which values are chosen, and which can still be
//! chosen?"
//!
//! To find the answer, the search tries the next ballot with every majority. Looking further ahead would find no other
//! values: every majority reports a vote, and its highest vote will be either the same as now or one from a new ballot.

use std::collections::BTreeSet;

use paxos_process::NodeSet;

use crate::{
    Problem,
    random::{FRESH_VALUE, ProblemRng},
    roles::{Protocol, Value, nth_ballot},
    run::Run,
    text::{self, join_with_and},
};

/// The size of a majority of the five acceptors.
const MAJORITY: usize = 3;
/// The probability that an `Accept` arrives.
const DELIVERY_PERCENT: usize = 35;

/// Generates the problem. `problem_number` is used to name its scripts.
pub(crate) fn generate(rng: &mut ProblemRng, protocol: Protocol, problem_number: usize) -> Problem {
    let slot_count = if protocol == Protocol::Log { 2 } else { 1 };

    // Pick the outcome before searching, or the outcomes that are easier to find would be more common.
    let hard_slot = rng.below(slot_count);
    let outcome = rng.pick(&[Outcome::Chosen, Outcome::OnePossible, Outcome::SeveralPossible]);
    let run = rng.sample_until(|rng| {
        let run = Run::random(rng, protocol, slot_count, DELIVERY_PERCENT);
        let all_contested = (0..slot_count).all(|slot| is_contested(&run, slot));
        (all_contested && is_hard(&run, hard_slot, outcome)).then_some(run)
    });

    let question_start = if protocol == Protocol::Log { "In each slot, is" } else { "Is" };
    let question = format!(
        "The table shows every vote that five acceptors have cast so far.\n\
         Assume that any further votes will be in ballots higher than {}.\n\
         {question_start} a value chosen? If not, which values can still be chosen?\n\n{}",
        run.ballot,
        text::vote_table(&run.cluster)
    );

    let mut runs = vec![(format!("{problem_number}.script"), run.clone())];
    let mut explanations = Vec::new();
    for slot in 0..slot_count {
        let slot_phrase = text::in_slot(protocol, slot);
        let script_name = |value| format!("{problem_number}{}-{value}.script", slot_phrase.replace(" in ", "-"));
        let continuations = possible_continuations(&run, slot);
        if let Some(value) = chosen_value(&run, slot) {
            assert!(continuations.iter().all(|continuation| continuation.proposed[slot] == value), "ChosenStaysChosen");
            explanations.push(explain_chosen(&run, slot, value));
            continue;
        }

        let possible_values: Vec<_> = continuations.iter().map(|continuation| continuation.proposed[slot]).collect();
        let mut explanation = format!(
            "**No value is chosen{slot_phrase}, and only {} can still be chosen.**",
            join_with_and(&possible_values)
        );
        explanation += " No ballot has three votes.\n";

        for (continuation, value) in continuations.into_iter().zip(&possible_values) {
            let quorum = join_with_and(continuation.quorum());
            let highest_vote = continuation.highest_vote(slot).expect("every majority has a vote");
            let vote = text::format_vote(highest_vote);
            let script = script_name(value);
            explanation += &format!("\n- If {quorum} promise, their highest vote is {vote}, as in `{script}`.");
            runs.push((script, continuation));
        }

        for value in voted_values(&run, slot).into_iter().filter(|value| !possible_values.contains(value)) {
            explanation += &format!("\n- {value} can't be chosen: {}.", explain_ruled_out(&run, slot, value));
        }
        explanation += "\n- No new value can be chosen, because every majority reports a vote.";
        explanations.push(explanation);
    }

    let answer =
        format!("{}\n\nRunning `{problem_number}.script` produces the votes in the table.", explanations.join("\n\n"));
    Problem { question, answer, runs }
}

/// The state of a slot, which is what the student has to work out.
#[derive(Clone, Copy)]
enum Outcome {
    Chosen,
    /// No value is chosen yet, but only one can still be chosen.
    OnePossible,
    /// No value is chosen yet, and several can still be chosen.
    SeveralPossible,
}

/// Whether the slot has votes for at least two values, from at least three acceptors. With fewer voters, some majority
/// would report no vote, and any value could be chosen.
fn is_contested(run: &Run, slot: usize) -> bool {
    let voters: NodeSet = run.cluster.votes.iter().filter(|cast| cast.slot == slot).map(|cast| cast.node).collect();
    voted_values(run, slot).len() >= 2 && voters.len() >= MAJORITY
}

/// Whether `slot` has this outcome, in a form that makes a good problem. Any slot with one possible value qualifies.
fn is_hard(run: &Run, slot: usize, outcome: Outcome) -> bool {
    let values = voted_values(run, slot);
    let voters = |value| run.cluster.votes_for(slot, value).map(|cast| cast.node).collect::<NodeSet>();
    let looks_chosen = values.iter().any(|value| voters(value).len() >= MAJORITY);
    let vote_count_in =
        |ballot| run.cluster.votes.iter().filter(|cast| (cast.slot, cast.vote.ballot) == (slot, ballot)).count();

    match (outcome, chosen_value(run, slot)) {
        // A bare majority chose the value, and not in the last ballot.
        (Outcome::Chosen, Some(_)) => {
            let last_ballot_has_minority = (1..MAJORITY).contains(&vote_count_in(run.ballot));
            let mut earlier_ballots = (1..4).map(nth_ballot);
            last_ballot_has_minority && earlier_ballots.all(|ballot| vote_count_in(ballot) <= MAJORITY)
        }
        (Outcome::OnePossible, None) => possible_continuations(run, slot).len() == 1,
        // Either some value can no longer be chosen, or one has three voters spread over different ballots.
        (Outcome::SeveralPossible, None) => {
            let possible_count = possible_continuations(run, slot).len();
            possible_count >= 2 && possible_count < values.len() + usize::from(looks_chosen)
        }
        _ => false,
    }
}

/// Explains why `value` can no longer be chosen in `slot`.
fn explain_ruled_out(run: &Run, slot: usize, value: Value) -> String {
    // Collect every acceptor's highest vote by letting all of them promise a new ballot.
    let promises = run.with_next_ballot(run.cluster.nodes, &vec![FRESH_VALUE; run.proposed.len()]).promises;
    let reports = || promises.iter().filter_map(|(node, report)| Some((*node, report.get(&slot)?)));
    let ballots_with_value = reports().filter(|(_, vote)| vote.value == value).map(|(_, vote)| vote.ballot);
    let Some(highest_ballot) = ballots_with_value.max() else {
        return "each of its voters has since voted for another value, so no promise reports it".to_owned();
    };

    let later_voters: NodeSet =
        reports().filter(|(_, vote)| vote.ballot > highest_ballot).map(|(node, _)| node).collect();
    assert!(later_voters.len() >= MAJORITY, "a majority can avoid {later_voters}");
    format!(
        "every majority includes one of {}, which voted for other values after {highest_ballot}",
        join_with_and(later_voters)
    )
}

/// Explains why `value` is chosen in `slot`.
fn explain_chosen(run: &Run, slot: usize, value: Value) -> String {
    let votes: Vec<_> = run.cluster.votes_for(slot, value).collect();
    let voters = |vote| votes.iter().filter(|cast| cast.vote == vote).map(|cast| cast.node).collect::<NodeSet>();
    let deciding_vote =
        &votes.iter().find(|cast| voters(cast.vote.clone()).len() >= MAJORITY).expect("a majority has voted").vote;

    format!(
        "**{value} is chosen{}.** {} have voted for it in {}. In every majority, the highest vote is for {value}, so no \
         other value can be chosen.",
        text::in_slot(run.cluster.protocol, slot),
        join_with_and(voters(deciding_vote.clone())),
        deciding_vote.ballot
    )
}

/// Returns one continuation of the run for each value that the next ballot can propose in `slot`. In each continuation,
/// that ballot chooses its value.
fn possible_continuations(run: &Run, slot: usize) -> Vec<Run> {
    let mut continuations: Vec<Run> = Vec::new();
    for quorum in run.cluster.majorities() {
        let mut continuation = run.with_next_ballot(quorum, &vec![FRESH_VALUE; run.proposed.len()]);
        if continuations.iter().all(|other| other.proposed[slot] != continuation.proposed[slot]) {
            continuation.vote(slot, quorum);
            continuations.push(continuation);
        }
    }
    continuations
}

fn chosen_value(run: &Run, slot: usize) -> Option<Value> {
    voted_values(run, slot).into_iter().find(|value| run.cluster.is_chosen(slot, value))
}

fn voted_values(run: &Run, slot: usize) -> BTreeSet<Value> {
    run.cluster.votes.iter().filter(|cast| cast.slot == slot).map(|cast| cast.vote.value).collect()
}
