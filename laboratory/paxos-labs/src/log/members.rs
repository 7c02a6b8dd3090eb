//! Grades lab 12, which asks who votes in a slot.
//!
//! A membership change takes effect α slots after the slot in which it is chosen. α is also called the *window*.
//!
//! A node may return the voters for slot s as soon as nothing that it learns later can change them, and must return
//! them once it has learned all slots up to s − α. If the number of voters is even, an answer may treat promises from
//! half of them as enough, because that half intersects every majority.

use std::collections::BTreeMap;

use paxos_lab_log::{
    Command, Entry, Rules, Vote,
    members::{Log, new_voters},
};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

use super::harness::{
    BALLOTS, Cases, Finding,
    Impact::{Stall, Unsafe},
    Lab, MistakeLog, sequences,
};
use super::long_runs::{ACCEPT_EXCHANGE, elect, exchange, full_script, repeat_indexed};
use crate::{
    diagnostics::{format_node_set, join_or, shorten_to_rows},
    large_cases::{LENGTHS, SeededRng},
};

use SlotState::{Empty, Learned, Voted};

pub(super) const LAB: Lab = Lab {
    name: "members",
    instrument,
    run_cases,
    random_requests: &["propose x", "propose y", "propose z"],
    extra_scripts: &[],
    long_scripts,
    start_slots: &[],
    risk: "A majority of these nodes might not overlap with a majority of the actual voters, so two leaders could \
           get different values chosen in the same slot.",
};

/// Returns scripts in which a membership change is followed by `count` commands. Either the old voters or the new ones
/// are the first to vote for each command. A `count` of 1 also adds the [`non_voter_elections`].
fn long_scripts(count: usize) -> Vec<String> {
    let make_script = |(window, early_voters): (usize, [usize; 2])| {
        let change = format!("request n1 propose members 1: n4 n5 n6, window {window}\nstabilize\n");
        let command = format!("request n1 propose x\n{}stabilize\n", exchange(1, &early_voters, ACCEPT_EXCHANGE));
        let commands = format!("request n1 campaign\nstabilize\n{change}{}", command.repeat(count + window));
        full_script(&format!("6\noption members 3\noption window {window}"), &commands)
    };

    let changes = [(1, [2, 3]), (count, [2, 3]), (count, [4, 5])].into_iter().filter(|(window, _)| *window <= 32);
    let elections = (1..=12).filter(|_| count == 1).flat_map(non_voter_elections);
    changes.map(make_script).chain(elections).collect()
}

/// Returns two scripts in which a non-voter campaigns. In the first, only the voters that are missing a chosen value
/// reply to it. In the second, only a bare majority of the voters is running.
fn non_voter_elections(voter_count: usize) -> [String; 2] {
    let voters: Vec<usize> = (1..=voter_count).collect();
    let non_voter = voter_count + 1;
    let (majority, minority) = voters.split_at(voter_count / 2 + 1);

    let choose_x =
        format!("{}request n1 propose x\n{}", elect(1, &majority[1..]), exchange(1, &majority[1..], ACCEPT_EXCHANGE));
    let crashes = repeat_indexed(minority.len(), |index| format!("crash n{}\n", minority[index]));

    [choose_x + &elect(non_voter, minority), crashes + &elect(non_voter, majority)].map(|commands| {
        full_script(
            &format!("{non_voter}\noption members {voter_count}"),
            &format!("{commands}request n{non_voter} propose y\n"),
        )
    })
}

/// Returns a script in which a leader stalls because it uses the `returned` voters instead of the correct ones.
///
/// The script chooses the values in `log` below `slot`, and then crashes all nodes except a majority of the correct
/// voters. Returns `None` if every such majority would also be a majority of the `returned` voters.
fn stall_script(slot: Slot, log: &Log<'_>, alpha: u64, returned: Option<NodeSet>) -> Option<String> {
    let returned = returned?;
    let correct = (Rules::correct().voters)(slot, log, alpha)?;

    // Keep as few of the returned voters running as possible.
    let candidates = correct.difference(returned).iter().chain(correct.intersection(returned));
    let running: NodeSet = candidates.take(correct.len() / 2 + 1).collect();
    if 2 * running.intersection(returned).len() > returned.len() {
        return None;
    }
    let leader = running.iter().next()?;

    let change_in = |index: usize| log.chosen.get(&Slot(index as u64)).and_then(new_voters);
    let node_count =
        (0..slot.0 as usize).filter_map(change_in).flat_map(NodeSet::iter).map(|node| node.0).fold(4, u8::max);
    let commands = repeat_indexed(slot.0 as usize, |index| {
        let command = change_in(index).map_or(Command::Letter('x'), |voters| Command::Members { voters, window: 0 });
        format!("request {leader} propose {command}\nstabilize\n")
    });

    let crashes =
        join_or(NodeSet::first(node_count).difference(running).iter().map(|node| format!("crash {node}\n")), "", "");

    Some(full_script(
        &format!("{node_count}\noption acceptors {}\noption window {alpha}", log.first_voters.len()),
        &format!("request {leader} campaign\nstabilize\n{commands}{crashes}request {leader} propose y\n"),
    ))
}

