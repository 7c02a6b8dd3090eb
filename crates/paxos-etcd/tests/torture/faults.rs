//! The processes of the nodes, the proxies between them, and their faults.

use std::{
    fs,
    net::SocketAddr,
    path::Path,
    rc::Rc,
    time::{Duration, Instant},
};

use paxos_coordination::api::{Empty, StatusResponse};
use paxos_node::free_addresses;
use paxos_process::{NodeId, NodeSet};
use paxos_server::{
    cluster::{Cause, Event, Events, LocalCluster, Supervisor},
    etcd::MACHINE,
};
use paxos_testbed::Deadline;
use paxos_torture::{Combination, LinkFaults, Network};
use tokio::{task::JoinSet, time::sleep};

use self::Fault::{Absence, Away, CutLink, Isolate, Kill, KillAll, Pause, PauseAll, Stall, Wipe};
use crate::{
    NODES, Run,
    clients::{LONG_WRITES, fill_log},
    grpc::Client,
};

mod scenes;

/// The first three have the leader as their victim (`true`), or a follower. Clients still reach a node that is
/// isolated.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Fault {
    Kill(bool),
    Pause(bool),
    Isolate(bool),
    /// Only the leader and one follower cannot reach each other.
    CutLink,
    KillAll,
    /// A follower is away until the others have removed the slots that it lacks. It is killed and isolated by turns.
    Absence,
    /// The leader is paused and isolated until another one leads. It continues before the partition ends.
    Stall,
    /// After this pause, several timers of each node are overdue.
    PauseAll,
    /// A follower is down while two nodes join, and cannot reach the leader when it returns.
    Away,
    /// A follower loses its data directory.
    Wipe,
    /// The leader starts with an old copy of its data.
    Copy,
}

pub(crate) const ALL: [Fault; 14] = [
    Kill(true),
    Kill(false),
    Pause(true),
    Pause(false),
    Isolate(true),
    Isolate(false),
    CutLink,
    KillAll,
    Absence,
    Stall,
    PauseAll,
    Away,
    Wipe,
    Fault::Copy,
];

pub(crate) struct Cluster {
    run: Rc<Run>,
    supervisor: Supervisor,
    network: Network,
    /// The node that has an old copy of its data, and has not stopped yet.
    old_copy: Option<NodeId>,
    /// The ID of the last node that has joined, or of the last first member.
    last: NodeId,
    pub(crate) clients: JoinSet<()>,
}

impl Cluster {
    pub(crate) fn start(run: &Rc<Run>, directory: &Path, seed: u64, combination: Combination) -> Self {
        let Combination { protocol, quorums, .. } = combination;
        let mut cluster = LocalCluster::create_for(Some(MACHINE), directory, protocol, quorums, 3, None).unwrap();
        cluster.options = combination.options();
        let network = Network::between(&cluster.members, seed).unwrap();
        let mut supervisor = Supervisor::new(cluster, Events::new()).unwrap();
        supervisor.program = env!("CARGO_BIN_EXE_paxos-etcd").into();
        let mut cluster =
            Self { run: Rc::clone(run), supervisor, network, old_copy: None, last: NodeId(3), clients: JoinSet::new() };
        cluster.heal();
        cluster
    }

    /// Injects a fault, and ends it when some time has passed and the other nodes have acknowledged some writes.
    pub(crate) async fn inject(&mut self, fault: Fault) {
        let (run, leader) = (Rc::clone(&self.run), self.leader().await);
        let follower = NODES.without(leader).iter().nth(run.below(2) as usize).unwrap();
        let victim = if let Kill(true) | Pause(true) | Isolate(true) | Stall = fault { leader } else { follower };
        let (quorums, others) = (self.supervisor.cluster.quorums().unwrap(), NODES.without(victim));
        let can_write = quorums.is_phase1(others) && quorums.is_phase2(others) && !matches!(fault, KillAll | PauseAll);
        if !can_write && matches!(fault, Absence | Away) {
            return;
        }
        run.count("faults");
        println!("{:5.1} s: {fault:?}, leader {leader}, follower {follower}", run.began.elapsed().as_secs_f64());
        let until = Instant::now() + Duration::from_millis(300 + run.below(1_200));
        let mut cut = |other| {
            let directions = vec![(victim, other), (other, victim)];
            self.network.inject(until, directions, LinkFaults { cut: true, ..LinkFaults::default() });
        };
        match fault {
            Absence if run.counted("long writes") / LONG_WRITES % 2 == 1 => NODES.without(victim).iter().for_each(cut),
            Kill(_) | Absence => self.supervisor.kill(victim),
            Pause(_) => assert!(self.supervisor.pause(victim)),
            Isolate(_) => NODES.without(victim).iter().for_each(cut),
            CutLink => cut(leader),
            KillAll => NODES.iter().for_each(|node| self.supervisor.kill(node)),
            PauseAll => NODES.iter().for_each(|node| assert!(self.supervisor.pause(node))),
            Stall => {
                assert!(self.supervisor.pause(victim));
                others.iter().for_each(cut);
            }
            Away => return self.change_members_without(victim).await,
            Wipe => return self.wipe(victim).await,
            Fault::Copy => return self.start_old_copy().await,
        }
        let (what, more) = if let Absence = fault {
            self.clients.spawn_local(fill_log(Client::new(&run, leader)));
            ("long writes", LONG_WRITES)
        } else {
            ("writes", if can_write { 30 } else { 0 })
        };
        let (before, installed) = (run.counted(what), self.installed());
        for enough in before..=before + more {
            self.wait(&format!("{what} during {fault:?}"), |_| until < Instant::now() && enough <= run.counted(what))
                .await;
        }
        if fault == Stall {
            self.supervisor.resume(victim);
            self.wait_for(UNAWARE).await;
        }
        // An isolated node may still get the old slots from its proxy.
        let needs_snapshot = matches!(fault, Absence) && self.supervisor.pid(victim).is_none();
        self.heal();
        if needs_snapshot {
            self.wait("a snapshot to be installed", |cluster| installed < cluster.installed()).await;
        }
    }

