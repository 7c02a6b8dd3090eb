//! Tests that [`Simulation`] passes correct state machines, and that it catches buggy ones and reports the seed.

use std::{
    collections::BTreeSet,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use paxos_kv::{StateMachine, Upgrade};
use paxos_workload::Simulation;
use serde::{Deserialize, Serialize};

/// A state machine that adds up numbers and misbehaves on request.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Sum(u64);

/// Serves as both command and query. Every variant except `Add` triggers a different bug.
#[derive(Serialize, Deserialize)]
enum Request {
    Add(u64),
    ReadClock,
    Panic,
    OversizedResponse,
    UndecodableResponse,
    /// Makes the request itself undecodable if the text is `None`.
    Text(OptionalText),
}

/// An optional text. `None` is skipped during encoding but expected during decoding, so it can't make a round trip.
#[derive(Serialize, Deserialize)]
struct OptionalText(#[serde(skip_serializing_if = "Option::is_none")] Option<String>, ());

/// A source of nondeterminism that returns a different number on every call.
fn read_clock() -> u64 {
    static CLOCK: AtomicU64 = AtomicU64::new(0);
    CLOCK.fetch_add(1, Relaxed)
}

impl StateMachine for Sum {
    const NAME: &'static str = "sum";
    type Command = Request;
    type Query = Request;
    type Answer = OptionalText;

    fn apply(&mut self, command: Request) -> OptionalText {
        match command {
            Request::Add(number) => self.0 += number,
            Request::ReadClock => self.0 = read_clock(),
            _ => {}
        }
        self.read(command)
    }

    fn read(&self, query: Request) -> OptionalText {
        match query {
            Request::Panic => panic!("a mistake"),
            Request::OversizedResponse => OptionalText(Some("x".repeat(300_000)), ()),
            Request::UndecodableResponse => OptionalText(None, ()),
            _ => OptionalText(Some(String::new()), ()),
        }
    }
}

/// A simulation in which every command adds 1.
fn increment_simulation<M: StateMachine<Command = Request>>() -> Simulation<M> {
    Simulation::new(|_| Request::Add(1))
}

#[test]
#[should_panic(expected = "must depend only on the state")]
fn a_state_machine_that_reads_a_clock_fails() {
    Simulation::<Sum>::new(|_| Request::ReadClock).run(0..5);
}

#[test]
#[should_panic(expected = "the range of seeds 3..3 is empty")]
fn a_simulation_without_seeds_fails() {
    Simulation::<Sum>::new(|_| Request::Add(1)).run(3..3);
}

#[test]
#[should_panic(expected = "seed 3")]
fn a_panic_is_reported_with_its_seed() {
    Simulation::<Sum>::new(|_| Request::Panic).run(3..4);
}

#[test]
#[should_panic(expected = "seed 0: a query of sum panicked")]
fn a_query_that_panics_fails() {
    increment_simulation::<Sum>().queries(|_| Request::Panic).run(0..1);
}

#[test]
#[should_panic(expected = "seed 0: the answer to a command cannot be decoded")]
fn an_undecodable_response_to_a_command_fails() {
    Simulation::<Sum>::new(|_| Request::UndecodableResponse).run(0..1);
}

#[test]
#[should_panic(expected = "seed 0: the answer to a query cannot be decoded")]
fn an_undecodable_response_to_a_query_fails() {
    increment_simulation::<Sum>().queries(|_| Request::UndecodableResponse).run(0..1);
}

#[test]
#[should_panic(expected = "seed 0: the answer to a command is longer than 256 KiB")]
fn an_oversized_response_fails() {
    Simulation::<Sum>::new(|_| Request::OversizedResponse).run(0..1);
}

#[test]
#[should_panic(expected = "cannot be encoded and decoded again")]
fn an_undecodable_command_fails() {
    Simulation::<Sum>::new(|_| Request::Text(OptionalText(None, ()))).run(0..1);
}

#[test]
#[should_panic(expected = "seed 0: the invariant \"not 3\" does not hold after a command")]
fn an_invariant_is_checked_after_each_command() {
    increment_simulation::<Sum>().invariant("true", |_| true).invariant("not 3", |sum| sum.0 != 3).run(0..1);
}

#[test]
fn different_seeds_generate_different_commands() {
    static USED_NUMBERS: Mutex<BTreeSet<u64>> = Mutex::new(BTreeSet::new());
    let simulation = Simulation::<Sum>::new(|number| {
        USED_NUMBERS.lock().unwrap().insert(number);
        Request::Add(1)
    });

    let [first_numbers, second_numbers] = [0, 1].map(|seed| {
        simulation.run(seed..seed + 1);
        std::mem::take(&mut *USED_NUMBERS.lock().unwrap())
    });

    assert!(!first_numbers.is_empty() && first_numbers.is_disjoint(&second_numbers));
}

/// Defines a later version of `Sum`. Its `upgrade_count` is set by `$upgrade`, and normally counts the upgrades.
/// `Add(2)` panics as a command after two upgrades, and as a query after one.
macro_rules! sum_version {
    ($name:ident, $version:literal, $upgrade:expr) => {
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        struct $name {
            sum: Sum,
            upgrade_count: u64,
        }

        impl StateMachine for $name {
            const NAME: &'static str = Sum::NAME;
            const VERSION: u32 = $version;
            type Command = Request;
            type Query = Request;
            type Answer = OptionalText;

            fn upgrade() -> Upgrade<Self> {
                $upgrade
            }

            fn apply(&mut self, command: Request) -> OptionalText {
                assert!(!matches!(command, Request::Add(2)) || self.upgrade_count < 2, "executed after two upgrades");
                self.sum.apply(command)
            }

            fn read(&self, query: Request) -> OptionalText {
                assert!(!matches!(query, Request::Add(2)) || self.upgrade_count == 0, "read after an upgrade");
                self.sum.read(query)
            }
        }
    };
}

sum_version!(SumV2, 2, Upgrade::with(|sum| Self { sum, upgrade_count: 1 }));
sum_version!(SumV3, 3, Upgrade::with(|old: SumV2| Self { sum: old.sum, upgrade_count: old.upgrade_count + 1 }));
sum_version!(ClockReadingUpgrade, 2, Upgrade::with(|sum| Self { sum, upgrade_count: read_clock() }));
// This upgrade divides by zero if the old sum is 1.
sum_version!(PanickingUpgrade, 2, Upgrade::with(|old: Sum| Self { sum: Sum(10 / (old.0 - 1)), upgrade_count: 1 }));

#[test]
fn correct_upgrades_pass() {
    increment_simulation::<SumV3>()
        .queries(|_| Request::Add(1))
        .invariant("few upgrades", |state| state.upgrade_count <= 2)
        .run(0..10);
}

#[test]
#[should_panic(expected = "seed 0, with `upgrade` from version 1: Panicked: executed after two upgrades")]
fn the_newest_version_runs_after_all_upgrades() {
    Simulation::<SumV3>::new(|_| Request::Add(2)).run(0..1);
}

#[test]
#[should_panic(expected = "with `upgrade` from version 1: a query of sum panicked")]
fn a_query_that_panics_only_after_an_upgrade_fails() {
    increment_simulation::<SumV2>().queries(|_| Request::Add(2)).run(0..3);
}

#[test]
#[should_panic(expected = "`upgrade` of sum must depend only on the old state")]
fn an_upgrade_that_reads_a_clock_fails() {
    increment_simulation::<ClockReadingUpgrade>().run(0..1);
}

#[test]
#[should_panic(expected = "seed 0, with `upgrade` from version 1: Panicked")]
fn an_upgrade_that_panics_for_one_state_fails() {
    increment_simulation::<PanickingUpgrade>().run(0..1);
}

#[test]
#[should_panic(expected = "the invariant \"new\" does not hold after an upgrade")]
fn an_upgrade_that_breaks_an_invariant_fails() {
    increment_simulation::<SumV2>().invariant("new", |state| state.upgrade_count == 0).run(0..1);
}

/// Defines a version of a counter with its own command type, and optionally an upgrade from the version `$old`. The
/// upgrade adds 1,000, so that tests can see that it happened.
macro_rules! counter_version {
    ($name:ident, $version:literal, $command:ty $(, $old:ty)?) => {
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        struct $name(u64);

        impl StateMachine for $name {
            const NAME: &'static str = "counter";
            const VERSION: u32 = $version;
            type Command = $command;
            type Query = ();
            type Answer = ();

            $(fn upgrade() -> Upgrade<Self> {
                Upgrade::with(|old: $old| Self(old.0 + 1_000))
            })?

            fn apply(&mut self, _: $command) {
                self.0 += 1;
            }

            fn read(&self, (): ()) {}
        }
    };
}

#[derive(Serialize, Deserialize)]
enum OriginalCommand {
    Old,
}

#[derive(Serialize, Deserialize)]
enum ExtendedCommand {
    Old,
    New,
}

counter_version!(CounterV4, 4, OriginalCommand);
counter_version!(CounterV5, 5, ExtendedCommand, CounterV4);
// This version drops the command `New`, which makes it incompatible with version 5.
counter_version!(CounterV6, 6, OriginalCommand, CounterV5);

#[test]
fn an_earlier_version_may_reject_some_or_all_commands() {
    Simulation::<CounterV5>::new(|number| if number % 2 == 0 { ExtendedCommand::Old } else { ExtendedCommand::New })
        .run(0..3);
    Simulation::<CounterV5>::new(|_| ExtendedCommand::New).run(0..3);
}

#[test]
#[should_panic(expected = "with `upgrade` from version 4: the invariant")]
fn the_oldest_version_need_not_be_version_1() {
    Simulation::<CounterV5>::new(|_| ExtendedCommand::Old).invariant("small", |state| state.0 < 1_000).run(0..1);
}

#[test]
#[should_panic(expected = "`New` was removed")]
fn a_version_that_drops_a_command_fails() {
    Simulation::<CounterV6>::new(|_| OriginalCommand::Old).run(0..1);
}
