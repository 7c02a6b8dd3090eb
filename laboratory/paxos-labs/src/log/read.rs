//! Grades lab 11, which asks when a leader may serve a read. For each read, the leader sends a numbered *question*,
//! which asks the other nodes to confirm that it still leads.
//!
//! During its *takeover*, while it hasn't yet executed the slots of earlier leaders, a leader may either reject a read
//! or let it wait. It may also count itself towards the quorum without waiting for its own confirmation.

use std::collections::BTreeMap;

use paxos_lab_log::{
    Rules,
    read::{Leader, ReadId, Step},
};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

use super::harness::{
    Cases, Finding,
    Impact::{Delay, Stall, Unsafe},
    Lab, MistakeLog, sequences,
};
use super::long_runs::{ACCEPT_EXCHANGE, choose_without_n3, elect, exchange, full_script, repeat_indexed};
use crate::{
    diagnostics::{format_node_set, join_or},
    large_cases::SeededRng,
};

pub(super) const LAB: Lab = Lab {
    name: "read",
    instrument,
    run_cases,
    random_requests: &["propose x", "read 1", "read 2", "read 3"],
    extra_scripts: &[include_str!("scripts/two_nodes_down.script"), include_str!("scripts/leader_down.script")],
    long_scripts,
    start_slots: &[254, 65_534],
    risk: "Another leader may have acknowledged a write that this one hasn't executed, and the read would miss it.",
};

/// Returns scripts in which `count` reads are pending, or in which a read arrives during a long takeover or at a leader
/// that has been replaced.
fn long_scripts(count: usize) -> Vec<String> {
    const QUESTION_EXCHANGE: [&str; 2] = ["Question", "Confirm"];
    let request_reads = |leader| repeat_indexed(count, |read| format!("request n{leader} read {}\n", read + 1));
    let mut scripts = vec![full_script("3", &(elect(1, &[2]) + &request_reads(1)))];

    // A read arrives at the start of a takeover, or just before its end.
    for chosen_count in [0, count - 1] {
        let partial_takeover = format!(
            "{}crash n1\n{}{}",
            choose_without_n3(count),
            elect(3, &[2]),
            exchange(3, &[2], ACCEPT_EXCHANGE).repeat(chosen_count)
        );
        scripts.push(full_script(
            "3",
            &format!("{partial_takeover}request n3 read 1\n{}", exchange(3, &[2], QUESTION_EXCHANGE)),
        ));
    }

    // A replaced leader gets a new read, followed by confirmations for its earlier reads.
    let earlier_reads = format!("{}{}{}", elect(1, &[2]), request_reads(1), "deliver n1 n2 Question\n".repeat(count));
    let replace_leader = format!("{}request n3 propose x\n{}", elect(3, &[2]), exchange(3, &[2], ACCEPT_EXCHANGE));
    scripts.push(full_script(
        "3",
        &format!("{earlier_reads}{replace_leader}request n1 read 999\n{}", "deliver n2 n1 Confirm\n".repeat(count)),
    ));

    // Only a minority confirms the questions of a replaced leader.
    for node_count in (3..=9).filter(|node_count| *node_count <= 5 || count == 1) {
        let all_nodes: Vec<usize> = (1..=node_count).collect();
        let (minority, majority) = all_nodes.split_at((node_count - 1) / 2);
        let replace_leader = format!(
            "{}request n{node_count} propose x\n{}",
            elect(node_count, majority),
            exchange(node_count, majority, ACCEPT_EXCHANGE)
        );
        let confirmations = exchange(1, minority, QUESTION_EXCHANGE).repeat(count);
        scripts.push(full_script(
            &node_count.to_string(),
            &format!("request n1 campaign\nstabilize\n{replace_leader}{}{confirmations}", request_reads(1)),
        ));
    }

    scripts
}

/// The grader's own record of a read that is waiting for confirmations.
#[derive(Clone)]
struct PendingRead {
    /// The number of the question that the leader sent for this read.
    question: u64,
    /// The nodes that have confirmed this question or a later one.
    confirmed_by: NodeSet,
}

/// A node's reply to a question.
#[derive(Clone, Copy)]
struct Confirmation {
    from: NodeId,
    question: u64,
    is_duplicate: bool,
}

