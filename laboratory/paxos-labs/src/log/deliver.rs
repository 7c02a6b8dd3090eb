//! Grades lab 9, which asks what a follower may learn and execute. A follower learns from the leader's *mark*, such as
//! `chosen below s5`, which Raft calls the commit index.
//!
//! A correct answer may fetch more values than it needs, and may skip no-ops either early or late.

use paxos_lab_log::{Command, Entry, Rules, deliver::Log};
use paxos_messages::{Ballot, Slot};

use super::harness::{
    BALLOT_COUNT, BALLOTS, Cases, Finding,
    Impact::{Harmful, Stall, Unsafe},
    Lab, MistakeLog, case_vote, describe_value, describe_vote, nth_ballot, sequences,
};
use super::long_runs::{choose_without_n3, elect, full_script, repeat_indexed};
use crate::{
    diagnostics::join_or,
    large_cases::{LENGTHS, SeededRng},
};

pub(super) const LAB: Lab = Lab {
    name: "deliver",
    instrument,
    run_cases,
    random_requests: &["propose x", "propose y", "propose z"],
    extra_scripts: &[],
    long_scripts,
    start_slots: &[],
    risk: "Other nodes may execute a different command in this slot and end up with a different text.",
};

/// Returns two scripts. In the first, n2 must learn `count` slots from a single mark and n3 must fetch them. In the
/// second, n1 learns them while an earlier slot is still unlearned.
fn long_scripts(count: usize) -> Vec<String> {
    let choose_slot =
        |slot| format!("request n1 propose y\ndeliver n1 n2 Accept b1.1 s{0}\ndeliver n2 n1 Accepted\n", slot + 1);
    let past_a_hole = format!("{}request n1 propose x\n{}", elect(1, &[2]), repeat_indexed(count, choose_slot));
    vec![
        full_script("3", &(choose_without_n3(count) + &"drop n1 n3 Accept\n".repeat(count))),
        full_script("3", &past_a_hole),
    ]
}

/// Wraps the student's `on_mark` and `next_command` so that every call is checked.
fn instrument(rules: Rules, mistake_log: MistakeLog) -> Rules {
    let Rules { on_mark, next_command, .. } = rules;
    let next_command_log = mistake_log.clone();
    Rules::correct().deliver(
        move |log, leader, below| {
            let log_before = log.clone();
            let slots_to_fetch = on_mark(log, leader, below);

            mistake_log.check(|| {
                check_learned_values(&log_before, log, leader, below).or_else(|| check_next_slot(log_before.next, log))
            });
            mistake_log.check(|| check_fetched_slots(log, below, &slots_to_fetch));
            slots_to_fetch
        },
        move |log| {
            let next_before = log.next;
            let learned_before = log.chosen().len();
            let result = next_command(log);

            let illegal_learning = (log.chosen().len() > learned_before)
                .then(|| (Unsafe, "learned a value in `next_command` instead of `on_mark`".to_owned()));
            next_command_log.check(|| illegal_learning.or_else(|| check_next_command(next_before, log, result)));
            result
        },
    )
}

/// Checks that `on_mark` only learned values below the mark that this node had voted for in the leader's ballot.
fn check_learned_values(log_before: &Log, log: &Log, leader: Ballot, below: Slot) -> Finding {
    let mut newly_learned = log.chosen().iter().filter(|(slot, _)| !log_before.chosen().contains_key(slot));
    newly_learned.find_map(|(slot, value)| {
        let reason = match log.votes().get(slot).filter(|vote| vote.value == *value) {
            _ if *slot >= below => format!(", although the leader's `chosen below {below}` does not cover {slot}"),
            Some(vote) if vote.ballot == leader => return None,
            Some(vote) => format!(
                " from its vote in {}, although the `chosen below {below}` came from a different ballot, {leader}",
                vote.ballot
            ),
            None => ", although it had not voted for this value".to_owned(),
        };
        Some((Unsafe, format!("learned {} in {slot}{reason}", describe_value(value))))
    })
}

/// Checks that `on_mark` has either learned or fetched every slot below the mark.
fn check_fetched_slots(log: &Log, below: Slot, slots_to_fetch: &[Slot]) -> Finding {
    let is_missing = |slot: &Slot| !log.chosen().contains_key(slot) && !slots_to_fetch.contains(slot);
    let missing = (0..below.0).map(Slot).find(is_missing)?;

    // The leader sends all values from the first requested slot on, so fetching an earlier slot is enough.
    if slots_to_fetch.iter().any(|slot| *slot <= missing) {
        return None;
    }

    let text =
        format!("was told that {missing} is chosen (`chosen below {below}`), but did not learn or fetch its value");
    Some((Stall, text))
}

/// Returns the first slot, starting at `from`, that is unlearned or contains a command.
fn skip_no_ops(from: Slot, log: &Log) -> Slot {
    from.and_later().find(|slot| log.chosen().get(slot) != Some(&Entry::Noop)).unwrap_or(from)
}

/// Checks that `log.next` has only moved forwards from `from`, and only past no-ops.
fn check_next_slot(from: Slot, log: &Log) -> Finding {
    let due_slot = skip_no_ops(from, log);
    if log.next < from {
        let harm = "As a result, the node executes the same slot again.".to_owned();
        return Some((Harmful(harm), format!("left `log.next` at {}, a slot that it had already executed", log.next)));
    }

    (log.next > due_slot).then(|| (Unsafe, format!("moved `log.next` past {due_slot}, which it had not executed")))
}

