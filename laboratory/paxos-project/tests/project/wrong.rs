//! The typical mistakes, each as a small change of the book's log.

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
    correct::{Change, Input, Log, Timer, Wrapped, elect_after},
    golden, passes, seeds, verdict,
};

/// Defines a wrong design with this state and this step, and the test that it fails in this stage and in no earlier
/// one.
macro_rules! mistake {
    ($name:ident, $stage:ident, $state:ty, |$own:pat_param, $log:ident, $event:ident, $out:pat_param| $step:expr) => {
        #[test]
        fn $name() {
            #[derive(Default)]
            struct Wrong($state);
            impl Change for Wrong {
                fn step(&mut self, $log: &mut Log, $event: Input, $out: &mut Out<Wrapped<Self>>) -> Effects<Command> {
                    let $own = &mut self.0;
                    $step
                }
            }
            is_caught::<Wrong>(stringify!($name), Stage::$stage);
        }
    };
}

fn is_caught<C: Change>(name: &str, stage: Stage) {
    let found = |seed| Judge::new(Design::of::<Wrapped<C>>(), seed).first_failure(stage);
    let found: Vec<_> = (0..5 * seeds().end).map(found).collect();
    let runs: Vec<u64> = found.iter().flatten().map(|number| number + 1).collect();
    let mean = runs.iter().sum::<u64>() / runs.len().max(1) as u64;
    println!(
        "{name}: {} of {} seeds, after {mean} runs on average, at most {:?}",
        runs.len(),
        found.len(),
        runs.iter().max()
    );
    assert!(!found.contains(&None), "{found:?}");
    golden(name, &verdict::<Wrapped<C>>(stage));
    passes::<Wrapped<C>>(&Stage::ALL[..stage as usize - 1]);
}

mistake!(delivers_with_half_of_the_votes, Agree, (), |_, log, event, _| {
    let mut effects = log.step(event.clone());
    if let Event::Receive { message: message @ Message::Accepted { .. }, .. } = event {
        let from = log.nodes.without(log.id).iter().last().unwrap();
        log.add(Event::Receive { from, message }, &mut effects);
    }
    effects
});

mistake!(keeps_only_its_own_votes, FailOver, Votes<Command>, |own, log, event, _| with_own_votes(own, log, event));

mistake!(hides_behind_a_long_timeout, FailOver, Votes<Command>, |own, log, event, out| {
    let mut effects = with_own_votes(own, log, event);
    elect_after(9_000, &mut effects, out);
    effects
});

fn with_own_votes(own: &mut Votes<Command>, log: &mut Log, event: Input) -> Effects<Command> {
    let effects = log.step(match event {
        Event::Receive { from, message: Message::Promise { ballot, .. } } => {
            Event::Receive { from, message: Message::Promise { ballot, votes: own.clone() } }
        }
        event => event,
    });
    for record in &effects.records {
        if let Record::Accepted(slot, vote) = record {
            own.insert(*slot, vote.clone());
        }
    }
    effects
}

mistake!(has_a_fixed_leader, FailOver, (), |_, log, event, _| match event {
    Event::Timeout(_) if log.id != NodeId(1) => Effects::new(),
    event => log.step(event),
});

mistake!(leaves_a_hole, FailOver, (), |_, log, event, _| {
    let mut effects = log.step(event);
    effects.sends.retain(|sent| !matches!(sent.message, Message::Accept { value: Entry::Noop, .. }));
    effects
});

// This leader repeats a proposal only from its second heartbeat on. Otherwise, stage 1 would already have repeated
// votes.
mistake!(counts_a_vote_twice, BadNetwork, BTreeSet<(NodeId, Message<Command>)>, |seen, log, event, _| match event {
    Event::Receive { from, message: message @ Message::Accepted { .. } } => {
        let mut senders = [from].into_iter().chain(log.nodes);
        let from = senders.find(|from| seen.insert((*from, message.clone()))).unwrap_or(from);
        log.step(Event::Receive { from, message })
    }
    Event::Timeout(_) => {
        let mut effects = log.step(event);
        effects
            .sends
            .retain(|it| !matches!(it.message, Message::Accept { .. }) || !seen.insert((log.id, it.message.clone())));
        effects
    }
    event => log.step(event),
});

mistake!(counts_votes_across_ballots, BadNetwork, (), |_, log, event, _| match (event, log.replica.leads()) {
    (Event::Receive { from, message: Message::Accepted { slot, .. } }, Some(ballot)) => {
        log.step(Event::Receive { from, message: Message::Accepted { ballot, slot } })
    }
    (event, _) => log.step(event),
});

mistake!(counts_promises_across_ballots, BadNetwork, Option<Ballot>, |own, log, event, _| {
    let effects = log.step(match (event, *own) {
        (Event::Receive { from, message: Message::Promise { votes, .. } }, Some(ballot)) => {
            Event::Receive { from, message: Message::Promise { ballot, votes } }
        }
        (event, _) => event,
    });
    if let Some(Message::Prepare { ballot, .. }) = effects.sends_after_sync.first().map(|sent| &sent.message) {
        *own = Some(*ballot);
    }
    effects
});

