//! Shows why promises and votes must wait for the disk.
//!
//! ```text
//! cargo run --example crash_before_sync
//! ```
//!
//! The example compares two replicas:
//!
//! 1. The correct replica. n3 crashes between the write and the `fsync` and loses what it wrote. This is harmless,
//!    because the promise was still waiting for the disk and no node has received it.
//! 2. `Hasty`, the same replica in a wrapper that sends every message immediately. This works as long as no node
//!    crashes, so the checker explores all runs in which n3 can crash. The example prints two of them: the shortest run
//!    in which a node sends a promise that isn't on any disk, and the shortest run in which two values are chosen.
//!
//! To fix `Hasty`, remove the `append` call from `Hasty::step`.

use paxos_basic::Replica;
use paxos_check::{Bounds, Limits, Verdict, check};
use paxos_messages::{
    Wrapper,
    single::{Effects, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_sim::{ChoiceOf, Diagram, Header, Invariant, Loopback, Script, Scriptable, Setting, World, write_path};

/// Runs the example.
pub fn main() {
    println!(
        "The correct replica waits for its disk before replying. Here, n3 crashes between a write and its sync:\n"
    );
    show_harmless_crash();

    println!("Now the replica has a bug: it sends its messages without waiting for the disk.");
    println!("This is the shortest run in which a message depends on a record that isn't durable yet:\n");
    let script = path_to_script(Invariant::DurableBeforeVote, &shortest_violation(Invariant::DurableBeforeVote));
    println!("{}", script.replay(new_world(Hasty), &mut ()).expect("the run violates this invariant").text);

    println!("This is the shortest run in which the bug causes two values to be chosen:\n");
    let path = shortest_violation(Invariant::Agreement);
    let mut hasty_world = new_world(Hasty);
    let mut diagram = Diagram::new(NodeSet::first(3), false);
    for choice in &path {
        hasty_world.apply(choice, &mut diagram);
    }

    println!("{}", diagram.text());
    for (_, vote, voters) in hasty_world.history().votes() {
        println!("    {} in {}: voted for by {voters}", vote.value, vote.ballot);
    }
    assert_eq!(hasty_world.violated(&[Invariant::Agreement]), Some(Invariant::Agreement));

    println!("\nThe correct replica can't reproduce that run. Replaying it fails at the first message:\n");
    let error = path_to_script(Invariant::Agreement, &path)
        .replay(new_world(correct_replica), &mut ())
        .expect_err("a vote waits for the disk");
    println!("    {}", error.to_string().replace('\n', "\n    "));

    println!("\nThe model checker explores every run of the correct replica with these requests and a crash of n3:\n");
    let report = check(&new_world(correct_replica), &bounds(), &Limits::default(), |_| {});
    assert_eq!(report.verdict, Verdict::Holds);
    println!("    all invariants hold in all {} states", report.progress.states);
}

/// Runs a script in which the correct replica crashes between a write and its sync. In the output, the indented lines
/// show each command's effects.
fn show_harmless_crash() {
    let script = "\
protocol basic
nodes 3
loopback at-once

request n1 propose a
sync n1
deliver n1 n3 Prepare b1.1
# n3 has written its promise but hasn't synced it, so its reply hasn't been sent.
crash n3
restart n3
# The crash erased the promise. No other node has seen it, so n3 is free to promise any ballot.
request n2 propose b
sync n2
deliver n2 n3 Prepare b1.2
sync n3
";
    let script = Script::parse(script).expect("the script is valid");

    let replayed = script.replay(new_world(correct_replica), &mut ()).expect("every command can be executed");
    println!("{}", replayed.text);
    assert!(replayed.violated.is_empty());

    let is_lost_promise = |message: &Message<char>| message.to_string().starts_with("Promise b1.1");
    let from_n3 = replayed.world.network().iter().filter(|packet| packet.from == NodeId(3));
    assert!(!from_n3.map(|packet| &packet.message).any(is_lost_promise), "a promise is sent only once it is on disk");
}

/// A replica that doesn't wait for its disk. This is the only bug in the example.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Hasty(Replica<char>);

impl Process for Hasty {
    type Message = Message<char>;
    type Record = Record<char>;
    type Timer = Timer;
    type Request = Request<char>;
    type Output = Output<char>;

    fn step(&mut self, event: Event<char>, out: &mut Effects<char>) {
        self.0.step(event, out);
        out.sends.append(&mut out.sends_after_sync);
    }

    fn replay(&mut self, record: Record<char>) {
        self.0.replay(record);
    }

    fn checkpoint(&self) -> Vec<Record<char>> {
        self.0.checkpoint()
    }
}

/// `Hasty` reports the same facts to the checker as the correct replica.
impl Wrapper for Hasty {
    type Inner = Replica<char>;

    fn inner(&self) -> &Replica<char> {
        &self.0
    }
}

/// The bounds of the search: n1 proposes a, n2 proposes b, and n3 may crash at any moment.
fn bounds() -> Bounds<Request<char>> {
    let requests = vec![(NodeId(1), Request::Propose('a')), (NodeId(2), Request::Propose('b'))];
    Bounds { crashes: 1, may_crash: NodeSet::only(NodeId(3)), ..Bounds::requests(requests) }
}

/// Returns the shortest run of `Hasty` that violates `invariant`.
fn shortest_violation(invariant: Invariant) -> Vec<ChoiceOf<Hasty>> {
    let limits = Limits { invariants: vec![invariant], ..Limits::default() };
    match check(&new_world(Hasty), &bounds(), &limits, |_| {}).verdict {
        Verdict::Violated { path, .. } => path,
        verdict => panic!("{invariant} should fail: {verdict:?}"),
    }
}

/// Converts a run of `Hasty` into a script, which you can also try on the correct replica.
fn path_to_script(violated: Invariant, path: &[ChoiceOf<Hasty>]) -> Script {
    let header = Header::new("basic", 3).expect("three nodes are a valid cluster");
    let header =
        Header { loopback: Loopback::AtOnce, mutant: Some("hasty".to_owned()), expect: Some(violated), ..header };
    let text = write_path(&header, "Messages are sent without waiting for the disk.", new_world(Hasty), path);
    Script::parse(&text).expect("a generated script is valid")
}

/// Creates a cluster of three nodes. `wrap` can put each replica into a wrapper. Every sync is a separate choice.
fn new_world<P: Scriptable>(wrap: impl Fn(Replica<char>) -> P) -> World<P> {
    let quorums = Quorums::majority(NodeSet::first(3)).expect("three nodes have majorities");
    let setting = Setting { loopback: Loopback::AtOnce, ..Setting::new(quorums) };
    World::new(setting, |id| wrap(Replica::new(id, quorums)))
}

/// Returns the replica without a wrapper, for `new_world`.
const fn correct_replica(replica: Replica<char>) -> Replica<char> {
    replica
}
