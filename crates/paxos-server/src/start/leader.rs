//! Asks the leader for a node that has no data yet, and logs why this node waits.

use paxos_host::start::{ANSWER_TIMEOUT, Guide, LeaderAnswer, Question, RETRY_PAUSE, Wait};
use paxos_kv::{
    Operation, Query,
    client::{ChangeError, Client, Config, Error},
    members::Objection,
};
use tokio::{
    runtime::{Builder, Runtime},
    select,
    time::sleep,
};
use tracing::info;

use crate::{
    NodeError,
    node::{settings::Settings, target::target},
    options::advice::OLD_PEERS,
    start::host::Host,
};

/// A client of the other nodes.
pub(super) struct LeaderClient {
    runtime: Runtime,
    client: Client,
    /// The command that makes this node a member.
    addition: String,
    logged: Vec<String>,
}

impl LeaderClient {
    pub(super) fn new(settings: &Settings, guide: Option<&Guide>) -> Result<Self, NodeError> {
        if let Some((peer, _)) = guide {
            info!(target: "paxos::node", node = %settings.id, "{peer} reports different initial members, so this \
                                                               node is starting as if it had --join");
        }
        let settings = settings.with_guide(guide)?;
        let (mut nodes, config) = settings.for_client();
        nodes.remove(&settings.id);
        Ok(Self {
            runtime: Builder::new_current_thread().enable_all().build().map_err(NodeError::system)?,
            client: Client::at(nodes, Config { deadline: ANSWER_TIMEOUT, ..config }),
            addition: format!("paxos members add {}={} {}", settings.id.0, settings.own, target(&settings, None)),
            logged: Vec::new(),
        })
    }

    /// Fails only if the user stops the node.
    pub(super) fn ask(&self, host: &Host, question: Question) -> Result<LeaderAnswer, NodeError> {
        Ok(match self.unless_stopped(host, self.answer(question))? {
            Ok(answer) => answer,
            Err(ChangeError::Refused(Objection::Fixed)) => LeaderAnswer::Fixed,
            Err(error) => LeaderAnswer::Failed(error.to_string()),
        })
    }

    /// Pauses before the next attempt. Each reason is logged once.
    pub(super) fn wait(&mut self, host: &Host, why: &Wait) -> Result<(), NodeError> {
        let no_leader = |error: &str| format!("no leader is responding: {error}. {OLD_PEERS}");
        let why = match why {
            Wait::NotAMember => format!("it isn't a member yet. Add it with `{}`", self.addition),
            Wait::NoLeader(error) => no_leader(error),
            Wait::FormerLeader(node) => {
                no_leader(&ChangeError::from(Error::NotDone(format!("{node} has lost its leadership"))).to_string())
            }
        };
        if !self.logged.contains(&why) && self.logged.len() < MAX_LOGGED_REASONS {
            info!(target: "paxos::node", node = %host.settings.id, why, "has no data and is waiting for the leader");
            self.logged.push(why);
        }
        host.owner.waits();
        self.unless_stopped(host, async { sleep(RETRY_PAUSE).await })
    }

    async fn answer(&self, question: Question) -> Result<LeaderAnswer, ChangeError> {
        match question {
            Question::Members => Ok(LeaderAnswer::Members(self.client.members().await?)),
            Question::Command => {
                match self.client.execute(Operation::Read(Query::Get { key: [].as_slice().into() })).await {
                    Ok(_) | Err(Error::Failed(_)) => Ok(LeaderAnswer::Chosen),
                    Err(error) => Err(error.into()),
                }
            }
            Question::Founding => {
                let (first, protocol) = self.client.founding().await?;
                Ok(LeaderAnswer::Founding(first.quorums, protocol))
            }
        }
    }

    fn unless_stopped<T>(&self, host: &Host, work: impl Future<Output = T>) -> Result<T, NodeError> {
        let stopped = async {
            while !host.stopping.is_requested() {
                sleep(RETRY_PAUSE).await;
            }
        };
        self.runtime.block_on(async {
            select! {
                result = work => Ok(result),
                () = stopped => Err(NodeError::Stopped),
            }
        })
    }
}

const MAX_LOGGED_REASONS: usize = 16;
