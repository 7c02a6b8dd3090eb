//! Generates the problem "Can these votes arise?", which asks whether any run produces a given table of votes.
//!
//! To find the answer, the search tries every majority in every ballot. `run.rs` explains why this covers all runs.

use std::collections::BTreeSet;

use paxos_messages::Vote;
use paxos_process::NodeSet;

use crate::{
    Problem,
    random::{FRESH_VALUE, ProblemRng},
    roles::{CastVote, Cluster, NOOP, Protocol, Value, nth_ballot},
    run::Run,
    text::{self, in_slot, join_with_and},
};

const ACCEPTOR_COUNT: u8 = 3;

/// Generates a problem whose answer is equally likely to be yes or no. `problem_number` is used to name its script.
pub(crate) fn generate(rng: &mut ProblemRng, protocol: Protocol, problem_number: usize) -> Problem {
    let is_possible = rng.below(2) == 0;
    rng.sample_until(|rng| {
        let table = random_table(rng, protocol);
        if !is_good_exercise(&table) {
            return None;
        }

        let (answer, runs) = match find_run(&table) {
            Ok(runs) if is_possible => {
                let script_name = format!("{problem_number}.script");
                (explain_possible(&table, &runs, &script_name), vec![(script_name, runs.last()?.clone())])
            }
            Err(attempts) if !is_possible => (explain_impossible(&table, &attempts)?, Vec::new()),
            Ok(_) | Err(_) => return None,
        };

        let question = format!(
            "Can three acceptors cast exactly these votes and no others?\n\
             Describe a run in which they do, or name the rule that forbids it.\n\n{}",
            text::vote_table(&table)
        );
        Some(Problem { question, answer, runs })
    })
}

/// Searches for a run that casts exactly the votes in `table`, whose ballots must come from [`nth_ballot`].
///
/// On success, returns the state of the run after each ballot. Otherwise, returns one failed attempt per majority for
/// the first ballot whose votes are impossible. The search never has to backtrack, because a promise's report depends
/// only on the votes in lower ballots, which the table fixes.
pub(crate) fn find_run(table: &Cluster) -> Result<Vec<Run>, Vec<Run>> {
    let mut runs = Vec::new();
    let mut run = Run::new(table.protocol, ACCEPTOR_COUNT);
    while table.votes.iter().any(|cast| cast.vote.ballot > run.ballot) {
        let next_ballot = nth_ballot(run.ballot.node.0 + 1);
        let ballot_votes = || table.votes.iter().filter(|cast| cast.vote.ballot == next_ballot);

        // Let the clients request the values in the table, in case the proposer is free to choose.
        let slot_count = ballot_votes().map(|cast| cast.slot + 1).max().unwrap_or(1);
        let mut client_values = vec![FRESH_VALUE; slot_count];
        for cast in ballot_votes().filter(|cast| cast.vote.value != NOOP) {
            client_values[cast.slot] = cast.vote.value;
        }

        let attempts: Vec<_> =
            table.majorities().into_iter().map(|quorum| run.with_next_ballot(quorum, &client_values)).collect();
        let Some(consistent_attempt) =
            attempts.iter().find(|attempt| conflicting_votes(table, attempt).next().is_none())
        else {
            return Err(attempts);
        };

        run = consistent_attempt.clone();
        for cast in ballot_votes() {
            run.vote(cast.slot, NodeSet::only(cast.node));
        }
        runs.push(run.clone());
    }
    Ok(runs)
}

/// Returns the votes in `table` that belong to the run's latest ballot but differ from what that ballot proposes.
fn conflicting_votes<'a>(table: &'a Cluster, run: &'a Run) -> impl Iterator<Item = &'a CastVote> {
    table.votes.iter().filter(|cast| cast.vote.ballot == run.ballot && cast.vote.value != run.proposed[cast.slot])
}

