//! Tests that every protocol must pass, run with all protocols of the workspace. The tests also run with processes that
//! have a deliberate mistake, and must detect it.
//!
//! The longer simulations and searches are modules of this program too, so that each simulated cluster is compiled only
//! once.

mod asleep;
mod claims;
mod custom;
mod restored;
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
use paxos_messages::{multi::Request, single::Record};
use paxos_models::{
    changed::{Change, Changed},
    simulated::{self, Basic, Kv, Multi},
};
use paxos_multi::Options;
use paxos_process::{EffectsOf, Event, EventOf, NodeId, NodeSet, Process, Value};
use paxos_quorums::Quorums;
use paxos_sim::{conformance, timed::panic_message};
// This crate has compiled the simulation of most protocols already, and the compiler reuses its code.
use paxos_sweep as _;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// `full` if `PAXOS_FULL` is set, as in the long checks, otherwise an eighth of it.
fn part_of(full: u64) -> u64 {
    if is_full() { full } else { full / 8 }
}

/// The number of seeds for most protocols.
fn few() -> u64 {
    if is_full() { 20 } else { 6 }
}

fn is_full() -> bool {
    env::var_os("PAXOS_FULL").is_some()
}

conformance!(basic, simulated::basic(3, Replica::new), 0..part_of(60));
conformance!(fast, simulated::fast(3, paxos_fast::Replica::<String>::new), 0..part_of(60));
conformance!(fast_of_five, simulated::fast(5, paxos_fast::Replica::<String>::new), 0..few());
conformance!(multi, simulated::multi(3, paxos_multi::Replica::<String>::new), 0..few());
conformance!(multi_of_five, simulated::multi(5, paxos_multi::Replica::<String>::new), 0..few());
conformance!(small, simulated::multi(3, small_log), 0..few());
conformance!(small_with_layers, simulated::multi(3, small_log_with_layers).spare(2), 0..few());
conformance!(thrifty, simulated::multi(3, thrifty_replica), 0..few());
conformance!(joined_multi, joined(paxos_multi::Replica::<String>::new), 0..few());
conformance!(joined_raft, joined(paxos_raft::Replica::<String>::new), 0..few());
conformance!(raft, simulated::multi(3, paxos_raft::Replica::<String>::new), 0..few());
conformance!(cas, simulated::cas(3, Registers::new), 0..few());
conformance!(epaxos, simulated::graph(3, Epaxos::new), 0..few());
conformance!(kv_on_epaxos, store_on_epaxos(3), 0..few());
conformance!(short_epaxos, simulated::graph(5, |id, quorums| Epaxos::new(id, quorums).sending_once(0)), 0..few());
conformance!(
    pipelined_kv_on_epaxos,
    simulated::kv(3, simulated::STORE, |id, quorums, _| {
        paxos_registers::Egalitarian::new(id, quorums).retaining(8).pipelining(3, 1).sending_once(0)
    }),
    0..few()
);
conformance!(
    log_of_basic,
    simulated::without_leader(simulated::multi(3, paxos_instances::OfBasic::<String>::new)),
    0..few()
);
conformance!(
    log_of_fast,
    simulated::without_leader(simulated::multi(3, paxos_instances::OfFast::<String>::new).with(fast_quorums())),
    0..few()
);
conformance!(kv, store(paxos_multi::Replica::new), 0..few());
conformance!(kv_on_raft, store(paxos_raft::Replica::new), 0..few());
conformance!(kv_on_basic, store(paxos_instances::OfBasic::new), 0..few());
conformance!(kv_on_fast, store(paxos_instances::OfFast::new).with(fast_quorums()), 0..few());

fn small_log(id: NodeId, quorums: Quorums, _: Options) -> paxos::small::Replica<String> {
    paxos::small::Replica::new(id, quorums)
}

fn small_log_with_layers(id: NodeId, quorums: Quorums, options: Options) -> Reads<Changing<String>> {
    Reads::new(Changing::new(small_log(id, quorums, options), 2, Commands::text()))
}

/// A cluster that keeps a store on this log.
fn store<L: Log>(log: fn(NodeId, Quorums, Options) -> L) -> Kv<impl Fn(NodeId, Quorums) -> Service<L>> {
    simulated::kv(3, simulated::STORE, simulated::service(log))
}

/// A cluster that keeps a store on registers. Each register stores only three answers, so that sessions expire.
fn store_on_registers() -> Kv<impl Fn(NodeId, Quorums) -> paxos_registers::Registers> {
    simulated::kv(3, simulated::STORE, |id, quorums, _| paxos_registers::Registers::new(id, quorums).remembering(3))
}

/// The same on Egalitarian Paxos. Each node keeps few executed commands, so that others need snapshots.
fn store_on_epaxos(nodes: u8) -> Kv<impl Fn(NodeId, Quorums) -> paxos_registers::Egalitarian> {
    store_on_epaxos_retaining(nodes, 8)
}

