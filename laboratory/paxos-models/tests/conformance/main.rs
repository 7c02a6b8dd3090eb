//! Runs the conformance tests, which every protocol must pass, against all the protocols in the workspace. It also runs
//! them against processes with deliberate bugs, which they must detect.
//!
//! The longer simulations and searches are modules of this test binary too, so that each simulated cluster is compiled
//! only once.

mod claims;
mod custom;
mod restored;
mod sleep_sets;
mod specifications;
mod sweeps;
mod traces;

use std::{
    env,
    ops::Range,
    panic::catch_unwind,
    sync::atomic::{AtomicU64, Ordering},
};

use paxos::small::{Changing, Commands, Reads};
use paxos_kv::{Log, Service};
use paxos_messages::{Tunable, Tuning, multi::Request, single::Record};
use paxos_models::{
    changed::{Change, Changed},
    simulated::{self, Basic, Kv, Multi},
};
use paxos_multi::Options;
use paxos_process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Process, Value};
use paxos_quorums::Quorums;
use paxos_sim::{conformance, timed::panic_message};
// `paxos-sweep` has already compiled the simulations of most protocols, and linking it lets the compiler reuse them.
use paxos_sweep as _;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Returns `full_count` in a full test run, and an eighth of it otherwise.
fn scaled_seed_count(full_count: u64) -> u64 {
    if is_full_run() { full_count } else { full_count / 8 }
}

/// Returns the number of seeds to run for most protocols.
fn default_seed_count() -> u64 {
    if is_full_run() { 20 } else { 6 }
}

/// Whether `PAXOS_FULL` is set, as it is in the long checks.
fn is_full_run() -> bool {
    env::var_os("PAXOS_FULL").is_some()
}

// Each invocation generates a module of tests from a name, a simulated cluster and a range of seeds.
conformance!(basic, simulated::basic(3, BasicReplica::new), 0..scaled_seed_count(60));
conformance!(fast, simulated::fast(3, paxos_fast::Replica::<String>::new), 0..scaled_seed_count(60));
conformance!(fast_of_five, simulated::fast(5, paxos_fast::Replica::<String>::new), 0..default_seed_count());

conformance!(multi, simulated::multi(3, untuned_multi), 0..default_seed_count());
conformance!(multi_of_five, simulated::multi(5, untuned_multi), 0..default_seed_count());
conformance!(small, simulated::multi(3, small_replica), 0..default_seed_count());
conformance!(small_with_layers, simulated::multi(3, small_replica_with_layers).spare(2), 0..default_seed_count());
conformance!(thrifty, simulated::multi(3, thrifty_replica), 0..default_seed_count());
conformance!(batching_multi, batching_cluster(untuned_multi), 0..default_seed_count());
conformance!(batching_raft, batching_cluster(untuned_raft), 0..default_seed_count());
conformance!(raft, simulated::multi(3, untuned_raft), 0..default_seed_count());

conformance!(cas, simulated::cas(3, CasReplica::new), 0..default_seed_count());
conformance!(epaxos, simulated::epaxos(3, untuned_epaxos), 0..default_seed_count());
conformance!(kv_on_epaxos, store_on_epaxos(3), 0..default_seed_count());
conformance!(
    epaxos_sending_once,
    simulated::epaxos(5, |id, quorums| untuned_epaxos(id, quorums).sending_once(0)),
    0..default_seed_count()
);
conformance!(
    pipelined_kv_on_epaxos,
    simulated::kv(3, simulated::STORE, |id, quorums, _| {
        paxos_registers::Egalitarian::new(id, quorums).tuned(Tuning::NONE).retaining(8).pipelining(3, 1).sending_once(0)
    }),
    0..default_seed_count()
);

conformance!(
    log_of_basic,
    simulated::without_leader(simulated::multi(3, untuned_log_of_basic)),
    0..default_seed_count()
);
conformance!(
    log_of_fast,
    simulated::without_leader(simulated::multi(3, untuned_log_of_fast).with(fast_quorums())),
    0..default_seed_count()
);

conformance!(kv, store_on_log(paxos_multi::Replica::new), 0..default_seed_count());
conformance!(kv_on_raft, store_on_log(paxos_raft::Replica::new), 0..default_seed_count());
conformance!(kv_on_basic, store_on_log(paxos_instances::OfBasic::new), 0..default_seed_count());
conformance!(kv_on_fast, store_on_log(paxos_instances::OfFast::new).with(fast_quorums()), 0..default_seed_count());

