//! Defines [`Setting`], the configuration that all protocols in a comparison share: the cluster, its costs and
//! timeouts, and the faults to inject.

use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use crate::{Flaw, MICROSECOND, MILLISECOND, Network, Reads, Region, SECOND, Time, Workload};

/// The complete configuration of a run, apart from its protocol and its seed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Setting {
    /// The region of each node. The first node is n1.
    pub nodes: Vec<Region>,
    /// The regions of the clients. The clients are spread over them as evenly as possible.
    pub clients: Vec<Region>,
    /// The delays between the regions.
    pub network: Network,
    /// The message loss and extra delay on links between nodes, in effect from the start of the workload. If a link has
    /// several entries, the last one wins.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<Flaw>,
    /// How long each kind of work takes on the nodes and clients.
    pub costs: Costs,
    /// The number of CPU cores that all nodes and clients share. With `None`, each node has its own core and the
    /// clients share one more.
    pub cores: Option<usize>,
    /// The timeouts of the nodes and the clients.
    pub timing: Timing,
    /// The requests that the clients send.
    pub workload: Workload,
    /// The number of the initial leader, counting from 1. Leaderless protocols ignore this setting.
    pub leader: u8,
    /// The maximum number of batches in flight, up to 1,024.
    pub pipeline: usize,
    /// The maximum number of commands in a batch.
    pub batch: usize,
    /// The faults to inject, each with its time since the start of the workload.
    pub faults: Vec<(Time, Fault)>,
    /// The time from the start of the workload to the start of the measurement.
    pub warm_up: Time,
    /// The length of the measurement. `Arrivals::Counted` ignores it and measures until the last response.
    pub length: Time,
}

/// How long each kind of work takes on the nodes and clients. With [`FREE`](Self::FREE), only the network takes time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Costs {
    /// The CPU time to handle a message from another node, a request or a timer.
    pub step: Time,
    /// The CPU time to send a message to one node or a response to a client.
    pub send: Time,
    /// The CPU time to encode or decode 1,000 bytes.
    pub kilobyte: Time,
    /// The time to transmit 1,000 bytes. Everything that a node sends goes through a single network link.
    pub wire: Time,
    /// The minimum and maximum duration of a disk sync. With zero, a sync takes no time.
    pub sync: (Time, Time),
    /// The extra time that a sync takes for every 1,000 bytes written.
    pub written: Time,
    /// The part of a sync during which the CPU is also busy.
    pub flush: Time,
    /// The CPU time for a client to handle a response and send its next request. All clients share one core.
    pub client: Time,
}

impl Costs {
    /// Costs in which no work takes any time.
    pub const FREE: Self =
        Self { step: 0, send: 0, kilobyte: 0, wire: 0, sync: (0, 0), written: 0, flush: 0, client: 0 };

    /// A small server with a 1 Gbit/s network link and a solid-state disk that syncs in a quarter of a millisecond.
    pub const SERVER: Self = Self {
        step: 2 * MICROSECOND,
        send: 2 * MICROSECOND,
        kilobyte: MICROSECOND / 2,
        wire: 8 * MICROSECOND,
        sync: (200 * MICROSECOND, 300 * MICROSECOND),
        written: 2 * MICROSECOND,
        flush: 0,
        client: 0,
    };
}

/// The timeouts of the nodes and the clients, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// The interval between a leader's heartbeats.
    pub heartbeat: Time,
    /// The range from which each election timeout is picked at random. Basic and Fast Paxos use this timer too,
    /// to start a new ballot for a slot that stays open.
    pub election: (Time, Time),
    /// The range of the random backoff before a CASPaxos proposer retries an unfinished change, or before Egalitarian
    /// Paxos retransmits a request.
    pub retry: (Time, Time),
    /// The client timeout: how long a client waits for a response before it tries another node.
    pub patience: Time,
}

impl Timing {
    /// The timeouts that `paxos cluster` uses, for nodes that are close to each other.
    pub const LAN: Self = Self {
        heartbeat: 40 * MILLISECOND,
        election: (200 * MILLISECOND, 400 * MILLISECOND),
        retry: (40 * MILLISECOND, 120 * MILLISECOND),
        patience: SECOND,
    };

    /// Timeouts for nodes on several continents. The election timeout is several times the longest round-trip time.
    pub const WAN: Self = Self {
        heartbeat: 250 * MILLISECOND,
        election: (1_500 * MILLISECOND, 3_000 * MILLISECOND),
        retry: (1_000 * MILLISECOND, 2_000 * MILLISECOND),
        patience: 5 * SECOND,
    };

    /// Timeouts so long that no timer ever fires, so every message is caused by a request.
    pub const NEVER: Self = Self {
        heartbeat: 1_000_000 * SECOND,
        election: (1_000_000 * SECOND, 1_000_000 * SECOND),
        retry: (1_000_000 * SECOND, 1_000_000 * SECOND),
        patience: 1_000_000 * SECOND,
    };
}