fn store_on_epaxos_retaining(nodes: u8, commands: u64) -> Kv<impl Fn(NodeId, Quorums) -> paxos_registers::Egalitarian> {
    simulated::kv(nodes, simulated::STORE, move |id, quorums, _| {
        paxos_registers::Egalitarian::new(id, quorums).remembering(3).retaining(commands)
    })
}

type Epaxos = paxos::epaxos::Replica<paxos::epaxos::Note>;

type Replica = paxos_basic::Replica<String>;

/// Registers that store their changes, so that the invariants can check them.
type Registers = paxos_cas::Replica<char, paxos_cas::Edit, Vec<paxos_cas::Edit>>;

fn fast_quorums() -> Quorums {
    Quorums::fast(NodeSet::first(3)).expect("fast quorums of three")
}

/// A log whose leader proposes several commands with one message: each node keeps back a few commands, and proposes
/// them together as soon as it has another event.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Joined<V>(Vec<V>);

impl<P: Process<Request = Request<V>>, V: Value> Change<P> for Joined<V> {
    fn step(&mut self, log: &mut P, event: EventOf<P>, out: &mut EffectsOf<P>) {
        match event {
            Event::Request(Request::Propose(command)) if self.0.len() < 3 => self.0.push(command),
            event => {
                let commands = self.0.drain(..).map(|command| Event::Request(Request::Propose(command)));
                log.step_all(commands.chain([event]), out);
            }
        }
    }
}

fn joined<P>(make: fn(NodeId, Quorums, Options) -> P) -> Multi<impl Fn(NodeId, Quorums) -> Changed<P, Joined<String>>> {
    simulated::multi(3, move |id, quorums, options| Changed(make(id, quorums, options), Joined(Vec::new())))
}

fn thrifty_replica(id: NodeId, quorums: Quorums, options: Options) -> paxos_multi::Replica<String> {
    paxos_multi::Replica::new(id, quorums, options).thrifty(true)
}

// The store on registers is deterministic. It reports no facts to the invariants, so `sweeps.rs` checks its runs by the
// client history.
conformance!(kv_on_registers, store_on_registers(), 0..20, the_same_seed_is_the_same_run, every_step_is_deterministic);

/// A deliberate mistake of a process. The tests must detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Fault {
    /// Some messages of the process are missing, depending on a counter outside of it. To the protocol, this looks like
    /// lost messages, so no invariant fails.
    LosesMessages,
    /// The checkpoint contains no votes.
    LeavesOutVotes,
    /// The process ignores the votes in its log when it restarts.
    SkipsVotes,
}

static COUNTER: AtomicU64 = AtomicU64::new(0);

impl Change<Replica> for Fault {
    fn step(&mut self, process: &mut Replica, event: EventOf<Replica>, out: &mut EffectsOf<Replica>) {
        process.step(event, out);
        if *self == Self::LosesMessages && COUNTER.fetch_add(1, Ordering::Relaxed).is_multiple_of(7) {
            out.sends.clear();
        }
    }

    fn replay(&self, process: &mut Replica, record: Record<String>) {
        if *self != Self::SkipsVotes || !is_vote(&record) {
            process.replay(record);
        }
    }

    fn checkpoint(&self, process: &Replica) -> Vec<Record<String>> {
        let all = process.checkpoint().into_iter();
        all.filter(|record| *self != Self::LeavesOutVotes || !is_vote(record)).collect()
    }
}

const fn is_vote(record: &Record<String>) -> bool {
    matches!(record, Record::Accepted(_))
}

fn wrong(fault: Fault) -> Basic<impl Fn(NodeId, Quorums) -> Changed<Replica, Fault>> {
    simulated::basic(3, move |id, quorums| Changed(Replica::new(id, quorums), fault))
}

#[test]
fn each_mistake_is_noticed() {
    use conformance::{
        a_checkpoint_keeps_promises_and_votes, every_run_holds_and_recovers, every_step_is_deterministic,
        the_same_seed_is_the_same_run,
    };
    let check = |fault, test: fn(&_, Range<u64>), expected: &str| {
        let panic = catch_unwind(|| test(&wrong(fault), 0..20)).expect_err(expected);
        let told = panic_message(&*panic);
        assert!(told.contains(expected), "{told:?} instead of {expected:?}");
    };
    check(Fault::LosesMessages, the_same_seed_is_the_same_run, "two runs with this seed diverge at step");
    check(Fault::LosesMessages, every_step_is_deterministic, "is not deterministic");
    check(Fault::LeavesOutVotes, a_checkpoint_keeps_promises_and_votes, "'s checkpoint restores");
    check(Fault::SkipsVotes, a_checkpoint_keeps_promises_and_votes, "'s checkpoint restores");
    check(Fault::SkipsVotes, every_run_holds_and_recovers, "DurableBeforeVote");
}
