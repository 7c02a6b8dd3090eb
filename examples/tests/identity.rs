//! Tests that a Multi-Paxos or Raft replica on a `Driver` never runs with settings that contradict its records or its
//! peers.

use std::{
    collections::VecDeque,
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
    time::Duration,
};

use examples::Network;
use paxos_codec::{decode, encode};
use paxos_kv::Service;
use paxos_multi::{
    Driver, Io, Options,
    members::{Change, Changeable, Commands, Goal},
    messages::multi::{Output, Record, Request, Timer},
    process::{Effects, Event, NodeId, NodeSet, Outgoing, Process},
    quorums::{Quorums, Rule},
};
use paxos_wal::{Wal, WalError};

const N1: NodeId = NodeId(1);
const N4: NodeId = NodeId(4);

/// A replica of either protocol.
trait Log: Process<Timer = Timer, Request = Request<String>, Output = Output<String>> + Changeable + Clone {
    fn fixed(id: NodeId, quorums: Quorums) -> Self;
    fn changeable(id: NodeId, quorums: Quorums) -> Self;
    fn is_hello(message: &Self::Message) -> bool;
}

/// Implements [`Log`] for the replica in `$protocol`, and runs the generic tests against it.
macro_rules! protocol_tests {
    ($protocol:ident as $module:ident => $($test:ident)*) => {
        impl Log for $protocol::Replica<String> {
            fn fixed(id: NodeId, quorums: Quorums) -> Self {
                Self::shipped(id, quorums)
            }
            fn changeable(id: NodeId, quorums: Quorums) -> Self {
                Self::shipped(id, quorums).changeable(Commands::text())
            }
            fn is_hello(message: &Self::Message) -> bool {
                message.to_string().starts_with("Hello")
            }
        }

        mod $module {
            $(#[test]
            fn $test() {
                super::$test::<$protocol::Replica<String>>();
            })*
        }
    };
    ($protocol:ident as $module:ident) => {
        protocol_tests!($protocol as $module =>
            a_restart_with_other_settings_is_refused
            a_log_without_an_identity_opens_and_gains_one
            a_joining_node_with_the_wrong_members_stops
            a_joining_node_ignores_a_peer_until_it_has_confirmed_the_members
            a_joining_node_that_lists_no_member_stops_when_it_is_added
            a_wrong_node_does_not_stop_a_correct_one
            a_node_that_missed_a_change_helps_to_elect_a_new_member
        );
    };
}

protocol_tests!(paxos_multi as multi);
protocol_tests!(paxos_raft as raft);

fn a_restart_with_other_settings_is_refused<P: Log>() {
    let (driver, log) = start(P::fixed(N1, majority(3)), Vec::new());
    let flexible = "flexible:3,1".parse::<Rule>().unwrap().of(NodeSet::first(3)).unwrap();

    for records in [log, driver.process().checkpoint()] {
        let other_replicas = [
            P::fixed(N1, majority(5)),
            P::fixed(N1, majority_of([1, 2, 4])),
            P::fixed(N1, flexible),
            P::fixed(NodeId(2), majority(3)),
            P::changeable(N1, majority(3)),
        ];
        for replica in other_replicas {
            let message = panic_message(|| _ = start(replica, records.clone()));
            assert!(message.starts_with("these records were written by `n1 in {n1,n2,n3} 2 of 3, fixed`"), "{message}");
        }

        let (_, log) = start(P::fixed(N1, majority(3)), records.clone());
        assert_eq!(log, records, "a restart doesn't record the identity again");
    }

    let (_, log) = start(P::changeable(N1, majority(3)), Vec::new());
    let message = panic_message(|| _ = start(P::fixed(N1, majority(3)), log));
    assert!(message.contains("written by `n1 in {n1,n2,n3} 2 of 3, changeable`"), "{message}");
}

/// Versions up to 0.12.2 didn't write the record.
fn a_log_without_an_identity_opens_and_gains_one<P: Log>() {
    let mut network = Network::new(NodeSet::first(4), |id| P::changeable(id, majority(3)), 1);
    add_n4(&mut network);
    let n1 = network.node(N1).unwrap();
    let old_log: Vec<_> = n1.checkpoint().into_iter().filter(|record| Some(record) != n1.identity().as_ref()).collect();

    let (driver, log) = start(P::changeable(N1, majority(3)), old_log.clone());
    assert_eq!(driver.process().configuration(), n1.configuration());
    assert_eq!(log, [old_log.clone(), vec![n1.identity().unwrap()]].concat());

    // During a rolling upgrade, the other nodes couldn't decode a `Hello`.
    let mut upgraded = driver.process().clone();
    let mut out = Effects::new();
    upgraded.step_all([Event::Start, Event::Timeout(Timer::Election)], &mut out);
    assert!(!out.sends.is_empty() && !out.sends.iter().any(|sent| P::is_hello(&sent.message)));

    // The changes in the log still reveal that these aren't the initial members.
    let message = panic_message(|| _ = start(P::changeable(N1, majority(4)), old_log));
    assert!(message.contains("cannot follow from this replica's initial `members 0: n1 n2 n3 n4"), "{message}");
}