/// Generates votes for three ballots. In each slot, each ballot has one value and one or two voters.
fn random_table(rng: &mut ProblemRng, protocol: Protocol) -> Cluster {
    let mut table = Cluster::new(protocol, ACCEPTOR_COUNT);
    let slot_count = if protocol == Protocol::Log { 2 } else { 1 };
    let values = rng.client_values(slot_count);

    for slot in 0..slot_count {
        let candidates: Vec<_> = values[..3].iter().map(|ballot_values| ballot_values[slot]).collect();
        for ballot_number in 1..=3 {
            let vote = Vote { ballot: nth_ballot(ballot_number), value: rng.pick(&candidates) };
            let voters = rng.shuffled(table.nodes).into_iter().take(rng.pick(&[1, 1, 2]));
            table.votes.extend(voters.map(|node| CastVote { slot, vote: vote.clone(), node }));
        }
    }
    table
}

/// Whether the table makes a good exercise. The last ballot must not simply repeat the values of the previous one. In a
/// log, each slot must also be possible on its own, or the problem would reduce to a single-decree one.
fn is_good_exercise(table: &Cluster) -> bool {
    let ballot_values = |ballot_number| -> BTreeSet<Value> {
        table
            .votes
            .iter()
            .filter(|cast| cast.vote.ballot == nth_ballot(ballot_number))
            .map(|cast| cast.vote.value)
            .collect()
    };
    let is_possible_alone = |slot| {
        let votes =
            table.votes.iter().filter(|cast| cast.slot == slot).map(|cast| CastVote { slot: 0, ..cast.clone() });
        find_run(&Cluster { votes: votes.collect(), ..Cluster::new(Protocol::Basic, ACCEPTOR_COUNT) }).is_ok()
    };

    let repeats_values = ballot_values(2) == ballot_values(3);
    !repeats_values && (table.protocol == Protocol::Basic || (0..2).all(is_possible_alone))
}

/// Writes the answer for a possible table, with a line for each ballot.
fn explain_possible(table: &Cluster, runs: &[Run], script_name: &str) -> String {
    let mut answer =
        format!("**Yes.** The ballots run one after the other, as in `{script_name}`. Other messages are lost.\n");

    for run in runs {
        answer += &format!("\n- {} promise {}.", join_with_and(run.quorum()), run.ballot);
        for (slot, value) in run.proposed.iter().enumerate() {
            let slot_phrase = in_slot(table.protocol, slot);
            answer += &match run.highest_vote(slot) {
                Some(highest) => format!(
                    " Their highest vote{slot_phrase} is {}, so {value} is proposed.",
                    text::format_vote(highest)
                ),
                None => format!(" They report no vote{slot_phrase}, so {value} can be proposed."),
            };
        }
    }
    answer
}

/// Writes the answer for an impossible table, with a line for each majority.
///
/// Returns `None` if the problem is unsuitable: either a student needn't look at the last ballot, or a majority fails
/// only because our leader fills holes with no-ops, where Paxos would also allow commands.
fn explain_impossible(table: &Cluster, attempts: &[Run]) -> Option<String> {
    let last_ballot = attempts[0].ballot;
    if last_ballot != nth_ballot(3) {
        return None;
    }

    let mut answer = format!(
        "**No.** A proposer must propose the value of the highest vote that its promises report. An acceptor that \
         promises {last_ballot}\nhas already cast its votes in lower ballots, because it would refuse them later."
    );
    if table.protocol == Protocol::Log {
        answer += " Each slot is possible on its own, but the same majority must explain both.";
    }
    answer += "\n";

    for attempt in attempts {
        let (cast, highest_vote) =
            conflicting_votes(table, attempt).find_map(|cast| Some((cast, attempt.highest_vote(cast.slot)?)))?;
        let quorum = join_with_and(attempt.quorum());
        let slot_phrase = in_slot(table.protocol, cast.slot);
        let vote_text = text::format_vote(highest_vote);
        let value = cast.vote.value;
        answer += &format!(
            "\n- If {quorum} promise {last_ballot}, their highest vote{slot_phrase} is {vote_text}, which rules out \
             {value}."
        );
    }
    Some(answer)
}
