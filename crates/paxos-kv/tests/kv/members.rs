//! Tests a membership change whose new quorum depends on a node that is far behind.

use paxos_kv::{
    Ask, Options, Reply, Tunable as _, Tuning,
    members::{Changeable, Configuration, Objection, Report},
};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use crate::scripted::{ScriptedReplica, TestNode};

/// By default, the service rejects the change because n3 is missing too many slots. If the *driver*, the code that runs
/// the service, measures the lag itself, the service leaves that check to it and proposes the change.
#[test]
fn a_lagging_voter_blocks_the_change_unless_the_driver_measures_lag() {
    let mut node = TestNode::leader(Options::default());
    node.service = node.service.tuned(Tuning::SHIPPED); // as after `Service::new`
    let new_members = "members 1: n1 n3".parse().unwrap();
    let change = Ask::Change(Box::new(new_members));
    node.service = node.service.changeable();

    node.client_request(1, change.clone());
    let lagging_voters = NodeSet::only(NodeId(3));
    assert_eq!(node.take_responses(), [(1, Reply::Objection(Objection::NoQuorum(lagging_voters)))]);

    node.service = node.service.tuned(Tuning::SHIPPED.with_measured_lag());
    node.client_request(2, change);
    assert_eq!(node.take_proposals().len(), 1);
}

/// Reports three live nodes, of which n1 and n2 have learned 2,000 slots and n3 only one.
impl Changeable for ScriptedReplica {
    fn report(&self) -> Option<Report> {
        let live_nodes = NodeSet::first(3);
        let learned_slots = Slot(2_000);
        let configuration = Configuration::first(Quorums::majority(live_nodes).unwrap(), 1);
        let progress = [(NodeId(2), learned_slots), (NodeId(3), Slot(1))].into();
        Some(Report { node: NodeId(1), configuration, learned: learned_slots, progress, alive: live_nodes })
    }

    fn configuration(&self) -> Option<&Configuration> {
        None
    }
}
