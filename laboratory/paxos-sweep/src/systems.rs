//! Creates the simulated cluster of a combination.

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
    Combination, Feature, Undone,
    combination::uneven_elections,
    host::Host,
    own::{self, Updating},
    simulated::{Simulated, scripted, unscripted},
    undone::{NoPast, PassedLease, WrongTimer},
};

/// Calls `task` with the cluster of `combination`.
pub(crate) fn with_system<R>(combination: &Combination, task: impl FnOnce(&dyn Simulated) -> R) -> R {
    let (mut task, mut result) = (Some(task), None);
    Creating { combination, task: &mut |system| result = task.take().map(|task| task(system)) }.create();
    result.expect("the task was called")
}

/// The options of the processes. They are small, so that short runs reach their limits.
pub(crate) fn options(combination: &Combination) -> Options {
    let compact_after = if combination.has(Feature::Snapshots) { simulated::STORE.compact_after } else { NEVER };
    Options {
        log: simulated::OPTIONS,
        thrifty: combination.has(Feature::Thrifty),
        leases: combination.has(Feature::Leases),
        store: paxos_kv::Options { compact_after, ..simulated::STORE },
        // Each register keeps only three answers to clients, so that sessions also expire in these short runs. Scripts
        // do not have this option, so the store with the name `epaxos` keeps the default.
        answers: (combination.protocol != "epaxos").then_some(3),
    }
}

struct Creating<'a> {
    combination: &'a Combination,
    task: &'a mut dyn FnMut(&dyn Simulated),
}

impl Creating<'_> {
    fn create(self) {
        let Combination { protocol, mutant, nodes, .. } = self.combination;
        let (options, nodes) = (options(self.combination), *nodes);
        let undone = mutant.as_deref().and_then(|name| name.parse::<Undone>().ok());
        let wrong = mutant
            .as_deref()
            .filter(|_| undone.is_none())
            .map(|name| name.parse::<Mutant>().expect("the mutant name is known"));
        let tuning = self.combination.tuning();
        let member = move |id, quorums| -> Member {
            Member::new(replica(id, quorums, &options).tuned(tuning), options.store, false)
        };
        match (protocol.as_str(), undone, wrong) {
            (_, Some(undone @ (Undone::X1 | Undone::X7)), _) => {
                let make = |id, quorums, _| {
                    Changed(
                        replica::<String>(id, quorums, &options).tuned(tuning).with_changes(),
                        WrongTimer::of(undone),
                    )
                };
                (self.task)(&unscripted(mixed(self.combination, simulated::multi(nodes, make))));
            }
            (_, Some(Undone::X2), _) => {
                let make = |id, quorums| Changed(member(id, quorums), PassedLease);
                (self.task)(&unscripted(mixed(self.combination, simulated::coordination_of(nodes, make))));
            }
            (_, Some(Undone::X3), _) => {
                let make = |id, quorums, _| {
                    Changed(Egalitarian::new(id, quorums).retaining(options.log.retain).tuned(tuning), NoPast)
                };
                (self.task)(&unscripted(mixed(self.combination, simulated::kv(nodes, options.store, make))));
            }
            (_, Some(Undone::X8), _) => {
                self.log(|id, quorums| replica(id, quorums, &options).tuned(tuning).with_equal_snapshots(true));
            }
            (_, Some(Undone::X9), _) => self.log(|id, quorums| {
                let replica = paxos_raft::Replica::new(id, quorums, options.log).leased(options.leases);
                replica.tuned(tuning).with_equal_snapshots(true)
            }),
            ("host" | "host-raft", ..) => (self.task)(&Host { combination: self.combination, options, undone }),
            ("etcd", ..) => {
                let updates = self.combination.has(Feature::Updates);
                let longest = if updates { CoordinationLoad::SHORT } else { MAX_REQUEST };
                let mut cluster = simulated::coordination_of(nodes, |id, all| member(id, all).halving_above(longest));
                cluster.adapt = if updates { CoordinationLoad::adapt_with_updates } else { cluster.adapt };
                (self.task)(&unscripted(mixed(self.combination, cluster)));
            }
            ("own", ..) => {
                let updates = self.combination.has(Feature::Updates);
                let make = |id, quorums| {
                    let replica = replica(id, quorums, &options)
                        .tuned(tuning)
                        .with_equal_snapshots(true)
                        .changeable(Batch::CHANGES);
                    own::Node::new(replica, options.store, !updates || nodes < id.0)
                };
                (self.task)(&unscripted(Updating(mixed(self.combination, simulated::custom_of(nodes, make)))));
            }
            ("small", ..) if self.combination.has(Feature::Members) => {
                let make = |id, quorums, _| {
                    let log = paxos_small::Replica::<String>::new(id, quorums);
                    Reads::new(Changing::new(log, options.log.window, Commands::text()))
                };
                (self.task)(&unscripted(mixed(self.combination, simulated::multi(nodes, make))));
            }
            // A script cannot express the requests to these mutants.
            ("kv", _, Some(_)) => {
                let make = |id, quorums, options| WrongService::new(wrong, id, quorums, options);
                (self.task)(&unscripted(mixed(self.combination, simulated::kv(nodes, options.store, make))));
            }
            ("epaxos", _, None) => enter("kv-epaxos", &options, self).expect("the catalogue has this store"),
            _ => visit(protocol, wrong, &options, self),
        }
    }
}