fn instrument(rules: Rules, mistake_log: MistakeLog) -> Rules {
    let Rules { voters, may_propose, .. } = rules;
    let may_propose_log = mistake_log.clone();
    Rules::correct().members(
        move |slot, log, alpha| {
            let returned = voters(slot, log, alpha);
            mistake_log.check(|| check_voters(slot, log, alpha, returned));
            returned
        },
        move |voters, promised| {
            let is_allowed = may_propose(voters, promised);
            may_propose_log.check(|| check_may_propose(voters, promised, is_allowed));
            is_allowed
        },
    )
}

/// Checks whether the student's rule was right to allow or forbid proposing. With promises from exactly half of the
/// voters, both results are correct.
fn check_may_propose(voters: NodeSet, promised: NodeSet, is_allowed: bool) -> Finding {
    let promise_count = voters.intersection(promised).len();

    if is_allowed && 2 * promise_count < voters.len() {
        let text = format!(
            "treated promises from {} as a quorum, although they cover only {} of the voters ({})",
            format_node_set(promised),
            promise_count,
            format_node_set(voters)
        );
        return Some((Unsafe, text));
    }

    if !is_allowed && 2 * promise_count > voters.len() {
        let [promised, voters] = [promised, voters].map(format_node_set);
        let text = format!("kept waiting, although promises from {promised} are a quorum of the voters {voters}");
        return Some((Stall, text));
    }
    None
}

/// Checks the voters that the student's rule has `returned` for `slot`.
fn check_voters(slot: Slot, log: &Log<'_>, alpha: u64, returned: Option<NodeSet>) -> Finding {
    // Only the slots below `end` determine the voters.
    let end = (slot.0 + 1).saturating_sub(alpha);
    let Some(returned) = returned else {
        let text =
            format!("returned no voters for {slot}, although it had learned enough to know them (window α = {alpha})");
        return (end <= log.first_hole.0).then_some((Stall, text));
    };

    // The last of these slots that either holds a membership change or hasn't been learned.
    let deciding_slot = (0..end)
        .rev()
        .map(Slot)
        .find(|earlier| log.chosen.get(earlier).is_none_or(|value| new_voters(value).is_some()));
    let deciding_change =
        deciding_slot.map(|change_slot| (change_slot, log.chosen.get(&change_slot).and_then(new_voters)));

    let sets_returned_voters = |value: &Entry| new_voters(value) == Some(returned);
    let later_change = log.chosen.range(Slot(end)..).find(|(_, value)| sets_returned_voters(value));

    let reason = match (deciding_change, later_change) {
        (Some((change_slot, None)), _)
            if log.votes.get(&change_slot).is_some_and(|vote| sets_returned_voters(&vote.value)) =>
        {
            format!("it had only voted for that membership change in {change_slot} and had not learned it")
        }
        (Some((change_slot, None)), _) => {
            format!(
                "it had not yet learned {change_slot}, where a membership change would apply to {slot} \
                 (window α = {alpha})"
            )
        }
        (Some((_, Some(correct))), _) if correct == returned => return None,
        (None, _) if log.first_voters == returned => return None,
        (_, Some((change_slot, _))) => {
            format!(
                "the membership change in {change_slot} only takes effect at s{} (window α = {alpha})",
                change_slot.0 + alpha
            )
        }
        (Some((change_slot, Some(correct))), None) => {
            format!(
                "the membership change in {change_slot} makes {} the voters from s{} on",
                format_node_set(correct),
                change_slot.0 + alpha
            )
        }
        (None, None) => format!("no chosen change has replaced {}", format_node_set(log.first_voters)),
    };
    Some((Unsafe, format!("used {} as the voters for {slot}, although {reason}", format_node_set(returned))))
}

fn describe_promises(voters: NodeSet, promised: NodeSet) -> String {
    format!(
        "the voters are {}, and the leader has promises from {}",
        format_node_set(voters),
        format_node_set(promised)
    )
}

/// What a node knows about one slot in a test case. `Some` holds the voters that a membership change sets, and `None`
/// stands for any other value.
#[derive(Clone, Copy, PartialEq)]
enum SlotState {
    Empty,
    Voted(Option<NodeSet>),
    Learned(Option<NodeSet>),
}

