//! Builds the simulated cluster for a [`Combination`] (the settings of one run), using the right processes for its
//! service and features. A *mutant* is a version with a deliberate bug, and [`SweepMutant`] describes those named X1 to
//! X9.

use std::collections::BTreeMap;

use paxos_catalogue::{Decision, Graph, Log, Make, Options, Registered, StoreNode, Tunable, Tuning, Visitor, enter};
use paxos_coordination::{MAX_REQUEST, Member};
use paxos_kv::Batch;
use paxos_models::{
    changed::Changed,
    simulated::{self, Cluster, CoordinationLoad, Mix},
};
use paxos_multi::Replica;
use paxos_mutants::{Mutant, Subject as _, WrongService, visit};
use paxos_process::{NodeId, Value};
use paxos_quorums::Quorums;
use paxos_registers::Egalitarian;
use paxos_small::{Changing, Commands, Reads};

use crate::{
    Combination, Feature, SweepMutant,
    combination::pick_election_timeouts,
    custom_machine::{self, WithUpgrades},
    host::HostSimulation,
    mutants::{OvertakenLeaseTimer, TimerBug, UnreportedPast},
    simulated::{Simulation, SystemAdapter, scriptable, unscriptable},
};

/// Builds the cluster for `combination` and calls `task` with it.
pub(crate) fn with_system<R>(combination: &Combination, task: impl FnOnce(&dyn Simulation) -> R) -> R {
    // The builder takes an `FnMut`, so the task is kept in an `Option` from which it can be moved once.
    let mut task = Some(task);
    let mut result = None;
    let mut run_once = |system: &dyn Simulation| result = task.take().map(|task| task(system));
    SystemBuilder { combination, task: &mut run_once }.build();
    result.expect("the task was called")
}

/// Returns the options for the processes. The limits are small, so that even short runs reach them.
pub(crate) fn process_options(combination: &Combination) -> Options {
    let compact_after =
        if combination.has_feature(Feature::Snapshots) { simulated::STORE.compact_after } else { NEVER_COMPACT };
    Options {
        log: simulated::OPTIONS,
        thrifty: combination.has_feature(Feature::Thrifty),
        leases: combination.has_feature(Feature::Leases),
        store: paxos_kv::Options { compact_after, ..simulated::STORE },
        // Each register keeps only three client responses, so that sessions expire even in these short runs. Scripts
        // can't set this option, so the `epaxos` store keeps the default.
        answers: (combination.protocol != "epaxos").then_some(3),
    }
}

/// Builds a combination's cluster and passes it to `task`. For ordinary protocols, the catalogue supplies the process
/// type through the [`Visitor`] implementation below.
struct SystemBuilder<'a> {
    combination: &'a Combination,
    task: &'a mut dyn FnMut(&dyn Simulation),
}

impl SystemBuilder<'_> {
    fn build(self) {
        let Combination { protocol, mutant, nodes, .. } = self.combination;
        let options = process_options(self.combination);
        let nodes = *nodes;

        let sweep_mutant = mutant.as_deref().and_then(|name| name.parse::<SweepMutant>().ok());
        let protocol_mutant = mutant
            .as_deref()
            .filter(|_| sweep_mutant.is_none())
            .map(|name| name.parse::<Mutant>().expect("the mutant name is known"));

        let tuning = self.combination.tuning();
        let make_member = move |id, quorums| -> Member {
            let keeps_history = false;
            Member::new(multi_replica(id, quorums, &options).tuned(tuning), options.store, keeps_history)
        };

        match (protocol.as_str(), sweep_mutant, protocol_mutant) {
            (_, Some(timer_mutant @ (SweepMutant::X1 | SweepMutant::X7)), _) => {
                let make = |id, quorums, _| {
                    let replica = multi_replica::<String>(id, quorums, &options).tuned(tuning).with_changes();
                    Changed(replica, TimerBug::new(timer_mutant))
                };
                self.submit_unscriptable(simulated::multi(nodes, make));
            }
            (_, Some(SweepMutant::X2), _) => {
                let make = |id, quorums| Changed(make_member(id, quorums), OvertakenLeaseTimer);
                self.submit_unscriptable(simulated::coordination_of(nodes, make));
            }
            (_, Some(SweepMutant::X3), _) => {
                let make = |id, quorums, _| {
                    Changed(Egalitarian::new(id, quorums).retaining(options.log.retain).tuned(tuning), UnreportedPast)
                };
                self.submit_unscriptable(simulated::kv(nodes, options.store, make));
            }
            // X8 and X9 declare that all nodes' snapshots are identical, even in runs where they differ.
            (_, Some(SweepMutant::X8), _) => {
                self.log(|id, quorums| multi_replica(id, quorums, &options).tuned(tuning).with_equal_snapshots(true));
            }
            (_, Some(SweepMutant::X9), _) => self.log(|id, quorums| {
                let replica = paxos_raft::Replica::new(id, quorums, options.log).leased(options.leases);
                replica.tuned(tuning).with_equal_snapshots(true)
            }),

            ("host" | "host-raft", ..) => {
                (self.task)(&HostSimulation { combination: self.combination, options, mutant: sweep_mutant });
            }
            ("etcd", ..) => {
                let has_halves = self.combination.has_feature(Feature::Updates);
                let split_threshold = if has_halves { CoordinationLoad::SPLIT_THRESHOLD_BYTES } else { MAX_REQUEST };
                let mut cluster = simulated::coordination_of(nodes, |id, quorums| {
                    make_member(id, quorums).halving_above(split_threshold)
                });
                if has_halves {
                    cluster.adapt = CoordinationLoad::adapt_with_halves;
                }
                self.submit_unscriptable(cluster);
            }
            ("own", ..) => {
                let has_upgrades = self.combination.has_feature(Feature::Updates);
                let make = |id, quorums| {
                    let replica = multi_replica(id, quorums, &options)
                        .tuned(tuning)
                        .with_equal_snapshots(true)
                        .changeable(Batch::CHANGES);
                    let is_spare = id.0 > nodes;
                    custom_machine::UpgradableNode::new(replica, options.store, !has_upgrades || is_spare)
                };
                let cluster = configure_cluster(self.combination, simulated::custom_of(nodes, make));
                (self.task)(&unscriptable(WithUpgrades(cluster)));
            }
            ("small", ..) if self.combination.has_feature(Feature::Members) => {
                let make = |id, quorums, _| {
                    let log = paxos_small::Replica::<String>::new(id, quorums);
                    Reads::new(Changing::new(log, options.log.window, Commands::text()))
                };
                self.submit_unscriptable(simulated::multi(nodes, make));
            }
            // Scripts can't express the requests that these mutants receive.
            ("kv", _, Some(_)) => {
                let make = |id, quorums, options| WrongService::new(protocol_mutant, id, quorums, options);
                self.submit_unscriptable(simulated::kv(nodes, options.store, make));
            }
            ("epaxos", _, None) => enter("kv-epaxos", &options, self).expect("the catalogue has this store"),
            _ => visit(protocol, protocol_mutant, &options, self),
        }
    }

    /// Configures `cluster`, whose requests a script can't express, and passes it to the task.
    fn submit_unscriptable<F, L>(self, cluster: Cluster<F, L>)
    where
        SystemAdapter<Cluster<F, L>, false>: Simulation,
    {
        (self.task)(&unscriptable(configure_cluster(self.combination, cluster)));
    }
}