#[test]
fn no_conformance_test_passes_without_seeds() {
    let system = || simulated::basic(3, BasicReplica::new);
    assert!(catch_unwind(|| conformance::the_same_seed_is_the_same_run(&system(), 0..0)).is_err());
    assert!(catch_unwind(|| conformance::every_run_holds_and_recovers(&system(), 0..0)).is_err());
    assert!(catch_unwind(|| conformance::every_step_is_deterministic(&system(), 0..0)).is_err());
    assert!(catch_unwind(|| conformance::a_checkpoint_keeps_promises_and_votes(&system(), 0..0)).is_err());
}

fn untuned_multi(id: NodeId, quorums: Quorums, options: Options) -> paxos_multi::Replica<String> {
    paxos_multi::Replica::new(id, quorums, options).tuned(Tuning::NONE)
}

fn untuned_raft(id: NodeId, quorums: Quorums, options: Options) -> paxos_raft::Replica<String> {
    paxos_raft::Replica::new(id, quorums, options).tuned(Tuning::NONE)
}

fn untuned_log_of_basic(id: NodeId, quorums: Quorums, options: Options) -> paxos_instances::OfBasic<String> {
    paxos_instances::OfBasic::new(id, quorums, options).tuned(Tuning::NONE)
}

fn untuned_log_of_fast(id: NodeId, quorums: Quorums, options: Options) -> paxos_instances::OfFast<String> {
    paxos_instances::OfFast::new(id, quorums, options).tuned(Tuning::NONE)
}

fn untuned_epaxos(id: NodeId, quorums: Quorums) -> EpaxosReplica {
    EpaxosReplica::new(id, quorums).tuned(Tuning::NONE)
}

fn small_replica(id: NodeId, quorums: Quorums, _: Options) -> paxos::small::Replica<String> {
    paxos::small::Replica::new(id, quorums)
}

/// Creates a `paxos-small` replica with its layers for membership changes and reads.
fn small_replica_with_layers(id: NodeId, quorums: Quorums, options: Options) -> Reads<Changing<String>> {
    let window = 2;
    Reads::new(Changing::new(small_replica(id, quorums, options), window, Commands::text()))
}

/// Returns a three-node cluster that runs an untuned key-value store on the log that `make_log` creates.
fn store_on_log<L: Log + Tunable>(
    make_log: fn(NodeId, Quorums, Options) -> L,
) -> Kv<impl Fn(NodeId, Quorums) -> Service<L>> {
    simulated::kv(3, simulated::STORE, simulated::service(make_log))
}

/// Returns a cluster that runs the store on CASPaxos registers. Each register remembers only three responses, so that
/// sessions expire.
fn store_on_registers() -> Kv<impl Fn(NodeId, Quorums) -> paxos_registers::Registers> {
    simulated::kv(3, simulated::STORE, |id, quorums, _| {
        paxos_registers::Registers::new(id, quorums).with_max_responses(3)
    })
}

/// Returns a cluster that runs the store on Egalitarian Paxos. Each node retains only a few executed commands, so that
/// lagging nodes need snapshots.
fn store_on_epaxos(nodes: u8) -> Kv<impl Fn(NodeId, Quorums) -> paxos_registers::Egalitarian> {
    store_on_epaxos_retaining(nodes, 8)
}

fn store_on_epaxos_retaining(
    nodes: u8,
    retained_commands: u64,
) -> Kv<impl Fn(NodeId, Quorums) -> paxos_registers::Egalitarian> {
    simulated::kv(nodes, simulated::STORE, move |id, quorums, _| {
        paxos_registers::Egalitarian::new(id, quorums)
            .tuned(Tuning::NONE)
            .with_max_responses(3)
            .retaining(retained_commands)
    })
}

type EpaxosReplica = paxos::epaxos::Replica<paxos::epaxos::Note>;

type BasicReplica = paxos_basic::Replica<String>;

/// A CASPaxos node whose registers keep a list of their changes, so that the invariants can check them.
type CasReplica = paxos_cas::Replica<char, paxos_cas::Edit, Vec<paxos_cas::Edit>>;

fn fast_quorums() -> Quorums {
    Quorums::fast(NodeSet::first(3)).expect("fast quorums of three")
}

