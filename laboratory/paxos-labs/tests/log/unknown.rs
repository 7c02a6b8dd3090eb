//! Tests that the grader for labs 7 to 12 finds a counterexample for wrong answers that it has no stored run for. Each
//! answer's name starts with the name of its lab.

use std::{collections::BTreeMap, fmt::Write as _};

use paxos_lab_log::{
    Command, Entry, Numbered, Rules, Vote,
    members::{Log, new_voters},
    read::{Leader, Step},
    takeover::Promise,
};
use paxos_labs::judge_log;
use paxos_messages::{Ballot, Slot};
use paxos_process::NodeSet;
use paxos_sim::Script;

use crate::{assert_golden, node::new_world};

fn solution() -> Rules {
    Rules::correct()
}

/// For each lab, an answer that never makes progress.
fn idle_answers() -> Vec<(&'static str, Rules)> {
    vec![
        ("slots: never votes", solution().slots((), |(), _, _| Some(Vec::new()), |(), _, _| false)),
        ("takeover: nothing", solution().takeover(|_, _| BTreeMap::new())),
        ("deliver: nothing", solution().deliver(|_, _, _| Vec::new(), |_| None)),
        ("once: nothing", solution().once((), |(), _, _, _| None, |(), text| ((), text.to_owned()))),
        ("read: nothing", solution().read((), |(), _, _| Step::AskQuorum, |(), _, _, _| Vec::new())),
        ("members: nothing", solution().members(|_, _, _| None, |_, _| false)),
    ]
}

/// Returns the solutions with one rule replaced by `$function`, which can call the original rule by its name.
macro_rules! with_rule {
    ($rule:ident: $function:expr) => {{
        let mut rules = solution();
        let $rule = solution().$rule;
        rules.$rule = std::sync::Arc::new($function);
        rules
    }};
}

/// Answers with ordinary bugs.
fn buggy_answers() -> Vec<(&'static str, Rules)> {
    let without_no_ops = |promise: &Promise| {
        let votes = promise.votes.clone().into_iter().filter(|(_, vote)| vote.value != Entry::Noop);
        Promise { node: promise.node, votes: votes.collect() }
    };
    vec![
        ("slots: skips `from`", with_rule!(prepare: move |state, ballot, from| prepare(state, ballot, from.next()))),
        ("takeover: ignores `from`", with_rule!(take_over: move |_, promises| take_over(Slot(0), promises))),
        (
            "takeover: ignores votes for no-ops",
            with_rule!(take_over: move |from, promises| {
                take_over(from, &promises.iter().map(without_no_ops).collect::<Vec<_>>())
            }),
        ),
        (
            "takeover: the log with the most votes",
            solution().takeover(|_, promises| {
                let longest = promises.iter().rev().max_by_key(|promise| promise.votes.len()).unwrap();
                longest.votes.iter().map(|(slot, vote)| (*slot, vote.value.clone())).collect()
            }),
        ),
        (
            "takeover: own votes, with no-ops",
            with_rule!(take_over: move |from, promises| take_over(from, &promises[..1])),
        ),
        ("deliver: does not move on", with_rule!(next_command: move |log| next_command(&mut log.clone()))),
        (
            "deliver: invents a command",
            with_rule!(next_command: move |log| next_command(log).map(|(slot, _)| (slot, Command::Letter('q')))),
        ),
        (
            "deliver: stops one slot early",
            with_rule!(on_mark: move |log, leader, below| on_mark(log, leader, Slot(below.0.saturating_sub(1)))),
        ),
        (
            "once: compares letters",
            with_rule!(apply: move |table, is_leader, command, text| {
                apply(table, is_leader, Numbered { number: command.letter.into(), ..command }, text)
            }),
        ),
        (
            "read: waits for one more node",
            with_rule!(on_confirm: move |reads, leader, from, question| {
                let voters = NodeSet::first(leader.voters.len() as u8 + 1);
                on_confirm(reads, &Leader { voters, ..*leader }, from, question)
            }),
        ),
        (
            "read: always waits for three nodes",
            with_rule!(on_confirm: move |reads, leader, from, question| {
                on_confirm(reads, &Leader { voters: NodeSet::first(5), ..*leader }, from, question)
            }),
        ),
        (
            "takeover: fills a thousand slots",
            with_rule!(take_over: move |from, promises| {
                from.and_later().take(1_000).map(|slot| (slot, Entry::Noop)).chain(take_over(from, promises)).collect()
            }),
        ),
        ("members: α is one too large", with_rule!(voters: move |slot, log, alpha| voters(slot, log, alpha + 1))),
    ]
}