/// Checks the result of `next_command`. `next_before` is the value of `log.next` before the call.
fn check_next_command(next_before: Slot, log: &Log, result: Option<(Slot, Command)>) -> Finding {
    let due_slot = skip_no_ops(next_before, log);
    let Some((slot, command)) = result else {
        let Some(value) = log.chosen().get(&due_slot).filter(|_| log.next == next_before) else {
            return check_next_slot(next_before, log);
        };
        let action =
            if next_before < due_slot { format!("stopped at the no-op in {next_before}") } else { "waited".to_owned() };
        return Some((Stall, format!("{action}, although it could execute {} in {due_slot}", describe_value(value))));
    };

    let (impact, reason) = match log.chosen().get(&due_slot) {
        _ if log.chosen().get(&slot) != Some(&Entry::Command(command)) => {
            (Unsafe, "although `log.chosen()` does not have it there".to_owned())
        }
        _ if slot == due_slot => return check_next_slot(slot.next(), log),
        _ if slot < due_slot => {
            (Harmful("As a result, the letter is appended twice.".to_owned()), "a second time".to_owned())
        }
        Some(value) => (Unsafe, format!("before {} in {due_slot}", describe_value(value))),
        None => (Unsafe, format!("before it had learned {due_slot}")),
    };
    Some((impact, format!("executed `{command}` in {slot} {reason}")))
}

/// A slot in a test case: the ballot of the node's vote, and the ballot whose value it has learned. Both are indices
/// for [`nth_ballot`].
type SlotState = (Option<usize>, Option<usize>);

/// Tests the rules on all short logs, on long random logs, and on long uniform ones.
fn run_cases(rules: &Rules, cases: &mut Cases) {
    let slot_states: [SlotState; 6] =
        [(None, None), (Some(2), None), (Some(1), None), (Some(0), None), (None, Some(0)), (Some(0), Some(1))];
    for slots in sequences(4, |_| slot_states.to_vec()) {
        let leader_indices = (0..BALLOTS.len()).filter(|leader| slots.iter().all(|(voted, _)| *voted <= Some(*leader)));
        for leader_index in leader_indices {
            for below in 0..=slots.len() {
                run_mark_case(rules, cases, &slots, leader_index, below);
            }
        }
    }

    for (length, mut rng) in SeededRng::for_lengths(40) {
        // Most slots are in the same state, so that the node gets far into the log before it meets a different one.
        let leader_index = 1 + rng.below(BALLOT_COUNT - 1);
        let leader_ballot = Some(leader_index);
        let lower_ballot = Some(rng.below(leader_index));
        let states = [
            (leader_ballot, None),
            (lower_ballot, leader_ballot),
            (None, None),
            (lower_ballot, None),
            (None, lower_ballot),
        ];

        let usual_state = rng.pick(&states);
        let exception_odds = rng.pick(&[3, length, 2 * length]);
        let slots: Vec<_> =
            (0..length).map(|_| if rng.below(exception_odds) == 0 { rng.pick(&states) } else { usual_state }).collect();
        let below = length - rng.pick(&[0, 1, length / 2]);
        run_mark_case(rules, cases, &slots, leader_index, below);
    }

    for length in LENGTHS {
        for state in slot_states {
            run_mark_case(rules, cases, &vec![state; length], 2, length);
        }

        // A single command after many no-ops.
        let chosen = (0..length as u64).map(|slot| (Slot(slot), Entry::Noop));
        let mut log = Log::new([].into(), chosen.chain([(Slot(length as u64), case_vote(0, 0).value)]).collect());

        let describe = || format!("the node has learned {length} no-ops followed by a command");
        cases.run(describe, || {
            for _ in 0..=length {
                (rules.next_command)(&mut log);
            }
        });
    }
}

/// Runs a case in which a node executes what it can, receives a mark, and executes again.
fn run_mark_case(rules: &Rules, cases: &mut Cases, slots: &[SlotState], leader_index: usize, below: usize) {
    let numbered_slots = || (0..).zip(slots);
    let votes = numbered_slots().filter_map(|(slot, (voted, _))| Some((Slot(slot), case_vote(slot, (*voted)?))));
    let chosen =
        numbered_slots().filter_map(|(slot, (_, learned))| Some((Slot(slot), case_vote(slot, (*learned)?).value)));
    let log = Log::new(votes.collect(), chosen.collect());
    let leader = nth_ballot(leader_index);

    let describe = || {
        let votes = log.votes().iter().map(|(slot, vote)| format!("{} ({slot})", describe_vote(vote)));
        let chosen = log.chosen().iter().map(|(slot, value)| format!("{} ({slot})", describe_value(value)));
        let votes = join_or(votes, " and ", "nothing");
        let chosen = join_or(chosen, " and ", "nothing");
        format!("the node has voted for {votes}, has learned {chosen}, and gets `chosen below s{below}` from {leader}")
    };

    cases.run(describe, || {
        let execute = |log: &mut Log| {
            for _ in 0..=slots.len() {
                (rules.next_command)(log);
            }
        };

        let mut log = log.clone();
        execute(&mut log);
        (rules.on_mark)(&mut log, leader, Slot(below as u64));
        execute(&mut log);
    });
}
