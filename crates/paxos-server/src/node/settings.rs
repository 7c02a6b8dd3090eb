//! The options of a node after they were checked, with what its files say about the members.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use paxos_catalogue::Options;
use paxos_host::start::{Guide, Intent, first_members, quorum_rule};
use paxos_kv::client;
use paxos_node::{Address, Identity, Key, Roster};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use crate::{
    Config, NodeError, Protocol, Start,
    data::{
        disagreement::Evidence,
        members_file::{MEMBERS, MembersFile},
    },
    options::{
        advice::unexpected,
        args,
        config::{DATA_SOURCES, EXPECT_DATA_SOURCES},
        identity::{identity, words_with},
    },
};

/// The settings of a node. They never change: what a start learns from other nodes goes into a new value for its run.
#[derive(Clone)]
pub(crate) struct Settings {
    pub(crate) config: Config,
    pub(crate) protocol: Protocol,
    /// The name of the state machine, if it is not the key-value store.
    pub(crate) machine: Option<String>,
    /// The versions of this state machine.
    pub(crate) program: Option<paxos_kv::Program>,
    pub(crate) id: NodeId,
    pub(crate) data: PathBuf,
    pub(crate) cluster: String,
    /// The address of this node among the peers.
    pub(crate) own: Address,
    /// The other nodes.
    pub(crate) peers: BTreeMap<NodeId, Address>,
    /// The first members. A node that joins gets them from the leader.
    pub(crate) quorums: Quorums,
    /// The later members, if they have changed.
    pub(crate) members_file: Option<MembersFile>,
    /// If the node has no data: the members that answer the leader.
    pub(crate) alive: NodeSet,
}

impl Settings {
    /// Checks all options, and writes nothing. `machine` is the name of the state machine, if it is not the key-value
    /// store.
    pub(crate) fn of(config: Config, machine: Option<&str>) -> Result<Self, NodeError> {
        let invalid = NodeError::Config;
        let protocol = config.protocol;
        let id = valid(config.id).map_err(invalid)?;
        let mut peers = config.members().map_err(invalid)?;
        let members_file = config.members_file().map_err(NodeError::DamagedData)?;
        let stored = members_file.as_ref().map(MembersFile::members);
        // A removed node can have no settings, because the files no longer have its address.
        if stored.is_some_and(|stored| stored.excludes(id)) {
            // The message about a removal says that the data is no longer needed.
            Evidence::new(id, &config.data, config.store_protocol(), machine).refuse_start()?;
            return Err(NodeError::Removed);
        }
        let rule = quorum_rule(config.intent(), config.quorums, protocol.quorums());
        protocol.entry().allows(rule).map_err(|why| invalid(why.into()))?;
        let quorums = first_members(rule, peers.keys().copied().collect(), stored);
        let quorums = quorums.map_err(|error| invalid(error.to_string()))?;
        // The options can be older than this node.
        let own = peers.remove(&id).or_else(|| members_file.as_ref()?.peers.get(&id).cloned());
        let own =
            own.ok_or_else(|| invalid(format!("--peers doesn't list this node\nhelp: add {}=HOST:PORT to it", id.0)))?;
        config.check(machine.is_some()).map_err(invalid)?;
        Ok(Self {
            protocol,
            machine: machine.map(str::to_owned),
            program: None,
            id,
            data: config.data.clone(),
            cluster: config.cluster.clone(),
            own,
            peers,
            quorums,
            members_file,
            alive: NodeSet::EMPTY,
            config,
        })
    }

    /// These settings, as if `--peers` also named the guide.
    pub(crate) fn with_guide(&self, guide: Option<&Guide>) -> Result<Self, NodeError> {
        let mut peers = self.peers.clone();
        if let Some((node, address)) = guide {
            peers.insert(*node, address_of(*node, address).map_err(NodeError::Config)?);
        }
        Ok(Self { peers, ..self.clone() })
    }

    pub(crate) fn identity(&self) -> Identity {
        identity(&words_with(self.protocol, self.machine.as_deref()), self.id, &self.cluster, &self.quorums)
    }

    pub(crate) fn evidence(&self) -> Evidence {
        Evidence::new(self.id, &self.data, self.config.store_protocol(), self.machine.as_deref())
    }

    pub(crate) fn options(&self) -> Options {
        let mut options = Options { thrifty: self.config.thrifty, leases: self.config.leases, ..Options::default() };
        options.store.pipeline = self.config.pipeline.map_or(options.store.pipeline, usize::from);
        options
    }

    /// The addresses that the node knows before it reads its log.
    pub(crate) fn roster(&self) -> Roster {
        let roster =
            Roster::new(self.id, self.peers.clone().into_iter().chain([(self.id, self.own.clone())]).collect());
        self.members_file.iter().for_each(|file| roster.change(file.peers.clone(), file.removed));
        roster
    }