/// n4 and n5 have the members that the cluster is meant to have later. With the last list, they are a quorum.
fn a_joining_node_with_the_wrong_members_stops<P: Log>() {
    let constructors: [fn(NodeId) -> P; 3] = [
        |id| P::changeable(id, if id == N4 { majority(4) } else { majority(3) }),
        |id| P::changeable(id, if id >= N4 { majority(5) } else { majority(3) }),
        |id| P::changeable(id, if id >= N4 { majority_of([3, 4, 5]) } else { majority(3) }),
    ];
    for constructor in constructors {
        let mut network = Network::new(NodeSet::first(5), constructor, 1);

        // This is shorter than an election timeout.
        let message = panic_message(|| _ = network.run(100));
        assert!(message.starts_with("this replica is `n4 in") || message.starts_with("this replica is `n5 in"));
        assert!(message.contains("in {n1,n2,n3} 2 of 3, changeable`\nhelp: "), "{message}");
    }
}

/// Each of n3 and n4 believes that the two form a quorum, but their other members could be choosing other values at the
/// same time. The network loses every `Hello`, so n4 can't find this out.
fn a_joining_node_ignores_a_peer_until_it_has_confirmed_the_members<P: Log>() {
    let n3 = NodeId(3);
    let replicas = [(n3, P::changeable(n3, majority_of([3, 4, 5]))), (N4, P::changeable(N4, majority_of([2, 3, 4])))];
    let mut nodes = replicas.map(|(id, mut replica)| {
        // Only n4 runs the check, as if n3 had been a member for a long time.
        if id == N4 {
            replica.replay(replica.identity().unwrap());
        }
        (id, replica)
    });

    let mut events = VecDeque::from([(n3, Event::Start), (N4, Event::Start)]);
    events.extend([n3, N4].map(|id| (id, Event::Request(Request::Campaign))));
    let mut delivered_to_n4 = 0;
    while let Some((id, event)) = events.pop_front() {
        let (_, replica) = nodes.iter_mut().find(|(node, _)| *node == id).unwrap();
        let mut out = Effects::new();
        replica.step(event, &mut out);
        assert!(!out.outputs.iter().any(|output| matches!(output, Output::Leads { .. })), "{id} leads");

        for Outgoing { to, message } in out.sends.into_iter().chain(out.sends_after_sync) {
            for to in [n3, N4].into_iter().filter(|node| to.contains(*node) && !P::is_hello(&message)) {
                delivered_to_n4 += usize::from(id == n3 && to == N4);
                events.push_back((to, Event::Receive { from: id, message: message.clone() }));
            }
        }
    }
    assert!(delivered_to_n4 > 0, "n3 asks for the support of n4");
}

fn a_joining_node_that_lists_no_member_stops_when_it_is_added<P: Log>() {
    let alone = |id| P::changeable(id, if id == N4 { majority_of([4, 5, 6]) } else { majority(3) });
    let mut network = Network::new(NodeSet::first(4), alone, 1);

    let message = panic_message(|| add_n4(&mut network));
    assert!(message.starts_with("this replica is `n4 in {n4,n5,n6} 2 of 3, changeable`"), "{message}");
}

/// n4 lists n1, which is as new as n4 is. n4 is stopped before it can see n1's reply.
fn a_wrong_node_does_not_stop_a_correct_one<P: Log>() {
    let with_current_members = |id| P::changeable(id, if id == N4 { majority(4) } else { majority(3) });
    let mut network = Network::new(NodeSet::first(4), with_current_members, 1);
    network.run(10);
    network.crash(N4);

    assert_ne!(leaders(&network.run(2_000)), NodeSet::EMPTY);
}

/// n3 has never heard of n4, but the new voters have no quorum without these two.
fn a_node_that_missed_a_change_helps_to_elect_a_new_member<P: Log>() {
    let mut network = Network::new(NodeSet::first(4), |id| P::changeable(id, majority(3)), 1);
    network.crash(NodeId(3));
    network.run(2_000);

    let window = network.node(N1).unwrap().configuration().unwrap().members.window;
    for id in NodeSet::first(2) {
        network.request(id, Request::Propose(format!("members 1: n2 n3 n4, window {window}")));
    }
    network.run(5_000);
    network.crash(N1);
    network.crash(NodeId(2));
    network.run(1_000);
    network.start(NodeId(3));

    assert!(leaders(&network.run(10_000)).contains(N4));
}

