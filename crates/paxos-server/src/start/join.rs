//! A node without data in a cluster whose members have changed: is it new, or has it lost its disk?
//!
//! Its options cannot tell, because `--join` stays in a service file. So the node asks the leader. Only a *learner* is new:
//! no promise and no vote of a learner has ever counted. A voter without data has lost them.
//!
//! The first members are a part of the identity of a node, but `--peers` may name those of today. A node without a file of
//! members finds this out from its peers.

use std::time::Duration;

use anyhow::Context as _;
use paxos_kv::{
    Operation, Query,
    client::{ChangeError, Client, Config, Error},
    members::{Objection, Report},
};
use paxos_node::{Identity, create_directory};
use paxos_quorums::Quorums;
use tokio::{runtime::Builder, select, time::sleep};
use tracing::info;

use crate::{
    NodeError, Start,
    data::members_file::{MEMBERS, MembersFile, update_members},
    node::settings::Settings,
    options::{
        advice::{OLD_PEERS, forgotten},
        identity::{identity, words_with},
    },
    start::{
        host::Host,
        scout::{GLANCE, PATIENCE, Scout, Sighting},
    },
};

impl Host {
    /// Compares the options with what the running peers know, unless a file has the first members.
    pub(crate) fn find_first_members(&mut self) -> Result<(), NodeError> {
        let Settings { ref config, ref members_file, ref data, ref cluster, id, protocol, quorums, .. } = self.settings;
        if !protocol.has_leader() || members_file.is_some() {
            return Ok(());
        }
        let scout = Scout::new(&self.settings);
        if let Some(stored) = Identity::of_log(data) {
            // This node may have been down during all changes. Before the first change, other --peers are a mistake.
            let fits = |first: &Quorums| identity("", id, cluster, first).membership == stored.membership;
            if !fits(&quorums) {
                let other = scout.look(PATIENCE).find(|other| other.has_changed() && fits(&other.first));
                self.settings.quorums = other.map_or(quorums, |other| other.first);
            }
        } else if config.start != Start::Join && !data.join("wal").exists() {
            self.settings.expect_data()?;
            let is_removed = |other: &Sighting| config.start == Start::Member && other.now.may_stop().contains(id);
            let is_peer = |other: &Sighting| other.address.to_string() != self.settings.own.to_string();
            // A node that can start asks again while it runs.
            let can_start = protocol.recalls() || config.start == Start::NewCluster;
            let others =
                scout.look(if can_start { GLANCE } else { PATIENCE }).filter(|other| other.has_begun && is_peer(other));
            // The address of a dead member may now belong to another cluster.
            let newest = others.max_by_key(|other| (other.first == quorums, other.now.members.number));
            if let Some(other) = newest.filter(|other| other.first != quorums || is_removed(other)) {
                self.correct(other)?;
            }
        }
        Ok(())
    }

    /// This node has no data, and its options do not fit the cluster of `other`. Makes it [`join`](Self::join) if this cluster
    /// expects it at its address. With another address, it could take the place of a running node of another cluster.
    pub(crate) fn correct(&mut self, other: Sighting) -> Result<(), NodeError> {
        let (Settings { config, id, own, peers, protocol, .. }, Sighting { node, address, first, now, .. }) =
            (&mut self.settings, &other);
        if now.may_stop().contains(*id) && config.start != Start::NewCluster {
            return Err(NodeError::Removed);
        }
        let is_expected = other.has_changed() && now.members.addresses.get(id) == Some(&own.to_string());
        if is_expected || config.start == Start::Join {
            info!(target: "paxos::node", node = %id, "{node} reports other first members: starting as with --join");
            config.start = Start::Join;
            peers.insert(*node, address.clone());
            return Ok(());
        }
        let advice = if now.nodes().contains(*id) && !other.has_changed() {
            "give it these members in --peers, and the same --quorums"
        } else if now.all_voters().contains(*id) && !protocol.recalls() {
            "it needs an unused --id, because a voter cannot return without its data. Then start it with --join, and without \
             --new-cluster"
        } else {
            "start it with --join, and without --new-cluster"
        };
        Err(NodeError::Config(format!(
            "{id} has no data, and {node} at {address} already runs a cluster with other first members: {} {first}. If {id} \
             should be a part of this cluster, {advice}. Otherwise, correct the addresses in --peers",
            first.members()
        )))
    }

    /// If this node has no data, and the members may have changed, waits until the leader knows the node. Then stores the
    /// first members and the addresses.
    pub(crate) fn join(&mut self) -> Result<(), NodeError> {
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
        let target = self.settings.target(Some(&now));
        // A recovery would need all voters, and a learner often waits to replace a dead one.
        if is_learner && had_slots {
            return Err(NodeError::LostData(format!(
                "the learner {id} has lost its data: use `paxos members remove {} {target}`, and add this node with a new ID",
                id.0
            )));
        }
        if !is_learner && !protocol.recalls() {
            return Err(NodeError::LostData(forgotten(protocol, id, data, &target, false)));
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
                "{id} has no data, and knows no other node: add a current member to --peers"
            )));
        }
        let client = Client::at(nodes, Config { deadline: PATIENCE, ..config });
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
                Ok(None) => format!(
                    "it is not a member yet. Add it: `paxos members add {}={own} {}`",
                    id.0,
                    self.settings.target(None)
                ),
                Err(ChangeError::Refused(why @ Objection::Fixed)) => {
                    return Err(NodeError::Config(format!("cannot join: {why}")));
                }
                Err(error) => format!("no leader answers: {error}. {OLD_PEERS}"),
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
        // This report is at least as new as that command. But a node that has just stepped down has forgotten which slots a
        // learner had.
        let (report, id) = (client.members().await?, self.settings.id);
        if report.configuration.members.learners.contains(id) && !report.progress.contains_key(&id) {
            return Err(Error::NotDone(format!("{} has lost its leadership", report.node)).into());
        }
        Ok(Some((first.quorums, protocol, report)))
    }
}

/// The pause between two attempts, and between two checks whether the user has stopped the node.
const PAUSE: Duration = Duration::from_millis(100);
/// Maximum number of different reasons that are logged.
const REASONS: usize = 16;
