//! Tests the tuning of a new node, and that a node keeps its tuning options and other settings when it loses its disk.
//! `without_memory` simulates the loss by creating the node that starts with an empty disk.

use paxos_kv::{Batch, Options, Service, Tunable as _, Tuning};
use paxos_messages::Observed as _;
use paxos_multi::Replica;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

/// Identifies the node's first run after the disk loss. Any number will do.
const INCARNATION: u64 = 7;

fn new_replica() -> Replica<Batch> {
    Replica::new(NodeId(1), Quorums::majority(NodeSet::first(3)).unwrap(), Default::default())
}

#[test]
fn a_new_service_has_the_shipped_tuning() {
    for create in [Service::new, Service::of] {
        let service = create(new_replica(), Options::default());
        assert!(service == service.clone().tuned(Tuning::SHIPPED));
    }
}

#[test]
fn a_new_service_leaves_the_tuning_of_its_replica_alone() {
    let replica = new_replica().tuned(Tuning::named(&["receipts"]));
    let service = Service::new(replica.clone(), Options::default());
    assert!(*service.replica() == replica);

    // The two different tunings also survive the loss of the disk.
    let expected = Service::new(replica.without_memory(INCARNATION).unwrap(), Options::default());
    assert!(service.without_memory(INCARNATION) == Some(expected));
}

/// Enabling an option before the disk loss must give the same node as enabling it afterwards. A real node enables
/// every option, so the test also covers those that are added later.
#[test]
fn a_service_and_its_replica_keep_every_tuning_option_after_disk_loss() {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let service = Service::new(Replica::<Batch>::new(NodeId(1), quorums, Default::default()), Options::default())
        .tuned(Tuning::NONE);
    let untuned = service.without_memory(INCARNATION).unwrap();

    for option in Tuning::SHIPPED.with_measured_lag().names() {
        let tuning = Tuning::named(&[option]);
        let tuned = service.clone().tuned(tuning).without_memory(INCARNATION).unwrap();
        assert!(tuned == untuned.clone().tuned(tuning), "{option} is lost");
        assert!(tuned != untuned, "a comparison does not see {option}");
    }
}

#[test]
fn a_replica_keeps_its_other_settings_after_disk_loss() {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let original = Replica::<Batch>::new(NodeId(1), quorums, Default::default());
    let settings: [fn(Replica<Batch>) -> Replica<Batch>; 4] = [
        |replica| replica.probing_at_start(true),
        |replica| replica.with_equal_snapshots(true),
        |replica| replica.thrifty(true),
        |replica| replica.leased(true),
    ];

    let lose_disk = |replica: Replica<Batch>| replica.without_memory(INCARNATION).unwrap();
    for (index, apply_setting) in settings.into_iter().enumerate() {
        let set_before_loss = lose_disk(apply_setting(original.clone()));
        let set_after_loss = apply_setting(lose_disk(original.clone()));
        assert!(set_before_loss == set_after_loss, "setting {index} is lost");
    }
}
