//! Runs the node processes and the proxies between them, and injects faults into both.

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

use self::Fault::{
    CutLink, Isolate, Kill, KillAll, LongOutage, MissedMembershipChange, Pause, PauseAll, StaleLeader, Wipe,
};
use crate::{
    NODES, Run,
    clients::{LONG_WRITE_COUNT, fill_log},
    grpc::Client,
};

mod multi_step;

/// A fault to inject. In the first three variants, `true` targets the leader and `false` a follower.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Fault {
    Kill(bool),
    Pause(bool),
    /// The node is cut off from its peers, but clients can still reach it.
    Isolate(bool),
    /// The link between the leader and one follower is cut.
    CutLink,
    KillAll,
    /// A follower is unavailable until the other nodes have discarded the slots that it is missing. It is alternately
    /// killed and isolated.
    LongOutage,
    /// The leader is paused and isolated until another node takes over. It resumes before the partition heals.
    StaleLeader,
    /// All nodes are paused, so that several timers are overdue on each one when they resume.
    PauseAll,
    /// A follower is down while two nodes join, and can't reach the leader when it returns.
    MissedMembershipChange,
    /// A follower loses its data directory.
    Wipe,
    /// The leader restarts from an old copy of its data.
    OldCopy,
}

pub(crate) const ALL_FAULTS: [Fault; 14] = [
    Kill(true),
    Kill(false),
    Pause(true),
    Pause(false),
    Isolate(true),
    Isolate(false),
    CutLink,
    KillAll,
    LongOutage,
    StaleLeader,
    PauseAll,
    MissedMembershipChange,
    Wipe,
    Fault::OldCopy,
];

/// The nodes under test, the network between them, and the client tasks.
pub(crate) struct Cluster {
    run: Rc<Run>,
    supervisor: Supervisor,
    network: Network,
    /// The node that was started from an old copy of its data and hasn't stopped yet.
    old_copy_node: Option<NodeId>,
    /// The highest node ID used so far.
    last_node_id: NodeId,
    pub(crate) clients: JoinSet<()>,
}

impl Cluster {
    pub(crate) fn start(run: &Rc<Run>, directory: &Path, seed: u64, combination: Combination) -> Self {
        let Combination { protocol, quorums, .. } = combination;
        let mut local_cluster = LocalCluster::create(Some(MACHINE), directory, protocol, quorums, 3, None).unwrap();
        local_cluster.options = combination.node_options();
        let network = Network::start(&local_cluster.members, seed).unwrap();
        let mut supervisor = Supervisor::new(local_cluster, Events::new()).unwrap();
        supervisor.program = env!("CARGO_BIN_EXE_paxos-etcd").into();

        let mut cluster = Self {
            run: Rc::clone(run),
            supervisor,
            network,
            old_copy_node: None,
            last_node_id: NodeId(3),
            clients: JoinSet::new(),
        };
        // No node is running yet, so this starts them all.
        cluster.heal();
        cluster
    }

