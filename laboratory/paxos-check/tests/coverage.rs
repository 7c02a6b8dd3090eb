//! Tests that a search holds only if its runs have exercised its invariants and the faults that its bounds allow.

use paxos_basic::Replica;
use paxos_check::{Bounds, Limits, Unexercised, Verdict, check};
use paxos_messages::single::Request;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Disk, Invariant, Loopback, Setting, World};

/// Searches every run of a Basic Paxos cluster, and returns what they didn't exercise. Asserts that the search holds
/// exactly if that is nothing.
fn unexercised(nodes: u8, bounds: &Bounds<Request<char>>, invariants: &[Invariant]) -> Vec<Unexercised> {
    let quorums = Quorums::majority(NodeSet::first(nodes)).expect("a cluster has nodes");
    let setting = Setting { disk: Disk::AtOnce, loopback: Loopback::AtOnce, ..Setting::new(quorums) };
    let world = World::new(setting, |id| Replica::new(id, quorums));
    let limits = Limits { invariants: invariants.to_vec(), ..Limits::default() };

    let report = check(&world, bounds, &limits, |_| {});
    assert!(report.has_explored_every_run());
    assert_eq!(report.verdict, if report.unexercised.is_empty() { Verdict::Holds } else { Verdict::NotExhaustive });
    report.unexercised
}

/// Returns fault-free bounds in which the first `count` nodes each propose a different value.
fn proposals(count: u8) -> Bounds<Request<char>> {
    Bounds::requests((1..=count).map(NodeId).zip(('a'..).map(Request::Propose)).collect())
}

#[test]
fn a_search_of_all_invariants_needs_a_chosen_value() {
    let nothing_chosen = Unexercised::Invariant(Invariant::Agreement);
    let only_asks = Bounds::requests(vec![(NodeId(1), Request::Learn)]);

    assert_eq!(unexercised(2, &proposals(0), &Invariant::ALL), [Unexercised::Steps, nothing_chosen]);
    assert_eq!(unexercised(2, &only_asks, &Invariant::ALL), [nothing_chosen]);
    assert_eq!(unexercised(2, &proposals(1), &Invariant::ALL), []);
}

#[test]
fn each_selected_invariant_needs_something_to_judge() {
    use Invariant::{Agreement, ChosenStaysChosen, FreshReads, SameOrder, Visibility};

    for invariant in Invariant::ALL {
        let is_idle = [ChosenStaysChosen, FreshReads, Visibility, SameOrder].contains(&invariant);
        let expected = is_idle.then_some(Unexercised::Invariant(invariant));
        assert_eq!(unexercised(2, &proposals(1), &[Agreement, invariant]), expected.as_slice());
    }

    assert_eq!(unexercised(2, &proposals(2), &[ChosenStaysChosen]), []);
    assert_eq!(unexercised(2, &proposals(2), &[]), [Unexercised::Invariants]);
}

#[test]
fn each_allowed_fault_must_happen() {
    use Unexercised::{Crashes, Cuts, Drops, Duplicates, Losses, Timeouts};

    // A single node has no links, and chooses its value in the step that receives the request.
    let faults = Bounds { fires: 1, duplicates: 1, drops: 1, crashes: 1, cuts: 1, ..proposals(1) };
    let with_loss = Bounds { losses: 1, ..faults.clone() };
    assert_eq!(unexercised(1, &with_loss, &Invariant::ALL), [Timeouts, Duplicates, Drops, Crashes, Losses, Cuts]);

    let possible_faults = Bounds { may_crash: NodeSet::only(NodeId(2)), ..faults };
    assert_eq!(unexercised(2, &possible_faults, &Invariant::ALL), []);
}