impl Visitor<String> for Creating<'_> {
    type Output = ();

    fn tuning(&self) -> Tuning {
        self.combination.tuning()
    }

    fn decision<P: Decision<String>>(self, make: impl Make<P>) {
        (self.task)(&scripted(mixed(self.combination, simulated::basic(self.combination.nodes, make))));
    }

    fn log<P: Log<String>>(self, make: impl Make<P>) {
        // Looking for changes in all commands takes time, so only a run with spare nodes does it.
        let Combination { nodes, spare, .. } = *self.combination;
        let make = move |id, quorums, _| if 0 < spare { make(id, quorums).with_changes() } else { make(id, quorums) };
        (self.task)(&scripted(mixed(self.combination, simulated::multi(nodes, make))));
    }

    fn registers<P: Registered>(self, make: impl Make<P>) {
        (self.task)(&scripted(mixed(self.combination, simulated::cas(self.combination.nodes, make))));
    }

    fn graph<P: Graph>(self, make: impl Make<P>) {
        (self.task)(&scripted(mixed(self.combination, simulated::graph(self.combination.nodes, make))));
    }

    fn store<P: StoreNode>(self, make: impl Make<P>) {
        let cluster = simulated::kv(self.combination.nodes, simulated::STORE, |id, quorums, _| make(id, quorums));
        (self.task)(&scripted(mixed(self.combination, cluster)));
    }
}

fn replica<V: Value>(id: NodeId, quorums: Quorums, options: &Options) -> Replica<V> {
    Replica::new(id, quorums, options.log).thrifty(options.thrifty).leased(options.leases)
}

/// Adds the features that are no options of the processes.
fn mixed<F, L>(combination: &Combination, cluster: Cluster<F, L>) -> Cluster<F, L> {
    let [joined, uneven, snapshots] =
        [Feature::Joined, Feature::Uneven, Feature::Snapshots].map(|it| combination.has(it));
    let elections = if uneven {
        uneven_elections(combination.seed, combination.nodes + combination.spare)
    } else {
        BTreeMap::new()
    };
    // The clients of the key-value store can search for the leader for long, so a time without a decision says nothing
    // there.
    let has_steady_requests = ["multi", "raft", "etcd", "own"].contains(&combination.protocol.as_str());
    let judges_outages = has_steady_requests && combination.mutant.as_deref().is_none_or(|name| name == "X7");
    let mix = Mix {
        joined,
        elections,
        without_snapshots: !snapshots,
        unlike: combination.has(Feature::Unlike),
        aims: combination.faults.aims.clone(),
        judges_outages,
    };
    cluster.with(combination.quorums()).spare(combination.spare).mixed(mix)
}

/// No run applies this many bytes.
const NEVER: u64 = 1 << 40;
