//! A node that has lost its disk keeps its switches.

use paxos_kv::{Batch, Options, Service, Tunable as _, Tuning};
use paxos_messages::Observed as _;
use paxos_multi::Replica;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

/// The list has all switches, so this also holds for a later one.
#[test]
fn the_service_and_its_replica_keep_each_switch_without_their_memory() {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let new = Service::new(Replica::<Batch>::new(NodeId(1), quorums, Default::default()), Options::default());
    let lost = new.without_memory(7).unwrap();
    for switch in Tuning::SHIPPED.names() {
        let tuning = Tuning::named(&[switch]);
        let recovering = new.clone().tuned(tuning).without_memory(7).unwrap();
        assert!(recovering == lost.clone().tuned(tuning), "{switch} is lost");
        assert!(recovering != lost, "a comparison does not see {switch}");
    }
}

#[test]
fn a_replica_also_keeps_its_other_settings() {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let new = Replica::<Batch>::new(NodeId(1), quorums, Default::default());
    let settings: [fn(Replica<Batch>) -> Replica<Batch>; 4] = [
        |replica| replica.probing_at_start(true),
        |replica| replica.with_equal_snapshots(true),
        |replica| replica.thrifty(true),
        |replica| replica.leased(true),
    ];
    let lose = |replica: Replica<Batch>| replica.without_memory(7).unwrap();
    for (nth, set) in settings.into_iter().enumerate() {
        assert!(lose(set(new.clone())) == set(lose(new.clone())), "setting {nth} is lost");
    }
}