    /// How many snapshots the nodes have received. A process installs the one on its own disk at its start. A returning
    /// node can get one from its peers as a candidate, before it has followed a leader.
    pub(crate) fn installed(&self) -> usize {
        let logs: String = NODES.iter().map(|node| self.log(node)).collect();
        let connected = logs.split(START).filter_map(|process| process.split_once("a peer has connected"));
        connected.map(|(_, log)| log.matches("has installed a snapshot").count()).sum()
    }

    /// Waits until `is_done`. Meanwhile, no client may fail, and no node may end by itself.
    pub(crate) async fn wait(&mut self, what: &str, is_done: impl Fn(&Self) -> bool) {
        let deadline = Deadline::after(HANGS);
        while !is_done(self) {
            deadline.check(format_args!("{what}: {:?}", self.run.counts.borrow()));
            sleep(Duration::from_millis(20)).await;
            self.clients.try_join_next().transpose().expect("a client has failed");
            while let Some(event) = self.supervisor.next_event(Instant::now()).unwrap() {
                let Event::Ended { node, status } = event else { continue };
                let words = self.supervisor.cluster.last_words(node);
                let cause = self.supervisor.cluster.cause(node);
                if cause == Cause::OldCopy && self.old_copy.take_if(|copied| *copied == node).is_some() {
                    continue;
                }
                if status.success() && !NODES.contains(node) {
                    continue; // it was removed
                }
                // Another test can use a port for a moment.
                assert!(
                    cause == Cause::PortTaken || words.contains("cannot serve clients"),
                    "{node}: {status}: {words}"
                );
                self.start_node(node);
            }
        }
    }

    /// Lets a fault last for this time.
    async fn wait_for(&mut self, time: Duration) {
        let until = Instant::now() + time;
        self.wait("a fault to end", |_| until < Instant::now()).await;
    }

    pub(crate) fn stop(&mut self) {
        assert_eq!(self.supervisor.stop(), [], "these nodes did not stop");
        NODES.iter().for_each(|node| assert!(!self.log(node).contains("panicked at"), "a thread of {node} has failed"));
    }

    /// Waits for new writes, and then for a node that leads in the highest round. A restarted node may not be ready
    /// yet.
    async fn leader(&mut self) -> NodeId {
        for _ in 0..100 {
            let (enough, mut leaders) = (self.run.counted("writes") + 30, Vec::new());
            self.wait("writes without a fault", |cluster| enough <= cluster.run.counted("writes")).await;
            for node in NODES.iter() {
                let mut client = Client::new(&self.run, node);
                client.call_limit = HANGS;
                let status: Option<StatusResponse> = client.call("Maintenance/Status", &Empty {}).await;
                leaders.extend(status.filter(|it| it.leader == u64::from(node.0)).map(|it| (it.raft_term, node)));
            }
            if let Some((_, leader)) = leaders.into_iter().max() {
                return leader;
            }
        }
        panic!("no node reports that it leads");
    }

    fn heal(&mut self) {
        self.network.heal();
        for node in NODES.iter() {
            if self.supervisor.pid(node).is_some() { self.supervisor.resume(node) } else { self.start_node(node) }
        }
    }

    /// With `--checkpoint-past 1`, nodes also replace their log files while there are faults. A sync that hangs
    /// makes several timers overdue.
    fn start_node(&mut self, node: NodeId) {
        let peers: Vec<_> =
            NODES.with(node).iter().map(|peer| format!("{}={}", peer.0, self.network.address(peer))).collect();
        let (peers, listen, clients) =
            (peers.join(","), self.supervisor.cluster.members[&node], self.run.addresses.get(&node).copied());
        let clients = clients.map_or_else(|| format!("{} --join", self.free_address()), |at| at.to_string());
        let options = format!("--peers {peers} --listen {listen} --clients {clients} --checkpoint-past 1");
        let options = format!("{options} --disk-faults slow:0.001,seed:{}", self.run.below(1 << 32));
        fs::write(self.supervisor.cluster.log(node), self.log(node) + START).unwrap();
        self.supervisor.start_with(node, &options.split(' ').map(String::from).collect::<Vec<_>>()).unwrap();
    }

    /// An address that no node has. The ports of a node are free while it is down.
    fn free_address(&self) -> SocketAddr {
        let used: Vec<_> = self.supervisor.cluster.members.values().chain(self.run.addresses.values()).collect();
        let mut free = free_addresses(NodeSet::first(used.len() as u8 + 1)).unwrap().into_values();
        free.find(|free| !used.contains(&free)).unwrap()
    }

    fn log(&self, node: NodeId) -> String {
        fs::read_to_string(self.supervisor.cluster.log(node)).unwrap_or_default()
    }
}

/// Separates the processes in the log of a node.
const START: &str = "the test starts a process\n";
/// How long a node continues behind a partition, while it has outdated information.
const UNAWARE: Duration = Duration::from_millis(500);
/// A step that takes this long hangs.
pub(crate) const HANGS: Duration = Duration::from_secs(120);
