//! Grades lab 8, which asks what a new leader must propose when it takes over the log, given the votes that the
//! promises report.
//!
//! A correct answer may add a few no-ops after the last reported vote, much as a new Raft leader appends one.

use std::collections::BTreeMap;

use paxos_lab_log::{Entry, Rules, WRONG, Wrong, takeover::Promise};
use paxos_messages::Slot;
use paxos_process::NodeId;

use super::harness::{
    BALLOT_COUNT, Cases, Finding,
    Impact::{Harmful, Stall, Unsafe},
    Lab, MistakeLog, case_vote, describe_value, describe_vote, sequences,
};
use super::long_runs::{ACCEPT_EXCHANGE, elect, exchange, full_script, takeover_scripts};
use crate::{
    diagnostics::{join_or, note_rule_call},
    large_cases::SeededRng,
};

pub(super) const LAB: Lab = Lab {
    name: "takeover",
    instrument,
    run_cases,
    random_requests: &["propose x", "propose y", "propose z"],
    extra_scripts: &[],
    long_scripts,
    start_slots: &[250, 70_000],
    risk: "A reported vote may be the only evidence of a chosen value, which this leader could then overwrite.",
};

/// How many no-ops an answer may add after the last reported vote.
const MAX_EXTRA_SLOTS: usize = 8;

/// Returns scripts with a takeover of `count` slots. For a `count` of 1, it adds the different ways in which a larger
/// cluster can report a chosen value.
fn long_scripts(count: usize) -> Vec<String> {
    let mut scripts = takeover_scripts(count);

    for quorum_size in (4..=5).filter(|_| count == 1) {
        // Only one promise reports the chosen value, and it arrives either first or last.
        let voters: Vec<usize> = (2..=quorum_size).collect();
        let last_node = 2 * quorum_size - 1;
        let choose_x = format!("{}request n1 propose x\n{}", elect(1, &voters), exchange(1, &voters, ACCEPT_EXCHANGE));

        for acceptors in [(quorum_size..last_node).collect::<Vec<_>>(), (quorum_size..last_node).rev().collect()] {
            scripts.push(full_script(
                &last_node.to_string(),
                &format!("{choose_x}{}request n{last_node} propose y\n", elect(last_node, &acceptors)),
            ));
        }
    }

    // The promises report both a value that lost and the chosen one, and arrive in every order.
    let orders = [[1, 4, 3], [1, 3, 4], [4, 1, 3], [4, 3, 1], [3, 1, 4], [3, 4, 1]];
    for [leader, first, second] in orders.into_iter().filter(|_| count == 1) {
        for (lost_value, chosen_value, lost_voter) in [('x', 'y', "n4"), ('y', 'x', "n4"), ('x', 'y', "n1")] {
            let propose_lost_value =
                format!("{}request n1 propose {lost_value}\ndeliver n1 {lost_voter} Accept\n", elect(1, &[4, 5]));
            let choose_value = format!(
                "{}request n2 propose {chosen_value}\n{}",
                elect(2, &[3, 5]),
                exchange(2, &[3, 5], ACCEPT_EXCHANGE)
            );
            let collect_promises = exchange(leader, &[first, second], ["Prepare b2", "Promise b2"]);

            scripts.push(full_script(
                "5",
                &format!("{propose_lost_value}{choose_value}request n{leader} campaign\n{collect_promises}"),
            ));
        }
    }

    scripts
}

fn instrument(rules: Rules, mistake_log: MistakeLog) -> Rules {
    let take_over = rules.take_over;
    Rules::correct().takeover(move |from, promises| {
        let values = take_over(from, promises);
        mistake_log.check(|| {
            check_highest_votes(promises, &values).or_else(|| check_no_invented_values(from, promises, &values))
        });
        mistake_log.check(|| check_no_holes(from, &values).or_else(|| check_no_wasted_slots(promises, &values)));
        values
    })
}

