//! Cross-checks our model checker against the Stateright library: both must find the same number of states in the same
//! simulated cluster (a `World`).
//!
//! Run it with `cargo test -p paxos-check --features stateright`.

use paxos_basic::Replica;
use paxos_check::{Limits, Verdict, check};
use paxos_messages::single::Request;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Bounds, ChoiceOf, Disk, Invariant, Loopback, Setting, World};
use stateright::{Checker, Model, Property};

/// Adapts a world and its bounds to Stateright's `Model` trait.
#[derive(Clone)]
struct WorldModel {
    initial: World<Replica<char>>,
    bounds: Bounds<Request<char>>,
}

impl Model for WorldModel {
    type State = World<Replica<char>>;
    type Action = ChoiceOf<Replica<char>>;

    fn init_states(&self) -> Vec<Self::State> {
        vec![self.initial.clone()]
    }

    fn actions(&self, state: &Self::State, actions: &mut Vec<Self::Action>) {
        state.choices(&self.bounds, actions);
    }

    fn next_state(&self, state: &Self::State, action: Self::Action) -> Option<Self::State> {
        let mut next = state.clone();
        next.apply_within(&self.bounds, &action, &mut ());
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("every invariant holds", |_, world: &Self::State| {
            world.violated(&Invariant::ALL).is_none()
        })]
    }
}

/// Runs both checkers on a cluster in which two nodes each propose a value. Asserts that they agree, and returns the
/// number of states.
fn count_states_with_both_checkers(node_count: u8, disk: Disk, fault_bounds: Bounds<Request<char>>) -> usize {
    let quorums = Quorums::majority(NodeSet::first(node_count)).expect("some nodes");
    let requests = vec![(NodeId(1), Request::Propose('a')), (NodeId(2), Request::Propose('b'))];
    let bounds = Bounds { requests, may_crash: NodeSet::first(node_count), ..fault_bounds };
    let setting = Setting { quorums, disk, loopback: Loopback::AtOnce };
    let world = World::new(setting, |id| Replica::new(id, quorums));

    let our_report = check(&world, &bounds, &Limits::default(), |_| {});
    assert_eq!(our_report.verdict, Verdict::Holds);

    let stateright_checker = WorldModel { initial: world, bounds }.checker().spawn_bfs().join();
    stateright_checker.assert_properties();
    assert_eq!(stateright_checker.unique_state_count(), our_report.progress.states);
    our_report.progress.states
}

#[test]
fn both_checkers_count_the_same_states() {
    let no_faults = Bounds::requests(Vec::new());
    assert_eq!(count_states_with_both_checkers(3, Disk::AtOnce, no_faults.clone()), 69_278);

    let one_of_each_fault = Bounds { crashes: 1, duplicates: 1, fires: 1, ..no_faults };
    assert!(count_states_with_both_checkers(2, Disk::Manual, one_of_each_fault) > 1_000);
}
