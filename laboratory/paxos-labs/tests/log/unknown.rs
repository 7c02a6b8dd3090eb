//! Wrong answers for which the judge has no stored run, among them one for each lab that does nothing.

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

use crate::{golden, node::world};

fn right() -> Rules {
    Rules::correct()
}

fn idle() -> Vec<(&'static str, Rules)> {
    vec![
        ("slots: never votes", right().slots((), |(), _, _| Some(Vec::new()), |(), _, _| false)),
        ("takeover: nothing", right().takeover(|_, _| BTreeMap::new())),
        ("deliver: nothing", right().deliver(|_, _, _| Vec::new(), |_| None)),
        ("once: nothing", right().once((), |(), _, _, _| None, |(), text| ((), text.to_owned()))),
        ("read: nothing", right().read((), |(), _, _| Step::AskQuorum, |(), _, _, _| Vec::new())),
        ("members: nothing", right().members(|_, _, _| None, |_, _| false)),
    ]
}

/// The solutions with one change.
macro_rules! changed {
    ($rule:ident: $function:expr) => {{
        let (mut rules, $rule) = (right(), right().$rule);
        rules.$rule = std::sync::Arc::new($function);
        rules
    }};
}

fn mistaken() -> Vec<(&'static str, Rules)> {
    let commands = |promise: &Promise| {
        let votes = promise.votes.clone().into_iter().filter(|(_, vote)| vote.value != Entry::Noop);
        Promise { node: promise.node, votes: votes.collect() }
    };
    vec![
        ("slots: skips `from`", changed!(prepare: move |state, ballot, from| prepare(state, ballot, from.next()))),
        ("takeover: ignores `from`", changed!(take_over: move |_, promises| take_over(Slot(0), promises))),
        (
            "takeover: ignores votes for no-ops",
            changed!(take_over: move |from, promises| take_over(from, &promises.iter().map(commands).collect::<Vec<_>>())),
        ),
        (
            "takeover: the log with the most votes",
            right().takeover(|_, promises| {
                let longest = promises.iter().rev().max_by_key(|promise| promise.votes.len()).unwrap();
                longest.votes.iter().map(|(slot, vote)| (*slot, vote.value.clone())).collect()
            }),
        ),
        (
            "takeover: own votes, with no-ops",
            changed!(take_over: move |from, promises| take_over(from, &promises[..1])),
        ),
        ("deliver: does not move on", changed!(next_command: move |log| next_command(&mut log.clone()))),
        (
            "deliver: invents a command",
            changed!(next_command: move |log| next_command(log).map(|(slot, _)| (slot, Command::Letter('q')))),
        ),
        (
            "deliver: stops one slot early",
            changed!(on_mark: move |log, leader, below| on_mark(log, leader, Slot(below.0.saturating_sub(1)))),
        ),
        (
            "once: compares letters",
            changed!(apply: move |table, leads, it, text| apply(table, leads, Numbered { number: it.letter.into(), ..it }, text)),
        ),
        (
            "read: waits for one more node",
            changed!(on_confirm: move |reads, leader, from, question| {
                let voters = NodeSet::first(leader.voters.len() as u8 + 1);
                on_confirm(reads, &Leader { voters, ..*leader }, from, question)
            }),
        ),
        (
            "read: always waits for three nodes",
            changed!(on_confirm: move |reads, leader, from, question| {
                on_confirm(reads, &Leader { voters: NodeSet::first(5), ..*leader }, from, question)
            }),
        ),
        (
            "takeover: fills a thousand slots",
            changed!(take_over: move |from, promises| {
                from.and_later().take(1_000).map(|slot| (slot, Entry::Noop)).chain(take_over(from, promises)).collect()
            }),
        ),
        ("members: α is one too large", changed!(voters: move |slot, log, alpha| voters(slot, log, alpha + 1))),
    ]
}

/// Answers that are right in all short runs of three nodes.
fn late() -> Vec<(&'static str, Rules)> {
    let most_frequent = changed!(take_over: move |from, promises| {
        let mut values = take_over(from, promises);
        for (slot, value) in &mut values {
            let votes = || promises.iter().filter_map(|promise| promise.votes.get(slot));
            let count = |vote: &&Vote| (votes().filter(|other| other.value == vote.value).count(), vote.ballot);
            *value = votes().max_by_key(count).map_or(Entry::Noop, |vote| vote.value.clone());
        }
        values
    });
    vec![
        ("takeover: the most frequent value", most_frequent),
        (
            "slots: compares only rounds",
            right().slots(
                (0, BTreeMap::new()),
                |(round, votes), ballot, _| {
                    (*round <= ballot.round)
                        .then(|| *round = ballot.round)
                        .map(|()| votes.clone().into_iter().collect())
                },
                |(round, votes), slot, vote| {
                    (*round <= vote.ballot.round)
                        .then(|| *round = vote.ballot.round)
                        .map(|()| votes.insert(slot, vote))
                        .is_some()
                },
            ),
        ),
        (
            "slots: reports 50 votes",
            changed!(prepare: move |state, ballot, from| Some(prepare(state, ballot, from)?.into_iter().take(50).collect())),
        ),
        (
            "deliver: trusts each vote in a late slot",
            changed!(on_mark: move |log, leader, below| {
                let late = log.votes().clone().into_iter().filter(|(slot, _)| (7..below.0).contains(&slot.0));
                late.for_each(|(slot, vote)| log.learn(slot, vote.value));
                on_mark(log, leader, below)
            }),
        ),
        (
            "once: has room for ten clients",
            changed!(apply: move |table, leads, it, text| apply(table, leads, Numbered { client: it.client.min('J'), ..it }, text)),
        ),
        (
            "read: does not wait in a late takeover",
            changed!(on_read: move |reads, leader, read| {
                let taken_over = leader.taken_over.min(Slot(3));
                on_read(reads, &Leader { taken_over, ..*leader }, read)
            }),
        ),
        (
            "read: has room for ten reads",
            changed!(on_read: move |reads, leader, read| {
                if 10 < leader.next_question { Step::AskQuorum } else { on_read(reads, leader, read) }
            }),
        ),
        (
            "members: forgets a change after twenty slots",
            changed!(voters: move |slot, log, alpha| {
                let chosen = log.chosen.clone().split_off(&Slot(slot.0.saturating_sub(alpha + 20)));
                voters(slot, &Log { chosen: &chosen, ..*log }, alpha)
            }),
        ),
    ]
}

