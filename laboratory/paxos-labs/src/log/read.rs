//! Lab 11: when a leader may answer a read. During its takeover, it may refuse the read or let it wait. It may count
//! itself without its own confirmation.

use std::collections::BTreeMap;

use paxos_lab_log::{
    Rules,
    read::{Leader, ReadId, Step},
};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

use super::long::{VOTE, each, elect, exchange, script, without_n3};
use super::remarks::{
    Cases, Finding,
    Kind::{Idle, Late, Unsafe},
    Lab, Remarks, sequences,
};
use crate::{
    far::Draw,
    notes::{listed, names},
};

pub(super) const LAB: Lab = Lab {
    name: "read",
    watch,
    cases,
    requests: &["propose x", "read 1", "read 2", "read 3"],
    scripts: &[include_str!("scripts/two_nodes_down.script"), include_str!("scripts/leader_down.script")],
    long,
    begins: &[254, 65_534],
    danger: "Another leader may have acknowledged a write that this one hasn't executed, and the read would miss it.",
};

/// Many reads wait. Or a read arrives during a long takeover, or at a replaced leader.
fn long(many: usize) -> Vec<String> {
    const ASK: [&str; 2] = ["Question", "Confirm"];
    let reads = |leader| each(many, |read| format!("request n{leader} read {}\n", read + 1));
    let mut scripts = vec![script("3", &(elect(1, &[2]) + &reads(1)))];
    for done in [0, many - 1] {
        let begun = format!("{}crash n1\n{}{}", without_n3(many), elect(3, &[2]), exchange(3, &[2], VOTE).repeat(done));
        scripts.push(script("3", &format!("{begun}request n3 read 1\n{}", exchange(3, &[2], ASK))));
    }
    let old = format!("{}{}{}", elect(1, &[2]), reads(1), "deliver n1 n2 Question\n".repeat(many));
    let replaced = format!("{}request n3 propose x\n{}", elect(3, &[2]), exchange(3, &[2], VOTE));
    scripts
        .push(script("3", &format!("{old}{replaced}request n1 read 999\n{}", "deliver n2 n1 Confirm\n".repeat(many))));
    for nodes in (3..=9).filter(|nodes| *nodes <= 5 || many == 1) {
        let all: Vec<usize> = (1..=nodes).collect();
        let (minority, majority) = all.split_at((nodes - 1) / 2);
        let replaced =
            format!("{}request n{nodes} propose x\n{}", elect(nodes, majority), exchange(nodes, majority, VOTE));
        let asked = exchange(1, minority, ASK).repeat(many);
        scripts.push(script(
            &nodes.to_string(),
            &format!("request n1 campaign\nstabilize\n{replaced}{}{asked}", reads(1)),
        ));
    }
    scripts
}

/// A read that waits.
#[derive(Clone)]
struct Waiting {
    question: u64,
    /// The nodes that have confirmed this question or a later one.
    confirmed: NodeSet,
}

fn watch(rules: Rules, remarks: Remarks) -> Rules {
    let (Rules { reads, on_read, on_confirm, .. }, also) = (rules, remarks.clone());
    Rules::correct().read(
        (reads, BTreeMap::<ReadId, Waiting>::new()),
        move |(reads, waiting), leader, read| {
            let step = on_read(reads, leader, read);
            remarks.judge(|| judge_step(leader, read, step));
            if step == Step::AskQuorum {
                waiting.insert(read, Waiting { question: leader.next_question, confirmed: NodeSet::EMPTY });
            }
            step
        },
        move |(reads, waiting), leader, from, question| {
            let answered = on_confirm(reads, leader, from, question);
            waiting.retain(|read, waiting| {
                let before = waiting.confirmed;
                if waiting.question <= question {
                    waiting.confirmed.insert(from);
                }
                let is_answered = answered.contains(read);
                let last = (from, question, before.contains(from));
                also.judge(
                    || if is_answered { waiting.early(leader, *read, last) } else { waiting.late(leader, *read) },
                );
                !is_answered
            });
            answered
        },
    )
}

fn judge_step(leader: &Leader, read: ReadId, step: Step) -> Finding {
    match step {
        Step::Answer => Some((Unsafe, format!("served read {read} without confirming that it is still the leader"))),
        Step::Refuse if leader.taken_over <= leader.executed => {
            Some((Idle, format!("refused read {read}, although it is the leader and has finished its takeover")))
        }
        Step::Refuse | Step::AskQuorum => None,
    }
}

impl Waiting {
    /// Judges the answer to a read. The last argument describes the confirmation that has caused it.
    fn early(&self, leader: &Leader, read: ReadId, (from, question, is_repeated): (NodeId, u64, bool)) -> Finding {
        let when = if leader.executed < leader.taken_over {
            format!("before it had executed {}, which it had taken over from an earlier leader", leader.executed)
        } else if leader.is_quorum(self.confirmed.with(leader.id)) {
            return None;
        } else if question < self.question {
            format!("when {from} replied to q{question}, a leadership check sent before this read started")
        } else if is_repeated {
            format!(
                "after a second reply from {from}, although only {} had replied to its leadership check",
                names(self.confirmed)
            )
        } else {
            format!(
                "when only {} had replied to a leadership check sent since this read started",
                names(self.confirmed)
            )
        };
        Some((Unsafe, format!("served read {read} {when}")))
    }