/// Makes a leader propose several commands in one message. Each node buffers up to three commands, and proposes them
/// together when any further event arrives.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct BatchProposals<V> {
    buffer: Vec<V>,
}

impl<P: Process<Request = Request<V>>, V: Value> Change<P> for BatchProposals<V> {
    fn step(&mut self, replica: &mut P, event: EventOf<P>, out: &mut EffectsOf<P>) {
        match event {
            Event::Request(Request::Propose(command)) if self.buffer.len() < 3 => self.buffer.push(command),
            event => {
                let commands = self.buffer.drain(..).map(|command| Event::Request(Request::Propose(command)));
                replica.step_all(commands.chain([event]), out);
            }
        }
    }
}

fn batching_cluster<P>(
    make: fn(NodeId, Quorums, Options) -> P,
) -> Multi<impl Fn(NodeId, Quorums) -> Changed<P, BatchProposals<String>>> {
    simulated::multi(3, move |id, quorums, options| {
        Changed(make(id, quorums, options), BatchProposals { buffer: Vec::new() })
    })
}

fn thrifty_replica(id: NodeId, quorums: Quorums, options: Options) -> paxos_multi::Replica<String> {
    untuned_multi(id, quorums, options).thrifty(true)
}

// The store on registers gives the invariants nothing to check, so only its determinism is tested here. `sweeps.rs`
// checks its runs through the client history.
conformance!(kv_on_registers, store_on_registers(), 0..20, the_same_seed_is_the_same_run, every_step_is_deterministic);

/// A deliberate bug in a process, which the conformance tests must detect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    /// The process drops some of its messages, depending on a global counter. This is non-deterministic, but to the
    /// protocol it looks like message loss, so no invariant is violated.
    DropsMessages,
    /// The process omits its votes from checkpoints.
    CheckpointOmitsVotes,
    /// The process ignores the votes in its log when it restarts.
    ReplaySkipsVotes,
}

static STEP_COUNTER: AtomicU64 = AtomicU64::new(0);

impl Change<BasicReplica> for Bug {
    fn step(&mut self, process: &mut BasicReplica, event: EventOf<BasicReplica>, out: &mut EffectsOf<BasicReplica>) {
        process.step(event, out);
        if *self == Self::DropsMessages && STEP_COUNTER.fetch_add(1, Ordering::Relaxed).is_multiple_of(7) {
            out.sends.clear();
        }
    }

    fn replay(&self, process: &mut BasicReplica, record: Record<String>) {
        if *self != Self::ReplaySkipsVotes || !is_vote(&record) {
            process.replay(record);
        }
    }

    fn checkpoint(&self, process: &BasicReplica) -> Vec<Record<String>> {
        let mut records = process.checkpoint();
        if *self == Self::CheckpointOmitsVotes {
            records.retain(|record| !is_vote(record));
        }
        records
    }
}

const fn is_vote(record: &Record<String>) -> bool {
    matches!(record, Record::Accepted(_))
}

fn cluster_with_bug(bug: Bug) -> Basic<impl Fn(NodeId, Quorums) -> Changed<BasicReplica, Bug>> {
    simulated::basic(3, move |id, quorums| Changed(BasicReplica::new(id, quorums), bug))
}

#[test]
fn the_conformance_tests_detect_every_bug() {
    use conformance::{
        a_checkpoint_keeps_promises_and_votes, every_run_holds_and_recovers, every_step_is_deterministic,
        the_same_seed_is_the_same_run,
    };

    let assert_detects = |bug, test: fn(&_, Range<u64>), expected: &str| {
        let panic = catch_unwind(|| test(&cluster_with_bug(bug), 0..20)).expect_err(expected);
        let message = panic_message(&*panic);
        assert!(message.contains(expected), "{message:?} instead of {expected:?}");
    };

    assert_detects(Bug::DropsMessages, the_same_seed_is_the_same_run, "two runs with this seed diverge at step");
    assert_detects(Bug::DropsMessages, every_step_is_deterministic, "is not deterministic");
    assert_detects(Bug::CheckpointOmitsVotes, a_checkpoint_keeps_promises_and_votes, "'s checkpoint restores");
    assert_detects(Bug::ReplaySkipsVotes, a_checkpoint_keeps_promises_and_votes, "'s checkpoint restores");
    assert_detects(Bug::ReplaySkipsVotes, every_run_holds_and_recovers, "DurableBeforeVote");
}
