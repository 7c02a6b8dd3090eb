//! Tests that every way of running a process can report the run that made it panic.

use std::{
    num::NonZero,
    panic::{self, AssertUnwindSafe},
    sync::atomic::{AtomicBool, Ordering},
};

use paxos_basic::Replica;
use paxos_check::{Limits, Progress, SearchError, check, try_check};
use paxos_messages::{
    Wrapper,
    single::{Effects, Event, Message, Output, Record, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, ChoiceOf, Disk, Happening, Header, Loopback, Random, Script, World, panics, write_path};

const ASSERTION: &str = "Agreement: learned both";

fn header() -> Header {
    Header { disk: Disk::AtOnce, ..Header::new("basic", 3).unwrap() }
}

/// Returns a misconfigured cluster whose quorums don't intersect: n1 needs every promise but only one vote, and the
/// other nodes need every vote but only one promise. A learner's assertion fails when it hears of a second value.
fn world() -> World<Replica<char>> {
    World::new(header().setting(), |id| {
        let (promises, votes) = if id == NodeId(1) { (3, 1) } else { (1, 3) };
        Replica::new(id, Quorums::flexible(NodeSet::first(3), promises, votes).unwrap())
    })
}

fn bounds() -> Bounds<Request<char>> {
    Bounds::requests(vec![(NodeId(2), Request::Propose('b'))])
}

/// The invariants are off, because they would end the search before the assertion fails.
fn limits(threads: usize) -> Limits {
    Limits { invariants: Vec::new(), threads: NonZero::new(threads).unwrap(), ..Limits::default() }
}

/// Returns a world in which n1 has learned its own value from a single vote.
fn world_after_first_value() -> World<Replica<char>> {
    let commands = "request n1 propose a\ndeliver\ndeliver\ndeliver n1 n1 Accept\ndeliver n1 n1 Accepted\n";
    let script = write_path(&header(), "", world(), &[]) + commands;
    Script::parse(&script).unwrap().replay(world(), &mut ()).unwrap().world
}

fn assert_panics_at_last_line(start: &World<Replica<char>>, path: &[ChoiceOf<Replica<char>>]) {
    let text = write_path(&header(), "", start.clone(), path);
    let script = Script::parse(&format!("{text}crash n1\n")).unwrap();

    let (replayed, panic) = script.replay_until_panic(start.clone(), &[], &mut ()).unwrap();
    let panic = panic.expect("the replay panics too");
    assert_eq!(panic.line, text.lines().count());
    assert!(panic.what.starts_with(ASSERTION), "{panic}");
    assert!(!replayed.text.contains("crash n1"), "the run ends at the panic");

    // Callers that don't ask for the panic must not mistake the run for a complete one.
    for script in [script.corrected(start.clone()), script] {
        assert_eq!(panics::catch(|| drop(script.replay(start.clone(), &mut ()))), Err(panic.what.clone()));
    }
}

#[test]
fn a_search_returns_the_same_run_with_any_number_of_threads() {
    let start = world_after_first_value();
    let [path, parallel_path] =
        [1, 4].map(|threads| match try_check(&start, &bounds(), &limits(threads), None, |_| {}) {
            Err(SearchError::Panicked { path, .. }) => path,
            other => panic!("expected a panic, got {other:?}"),
        });

    assert_eq!(path, parallel_path);
    assert_panics_at_last_line(&start, &path);
}

#[test]
fn check_adds_the_steps_to_the_panic_message() {
    let message = panics::catch(|| check(&world_after_first_value(), &bounds(), &limits(2), |_| {})).unwrap_err();

    assert!(message.starts_with(ASSERTION), "{message}");
    assert!(message.contains("Propose('b')") && message.contains("Deliver n2 → n3 Accept"), "{message}");
    assert!(message.lines().last().unwrap().contains("Learn"), "{message}");
}

#[test]
fn a_random_run_ends_with_the_choice_that_panicked() {
    let start = world_after_first_value();
    let path = (0..2_000).find_map(|seed| {
        let mut path = Vec::new();
        let result =
            panics::catch(|| Random::new(seed).run(&mut start.clone(), &bounds(), &[], 99, &mut path, &mut ()));
        result.is_err().then_some(path)
    });

    assert_panics_at_last_line(&start, &path.expect("one of these seeds panics"));
}

#[test]
fn a_limit_does_not_hide_a_panic_that_has_happened() {
    let start = world_after_first_value();
    let search = |states| try_check(&start, &bounds(), &Limits { states, ..limits(1) }, None, |_| {});
    let Err(SearchError::Panicked { progress, .. }) = search(usize::MAX) else { panic!("expected a panic") };

    assert!(matches!(search(progress.states), Err(SearchError::Panicked { .. })));
}

#[test]
fn a_replay_passes_on_the_payload_of_its_observers_panic() {
    struct Enough;

    let script = Script::parse("protocol basic\nnodes 3\nrequest n1 propose a\n").unwrap();
    let mut observer = |_: Happening<'_, Replica<char>>| panic::panic_any(Enough);
    let payload = panic::catch_unwind(AssertUnwindSafe(|| drop(script.replay(world(), &mut observer)))).unwrap_err();
    assert!(payload.is::<Enough>());
}

/// A Basic Paxos replica with a bug that leads to no invariant violation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Faulty(Replica<char>, Fault);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Fault {
    /// Passes each `Learn` on to these nodes.
    Echoes(NodeSet),
    /// Ignores all events once [`IS_SILENT`] is set.
    DependsOnGlobalState,
}

