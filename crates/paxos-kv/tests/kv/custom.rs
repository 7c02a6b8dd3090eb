//! Tests the service with user-defined state machines in place of the key-value store: deduplication, snapshots, and
//! *node parts*, which run next to a state machine but aren't replicated.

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

/// Account balances, where each command deposits an amount. Deposits to the accounts `long` and `large` return an
/// oversized response and a 200 KB response respectively.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Accounts(BTreeMap<String, u64>);

impl StateMachine for Accounts {
    const NAME: &'static str = "accounts/1";
    type Command = (String, u64);
    type Query = String;
    type Answer = Vec<u64>;

    fn apply(&mut self, (account, amount): (String, u64)) -> Vec<u64> {
        *self.0.entry(account.clone()).or_default() += amount;
        match &*account {
            "long" => vec![0; MAX_VALUE],
            "large" => vec![0; 25_000],
            _ => self.read(account),
        }
    }

    fn read(&self, account: String) -> Vec<u64> {
        self.0.get(&account).copied().into_iter().collect()
    }
}

fn encode(value: &impl Serialize) -> Bytes {
    let mut bytes = Vec::new();
    paxos_codec::encode(value, &mut bytes).unwrap();
    bytes.into()
}

fn deposit(account: &str, amount: u64) -> Operation {
    Custom::<Accounts>::operation(&(account.into(), amount)).unwrap()
}

fn balance_query(account: &str) -> Query {
    Custom::<Accounts>::query(&account.into()).unwrap()
}

/// The encoded response of an account that has this balance.
fn found_balance(balance: u64) -> Found {
    Found::Value(Some(encode(&vec![balance])))
}

#[test]
fn retried_commands_are_deduplicated_before_and_after_a_snapshot() {
    let mut machine = Machine::with(Custom::<Accounts>::default());
    let commands = [Command::Open { nonce: 1 }, command(0, deposit("ann", 3)), command(1, deposit("ann", 4))];
    let outcomes = apply(&mut machine, &commands);
    assert_eq!(outcomes[1..], [Outcome::Found(found_balance(3)), Outcome::Found(found_balance(7))]);

    let mut restored = Machine::of_snapshot(&machine.snapshot()).unwrap();
    assert_eq!((&restored, restored.digest()), (&machine, machine.digest()));
    for machine in [&mut machine, &mut restored] {
        assert_eq!(apply(machine, &commands[1..]), outcomes[1..], "the answers of the first time");
        assert_eq!(machine.read(&balance_query("ann")), Ok(found_balance(7)));
    }
    assert_eq!(machine.applied(), Slot(2));
}

#[test]
fn an_oversized_response_is_dropped_but_its_command_is_applied() {
    let mut machine = Machine::with(Custom::<Accounts>::default());
    let outcomes = apply(&mut machine, &[Command::Open { nonce: 1 }, command(0, deposit("long", 3))]);

    assert_eq!(outcomes[1], Outcome::Found(Found::Value(None)));
    assert_eq!(machine.state().machine().0["long"], 3);
    assert_eq!(Machine::of_snapshot(&machine.snapshot()), Ok(machine));
}

/// If a client never acknowledges its responses, they take up memory on every node, so the session eventually rejects
/// new commands. Retrying a rejected command returns the same rejection.
#[test]
fn a_session_limits_the_size_of_its_stored_responses() {
    let mut machine = Machine::with(Custom::<Accounts>::default());
    let large_commands: Vec<_> = (0..10).map(|number| command(number, deposit("large", 1))).collect();
    apply(&mut machine, &[Command::Open { nonce: 1 }]);

    let outcomes = apply(&mut machine, &large_commands);
    let rejection = Outcome::Failed(Failure::TooManyUnderWay);
    assert_eq!(outcomes.iter().position(|outcome| *outcome == rejection), Some(6), "after 6 answers of 200 KB");

    let mut restored = Machine::of_snapshot(&machine.snapshot()).unwrap();
    assert_eq!(restored, machine);
    assert_eq!(apply(&mut restored, &large_commands), outcomes);

    // Acknowledging the responses frees the space.
    let next_command =
        |acknowledged| Command::Do { session: SessionId(1), sequence: 10, acknowledged, operation: deposit("ann", 5) };
    assert_eq!(apply(&mut restored, &[next_command(10)]), [Outcome::Found(found_balance(5))]);
}

/// Behaves like [`Accounts`], but has a bug that makes it return incorrect responses.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct BuggyAccounts(Accounts);

