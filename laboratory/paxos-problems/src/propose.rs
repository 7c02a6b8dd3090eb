//! "A proposer has these promises. What must it propose?" The promises come from a run, so they can really arise.

use std::collections::BTreeSet;

use crate::{
    Problem,
    draw::{Draw, NEW},
    roles::{NOOP, Promise, Protocol, Value},
    run::Run,
    text::{self, NO_VOTE, list, table},
};

/// The same five promises arrive in three different orders.
pub(crate) fn for_one_decision(draw: &mut Draw) -> Problem {
    // Either counting the votes gives a wrong answer, or each order has another answer.
    let needs_trap = 0 < draw.below(3);
    let (run, cases) = draw.until(|draw| {
        let run = Run::random(draw, Protocol::Basic, 1, 25);
        let quorums = draw.shuffled(run.cluster.majorities());
        let cases: Vec<Run> = quorums[..3].iter().map(|quorum| run.next_ballot(*quorum, &[NEW])).collect();
        let answers: BTreeSet<_> = cases.iter().map(|case| case.proposed[0]).collect();
        let has_trap = cases.iter().any(|case| is_outnumbered(case, 0));
        let is_worth_setting = if needs_trap { has_trap && 1 < answers.len() } else { answers.len() == 3 };
        is_worth_setting.then_some((run, cases))
    });
    let all = run.next_ballot(run.cluster.nodes, &[NEW]);
    let mut question = format!(
        "Five acceptors promise {} and report the votes below. The proposer's client asks for {NEW}.\n\n{}\n\n\
         Which value must it propose if the first three promises come from the following acceptors?\n",
        all.ballot,
        promises(&all.promises, &["highest vote".to_owned()])
    );
    let mut answers = Vec::new();
    for (case, letter) in cases.iter().zip('a'..) {
        question += &format!("\n- ({letter}) {}", list(case.quorum()));
        answers.push(format!("- ({letter}) {}", reason(case, 0, "No vote is reported, so any value is safe.")));
    }
    Problem { question, answer: answers.join("\n"), runs: Vec::new() }
}

/// The log has a hole, a slot with different values, and at least two commands.
pub(crate) fn for_a_log(draw: &mut Draw) -> Problem {
    let used = SLOTS - draw.below(3);
    let (run, free) = draw.until(|draw| {
        let run = Run::random(draw, Protocol::Log, used, 17);
        let run = run.next_ballot(draw.one_of(&run.cluster.majorities()), &[NEW; SLOTS + 1]);
        let free = run.proposed.iter().position(|value| *value == NEW)?;
        let has_hole = (0..free).any(|slot| run.cause(slot).is_none());
        let has_conflict = (0..free).any(|slot| reported(&run, slot).any(|value| value != run.proposed[slot]));
        let commands = run.proposed[..free].iter().filter(|value| **value != NOOP).count();
        (has_hole && has_conflict && 2 <= commands).then_some((run, free))
    });
    let slots: Vec<_> = (0..SLOTS).map(|slot| format!("s{slot}")).collect();
    let question = format!(
        "Three of five acceptors promise {} and report the votes below. Their new leader hasn't learned any slots.\n\
         What must it propose in each slot? Which slot does the next command, {NEW}, get?\n\n{}",
        run.ballot,
        promises(&run.promises, &slots)
    );
    let line = |slot| {
        let is_hole = run.proposed[slot] == NOOP;
        let without_vote = if is_hole { "No vote is reported, but a later slot has one." } else { FREE };
        format!("- s{slot}: {}", reason(&run, slot, without_vote))
    };
    Problem { question, answer: (0..=free).map(line).collect::<Vec<_>>().join("\n"), runs: Vec::new() }
}

fn reason(run: &Run, slot: usize, without_vote: &str) -> String {
    let value = run.proposed[slot];
    let Some(cause) = run.cause(slot) else { return format!("**{value}.** {without_vote}") };
    let more = if is_outnumbered(run, slot) { " It doesn't matter that another value has more votes." } else { "" };
    format!("**{value}.** The highest reported vote is the one in {}.{more}", cause.ballot)
}

/// Whether more promises report another value than the one that is proposed.
fn is_outnumbered(run: &Run, slot: usize) -> bool {
    let count = |value| reported(run, slot).filter(|other| *other == value).count();
    reported(run, slot).any(|value| count(run.proposed[slot]) < count(value))
}

fn reported(run: &Run, slot: usize) -> impl Iterator<Item = Value> {
    run.promises.iter().filter_map(move |(_, report)| Some(report.get(&slot)?.value))
}

/// A row for each promise, and a column for each of these titles of slots.
fn promises(promises: &[Promise], slots: &[String]) -> String {
    let row = |(node, report): &Promise| {
        let votes = (0..slots.len()).map(|slot| report.get(&slot).map_or(NO_VOTE.to_owned(), text::vote));
        [node.to_string()].into_iter().chain(votes).collect()
    };
    table(["acceptor"].into_iter().chain(slots.iter().map(String::as_str)), promises.iter().map(row))
}

const SLOTS: usize = 5;
const FREE: &str = "No vote is reported here or in a later slot.";
