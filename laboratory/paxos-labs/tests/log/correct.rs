//! Tests that the grader for labs 7 to 12 accepts correct answers that behave differently from the solutions.

use std::collections::{HashMap, HashSet};

use paxos_lab_log::{
    Entry, Rules, Vote, WRONG,
    members::new_voters,
    read::{ReadId, Step},
};
use paxos_labs::judge_log;
use paxos_messages::{Ballot, Slot};
use paxos_process::NodeId;

/// A lab's name, and a function that replaces that lab's rules with an alternative answer.
pub type Answer = (&'static str, fn(Rules) -> Rules);

pub const CORRECT_ANSWERS: [Answer; 9] = [
    ("slots", promises_only_requested_slots),
    ("slots", keeps_all_votes),
    ("slots", raises_the_promise_in_one_slot),
    ("takeover", ends_with_a_no_op),
    ("deliver", fetches_everything),
    ("deliver", handles_one_slot_per_call),
    ("once", remembers_every_reply),
    ("read", waits_for_the_takeover),
    ("members", looks_back_only_to_the_last_change),
];

/// Each promise only covers the slots that its `Prepare` requested.
fn promises_only_requested_slots(rules: Rules) -> Rules {
    rules.slots(
        (Vec::<(Slot, Ballot)>::new(), Vec::<(Slot, Vote)>::new()),
        |(promises, votes), ballot, from| {
            let is_highest = promises.iter().all(|(_, promised)| *promised <= ballot);
            if !is_highest {
                return None;
            }
            promises.push((from, ballot));
            Some(votes.clone())
        },
        |(promises, votes), slot, vote| {
            let is_allowed = promises.iter().all(|(from, promised)| slot < *from || *promised <= vote.ballot);
            if is_allowed {
                votes.push((slot, vote));
            }
            is_allowed
        },
    )
}

/// Keeps and reports every vote, including superseded ones. It also refuses a retransmitted `Prepare`.
fn keeps_all_votes(rules: Rules) -> Rules {
    rules.slots(
        (None::<Ballot>, HashSet::<(Slot, Vote)>::new()),
        |(promised, votes), ballot, _| {
            if Some(ballot) <= *promised {
                return None;
            }
            *promised = Some(ballot);
            Some(votes.iter().cloned().collect())
        },
        |(promised, votes), slot, vote| {
            let is_allowed = Some(vote.ballot) >= *promised;
            if is_allowed {
                votes.insert((slot, vote));
            }
            is_allowed
        },
    )
}

/// A vote only raises the promise for its own slot.
fn raises_the_promise_in_one_slot(rules: Rules) -> Rules {
    rules.slots(
        (None::<Ballot>, HashMap::<Slot, Vote>::new()),
        |(promised, votes), ballot, _| {
            *promised = Some(ballot).max(*promised);
            (*promised == Some(ballot)).then(|| votes.clone().into_iter().collect())
        },
        |(promised, votes), slot, vote| {
            let min_ballot = votes.get(&slot).map(|last| last.ballot).max(*promised);
            let is_allowed = Some(vote.ballot) >= min_ballot;
            if is_allowed {
                votes.insert(slot, vote);
            }
            is_allowed
        },
    )
}

/// Proposes an extra no-op after the takeover.
fn ends_with_a_no_op(rules: Rules) -> Rules {
    let take_over = Rules::correct().take_over;
    rules.takeover(move |from, promises| {
        let mut values = take_over(from, promises);
        values.insert(Slot(from.0 + values.len() as u64), Entry::Noop);
        values
    })
}

/// Fetches every slot that the leader reports as chosen, instead of using its own votes. It also skips no-ops only once
/// a command follows them.
fn fetches_everything(rules: Rules) -> Rules {
    rules.deliver(
        |_, _, below| (0..below.0).rev().map(Slot).collect(),
        |log| {
            let slot = log.next.and_later().find(|slot| log.chosen().get(slot) != Some(&Entry::Noop))?;
            let Entry::Command(command) = *log.chosen().get(&slot)? else { return None };
            log.next = slot.next();
            Some((slot, command))
        },
    )
}

/// Fetches only the first missing slot, and advances by one slot per call even if that slot holds a no-op.
fn handles_one_slot_per_call(rules: Rules) -> Rules {
    let on_mark = Rules::correct().on_mark;
    rules.deliver(
        move |log, leader, below| on_mark(log, leader, below).into_iter().take(1).collect(),
        |log| {
            let slot = log.next;
            let value = log.chosen().get(&log.next)?.clone();
            log.next = slot.next();
            if let Entry::Command(command) = value { Some((slot, command)) } else { None }
        },
    )
}

/// Stores the reply to every command, not only to each client's latest one.
fn remembers_every_reply(rules: Rules) -> Rules {
    rules.once(
        HashMap::<(char, u64), String>::new(),
        |table, is_leader, command, text| {
            let reply = table.entry((command.client, command.number)).or_insert_with(|| {
                text.push(command.letter);
                text.clone()
            });
            is_leader.then(|| reply.clone())
        },
        |table, text| (table.clone(), text.to_owned()),
    )
}

/// Lets reads wait during the takeover instead of rejecting them. It also counts the leader immediately, and counts a
/// confirmation only for the read for which it was requested.
fn waits_for_the_takeover(rules: Rules) -> Rules {
    rules.read(
        HashMap::<u64, (ReadId, HashSet<NodeId>)>::new(),
        |reads, leader, read| {
            reads.insert(leader.next_question, (read, HashSet::from([leader.id])));
            Step::AskQuorum
        },
        |reads, leader, from, question| {
            reads.entry(question).and_modify(|(_, nodes)| _ = nodes.insert(from));
            if leader.executed < leader.taken_over {
                return Vec::new();
            }

            let confirmed_reads = reads.values().filter(|(_, nodes)| leader.is_quorum(nodes.iter().copied().collect()));
            confirmed_reads.map(|(read, _)| *read).collect()
        },
    )
}

/// Ignores holes before the last relevant change, and accepts promises from exactly half of the voters.
fn looks_back_only_to_the_last_change(rules: Rules) -> Rules {
    rules.members(
        |slot, log, alpha| {
            for earlier in (0..(slot.0 + 1).saturating_sub(alpha)).rev() {
                if let Some(voters) = new_voters(log.chosen.get(&Slot(earlier))?) {
                    return Some(voters);
                }
            }
            Some(log.first_voters)
        },
        |voters, promised| 2 * voters.difference(promised).len() <= voters.len(),
    )
}

#[test]
fn every_correct_answer_passes() {
    for (lab, answer) in CORRECT_ANSWERS {
        crate::assert_passes(lab, &answer(Rules::correct()));
    }
}

/// The grader takes only one lab's rules from its argument, so it is enough to test one wrong version per lab.
#[test]
fn answers_to_other_labs_do_not_change_the_verdict() {
    let first_of_each_lab = WRONG.chunk_by(|one, next| one.lab == next.lab).map(|versions| &versions[0]);
    for wrong in first_of_each_lab {
        let other_answers = CORRECT_ANSWERS.iter().rev().filter(|(lab, _)| *lab != wrong.lab);
        let rules = other_answers.fold((wrong.rules)(), |rules, (_, answer)| answer(rules));

        let mistake = judge_log(wrong.lab, &rules).mistake.expect(wrong.name);
        assert!(wrong.script.starts_with(&format!("# {mistake}.")), "{}: {mistake}", wrong.name);
    }
}