static IS_SILENT: AtomicBool = AtomicBool::new(false);

impl Process for Faulty {
    type Message = Message<char>;
    type Record = Record<char>;
    type Timer = Timer;
    type Request = Request<char>;
    type Output = Output<char>;

    fn step(&mut self, event: Event<char>, out: &mut Effects<char>) {
        match (self.1, &event) {
            (Fault::Echoes(to), Event::Receive { message: learn @ Message::Learn { .. }, .. }) => {
                out.send(to, learn.clone());
            }
            (Fault::DependsOnGlobalState, _) if IS_SILENT.load(Ordering::Relaxed) => return,
            _ => {}
        }
        self.0.step(event, out);
    }

    fn replay(&mut self, record: Record<char>) {
        self.0.replay(record);
    }

    fn checkpoint(&self) -> Vec<Record<char>> {
        self.0.checkpoint()
    }
}

impl Wrapper for Faulty {
    type Inner = Replica<char>;

    fn inner(&self) -> &Replica<char> {
        &self.0
    }
}

fn faulty_world(header: &Header, fault: Fault) -> World<Faulty> {
    World::new(header.setting(), |id| Faulty(Replica::new(id, header.quorums), fault))
}

#[test]
fn a_search_shows_the_run_in_which_a_node_keeps_sending_itself_messages() {
    let header = Header { loopback: Loopback::AtOnce, ..header() };
    let start = faulty_world(&header, Fault::Echoes(NodeSet::only(NodeId(3))));
    let Err(SearchError::Panicked { message, path, .. }) = try_check(&start, &bounds(), &limits(1), None, |_| {})
    else {
        panic!("expected a panic")
    };
    assert!(message.starts_with("n3 never stops sending messages to itself"), "{message}");

    let script = Script::parse(&write_path(&header, "", start.clone(), &path)).unwrap();
    let (replayed, panic) = script.replay_until_panic(start, &[], &mut ()).unwrap();
    assert_eq!(panic.map(|panic| panic.what), Some(message));
    assert!(replayed.text.lines().count() < 150 && replayed.text.contains("lines are omitted"), "{}", replayed.text);
    assert_eq!(Script::parse(&replayed.text).unwrap().texts(), script.texts());
}

#[test]
fn stabilize_ends_if_the_nodes_keep_sending_each_other_messages() {
    let start = faulty_world(&header(), Fault::Echoes(NodeSet::only(NodeId(3))));
    let script = Script::parse("protocol basic\nnodes 3\ndisk at-once\nrequest n1 propose a\nstabilize\n").unwrap();

    let (_, panic) = script.replay_until_panic(start, &[], &mut ()).unwrap();
    assert!(panic.is_some_and(|panic| panic.what.starts_with("the nodes never stop sending messages")));
}

#[test]
fn a_search_names_the_likely_cause_if_a_replay_differs() {
    let start = faulty_world(&header(), Fault::DependsOnGlobalState);
    // The search reports its progress before it replays the steps to the states that it has just found.
    let fall_silent = |progress: &Progress| IS_SILENT.store(progress.depth >= 3, Ordering::Relaxed);

    let message = panics::catch(|| check(&start, &bounds(), &limits(1), fall_silent)).unwrap_err();
    assert!(message.contains("isn't deterministic"), "{message}");
}
