//! Generates the problem "A proposer has these promises. What must it propose?" The promises are taken from an actual
//! run, so they are always consistent.

use std::collections::BTreeSet;

use crate::{
    Problem,
    random::{FRESH_VALUE, ProblemRng},
    roles::{NOOP, Promise, Protocol, Value},
    run::Run,
    text::{self, NO_VOTE, join_with_and, markdown_table},
};

/// Generates the Basic Paxos version, in which the same five promises arrive in three different orders.
pub(crate) fn generate_basic(rng: &mut ProblemRng) -> Problem {
    // Either one case is a trap, in which counting the votes gives the wrong value, or all three answers differ.
    let needs_trap = rng.below(3) > 0;
    let (run, cases) = rng.sample_until(|rng| {
        let run = Run::random(rng, Protocol::Basic, 1, BASIC_DELIVERY_PERCENT);
        let quorums = rng.shuffled(run.cluster.majorities());
        let cases: Vec<Run> = quorums[..3].iter().map(|quorum| run.with_next_ballot(*quorum, &[FRESH_VALUE])).collect();

        let distinct_answers: BTreeSet<_> = cases.iter().map(|case| case.proposed[0]).collect();
        let has_trap = cases.iter().any(|case| is_outnumbered(case, 0));
        let is_good_exercise =
            if needs_trap { has_trap && distinct_answers.len() > 1 } else { distinct_answers.len() == 3 };
        is_good_exercise.then_some((run, cases))
    });

    let run_with_all_promises = run.with_next_ballot(run.cluster.nodes, &[FRESH_VALUE]);
    let mut question = format!(
        "Five acceptors promise {} and report the votes below. The proposer's client asks for {FRESH_VALUE}.\n\n{}\n\n\
         Which value must it propose if the first three promises come from the following acceptors?\n",
        run_with_all_promises.ballot,
        promise_table(&run_with_all_promises.promises, &["highest vote".to_owned()])
    );

    let mut answers = Vec::new();
    for (case, letter) in cases.iter().zip('a'..) {
        question += &format!("\n- ({letter}) {}", join_with_and(case.quorum()));
        let explanation = explain_proposal(case, 0, "No vote is reported, so any value is safe.");
        answers.push(format!("- ({letter}) {explanation}"));
    }
    Problem { question, answer: answers.join("\n"), runs: Vec::new() }
}

/// Generates the Multi-Paxos version. Its log has a hole, a slot with conflicting votes and at least two commands.
pub(crate) fn generate_log(rng: &mut ProblemRng) -> Problem {
    let used_slot_count = SLOT_COUNT - rng.below(3);
    let (run, first_free_slot) = rng.sample_until(|rng| {
        let run = Run::random(rng, Protocol::Log, used_slot_count, LOG_DELIVERY_PERCENT);
        let run = run.with_next_ballot(rng.pick(&run.cluster.majorities()), &[FRESH_VALUE; SLOT_COUNT + 1]);
        let first_free_slot = run.proposed.iter().position(|value| *value == FRESH_VALUE)?;

        let has_hole = (0..first_free_slot).any(|slot| run.highest_vote(slot).is_none());
        let has_conflict =
            (0..first_free_slot).any(|slot| reported_values(&run, slot).any(|value| value != run.proposed[slot]));
        let command_count = run.proposed[..first_free_slot].iter().filter(|value| **value != NOOP).count();
        (has_hole && has_conflict && command_count >= 2).then_some((run, first_free_slot))
    });

    let slot_names: Vec<_> = (0..SLOT_COUNT).map(|slot| format!("s{slot}")).collect();
    let question = format!(
        "Three of five acceptors promise {} and report the votes below. Their new leader hasn't learned any slots.\n\
         What must it propose in each slot? Which slot does the next command, {FRESH_VALUE}, get?\n\n{}",
        run.ballot,
        promise_table(&run.promises, &slot_names)
    );

    let explain_slot = |slot| {
        let is_hole = run.proposed[slot] == NOOP;
        let no_vote_reason = if is_hole { "No vote is reported, but a later slot has one." } else { FREE_SLOT_REASON };
        format!("- s{slot}: {}", explain_proposal(&run, slot, no_vote_reason))
    };
    let answer = (0..=first_free_slot).map(explain_slot).collect::<Vec<_>>().join("\n");
    Problem { question, answer, runs: Vec::new() }
}

/// States the value proposed in `slot` and the reason for it, which is `no_vote_reason` if no promise reports a vote.
fn explain_proposal(run: &Run, slot: usize, no_vote_reason: &str) -> String {
    let value = run.proposed[slot];
    let Some(highest) = run.highest_vote(slot) else { return format!("**{value}.** {no_vote_reason}") };
    let remark = if is_outnumbered(run, slot) { " It doesn't matter that another value has more votes." } else { "" };
    format!("**{value}.** The highest reported vote is the one in {}.{remark}", highest.ballot)
}

/// Whether some other value is reported more often than the one that is proposed.
fn is_outnumbered(run: &Run, slot: usize) -> bool {
    let count = |value| reported_values(run, slot).filter(|other| *other == value).count();
    reported_values(run, slot).any(|value| count(value) > count(run.proposed[slot]))
}

fn reported_values(run: &Run, slot: usize) -> impl Iterator<Item = Value> {
    run.promises.iter().filter_map(move |(_, report)| Some(report.get(&slot)?.value))
}

/// Formats a table with a row for each promise and a column for each slot.
fn promise_table(promises: &[Promise], slot_titles: &[String]) -> String {
    let to_row = |(node, report): &Promise| {
        let votes = (0..slot_titles.len()).map(|slot| report.get(&slot).map_or(NO_VOTE.to_owned(), text::format_vote));
        [node.to_string()].into_iter().chain(votes).collect()
    };

    let titles = ["acceptor"].into_iter().chain(slot_titles.iter().map(String::as_str));
    markdown_table(titles, promises.iter().map(to_row))
}

/// The probability that an `Accept` arrives in the Basic Paxos problem.
const BASIC_DELIVERY_PERCENT: usize = 25;
/// The probability that an `Accept` arrives in the Multi-Paxos problem.
const LOG_DELIVERY_PERCENT: usize = 17;
/// The number of slots shown in the Multi-Paxos problem.
const SLOT_COUNT: usize = 5;
const FREE_SLOT_REASON: &str = "No vote is reported here or in a later slot.";
