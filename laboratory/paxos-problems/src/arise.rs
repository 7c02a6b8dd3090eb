//! "Can these votes arise?" The search tries every majority in every ballot. `run.rs` explains why this covers all
//! runs.

use std::collections::BTreeSet;

use paxos_messages::Vote;
use paxos_process::NodeSet;

use crate::{
    Problem,
    draw::{Draw, NEW},
    roles::{Cast, Cluster, NOOP, Protocol, Value, ballot},
    run::Run,
    text::{self, in_slot, list},
};

pub(crate) fn problem(draw: &mut Draw, protocol: Protocol, number: usize) -> Problem {
    let is_possible = draw.below(2) == 0;
    draw.until(|draw| {
        let table = random_table(draw, protocol);
        if !is_worth_setting(&table) {
            return None;
        }
        let (answer, runs) = match search(&table) {
            Ok(runs) if is_possible => {
                let name = format!("{number}.script");
                (why_possible(&table, &runs, &name), vec![(name, runs.last()?.clone())])
            }
            Err(attempts) if !is_possible => (why_impossible(&table, &attempts)?, Vec::new()),
            Ok(_) | Err(_) => return None,
        };
        let question = format!(
            "Can three acceptors cast exactly these votes and no others?\n\
             Describe a run in which they do, or name the rule that forbids it.\n\n{}",
            text::votes(&table)
        );
        Some(Problem { question, answer, runs })
    })
}

/// A run with the votes of `table`, as it is after each ballot. Or, for the first ballot that cannot get its votes, the
/// attempt with each majority. The ballots must be those of [`ballot`].
///
/// The search never has to go back, because reports depend only on the votes of lower ballots, which are given.
pub(crate) fn search(table: &Cluster) -> Result<Vec<Run>, Vec<Run>> {
    let mut runs = Vec::new();
    let mut run = Run::new(table.protocol, 3);
    while table.votes.iter().any(|cast| run.ballot < cast.vote.ballot) {
        let next = ballot(run.ballot.node.0 + 1);
        let votes = || table.votes.iter().filter(|cast| cast.vote.ballot == next);
        let mut wanted = vec![NEW; votes().map(|cast| cast.slot + 1).fold(1, usize::max)];
        votes().filter(|cast| cast.vote.value != NOOP).for_each(|cast| wanted[cast.slot] = cast.vote.value);
        let attempts: Vec<_> = table.majorities().into_iter().map(|quorum| run.next_ballot(quorum, &wanted)).collect();
        let Some(found) = attempts.iter().find(|attempt| conflicts(table, attempt).next().is_none()) else {
            return Err(attempts);
        };
        run = found.clone();
        votes().for_each(|cast| run.vote(cast.slot, NodeSet::only(cast.node)));
        runs.push(run.clone());
    }
    Ok(runs)
}

/// The votes of `table` in the latest ballot of `run` that are for another value than this ballot proposes.
fn conflicts<'a>(table: &'a Cluster, run: &'a Run) -> impl Iterator<Item = &'a Cast> {
    table.votes.iter().filter(|cast| cast.vote.ballot == run.ballot && cast.vote.value != run.proposed[cast.slot])
}

/// Three ballots, each with one value and one or two votes in each slot.
fn random_table(draw: &mut Draw, protocol: Protocol) -> Cluster {
    let (mut table, slots) = (Cluster::new(protocol, 3), if protocol == Protocol::Log { 2 } else { 1 });
    let values = draw.values(slots);
    for slot in 0..slots {
        let candidates: Vec<_> = values[..3].iter().map(|of_ballot| of_ballot[slot]).collect();
        for number in 1..=3 {
            let vote = Vote { ballot: ballot(number), value: draw.one_of(&candidates) };
            let voters = draw.shuffled(table.nodes).into_iter().take(draw.one_of(&[1, 1, 2]));
            table.votes.extend(voters.map(|node| Cast { slot, vote: vote.clone(), node }));
        }
    }
    table
}

/// The last ballot must not just repeat the one before. In a log, each slot alone must be possible, so that the problem
/// is not one about a single decision.
fn is_worth_setting(table: &Cluster) -> bool {
    let values = |number| -> BTreeSet<Value> {
        table.votes.iter().filter(|cast| cast.vote.ballot == ballot(number)).map(|cast| cast.vote.value).collect()
    };
    let is_possible_alone = |slot| {
        let votes = table.votes.iter().filter(|cast| cast.slot == slot).map(|cast| Cast { slot: 0, ..cast.clone() });
        search(&Cluster { votes: votes.collect(), ..Cluster::new(Protocol::Basic, 3) }).is_ok()
    };
    values(2) != values(3) && (table.protocol == Protocol::Basic || (0..2).all(is_possible_alone))
}

fn why_possible(table: &Cluster, runs: &[Run], script: &str) -> String {
    let mut text =
        format!("**Yes.** The ballots run one after the other, as in `{script}`. Other messages are lost.\n");
    for run in runs {
        text += &format!("\n- {} promise {}.", list(run.quorum()), run.ballot);
        for (slot, value) in run.proposed.iter().enumerate() {
            let place = in_slot(table.protocol, slot);
            text += &match run.cause(slot) {
                Some(cause) => format!(" Their highest vote{place} is {}, so {value} is proposed.", text::vote(cause)),
                None => format!(" They report no vote{place}, so {value} can be proposed."),
            };
        }
    }
    text
}

/// `None` if a student need not look at the last ballot, or if a majority fails only because a leader fills holes with
/// no-ops. Paxos also allows commands there.
fn why_impossible(table: &Cluster, attempts: &[Run]) -> Option<String> {
    let last = Some(attempts[0].ballot).filter(|failed| *failed == ballot(3))?;
    let mut text = format!(
        "**No.** A proposer must propose the value of the highest vote that its promises report. An acceptor that \
         promises {last}\nhas already cast its votes in lower ballots, because it would refuse them later."
    );
    if table.protocol == Protocol::Log {
        text += " Each slot is possible on its own, but the same majority must explain both.";
    }
    text += "\n";
    for run in attempts {
        let (cast, cause) = conflicts(table, run).find_map(|cast| Some((cast, run.cause(cast.slot)?)))?;
        let (quorum, place) = (list(run.quorum()), in_slot(table.protocol, cast.slot));
        let (cause, value) = (text::vote(cause), cast.vote.value);
        text +=
            &format!("\n- If {quorum} promise {last}, their highest vote{place} is {cause}, which rules out {value}.");
    }
    Some(text)
}
