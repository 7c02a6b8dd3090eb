//! Lab 9: what a follower may learn and execute. It may fetch more than it needs, and step over no-ops early or late.

use paxos_lab_log::{Command, Entry, Rules, deliver::Log};
use paxos_messages::{Ballot, Slot};

use super::long::{each, elect, script, without_n3};
use super::remarks::{
    ALL_BALLOTS, BALLOTS, Cases, Finding,
    Kind::{Harmful, Idle, Unsafe},
    Lab, Remarks, named, nth_ballot, quoted, sequences, vote,
};
use crate::{
    far::{Draw, LENGTHS},
    notes::listed,
};

pub(super) const LAB: Lab = Lab {
    name: "deliver",
    watch,
    cases,
    requests: &["propose x", "propose y", "propose z"],
    scripts: &[],
    long,
    begins: &[],
    danger: "Other nodes may execute a different command in this slot and end up with a different text.",
};

/// n2 must learn `many` slots from one mark, and n3 must fetch them. Or n1 learns them behind a hole.
fn long(many: usize) -> Vec<String> {
    let choose =
        |slot| format!("request n1 propose y\ndeliver n1 n2 Accept b1.1 s{0}\ndeliver n2 n1 Accepted\n", slot + 1);
    let hole = format!("{}request n1 propose x\n{}", elect(1, &[2]), each(many, choose));
    vec![script("3", &(without_n3(many) + &"drop n1 n3 Accept\n".repeat(many))), script("3", &hole)]
}

fn watch(rules: Rules, remarks: Remarks) -> Rules {
    let (Rules { on_mark, next_command, .. }, also) = (rules, remarks.clone());
    Rules::correct().deliver(
        move |log, leader, below| {
            let before = log.clone();
            let fetch = on_mark(log, leader, below);
            remarks.judge(|| guessed(&before, log, leader, below).or_else(|| moved(before.next, log)));
            remarks.judge(|| {
                let missing =
                    (0..below.0).map(Slot).find(|slot| !log.chosen().contains_key(slot) && !fetch.contains(slot))?;
                // The leader sends all values from the first requested slot on.
                let text = format!(
                    "was told that {missing} is chosen (`chosen below {below}`), but did not learn or fetch its value"
                );
                fetch.iter().all(|slot| missing < *slot).then_some((Idle, text))
            });
            fetch
        },
        move |log| {
            let (before, known) = (log.next, log.chosen().len());
            let next = next_command(log);
            let learned = (known < log.chosen().len())
                .then(|| (Unsafe, "learned a value in `next_command` instead of `on_mark`".to_owned()));
            also.judge(|| learned.or_else(|| judge_next(before, log, next)));
            next
        },
    )
}

fn guessed(before: &Log, log: &Log, leader: Ballot, below: Slot) -> Finding {
    log.chosen().iter().filter(|(slot, _)| !before.chosen().contains_key(slot)).find_map(|(slot, value)| {
        let why = match log.votes().get(slot).filter(|vote| vote.value == *value) {
            _ if below <= *slot => format!(", although the leader's `chosen below {below}` does not cover {slot}"),
            Some(vote) if vote.ballot == leader => return None,
            Some(vote) => format!(
                " from its vote in {}, although the `chosen below {below}` came from a different ballot, {leader}",
                vote.ballot
            ),
            None => ", although it had not voted for this value".to_owned(),
        };
        Some((Unsafe, format!("learned {} in {slot}{why}", quoted(value))))
    })
}

/// The first slot from `from` on that is a hole or has a command.
fn after_no_ops(from: Slot, log: &Log) -> Slot {
    from.and_later().find(|slot| log.chosen().get(slot) != Some(&Entry::Noop)).unwrap_or(from)
}

/// Without a command, `log.next` may move only over no-ops.
fn moved(from: Slot, log: &Log) -> Finding {
    let due = after_no_ops(from, log);
    if log.next < from {
        let harm = "As a result, the node executes the same slot again.".to_owned();
        return Some((Harmful(harm), format!("left `log.next` at {}, a slot that it had already executed", log.next)));
    }
    (due < log.next).then(|| (Unsafe, format!("moved `log.next` past {due}, which it had not executed")))
}