/// Answers that are correct in all short runs with three nodes.
fn answers_that_fail_in_larger_runs() -> Vec<(&'static str, Rules)> {
    let most_frequent = with_rule!(take_over: move |from, promises| {
        let mut values = take_over(from, promises);
        for (slot, value) in &mut values {
            let votes = || promises.iter().filter_map(|promise| promise.votes.get(slot));
            let rank = |vote: &&Vote| (votes().filter(|other| other.value == vote.value).count(), vote.ballot);
            *value = votes().max_by_key(rank).map_or(Entry::Noop, |vote| vote.value.clone());
        }
        values
    });

    vec![
        ("takeover: the most frequent value", most_frequent),
        (
            "slots: compares only rounds",
            solution().slots(
                (0, BTreeMap::new()),
                |(round, votes), ballot, _| {
                    if ballot.round < *round {
                        return None;
                    }
                    *round = ballot.round;
                    Some(votes.clone().into_iter().collect())
                },
                |(round, votes), slot, vote| {
                    if vote.ballot.round < *round {
                        return false;
                    }
                    *round = vote.ballot.round;
                    votes.insert(slot, vote);
                    true
                },
            ),
        ),
        (
            "slots: reports 50 votes",
            with_rule!(prepare: move |state, ballot, from| {
                Some(prepare(state, ballot, from)?.into_iter().take(50).collect())
            }),
        ),
        (
            "deliver: trusts each vote in a late slot",
            with_rule!(on_mark: move |log, leader, below| {
                for (slot, vote) in log.votes().clone() {
                    if (7..below.0).contains(&slot.0) {
                        log.learn(slot, vote.value);
                    }
                }
                on_mark(log, leader, below)
            }),
        ),
        (
            "once: has room for ten clients",
            with_rule!(apply: move |table, is_leader, command, text| {
                apply(table, is_leader, Numbered { client: command.client.min('J'), ..command }, text)
            }),
        ),
        (
            "read: does not wait in a late takeover",
            with_rule!(on_read: move |reads, leader, read| {
                let taken_over = leader.taken_over.min(Slot(3));
                on_read(reads, &Leader { taken_over, ..*leader }, read)
            }),
        ),
        (
            "read: has room for ten reads",
            with_rule!(on_read: move |reads, leader, read| {
                if leader.next_question > 10 { Step::AskQuorum } else { on_read(reads, leader, read) }
            }),
        ),
        (
            "members: forgets a change after twenty slots",
            with_rule!(voters: move |slot, log, alpha| {
                let chosen = log.chosen.clone().split_off(&Slot(slot.0.saturating_sub(alpha + 20)));
                voters(slot, &Log { chosen: &chosen, ..*log }, alpha)
            }),
        ),
    ]
}