/// Checks that the leader proposes the value of the highest reported vote in every slot that has one.
fn check_highest_votes(promises: &[Promise], values: &BTreeMap<Slot, Entry>) -> Finding {
    promises.iter().flat_map(|promise| promise.votes.keys()).find_map(|slot| {
        let reports = || promises.iter().filter_map(|promise| Some((promise.node, promise.votes.get(slot)?)));
        let (node, highest_vote) = reports().max_by_key(|(_, vote)| vote.ballot)?;

        let is_misplaced =
            |(other_slot, value): &(&Slot, &Entry)| **value == highest_vote.value && !has_vote(**other_slot, promises);
        let misplaced_value = values.iter().find(is_misplaced).filter(|_| highest_vote.value != Entry::Noop);

        let action = match (values.get(slot), misplaced_value) {
            (Some(value), _) if *value == highest_vote.value => return None,
            (_, Some((other_slot, value))) => {
                format!("proposed {} in {other_slot} instead of {slot}", describe_value(value))
            }
            (None, None) => format!("proposed nothing in {slot} when it became the leader"),
            (Some(value), None) => match reports().find(|(_, vote)| vote.value == *value) {
                Some((_, lower_vote)) => {
                    format!("picked {} from {} for {slot}", describe_value(value), lower_vote.ballot)
                }
                None => format!("proposed {} in {slot}", describe_value(value)),
            },
        };

        let highest = describe_vote(highest_vote);
        let text = format!("{action}, although the highest vote reported for {slot} was {highest} ({node}'s promise)");
        Some((Unsafe, text))
    })
}

/// Checks that the leader proposes nothing below `from`, and no command in a slot without a reported vote.
fn check_no_invented_values(from: Slot, promises: &[Promise], values: &BTreeMap<Slot, Entry>) -> Finding {
    values.iter().find_map(|(slot, value)| {
        let reason = match value {
            _ if *slot < from => format!("although the promises only report votes from {from} on"),
            Entry::Command(_) if !has_vote(*slot, promises) => {
                "although no promise reported a vote in that slot".to_owned()
            }
            _ => return None,
        };
        Some((Unsafe, format!("proposed {} in {slot}, {reason}", describe_value(value))))
    })
}

/// Checks that the proposals fill consecutive slots, starting at `from`.
fn check_no_holes(from: Slot, values: &BTreeMap<Slot, Entry>) -> Finding {
    let (hole, (later_slot, value)) =
        from.and_later().zip(values.range(from..)).find(|(slot, (proposed_slot, _))| slot != *proposed_slot)?;
    Some((Stall, format!("left {hole} empty, but proposed {} in {later_slot}", describe_value(value))))
}

/// Checks that the leader fills at most [`MAX_EXTRA_SLOTS`] after the last reported vote.
fn check_no_wasted_slots(promises: &[Promise], values: &BTreeMap<Slot, Entry>) -> Finding {
    let extra_slots = values.keys().rev().take_while(|slot| !has_vote(**slot, promises)).count();
    if extra_slots <= MAX_EXTRA_SLOTS {
        return None;
    }

    let harm = Harmful("As a result, every election wastes slots. Stop at the last reported vote.".to_owned());
    Some((harm, format!("filled {extra_slots} slots beyond the last slot with a reported vote")))
}

fn has_vote(slot: Slot, promises: &[Promise]) -> bool {
    promises.iter().any(|promise| promise.votes.contains_key(&slot))
}