fn judge_next(before: Slot, log: &Log, next: Option<(Slot, Command)>) -> Finding {
    let due = after_no_ops(before, log);
    let Some((slot, command)) = next else {
        let Some(value) = log.chosen().get(&due).filter(|_| log.next == before) else { return moved(before, log) };
        let stop = if before < due { format!("stopped at the no-op in {before}") } else { "waited".to_owned() };
        return Some((Idle, format!("{stop}, although it could execute {} in {due}", quoted(value))));
    };
    let (kind, why) = match log.chosen().get(&due) {
        _ if log.chosen().get(&slot) != Some(&Entry::Command(command)) => {
            (Unsafe, "although `log.chosen()` does not have it there".to_owned())
        }
        _ if slot == due => return moved(slot.next(), log),
        _ if slot < due => {
            (Harmful("As a result, the letter is appended twice.".to_owned()), "a second time".to_owned())
        }
        Some(value) => (Unsafe, format!("before {} in {due}", quoted(value))),
        None => (Unsafe, format!("before it had learned {due}")),
    };
    Some((kind, format!("executed `{command}` in {slot} {why}")))
}

fn cases(rules: &Rules, cases: &mut Cases) {
    // For each slot, the ballot of the node's vote, and the ballot whose value it has learned.
    let slots = [(None, None), (Some(2), None), (Some(1), None), (Some(0), None), (None, Some(0)), (Some(0), Some(1))];
    for slots in sequences(4, |_| slots.to_vec()) {
        let leaders = (0..BALLOTS.len()).filter(|leader| slots.iter().all(|(voted, _)| *voted <= Some(*leader)));
        leaders.for_each(|leader| (0..=slots.len()).for_each(|below| ask(rules, cases, &slots, leader, below)));
    }
    for (length, mut draw) in Draw::for_lengths(40) {
        // Most slots are alike, so that the node gets far before it meets another kind.
        let leader = 1 + draw.below(ALL_BALLOTS - 1);
        let (own, lower) = (Some(leader), Some(draw.below(leader)));
        let kinds = [(own, None), (lower, own), (None, None), (lower, None), (None, lower)];
        let (usual, rare) = (draw.pick(&kinds), draw.pick(&[3, length, 2 * length]));
        let slots: Vec<_> =
            (0..length).map(|_| if draw.below(rare) == 0 { draw.pick(&kinds) } else { usual }).collect();
        ask(rules, cases, &slots, leader, length - draw.pick(&[0, 1, length / 2]));
    }
    for length in LENGTHS {
        for kind in slots {
            ask(rules, cases, &vec![kind; length], 2, length);
        }
        // One command behind many no-ops.
        let chosen = (0..length as u64).map(|slot| (Slot(slot), Entry::Noop));
        let mut log = Log::new([].into(), chosen.chain([(Slot(length as u64), vote(0, 0).value)]).collect());
        let describe = || format!("the node has learned {length} no-ops followed by a command");
        cases.ask(describe, || (0..=length).for_each(|_| _ = (rules.next_command)(&mut log)));
    }
}

/// A node executes what it knows, gets a mark, and executes again. Ballots are given by their positions.
fn ask(rules: &Rules, cases: &mut Cases, slots: &[(Option<usize>, Option<usize>)], leader: usize, below: usize) {
    let each = || (0..).zip(slots);
    let votes = each().filter_map(|(slot, (voted, _))| Some((Slot(slot), vote(slot, (*voted)?))));
    let chosen = each().filter_map(|(slot, (_, won))| Some((Slot(slot), vote(slot, (*won)?).value)));
    let (log, leader) = (Log::new(votes.collect(), chosen.collect()), nth_ballot(leader));
    let describe = || {
        let votes = log.votes().iter().map(|(slot, vote)| format!("{} ({slot})", named(vote)));
        let chosen = log.chosen().iter().map(|(slot, value)| format!("{} ({slot})", quoted(value)));
        let [votes, chosen] = [listed(votes, " and ", "nothing"), listed(chosen, " and ", "nothing")];
        format!("the node has voted for {votes}, has learned {chosen}, and gets `chosen below s{below}` from {leader}")
    };
    cases.ask(describe, || {
        let execute = |log: &mut Log| (0..=slots.len()).for_each(|_| _ = (rules.next_command)(log));
        let mut log = log.clone();
        execute(&mut log);
        (rules.on_mark)(&mut log, leader, Slot(below as u64));
        execute(&mut log);
    });
}
