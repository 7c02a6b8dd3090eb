//! Tests that a world stops a node whose messages to itself never end, but not one that only sends many of them.

use paxos_messages::{Fact, Memory, Observed, Phase, Slot};
use paxos_process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, Happening, Loopback, Setting, World, panics};

const N1: NodeId = NodeId(1);

/// A process that passes a number to itself until it reaches zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Countdown {
    decrement: u64,
    recipients: NodeSet,
}

impl Process for Countdown {
    type Message = u64;
    type Record = ();
    type Timer = ();
    type Request = u64;
    type Output = ();

    fn step(&mut self, event: EventOf<Self>, out: &mut EffectsOf<Self>) {
        match event {
            Event::Receive { message: 0, .. } => out.emit(()),
            Event::Request(number) | Event::Receive { message: number, .. } => {
                out.send(self.recipients, number - self.decrement);
            }
            Event::Start | Event::Timeout(()) => {}
        }
    }

    fn replay(&mut self, (): ()) {}

    fn checkpoint(&self) -> Vec<()> {
        Vec::new()
    }
}

impl Observed for Countdown {
    type Decree = String;

    fn said(&self, _: &u64) -> Option<Fact<String>> {
        None
    }

    fn told(&self, (): &()) -> Option<Fact<String>> {
        None
    }

    fn wanted(_: &u64) -> Option<String> {
        None
    }

    fn memory(&self) -> Memory<String> {
        Memory { promised: None, promises: Vec::new(), from: Slot(0), votes: Vec::new() }
    }

    fn phase(_: &u64) -> Phase {
        Phase::Elect
    }
}

/// Starts a countdown at n1. Returns the number of messages that it received, and whether it finished or was stopped.
fn run(process: Countdown, start: u64, loopback: Loopback) -> (usize, Result<(), String>) {
    let setting = Setting { loopback, ..Setting::new(Quorums::majority(NodeSet::first(2)).unwrap()) };
    let mut world = World::new(setting, |_| process);
    let mut delivery_count = 0;
    let mut count = |happening: Happening<'_, Countdown>| {
        delivery_count += usize::from(matches!(happening, Happening::Delivered(_)));
    };

    let result = panics::catch(|| {
        world.apply(&Choice::Request(N1, start), &mut count);
        world.stabilize(&mut count);
    });
    (delivery_count, result)
}

#[test]
fn a_process_may_send_itself_many_messages() {
    for loopback in [Loopback::AtOnce, Loopback::InFlight] {
        let process = Countdown { decrement: 1, recipients: NodeSet::only(N1) };
        assert_eq!(run(process, 200_000, loopback), (200_000, Ok(())));
    }
}

#[test]
fn every_loop_is_stopped_and_the_common_ones_are_stopped_early() {
    let repeats_its_state = Countdown { decrement: 0, recipients: NodeSet::only(N1) };
    let fills_the_network = Countdown { decrement: 1, recipients: NodeSet::first(2) };
    let only_counts = Countdown { decrement: 1, recipients: NodeSet::only(N1) };

    for (process, limit) in [(repeats_its_state, 11_000), (fills_the_network, 11_000), (only_counts, 1_100_000)] {
        let (delivery_count, result) = run(process, u64::MAX, Loopback::AtOnce);
        assert!(result.unwrap_err().starts_with("n1 never stops sending messages to itself"));
        assert!(delivery_count < limit, "{process:?} received {delivery_count} messages");
    }
}
