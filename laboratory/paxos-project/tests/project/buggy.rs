//! Checks that the grader detects typical bugs, each implemented as a small change to `paxos-small`, the book's
//! replicated log. A *design* is a node implementation, and a *verdict* is the grader's report on a failed stage.

use std::{collections::BTreeSet, time::Duration};

use paxos_project::{Ballot, Command, Design, Event, Failed, Judge, NodeId, NodeSet, Out, Slot, Stage};
use paxos_small::{
    Effects, Message, Record, Votes,
    messages::{
        Vote,
        multi::{self, Entry},
    },
};

use crate::{
    assert_golden_verdict, assert_passes, checked_verdict,
    correct::{Change, Input, Log, Modified, Timer, override_election_timeout},
    seeds,
};

/// Defines a buggy design from its extra state and its step function, along with a test that it fails in `$stage` and
/// passes all earlier stages. The test's name is also the name of its golden file in `tests/verdicts`.
macro_rules! buggy_design {
    ($name:ident, $stage:ident, $state:ty, |$extra:pat_param, $log:ident, $event:ident, $out:pat_param| $step:expr) => {
        #[test]
        fn $name() {
            #[derive(Default)]
            struct Buggy($state);
            impl Change for Buggy {
                fn step(&mut self, $log: &mut Log, $event: Input, $out: &mut Out<Modified<Self>>) -> Effects<Command> {
                    let $extra = &mut self.0;
                    $step
                }
            }
            assert_detected::<Buggy>(stringify!($name), Stage::$stage);
        }
    };
}

/// Checks that several seeds all detect the bug in `stage`, that the verdict matches its golden file, and that the
/// earlier stages pass.
fn assert_detected<C: Change>(name: &str, stage: Stage) {
    let first_failure = |seed| Judge::new(Design::of::<Modified<C>>(), seed).first_failure(stage);
    let first_failures: Vec<_> = (0..5 * seeds().end).map(first_failure).collect();
    let run_counts: Vec<u64> = first_failures.iter().flatten().map(|index| index + 1).collect();
    let mean = run_counts.iter().sum::<u64>() / run_counts.len().max(1) as u64;

    println!(
        "{name}: {} of {} seeds, after {mean} runs on average, at most {:?}",
        run_counts.len(),
        first_failures.len(),
        run_counts.iter().max()
    );

    assert!(!first_failures.contains(&None), "{first_failures:?}");
    assert_golden_verdict(name, &checked_verdict::<Modified<C>>(stage));
    assert_passes::<Modified<C>>(&Stage::ALL[..stage as usize - 1]);
}

// Each vote also counts for a second node.
buggy_design!(delivers_with_half_of_the_votes, Agree, (), |_, log, event, _| {
    let mut effects = log.step(event.clone());
    if let Event::Receive { message: message @ Message::Accepted { .. }, .. } = event {
        let from = log.nodes.without(log.id).iter().last().unwrap();
        log.step_into(Event::Receive { from, message }, &mut effects);
    }
    effects
});

buggy_design!(keeps_only_its_own_votes, FailOver, Votes<Command>, |own_votes, log, event, _| step_with_own_votes(
    own_votes, log, event
));

buggy_design!(hides_behind_a_long_timeout, FailOver, Votes<Command>, |own_votes, log, event, out| {
    let mut effects = step_with_own_votes(own_votes, log, event);
    override_election_timeout(9_000, &mut effects, out);
    effects
});

/// Runs a step in which any promise reports this node's own votes instead of the sender's.
fn step_with_own_votes(own_votes: &mut Votes<Command>, log: &mut Log, event: Input) -> Effects<Command> {
    let effects = log.step(match event {
        Event::Receive { from, message: Message::Promise { ballot, .. } } => {
            Event::Receive { from, message: Message::Promise { ballot, votes: own_votes.clone() } }
        }
        event => event,
    });

    for record in &effects.records {
        if let Record::Accepted(slot, vote) = record {
            own_votes.insert(*slot, vote.clone());
        }
    }
    effects
}

buggy_design!(has_a_fixed_leader, FailOver, (), |_, log, event, _| match event {
    Event::Timeout(_) if log.id != NodeId(1) => Effects::new(),
    event => log.step(event),
});