fn instrument(rules: Rules, mistake_log: MistakeLog) -> Rules {
    let Rules { reads, on_read, on_confirm, .. } = rules;
    let confirm_log = mistake_log.clone();
    Rules::correct().read(
        (reads, BTreeMap::<ReadId, PendingRead>::new()),
        move |(reads, pending_reads), leader, read| {
            let step = on_read(reads, leader, read);
            mistake_log.check(|| check_step(leader, read, step));
            if step == Step::AskQuorum {
                pending_reads
                    .insert(read, PendingRead { question: leader.next_question, confirmed_by: NodeSet::EMPTY });
            }
            step
        },
        move |(reads, pending_reads), leader, from, question| {
            let served_reads = on_confirm(reads, leader, from, question);
            pending_reads.retain(|read, pending| {
                let confirmed_before = pending.confirmed_by;
                if pending.question <= question {
                    pending.confirmed_by.insert(from);
                }

                let is_served = served_reads.contains(read);
                let confirmation = Confirmation { from, question, is_duplicate: confirmed_before.contains(from) };
                confirm_log.check(|| {
                    if is_served {
                        pending.check_served(leader, *read, confirmation)
                    } else {
                        pending.check_not_served(leader, *read)
                    }
                });
                !is_served
            });
            served_reads
        },
    )
}

/// Checks what `on_read` decided to do with a new read.
fn check_step(leader: &Leader, read: ReadId, step: Step) -> Finding {
    match step {
        Step::Answer => Some((Unsafe, format!("served read {read} without confirming that it is still the leader"))),
        Step::Refuse if leader.executed >= leader.taken_over => {
            Some((Stall, format!("refused read {read}, although it is the leader and has finished its takeover")))
        }
        Step::Refuse | Step::AskQuorum => None,
    }
}

impl PendingRead {
    /// Checks that the leader didn't serve this read too early when it received `confirmation`.
    fn check_served(&self, leader: &Leader, read: ReadId, confirmation: Confirmation) -> Finding {
        let Confirmation { from, question, is_duplicate } = confirmation;
        let circumstances = if leader.executed < leader.taken_over {
            format!("before it had executed {}, which it had taken over from an earlier leader", leader.executed)
        } else if leader.is_quorum(self.confirmed_by.with(leader.id)) {
            return None;
        } else if question < self.question {
            format!("when {from} replied to q{question}, a leadership check sent before this read started")
        } else if is_duplicate {
            format!(
                "after a second reply from {from}, although only {} had replied to its leadership check",
                format_node_set(self.confirmed_by)
            )
        } else {
            format!(
                "when only {} had replied to a leadership check sent since this read started",
                format_node_set(self.confirmed_by)
            )
        };
        Some((Unsafe, format!("served read {read} {circumstances}")))
    }

    /// Checks that the leader had a reason not to serve this read yet.
    fn check_not_served(&self, leader: &Leader, read: ReadId) -> Finding {
        let is_due = leader.executed >= leader.taken_over && leader.is_quorum(self.confirmed_by);
        is_due.then(|| {
            let majority = format_node_set(self.confirmed_by);
            (Delay, format!("did not serve read {read}, although a majority ({majority}) had confirmed its leadership"))
        })
    }
}

/// Something that happens to the leader in a short case.
#[derive(Clone, Copy, PartialEq)]
enum Event {
    Read(ReadId),
    /// The node with this ID confirms the question with this number.
    Confirm(u8, u64),
    /// The leader executes s0.
    Execute,
}

/// Returns the events that can follow `events`.
fn next_events(events: &[Event]) -> Vec<Event> {
    let read_count = events.iter().filter(|event| matches!(event, Event::Read(_))).count() as u64;
    let confirms = (1..=read_count).flat_map(|question| (1..=3).map(move |node| Event::Confirm(node, question)));
    let execute = (!events.contains(&Event::Execute)).then_some(Event::Execute);
    // Read IDs count down, so that an answer can't get away with using them as question numbers.
    execute.into_iter().chain([Event::Read(9 - read_count)]).chain(confirms).collect()
}