/// Answers that are right unless a number is large, or the voters are unusual.
fn far() -> Vec<(&'static str, Rules)> {
    let ignoring = |is_ignored: fn(&Log<'_>, NodeSet) -> bool| {
        changed!(voters: move |slot, log, alpha| {
            let mut chosen = log.chosen.clone();
            chosen.retain(|_, value| !new_voters(value).is_some_and(|voters| is_ignored(log, voters)));
            voters(slot, &Log { chosen: &chosen, ..*log }, alpha)
        })
    };
    let narrow = |Promise { node, votes }: &Promise| {
        let mut votes = votes.clone();
        votes.values_mut().for_each(|vote| vote.ballot.round %= 1 << 32);
        Promise { node: *node, votes }
    };
    vec![
        (
            "slots: has room for eight nodes in a round",
            right().slots(
                (0, BTreeMap::new()),
                |(promised, votes), ballot, _| raises(promised, ballot).then(|| votes.clone().into_iter().collect()),
                |(promised, votes), slot, vote| {
                    raises(promised, vote.ballot).then(|| votes.insert(slot, vote)).is_some()
                },
            ),
        ),
        (
            "slots: keeps 16 bits of a slot",
            changed!(accept: move |state, slot, vote| accept(state, Slot(slot.0 % (1 << 16)), vote)),
        ),
        (
            "takeover: keeps 32 bits of a round",
            changed!(take_over: move |from, promises| take_over(from, &promises.iter().map(narrow).collect::<Vec<_>>())),
        ),
        (
            "deliver: looks at ten slots for each mark",
            changed!(on_mark: move |log, leader, below| on_mark(log, leader, below.min(Slot(log.next.0 + 10)))),
        ),
        (
            "deliver: looks at 40 slots for each mark",
            changed!(on_mark: move |log, leader, below| on_mark(log, leader, below.min(Slot(log.next.0 + 40)))),
        ),
        (
            "read: keeps 32 bits of a name",
            changed!(on_read: move |reads, leader, read| on_read(reads, leader, read % (1 << 32))),
        ),
        ("members: never changes back", ignoring(|log, voters| voters == log.first_voters)),
        ("members: keeps the number of voters", ignoring(|log, voters| voters.len() != log.first_voters.len())),
        (
            "members: takes three promises as enough",
            changed!(may_propose: move |voters, promised| {
                may_propose(voters, promised) || 3 <= voters.intersection(promised).len()
            }),
        ),
    ]
}

/// Promises a ballot unless it is too low. Both are packed into one number.
fn raises(promised: &mut u64, ballot: Ballot) -> bool {
    let packed = 8 * ballot.round + u64::from(ballot.node.0);
    *promised = packed.max(*promised);
    *promised == packed
}

#[test]
fn each_fails_with_a_run() {
    let mut text = String::new();
    for (name, rules) in [idle(), mistaken(), late(), far()].concat() {
        let verdict = judge_log(name.split(':').next().unwrap(), &rules);
        let shown = verdict.shown.as_ref().unwrap_or_else(|| panic!("{name}: {verdict:?}"));
        // The saved run is a script for any node of the labs, and the solutions do no harm in it.
        let own = Script::parse(&shown.own).expect(name);
        let correct = own.corrected(world(&own.header, &right())).replay(world(&own.header, &right()), &mut ());
        assert_eq!(correct.expect(name).violated, [], "{name}");
        assert!(verdict.text().lines().count() <= 48, "{name}: {}", verdict.text());
        _ = writeln!(text, "{name}\n    {}.\n    {}", verdict.mistake.expect(name), verdict.consequence);
    }
    golden("tests/log/unknown.txt", &text);
}

#[test]
fn a_change_that_has_lost_does_not_count() {
    let rules = changed!(voters: move |slot, log, alpha| {
        let changes = log.votes.iter().map(|(slot, vote)| (*slot, vote.value.clone())).filter(|(_, it)| new_voters(it).is_some());
        voters(slot, &Log { chosen: &log.chosen.clone().into_iter().chain(changes).collect(), ..*log }, alpha)
    });
    let mistake = judge_log("members", &rules).mistake.expect("a mistake");
    assert!(mistake.contains("no chosen change has replaced"), "{mistake}");
}