buggy_design!(leaves_a_hole, FailOver, (), |_, log, event, _| {
    let mut effects = log.step(event);

    effects.sends.retain(|sent| !matches!(sent.message, Message::Accept { value: Entry::Noop, .. }));
    effects
});

// This leader retransmits a proposal only from its second heartbeat on. Otherwise, votes would already be duplicated in
// stage 1.
buggy_design!(counts_a_vote_twice, BadNetwork, BTreeSet<(NodeId, Message<Command>)>, |seen_messages, log, event, _| {
    match event {
        Event::Receive { from, message: message @ Message::Accepted { .. } } => {
            let mut senders = [from].into_iter().chain(log.nodes);
            let sender = senders.find(|sender| seen_messages.insert((*sender, message.clone()))).unwrap_or(from);
            log.step(Event::Receive { from: sender, message })
        }
        Event::Timeout(_) => {
            let mut effects = log.step(event);
            effects.sends.retain(|sent| {
                !matches!(sent.message, Message::Accept { .. }) || !seen_messages.insert((log.id, sent.message.clone()))
            });
            effects
        }
        event => log.step(event),
    }
});

buggy_design!(counts_votes_across_ballots, BadNetwork, (), |_, log, event, _| match (event, log.replica.leads()) {
    (Event::Receive { from, message: Message::Accepted { slot, .. } }, Some(ballot)) => {
        log.step(Event::Receive { from, message: Message::Accepted { ballot, slot } })
    }
    (event, _) => log.step(event),
});

buggy_design!(counts_promises_across_ballots, BadNetwork, Option<Ballot>, |own_ballot, log, event, _| {
    let effects = log.step(match (event, *own_ballot) {
        (Event::Receive { from, message: Message::Promise { votes, .. } }, Some(ballot)) => {
            Event::Receive { from, message: Message::Promise { ballot, votes } }
        }
        (event, _) => event,
    });

    if let Some(Message::Prepare { ballot, .. }) = effects.sends_after_sync.first().map(|sent| &sent.message) {
        *own_ballot = Some(*ballot);
    }
    effects
});

// Reversing the rounds makes the lowest vote look like the highest.
buggy_design!(keeps_the_lowest_vote, BadNetwork, (), |_, log, event, _| match event {
    Event::Receive { from, message: Message::Promise { ballot, mut votes } } => {
        for Vote { ballot, .. } in votes.values_mut() {
            ballot.round = 1_000 - ballot.round;
        }
        log.step(Event::Receive { from, message: Message::Promise { ballot, votes } })
    }
    event => log.step(event),
});

// The timed runs don't find the next three bugs with every seed, so these test the untimed search.
buggy_design!(promises_omit_no_ops, BadNetwork, (), |_, log, event, _| {
    step_with_altered_promise(log, event, |votes| votes.retain(|_, vote| vote.value != Entry::Noop))
});

buggy_design!(promises_have_a_hundred_votes, BadNetwork, (), |_, log, event, _| {
    step_with_altered_promise(log, event, |votes| *votes = votes.clone().into_iter().take(100).collect())
});

buggy_design!(compares_only_rounds, BadNetwork, (), |_, log, event, _| {
    step_with_altered_promise(log, event, |votes| votes.values_mut().for_each(|vote| vote.ballot.node = NodeId(1)))
});

/// Runs a step in which `change` alters the votes that a promise reports.
fn step_with_altered_promise(log: &mut Log, mut event: Input, change: fn(&mut Votes<Command>)) -> Effects<Command> {
    if let Event::Receive { message: Message::Promise { votes, .. }, .. } = &mut event {
        change(votes);
    }
    log.step(event)
}

