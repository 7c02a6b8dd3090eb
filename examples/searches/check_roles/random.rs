//! Makes many seeded random runs, and keeps the ones that fail.
//!
//! A deep bug needs several unlikely events in a row, and a run from a new cluster almost never has them all. Most runs
//! therefore continue from a state in which an earlier one reached a risky situation. The result depends only on the
//! seed, and not on the machine or its number of cores.

use std::{num::NonZero, sync::Arc, thread};

use paxos_check::Checkable;
use paxos_sim::{Disk, Header, Loopback, Scriptable};

use crate::{
    cluster::Cluster,
    finding::{Finding, Severity},
    pool::{Pool, Start},
    protocol::Protocol,
    rng::Rng,
    turns::{self, Results},
};

/// Change this to try other runs.
const SEED: u64 = 0;

/// The number of runs between two looks at the results.
const BATCH_SIZE: usize = 500;

/// How many runs of a batch continue from a situation.
const CONTINUED_RUNS: usize = 370;

/// How many runs that panic, and how many that break a lemma, are shortened.
const MAX_FINDINGS: usize = 24;

/// How many harmful runs of each batch are shortened. The shortest of many is often much easier to read than the first.
const HARMS_PER_BATCH: usize = 4;

/// How many more batches look for a shorter run once harm has been found.
const BATCHES_AFTER_HARM: usize = 20;

/// The factor by which a broken lemma, which often leads to harm, raises the number of runs.
const EFFORT_AFTER_BROKEN_LEMMA: usize = 3;

/// Looks for harm in random runs that start in `new_clusters`, or where another run has broken a lemma. `found` is the
/// failure that a search has found, if any.
///
/// Returns the shortest of the most severe failures.
pub(crate) fn explore<P: Checkable + Scriptable>(
    protocol: &Protocol<P>,
    new_clusters: &[Arc<Cluster<P>>],
    found: Option<Finding<P>>,
) -> Option<Finding<P>> {
    let mut findings = Findings { shortened: Vec::new(), suspects: Vec::new() };
    findings.add(protocol, Vec::from_iter(found));

    let mut rng = Rng::new(SEED);
    let mut pool = Pool::new();
    let mut batches_with_harm = 0;
    for batch in 0.. {
        batches_with_harm += usize::from(findings.count(Severity::Harm) > 0);
        if batches_with_harm > BATCHES_AFTER_HARM || batch * BATCH_SIZE >= findings.run_limit(protocol) {
            break;
        }

        let mut starts = pool.next_starts(CONTINUED_RUNS);
        starts.resize_with(BATCH_SIZE, || {
            let is_suspect = !findings.suspects.is_empty() && rng.chance(50);
            let clusters = if is_suspect { &findings.suspects } else { new_clusters };
            Start { cluster: Arc::clone(&clusters[rng.below(clusters.len())]), situation: None }
        });

        let runs: Vec<_> = starts.into_iter().map(|start| (start, rng.fork())).collect();
        let mut failures = Vec::new();
        for results in run_batch(protocol, &runs, &pool) {
            failures.extend(results.findings);
            for (situation, cluster) in results.situations {
                pool.add(situation, cluster);
            }
        }
        findings.add(protocol, failures);
    }

    findings.shortened.into_iter().min_by_key(|finding| (finding.severity(), finding.size()))
}

/// Returns the clusters in which the runs start. Each gets the same share of the runs, so a repeated one gets more.
pub(crate) fn new_clusters<P: Scriptable>(protocol: &Protocol<P>) -> Vec<Arc<Cluster<P>>> {
    let mut clusters = Vec::new();

    // With three nodes, any reply forms a majority with the proposer itself, so it takes five to miscount the replies.
    // Only an even number can be split into halves.
    for node_count in [3, 3, 3, 4, 5, 5, 5, 5] {
        for disk in [Disk::AtOnce, Disk::AtOnce, Disk::Manual] {
            for loopback in [Loopback::AtOnce, Loopback::AtOnce, Loopback::InFlight] {
                for tuning in [None, None, None, protocol.shipped_tuning] {
                    let names = tuning.iter().flat_map(|tuning| tuning.names());
                    let options = names.map(|name| (name.to_owned(), 1)).collect();
                    let plain = Header::new(protocol.name, node_count).expect("these sizes have a majority");
                    clusters.push(Arc::new(Cluster::new(protocol, Header { disk, loopback, options, ..plain })));
                }
            }
        }
    }
    clusters
}

/// Some of the failures of each severity.
struct Findings<P: Scriptable> {
    shortened: Vec<Finding<P>>,
    /// The clusters at the end of the runs that have only broken a lemma.
    suspects: Vec<Arc<Cluster<P>>>,
}

impl<P: Scriptable> Findings<P> {
    fn add(&mut self, protocol: &Protocol<P>, mut failures: Vec<Finding<P>>) {
        let mut harms: Vec<_> = failures.extract_if(.., |finding| finding.severity() == Severity::Harm).collect();
        harms.sort_by_key(Finding::size);
        harms.truncate(HARMS_PER_BATCH);

        for finding in harms.into_iter().chain(failures) {
            if finding.severity() != Severity::Harm && self.count(finding.severity()) >= MAX_FINDINGS {
                continue;
            }

            let finding = finding.shortened(protocol);
            if finding.severity() == Severity::BrokenLemma {
                self.suspects.push(Arc::new(Cluster::after(protocol, &finding)));
            }
            self.shortened.push(finding);
        }
    }

    fn count(&self, severity: Severity) -> usize {
        self.shortened.iter().filter(|finding| finding.severity() == severity).count()
    }

    /// Returns the total number of runs that these failures call for.
    fn run_limit(&self, protocol: &Protocol<P>) -> usize {
        match (self.count(Severity::Harm), self.count(Severity::Panic), self.count(Severity::BrokenLemma)) {
            // A failed assertion ends the check, unless it only cuts short some of the runs that follow a broken lemma.
            (0, 1.., 0) => 0,
            (_, 0, 1..) => EFFORT_AFTER_BROKEN_LEMMA * protocol.random_runs,
            _ => protocol.random_runs,
        }
    }
}

/// Makes the `runs` on all cores, and returns their results in the same order.
fn run_batch<P: Checkable + Scriptable>(
    protocol: &Protocol<P>,
    runs: &[(Start<P>, Rng)],
    pool: &Pool<P>,
) -> Vec<Results<P>> {
    let share_size = runs.len().div_ceil(thread::available_parallelism().map_or(1, NonZero::get));
    let make_runs = |share: &[(Start<P>, Rng)]| {
        let mut results = Vec::new();
        for (start, rng) in share {
            results.push(turns::generate(start, protocol.goal, rng.clone(), pool));
        }
        results
    };

    thread::scope(|scope| {
        let mut threads = Vec::new();
        for share in runs.chunks(share_size) {
            threads.push(scope.spawn(move || make_runs(share)));
        }

        let mut results = Vec::new();
        for thread in threads {
            results.extend(thread.join().expect("a run catches its panics"));
        }
        results
    })
}
