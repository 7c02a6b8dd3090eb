//! Checks that the replicas of the *mutants*, which can each break one rule, behave exactly like the correct replicas
//! when no rule is broken. The tests run both side by side, in all runs up to a given length, and compare the effects
//! of every step.

use std::{
    fmt::{Debug, Display},
    panic,
    str::FromStr,
};

use paxos_cas::Edit;
use paxos_check::{Checkable, Limits, Verdict, check};
use paxos_messages::{Fact, Memory, Observed, Phase, Slot, Tunable, Tuning};
use paxos_mutants::{Exposure, Mutant, Subject as _, Wrong, WrongCas, WrongEpaxos, WrongFast, WrongLog, WrongRaft};
use paxos_process::{Effects, EffectsOf, EventOf, NodeId, Process};
use paxos_quorums::Quorums;

/// Asserts that the two values are equal, and returns one of them.
fn assert_same<T: PartialEq + Debug>(left: T, right: T) -> T {
    assert_eq!(left, right);
    left
}

/// Runs the correct replica `R` and the mutant `W` as one node. Both receive the same events and must produce the same
/// effects.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Lockstep<R, W> {
    reference: R,
    mutant: W,
}

impl<R, W> Lockstep<R, W> {
    const fn new(reference: R, mutant: W) -> Self {
        Self { reference, mutant }
    }
}

impl<R: Process, W> Process for Lockstep<R, W>
where
    W: Process<Message = R::Message, Record = R::Record, Timer = R::Timer, Request = R::Request, Output = R::Output>,
{
    type Message = R::Message;
    type Record = R::Record;
    type Timer = R::Timer;
    type Request = R::Request;
    type Output = R::Output;

    fn step(&mut self, event: EventOf<R>, out: &mut EffectsOf<R>) {
        let mut reference_effects = Effects::new();
        let mut mutant_effects = Effects::new();
        self.reference.step(event.clone(), &mut reference_effects);
        self.mutant.step(event.clone(), &mut mutant_effects);

        assert_eq!(reference_effects, mutant_effects, "they differ on {event:?}");
        assert!(out.is_empty(), "each step begins without effects");
        *out = reference_effects;
    }

    fn replay(&mut self, record: R::Record) {
        self.reference.replay(record.clone());
        self.mutant.replay(record);
    }

    fn checkpoint(&self) -> Vec<R::Record> {
        assert_same(self.reference.checkpoint(), self.mutant.checkpoint())
    }
}

impl<R: Observed, W> Observed for Lockstep<R, W>
where
    W: Process<Message = R::Message, Record = R::Record, Timer = R::Timer, Request = R::Request, Output = R::Output>,
    W: Observed<Decree = R::Decree>,
{
    type Decree = R::Decree;

    const GIVES_UP_VOTES: bool = R::GIVES_UP_VOTES;
    const PROMISES_EACH_SLOT: bool = R::PROMISES_EACH_SLOT;
    const HAS_OWNERS: bool = R::HAS_OWNERS;

    fn said(&self, message: &R::Message) -> Option<Fact<R::Decree>> {
        assert_same(self.reference.said(message), self.mutant.said(message))
    }

    fn told(&self, output: &R::Output) -> Option<Fact<R::Decree>> {
        assert_same(self.reference.told(output), self.mutant.told(output))
    }

    fn wanted(request: &R::Request) -> Option<R::Decree> {
        assert_same(R::wanted(request), W::wanted(request))
    }

    fn as_requested(value: &R::Decree) -> Option<R::Decree> {
        assert_same(R::as_requested(value), W::as_requested(value))
    }

    fn read(request: &R::Request) -> Option<u64> {
        assert_same(R::read(request), W::read(request))
    }

    fn implicit_values() -> Vec<R::Decree> {
        assert_same(R::implicit_values(), W::implicit_values())
    }

    fn initial_members(&self) -> Option<String> {
        assert_same(self.reference.initial_members(), self.mutant.initial_members())
    }

    fn membership_change(&self, value: &R::Decree) -> Option<String> {
        assert_same(self.reference.membership_change(value), self.mutant.membership_change(value))
    }

    fn without_memory(&self, incarnation: u64) -> Option<Self> {
        Some(Self::new(self.reference.without_memory(incarnation)?, self.mutant.without_memory(incarnation)?))
    }

    fn memory(&self) -> Memory<R::Decree> {
        assert_same(self.reference.memory(), self.mutant.memory())
    }

    fn memory_of(&self, first: Slot, last: Slot) -> Memory<R::Decree> {
        self.reference.memory_of(first, last)
    }

    fn may_fire_in_search(timer: R::Timer) -> bool {
        R::may_fire_in_search(timer)
    }

    fn phase(message: &R::Message) -> Phase {
        R::phase(message)
    }
}