/// In these verdicts, both leaders have proper quorums, and the bug is in a promise that isn't necessarily the last
/// one.
#[test]
fn verdict_shows_every_message_of_the_deciding_quorums() {
    for verdict in [
        include_str!("../verdicts/keeps_the_lowest_vote.txt"),
        include_str!("../verdicts/promises_omit_no_ops.txt"),
        include_str!("../verdicts/compares_only_rounds.txt"),
    ] {
        let majority = if verdict.contains("with 5 nodes") { 3 } else { 2 };
        let deliveries = verdict.lines().skip(4).filter(|row| row.contains(" delivers "));
        let leaders: Vec<&str> = deliveries.filter_map(|row| row.split_whitespace().rev().nth(2)).collect();
        assert_eq!(leaders.len(), 2, "{verdict}");

        for leader in leaders {
            for kind in [": Promise", ": Accepted"] {
                let rows = verdict.lines().filter(|row| row.contains(kind));
                let senders = rows.filter_map(|row| {
                    let (before_arrow, _) = row.split_once(&format!(" → {leader}"))?;
                    before_arrow.rsplit(' ').next()
                });
                assert!(senders.collect::<BTreeSet<_>>().len() >= majority, "{leader}{kind}: {verdict}");
            }
        }
    }
}

#[test]
fn seeds_add_runs_only_to_stages_with_a_search() {
    #[derive(Default)]
    struct Buggy;
    impl Change for Buggy {
        fn step(&mut self, log: &mut Log, event: Input, _: &mut Out<Modified<Self>>) -> Effects<Command> {
            step_with_altered_promise(log, event, Votes::clear)
        }
    }

    let failing_runs = |stage| -> BTreeSet<String> {
        let grade = |seed| Judge::new(Design::of::<Modified<Buggy>>(), seed).stage(stage, false, Duration::MAX);
        (0..10).map(|seed| grade(seed).expect_err("the stage fails").saved).collect()
    };

    assert_eq!(failing_runs(Stage::FailOver).len(), 1);
    assert_eq!(failing_runs(Stage::BadNetwork).len(), 10);
}

buggy_design!(never_repeats, BadNetwork, (), |_, log, event, _| {
    let is_timeout = matches!(event, Event::Timeout(_));
    let mut effects = log.step(event);
    effects.sends.retain(|sent| !is_timeout || !matches!(sent.message, Message::Accept { .. }));
    effects
});

// After three campaigns without a leader, a candidate no longer waits long enough for its promises.
buggy_design!(duels_without_end, BadNetwork, u32, |campaign_count, log, event, out| {
    *campaign_count += u32::from(event == Event::Timeout(Timer::Log(multi::Timer::Election)));
    let mut effects = log.step(event);

    if effects.sends.iter().any(|sent| matches!(sent.message, Message::Alive { .. } | Message::Heartbeat { .. })) {
        *campaign_count = 0;
    } else if *campaign_count >= 3 {
        override_election_timeout(5, &mut effects, out);
    }
    effects
});

buggy_design!(answers_before_the_sync, Restart, (), |_, log, event, _| {
    let mut effects = log.step(event);
    let votes = effects.sends_after_sync.extract_if(.., |sent| matches!(sent.message, Message::Accepted { .. }));
    effects.sends.extend(votes);
    effects
});

buggy_design!(counts_its_own_vote_before_the_sync, Restart, (), |_, log, event, _| {
    let mut effects = log.step(event);
    let this_node = NodeSet::only(log.id);
    let is_vote = |message: &_| matches!(message, Message::Accepted { .. });

    let own_votes = effects.sends_after_sync.extract_if(.., |sent| sent.to == this_node && is_vote(&sent.message));
    effects.sends.extend(own_votes);
    effects
});

buggy_design!(reuses_a_ballot, Restart, (), |_, log, event, _| {
    let mut effects = log.step(event);
    let prepares = effects.sends_after_sync.extract_if(.., |sent| matches!(sent.message, Message::Prepare { .. }));
    effects.sends.extend(prepares);
    effects
});

buggy_design!(forgets_its_promise, Restart, (), |_, log, event, _| {
    let mut effects = log.step(event);
    effects.records.retain(|record| !matches!(record, Record::Promised(ballot) if ballot.node != log.id));
    effects
});

// One record marks a slot as chosen and the next one adds its value, so a crash between them leaves a no-op.
buggy_design!(needs_two_records_together, Restart, (), |_, log, event, _| {
    let mut effects = log.step(event);
    for record in std::mem::take(&mut effects.records) {
        if let Record::Learned(slot, _) = &record {
            effects.records.push(Record::Learned(*slot, Entry::Noop));
        }
        effects.records.push(record);
    }
    effects
});

