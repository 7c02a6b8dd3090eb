//! A change of members that needs a voter which lacks many slots.

use paxos_kv::{
    Ask, Options, Reply,
    members::{Changeable, Configuration, Objection, Report},
};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use crate::scripted::{Scripted, TestNode};

#[test]
fn slots_decide_unless_the_driver_measures() {
    let (mut node, next) = (TestNode::leading(Options::default()), "members 1: n1 n3".parse().unwrap());
    let change = Ask::Change(Box::new(next));
    node.service = node.service.changeable();
    node.ask(1, change.clone());
    assert_eq!(node.answers(), [(1, Reply::Objection(Objection::NoQuorum(NodeSet::only(NodeId(3)))))]);
    node.service = node.service.measured();
    node.ask(2, change);
    assert_eq!(node.proposed().len(), 1);
}

impl Changeable for Scripted {
    fn report(&self) -> Option<Report> {
        let (alive, learned) = (NodeSet::first(3), Slot(2_000));
        let configuration = Configuration::first(Quorums::majority(alive).unwrap(), 1);
        let progress = [(NodeId(2), learned), (NodeId(3), Slot(1))].into();
        Some(Report { node: NodeId(1), configuration, learned, progress, alive })
    }

    fn configuration(&self) -> Option<&Configuration> {
        None
    }
}