/// Searches `mutant`'s scenario up to `depth` choices, with both replicas in lockstep. `bug` selects the rule to break.
/// Returns whether the search covered every run.
fn compare_replicas(mutant: Mutant, bug: Option<Mutant>, depth: usize) -> bool {
    match mutant.protocol() {
        "basic" => search(mutant, depth, |id, quorums| {
            Lockstep::new(paxos_basic::Replica::<char>::new(id, quorums), Wrong::new(bug, id, quorums))
        }),
        "fast" => search(mutant, depth, |id, quorums| {
            Lockstep::new(paxos_fast::Replica::<char>::new(id, quorums), WrongFast::new(bug, id, quorums))
        }),
        "cas" => search(mutant, depth, |id, quorums| {
            Lockstep::new(
                paxos_cas::Replica::<char, Edit, Vec<Edit>>::new(id, quorums),
                WrongCas::new(bug, id, quorums),
            )
        }),
        "epaxos" => search(mutant, depth, |id, quorums| {
            Lockstep::new(
                paxos_epaxos::Replica::new(id, quorums).tuned(Tuning::NONE),
                WrongEpaxos::new(bug, id, quorums),
            )
        }),
        "multi" if mutant.changes_members() => search(mutant, depth, |id, quorums| {
            let window = mutant.scenario().and_then(|scenario| scenario.window()).expect("a window");
            let options = paxos_multi::Options { window, ..paxos_multi::Options::default() };
            let replica = paxos_multi::Replica::<String>::new(id, quorums, options).tuned(Tuning::NONE);
            Lockstep::new(replica.with_changes(), WrongLog::with_options(bug, id, quorums, options).with_changes())
        }),
        "multi" => search(mutant, depth, |id, quorums| {
            let replica = paxos_multi::Replica::<char>::new(id, quorums, paxos_multi::Options::default());
            Lockstep::new(replica.tuned(mutant.tuning()), WrongLog::new(bug, id, quorums).tuned(mutant.tuning()))
        }),
        _ if mutant.changes_members() => search(mutant, depth, |id, quorums| {
            let replica =
                paxos_raft::Replica::<String>::new(id, quorums, paxos_raft::Options::default()).tuned(Tuning::NONE);
            Lockstep::new(replica.with_changes(), WrongRaft::new(bug, id, quorums).with_changes())
        }),
        _ => search(mutant, depth, |id, quorums| {
            let replica = paxos_raft::Replica::<char>::new(id, quorums, paxos_raft::Options::default());
            Lockstep::new(replica.tuned(mutant.tuning()), WrongRaft::new(bug, id, quorums).tuned(mutant.tuning()))
        }),
    }
}

fn search<P>(mutant: Mutant, depth: usize, make: impl Fn(NodeId, Quorums) -> P) -> bool
where
    P: Checkable<Request: FromStr<Err: Display>>,
{
    let scenario = mutant.scenario().expect("the mutant has a simulated cluster");
    let limits = Limits { depth, ..Limits::default() };
    match check(&scenario.world(make), &scenario.bounds(), &limits, |_| {}).verdict {
        Verdict::Holds => true,
        Verdict::NotExhaustive => false,
        Verdict::Violated { invariant, .. } => panic!("{mutant}: {invariant} fails"),
    }
}

#[test]
fn single_decree_replicas_match_with_no_rule_broken() {
    for (mutant, depth, description) in [
        (Mutant::M3b, usize::MAX, "two proposers"),
        (Mutant::M9, 14, "a message that arrives twice"),
        (Mutant::M2, 11, "a retry"),
        (Mutant::M1, 14, "a crash"),
        (Mutant::F1, usize::MAX, "Fast Paxos with one proposer"),
        (Mutant::F2, 9, "Fast Paxos with a collision"),
    ] {
        let is_exhaustive = compare_replicas(mutant, None, depth);
        assert_eq!(is_exhaustive, depth == usize::MAX, "{description}");
    }
}

#[test]
fn logs_and_registers_match_with_no_rule_broken() {
    for mutant in Mutant::all().filter(|mutant| matches!(mutant.exposure(), Exposure::Search(..))) {
        let depth = match mutant.protocol() {
            "cas" => 12,
            "multi" | "epaxos" => 9,
            "raft" => 10,
            _ => continue,
        };
        let is_exhaustive = compare_replicas(mutant, None, depth);
        assert!(!is_exhaustive, "the scenario of {mutant} has longer runs");
    }
}

/// Checks that the comparison itself works, by breaking a rule in several protocols.
#[test]
fn comparison_detects_a_broken_rule() {
    for (mutant, depth) in
        [(Mutant::M3b, usize::MAX), (Mutant::F2, 9), (Mutant::C3, 12), (Mutant::M13, 9), (Mutant::R8, 10)]
    {
        let payload = panic::catch_unwind(|| compare_replicas(mutant, Some(mutant), depth)).expect_err("a difference");
        let message = payload.downcast_ref::<String>().map_or("", String::as_str);
        assert!(message.contains("they differ on"), "{mutant}: {message}");
    }
}