/// Returns the arguments to `take_over` for all short cases.
fn short_elections() -> Vec<(Slot, Vec<Promise>)> {
    let mut elections = Vec::new();
    // The votes are distributed over the promises in round-robin order, so a short sequence fills only the first slots.
    for ballots in sequences(6, |_| vec![None, Some(0), Some(1), Some(2)]) {
        for (promise_count, from, slot_stride) in [(2_u8, 0, 1), (2, 2, 1), (3, 0, 1), (2, 40, 7)] {
            let promise = |position: u8| {
                let own_ballots = ballots.iter().skip(position.into()).step_by(promise_count.into());
                let slots = (from..).step_by(slot_stride).zip(own_ballots);
                let votes = slots.filter_map(|(slot, ballot)| Some((Slot(slot), case_vote(slot, (*ballot)?))));
                Promise { node: NodeId(position + 1), votes: votes.collect() }
            };
            elections.push((Slot(from), (0..promise_count).map(promise).collect()));
        }
    }

    // A distant slot catches an answer that only looks at a limited range of slots.
    let distant_promise = |node| Promise { node: NodeId(node), votes: [(Slot(5_001), case_vote(5_001, 0))].into() };
    elections.push((Slot(0), vec![distant_promise(1), distant_promise(2)]));
    elections
}

/// Generates up to seven promises, with votes from many ballots in up to `length` slots.
fn long_election(length: usize, mut rng: SeededRng) -> (Slot, Vec<Promise>) {
    let from = rng.pick(&[0, 1, 9, 250, 70_000]);
    let ballot_count = rng.pick(&[2, 3, BALLOT_COUNT]);
    let promise = |node| {
        let end = from + rng.pick(&[length, length / 2]) as u64;
        let gap_odds = rng.pick(&[2, 4, 50]);
        let random_vote =
            |slot| (rng.below(gap_odds) != 0).then(|| (Slot(slot), case_vote(slot, rng.below(ballot_count))));
        Promise { node: NodeId(node), votes: (from..end).filter_map(random_vote).collect() }
    };

    let mut promises: Vec<Promise> = (1..=7).rev().map(promise).collect();
    (Slot(from), promises.split_off(rng.below(7)))
}

fn run_cases(rules: &Rules, cases: &mut Cases) {
    let describe_promise = |Promise { node, votes }: &Promise| {
        let votes = votes.iter().map(|(slot, vote)| format!("{} for {slot}", describe_vote(vote)));
        format!("{node} reports {}", join_or(votes, " and ", "no vote"))
    };

    let long_elections = SeededRng::for_lengths(20).map(|(length, rng)| long_election(length, rng));
    for (from, promises) in short_elections().into_iter().chain(long_elections) {
        let describe = || format!("`from` is {from}, {}", join_or(promises.iter().map(describe_promise), ", ", ""));
        cases.run(describe, || _ = (rules.take_over)(from, &promises));
    }
}

/// Returns the known wrong version that loses the same commands as `rules`, if there is one.
///
/// A single lost vote isn't enough to tell these bugs apart. Students also write each of them in many ways: with or
/// without no-ops, and with their own definition of the longest log.
pub(super) fn find_similar_bug(rules: &Rules) -> Option<&'static Wrong> {
    // Only use elections in which one of two logs is longer by both definitions: more votes, and a later last slot.
    let is_longer = |one: &Promise, other: &Promise| {
        one.votes.len() > other.votes.len() && one.votes.keys().last() > other.votes.keys().last()
    };
    let mut elections = short_elections();
    elections.retain(
        |(_, promises)| matches!(&promises[..], [one, other] if is_longer(one, other) || is_longer(other, one)),
    );

    let proposed_commands = |rules: &Rules| -> Vec<Vec<(Slot, Entry)>> {
        let proposals =
            elections.iter().inspect(|_| note_rule_call()).map(|(from, promises)| (rules.take_over)(*from, promises));
        proposals.map(|values| values.into_iter().filter(|(_, value)| *value != Entry::Noop).collect()).collect()
    };

    let student_commands = proposed_commands(rules);
    if student_commands == proposed_commands(&Rules::correct()) {
        return None;
    }
    WRONG.iter().find(|wrong| wrong.lab == LAB.name && proposed_commands(&(wrong.rules)()) == student_commands)
}