fn run_cases(rules: &Rules, cases: &mut Cases) {
    let [old, new, newer] = [1, 4, 7].map(|first| (first..first + 3).map(NodeId).collect::<NodeSet>());

    // Test `may_propose`, first exhaustively and then with random sets.
    for voters in [old, new, NodeSet::first(1), NodeSet::first(4), NodeSet::first(5)] {
        for promised in NodeSet::first(6).subsets() {
            let describe = || describe_promises(voters, promised);
            cases.run(describe, || _ = (rules.may_propose)(voters, promised));
        }
    }

    for (_, mut rng) in SeededRng::for_lengths(200) {
        let [voters, promised] =
            [(); 2].map(|()| (1..=12).filter(|_| rng.below(2) == 0).map(NodeId).collect::<NodeSet>());
        let describe = || describe_promises(voters, promised);
        cases.run(describe, || {
            if !voters.is_empty() {
                (rules.may_propose)(voters, promised);
            }
        });
    }

    // Test `voters` with all short logs.
    let slot_states = [Learned(None), Learned(Some(new)), Voted(None), Voted(Some(new)), Learned(Some(newer)), Empty];
    for slots in sequences(4, |_| slot_states.to_vec()) {
        for alpha in 1..=3 {
            run_voters_cases(rules, cases, &slots, alpha, None);
            if slots.get(1) == Some(&Learned(None)) {
                run_voters_cases(rules, cases, &slots, alpha, Some(Slot(1)));
            }
        }
    }

    // A change can also restore the initial voters, repeat the current ones, or alter their number.
    let changes = [new, old, newer, NodeSet::first(5), NodeSet::first(2), new.with(NodeId(1))];
    for slots in sequences(3, |_| changes.map(|voters| Learned(Some(voters))).to_vec()) {
        run_voters_cases(rules, cases, &slots, 1, None);
    }

    // Test long logs, first with regular patterns and then at random.
    for length in LENGTHS {
        let one_early_change: Vec<_> = (0..length).map(|slot| Learned((slot == 0).then_some(new))).collect();
        let only_changes: Vec<_> = (0..length).map(|slot| Learned(Some(changes[slot % changes.len()]))).collect();
        run_voters_cases(rules, cases, &one_early_change, 2, None);
        run_voters_cases(rules, cases, &only_changes, 2, None);
    }

    for (length, mut rng) in SeededRng::for_lengths(12) {
        let change_odds = rng.pick(&[2, 8, 10 * length]);
        let hole_odds = rng.pick(&[4, length, 10 * length]);
        let random_slot = |slot| {
            let change = (slot == 0 || rng.below(change_odds) == 0).then(|| rng.pick(&changes));
            if slot > length / 2 && rng.below(hole_odds) == 0 {
                rng.pick(&[Empty, Voted(change)])
            } else {
                Learned(change)
            }
        };

        let slots: Vec<_> = (0..length).map(random_slot).collect();
        let alpha = rng.pick(&[1, 2, 4, 9, length as u64]);
        run_voters_cases(rules, cases, &slots, alpha, None);
    }
}

/// Builds the log that `slots` describes, and runs a `voters` case for every slot up to α past its end.
///
/// In `lost_vote_slot`, the node has voted for a membership change but learned a different value.
fn run_voters_cases(rules: &Rules, cases: &mut Cases, slots: &[SlotState], alpha: u64, lost_vote_slot: Option<Slot>) {
    let mut votes = BTreeMap::new();
    let mut chosen = BTreeMap::new();
    let mut descriptions = Vec::new();
    for (slot, slot_state) in Slot(0).and_later().zip(slots) {
        let (Voted(voters) | Learned(voters)) = *slot_state else { continue };
        let is_learned = matches!(slot_state, Learned(_));

        let filler = if slot.0 % 2 == 0 { Entry::Command(Command::Letter('x')) } else { Entry::Noop };
        let value = voters.map_or(filler, |voters| Entry::Command(Command::Members { voters, window: alpha }));
        let value_text =
            voters.map_or_else(|| format!("`{value}`"), |voters| format!("a change to {}", format_node_set(voters)));
        descriptions.push(format!("has {} {value_text} in {slot}", if is_learned { "learned" } else { "voted for" }));

        if is_learned {
            chosen.insert(slot, value);
            if lost_vote_slot == Some(slot) {
                let value = Entry::Command(Command::Members { voters: NodeSet::only(NodeId(9)), window: alpha });
                votes.insert(slot, Vote { ballot: BALLOTS[0], value });
                descriptions.push("where it had voted for a change to n9 that was not chosen".to_owned());
            }
        } else {
            votes.insert(slot, Vote { ballot: BALLOTS[0], value });
        }
    }

    let first_hole = Slot(0).and_later().find(|slot| !chosen.contains_key(slot)).unwrap_or(Slot::END);
    let log = Log { first_voters: NodeSet::first(3), votes: &votes, chosen: &chosen, first_hole };
    let log_description = shorten_to_rows(&join_or(descriptions.iter(), ", ", "has an empty log"), 2);

    for slot in (0..=slots.len() as u64 + alpha).map(Slot) {
        let describe = || format!("α is {alpha} and the node, which {log_description}, needs the voters for {slot}");
        cases.run_with_script(
            describe,
            || (rules.voters)(slot, &log, alpha),
            |returned| stall_script(slot, &log, alpha, returned),
        );
    }
}
