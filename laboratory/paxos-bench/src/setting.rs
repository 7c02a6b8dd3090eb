//! The settings that are the same for every protocol in a comparison.

use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use crate::{Flaw, MICROSECOND, MILLISECOND, Network, Reads, Region, SECOND, Time, Workload};

/// All settings of a run except its protocol and its seed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Setting {
    /// The region of each node. The first node is n1.
    pub nodes: Vec<Region>,
    /// The regions of the clients. The clients are spread over them as evenly as possible.
    pub clients: Vec<Region>,
    /// The delays between the regions.
    pub network: Network,
    /// The loss and the delay of links between nodes, from the beginning of the workload on. For a link, its last entry
    /// counts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<Flaw>,
    /// The times that nodes and clients need for single steps.
    pub costs: Costs,
    /// The number of processors that all nodes and clients share. With `None`, each node has its own processor, and all
    /// clients together have one.
    pub cores: Option<usize>,
    /// The timeouts of the nodes and the clients.
    pub timing: Timing,
    /// The requests of the clients.
    pub workload: Workload,
    /// The number of the node that becomes the leader at the beginning. The first node has the number 1. Protocols
    /// without a leader ignore this setting.
    pub leader: u8,
    /// The maximum number of batches in flight. It is at most 1,024.
    pub pipeline: usize,
    /// The maximum number of commands in a batch.
    pub batch: usize,
    /// The faults, each with its time since the clients began to work.
    pub faults: Vec<(Time, Fault)>,
    /// The time from the beginning of the workload to the beginning of the measurement.
    pub warm_up: Time,
    /// The length of the measurement. `Arrivals::Counted` ignores it, and measures until the last answer.
    pub length: Time,
}

/// The times that nodes and clients need for single steps. With [`FREE`](Self::FREE), only the network takes time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Costs {
    /// The processor time to handle a message of another node, a request or a timer.
    pub step: Time,
    /// The processor time to send a message to one node, or an answer to a client.
    pub send: Time,
    /// The processor time to encode or decode a thousand bytes.
    pub kilobyte: Time,
    /// The time that a thousand bytes occupy the network link. Everything that a node sends goes through one link.
    pub wire: Time,
    /// The shortest and the longest time of a disk sync. With zero, a sync takes no time.
    pub sync: (Time, Time),
    /// The extra time of a sync for each thousand bytes that it writes.
    pub written: Time,
    /// The part of a sync in which the processor is busy too.
    pub flush: Time,
    /// The processor time of a client to handle an answer and send the next request. All clients share one processor.
    pub client: Time,
}

impl Costs {
    /// No step takes time.
    pub const FREE: Self =
        Self { step: 0, send: 0, kilobyte: 0, wire: 0, sync: (0, 0), written: 0, flush: 0, client: 0 };

    /// A small server with a network link of 1 Gbit/s and a solid-state disk that syncs in a quarter of a millisecond.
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

/// Timeouts of the nodes and the clients, in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// The time between two heartbeats of a leader.
    pub heartbeat: Time,
    /// The shortest and the longest election timeout. Each timeout is a random time between them. Logs without a leader
    /// use this timer too: when it fires, a node repeats its unfinished proposals.
    pub election: (Time, Time),
    /// The shortest and the longest time until a proposer of CASPaxos starts an unfinished change again. Each time is
    /// random.
    pub retry: (Time, Time),
    /// The time until a client without an answer asks another node.
    pub patience: Time,
}

impl Timing {
    /// The timeouts of `paxos cluster`, for nodes that are near each other.
    pub const LAN: Self = Self {
        heartbeat: 40 * MILLISECOND,
        election: (200 * MILLISECOND, 400 * MILLISECOND),
        retry: (40 * MILLISECOND, 120 * MILLISECOND),
        patience: SECOND,
    };

    /// Timeouts for nodes on several continents. An election timeout is several times the longest round trip time.
    pub const WAN: Self = Self {
        heartbeat: 250 * MILLISECOND,
        election: (1_500 * MILLISECOND, 3_000 * MILLISECOND),
        retry: (1_000 * MILLISECOND, 2_000 * MILLISECOND),
        patience: 5 * SECOND,
    };

    /// No timer ever fires, so all messages come from requests.
    pub const NEVER: Self = Self {
        heartbeat: 1_000_000 * SECOND,
        election: (1_000_000 * SECOND, 1_000_000 * SECOND),
        retry: (1_000_000 * SECOND, 1_000_000 * SECOND),
        patience: 1_000_000 * SECOND,
    };
}

