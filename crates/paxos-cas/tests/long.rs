//! Tests long runs on a single register with [`Recent`], which keeps only the register's last few changes for the
//! invariant checkers. Checking must cost the same for each change, and must still detect a lost change.
//!
//! The tests use the register [`JUDGED`], which is the only one that the checkers observe.

use paxos_cas::{Edit, JUDGED, Recent, Replica, Request};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, Invariant, Setting, World};

type Cluster = World<Replica<char, Edit, Recent<Edit>>>;

/// Creates a three-node cluster in which each node believes that the acceptors are `acceptors_of(node)`.
fn new_cluster(acceptors_of: impl Fn(NodeId) -> NodeSet) -> Cluster {
    let majority = |nodes| Quorums::majority(nodes).unwrap();
    World::new(Setting::new(majority(NodeSet::first(3))), |id| Replica::new(id, majority(acceptors_of(id))))
}

/// Applies `edits` at `node`, one at a time. Returns the first invariant that is violated, if any.
fn apply_edits(world: &mut Cluster, node: u8, edits: impl IntoIterator<Item = Edit>) -> Option<Invariant> {
    edits.into_iter().find_map(|edit| {
        world.apply(&Choice::Request(NodeId(node), Request::Change(JUDGED, edit)), &mut ());
        world.stabilize(&mut ());
        world.newly_violated(&Invariant::ALL)
    })
}

/// Returns `count` edits that each write a different value.
fn distinct_puts(count: usize) -> impl Iterator<Item = Edit> {
    (0..count).map(|index| Edit::Put(index.to_string()))
}

#[test]
fn history_size_grows_with_writes_but_not_with_reads() {
    // Returns the number of votes and proposals that the checkers store for a run.
    let history_size = |writes, reads| {
        let mut world = new_cluster(|_| NodeSet::first(3));
        assert_eq!(apply_edits(&mut world, 1, distinct_puts(writes).chain(vec![Edit::Get; reads])), None);
        world.history().votes().len() + world.history().proposals().len()
    };

    // Ten times as many writes take about ten times the space, and ten times as many reads less than twice the space.
    assert!(history_size(300, 0) < 13 * history_size(30, 0));
    assert!(history_size(3, 700) < 2 * history_size(3, 70));
}

/// n3 believes that it is the only acceptor, so it proposes a value that lacks the changes chosen by n1 and n2.
#[test]
fn lost_changes_are_detected_after_many_ballots() {
    let mut world = new_cluster(|id| if id == NodeId(3) { NodeSet::only(id) } else { NodeSet::first(2) });
    assert_eq!(apply_edits(&mut world, 1, distinct_puts(40).chain(vec![Edit::Get; 100])), None);

    assert_eq!(apply_edits(&mut world, 3, [Edit::Put("other".into())]), Some(Invariant::OnlyChosenIsLearned));
    assert!(!Invariant::ChosenStaysChosen.holds(world.history(), &world.setting().quorums));
}
