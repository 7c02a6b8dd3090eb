//! Starts nodes again when they fail. A node that the user has stopped stays down. When the members change, starts the
//! new nodes, and lets the removed ones end.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    process::ExitStatus,
    time::{Duration, Instant},
};

use anyhow::bail;
use paxos_process::NodeId;
use serde_json::Value;

use super::{Event, Supervisor};
use crate::os::lines::on_stderr;

/// A running cluster, whose nodes are started again when they fail.
pub struct Restarter {
    /// The processes of the cluster.
    pub supervisor: Supervisor,
    /// The nodes that have failed and are not ready again yet.
    down: BTreeMap<NodeId, Down>,
}

struct Down {
    /// When to start the node again. `None` if it was started again, but is not ready yet.
    again: Option<Instant>,
    /// How long to wait before the next start if the node fails again.
    pause: Duration,
    why: String,
    times: u32,
}

/// An event of a cluster whose nodes are started again.
pub enum NodeEvent {
    /// A node is ready.
    Ready {
        /// The node.
        node: NodeId,
        /// Number of records that the node has replayed.
        records: u64,
        /// The address at which the node serves its counters, if it does.
        metrics: Option<SocketAddr>,
    },
    /// The user has stopped this node, or has [removed](super::LocalCluster::removed) it. It stays down.
    Stopped(NodeId),
    /// A node disagrees with the others, has an old copy of its data, or has lost them and its protocol has no recovery
    /// rule. It stays down. [`LocalCluster::cause`](super::LocalCluster::cause) says which of these it is.
    MustStayDown {
        /// The node.
        node: NodeId,
        /// The error message of the node.
        why: String,
    },
    /// A node has failed. It is started again after a pause.
    Failed {
        /// The node.
        node: NodeId,
        /// Its exit status.
        status: ExitStatus,
        /// The error message of the node. Empty if a signal has ended it.
        why: String,
        /// How many times in a row the node has failed for this reason.
        times: u32,
    },
    /// The cluster must [stop](Supervisor::stop), as for [`Event::Interrupted`].
    Interrupted,
}

/// The nodes that have not stopped in order. No process of them runs.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Unstopped {
    /// These nodes have not stopped in time.
    pub killed: Vec<NodeId>,
    /// These nodes have ended with an error, for example because their last sync has failed.
    pub failed: BTreeMap<NodeId, String>,
}

impl Restarter {
    /// Starts all nodes.
    ///
    /// # Errors
    ///
    /// If a process cannot be started.
    pub fn start(mut supervisor: Supervisor) -> anyhow::Result<Self> {
        for node in supervisor.cluster.members.clone().into_keys() {
            supervisor.start(node)?;
        }
        Ok(Self { supervisor, down: BTreeMap::new() })
    }

    /// Waits for the next event. Meanwhile, starts each failed node again when its pause is over.
    ///
    /// # Errors
    ///
    /// If a process cannot be started, or if a node ends because its options are invalid.
    pub fn next_event(&mut self) -> anyhow::Result<NodeEvent> {
        loop {
            let now = Instant::now();
            for (&node, down) in &mut self.down {
                if down.again.take_if(|again| *again <= now).is_some() {
                    self.supervisor.start(node)?;
                }
            }
            let next = self.down.values().filter_map(|down| down.again).min();
            match self.supervisor.next_event(next.unwrap_or(now + IDLE))? {
                None => {}
                Some(Event::Printed { line, .. }) => self.follow(&line)?,
                Some(Event::Ready { node, .. }) if self.supervisor.cluster.removed().contains(node) => {}
                Some(Event::Ready { node, records, metrics }) => {
                    // If the node fails again later, the first pause is the shortest one.
                    self.down.remove(&node);
                    return Ok(NodeEvent::Ready { node, records, metrics });
                }
                Some(Event::Ended { node, status }) => return self.ended(node, status),
                Some(Event::Interrupted) => return Ok(NodeEvent::Interrupted),
            }
        }
    }

    /// [Stops](Supervisor::stop) all nodes, and returns those that have not stopped in order.
    pub fn stop(&mut self) -> Unstopped {
        let mut unstopped = Unstopped::default();
        for (node, status) in self.supervisor.stop_each() {
            match status.map(|status| status.code()) {
                None => unstopped.killed.push(node),
                // A signal shows no fault of the node: a service manager can send it to all processes.
                Some(Some(0) | None) => {}
                Some(Some(_)) => _ = unstopped.failed.insert(node, self.supervisor.cluster.last_words(node)),
            }
        }
        unstopped
    }

    /// Handles a line in which a node reports other members. So it does not matter which program has changed them.
    fn follow(&mut self, line: &Value) -> anyhow::Result<()> {
        let Some(now) = line["members"].as_str().and_then(|text| text.parse().ok()) else { return Ok(()) };
        match self.supervisor.cluster.follow(&now) {
            Ok(new) => new.into_iter().try_for_each(|node| self.supervisor.start(node).map(drop))?,
            Err(error) => on_stderr(format_args!("error: {error:#}")), // the running nodes do not need the file
        }
        self.down.retain(|node, _| !self.supervisor.cluster.removed().contains(*node));
        Ok(())
    }

    fn ended(&mut self, node: NodeId, status: ExitStatus) -> anyhow::Result<NodeEvent> {
        let why = || self.supervisor.cluster.last_words(node);
        let why = match status.code() {
            _ if self.supervisor.cluster.removed().contains(node) => return Ok(NodeEvent::Stopped(node)),
            Some(0) => return Ok(NodeEvent::Stopped(node)),
            Some(2) => bail!("cannot start {node}: {}", why()),
            Some(_) => why(),
            None => String::new(),
        };
        if status.code().is_some() && self.supervisor.cluster.cause(node).is_final() {
            return Ok(NodeEvent::MustStayDown { node, why });
        }
        let before = self.down.remove(&node);
        let pause = before.as_ref().map_or(FIRST_PAUSE, |down| down.pause);
        let times = 1 + before.filter(|down| down.why == why).map_or(0, |down| down.times);
        let again = Some(Instant::now() + pause);
        let next_pause = (2 * pause).min(LONGEST_PAUSE);
        self.down.insert(node, Down { again, pause: next_pause, why: why.clone(), times });
        Ok(NodeEvent::Failed { node, status, why, times })
    }
}

/// How long to wait for events if no node must be started again.
const IDLE: Duration = Duration::from_secs(3600);
/// The pause before a failed node is started again for the first time.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The longest pause. Each further failure doubles the pause up to this time.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