/// A fault to inject, a recovery from one, or a membership change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// A node's process crashes and its connections close. In the simulator, it also loses all its unsynced records.
    Crash(u8),
    /// The leader crashes. If there is no leader, n1 crashes.
    CrashLeader,
    /// A node's whole machine fails. Its connections aren't closed, so a client notices only when its timeout expires.
    PowerOff(u8),
    /// The leader's machine fails. If there is no leader, n1's machine fails.
    PowerOffLeader,
    /// All crashed nodes restart.
    Restart,
    /// This node restarts, if it is down.
    RestartOne(u8),
    /// The link between these two nodes breaks in both directions.
    Cut(u8, u8),
    /// All links work again, with the loss and delay in [`Setting::links`].
    Heal,
    /// Everything on a node becomes slower by this factor.
    Slow(u8, u32),
    /// A node's disk syncs become slower by this factor.
    SlowDisk(u8, u32),
    /// Each link to or from a node is limited to this many bytes per second.
    SlowLink(u8, u64),
    /// The loss or delay changes on one link or on all links.
    Link(Flaw),
    /// A crashed node gets a new disk and restarts without its data. If its protocol doesn't support this, the node
    /// stays down.
    Replace(u8),
    /// This node, which isn't an initial member, joins the cluster. It catches up as a learner and then becomes a
    /// voter.
    Add(u8),
    /// This node is removed from the cluster.
    Remove(u8),
    /// The second node joins the cluster and replaces the first.
    Swap(u8, u8),
}

impl Fault {
    /// Swaps the two nodes wherever they appear in this fault.
    pub(crate) fn swap_nodes(&mut self, first_node: u8, second_node: u8) {
        let swap = |node: &mut u8| {
            if *node == first_node {
                *node = second_node;
            } else if *node == second_node {
                *node = first_node;
            }
        };

        match self {
            Self::Crash(node)
            | Self::PowerOff(node)
            | Self::RestartOne(node)
            | Self::Replace(node)
            | Self::Add(node)
            | Self::Remove(node)
            | Self::Slow(node, _)
            | Self::SlowDisk(node, _)
            | Self::SlowLink(node, _) => swap(node),
            Self::Cut(one, other) | Self::Swap(one, other) => {
                swap(one);
                swap(other);
            }
            Self::Link(flaw) => flaw.swap_nodes(first_node, second_node),
            Self::CrashLeader | Self::PowerOffLeader | Self::Restart | Self::Heal => {}
        }
    }

    /// If this is a membership change, returns the node that joins and the node that leaves.
    pub(crate) const fn membership_change(&self) -> Option<(Option<NodeId>, Option<NodeId>)> {
        match *self {
            Self::Add(new) => Some((Some(NodeId(new)), None)),
            Self::Remove(old) => Some((None, Some(NodeId(old)))),
            Self::Swap(old, new) => Some((Some(NodeId(new)), Some(NodeId(old)))),
            _ => None,
        }
    }
}

impl Setting {
    /// Returns the nodes that are members at the start of the run.
    pub(crate) fn initial_members(&self) -> NodeSet {
        let all_nodes = NodeSet::first(self.nodes.len().min(63) as u8);
        let membership_changes = self.faults.iter().filter_map(|(_, fault)| fault.membership_change());
        let joining_later = membership_changes.filter_map(|(joining, _)| joining);
        joining_later.fold(all_nodes, NodeSet::without)
    }

    /// Returns the loss and delay settings of all links, including those that faults introduce.
    pub(crate) fn flaws(&self) -> impl Iterator<Item = &Flaw> {
        let injected =
            self.faults.iter().filter_map(|(_, fault)| if let Fault::Link(flaw) = fault { Some(flaw) } else { None });
        self.links.iter().chain(injected)
    }

    /// Returns the longest extra delay on any link between nodes.
    pub(crate) fn max_link_delay(&self) -> Time {
        let delay = |flaw: &Flaw| if let crate::flaw::Harm::Delay(time) = flaw.harm { time } else { 0 };
        self.flaws().map(delay).max().unwrap_or(0)
    }

    /// Returns the name of the statistic by which to rank latencies. With several regions this is the regional mean,
    /// because the median would favour the regions that send more operations.
    pub(crate) fn latency_statistic(&self) -> &'static str {
        if self.clients.len() > 1 { "mean" } else { "p50" }
    }

    /// Returns whether leaders hold leases.
    pub(crate) fn has_leases(&self) -> bool {
        self.workload.read == Reads::Leased
    }
}

impl Default for Setting {
    /// Returns three nodes in one region with a message delay of 100 µs. Nothing else takes time.
    fn default() -> Self {
        Self {
            nodes: vec![0; 3],
            clients: vec![0],
            network: Network::lan(100 * MICROSECOND),
            links: Vec::new(),
            costs: Costs::FREE,
            cores: None,
            timing: Timing::LAN,
            workload: Workload::default(),
            leader: 1,
            pipeline: 4,
            batch: 4_096,
            faults: Vec::new(),
            warm_up: SECOND / 10,
            length: SECOND,
        }
    }
}