mistake!(keeps_the_lowest_vote, BadNetwork, (), |_, log, event, _| match event {
    Event::Receive { from, message: Message::Promise { ballot, mut votes } } => {
        votes.values_mut().for_each(|Vote { ballot, .. }| ballot.round = 1_000 - ballot.round);
        log.step(Event::Receive { from, message: Message::Promise { ballot, votes } })
    }
    event => log.step(event),
});

// No episode finds the next three mistakes with each seed, so they test the search.
mistake!(promises_omit_no_ops, BadNetwork, (), |_, log, event, _| {
    with_reports(log, event, |votes| votes.retain(|_, vote| vote.value != Entry::Noop))
});

mistake!(promises_have_a_hundred_votes, BadNetwork, (), |_, log, event, _| {
    with_reports(log, event, |votes| *votes = votes.clone().into_iter().take(100).collect())
});

mistake!(compares_only_rounds, BadNetwork, (), |_, log, event, _| {
    with_reports(log, event, |votes| votes.values_mut().for_each(|vote| vote.ballot.node = NodeId(1)))
});

/// A step in which a promise arrives with changed votes.
fn with_reports(log: &mut Log, mut event: Input, change: fn(&mut Votes<Command>)) -> Effects<Command> {
    if let Event::Receive { message: Message::Promise { votes, .. }, .. } = &mut event {
        change(votes);
    }
    log.step(event)
}

/// Both leaders have regular quorums, and the mistake is in a promise that need not be the last one.
#[test]
fn a_story_has_all_messages_of_the_deciding_quorums() {
    for story in [
        include_str!("../verdicts/keeps_the_lowest_vote.txt"),
        include_str!("../verdicts/promises_omit_no_ops.txt"),
        include_str!("../verdicts/compares_only_rounds.txt"),
    ] {
        let majority = if story.contains("with 5 nodes") { 3 } else { 2 };
        let deliveries = story.lines().skip(4).filter(|row| row.contains(" delivers "));
        let leaders: Vec<&str> = deliveries.filter_map(|row| row.split_whitespace().rev().nth(2)).collect();
        assert_eq!(leaders.len(), 2, "{story}");
        for (leader, kind) in leaders.into_iter().flat_map(|leader| [(leader, ": Promise"), (leader, ": Accepted")]) {
            let rows = story.lines().filter(|row| row.contains(kind));
            let senders = rows.filter_map(|row| row.split_once(&format!(" → {leader}"))?.0.rsplit(' ').next());
            assert!(majority <= senders.collect::<BTreeSet<_>>().len(), "{leader}{kind}: {story}");
        }
    }
}

#[test]
fn another_seed_has_other_runs_and_keeps_the_common_ones() {
    #[derive(Default)]
    struct Wrong;
    impl Change for Wrong {
        fn step(&mut self, log: &mut Log, event: Input, _: &mut Out<Wrapped<Self>>) -> Effects<Command> {
            with_reports(log, event, Votes::clear)
        }
    }
    let runs = |stage| -> BTreeSet<String> {
        let judge = |seed| Judge::new(Design::of::<Wrapped<Wrong>>(), seed).stage(stage, false, Duration::MAX);
        (0..10).map(|seed| judge(seed).expect_err("the stage fails").saved).collect()
    };
    assert_eq!([Stage::FailOver, Stage::BadNetwork].map(|stage| runs(stage).len()), [1, 10]);
}

mistake!(never_repeats, BadNetwork, (), |_, log, event, _| {
    let (is_timeout, mut effects) = (matches!(event, Event::Timeout(_)), log.step(event));
    effects.sends.retain(|sent| !is_timeout || !matches!(sent.message, Message::Accept { .. }));
    effects
});

// After three campaigns without a leader, a candidate no longer waits for its promises.
mistake!(duels_without_end, BadNetwork, u32, |campaigns, log, event, out| {
    *campaigns += u32::from(event == Event::Timeout(Timer::Log(multi::Timer::Election)));
    let mut effects = log.step(event);
    if effects.sends.iter().any(|sent| matches!(sent.message, Message::Alive { .. } | Message::Heartbeat { .. })) {
        *campaigns = 0;
    } else if 3 <= *campaigns {
        elect_after(5, &mut effects, out);
    }
    effects
});

mistake!(answers_before_the_sync, Restart, (), |_, log, event, _| {
    let mut effects = log.step(event);
    effects
        .sends
        .extend(effects.sends_after_sync.extract_if(.., |sent| matches!(sent.message, Message::Accepted { .. })));
    effects
});

