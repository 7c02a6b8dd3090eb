//! Queries the leader on behalf of a node that has no data yet, and logs why that node is waiting.

use paxos_host::{
    start::{DiscoveredPeer, LeaderRequest, LeaderResponse, RESPONSE_TIMEOUT, RETRY_DELAY, WaitReason},
    trust::TrustedCluster,
};
use paxos_kv::{
    Operation, Query,
    client::{ChangeError, Client, Config, Error},
    members::Objection,
};
use paxos_node::{Fingerprint, Key};
use tokio::{
    runtime::{Builder, Runtime},
    select,
    time::sleep,
};
use tracing::info;

use crate::{
    NodeError,
    node::{settings::Settings, target::target_options},
    options::advice::STALE_PEERS_ADVICE,
    start::host::Host,
};

/// A blocking client that reaches the leader through the other nodes.
pub(super) struct LeaderClient {
    runtime: Runtime,
    client: Client,
    /// The `paxos members add` command that would make this node a member.
    add_command: String,
    /// The reasons for waiting that have already been logged.
    logged_reasons: Vec<String>,
}

impl LeaderClient {
    /// Creates a client for the node's known peers. `discovered_peer` is an extra peer that reported different initial
    /// members.
    pub(super) fn new(settings: &Settings, discovered_peer: Option<&DiscoveredPeer>) -> Result<Self, NodeError> {
        if let Some((peer, _)) = discovered_peer {
            info!(target: "paxos::node", node = %settings.id, "{peer} reports different initial members, so this \
                                                               node is starting as if it had --join");
        }

        let settings = settings.with_discovered_peer(discovered_peer)?;
        let (mut nodes, mut config) = settings.for_client();
        nodes.remove(&settings.id);

        let stored_id = Fingerprint::of_directory(&settings.data_dir).claim();
        if let Some(cluster) = TrustedCluster::for_starting_node(settings.id, &stored_id) {
            config.key = Some(Key::bound(config.key, cluster));
        }

        Ok(Self {
            runtime: Builder::new_current_thread().enable_all().build().map_err(NodeError::from_thread_spawn)?,
            client: Client::at(nodes, Config { deadline: RESPONSE_TIMEOUT, ..config }),
            add_command: format!(
                "paxos members add {}={} {}",
                settings.id.0,
                settings.own_address,
                target_options(&settings, None)
            ),
            logged_reasons: Vec::new(),
        })
    }

    /// Sends a query to the leader and waits for the reply. Fails only if the user stops the node, and returns any
    /// other error as a response.
    pub(super) fn query(&self, host: &Host, request: LeaderRequest) -> Result<LeaderResponse, NodeError> {
        Ok(match self.run_unless_stopped(host, self.send_query(request))? {
            Ok(reply) => reply,
            Err(ChangeError::Refused(Objection::Fixed)) => LeaderResponse::FixedMembership,
            Err(error) => LeaderResponse::Failed(error.to_string()),
        })
    }

    /// Waits before the next attempt, and logs the reason if it hasn't been logged before.
    pub(super) fn wait_to_retry(&mut self, host: &Host, reason: &WaitReason) -> Result<(), NodeError> {
        let no_leader_message = |error: &str| format!("no leader is responding: {error}. {STALE_PEERS_ADVICE}");
        let message = match reason {
            WaitReason::NotAMember => format!("it isn't a member yet. Add it with `{}`", self.add_command),
            WaitReason::NoLeader(error) => no_leader_message(error),
            WaitReason::FormerLeader(node) => no_leader_message(
                &ChangeError::from(Error::NotDone(format!("{node} has lost its leadership"))).to_string(),
            ),
        };

        if !self.logged_reasons.contains(&message) && self.logged_reasons.len() < MAX_LOGGED_REASONS {
            info!(
                target: "paxos::node", node = %host.settings.id, why = message,
                "has no data and is waiting for the leader"
            );
            self.logged_reasons.push(message);
        }

        host.owner.on_waiting();
        self.run_unless_stopped(host, async { sleep(RETRY_DELAY).await })
    }

    /// Translates `request` into a call of the cluster's client.
    async fn send_query(&self, request: LeaderRequest) -> Result<LeaderResponse, ChangeError> {
        match request {
            LeaderRequest::Members => Ok(LeaderResponse::Members(self.client.members().await?)),
            LeaderRequest::AnyCommand => {
                // Get a command chosen. Any command will do, and its result doesn't matter.
                match self.client.execute(Operation::Read(Query::Get { key: [].as_slice().into() })).await {
                    Ok(_) | Err(Error::Failed(_)) => Ok(LeaderResponse::Chosen),
                    Err(error) => Err(error.into()),
                }
            }
            LeaderRequest::InitialMembers => {
                let (initial_members, protocol) = self.client.founding().await?;
                Ok(LeaderResponse::InitialMembers(initial_members.quorums, protocol))
            }
        }
    }

    /// Runs `work` to completion, unless the user stops the node first.
    fn run_unless_stopped<T>(&self, host: &Host, work: impl Future<Output = T>) -> Result<T, NodeError> {
        let stop_requested = async {
            while !host.shutdown.is_requested() {
                sleep(RETRY_DELAY).await;
            }
        };

        self.runtime.block_on(async {
            select! {
                result = work => Ok(result),
                () = stop_requested => Err(NodeError::Stopped),
            }
        })
    }
}

/// The maximum number of different reasons for waiting that are logged.
const MAX_LOGGED_REASONS: usize = 16;