impl Visitor<String> for SystemBuilder<'_> {
    type Output = ();

    fn tuning(&self) -> Tuning {
        self.combination.tuning()
    }

    fn decision<P: Decision<String>>(self, make: impl Make<P>) {
        let cluster = simulated::basic(self.combination.nodes, make);
        (self.task)(&scriptable(configure_cluster(self.combination, cluster)));
    }

    fn log<P: Log<String>>(self, make: impl Make<P>) {
        // Checking every command for a membership change takes time, so only runs with spare nodes do it.
        let Combination { nodes, spare, .. } = *self.combination;
        let make = move |id, quorums, _| if spare > 0 { make(id, quorums).with_changes() } else { make(id, quorums) };
        (self.task)(&scriptable(configure_cluster(self.combination, simulated::multi(nodes, make))));
    }

    fn registers<P: Registered>(self, make: impl Make<P>) {
        let cluster = simulated::cas(self.combination.nodes, make);
        (self.task)(&scriptable(configure_cluster(self.combination, cluster)));
    }

    fn graph<P: Graph>(self, make: impl Make<P>) {
        let cluster = simulated::epaxos(self.combination.nodes, make);
        (self.task)(&scriptable(configure_cluster(self.combination, cluster)));
    }

    fn store<P: StoreNode>(self, make: impl Make<P>) {
        let cluster = simulated::kv(self.combination.nodes, simulated::STORE, |id, quorums, _| make(id, quorums));
        (self.task)(&scriptable(configure_cluster(self.combination, cluster)));
    }
}

fn multi_replica<V: Value>(id: NodeId, quorums: Quorums, options: &Options) -> Replica<V> {
    Replica::new(id, quorums, options.log).thrifty(options.thrifty).leased(options.leases)
}

/// Applies the features that belong to the cluster and its workload rather than to the processes' options.
fn configure_cluster<F, L>(combination: &Combination, cluster: Cluster<F, L>) -> Cluster<F, L> {
    let election_timeouts = if combination.has_feature(Feature::Uneven) {
        pick_election_timeouts(combination.seed, combination.nodes + combination.spare)
    } else {
        BTreeMap::new()
    };

    // The key-value store's clients can spend a long time looking for the leader, so for that service, a period without
    // decisions doesn't indicate an outage.
    let has_steady_requests = ["multi", "raft", "etcd", "own"].contains(&combination.protocol.as_str());
    let checks_outages = has_steady_requests && combination.mutant.as_deref().is_none_or(|name| name == "X7");

    let mix = Mix {
        joined: combination.has_feature(Feature::Joined),
        elections: election_timeouts,
        without_snapshots: !combination.has_feature(Feature::Snapshots),
        unlike: combination.has_feature(Feature::Unlike),
        targeted_faults: combination.faults.targeted.clone(),
        judges_outages: checks_outages,
    };
    cluster.with(combination.quorums()).spare(combination.spare).mixed(mix)
}

/// A compaction threshold, in bytes, that no run ever reaches.
const NEVER_COMPACT: u64 = 1 << 40;
