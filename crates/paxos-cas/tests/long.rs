//! A run with many changes of one register: its checks cost the same for each change, and still find a lost one.

use paxos_cas::{Edit, JUDGED, Recent, Replica, Request};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, Invariant, Setting, World};

type Cluster = World<Replica<char, Edit, Recent<Edit>>>;

/// Each node believes that these nodes are the acceptors.
fn cluster(acceptors: impl Fn(NodeId) -> NodeSet) -> Cluster {
    let majority = |nodes| Quorums::majority(nodes).unwrap();
    World::new(Setting::new(majority(NodeSet::first(3))), |id| Replica::new(id, majority(acceptors(id))))
}

/// Makes these changes one after the other. Returns the first invariant that fails.
fn change(world: &mut Cluster, node: u8, edits: impl IntoIterator<Item = Edit>) -> Option<Invariant> {
    edits.into_iter().find_map(|edit| {
        world.apply(&Choice::Request(NodeId(node), Request::Change(JUDGED, edit)), &mut ());
        world.stabilize(&mut ());
        world.newly_violated(&Invariant::ALL)
    })
}

fn puts(count: usize) -> impl Iterator<Item = Edit> {
    (0..count).map(|nth| Edit::Put(nth.to_string()))
}

#[test]
fn the_history_grows_with_the_writes_and_not_with_the_reads() {
    let size = |writes, reads| {
        let mut world = cluster(|_| NodeSet::first(3));
        assert_eq!(change(&mut world, 1, puts(writes).chain(vec![Edit::Get; reads])), None);
        world.history().votes().len() + world.history().proposals().len()
    };
    assert!(size(300, 0) < 13 * size(30, 0));
    assert!(size(3, 700) < 2 * size(3, 70));
}

/// n3 asks only itself, so it proposes a value without the changes that n1 and n2 have chosen.
#[test]
fn a_value_without_the_chosen_changes_is_found_after_many_ballots() {
    let mut world = cluster(|id| if id == NodeId(3) { NodeSet::only(id) } else { NodeSet::first(2) });
    assert_eq!(change(&mut world, 1, puts(40).chain(vec![Edit::Get; 100])), None);
    assert_eq!(change(&mut world, 3, [Edit::Put("other".into())]), Some(Invariant::OnlyChosenIsLearned));
    assert!(!Invariant::ChosenStaysChosen.holds(world.history(), &world.setting().quorums));
}
