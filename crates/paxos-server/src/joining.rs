//! A node without data in a cluster whose members have changed: is it new, or has it lost its disk?
//!
//! Its options cannot tell, because `--join` stays in a service file. So the node asks the leader. Only a *learner* is new:
//! no promise and no vote of a learner has ever counted. A voter without data has lost them.

use std::time::Duration;

use anyhow::Context as _;
use paxos_kv::{
    Operation, Query,
    client::{ChangeError, Client, Config, Error},
    members::{Objection, Report},
};
use paxos_node::create_directory;
use paxos_quorums::Quorums;
use tokio::{runtime::Builder, select, time::sleep};
use tracing::info;

use crate::{
    NodeError, Start,
    advice::forgotten,
    host::Host,
    identity::words_with,
    members_file::{MEMBERS, MembersFile, update_members},
    settings::Settings,
};

impl Host {
    /// If this node has no data, and the members may have changed, waits until the leader knows the node. Then stores the
    /// first members and the addresses.
    pub(super) fn join(&mut self) -> Result<(), NodeError> {
        let Settings { ref config, ref members_file, ref data, id, protocol, .. } = self.settings;
        if !(config.start == Start::Join || members_file.is_some()) || data.join("wal").exists() {
            return Ok(());
        }
        self.settings.expect_data()?;
        let (first, Report { configuration: now, progress, alive, .. }) = self.wait_for_leader()?;
        if now.may_stop().contains(id) {
            return Err(NodeError::Removed);
        }
        // If the leader believes that this node has some slots, it could make it a voter before it has them again.
        let had_slots = progress.get(&id).is_some_and(|slot| 0 < slot.0);
        let is_learner = now.members.learners.contains(id);
        // A recovery would need all voters, and a learner often waits to replace a dead one.
        if is_learner && had_slots {
            return Err(NodeError::LostData(format!(
                "the learner {id} has lost its data: use `paxos members remove {}`, and add this node with a new ID",
                id.0
            )));
        }
        if !is_learner && !protocol.recalls() {
            return Err(NodeError::LostData(forgotten(protocol, id, data)));
        }
        if now.members.number == 0 {
            return Err(NodeError::Config(format!("{id} is one of the first members: start it without --join")));
        }
        let store = || {
            create_directory(data).with_context(|| format!("cannot create {}", data.display()))?;
            update_members(&data.join(MEMBERS), &first, &now)?;
            MembersFile::read(&data.join(MEMBERS))
        };
        self.settings.members_file = store().map_err(NodeError::disk)?;
        (self.settings.quorums, self.settings.is_new_learner, self.settings.alive) = (first, is_learner, alive);
        Ok(())
    }

    /// Returns the first members, and a report of the leader that names this node.
    fn wait_for_leader(&self) -> Result<(Quorums, Report), NodeError> {
        let (id, (mut nodes, config)) = (self.settings.id, self.settings.for_client());
        nodes.remove(&id);
        if nodes.is_empty() {
            return Err(NodeError::Config(format!(
                "{id} has no data, and knows no other node: name a member in --peers"
            )));
        }
        let client = Client::at(nodes, Config { deadline: ATTEMPT, ..config });
        let runtime = Builder::new_current_thread().enable_all().build();
        let stopped = async {
            while !self.stopping.is_requested() {
                sleep(PAUSE).await;
            }
        };
        runtime.map_err(NodeError::system)?.block_on(async {
            select! {
                found = self.ask_until_known(&client) => found,
                () = stopped => Err(NodeError::Stopped),
            }
        })
    }

    async fn ask_until_known(&self, client: &Client) -> Result<(Quorums, Report), NodeError> {
        let (Settings { id, own, protocol, machine, .. }, mut logged) = (&self.settings, Vec::new());
        let words = words_with(*protocol, machine.as_deref());
        loop {
            let why = match self.ask_leader(client).await {
                Ok(Some((first, used, now))) if used == words => return Ok((first, now)),
                Ok(Some((_, used, _))) => {
                    let problem = format!("the cluster uses {used:?}, but this node {words:?}: check --protocol");
                    return Err(NodeError::Config(problem));
                }
                Ok(None) => format!("it is not a member yet. Add it: `paxos members add {}={own}`", id.0),
                Err(ChangeError::Refused(why @ Objection::Fixed)) => {
                    return Err(NodeError::Config(format!("cannot join: {why}")));
                }
                Err(error) => format!("no leader answers: {error}"),
            };
            if !logged.contains(&why) && logged.len() < REASONS {
                info!(target: "paxos::node", node = %id, why, "has no data, and waits for the leader");
                logged.push(why);
            }
            self.owner.waits();
            sleep(PAUSE).await;
        }
    }

    async fn ask_leader(&self, client: &Client) -> Result<Option<(Quorums, String, Report)>, ChangeError> {
        let now = client.members().await?.configuration;
        if !now.nodes().union(now.removed).contains(self.settings.id) {
            return Ok(None);
        }
        // A change that makes this node a voter can be on its way, with votes from a disk that is lost now. When a later
        // command is chosen, the leader knows every such change. The result of the command does not matter.
        match client.execute(Operation::Read(Query::Get { key: [].as_slice().into() })).await {
            Ok(_) | Err(Error::Failed(_)) => {}
            Err(error) => return Err(error.into()),
        }
        let (first, protocol) = client.founding().await?;
        Ok(Some((first.quorums, protocol, client.members().await?)))
    }
}

/// The time limit for each request.
const ATTEMPT: Duration = Duration::from_secs(3);
/// The pause between two attempts, and between two checks whether the user has stopped the node.
const PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of different reasons that are logged.
const REASONS: usize = 16;