impl StateMachine for BuggyAccounts {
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

/// Nodes compare their digests, so a node that responds differently to the same command must end up with a different
/// digest.
#[test]
fn the_digest_covers_the_responses() {
    fn digest_after_deposit<M: StateMachine>() -> u64 {
        let mut machine = Machine::with(Custom::<M>::default());
        apply(&mut machine, &[Command::Open { nonce: 1 }, command(0, deposit("ann", 3))]);
        machine.digest()
    }

    assert_ne!(digest_after_deposit::<Accounts>(), digest_after_deposit::<BuggyAccounts>());
}

#[test]
fn a_leader_rejects_commands_that_the_state_machine_cannot_decode() {
    let malformed = Operation::Custom { command: encode(&"no amount") };
    let for_another_machine = Operation::Custom { command: encode(&(0_u64, "ann", 1_u64)) };
    for operation in [malformed, for_another_machine, put("k", "v")] {
        assert_eq!(Custom::<Accounts>::check(&operation.borrowed()), Err(Failure::Unreadable));
    }

    assert_eq!(Custom::<Accounts>::check(&deposit("ann", 1).borrowed()), Ok(()));
    assert_eq!(Custom::<Accounts>::check(&Operation::Read(balance_query("ann")).borrowed()), Ok(()));
}

/// This node runs an older program than the leader. If it skipped the command, its state would be incorrect from then
/// on.
#[test]
#[should_panic(expected = "Start this node with the newest program")]
fn a_node_stops_if_it_cannot_decode_a_chosen_command() {
    let mut machine = Machine::with(Custom::<Accounts>::default());
    let unknown_operation = Operation::Custom { command: encode(&"no amount") };
    apply(&mut machine, &[Command::Open { nonce: 1 }, command(0, unknown_operation)]);
}

/// A map from numbers to strings, which is saved in parts of 100 entries.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Texts(Map<u64, String>);

impl StateMachine for Texts {
    const NAME: &'static str = "texts/1";
    type Command = (u64, String);
    type Query = u64;
    type Answer = Option<String>;

    fn apply(&mut self, (key, text): (u64, String)) -> Option<String> {
        self.0.insert(key, text)
    }

    fn read(&self, key: u64) -> Option<String> {
        self.0.get(&key).cloned()
    }

    fn part(&self, previous_part: Option<&Self>) -> Option<Self> {
        self.0.part(previous_part.map(|previous_part| &previous_part.0), 100).map(Self)
    }

    fn join(&mut self, part: Self) {
        self.0.append(part.0);
    }
}

/// Wraps `operation` in a log entry that has no session, so that it is executed every time it appears in the log.
fn sessionless_entry(operation: Operation) -> Entry<Batch> {
    let command = Command::Do { session: SessionId::NONE, sequence: 0, acknowledged: 0, operation };
    Entry::Command(Batch::of(&[command]))
}

/// Applies a command that inserts a string of `length` bytes, using the command's slot number as the key.
fn insert_text(node: &mut TestNode<Custom<Texts>>, length: usize) {
    let command = (node.service.machine().applied().0, "t".repeat(length));
    node.choose(sessionless_entry(Custom::<Texts>::operation(&command).unwrap()));
}

#[test]
fn a_large_state_is_saved_in_parts_while_commands_are_applied() {
    let mut node = TestNode::<Custom<Texts>>::with_state(Options::default());
    for _ in 0..1_000 {
        insert_text(&mut node, 3_000);
    }
    let original = node.service.machine().clone();

    // Keep applying commands until the snapshot is complete.
    node.step(Event::Request(paxos_kv::Request::Snapshot));
    let mut steps = 0;
    let (upto, state) = loop {
        insert_text(&mut node, 10);
        steps += 1;
        if let Some(Request::Compact { upto, state }) = node.take_replica_requests().pop() {
            break (upto, state);
        }
    };
    assert!(steps > 3, "3 MB in {steps} steps");
    assert_eq!(upto, Slot(1_001), "the first command after the request is in the snapshot");

    let mut restored = Machine::<Custom<Texts>>::of_snapshot(&state).unwrap();
    assert_eq!(restored.snapshot(), state, "every node writes the same bytes");
    assert_eq!(restored.state().machine().0.len(), 1_001);

    restored.clone_from(&original);
    assert_eq!(Machine::of_snapshot(&restored.snapshot()), Ok(original));
}

/// A buggy state machine whose snapshot parts omit `total`.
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

    fn part(&self, previous_part: Option<&Self>) -> Option<Self> {
        let numbers = self.numbers.part(previous_part.map(|previous_part| &previous_part.numbers), 1)?;
        Some(Self { numbers, total: 0 })
    }

    fn join(&mut self, part: Self) {
        self.numbers.append(part.numbers);
    }
}

