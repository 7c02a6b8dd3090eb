//! Each role, replica and service answers like the original when it is restored from its checkpoint.

use std::panic::catch_unwind;

use paxos::members::Commands;
use paxos_acceptor::multi::Acceptor;
use paxos_coordination::Member;
use paxos_kv::Batch;
use paxos_messages::{
    Ballot, Slot,
    multi::{self, Effects, Entry, Message, Record, SnapshotPart},
};
use paxos_models::simulated::{self, OPTIONS};
use paxos_multi::Options;
use paxos_process::{Event, EventOf, NodeId, NodeSet, Process, Value};
use paxos_quorums::Quorums;
use paxos_sim::{
    Happening,
    conformance::{a_checkpoint_answers_like, a_checkpoint_answers_like_the_log},
    timed::{System, panic_message, simulate},
};

use crate::{
    Epaxos, Fault, Registers, Replica, fast_quorums, few, small_log, small_log_with_layers, store,
    store_on_epaxos_retaining, store_on_registers, wrong,
};

const ME: NodeId = NodeId(1);
const OTHER: NodeId = NodeId(2);
const LOW: Ballot = Ballot { round: 1, node: OTHER };
const HIGH: Ballot = Ballot { round: 2, node: OTHER };

fn majority() -> Quorums {
    Quorums::majority(NodeSet::first(3)).expect("a majority of three")
}

fn restarts(system: &impl System) {
    a_checkpoint_answers_like_the_log(system, 0..few() / 2, |_| false);
}

/// Whether the log shows that slots after a gap are chosen. A checkpoint has only the votes in these slots, and the
/// node fetches the values again.
pub(crate) fn has_gap<V: Value>(replica: &paxos_multi::Replica<V>) -> bool {
    replica.learner().is_behind()
}

#[test]
fn replicas_of_one_decision() {
    restarts(&simulated::basic(3, Replica::new));
    restarts(&simulated::fast(3, paxos_fast::Replica::<String>::new));
}

#[test]
fn replicas_without_a_leader() {
    restarts(&simulated::without_leader(simulated::multi(3, paxos_instances::OfBasic::<String>::new)));
    restarts(&simulated::without_leader(
        simulated::multi(3, paxos_instances::OfFast::<String>::new).with(fast_quorums()),
    ));
    restarts(&simulated::cas(3, Registers::new));
    restarts(&simulated::graph(3, |id, quorums| Epaxos::new(id, quorums).retaining(0)));
}

/// The members change, and nodes lose their disks.
#[test]
fn replicas_of_multi_paxos() {
    let replica = |id, quorums, options| paxos_multi::Replica::new(id, quorums, options).changeable(Commands::text());
    for system in [simulated::multi(3, replica), simulated::multi(3, replica).spare(2)] {
        a_checkpoint_answers_like_the_log(&system, 0..few(), has_gap);
    }
}

#[test]
fn replicas_of_the_small_log() {
    restarts(&simulated::multi(3, small_log));
    restarts(&simulated::multi(3, small_log_with_layers).spare(2));
}

#[test]
fn replicas_of_raft() {
    let replica = |id, quorums, options| {
        paxos_raft::Replica::new(id, quorums, Options { retain: 0, ..options }).changeable(Commands::text())
    };
    restarts(&simulated::multi(3, replica).spare(2));
}

/// `custom.rs` tests another state machine.
#[test]
fn stores_on_a_log() {
    a_checkpoint_answers_like_the_log(&store(paxos_multi::Replica::new), 0..few(), |store| has_gap(store.replica()));
    restarts(&store(|id, quorums, options| {
        paxos_raft::Replica::<Batch>::new(id, quorums, Options { retain: 0, ..options })
    }));
    restarts(&store(paxos_instances::OfBasic::new));
}

#[test]
fn stores_without_a_log() {
    restarts(&store_on_registers());
    restarts(&store_on_epaxos_retaining(3, 0));
}

#[test]
fn the_coordination_service() {
    let system = simulated::coordination(3, |member: Member| member).spare(2);
    a_checkpoint_answers_like_the_log(&system, 0..few() / 3, |member| has_gap(member.service().replica()));
}

/// Passes the events to a `new` process, and makes a checkpoint after each `stride` of them. The original is a process
/// that replays all records so far.
fn alone<P: Process + Clone>(new: &P, events: &[EventOf<P>], stride: usize) {
    let (mut running, mut replayed) = (new.clone(), new.clone());
    for (number, event) in events.iter().enumerate() {
        if number.is_multiple_of(stride) {
            a_checkpoint_answers_like(replayed.clone(), new.clone(), events[number..].iter().take(200).cloned());
        }
        let mut out = paxos_process::Effects::new();
        running.step(event.clone(), &mut out);
        out.records.into_iter().for_each(|record| replayed.replay(record));
    }
}

/// The events of the first node in a simulated run.
fn events<S: System>(system: &S, seed: u64) -> Vec<EventOf<S::Process>> {
    let mut events = Vec::new();
    simulate(system, seed, &mut |happening: Happening<'_, S::Process>| match happening {
        Happening::Delivered(packet) if packet.to == ME => events.push(receive(packet.from, packet.message.clone())),
        Happening::Asked(ME, request) => events.push(Event::Request(request.clone())),
        Happening::Fired(ME, timer) => events.push(Event::Timeout(timer)),
        _ => {}
    });
    events
}

