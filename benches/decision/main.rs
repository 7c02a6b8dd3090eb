//! Compares the CPU time of Basic Paxos, Multi-Paxos and their variants. The run ends with a table of the results and
//! the path of criterion's plots.
//!
//! ```text
//! cargo bench --bench decision
//! cargo bench --bench decision -- '3 nodes/(basic|multi)'
//! ```
//!
//! - `decision`: a new cluster chooses its first value. Multi-Paxos has no advantage here, because it must first elect
//!   a leader.
//! - `command`: a running key-value store executes a write, either alone or as one of 64 that arrive together. Here
//!   Multi-Paxos skips phase 1, while Basic Paxos repeats it for every slot.
//!
//! All nodes run on one thread, with no network, disk or timers. Each result is therefore the total time that all nodes
//! spend in their steps, and shouldn't be read as a latency. Each measurement lasts until
//! every node has learned the decision or executed the writes, which can take a final heartbeat from the leader.
//! CASPaxos is the exception because it has no learners: all nodes vote, but only the proposer executes a command.
//!
//! The replicas have the tuning of a real node, and the stores are built as `paxos-catalogue` builds them for one.
//!
//! The rows `multi`, `thrifty`, `flexible-only` and `flexible-thrifty` are all Multi-Paxos. A thrifty leader sends each
//! proposal to just one quorum. The flexible quorums require two votes in phase 2, which is the same as a majority when
//! there are three nodes. `unbatched` is Multi-Paxos with a separate slot for each of the 64 writes.
//!
//! **To add a variant**, add one line to `decisions` and one to `commands`. It then appears in the table and in
//! criterion's plots.

mod cluster;
mod first;
mod results;
mod sampling;
mod table;
mod writes;

use std::{path::Path, time::Duration};

use criterion::Criterion;
use paxos_instances::{OfBasic, OfFast};
use paxos_kv::{Batch, Service};
use paxos_multi::Options;
use paxos_process::{NodeId, NodeSet, Value};
use paxos_quorums::Quorums;
use paxos_registers::{Egalitarian, Registers};

use crate::results::{Comparison, Group};
use crate::{cluster::Timers, first::decide, writes::Writes};

fn main() {
    let results_dir = results::criterion_home();
    let mut criterion = Criterion::default()
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_millis(1500))
        .sample_size(30)
        // With the default of 100,000, criterion spends longer on its statistics and plots than on measuring.
        .nresamples(10_000)
        .configure_from_args();

    let mut comparisons = decisions(&mut criterion, &results_dir);
    comparisons.extend(commands(&mut criterion, &results_dir));

    criterion.final_summary();
    table::print(&comparisons, &results_dir);
}

/// Measures a new cluster's first decision for every variant and cluster size.
fn decisions(criterion: &mut Criterion, results_dir: &Path) -> Vec<Comparison> {
    let mut comparisons = Vec::new();
    for nodes in [3, 5] {
        let [majority, fast, flexible] = quorum_systems(nodes);
        let group_id = format!("decision, {nodes} nodes");
        let mut group = Group::new(criterion, results_dir, &group_id, nodes, table::FIRST_DECISION);

        decide(&mut group, "basic", majority, paxos_basic::Replica::new, first::single());
        decide(&mut group, "multi", majority, multi, first::log());
        decide(&mut group, "thrifty", majority, thrifty, first::log());
        decide(&mut group, "flexible-only", flexible, multi, first::log());
        decide(&mut group, "flexible-thrifty", flexible, thrifty, first::log());
        decide(&mut group, "fast", fast, paxos_fast::Replica::new, first::single());
        decide(&mut group, "raft", majority, raft, first::log());
        decide(&mut group, "cas", majority, first::CasReplica::new, first::cas());
        decide(&mut group, "epaxos", majority, paxos_epaxos::Replica::new, first::epaxos());

        comparisons.push(group.finish());
    }
    comparisons
}