#[test]
fn a_service_forwards_the_identity_of_its_replica() {
    let service = |members| Service::new(paxos_multi::Replica::shipped(N1, majority(members)), Default::default());
    let (_, log) = start(service(3), Vec::new());

    let message = panic_message(|| _ = start(service(5), log));
    assert!(message.starts_with("these records were written by"), "{message}");
}

// ANCHOR: remove
fn remove_identity(directory: &Path) -> Result<(), WalError> {
    let (mut wal, recovered) = Wal::open(directory)?;
    let is_identity = |bytes: &&[u8]| matches!(decode::<Record<String>>(bytes), Ok(Record::Identity(_)));
    wal.checkpoint(recovered.records.iter().map(Vec::as_slice).filter(|bytes| !is_identity(bytes)))
}
// ANCHOR_END: remove

#[test]
fn a_replica_becomes_changeable_once_its_identity_is_removed() {
    let (_, log) = start(paxos_multi::Replica::<String>::shipped(N1, majority(1)).probing_at_start(true), Vec::new());
    let directory = tempfile::tempdir().unwrap();
    let mut wal = Wal::create(&directory).unwrap();
    for record in &log {
        let mut bytes = Vec::new();
        encode(record, &mut bytes).unwrap();
        wal.append(&bytes).unwrap();
    }
    wal.sync().unwrap();
    drop(wal);

    remove_identity(directory.path()).unwrap();

    let (_, recovered) = Wal::open(&directory).unwrap();
    let records: Vec<_> = recovered.records.iter().map(|bytes| decode(bytes).unwrap()).collect();
    assert!(!records.is_empty() && records.len() == log.len() - 1, "{records:?}");
    start(<paxos_multi::Replica<String> as Log>::changeable(N1, majority(1)), records);
}

/// If a crash left only the identity, the log would look like that of a node that has never voted.
#[test]
fn a_recovering_node_records_its_loss_before_its_identity() {
    let replica = paxos_multi::Replica::<String>::without_memory(N1, majority(3), Options::default(), 7);
    let (_, log) = start(replica, Vec::new());
    assert!(matches!(log[..], [Record::Forgotten(_), Record::Identity(_)]), "{log:?}");
}

/// A node's log. The node has no network.
struct Disk<R>(Vec<R>);

impl<P: Process> Io<P> for Disk<P::Record> {
    type Error = ();

    fn send(&mut self, _: NodeId, _: &P::Message) {}

    fn append(&mut self, record: &P::Record) -> Result<(), ()> {
        self.0.push(record.clone());
        Ok(())
    }

    fn sync(&mut self) -> Result<(), ()> {
        Ok(())
    }
}

/// Starts `process` from `log`, and returns its driver and its log after the first tick.
fn start<P: Process<Timer = Timer>>(process: P, log: Vec<P::Record>) -> (Driver<P>, Vec<P::Record>) {
    let mut driver = Driver::new(N1, process, log.clone());
    let mut disk = Disk(log);
    driver.tick(Duration::ZERO, &mut disk).unwrap();
    (driver, disk.0)
}

/// Makes n4 a learner and then a voter.
fn add_n4<P: Log>(network: &mut Network<P>) {
    let goal = Goal { joins: Some((N4, "host4:7001".into())), ..Goal::default() };
    for _ in 0..100 {
        for id in NodeSet::first(3) {
            let report = network.node(id).unwrap().report().unwrap();
            if let Ok(Some(members)) = goal.next(&report.configuration)
                && report.check(&members).is_ok()
            {
                network.request(id, Request::Propose(Change::To(members).to_string()));
            }
        }
        network.run(50);
    }
    assert_eq!(network.node(N1).unwrap().configuration().unwrap().members.voters(), NodeSet::first(4));
}

fn leaders(outputs: &[(NodeId, Output<String>)]) -> NodeSet {
    outputs.iter().filter(|(_, output)| matches!(output, Output::Leads { .. })).map(|(id, _)| *id).collect()
}

fn majority(count: u8) -> Quorums {
    Quorums::majority(NodeSet::first(count)).unwrap()
}

fn majority_of(ids: [u8; 3]) -> Quorums {
    Quorums::majority(ids.into_iter().map(NodeId).collect()).unwrap()
}

fn panic_message(action: impl FnOnce()) -> String {
    let payload = catch_unwind(AssertUnwindSafe(action)).expect_err("a panic");
    *payload.downcast::<String>().expect("a formatted message")
}