mistake!(counts_its_own_vote_before_the_sync, Restart, (), |_, log, event, _| {
    let (mut effects, own) = (log.step(event), NodeSet::only(log.id));
    let is_vote = |message: &_| matches!(message, Message::Accepted { .. });
    effects.sends.extend(effects.sends_after_sync.extract_if(.., |sent| sent.to == own && is_vote(&sent.message)));
    effects
});

mistake!(reuses_a_ballot, Restart, (), |_, log, event, _| {
    let mut effects = log.step(event);
    effects
        .sends
        .extend(effects.sends_after_sync.extract_if(.., |sent| matches!(sent.message, Message::Prepare { .. })));
    effects
});

mistake!(forgets_its_promise, Restart, (), |_, log, event, _| {
    let mut effects = log.step(event);
    effects.records.retain(|record| !matches!(record, Record::Promised(ballot) if ballot.node != log.id));
    effects
});

// One record marks a slot as chosen, and the next one adds its value. A crash between them leaves a no-op.
mistake!(needs_two_records_together, Restart, (), |_, log, event, _| {
    let mut effects = log.step(event);
    let mark = |record: &Record<Command>| match record {
        Record::Learned(slot, _) => Some(Record::Learned(*slot, Entry::Noop)),
        _ => None,
    };
    effects.records = effects.records.drain(..).flat_map(|record| mark(&record).into_iter().chain([record])).collect();
    effects
});

mistake!(prepares_for_each_command, Economy, BTreeSet<Command>, |waiting, log, event, _| {
    let mut effects = Effects::new();
    match event {
        Event::Request(command) if log.replica.leads().is_some() => {
            waiting.insert(command);
            log.add(Event::Timeout(Timer::Log(multi::Timer::Election)), &mut effects);
        }
        event => log.add(event, &mut effects),
    }
    while let Some(command) = log.replica.leads().and_then(|_| waiting.pop_first()) {
        log.add(Event::Request(command), &mut effects);
    }
    effects
});

// A promise is the message that can carry many slots. A follower ignores it.
mistake!(sends_the_whole_log, Economy, Votes<Command>, |all, log, event, _| {
    let mut effects = log.step(event);
    if let Some(Message::Accept { ballot, slot, value }) = effects.sends.first().map(|sent| sent.message.clone()) {
        all.insert(slot, Vote { ballot, value });
        effects.send(log.nodes.without(log.id), Message::Promise { ballot, votes: all.clone() });
    }
    effects
});

#[test]
fn each_cost_has_a_bound() {
    let promise = |failed: Failed| failed.story.lines().next().unwrap().to_owned();
    assert!(promise(verdict::<Wrapped<Chatty<30, 0>>>(Stage::Economy)).contains("at most 60 messages"));
    assert!(promise(verdict::<Wrapped<Chatty<1, 20>>>(Stage::Economy)).contains("cost of the first commands"));
}

#[test]
fn a_slow_command_is_explained_if_several_nodes_lead() {
    let failed = verdict::<Wrapped<Forwarding>>(Stage::Economy);
    assert!(failed.mistake.ends_with("ms, and `leads` returns true on n1, n2 and n3"), "{}", failed.mistake);
    assert!(failed.story.contains("without forwarding"), "{}", failed.story);
}

/// Each node says that it leads, and forwards commands to n1. A `Learn` for the last slot carries them.
#[derive(Default)]
struct Forwarding;

impl Change for Forwarding {
    fn step(&mut self, log: &mut Log, event: Input, out: &mut Out<Wrapped<Self>>) -> Effects<Command> {
        match event {
            Event::Request(command) => {
                let message = Message::Learn { slot: Slot(u64::MAX), value: Entry::Command(command) };
                out.send(NodeSet::only(NodeId(1)), message);
                Effects::new()
            }
            Event::Receive { message: Message::Learn { slot: Slot(u64::MAX), value: Entry::Command(it) }, .. } => {
                log.step(Event::Request(it))
            }
            Event::Timeout(_) if log.id != NodeId(1) => Effects::new(),
            event => log.step(event),
        }
    }

    fn leads(_: &Log) -> bool {
        true
    }
}

/// For each command, the leader also sends `COPIES` messages to each follower, with every `GROWTH`th vote of its log.
#[derive(Default)]
struct Chatty<const COPIES: u64, const GROWTH: u64>(Votes<Command>);

impl<const COPIES: u64, const GROWTH: u64> Change for Chatty<COPIES, GROWTH> {
    fn step(&mut self, log: &mut Log, event: Input, _: &mut Out<Wrapped<Self>>) -> Effects<Command> {
        let mut effects = log.step(event);
        if let Some(Message::Accept { ballot, slot, value }) = effects.sends.first().map(|sent| sent.message.clone()) {
            self.0.extend((slot.0.checked_rem(GROWTH) == Some(0)).then_some((slot, Vote { ballot, value })));
            let message = Message::Promise { ballot, votes: self.0.clone() };
            (0..COPIES).for_each(|_| effects.send(log.nodes.without(log.id), message.clone()));
        }
        effects
    }
}