buggy_design!(prepares_for_each_command, Economy, BTreeSet<Command>, |waiting_commands, log, event, _| {
    let mut effects = Effects::new();
    match event {
        Event::Request(command) if log.replica.leads().is_some() => {
            waiting_commands.insert(command);
            log.step_into(Event::Timeout(Timer::Log(multi::Timer::Election)), &mut effects);
        }
        event => log.step_into(event, &mut effects),
    }

    while let Some(command) = log.replica.leads().and_then(|_| waiting_commands.pop_first()) {
        log.step_into(Event::Request(command), &mut effects);
    }
    effects
});

// The log travels in a promise, the only message that can carry many slots. Followers ignore it.
buggy_design!(sends_the_whole_log, Economy, Votes<Command>, |all_votes, log, event, _| {
    let mut effects = log.step(event);
    if let Some(Message::Accept { ballot, slot, value }) = effects.sends.first().map(|sent| sent.message.clone()) {
        all_votes.insert(slot, Vote { ballot, value });
        effects.send(log.nodes.without(log.id), Message::Promise { ballot, votes: all_votes.clone() });
    }
    effects
});

#[test]
fn message_count_and_byte_growth_are_limited() {
    let expectation = |failed: Failed| failed.story.lines().next().unwrap().to_owned();

    let many_messages = checked_verdict::<Modified<Chatty<30, 0>>>(Stage::Economy);
    assert!(expectation(many_messages).contains("at most 60 messages"));

    let growing_messages = checked_verdict::<Modified<Chatty<1, 20>>>(Stage::Economy);
    assert!(expectation(growing_messages).contains("cost of the first commands"));
}

#[test]
fn slow_commands_are_explained_if_several_nodes_lead() {
    let failed = checked_verdict::<Modified<Forwarding>>(Stage::Economy);
    assert!(failed.mistake.ends_with("ms, and `leads` returns true on n1, n2 and n3"), "{}", failed.mistake);
    assert!(failed.story.contains("without forwarding"), "{}", failed.story);
}

/// Every node claims to lead but forwards commands to n1, in a `Learn` message for the highest possible slot.
#[derive(Default)]
struct Forwarding;

impl Change for Forwarding {
    fn step(&mut self, log: &mut Log, event: Input, out: &mut Out<Modified<Self>>) -> Effects<Command> {
        match event {
            Event::Request(command) => {
                let message = Message::Learn { slot: Slot(u64::MAX), value: Entry::Command(command) };
                out.send(NodeSet::only(NodeId(1)), message);
                Effects::new()
            }
            Event::Receive {
                message: Message::Learn { slot: Slot(u64::MAX), value: Entry::Command(command) }, ..
            } => log.step(Event::Request(command)),
            Event::Timeout(_) if log.id != NodeId(1) => Effects::new(),
            event => log.step(event),
        }
    }

    fn leads(_: &Log) -> bool {
        true
    }
}

/// For each command, the leader also sends each follower `COPIES` messages that contain every `STRIDE`th vote in its
/// log, or no votes if `STRIDE` is 0.
#[derive(Default)]
struct Chatty<const COPIES: u64, const STRIDE: u64> {
    votes: Votes<Command>,
}

impl<const COPIES: u64, const STRIDE: u64> Change for Chatty<COPIES, STRIDE> {
    fn step(&mut self, log: &mut Log, event: Input, _: &mut Out<Modified<Self>>) -> Effects<Command> {
        let mut effects = log.step(event);
        if let Some(Message::Accept { ballot, slot, value }) = effects.sends.first().map(|sent| sent.message.clone()) {
            if slot.0.checked_rem(STRIDE) == Some(0) {
                self.votes.insert(slot, Vote { ballot, value });
            }

            let message = Message::Promise { ballot, votes: self.votes.clone() };
            for _ in 0..COPIES {
                effects.send(log.nodes.without(log.id), message.clone());
            }
        }
        effects
    }
}
