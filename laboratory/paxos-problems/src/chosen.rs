//! "Here are the votes of five acceptors. Which values are chosen, and which can still be chosen?"
//!
//! The search tries the next ballot with every majority. Later ballots add no value: every majority reports a vote, and
//! its highest vote is then the same as now, or a vote of a new ballot.

use std::collections::BTreeSet;

use paxos_process::NodeSet;

use crate::{
    Problem,
    draw::{Draw, NEW},
    roles::{Protocol, Value, ballot},
    run::Run,
    text::{self, list},
};

pub(crate) fn problem(draw: &mut Draw, protocol: Protocol, number: usize) -> Problem {
    let slots = if protocol == Protocol::Log { 2 } else { 1 };
    // This is drawn first, or the answers that are easier to find would be more frequent.
    let (hard, outcome) = (draw.below(slots), draw.one_of(&[Outcome::Chosen, Outcome::OneLeft, Outcome::Open]));
    let run = draw.until(|draw| {
        let run = Run::random(draw, protocol, slots, 35);
        ((0..slots).all(|slot| is_contested(&run, slot)) && is_hard(&run, hard, outcome)).then_some(run)
    });
    let ask = if protocol == Protocol::Log { "In each slot, is" } else { "Is" };
    let question = format!(
        "The table shows every vote that five acceptors have cast so far.\n\
         Assume that any further votes will be in ballots higher than {}.\n\
         {ask} a value chosen? If not, which values can still be chosen?\n\n{}",
        run.ballot,
        text::votes(&run.cluster)
    );
    let mut runs = vec![(format!("{number}.script"), run.clone())];
    let mut parts = Vec::new();
    for slot in 0..slots {
        let place = text::in_slot(protocol, slot);
        let name = |value| format!("{number}{}-{value}.script", place.replace(" in ", "-"));
        let futures = futures(&run, slot);
        if let Some(value) = chosen(&run, slot) {
            assert!(futures.iter().all(|next| next.proposed[slot] == value), "ChosenStaysChosen");
            parts.push(why_chosen(&run, slot, value));
            continue;
        }
        let open: Vec<_> = futures.iter().map(|next| next.proposed[slot]).collect();
        let mut part = format!("**No value is chosen{place}, and only {} can still be chosen.**", list(&open));
        part += " No ballot has three votes.\n";
        for (next, value) in futures.into_iter().zip(&open) {
            let (quorum, cause) = (list(next.quorum()), next.cause(slot).expect("every majority has a vote"));
            let (vote, script) = (text::vote(cause), name(value));
            part += &format!("\n- If {quorum} promise, their highest vote is {vote}, as in `{script}`.");
            runs.push((script, next));
        }
        for value in values(&run, slot).into_iter().filter(|value| !open.contains(value)) {
            part += &format!("\n- {value} can't be chosen: {}.", why_lost(&run, slot, value));
        }
        part += "\n- No new value can be chosen, because every majority reports a vote.";
        parts.push(part);
    }
    let answer = format!("{}\n\nRunning `{number}.script` produces the votes in the table.", parts.join("\n\n"));
    Problem { question, answer, runs }
}

#[derive(Clone, Copy)]
enum Outcome {
    Chosen,
    /// No value is chosen, but only one can be.
    OneLeft,
    Open,
}

/// With fewer than three voters, a majority reports no vote, and any value can be chosen.
fn is_contested(run: &Run, slot: usize) -> bool {
    let voters: NodeSet = run.cluster.votes.iter().filter(|cast| cast.slot == slot).map(|cast| cast.node).collect();
    2 <= values(run, slot).len() && 3 <= voters.len()
}

/// Whether `slot` has this outcome, and a student does not see it at once.
fn is_hard(run: &Run, slot: usize, outcome: Outcome) -> bool {
    let values = values(run, slot);
    let voters = |value| run.cluster.votes_for(slot, value).map(|cast| cast.node).collect::<NodeSet>();
    let seems_chosen = values.iter().any(|value| 3 <= voters(value).len());
    let votes_in = |ballot| run.cluster.votes.iter().filter(|it| (it.slot, it.vote.ballot) == (slot, ballot)).count();
    match (outcome, chosen(run, slot)) {
        // The smallest majority has chosen the value, and not in the last row.
        (Outcome::Chosen, Some(_)) => {
            (1..3).contains(&votes_in(run.ballot)) && (1..4).all(|number| votes_in(ballot(number)) <= 3)
        }
        (Outcome::OneLeft, None) => futures(run, slot).len() == 1,
        (Outcome::Open, None) => (2..values.len() + usize::from(seems_chosen)).contains(&futures(run, slot).len()),
        _ => false,
    }
}

fn why_lost(run: &Run, slot: usize, value: Value) -> String {
    let promises = run.next_ballot(run.cluster.nodes, &vec![NEW; run.proposed.len()]).promises;
    let reports = || promises.iter().filter_map(|(node, report)| Some((*node, report.get(&slot)?)));
    let Some(best) = reports().filter(|(_, vote)| vote.value == value).map(|(_, vote)| vote.ballot).max() else {
        return "each of its voters has since voted for another value, so no promise reports it".to_owned();
    };
    let higher: NodeSet = reports().filter(|(_, vote)| best < vote.ballot).map(|(node, _)| node).collect();
    assert!(3 <= higher.len(), "a majority can avoid {higher}");
    format!("every majority includes one of {}, which voted for other values after {best}", list(higher))
}

fn why_chosen(run: &Run, slot: usize, value: Value) -> String {
    let votes: Vec<_> = run.cluster.votes_for(slot, value).collect();
    let voters = |vote| votes.iter().filter(|cast| cast.vote == vote).map(|cast| cast.node).collect::<NodeSet>();
    let first = &votes.iter().find(|cast| 3 <= voters(cast.vote.clone()).len()).expect("a majority has voted").vote;
    format!(
        "**{value} is chosen{}.** {} have voted for it in {}. In every majority, the highest vote is for {value}, so no \
         other value can be chosen.",
        text::in_slot(run.cluster.protocol, slot),
        list(voters(first.clone())),
        first.ballot
    )
}

/// For each value that the next ballot can propose in `slot`, a run in which this ballot chooses it.
fn futures(run: &Run, slot: usize) -> Vec<Run> {
    let mut futures: Vec<Run> = Vec::new();
    for quorum in run.cluster.majorities() {
        let mut next = run.next_ballot(quorum, &vec![NEW; run.proposed.len()]);
        if futures.iter().all(|other| other.proposed[slot] != next.proposed[slot]) {
            next.vote(slot, quorum);
            futures.push(next);
        }
    }
    futures
}

fn chosen(run: &Run, slot: usize) -> Option<Value> {
    values(run, slot).into_iter().find(|value| run.cluster.is_chosen(slot, value))
}

fn values(run: &Run, slot: usize) -> BTreeSet<Value> {
    run.cluster.votes.iter().filter(|cast| cast.slot == slot).map(|cast| cast.vote.value).collect()
}