/// A fault, or the end of one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// The process of a node crashes, and its connections close. In the simulator, it also loses all records that were
    /// not synced.
    Crash(u8),
    /// The leader crashes. If there is no leader, n1 crashes.
    CrashLeader,
    /// The whole machine of a node fails. No connection is closed, so a client notices this only when its patience
    /// ends.
    PowerOff(u8),
    /// The machine of the leader fails. If there is no leader, that of n1 fails.
    PowerOffLeader,
    /// All crashed nodes restart.
    Restart,
    /// This node restarts, if it is down.
    RestartOne(u8),
    /// The link between these two nodes breaks in both directions.
    Cut(u8, u8),
    /// All links work again, with the loss and the delay of [`Setting::links`].
    Heal,
    /// A node needs this many times as long for everything.
    Slow(u8, u32),
    /// The disk of a node needs this many times as long for a sync.
    SlowDisk(u8, u32),
    /// Each link from and to a node transfers only this many bytes per second.
    SlowLink(u8, u64),
    /// One link or all links get another loss or delay.
    Link(Flaw),
    /// A crashed node gets a new disk, so it restarts without its data. If its protocol has no rule for this, the node
    /// stays down.
    Replace(u8),
    /// This node is no member at the beginning. Now it gets the log as a learner, and then becomes a voter.
    Add(u8),
    /// This node is removed from the members.
    Remove(u8),
    /// The second node is added, and takes the place of the first one.
    Swap(u8, u8),
}

impl Fault {
    /// Puts each of these two nodes in the place of the other one.
    pub(crate) fn exchange(&mut self, one: u8, other: u8) {
        const fn exchange(node: &mut u8, one: u8, other: u8) {
            if *node == one || *node == other {
                *node = one + other - *node;
            }
        }
        match self {
            Self::Crash(node)
            | Self::PowerOff(node)
            | Self::RestartOne(node)
            | Self::Replace(node)
            | Self::Add(node)
            | Self::Remove(node)
            | Self::Slow(node, _)
            | Self::SlowDisk(node, _)
            | Self::SlowLink(node, _) => exchange(node, one, other),
            Self::Cut(first, second) | Self::Swap(first, second) => {
                exchange(first, one, other);
                exchange(second, one, other);
            }
            Self::Link(flaw) => flaw.exchange(one, other),
            Self::CrashLeader | Self::PowerOffLeader | Self::Restart | Self::Heal => {}
        }
    }

    /// If this is a change of members: the node that joins, and the node that leaves.
    pub(crate) const fn change(&self) -> Option<(Option<NodeId>, Option<NodeId>)> {
        match *self {
            Self::Add(new) => Some((Some(NodeId(new)), None)),
            Self::Remove(old) => Some((None, Some(NodeId(old)))),
            Self::Swap(old, new) => Some((Some(NodeId(new)), Some(NodeId(old)))),
            _ => None,
        }
    }
}

impl Setting {
    /// The nodes that are members from the beginning.
    pub(crate) fn first_members(&self) -> NodeSet {
        let later = self.faults.iter().filter_map(|(_, fault)| fault.change()?.0);
        later.fold(NodeSet::first(self.nodes.len().min(63) as u8), NodeSet::without)
    }

    /// The loss and the delays of links, including those that are faults.
    pub(crate) fn flaws(&self) -> impl Iterator<Item = &Flaw> {
        let faults =
            self.faults.iter().filter_map(|(_, fault)| if let Fault::Link(flaw) = fault { Some(flaw) } else { None });
        self.links.iter().chain(faults)
    }

    /// The longest time that a link between nodes adds to the delay of the network.
    pub(crate) fn longest_delay_of_links(&self) -> Time {
        let delay = |flaw: &Flaw| if let crate::flaw::Harm::Delay(time) = flaw.harm { time } else { 0 };
        self.flaws().map(delay).max().unwrap_or(0)
    }

    /// The statistic that ranks by latency. With several places, the median would prefer those that send more
    /// operations.
    pub(crate) fn latency_column(&self) -> &'static str {
        if 1 < self.clients.len() { "mean" } else { "p50" }
    }

    /// Whether leaders have leases.
    pub(crate) fn has_leases(&self) -> bool {
        self.workload.read == Reads::Leased
    }
}

impl Default for Setting {
    /// Three nodes in one region, with a delay of 100 µs. Nothing else takes time.
    fn default() -> Self {
        Self {
            nodes: vec![0; 3],
            clients: vec![0],
            network: Network::lan(100_000),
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