/// Answers that are correct unless a number is large or the voters are unusual.
fn answers_that_fail_on_unusual_input() -> Vec<(&'static str, Rules)> {
    let ignoring_changes = |is_ignored: fn(&Log<'_>, NodeSet) -> bool| {
        with_rule!(voters: move |slot, log, alpha| {
            let mut chosen = log.chosen.clone();
            chosen.retain(|_, value| !new_voters(value).is_some_and(|voters| is_ignored(log, voters)));
            voters(slot, &Log { chosen: &chosen, ..*log }, alpha)
        })
    };
    let truncate_rounds = |Promise { node, votes }: &Promise| {
        let mut votes = votes.clone();
        for vote in votes.values_mut() {
            vote.ballot.round %= 1 << 32;
        }
        Promise { node: *node, votes }
    };

    vec![
        (
            "slots: has room for eight nodes in a round",
            solution().slots(
                (0, BTreeMap::new()),
                |(promised, votes), ballot, _| {
                    try_promise_packed(promised, ballot).then(|| votes.clone().into_iter().collect())
                },
                |(promised, votes), slot, vote| {
                    try_promise_packed(promised, vote.ballot).then(|| votes.insert(slot, vote)).is_some()
                },
            ),
        ),
        (
            "slots: keeps 16 bits of a slot",
            with_rule!(accept: move |state, slot, vote| accept(state, Slot(slot.0 % (1 << 16)), vote)),
        ),
        (
            "takeover: keeps 32 bits of a round",
            with_rule!(take_over: move |from, promises| {
                take_over(from, &promises.iter().map(truncate_rounds).collect::<Vec<_>>())
            }),
        ),
        (
            "deliver: looks at ten slots for each mark",
            with_rule!(on_mark: move |log, leader, below| on_mark(log, leader, below.min(Slot(log.next.0 + 10)))),
        ),
        (
            "deliver: looks at 40 slots for each mark",
            with_rule!(on_mark: move |log, leader, below| on_mark(log, leader, below.min(Slot(log.next.0 + 40)))),
        ),
        (
            "read: keeps 32 bits of a name",
            with_rule!(on_read: move |reads, leader, read| on_read(reads, leader, read % (1 << 32))),
        ),
        ("members: never changes back", ignoring_changes(|log, voters| voters == log.first_voters)),
        ("members: keeps the number of voters", ignoring_changes(|log, voters| voters.len() != log.first_voters.len())),
        (
            "members: takes three promises as enough",
            with_rule!(may_propose: move |voters, promised| {
                may_propose(voters, promised) || voters.intersection(promised).len() >= 3
            }),
        ),
    ]
}

/// Promises `ballot` unless it is too low, and returns whether it did. The round and the node are packed into one
/// number, which only works for up to eight nodes.
fn try_promise_packed(promised: &mut u64, ballot: Ballot) -> bool {
    let packed = 8 * ballot.round + u64::from(ballot.node.0);
    *promised = packed.max(*promised);
    *promised == packed
}

#[test]
fn every_wrong_answer_fails_with_a_counterexample() {
    let answers =
        [idle_answers(), buggy_answers(), answers_that_fail_in_larger_runs(), answers_that_fail_on_unusual_input()];
    let mut report = String::new();

    for (name, rules) in answers.concat() {
        let lab = name.split(':').next().unwrap();
        let verdict = judge_log(lab, &rules);
        let shown = verdict.shown.as_ref().unwrap_or_else(|| panic!("{name}: {verdict:?}"));

        // The saved run is a valid script for any version of the rules, and the solutions violate no invariant in it.
        let script = Script::parse(&shown.own).expect(name);
        let correct_world = || new_world(&script.header, &solution());
        let solution_replay = script.corrected(correct_world()).replay(correct_world(), &mut ());
        assert_eq!(solution_replay.expect(name).violated, [], "{name}");

        let printed = verdict.text();
        let is_complete = verdict.shown.as_ref().is_none_or(|shown| printed.contains(&shown.script));
        assert!(is_complete || printed.contains("omitted (`lab play`"), "{name}: {printed}");
        _ = writeln!(report, "{name}\n    {}.\n    {}", verdict.mistake.expect(name), verdict.consequence);
    }

    assert_golden("tests/log/unknown.txt", &report);
}

#[test]
fn answer_that_applies_a_losing_membership_change_fails() {
    let rules = with_rule!(voters: move |slot, log, alpha| {
        let voted_values = log.votes.iter().map(|(slot, vote)| (*slot, vote.value.clone()));
        let changes = voted_values.filter(|(_, value)| new_voters(value).is_some());
        let chosen = log.chosen.clone().into_iter().chain(changes).collect();
        voters(slot, &Log { chosen: &chosen, ..*log }, alpha)
    });

    let mistake = judge_log("members", &rules).mistake.expect("a mistake");
    assert!(mistake.contains("no chosen change has replaced"), "{mistake}");
}