#[test]
#[should_panic(expected = "Forgetful is different after being saved and restored")]
fn a_node_stops_rather_than_save_an_incomplete_snapshot() {
    let mut machine = Machine::with(Custom::<Forgetful>::default());
    let add_entry = |number| sessionless_entry(Custom::<Forgetful>::operation(&number).unwrap());
    for number in 1..=3 {
        machine.apply(machine.applied(), &add_entry(number), |_| {});
    }

    let _ = machine.snapshot();
}

/// A node part that proposes a command when the leadership changes and another when its timer fires. It holds the
/// tokens of queries and responds to them after the next command is applied.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct DeferredQueries(Vec<u64>);

impl NodePart<Texts> for DeferredQueries {
    /// Called when this node starts or stops leading.
    fn leads(&mut self, _: Option<Ballot>, _: &Texts, out: &mut PartEffects<'_, Texts>) {
        out.propose(&(7, "seven".into()));
        out.wake_after(Duration::from_secs(1));
    }

    fn timeout(&mut self, delay: Duration, _: &Texts, out: &mut PartEffects<'_, Texts>) {
        out.propose(&(delay.as_secs(), "a second".into()));
    }

    fn applied(&mut self, _: &Option<String>, texts: &Texts, out: &mut PartEffects<'_, Texts>) {
        for token in self.0.drain(..) {
            out.answer(token, &texts.read(7));
        }
    }

    /// Defers a client's query.
    fn asked(&mut self, token: u64, _key: u64, _is_confirmed: bool, _: &Texts, _: &mut PartEffects<'_, Texts>) {
        self.0.push(token);
    }
}

#[test]
fn a_node_part_proposes_only_on_the_leader_and_can_defer_responses() {
    let mut node = TestNode::<Custom<Texts, DeferredQueries>>::with_state(Options::default());
    let one_second_timer = Timer::Own(Duration::from_secs(1));
    node.step(Event::Timeout(one_second_timer));
    node.client_request(1, Ask::ReadStale(Custom::<Texts>::query(&7).unwrap()));
    assert_eq!((node.take_proposals(), node.take_responses()), (vec![], vec![]), "a follower proposes nothing");

    node.emit(Output::Leads { ballot: BALLOT });
    assert_eq!(node.out.timers, [TimerOp::Set(one_second_timer)]);
    let [proposal] = &node.take_proposals()[..] else { panic!("expected one proposal") };
    node.choose(Entry::Command(proposal.clone()));
    let expected = Found::Value(Some(encode(&Some("seven"))));
    assert_eq!(node.take_responses(), [(1, Reply::Found(expected))], "only the client that has waited");

    node.step(Event::Timeout(one_second_timer));
    assert_eq!(node.take_proposals().len(), 1);

    node.emit(Output::Follows { leader: None });
    assert_eq!((node.take_proposals(), node.take_responses()), (vec![], vec![]));
}

/// Measures how long a snapshot blocks a node, both when it is saved all at once and when it is saved in parts.
#[test]
#[ignore = "it measures"]
fn a_large_snapshot() {
    // Save all at once.
    for account_count in [1_000_000, 500_000, 250_000_u64] {
        let mut machine = Machine::with(Custom::<Accounts>::default());
        for number in 0..account_count {
            let entry = sessionless_entry(deposit(&format!("account {number:07}"), number));
            machine.apply(machine.applied(), &entry, |_| {});
        }

        for _ in 0..5 {
            let start = Instant::now();
            let snapshot = machine.snapshot();
            println!("{} MB in one piece: {:?}", snapshot.len() / 1_000_000, start.elapsed());
        }
    }

    // Save in parts, with commands applied in between.
    let mut node = TestNode::<Custom<Texts>>::with_state(Options { compact_after: u64::MAX, ..Options::default() });
    for _ in 0..1_000_000 {
        insert_text(&mut node, 500);
    }
    node.step(Event::Request(paxos_kv::Request::Snapshot));

    let mut longest_step = Duration::ZERO;
    let start = Instant::now();
    let snapshot = loop {
        let step_start = Instant::now();
        insert_text(&mut node, 500);
        longest_step = longest_step.max(step_start.elapsed());
        if let Some(Request::Compact { state, .. }) = node.take_replica_requests().pop() {
            break state;
        }
    };
    println!("{} MB in parts: {:?}, the longest step {longest_step:?}", snapshot.len() / 1_000_000, start.elapsed());

    let start = Instant::now();
    assert!(Machine::<Custom<Texts>>::of_snapshot(&snapshot).is_ok());
    println!("restored in {:?}", start.elapsed());
}