fn run_cases(rules: &Rules, cases: &mut Cases) {
    for events in sequences(5, next_events) {
        for (node_count, taken_over) in [(3, 0), (3, 1), (4, 0), (5, 0)] {
            let describe_event = |event: &Event| match event {
                Event::Read(read) => format!("read {read} arrives"),
                Event::Confirm(node, question) => format!("n{node} confirms q{question}"),
                Event::Execute => "n1 executes s0".to_owned(),
            };
            let describe_events = || join_or(events.iter().map(describe_event), ", ", "");
            let describe =
                || format!("n1 leads {node_count} nodes, `taken_over` is s{taken_over}, {}", describe_events());

            cases.run(describe, || {
                let voters = NodeSet::first(node_count);
                let taken_over = Slot(taken_over);
                let mut reads = rules.reads.clone();
                let mut leader = Leader { id: NodeId(1), voters, executed: Slot(0), taken_over, next_question: 1 };

                for event in &events {
                    match *event {
                        Event::Read(read) => {
                            let asks_quorum = (rules.on_read)(&mut reads, &leader, read) == Step::AskQuorum;
                            leader.next_question += u64::from(asks_quorum);
                        }
                        Event::Confirm(_, question) if question >= leader.next_question => return,
                        Event::Confirm(node, question) => {
                            _ = (rules.on_confirm)(&mut reads, &leader, NodeId(node), question);
                        }
                        Event::Execute => leader.executed = Slot(1),
                    }
                }
            });
        }
    }

    for (length, rng) in SeededRng::for_lengths(30) {
        // These cases are slow for an answer that loses reads, and one failure is enough.
        if cases.failed.is_empty() {
            run_long_case(rules, cases, length, rng);
        }
    }
}

/// Runs a case in which `length` reads arrive, mixed with late and duplicate confirmations, while the leader executes
/// slots.
///
/// At the end, all nodes repeatedly confirm the question of every pending read, so no read may remain.
fn run_long_case(rules: &Rules, cases: &mut Cases, length: usize, mut rng: SeededRng) {
    let node_count = rng.pick(&[3, 3, 4, 5, 7, 9]);
    let executed = Slot(rng.pick(&[0, 1, 7, 254, 65_534, (1 << 32) - 2]));
    let taken_over = Slot(executed.0 + rng.pick(&[0, 0, 1, 3, 20]));
    let voters = NodeSet::first(node_count);
    let confirms_per_read = rng.pick(&[0, 2, 8]);
    let id_stride = rng.pick(&[1, 1 << 8, 1 << 32]);

    let describe = || {
        let state = format!("`executed` is {executed} at first, `taken_over` is {taken_over}");
        format!(
            "n1 leads {node_count} nodes, {state}, and {length} reads arrive among late and duplicate confirmations"
        )
    };

    cases.run_with_final_check(describe, || {
        let mut reads = rules.reads.clone();
        let mut pending_questions = BTreeMap::new();
        let mut leader = Leader { id: NodeId(1), voters, executed, taken_over, next_question: 1 };

        for read in (1..=length as u64).rev().map(|read| read * id_stride) {
            if (rules.on_read)(&mut reads, &leader, read) == Step::AskQuorum {
                pending_questions.insert(read, leader.next_question);
                leader.next_question += 1;
            }

            let confirm_count = if leader.next_question > 1 { confirms_per_read } else { 0 };
            for _ in 0..confirm_count {
                let from = NodeId(1 + rng.below(node_count.into()) as u8);
                let last_question = leader.next_question - 1;
                let max_age = rng.pick(&[1, 3, usize::MAX]).min(last_question as usize);
                let question = last_question - rng.below(max_age) as u64;

                let served_reads = (rules.on_confirm)(&mut reads, &leader, from, question);
                pending_questions.retain(|read, _| !served_reads.contains(read));
            }
            leader.executed.0 += rng.pick(&[0, 1]);
        }

        leader.executed = leader.executed.max(taken_over);
        for _ in 0..FINAL_CONFIRM_ROUNDS {
            for question in pending_questions.clone().into_values().rev() {
                for from in voters {
                    let served_reads = (rules.on_confirm)(&mut reads, &leader, from, question);
                    pending_questions.retain(|read, _| !served_reads.contains(read));
                }
            }
        }

        let (read, _) = pending_questions.first_key_value()?;
        Some((Stall, format!("never served read {read}, although all nodes repeatedly confirmed its question")))
    });
}

/// How many times a long case confirms the questions of the reads that are still pending at its end.
const FINAL_CONFIRM_ROUNDS: usize = 8;