/// Measures writes to a running store for every variant, cluster size and batch size.
fn commands(criterion: &mut Criterion, results_dir: &Path) -> Vec<Comparison> {
    let mut comparisons = Vec::new();
    for (nodes, batch_size) in [(3, 1), (3, 64), (5, 1), (5, 64)] {
        let [majority, fast, flexible] = quorum_systems(nodes);
        let (id_suffix, workload) = match batch_size {
            1 => (String::new(), table::SINGLE_WRITE.to_owned()),
            _ => (format!(", {batch_size} together"), format!("{batch_size} writes at once")),
        };
        let group_id = format!("command, {nodes} nodes{id_suffix}");
        let mut group = Group::new(criterion, results_dir, &group_id, nodes, &workload);

        let mut writes = Writes { group: &mut group, batch_size };
        writes.measure("basic", majority, |id, quorums| store(basic_log(id, quorums)));
        writes.measure("multi", majority, |id, quorums| multi_store(multi(id, quorums)));
        writes.measure("thrifty", majority, |id, quorums| multi_store(thrifty(id, quorums)));
        writes.measure("flexible-only", flexible, |id, quorums| multi_store(multi(id, quorums)));
        writes.measure("flexible-thrifty", flexible, |id, quorums| multi_store(thrifty(id, quorums)));
        writes.measure("fast", fast, |id, quorums| store(fast_log(id, quorums)));
        writes.measure("raft", majority, raft_store);
        writes.measure("cas", majority, Registers::new);
        writes.measure("epaxos", majority, egalitarian_store);
        if batch_size > 1 {
            writes.measure("unbatched", majority, unbatched_store);
        }

        comparisons.push(group.finish());
    }
    comparisons
}

/// Returns three quorum systems: majorities, Fast Paxos quorums, and Flexible Paxos quorums in which two votes choose a
/// value.
fn quorum_systems(nodes: u8) -> [Quorums; 3] {
    let members = NodeSet::first(nodes);
    let phase2_size = 2;
    let phase1_size = nodes - 1; // the smallest size that overlaps every phase-2 quorum
    let flexible = Quorums::flexible(members, phase1_size, phase2_size);

    let systems = [Quorums::majority(members), Quorums::fast(members), flexible];
    systems.map(|quorums| quorums.expect("these quorums overlap"))
}

fn multi<V: Value>(id: NodeId, quorums: Quorums) -> paxos_multi::Replica<V> {
    paxos_multi::Replica::new(id, quorums, Options::default())
}

/// Creates a Multi-Paxos replica that, as the leader, sends each proposal to only one quorum.
fn thrifty<V: Value>(id: NodeId, quorums: Quorums) -> paxos_multi::Replica<V> {
    multi(id, quorums).thrifty(true)
}

fn raft<V: Value>(id: NodeId, quorums: Quorums) -> paxos_raft::Replica<V> {
    paxos_raft::Replica::new(id, quorums, Options::default())
}

fn basic_log(id: NodeId, quorums: Quorums) -> OfBasic<Batch> {
    OfBasic::new(id, quorums, Options::default()).with_equal_snapshots(true)
}

fn fast_log(id: NodeId, quorums: Quorums) -> OfFast<Batch> {
    OfFast::new(id, quorums, Options::default()).with_equal_snapshots(true)
}

/// Builds the key-value store on a log with fixed members. Commands that arrive together are batched into one slot.
fn store<L: paxos_kv::Log>(log: L) -> Service<L> {
    Service::new(log, paxos_kv::Options::default())
}

/// Builds the store on Multi-Paxos. As on a real node, it checks each chosen batch for a membership change.
fn multi_store(log: paxos_multi::Replica<Batch>) -> Service<paxos_multi::Replica<Batch>> {
    multi_store_with(log, paxos_kv::Options::default())
}

fn multi_store_with(
    log: paxos_multi::Replica<Batch>,
    options: paxos_kv::Options,
) -> Service<paxos_multi::Replica<Batch>> {
    Service::new(log.with_equal_snapshots(true).changeable(Batch::CHANGES), options).changeable()
}

/// Builds the store on Raft, also with membership changes.
fn raft_store(id: NodeId, quorums: Quorums) -> Service<paxos_raft::Replica<Batch>> {
    store(raft(id, quorums).with_equal_snapshots(true).changeable(Batch::CHANGES)).changeable()
}

/// Builds a Multi-Paxos store that makes a separate decision for each write, as the CASPaxos and EPaxos stores do.
fn unbatched_store(id: NodeId, quorums: Quorums) -> Service<paxos_multi::Replica<Batch>> {
    let options = paxos_kv::Options { batch_commands: 1, pipeline: 64, ..paxos_kv::Options::default() };
    multi_store_with(multi(id, quorums), options)
}

/// Builds the same store on top of Egalitarian Paxos, with the same batch limits.
fn egalitarian_store(id: NodeId, quorums: Quorums) -> Egalitarian {
    let limits = paxos_kv::Options::default();
    Egalitarian::new(id, quorums).pipelining(limits.pipeline, limits.batch_commands).sending_once(Egalitarian::LONG)
}

// These protocols don't need a heartbeat, because the proposer sends every node all that it needs straight away.
impl Timers for paxos_messages::single::Timer {}
impl Timers for paxos_cas::Timer {}
impl Timers for paxos_epaxos::Timer {}

/// The value used for every decision and every write.
const VALUE: &str = "sixteen letters.";