    /// Injects a fault, and heals it once some time has passed and, if possible, the other nodes have acknowledged some
    /// writes.
    pub(crate) async fn inject(&mut self, fault: Fault) {
        let run = Rc::clone(&self.run);
        let leader = self.find_leader().await;
        let follower = NODES.without(leader).iter().nth(run.random_below(2) as usize).unwrap();
        let victim = if let Kill(true) | Pause(true) | Isolate(true) | StaleLeader = fault { leader } else { follower };
        let quorums = self.supervisor.cluster.quorums().unwrap();
        let others = NODES.without(victim);
        let can_write = quorums.is_phase1(others) && quorums.is_phase2(others) && !matches!(fault, KillAll | PauseAll);
        if !can_write && matches!(fault, LongOutage | MissedMembershipChange) {
            return;
        }

        run.increment("faults");
        println!("{:5.1} s: {fault:?}, leader {leader}, follower {follower}", run.start_time.elapsed().as_secs_f64());
        let earliest_end = Instant::now() + Duration::from_millis(300 + run.random_below(1_200));
        let mut cut_link_to = |other| {
            let directions = vec![(victim, other), (other, victim)];
            self.network.inject(earliest_end, directions, LinkFaults { cut: true, ..LinkFaults::default() });
        };

        match fault {
            LongOutage if run.count("long writes") / LONG_WRITE_COUNT % 2 == 1 => others.iter().for_each(cut_link_to),
            Kill(_) | LongOutage => self.supervisor.kill(victim),
            Pause(_) => assert!(self.supervisor.pause(victim)),
            Isolate(_) => others.iter().for_each(cut_link_to),
            CutLink => cut_link_to(leader),
            KillAll => {
                for node in NODES.iter() {
                    self.supervisor.kill(node);
                }
            }
            PauseAll => {
                for node in NODES.iter() {
                    assert!(self.supervisor.pause(node));
                }
            }
            StaleLeader => {
                assert!(self.supervisor.pause(victim));
                others.iter().for_each(cut_link_to);
            }
            MissedMembershipChange => return self.change_members_without(victim).await,
            Wipe => return self.wipe(victim).await,
            Fault::OldCopy => return self.start_old_copy().await,
        }

        let (counter, required_writes) = if let LongOutage = fault {
            self.clients.spawn_local(fill_log(Client::new(&run, leader)));
            ("long writes", LONG_WRITE_COUNT)
        } else {
            ("writes", if can_write { 30 } else { 0 })
        };
        let initial_count = run.count(counter);
        let initial_snapshots = self.installed_snapshots();
        // Wait for one write at a time, so that the hang timeout applies to each write separately.
        for target in initial_count..=initial_count + required_writes {
            let is_done = |_: &Self| Instant::now() > earliest_end && run.count(counter) >= target;
            self.wait_until(&format!("{counter} during {fault:?}"), is_done).await;
        }

        if fault == StaleLeader {
            self.supervisor.resume(victim);
            self.wait_for(STALE_PERIOD).await;
        }

        // Only a killed node is certain to need a snapshot. An isolated one may still get the old slots from its proxy.
        let needs_snapshot = matches!(fault, LongOutage) && self.supervisor.pid(victim).is_none();
        self.heal();
        if needs_snapshot {
            self.wait_until("a snapshot to be installed", |cluster| cluster.installed_snapshots() > initial_snapshots)
                .await;
        }
    }

    /// Counts the snapshots that the nodes have received from their peers.
    ///
    /// A process also installs the snapshot from its own disk at startup, so only those installed after a peer has
    /// connected are counted. Starting the count when the node follows a leader would be too late, because a returning
    /// node may receive a snapshot while it is still a candidate.
    pub(crate) fn installed_snapshots(&self) -> usize {
        let logs: String = NODES.iter().map(|node| self.read_log(node)).collect();
        let split_logs = logs.split(START_MARKER).filter_map(|run_log| run_log.split_once("a peer has connected"));
        split_logs.map(|(_, log)| log.matches("has installed a snapshot").count()).sum()
    }

    /// Waits until `is_done` returns true. Panics if a client fails or a node exits unexpectedly in the meantime.
    pub(crate) async fn wait_until(&mut self, description: &str, is_done: impl Fn(&Self) -> bool) {
        let deadline = Deadline::after(HANG_TIMEOUT);
        while !is_done(self) {
            deadline.check(format_args!("{description}: {:?}", self.run.counts.borrow()));
            sleep(Duration::from_millis(20)).await;
            self.clients.try_join_next().transpose().expect("a client has failed");

            while let Some(event) = self.supervisor.next_event(Instant::now()).unwrap() {
                let Event::Ended { node, status } = event else { continue };
                let last_output = self.supervisor.cluster.last_log_message(node);
                let cause = self.supervisor.cluster.cause(node);
                if cause == Cause::OldCopy && self.old_copy_node.take_if(|copied| *copied == node).is_some() {
                    continue;
                }
                if status.success() && !NODES.contains(node) {
                    continue; // the node was removed from the cluster
                }

                // Another test may briefly take the node's port. In that case, start the node again.
                assert!(
                    cause == Cause::PortTaken || last_output.contains("cannot serve clients"),
                    "{node}: {status}: {last_output}"
                );
                self.start_node(node);
            }
        }
    }

