//! A node without data in a cluster whose members have changed: is it new, or has it lost its disk?
//!
//! Its options cannot tell, because `--join` stays in a service file. So the node asks the leader. Only a *learner* is new:
//! no promise and no vote of a learner has ever counted. A voter without data has lost them.

use std::{thread, time::Duration};

use anyhow::{Context as _, bail, ensure};
use paxos_kv::{
    Operation, Query,
    client::{ChangeError, Client, Config, Error},
    members::{Objection, Report},
};
use paxos_node::{create_directory, expect_data};
use paxos_quorums::Quorums;
use tokio::runtime::Builder;
use tracing::info;

use crate::{
    advice::forgotten,
    ending::Stopping,
    identity::words_with,
    logging::say_removed,
    members_file::{MEMBERS, MembersFile, update_members},
    settings::Settings,
};

impl Settings {
    /// If this node has no data, and the members may have changed, waits until the leader knows the node. Then stores the
    /// first members and the addresses. Returns whether the node should run: not if it was removed, or stopped meanwhile.
    pub(super) fn join(&mut self, stopping: &Stopping) -> anyhow::Result<bool> {
        if !(self.flags.join || self.members_file.is_some()) || self.data.join("wal").exists() {
            return Ok(true);
        }
        if self.expect_data {
            expect_data(&self.data, self.id).map_err(anyhow::Error::msg)?;
        }
        let Some((first, Report { configuration: now, progress, alive, .. })) = self.wait_for_leader(stopping)? else {
            return Ok(false);
        };
        if now.may_stop().contains(self.id) {
            say_removed(self.id, self.log_format);
            return Ok(false);
        }
        // If the leader believes that this node has some slots, it could make it a voter before it has them again.
        let had_slots = progress.get(&self.id).is_some_and(|slot| 0 < slot.0);
        (self.is_new_learner, self.alive) = (now.members.learners.contains(self.id), alive);
        // A recovery would need all voters, and a learner often waits to replace a dead one.
        ensure!(
            !(self.is_new_learner && had_slots),
            "the learner {id} has lost its data: use `paxos members remove {}`, and add this node with a new ID",
            self.id.0,
            id = self.id
        );
        ensure!(self.is_new_learner || self.protocol.recalls(), forgotten(self.protocol, self.id, &self.data));
        ensure!(0 < now.members.number, "{} is one of the first members: start it without --join", self.id);
        create_directory(&self.data).with_context(|| format!("cannot create {}", self.data.display()))?;
        update_members(&self.data.join(MEMBERS), &first, &now)?;
        (self.quorums, self.members_file) = (first, MembersFile::read(&self.data.join(MEMBERS))?);
        Ok(true)
    }

    /// Returns the first members, and a report of the leader that names this node.
    fn wait_for_leader(&self, stopping: &Stopping) -> anyhow::Result<Option<(Quorums, Report)>> {
        let mut nodes = self.members_file.as_ref().map(|file| file.peers.clone()).unwrap_or_default();
        nodes.extend(self.peers.clone());
        nodes.remove(&self.id);
        ensure!(!nodes.is_empty(), "{} has no data, and knows no other node: name a member in --peers", self.id);
        let config = Config::new([].into(), self.cluster.clone());
        let client = Client::at(nodes, Config { key: self.key.clone(), deadline: ATTEMPT, ..config });
        let (runtime, mut logged) = (Builder::new_current_thread().enable_all().build()?, Vec::new());
        while !stopping.is_requested() {
            let why = match runtime.block_on(self.ask_leader(&client)) {
                Ok(Some((first, protocol, now))) => {
                    let own = words_with(self.protocol, self.machine.as_deref());
                    ensure!(protocol == own, "the cluster uses {protocol:?}, but this node {own:?}: check --protocol");
                    return Ok(Some((first, now)));
                }
                Ok(None) => format!("it is not a member yet. Add it: `paxos members add {}={}`", self.id.0, self.own),
                Err(ChangeError::Refused(Objection::Fixed)) => bail!("cannot join: {}", Objection::Fixed),
                Err(error) => format!("no leader answers: {error}"),
            };
            if !logged.contains(&why) && logged.len() < REASONS {
                info!(target: "paxos::node", node = %self.id, why, "has no data, and waits for the leader");
                logged.push(why);
            }
            thread::sleep(PAUSE);
        }
        Ok(None)
    }

    async fn ask_leader(&self, client: &Client) -> Result<Option<(Quorums, String, Report)>, ChangeError> {
        let now = client.members().await?.configuration;
        if !now.nodes().union(now.removed).contains(self.id) {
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

/// The time limit for each request. After it, the node checks whether the user has stopped it.
const ATTEMPT: Duration = Duration::from_secs(3);
/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of different reasons that are logged.
const REASONS: usize = 16;