    /// What a client of this cluster needs: all known nodes, this one too, and its options.
    pub(crate) fn for_client(&self) -> (BTreeMap<NodeId, Address>, client::Config) {
        let roster = self.roster();
        let stored = self.members_file.iter().flat_map(|file| file.peers.keys());
        let mut nodes: BTreeMap<_, _> = stored.filter_map(|node| Some((*node, roster.address(*node)?))).collect();
        nodes.extend(self.peers.clone().into_iter().chain([(self.id, self.own.clone())]));
        let key = self.config.key.clone();
        let deadline = self.config.deadline;
        (nodes, client::Config { key, deadline, ..client::Config::new([].into(), self.cluster.clone()) })
    }

    /// The same for a client that believes only the cluster of this node.
    pub(crate) fn for_own_cluster(&self) -> (BTreeMap<NodeId, Address>, client::Config) {
        let (nodes, config) = self.for_client();
        (nodes, client::Config { key: Some(Key::bound_to_node(config.key, self.data.clone())), ..config })
    }

    /// Whether `--peers` or a file of members names another node.
    pub(crate) fn knows_peers(&self) -> bool {
        self.for_client().0.keys().any(|node| *node != self.id)
    }

    /// Fails if the node must have data, and has none.
    pub(crate) fn expect_data(&self) -> Result<(), NodeError> {
        // The advice in the error of `paxos-node` fits only a node that can recover.
        if self.config.expect_data && paxos_node::expect_data(&self.data, self.id).is_err() {
            let protocol = self.config.store_protocol();
            return Err(NodeError::LostData(unexpected(self.id, &self.data, protocol, self.knows_peers())));
        }
        Ok(())
    }
}

impl Config {
    /// The protocol of the store. A node of a single decision has none.
    const fn store_protocol(&self) -> Option<Protocol> {
        if self.is_single_decree { None } else { Some(self.protocol) }
    }

    pub(crate) const fn intent(&self) -> Intent {
        match self.start {
            Start::Member => Intent::Member,
            Start::NewCluster => Intent::NewCluster,
            Start::Join => Intent::Join,
            Start::FromBackup(_) => Intent::FromBackup,
        }
    }

    fn members(&self) -> Result<BTreeMap<NodeId, Address>, String> {
        let mut members = BTreeMap::new();
        for (id, address) in self.peers() {
            let address = address_of(id, address)?;
            if members.insert(valid(id)?, address).is_some() {
                return Err(format!("--peers lists {id} twice"));
            }
        }
        args::check_distinct(&members)?;
        Ok(members)
    }

    fn check(&self, is_custom: bool) -> Result<(), String> {
        let heartbeat = self.heartbeat;
        let (shortest, longest) = self.election.clone().into_inner();
        if self.data.as_os_str().is_empty() {
            Err(format!("no data directory specified\nhelp: use {DATA_SOURCES}"))
        } else if self.expect_data && self.start == Start::NewCluster {
            Err(format!(
                "cannot combine --new-cluster with --expect-data{EXPECT_DATA_SOURCES}\n\
                 note: --new-cluster is for a node without data, but --expect-data makes missing data an error"
            ))
        } else if longest < shortest || Duration::from_secs(3600) < longest {
            Err("--election requires two times of at most one hour, with the shorter time first".into())
        } else if heartbeat.is_zero() {
            Err("--heartbeat must be greater than zero".into())
        } else if shortest / 2 < heartbeat {
            Err(format!(
                "--election {shortest:?}..{longest:?} is too short for a --heartbeat of {heartbeat:?}\n\
                 help: make the election timeout several times as long as the heartbeat interval"
            ))
        } else {
            Ok(self.check_protocol(is_custom)?)
        }
    }

    /// Checks that the options fit the protocol, and the state machine.
    fn check_protocol(&self, is_custom: bool) -> Result<(), &'static str> {
        let protocol = self.protocol;
        if self.thrifty && protocol != Protocol::Multi {
            Err("--thrifty requires --protocol multi, because the other protocols always contact all nodes")
        } else if self.leases && !protocol.has_leader() {
            Err("--leases requires --protocol multi or raft, because the other protocols have no leader")
        } else if self.start == Start::Join && !protocol.has_leader() {
            Err("--join requires --protocol multi or raft, because the other protocols don't support membership \
                 changes")
        } else if is_custom && !protocol.has_log() {
            Err("--protocol cas and epaxos support only the key-value store\n\
                 help: use a protocol with a log, such as multi")
        } else if is_custom && self.record.is_some() {
            Err("--record supports only the key-value store")
        } else {
            Ok(())
        }
    }

    /// What the data directory and the file say about changed members. A node that was down during the first change
    /// finds them only in the file.
    fn members_file(&self) -> Result<Option<MembersFile>, String> {
        let read = |file: Option<PathBuf>| {
            file.map_or(Ok(None), |file| MembersFile::read(&file)).map_err(|error| format!("{error:#}"))
        };
        Ok(match (read(Some(self.data.join(MEMBERS)))?, read(self.file.clone())?) {
            (Some(stored), Some(given)) => Some(MembersFile { removed: stored.removed.union(given.removed), ..stored }),
            (stored, given) => stored.or(given),
        })
    }
}

fn address_of(id: NodeId, text: &str) -> Result<Address, String> {
    text.parse().map_err(|why| format!("invalid address for {id}: {why}"))
}

fn valid(id: NodeId) -> Result<NodeId, String> {
    NodeId::try_from(id.0).map_err(|error| error.to_string())
}