    fn late(&self, leader: &Leader, read: ReadId) -> Finding {
        let is_due = leader.taken_over <= leader.executed && leader.is_quorum(self.confirmed);
        is_due.then(|| {
            let majority = names(self.confirmed);
            (Late, format!("did not serve read {read}, although a majority ({majority}) had confirmed its leadership"))
        })
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Event {
    Read(ReadId),
    Confirm(u8, u64),
    Execute,
}

fn next(events: &[Event]) -> Vec<Event> {
    let reads = events.iter().filter(|event| matches!(event, Event::Read(_))).count() as u64;
    let confirms = (1..=reads).flat_map(|question| (1..=3).map(move |node| Event::Confirm(node, question)));
    let execute = Some(Event::Execute).filter(|execute| !events.contains(execute));
    // The names of the reads fall, so that no answer can take them for the numbers of their questions.
    execute.into_iter().chain([Event::Read(9 - reads)]).chain(confirms).collect()
}

fn cases(rules: &Rules, cases: &mut Cases) {
    for events in sequences(5, next) {
        for (nodes, taken_over) in [(3, 0), (3, 1), (4, 0), (5, 0)] {
            let text = |event: &Event| match event {
                Event::Read(read) => format!("read {read} arrives"),
                Event::Confirm(node, question) => format!("n{node} confirms q{question}"),
                Event::Execute => "n1 executes s0".to_owned(),
            };
            let story = || listed(events.iter().map(text), ", ", "");
            let describe = || format!("n1 leads {nodes} nodes, `taken_over` is s{taken_over}, {}", story());
            cases.ask(describe, || {
                let (voters, taken_over, mut reads) = (NodeSet::first(nodes), Slot(taken_over), rules.reads.clone());
                let mut leader = Leader { id: NodeId(1), voters, executed: Slot(0), taken_over, next_question: 1 };
                for event in &events {
                    match *event {
                        Event::Read(read) => {
                            let asks = (rules.on_read)(&mut reads, &leader, read) == Step::AskQuorum;
                            leader.next_question += u64::from(asks);
                        }
                        Event::Confirm(_, question) if leader.next_question <= question => return,
                        Event::Confirm(node, question) => {
                            _ = (rules.on_confirm)(&mut reads, &leader, NodeId(node), question);
                        }
                        Event::Execute => leader.executed = Slot(1),
                    }
                }
            });
        }
    }
    for (length, draw) in Draw::for_lengths(30) {
        // An answer that loses reads makes these cases slow, and one failure is enough.
        if cases.failed.is_empty() {
            ask_long(rules, cases, length, draw);
        }
    }
}

/// `length` reads arrive among late and repeated confirmations, while the leader executes slots. In the end, all nodes
/// confirm the question of each waiting read again and again. So no read may be left.
fn ask_long(rules: &Rules, cases: &mut Cases, length: usize, mut draw: Draw) {
    let (nodes, executed) = (draw.pick(&[3, 3, 4, 5, 7, 9]), Slot(draw.pick(&[0, 1, 7, 254, 65_534, (1 << 32) - 2])));
    let (taken_over, voters) = (Slot(executed.0 + draw.pick(&[0, 0, 1, 3, 20])), NodeSet::first(nodes));
    let (confirms, step) = (draw.pick(&[0, 2, 8]), draw.pick(&[1, 1 << 8, 1 << 32]));
    let describe = || {
        let state = format!("`executed` is {executed} at first, `taken_over` is {taken_over}");
        format!("n1 leads {nodes} nodes, {state}, and {length} reads arrive among late and duplicate confirmations")
    };
    cases.ask_with_end(describe, || {
        let (mut reads, mut waiting) = (rules.reads.clone(), BTreeMap::new());
        let mut leader = Leader { id: NodeId(1), voters, executed, taken_over, next_question: 1 };
        for read in (1..=length as u64).rev().map(|read| read * step) {
            if (rules.on_read)(&mut reads, &leader, read) == Step::AskQuorum {
                waiting.insert(read, leader.next_question);
                leader.next_question += 1;
            }
            for _ in (0..confirms).filter(|_| 1 < leader.next_question) {
                let (from, asked) = (NodeId(1 + draw.below(nodes.into()) as u8), leader.next_question - 1);
                let age = draw.pick(&[1, 3, usize::MAX]).min(asked as usize);
                let answered = (rules.on_confirm)(&mut reads, &leader, from, asked - draw.below(age) as u64);
                waiting.retain(|read, _| !answered.contains(read));
            }
            leader.executed.0 += draw.pick(&[0, 1]);
        }
        leader.executed = leader.executed.max(taken_over);
        for _ in 0..REPETITIONS {
            for (question, from) in
                waiting.clone().into_values().rev().flat_map(|it| voters.iter().map(move |from| (it, from)))
            {
                for read in (rules.on_confirm)(&mut reads, &leader, from, question) {
                    waiting.remove(&read);
                }
            }
        }
        let (read, _) = waiting.first_key_value()?;
        Some((Idle, format!("never served read {read}, although all nodes repeatedly confirmed its question")))
    });
}

/// How often a long case repeats the questions of the reads that still wait.
const REPETITIONS: usize = 8;
