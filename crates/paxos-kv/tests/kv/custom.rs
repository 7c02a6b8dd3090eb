//! Tests of a service with a state machine of one's own.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use paxos_kv::{
    Ask, Batch, Command, Custom, Failure, Found, MAX_VALUE, Machine, Map, NodePart, Operation, Options, Outcome,
    PartEffects, Query, Reply, SessionId, State, StateMachine, Timer,
};
use paxos_messages::{
    Ballot, Bytes, Slot,
    multi::{Entry, Output, Request},
};
use paxos_process::{Event, TimerOp};
use serde::{Deserialize, Serialize};

use crate::{
    apply, command, put,
    scripted::{BALLOT, TestNode},
};

/// Adds numbers to accounts.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Accounts(BTreeMap<String, u64>);

impl StateMachine for Accounts {
    const NAME: &'static str = "accounts/1";
    type Command = (String, u64);
    type Query = String;
    type Answer = Vec<u64>;

    fn apply(&mut self, (name, amount): (String, u64)) -> Vec<u64> {
        *self.0.entry(name.clone()).or_default() += amount;
        match &*name {
            "long" => vec![0; MAX_VALUE],
            "large" => vec![0; 25_000],
            _ => self.read(name),
        }
    }

    fn read(&self, name: String) -> Vec<u64> {
        self.0.get(&name).copied().into_iter().collect()
    }
}

fn encoded(value: &impl Serialize) -> Bytes {
    let mut bytes = Vec::new();
    paxos_codec::encode(value, &mut bytes).unwrap();
    bytes.into()
}

fn add(name: &str, amount: u64) -> Operation {
    Custom::<Accounts>::operation(&(name.into(), amount)).unwrap()
}

fn balance(name: &str) -> Query {
    Custom::<Accounts>::query(&name.into()).unwrap()
}

fn found(balance: u64) -> Found {
    Found::Value(Some(encoded(&vec![balance])))
}

#[test]
fn each_command_is_applied_once_also_after_a_snapshot() {
    let mut machine = Machine::with(Custom::<Accounts>::default());
    let commands = [Command::Open { nonce: 1 }, command(0, add("ann", 3)), command(1, add("ann", 4))];
    let first = apply(&mut machine, &commands);
    assert_eq!(first[1..], [Outcome::Found(found(3)), Outcome::Found(found(7))]);

    let mut restored = Machine::of_snapshot(&machine.snapshot()).unwrap();
    assert_eq!((&restored, restored.digest()), (&machine, machine.digest()));
    for machine in [&mut machine, &mut restored] {
        assert_eq!(apply(machine, &commands[1..]), first[1..], "the answers of the first time");
        assert_eq!(machine.read(&balance("ann")), Ok(found(7)));
    }
    assert_eq!(machine.applied(), Slot(2));
}

#[test]
fn an_answer_that_is_too_long_is_missing_and_the_command_is_applied() {
    let mut machine = Machine::with(Custom::<Accounts>::default());
    let outcomes = apply(&mut machine, &[Command::Open { nonce: 1 }, command(0, add("long", 3))]);
    assert_eq!(outcomes[1], Outcome::Found(Found::Value(None)));
    assert_eq!(machine.state().machine().0["long"], 3);
    assert_eq!(Machine::of_snapshot(&machine.snapshot()), Ok(machine));
}

/// The answers of a client that acknowledges none need memory on every node. A refused command stays refused.
#[test]
fn the_stored_answers_of_a_session_are_limited() {
    let mut machine = Machine::with(Custom::<Accounts>::default());
    let large: Vec<_> = (0..10).map(|number| command(number, add("large", 1))).collect();
    apply(&mut machine, &[Command::Open { nonce: 1 }]);
    let outcomes = apply(&mut machine, &large);
    let refused = Outcome::Failed(Failure::TooManyUnderWay);
    assert_eq!(outcomes.iter().position(|outcome| *outcome == refused), Some(6), "after 6 answers of 200 KB");
    let mut restored = Machine::of_snapshot(&machine.snapshot()).unwrap();
    assert_eq!(restored, machine);
    assert_eq!(apply(&mut restored, &large), outcomes);
    let next =
        |acknowledged| Command::Do { session: SessionId(1), sequence: 10, acknowledged, operation: add("ann", 5) };
    assert_eq!(apply(&mut restored, &[next(10)]), [Outcome::Found(found(5))]);
}

/// The same state machine with a mistake: its answers have a wrong number.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Wrong(Accounts);

