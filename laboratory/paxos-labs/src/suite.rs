//! Runs the conformance suite, which every protocol must pass, on the student's node from lab 5. The suite simulates
//! long runs with clocks and many kinds of failure.
//!
//! It needs more crates than the rest of the grader, so it sits behind a feature that only lab 5's program enables.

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
    config::Options,
    decide::{Request, Timer},
    diagnostics::{Fault, find_root_cause},
    node::Node,
    search::{ClusterSpec, Counterexample, path_to_commands},
};

/// A failure that the suite has found.
pub(crate) enum Failure {
    /// A run that violates an invariant, with its unnecessary choices removed.
    Counterexample(Counterexample),
    /// Any other fault, with its consequence. The run is too long to show.
    WithoutRun(Fault, &'static str),
}

/// Runs the suite on nodes that use `rules`, and returns the first failure.
pub(crate) fn run_suite(rules: &'static Rules) -> Option<Failure> {
    let cluster = StudentCluster(rules);
    let fails =
        |test: fn(&StudentCluster, Range<u64>)| catch_unwind(AssertUnwindSafe(|| test(&cluster, SEEDS))).is_err();

    if fails(conformance::every_run_holds_and_recovers) {
        let failure = SEEDS.into_iter().find_map(|seed| explain_seed(&cluster, seed));
        return failure.or_else(|| Some(failure_without_run("your node never learned a value", "")));
    }

    if fails(conformance::the_same_seed_is_the_same_run) || fails(conformance::every_step_is_deterministic) {
        let mistake = "your node did two different things in the same state";
        return Some(failure_without_run(mistake, "A node must be deterministic so that its runs can be replayed."));
    }

    if fails(conformance::a_checkpoint_keeps_promises_and_votes) {
        let mistake = "your node does not restore all of its promises and votes";
        return Some(failure_without_run(mistake, LOST_STATE_MESSAGE));
    }
    None
}

fn failure_without_run(mistake: &str, consequence: &'static str) -> Failure {
    Failure::WithoutRun(Fault { text: mistake.to_owned(), ..Fault::default() }, consequence)
}

/// Simulates the run for `seed`, and explains its failure if there is one.
fn explain_seed(cluster: &StudentCluster, seed: u64) -> Option<Failure> {
    let run = simulate(cluster, seed, &mut ());
    let violation = run.violation?;

    let consequence = match &violation {
        Violation::Invariant(invariant) => {
            let StudentCluster(rules) = *cluster;
            let initial_world = CLUSTER_SPEC.world(rules);
            let path = minimise_within(&initial_world, *invariant, &run.path, MINIMISATION_BUDGET, &mut |_| true).path;

            let commands = path_to_commands(CLUSTER_SPEC, rules, &path);
            let counterexample = Counterexample { cluster: CLUSTER_SPEC, invariant: *invariant, commands };
            return Some(Failure::Counterexample(counterexample));
        }
        Violation::Panicked(message) => {
            let mistake = format!("your function panicked with the message `{message}`");
            return Some(failure_without_run(&mistake, "A node must never panic."));
        }
        Violation::WrongRecord(_) => LOST_STATE_MESSAGE,
        Violation::DoesNotRecover | Violation::Complaint(_) => {
            "After crashes and lost messages, some clients never get a response, although all nodes are running again."
        }
    };

    let fails_the_same_way =
        || simulate(cluster, seed, &mut ()).violation.is_some_and(|repeated| repeated.is_like(&violation));
    Some(match find_root_cause(fails_the_same_way) {
        Some(fault) => Failure::WithoutRun(fault, consequence),
        None => failure_without_run("your node failed in a long simulated run", consequence),
    })
}

/// A three-node cluster that uses the student's rules.
struct StudentCluster(&'static Rules);

impl System for StudentCluster {
    type Process = Node;
    type Load = Clients;

    fn setting(&self) -> Setting {
        CLUSTER_SPEC.header().setting()
    }

    fn make(&self, id: NodeId) -> Node {
        Node::new(self.0, id, 3, Options::NONE)
    }

    fn clock(&self, _: Timer) -> RangeInclusive<Duration> {
        Duration::from_millis(50)..=Duration::from_millis(150)
    }

    fn load(&self, seed: u64) -> Clients {
        Clients { request_counter: seed, is_healed: false, informed_nodes: NodeSet::EMPTY }
    }

    fn limits(&self) -> Limits {
        Limits { faults: Duration::from_secs(2), healing: Duration::from_secs(10), choices: 2_000 }
    }
}

/// The simulated clients. Each request proposes the next letter of the alphabet.
struct Clients {
    /// Counts the requests, starting from the seed. It determines each request's value, node and timing.
    request_counter: u64,
    /// Whether the simulation has stopped injecting failures.
    is_healed: bool,
    /// The nodes that have reported the chosen value since the failures stopped.
    informed_nodes: NodeSet,
}

impl Load<Node> for Clients {
    /// Adds the requests to send now, and returns when to send the next ones.
    fn ask(&mut self, now: Duration, _: &World<Node>, requests: &mut Vec<(NodeId, Request<char>)>) -> Option<Duration> {
        self.request_counter += 1;
        let propose = Request::Propose(char::from(b'a' + (self.request_counter % 26) as u8));

        if self.is_healed {
            // A node loses its request when it crashes, so keep asking until every node has responded.
            let pending_nodes = NodeSet::first(3).iter().filter(|node| !self.informed_nodes.contains(*node));
            requests.extend(pending_nodes.map(|node| (node, propose.clone())));
            return Some(now + Duration::from_secs(1));
        }

        // Take the nodes in turn, with irregular delays of up to 400 ms.
        let node = NodeId(1 + (self.request_counter % 3) as u8);
        let delay = Duration::from_millis(1 + self.request_counter * 67 % 400);
        requests.push((node, propose));
        Some(now + delay)
    }

    fn see(&mut self, _: Duration, happening: &Happening<'_, Node>) {
        if self.is_healed
            && let Happening::Fact(node, Fact::Learned { .. }) = happening
        {
            self.informed_nodes.insert(*node);
        }
    }

    fn on_faults_end(&mut self, _: Duration) {
        self.is_healed = true;
    }

    fn has_recovered(&self, nodes: NodeSet, _: &World<Node>) -> bool {
        nodes.is_subset(self.informed_nodes)
    }
}

const LOST_STATE_MESSAGE: &str =
    "Other nodes rely on every promise and vote that a node has sent, even after it restarts.";
/// The cluster to simulate. It allows crashes, so each disk sync is a separate choice.
const CLUSTER_SPEC: ClusterSpec = ClusterSpec::WITH_CRASH;
const SEEDS: Range<u64> = 0..200;
/// The total number of choices that may be replayed while minimising a run.
const MINIMISATION_BUDGET: u64 = 200_000;
