//! Measures how many states per second the model checker visits (`thrpt` in the output).
//!
//! ```text
//! cargo bench -p benches --bench checker
//! ```
//!
//! The simulated cluster (a [`World`]) has three acceptors and two proposers with different values. Messages can be
//! reordered or lost, but no node crashes. Stateright, another model checker, finds the same number of states.

use std::time::Duration;

use criterion::{Criterion, SamplingMode, Throughput, criterion_group, criterion_main};
use paxos::{
    basic::Replica,
    messages::single::Request,
    process::{NodeId, NodeSet},
    quorums::Quorums,
};
use paxos_check::{Bounds, Limits, Verdict, check};
use paxos_sim::{Disk, Loopback, Setting, World};

/// The size of the state space. A different count means that the protocol or the simulated cluster has changed.
const EXPECTED_STATES: usize = 69_278;

fn bench_checker(criterion: &mut Criterion) {
    let quorums = Quorums::majority(NodeSet::first(3)).expect("three nodes have majorities");
    let setting = Setting { quorums, disk: Disk::AtOnce, loopback: Loopback::AtOnce };
    let world = World::new(setting, |id| Replica::new(id, quorums));

    let proposals = vec![(NodeId(1), Request::Propose('a')), (NodeId(2), Request::Propose('b'))];
    let bounds = Bounds::requests(proposals);

    let mut group = criterion.benchmark_group("checker");
    group.throughput(Throughput::Elements(EXPECTED_STATES as u64)).sampling_mode(SamplingMode::Flat).sample_size(10);
    group.warm_up_time(Duration::from_secs(1)).measurement_time(Duration::from_secs(5));

    group.bench_function("3 acceptors, 2 proposers", |bencher| {
        bencher.iter(|| {
            let report = check(&world, &bounds, &Limits::default(), |_| {});
            assert_eq!((report.verdict, report.progress.states), (Verdict::Holds, EXPECTED_STATES));
        });
    });
    group.finish();
}

criterion_group!(benches, bench_checker);
criterion_main!(benches);