impl StateMachine for Wrong {
    const NAME: &'static str = Accounts::NAME;
    type Command = (String, u64);
    type Query = String;
    type Answer = Vec<u64>;

    fn apply(&mut self, command: (String, u64)) -> Vec<u64> {
        self.0.apply(command);
        vec![0]
    }

    fn read(&self, _: String) -> Vec<u64> {
        Vec::new()
    }
}

/// Another answer to the same command shows in the digest, which nodes compare.
#[test]
fn the_digest_covers_the_answers() {
    fn digest<M: StateMachine>() -> u64 {
        let mut machine = Machine::with(Custom::<M>::default());
        apply(&mut machine, &[Command::Open { nonce: 1 }, command(0, add("ann", 3))]);
        machine.digest()
    }
    assert_ne!(digest::<Accounts>(), digest::<Wrong>());
}

#[test]
fn a_leader_refuses_what_the_state_machine_cannot_read() {
    let wrong = Operation::Custom { command: encoded(&"no amount") };
    let of_another = Operation::Custom { command: encoded(&(0_u64, "ann", 1_u64)) };
    for operation in [wrong, of_another, put("k", "v")] {
        assert_eq!(Custom::<Accounts>::check(&operation.borrowed()), Err(Failure::Unreadable));
    }
    assert_eq!(Custom::<Accounts>::check(&add("ann", 1).borrowed()), Ok(()));
    assert_eq!(Custom::<Accounts>::check(&Operation::Read(balance("ann")).borrowed()), Ok(()));
}

/// This node has an older program than the leader. If it ignored the command, its state would be wrong from then on.
#[test]
#[should_panic(expected = "Start this node with the newest program")]
fn a_node_stops_if_it_cannot_read_a_chosen_command() {
    let mut machine = Machine::with(Custom::<Accounts>::default());
    let newer = Operation::Custom { command: encoded(&"no amount") };
    apply(&mut machine, &[Command::Open { nonce: 1 }, command(0, newer)]);
}

/// Text for each number. It is saved in parts.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Texts(Map<u64, String>);

impl StateMachine for Texts {
    const NAME: &'static str = "texts/1";
    type Command = (u64, String);
    type Query = u64;
    type Answer = Option<String>;

    fn apply(&mut self, (number, text): (u64, String)) -> Option<String> {
        self.0.insert(number, text)
    }

    fn read(&self, number: u64) -> Option<String> {
        self.0.get(&number).cloned()
    }

    fn part(&self, after: Option<&Self>) -> Option<Self> {
        self.0.part(after.map(|after| &after.0), 100).map(Self)
    }

    fn join(&mut self, part: Self) {
        self.0.append(part.0);
    }
}

/// A command without a session, which is executed as often as it is in the log.
fn without_session(operation: Operation) -> Entry<Batch> {
    let command = Command::Do { session: SessionId::NONE, sequence: 0, acknowledged: 0, operation };
    Entry::Command(Batch::of(&[command]))
}

/// Sets the text of the next slot.
fn set_text(node: &mut TestNode<Custom<Texts>>, length: usize) {
    let text = (node.service.machine().applied().0, "t".repeat(length));
    node.choose(without_session(Custom::<Texts>::operation(&text).unwrap()));
}

#[test]
fn a_large_state_is_saved_in_parts_while_commands_are_applied() {
    let mut node = TestNode::<Custom<Texts>>::of(Options::default());
    (0..1_000).for_each(|_| set_text(&mut node, 3_000));
    let before = node.service.machine().clone();
    node.step(Event::Request(paxos_kv::Request::Snapshot));
    let mut steps = 0;
    let (upto, state) = loop {
        set_text(&mut node, 10);
        steps += 1;
        if let Some(Request::Compact { upto, state }) = node.asked().pop() {
            break (upto, state);
        }
    };
    assert!(3 < steps, "3 MB in {steps} steps");
    assert_eq!(upto, Slot(1_001), "the first command after the request is in the snapshot");
    let mut restored = Machine::<Custom<Texts>>::of_snapshot(&state).unwrap();
    assert_eq!(restored.snapshot(), state, "every node writes the same bytes");
    assert_eq!(restored.state().machine().0.len(), 1_001);
    restored.clone_from(&before);
    assert_eq!(Machine::of_snapshot(&restored.snapshot()), Ok(before));
}

/// The parts of this state do not contain its total.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Forgetful {
    numbers: Map<u64, ()>,
    total: u64,
}

impl StateMachine for Forgetful {
    const NAME: &'static str = "forgetful/1";
    type Command = u64;
    type Query = ();
    type Answer = ();

