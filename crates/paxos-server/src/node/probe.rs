//! Asks the leader about this node's readiness, for the `/ready` endpoint.
//!
//! A follower cannot see the messages that are still queued at its leader. On a slow link, it promptly applies messages
//! that are already old, and so believes that it is up to date. To detect this, it connects to the leader in the same
//! way as an operator's tool, and requests the leader's view. In a leaderless protocol, it queries a peer instead.

use std::{
    sync::mpsc::{Receiver, RecvTimeoutError, channel},
    time::{Duration, Instant},
};

use paxos_kv::client::Config;
use paxos_node::{ClientError, Roster};
use paxos_process::NodeId;

use crate::{
    operator::{
        inspect::{SLOW_NODE_TIMEOUT, query_node},
        readiness::{Obstacle, Readiness},
        wire::Question,
    },
    os::threads::spawn,
};

/// Asks the leader whether this node can vote.
pub(crate) struct ReadinessProbe {
    /// The client configuration, which holds the cluster's name and key.
    client_config: Config,
    /// The peers' current addresses.
    roster: Roster,
    /// Receives the reply to the query that is in flight, if there is one.
    pending_reply: Option<Receiver<Result<Readiness, ClientError>>>,
    /// The reason why this node can't vote, according to the leader's last reply. It remains valid while a distant
    /// leader's next reply is in flight.
    last_obstacle: Option<Obstacle>,
}

impl ReadinessProbe {
    pub(crate) const fn new(client_config: Config, roster: Roster) -> Self {
        Self { client_config, roster, pending_reply: None, last_obstacle: Some(Obstacle::Unmeasured) }
    }

    /// Returns the reason why the leader considers this node unable to vote. Returns `None` if there is no such reason,
    /// or if the leader can't be queried.
    pub(crate) fn check(&mut self, readiness: &Readiness) -> Option<Obstacle> {
        // Without a known leader, query any connected peer. The leader itself has nobody to ask.
        let leader = readiness.leader.or(readiness.connected.iter().next()).filter(|_| !readiness.leads())?;

        // Collect the reply to an earlier query, and start a new query unless that one is still in flight.
        if let Some(earlier_reply) = self.pending_reply.take() {
            self.wait_for_reply(earlier_reply, readiness.node, Duration::ZERO);
        }
        let pending_reply = self.pending_reply.take().or_else(|| self.start_query(leader))?;
        self.wait_for_reply(pending_reply, readiness.node, REPLY_TIMEOUT);
        self.last_obstacle
    }

    /// Queries `leader` on a new thread, and returns the channel on which the reply will arrive.
    fn start_query(&self, leader: NodeId) -> Option<Receiver<Result<Readiness, ClientError>>> {
        let address = self.roster.address(leader)?;
        let client_config = self.client_config.clone();
        let (sender, receiver) = channel();

        let query = move || {
            let reply = address.reach(Instant::now() + SLOW_NODE_TIMEOUT, |address, deadline| {
                let config = Config { nodes: [(leader, address)].into(), ..client_config.clone() };
                query_node(&config, leader, Question::Readiness, deadline)
            });
            let _ = sender.send(reply); // the node may have stopped
        };
        spawn("probe", query).ok().map(|()| receiver)
    }

    /// Waits up to `timeout` for the leader's reply and records it. If the wait times out, the query stays pending.
    fn wait_for_reply(
        &mut self,
        pending_reply: Receiver<Result<Readiness, ClientError>>,
        own_id: NodeId,
        timeout: Duration,
    ) {
        match pending_reply.recv_timeout(timeout) {
            Ok(Ok(leader_view)) => {
                self.last_obstacle = leader_view.followers.get(&own_id).and_then(|verdict| verdict.err());
            }
            Ok(Err(_)) | Err(RecvTimeoutError::Disconnected) => self.last_obstacle = None,
            Err(RecvTimeoutError::Timeout) => self.pending_reply = Some(pending_reply),
        }
    }
}

/// How long a probe waits for the leader. Kubernetes allows one second for the whole probe.
const REPLY_TIMEOUT: Duration = Duration::from_millis(250);
