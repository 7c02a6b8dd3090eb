//! Tests that a node keeps its tuning options and other settings when it loses its disk.

use paxos_kv::{Batch, Options, Service, Tunable as _, Tuning};
use paxos_messages::Observed as _;
use paxos_multi::Replica;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

/// The test iterates over `Tuning::SHIPPED`, which lists every option, so it also covers options that are added later.
#[test]
fn a_service_and_its_replica_keep_every_tuning_option_after_disk_loss() {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let service = Service::new(Replica::<Batch>::new(NodeId(1), quorums, Default::default()), Options::default());
    let untuned = service.without_memory(7).unwrap();

    for option in Tuning::SHIPPED.names() {
        let tuning = Tuning::named(&[option]);
        let tuned = service.clone().tuned(tuning).without_memory(7).unwrap();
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

    let lose_disk = |replica: Replica<Batch>| replica.without_memory(7).unwrap();
    for (index, apply_setting) in settings.into_iter().enumerate() {
        assert!(
            lose_disk(apply_setting(original.clone())) == apply_setting(lose_disk(original.clone())),
            "setting {index} is lost"
        );
    }
}