    fn apply(&mut self, number: u64) {
        self.numbers.insert(number, ());
        self.total += number;
    }

    fn read(&self, (): ()) {}

    fn part(&self, after: Option<&Self>) -> Option<Self> {
        let numbers = self.numbers.part(after.map(|after| &after.numbers), 1)?;
        Some(Self { numbers, total: 0 })
    }

    fn join(&mut self, part: Self) {
        self.numbers.append(part.numbers);
    }
}

#[test]
#[should_panic(expected = "Forgetful is different after being saved and restored")]
fn a_node_stops_before_it_saves_incomplete_parts() {
    let mut machine = Machine::with(Custom::<Forgetful>::default());
    let add = |number| without_session(Custom::<Forgetful>::operation(&number).unwrap());
    (1..=3).for_each(|number| machine.apply(machine.applied(), &add(number), |_| {}));
    let _ = machine.snapshot();
}

/// Repeats a number as a command, and lets queries wait for the next command.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Waiting(Vec<u64>);

impl NodePart<Texts> for Waiting {
    fn leads(&mut self, _: Option<Ballot>, _: &Texts, out: &mut PartEffects<'_, Texts>) {
        out.propose(&(7, "seven".into()));
        out.wake_after(Duration::from_secs(1));
    }

    fn timeout(&mut self, length: Duration, _: &Texts, out: &mut PartEffects<'_, Texts>) {
        out.propose(&(length.as_secs(), "a second".into()));
    }

    fn applied(&mut self, _: &Option<String>, texts: &Texts, out: &mut PartEffects<'_, Texts>) {
        self.0.drain(..).for_each(|token| out.answer(token, &texts.read(7)));
    }

    fn asked(&mut self, token: u64, _: u64, _: bool, _: &Texts, _: &mut PartEffects<'_, Texts>) {
        self.0.push(token);
    }
}

#[test]
fn a_part_proposes_commands_if_its_node_leads_and_answers_later() {
    let mut node = TestNode::<Custom<Texts, Waiting>>::of(Options::default());
    let second = Timer::Own(Duration::from_secs(1));
    node.step(Event::Timeout(second));
    node.ask(1, Ask::ReadStale(Custom::<Texts>::query(&7).unwrap()));
    assert_eq!((node.proposed(), node.answers()), (vec![], vec![]), "a follower proposes nothing");

    node.emit(Output::Leads { ballot: BALLOT });
    assert_eq!(node.out.timers, [TimerOp::Set(second)]);
    let [first] = &node.proposed()[..] else { panic!("expected one proposal") };
    node.choose(Entry::Command(first.clone()));
    let seven = Found::Value(Some(encoded(&Some("seven"))));
    assert_eq!(node.answers(), [(1, Reply::Found(seven))], "only the client that has waited");
    node.step(Event::Timeout(second));
    assert_eq!(node.proposed().len(), 1);
    node.emit(Output::Follows { leader: None });
    assert_eq!((node.proposed(), node.answers()), (vec![], vec![]));
}

/// Prints for how long a snapshot keeps a node busy: in one piece, and in parts.
#[test]
#[ignore = "it measures"]
fn a_large_snapshot() {
    for accounts in [1_000_000, 500_000, 250_000_u64] {
        let mut machine = Machine::with(Custom::<Accounts>::default());
        for number in 0..accounts {
            let entry = without_session(add(&format!("account {number:07}"), number));
            machine.apply(machine.applied(), &entry, |_| {});
        }
        for _ in 0..5 {
            let start = Instant::now();
            let snapshot = machine.snapshot();
            println!("{} MB in one piece: {:?}", snapshot.len() / 1_000_000, start.elapsed());
        }
    }
    let mut node = TestNode::<Custom<Texts>>::of(Options { compact_after: u64::MAX, ..Options::default() });
    (0..1_000_000).for_each(|_| set_text(&mut node, 500));
    node.step(Event::Request(paxos_kv::Request::Snapshot));
    let (mut longest, start) = (Duration::ZERO, Instant::now());
    let snapshot = loop {
        let step = Instant::now();
        set_text(&mut node, 500);
        longest = longest.max(step.elapsed());
        if let Some(Request::Compact { state, .. }) = node.asked().pop() {
            break state;
        }
    };
    println!("{} MB in parts: {:?}, the longest step {longest:?}", snapshot.len() / 1_000_000, start.elapsed());
    let start = Instant::now();
    assert!(Machine::<Custom<Texts>>::of_snapshot(&snapshot).is_ok());
    println!("restored in {:?}", start.elapsed());
}