const fn receive<M, T, Q>(from: NodeId, message: M) -> Event<M, T, Q> {
    Event::Receive { from, message }
}

#[test]
fn roles_alone() {
    for seed in 0..few() {
        let basic = events(&simulated::basic(3, Replica::new), seed);
        alone(&paxos_acceptor::single::Acceptor::new(), &basic, 1);
        alone(&paxos_proposer::single::Proposer::new(ME, majority()), &basic, 1);
        alone(&paxos_learner::single::Learner::new(ME, majority()), &basic, 1);
        let fast = events(&simulated::fast(3, paxos_fast::Replica::<String>::new), seed);
        alone(&paxos_fast::Proposer::new(ME, fast_quorums()), &fast, 1);
        let mut log = events(&simulated::multi(3, paxos_multi::Replica::<String>::new), seed);
        alone(&Acceptor::new(), &log, 50);
        alone(&paxos_learner::multi::Learner::new(majority(), OPTIONS.retain), &log, 50);
        // In a replica, the failure detector starts the elections.
        log.iter_mut().step_by(20).for_each(|event| *event = Event::Request(multi::Request::Campaign));
        alone(&paxos_proposer::multi::Proposer::new(ME, majority(), OPTIONS.window), &log, 50);
    }
}

/// All sequences of four calls, on a new acceptor and on one that has lost its data. The original is the running
/// acceptor.
#[test]
fn the_acceptor_of_a_log_after_calls_of_its_methods() {
    let accept =
        |ballot, slot| Message::Accept { ballot, slot: Slot(slot), value: Entry::Command('a'), chosen: Slot(0) };
    let prepare = |ballot| Message::Prepare { ballot, from: Slot(0) };
    let messages = [prepare(LOW), prepare(HIGH), accept(LOW, 1), accept(HIGH, 0), accept(HIGH, 2)];
    let call = |acceptor: &mut Acceptor<char>, call: usize| match call {
        0 | 1 => acceptor.forget_below(Slot(call as u64 + 1)),
        2 => acceptor.recall(Some(LOW), Slot(1), &mut Effects::new()),
        _ => acceptor.step(receive(OTHER, messages[call - 3].clone()), &mut Effects::new()),
    };
    let calls = 3 + messages.len();
    for (first, sequence) in (0..calls.pow(4)).flat_map(|n| [(Acceptor::new(), n), (Acceptor::without_memory(), n)]) {
        let mut original = first;
        (0..4).for_each(|turn| call(&mut original, sequence / calls.pow(turn) % calls));
        for message in &messages {
            a_checkpoint_answers_like(original.clone(), Acceptor::new(), [receive(OTHER, message.clone())]);
        }
        // A recovering acceptor shows its state only after the recovery.
        let mut restored = Acceptor::new();
        original.checkpoint().into_iter().for_each(|record| restored.replay(record));
        assert_eq!(restored.memory(), original.memory());
    }
}

/// Otherwise it could open a ballot again that it had opened before it lost its disk.
#[test]
fn the_proposer_of_a_log_after_a_recovery() {
    let new = paxos_proposer::multi::Proposer::<char>::new(OTHER, majority(), OPTIONS.window);
    for (round, node) in [1, 2, u64::MAX].into_iter().flat_map(|round| (1..=3).map(move |node| (round, NodeId(node)))) {
        let mut original = new.clone();
        original.replay(Record::Recalled(Some(Ballot { round, node }), Slot(0)));
        a_checkpoint_answers_like(original, new.clone(), [Event::Request(multi::Request::Campaign)]);
    }
}

/// The snapshots of a simulated run have only one part.
#[test]
fn a_snapshot_that_is_half_received() {
    let parts = || SnapshotPart::cut(Slot(5), &b"a state"[..].into(), 0, 3);
    let log: Vec<_> = parts().map(|part| receive(OTHER, Message::<String>::Snapshot(part))).collect();
    alone(&paxos_learner::multi::Learner::new(majority(), 0), &log, 1);
    alone(&paxos_multi::Replica::new(ME, majority(), OPTIONS), &log, 1);

    let log: Vec<_> = parts().map(|part| receive(OTHER, paxos_instances::Message::Snapshot(part))).collect();
    alone(&paxos_instances::OfBasic::<String>::new(ME, majority(), OPTIONS), &log, 1);

    let (term, last) = (paxos_raft::Term(2), paxos_raft::Term(1));
    let log: Vec<_> =
        parts().map(|part| receive(OTHER, paxos_raft::Message::InstallSnapshot { term, last, part })).collect();
    alone(&paxos_raft::Replica::<String>::new(ME, majority(), OPTIONS), &log, 1);
}

#[test]
fn a_checkpoint_without_votes_is_noticed() {
    let panic = catch_unwind(|| a_checkpoint_answers_like_the_log(&wrong(Fault::LeavesOutVotes), 0..20, |_| false))
        .unwrap_err();
    assert!(panic_message(&*panic).contains("a restored process responds to"));
}