    /// Lets a fault continue for `duration`.
    async fn wait_for(&mut self, duration: Duration) {
        let end = Instant::now() + duration;
        self.wait_until("a fault to end", |_| Instant::now() > end).await;
    }

    pub(crate) fn stop(&mut self) {
        assert_eq!(self.supervisor.stop().killed, [], "these nodes did not stop");
        for node in NODES.iter() {
            assert!(!self.read_log(node).contains("panicked at"), "a thread of {node} has failed");
        }
    }

    /// Waits for some new writes, then returns the node that claims to lead in the highest round. Retries if no node
    /// does, because a restarted node may not be ready yet.
    async fn find_leader(&mut self) -> NodeId {
        for _ in 0..100 {
            let target = self.run.count("writes") + 30;
            self.wait_until("writes without a fault", |cluster| cluster.run.count("writes") >= target).await;

            let mut leaders = Vec::new();
            for node in NODES.iter() {
                let mut client = Client::new(&self.run, node);
                client.call_timeout = HANG_TIMEOUT;
                let status: Option<StatusResponse> = client.call("Maintenance/Status", &Empty {}).await;
                if let Some(status) = status
                    && status.leader == u64::from(node.0)
                {
                    leaders.push((status.raft_term, node));
                }
            }

            if let Some((_, leader)) = leaders.into_iter().max() {
                return leader;
            }
        }
        panic!("no node reports that it leads");
    }

    /// Restores all links, resumes the paused nodes and starts those that are down.
    fn heal(&mut self) {
        self.network.heal();
        for node in NODES.iter() {
            if self.supervisor.pid(node).is_some() { self.supervisor.resume(node) } else { self.start_node(node) }
        }
    }

    /// Starts a node behind the proxies. `--checkpoint-past 1` makes it replace its log file during faults too, and the
    /// occasional slow sync from `--disk-faults` leaves several of its timers overdue.
    fn start_node(&mut self, node: NodeId) {
        let peers: Vec<_> =
            NODES.with(node).iter().map(|peer| format!("{}={}", peer.0, self.network.proxy_address(peer))).collect();
        let peers = peers.join(",");
        let listen = self.supervisor.cluster.members[&node];
        let client_address = self.run.client_addresses.get(&node).copied();
        // A node that isn't an initial member has no client address yet, and must join the cluster.
        let client_options =
            client_address.map_or_else(|| format!("{} --join", self.free_address()), |address| address.to_string());
        let options =
            format!("--peers {peers} --listen {listen} --listen-clients {client_options} --checkpoint-past 1");
        let options = format!("{options} --disk-faults slow:0.001,seed:{}", self.run.random_below(1 << 32));

        fs::write(self.supervisor.cluster.log(node), self.read_log(node) + START_MARKER).unwrap();
        self.supervisor.start_with(node, &options.split(' ').map(String::from).collect::<Vec<_>>()).unwrap();
    }

    /// Returns a free address that isn't assigned to any node. The extra check is needed because a node's ports are
    /// free while it is down.
    fn free_address(&self) -> SocketAddr {
        let assigned: Vec<_> =
            self.supervisor.cluster.members.values().chain(self.run.client_addresses.values()).collect();
        let mut candidates = free_addresses(NodeSet::first(assigned.len() as u8 + 1)).unwrap().into_values();
        candidates.find(|address| !assigned.contains(&address)).unwrap()
    }

    fn read_log(&self, node: NodeId) -> String {
        fs::read_to_string(self.supervisor.cluster.log(node)).unwrap_or_default()
    }
}

/// A line that is added to a node's log before each start, to separate the output of its processes.
const START_MARKER: &str = "the test starts a process\n";
/// How long a node keeps running behind a partition with outdated information.
const STALE_PERIOD: Duration = Duration::from_millis(500);
/// A step that takes this long is considered to be hanging.
pub(crate) const HANG_TIMEOUT: Duration = Duration::from_secs(120);
