//! The conformance suite for lab 5: the tests that every protocol must pass. They simulate long runs with clocks and
//! many kinds of faults.
//!
//! The suite needs more crates than the rest of the judge. So it is a feature, and only the program of lab 5 has it.

use std::{
    ops::{Range, RangeInclusive},
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use paxos_messages::Fact;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::{
    Happening, Setting, World, conformance, minimise_within,
    timed::{Limits, Load, System, Violation, simulate},
};

use crate::{
    Rules,
    decide::{Request, Timer},
    node::Node,
    notes::{Fault, cause},
    search::{Broken, Place, commands},
    site::Options,
};

/// What the suite has found.
pub(crate) enum Failure {
    /// A run that violates an invariant, without the choices that it does not need.
    Run(Broken),
    /// Another mistake, and what follows from it. Its run is too long to be shown.
    Other(Fault, &'static str),
}

/// Runs the suite with a node that has these rules.
pub(crate) fn suite(rules: &'static Rules) -> Option<Failure> {
    let cluster = Cluster(rules);
    let fails = |test: fn(&Cluster, Range<u64>)| catch_unwind(AssertUnwindSafe(|| test(&cluster, SEEDS))).is_err();
    if fails(conformance::every_run_holds_and_recovers) {
        let failure = SEEDS.into_iter().find_map(|seed| explained(&cluster, seed));
        return failure.or_else(|| Some(other("your node never learned a value", "")));
    }
    if fails(conformance::the_same_seed_is_the_same_run) || fails(conformance::every_step_is_deterministic) {
        let mistake = "your node did two different things in the same state";
        return Some(other(mistake, "A node must be deterministic so that its runs can be replayed."));
    }
    let forgets = fails(conformance::a_checkpoint_keeps_promises_and_votes);
    forgets.then(|| other("your node does not restore all of its promises and votes", RELIES))
}

fn other(mistake: &str, consequence: &'static str) -> Failure {
    Failure::Other(Fault { text: mistake.to_owned(), ..Fault::default() }, consequence)
}

/// Explains the run of a seed, if it fails.
fn explained(cluster: &Cluster, seed: u64) -> Option<Failure> {
    let run = simulate(cluster, seed, &mut ());
    let violation = run.violation?;
    let consequence = match &violation {
        Violation::Invariant(invariant) => {
            let start = PLACE.world(cluster.0);
            let path = minimise_within(&start, *invariant, &run.path, EFFORT, &mut |_| true).path;
            let commands = commands(PLACE, cluster.0, &path);
            return Some(Failure::Run(Broken { place: PLACE, invariant: *invariant, commands }));
        }
        Violation::Panicked(message) => {
            let mistake = format!("your function panicked with the message `{message}`");
            return Some(other(&mistake, "A node must never panic."));
        }
        Violation::WrongRecord(_) => RELIES,
        Violation::DoesNotRecover | Violation::Complaint(_) => {
            "After crashes and lost messages, some clients never get a response, although all nodes are running again."
        }
    };
    let same = || simulate(cluster, seed, &mut ()).violation.is_some_and(|again| again.is_like(&violation));
    let unknown = || other("your node failed in a long simulated run", consequence);
    Some(cause(same).map_or_else(unknown, |fault| Failure::Other(fault, consequence)))
}

/// A cluster of three nodes with the rules of a student.
struct Cluster(&'static Rules);

impl System for Cluster {
    type Process = Node;
    type Load = Clients;

    fn setting(&self) -> Setting {
        PLACE.header().setting()
    }

    fn make(&self, id: NodeId) -> Node {
        Node::new(self.0, id, 3, Options::NONE)
    }

    fn clock(&self, _: Timer) -> RangeInclusive<Duration> {
        Duration::from_millis(50)..=Duration::from_millis(150)
    }

    fn load(&self, seed: u64) -> Clients {
        Clients { asked: seed, have_ended: false, learned: NodeSet::EMPTY }
    }

    fn limits(&self) -> Limits {
        Limits { faults: Duration::from_secs(2), healing: Duration::from_secs(10), choices: 2_000 }
    }
}

/// The clients of a cluster. Each request proposes another letter.
struct Clients {
    /// The number of requests, which begins with the seed.
    asked: u64,
    /// Whether the faults have ended.
    have_ended: bool,
    /// The nodes that have reported the chosen value since then.
    learned: NodeSet,
}

impl Load<Node> for Clients {
    fn ask(&mut self, now: Duration, _: &World<Node>, requests: &mut Vec<(NodeId, Request<char>)>) -> Option<Duration> {
        self.asked += 1;
        let propose = Request::Propose(char::from(b'a' + (self.asked % 26) as u8));
        if self.have_ended {
            // A node that crashes loses its request.
            let silent = NodeSet::first(3).iter().filter(|node| !self.learned.contains(*node));
            requests.extend(silent.map(|node| (node, propose.clone())));
            return Some(now + Duration::from_secs(1));
        }
        requests.push((NodeId(1 + (self.asked % 3) as u8), propose));
        Some(now + Duration::from_millis(1 + self.asked * 67 % 400))
    }

    fn see(&mut self, _: Duration, happening: &Happening<'_, Node>) {
        if let (true, Happening::Fact(node, Fact::Learned { .. })) = (self.have_ended, happening) {
            self.learned.insert(*node);
        }
    }

    fn mended(&mut self, _: Duration) {
        self.have_ended = true;
    }

    fn has_recovered(&self, nodes: NodeSet, _: &World<Node>) -> bool {
        nodes.is_subset(self.learned)
    }
}

const RELIES: &str = "Other nodes rely on every promise and vote that a node has sent, even after it restarts.";
/// The cluster, in which each sync is a choice.
const PLACE: Place = Place::CRASH;
const SEEDS: Range<u64> = 0..200;
/// The number of choices in all replays that make a run shorter.
const EFFORT: u64 = 200_000;
