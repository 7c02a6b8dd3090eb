//! The answer to `/ready`.
//!
//! A follower cannot see the messages that wait at its leader. On a slow link, it applies old news without delay, and
//! seems current to itself. So it also asks the leader, as an operator does. In a protocol without a leader, it asks a
//! peer.

use std::{
    sync::mpsc::{Receiver, RecvTimeoutError, channel},
    time::{Duration, Instant},
};

use paxos_kv::client::Config;
use paxos_node::{ClientError, Roster};
use paxos_process::NodeId;

use crate::{
    operator::{
        inspect::{SLOW_NODE, question},
        readiness::{Obstacle, Readiness},
        wire::Question,
    },
    os::threads::spawn,
};

/// Asks the leader whether this node can vote.
pub(crate) struct Probe {
    /// The name and the key of the cluster.
    cluster: Config,
    roster: Roster,
    asking: Option<Receiver<Result<Readiness, ClientError>>>,
    /// The last answer. It counts while a distant leader has not given the next one.
    last: Option<Obstacle>,
    /// A leader whose program does not know the question, and when it was asked. It may log each such request.
    outdated: Option<(NodeId, Instant)>,
}

impl Probe {
    pub(crate) const fn new(cluster: Config, roster: Roster) -> Self {
        Self { cluster, roster, asking: None, last: Some(Obstacle::Unmeasured), outdated: None }
    }

    /// What the leader knows against the node with this readiness. `None` also if the leader cannot be asked.
    pub(crate) fn obstacle(&mut self, own: &Readiness) -> Option<Obstacle> {
        let leader = own.leader.or(own.connected.iter().next()).filter(|_| !own.leads())?;
        if self.outdated.is_some_and(|(node, asked)| node == leader && asked.elapsed() < OUTDATED) {
            return None;
        }
        if let Some(earlier) = self.asking.take() {
            self.receive(earlier, own.node, leader, Duration::ZERO);
        }
        let asking = self.asking.take().or_else(|| self.ask(leader))?;
        self.receive(asking, own.node, leader, MOMENT);
        self.last
    }

    fn ask(&self, leader: NodeId) -> Option<Receiver<Result<Readiness, ClientError>>> {
        let address = self.roster.address(leader)?;
        let cluster = self.cluster.clone();
        let (answer, asking) = channel();
        let ask = move || {
            let found = address.reach(Instant::now() + SLOW_NODE, |address, deadline| {
                let config = Config { nodes: [(leader, address)].into(), ..cluster.clone() };
                question(&config, leader, Question::Readiness, deadline)
            });
            let _ = answer.send(found); // the node may have stopped
        };
        spawn("probe", ask).ok().map(|()| asking)
    }

    fn receive(
        &mut self,
        asking: Receiver<Result<Readiness, ClientError>>,
        node: NodeId,
        leader: NodeId,
        limit: Duration,
    ) {
        match asking.recv_timeout(limit) {
            Ok(Ok(its)) => self.last = its.followers.get(&node).and_then(|verdict| verdict.err()),
            Ok(Err(ClientError::Dismissed(_))) => (self.last, self.outdated) = (None, Some((leader, Instant::now()))),
            Ok(Err(_)) | Err(RecvTimeoutError::Disconnected) => self.last = None,
            Err(RecvTimeoutError::Timeout) => self.asking = Some(asking),
        }
    }
}

/// How long a probe waits for the leader. Kubernetes gives the whole probe one second.
const MOMENT: Duration = Duration::from_millis(250);
/// The pause before an older program is asked again.
const OUTDATED: Duration = Duration::from_secs(10);
