//! The simulation passes a correct state machine. It finds a wrong one, and names the seed.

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

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Sum(u64);

#[derive(Serialize, Deserialize)]
enum Request {
    Add(u64),
    Stamp,
    Panic,
    Long,
    /// The answer cannot be decoded.
    Skip,
    Text(Text),
}

/// Without a text, this cannot be decoded.
#[derive(Serialize, Deserialize)]
struct Text(#[serde(skip_serializing_if = "Option::is_none")] Option<String>, ());

fn clock() -> u64 {
    static CLOCK: AtomicU64 = AtomicU64::new(0);
    CLOCK.fetch_add(1, Relaxed)
}

impl StateMachine for Sum {
    const NAME: &'static str = "sum";
    type Command = Request;
    type Query = Request;
    type Answer = Text;

    fn apply(&mut self, command: Request) -> Text {
        match command {
            Request::Add(number) => self.0 += number,
            Request::Stamp => self.0 = clock(),
            _ => {}
        }
        self.read(command)
    }

    fn read(&self, query: Request) -> Text {
        match query {
            Request::Panic => panic!("a mistake"),
            Request::Long => Text(Some("x".repeat(300_000)), ()),
            Request::Skip => Text(None, ()),
            _ => Text(Some(String::new()), ()),
        }
    }
}

fn adding<M: StateMachine<Command = Request>>() -> Simulation<M> {
    Simulation::new(|_| Request::Add(1))
}

#[test]
#[should_panic(expected = "must depend only on the state")]
fn a_state_machine_that_reads_a_clock_fails() {
    Simulation::<Sum>::new(|_| Request::Stamp).run(0..5);
}

#[test]
#[should_panic(expected = "seed 3")]
fn a_panic_names_its_seed() {
    Simulation::<Sum>::new(|_| Request::Panic).run(3..4);
}

#[test]
#[should_panic(expected = "seed 0: a query of sum panicked")]
fn a_query_that_panics_fails() {
    adding::<Sum>().queries(|_| Request::Panic).run(0..1);
}

#[test]
#[should_panic(expected = "seed 0: the answer to a command cannot be decoded")]
fn an_unreadable_answer_to_a_command_fails() {
    Simulation::<Sum>::new(|_| Request::Skip).run(0..1);
}

#[test]
#[should_panic(expected = "seed 0: the answer to a query cannot be decoded")]
fn an_unreadable_answer_to_a_query_fails() {
    adding::<Sum>().queries(|_| Request::Skip).run(0..1);
}

#[test]
#[should_panic(expected = "seed 0: the answer to a command is longer than 256 KiB")]
fn a_long_answer_fails() {
    Simulation::<Sum>::new(|_| Request::Long).run(0..1);
}

#[test]
#[should_panic(expected = "cannot be encoded and decoded again")]
fn an_unreadable_command_fails() {
    Simulation::<Sum>::new(|_| Request::Text(Text(None, ()))).run(0..1);
}

#[test]
#[should_panic(expected = "seed 0: the invariant \"not 3\" does not hold after a command")]
fn an_invariant_is_checked_after_each_command() {
    adding::<Sum>().invariant("true", |_| true).invariant("not 3", |sum| sum.0 != 3).run(0..1);
}

#[test]
fn each_seed_has_other_commands() {
    static NUMBERS: Mutex<BTreeSet<u64>> = Mutex::new(BTreeSet::new());
    let simulation = Simulation::<Sum>::new(|number| {
        NUMBERS.lock().unwrap().insert(number);
        Request::Add(1)
    });
    let [first, second] = [0, 1].map(|seed| {
        simulation.run(seed..seed + 1);
        std::mem::take(&mut *NUMBERS.lock().unwrap())
    });
    assert!(!first.is_empty() && first.is_disjoint(&second));
}

/// A later version of `Sum`. It also has the number of its upgrades.
macro_rules! version {
    ($name:ident, $version:literal, $upgrade:expr) => {
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        struct $name(Sum, u64);

        impl StateMachine for $name {
            const NAME: &'static str = Sum::NAME;
            const VERSION: u32 = $version;
            type Command = Request;
            type Query = Request;
            type Answer = Text;

            fn upgrade() -> Upgrade<Self> {
                $upgrade
            }

            fn apply(&mut self, command: Request) -> Text {
                assert!(!matches!(command, Request::Add(2)) || self.1 < 2, "executed after two upgrades");
                self.0.apply(command)
            }

            fn read(&self, query: Request) -> Text {
                assert!(!matches!(query, Request::Add(2)) || self.1 == 0, "read after an upgrade");
                self.0.read(query)
            }
        }
    };
}

version!(Second, 2, Upgrade::with(|old| Self(old, 1)));
version!(Third, 3, Upgrade::with(|old: Second| Self(old.0, old.1 + 1)));
version!(Stamped, 2, Upgrade::with(|old| Self(old, clock())));
version!(Dividing, 2, Upgrade::with(|old: Sum| Self(Sum(10 / (old.0 - 1)), 1)));

#[test]
fn correct_versions_pass() {
    adding::<Third>().queries(|_| Request::Add(1)).invariant("few upgrades", |third| third.1 <= 2).run(0..10);
}

#[test]
#[should_panic(expected = "seed 0, with `upgrade` from version 1: Panicked: executed after two upgrades")]
fn the_newest_version_runs_after_all_upgrades() {
    Simulation::<Third>::new(|_| Request::Add(2)).run(0..1);
}

#[test]
#[should_panic(expected = "with `upgrade` from version 1: a query of sum panicked")]
fn a_query_that_panics_only_after_an_upgrade_fails() {
    adding::<Second>().queries(|_| Request::Add(2)).run(0..3);
}

#[test]
#[should_panic(expected = "`upgrade` of sum must depend only on the old state")]
fn an_upgrade_that_reads_a_clock_fails() {
    adding::<Stamped>().run(0..1);
}

#[test]
#[should_panic(expected = "seed 0, with `upgrade` from version 1: Panicked")]
fn an_upgrade_that_panics_for_one_state_fails() {
    adding::<Dividing>().run(0..1);
}

#[test]
#[should_panic(expected = "the invariant \"new\" does not hold after an upgrade")]
fn an_upgrade_that_breaks_an_invariant_fails() {
    adding::<Second>().invariant("new", |second| second.1 == 0).run(0..1);
}

/// A version with other commands than the previous one, and perhaps without that version.
macro_rules! counter {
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
enum Few {
    Old,
}

#[derive(Serialize, Deserialize)]
enum More {
    Old,
    New,
}

counter!(Fourth, 4, Few);
counter!(Fifth, 5, More, Fourth);
counter!(Shrunk, 6, Few, Fifth);

#[test]
fn an_earlier_version_may_know_some_commands_or_none() {
    Simulation::<Fifth>::new(|number| if number % 2 == 0 { More::Old } else { More::New }).run(0..3);
    Simulation::<Fifth>::new(|_| More::New).run(0..3);
}

#[test]
#[should_panic(expected = "with `upgrade` from version 4: the invariant")]
fn the_oldest_version_need_not_be_the_first() {
    Simulation::<Fifth>::new(|_| More::Old).invariant("small", |fifth| fifth.0 < 1_000).run(0..1);
}

#[test]
#[should_panic(expected = "`New` was removed")]
fn a_version_that_drops_a_command_fails() {
    Simulation::<Shrunk>::new(|_| Few::Old).run(0..1);
}
