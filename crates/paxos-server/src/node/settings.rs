//! Validates a node's options, and combines them with the membership information from its files. The resulting
//! [`Settings`] also provide the values derived from them, such as the node's identity and its client configuration.

use std::{
    collections::BTreeMap,
    path::{self, PathBuf},
    time::Duration,
};

use paxos_catalogue::Options;
use paxos_host::start::{DiscoveredPeer, Intent, assumed_initial_members, quorum_rule};
use paxos_kv::client;
use paxos_node::{Address, Identity, Key, Roster};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use crate::{
    Config, NodeError, Protocol, Start,
    data::{
        disagreement::DisagreementGuard,
        members_file::{MEMBERS_FILE, MembersFile},
    },
    options::{
        advice::expected_data_message,
        args,
        config::{DATA_SOURCES_HELP, EXPECT_DATA_SOURCES_HELP},
        identity::{identity, protocol_id},
    },
};

/// A node's settings. They are immutable: anything that the node learns from its peers during startup goes into a new
/// value for that run.
#[derive(Clone)]
pub(crate) struct Settings {
    /// The options as the user specified them.
    pub(crate) config: Config,
    pub(crate) protocol: Protocol,
    /// The name of the state machine, if it is not the key-value store.
    pub(crate) machine: Option<String>,
    /// The versions of the custom state machine that this program supports.
    pub(crate) program: Option<paxos_kv::Program>,
    /// Executes the log in a backup of the custom state machine, before the backup is restored.
    pub(crate) execute_backup_log: fn(&mut crate::backup::Backup),
    /// Used to check that the custom state machine, if there is one, gives the log the same results as before.
    pub(crate) digest_functions: Option<crate::backup::state_digest::DigestFunctions>,
    pub(crate) id: NodeId,
    /// The absolute path of the data directory. An operator who reads a message may not know the working directory,
    /// which a service manager or a script has chosen.
    pub(crate) data_dir: PathBuf,
    pub(crate) cluster: String,
    /// The address at which peers reach this node.
    pub(crate) own_address: Address,
    /// The addresses of the other nodes.
    pub(crate) peers: BTreeMap<NodeId, Address>,
    /// The cluster's initial members and quorums. A joining node gets them from the leader.
    pub(crate) quorums: Quorums,
    /// The current and removed members, or `None` if there has been no membership change.
    pub(crate) members_file: Option<MembersFile>,
    /// The members that the leader reported as alive. This is set only for a node that starts without data.
    pub(crate) alive_members: NodeSet,
}

impl Settings {
    /// Validates all the options, without writing anything to disk. `machine` is the name of the state machine, if it
    /// is not the key-value store.
    pub(crate) fn from_config(config: Config, machine: Option<&str>) -> Result<Self, NodeError> {
        let config_error = NodeError::Config;
        let protocol = config.protocol;
        let id = validate_id(config.id).map_err(config_error)?;
        let mut peers = config.parse_members().map_err(config_error)?;
        let members_file = config.read_members_file().map_err(NodeError::DamagedData)?;

        // `validate` rejects an empty path, and opening the log reports a missing working directory.
        let data_dir = path::absolute(&config.data).unwrap_or_else(|_| config.data.clone());

        let stored_members = members_file.as_ref().map(MembersFile::stored_members);
        // A removed node has no settings, because the files no longer list its address.
        if stored_members.is_some_and(|members| members.has_removed(id)) {
            // Report a disagreement first, because the removal message says that the data is no longer needed.
            DisagreementGuard::new(id, &data_dir, config.store_protocol(), machine).ensure_unmarked()?;
            return Err(NodeError::Removed);
        }

        let rule = quorum_rule(config.intent(), config.quorums, protocol.quorums());
        protocol.entry().allows(rule).map_err(|reason| config_error(reason.into()))?;
        let quorums = assumed_initial_members(rule, peers.keys().copied().collect(), stored_members);
        let quorums = quorums.map_err(|error| config_error(error.to_string()))?;

        // The options may predate this node, so fall back to its address in the members file.
        let own_address = peers.remove(&id).or_else(|| members_file.as_ref()?.peers.get(&id).cloned());
        let own_address = own_address.ok_or_else(|| {
            config_error(format!("--peers doesn't list this node\nhelp: add {}=HOST:PORT to it", id.0))
        })?;

        config.validate(machine.is_some()).map_err(config_error)?;
        Ok(Self {
            protocol,
            machine: machine.map(str::to_owned),
            program: None,
            execute_backup_log: |_| (),
            digest_functions: None,
            id,
            data_dir,
            cluster: config.cluster.clone(),
            own_address,
            peers,
            quorums,
            members_file,
            alive_members: NodeSet::EMPTY,
            config,
        })
    }

    /// Returns a copy of these settings with `discovered_peer` added, as if `--peers` listed it.
    pub(crate) fn with_discovered_peer(&self, discovered_peer: Option<&DiscoveredPeer>) -> Result<Self, NodeError> {
        let mut peers = self.peers.clone();
        if let Some((node, address)) = discovered_peer {
            peers.insert(*node, parse_address(*node, address).map_err(NodeError::Config)?);
        }
        Ok(Self { peers, ..self.clone() })
    }

    /// Returns the identity that the node stores with its data and presents to its peers.
    pub(crate) fn identity(&self) -> Identity {
        identity(&protocol_id(self.protocol, self.machine.as_deref()), self.id, &self.cluster, &self.quorums)
    }

    /// Returns the guard that protects the node's data if the nodes disagree about what is chosen.
    pub(crate) fn disagreement_guard(&self) -> DisagreementGuard {
        DisagreementGuard::new(self.id, &self.data_dir, self.config.store_protocol(), self.machine.as_deref())
    }

    /// Returns the options for creating the store's process.
    pub(crate) fn process_options(&self) -> Options {
        let mut options = Options { thrifty: self.config.thrifty, leases: self.config.leases, ..Options::default() };
        options.store.pipeline = self.config.pipeline.map_or(options.store.pipeline, usize::from);
        options
    }

    /// Returns the roster (the members and their addresses) that the node starts with, before it has read its log.
    pub(crate) fn roster(&self) -> Roster {
        let addresses = self.peers.clone().into_iter().chain([(self.id, self.own_address.clone())]).collect();
        let roster = Roster::new(self.id, addresses);
        if let Some(file) = &self.members_file {
            roster.change(file.peers.clone(), file.removed);
        }
        roster
    }

    /// Returns what a client needs to reach this cluster: the addresses of all known nodes, including this one, and the
    /// client configuration.
    pub(crate) fn for_client(&self) -> (BTreeMap<NodeId, Address>, client::Config) {
        let roster = self.roster();
        let stored_nodes = self.members_file.iter().flat_map(|file| file.peers.keys());
        let mut nodes: BTreeMap<_, _> = stored_nodes.filter_map(|node| Some((*node, roster.address(*node)?))).collect();
        nodes.extend(self.peers.clone().into_iter().chain([(self.id, self.own_address.clone())]));

        let key = self.config.key.clone();
        let deadline = self.config.deadline;
        (nodes, client::Config { key, deadline, ..client::Config::new([].into(), self.cluster.clone()) })
    }

    /// Like [`Self::for_client`], but for a client that trusts only the cluster that this node belongs to.
    pub(crate) fn for_bound_client(&self) -> (BTreeMap<NodeId, Address>, client::Config) {
        let (nodes, config) = self.for_client();
        (nodes, client::Config { key: Some(Key::bound_to_node(config.key, self.data_dir.clone())), ..config })
    }

    /// Returns whether `--peers` or a members file lists any other node.
    pub(crate) fn knows_peers(&self) -> bool {
        let (nodes, _) = self.for_client();
        nodes.keys().any(|node| *node != self.id)
    }

    /// Fails if `--expect-data` is set but the node has no data.
    pub(crate) fn check_expected_data(&self) -> Result<(), NodeError> {
        // Replace the error from `paxos-node`, whose advice applies only to a node that can recover.
        if self.config.expect_data && paxos_node::expect_data(&self.data_dir, self.id).is_err() {
            let protocol = self.config.store_protocol();
            return Err(NodeError::LostData(expected_data_message(
                self.id,
                &self.data_dir,
                protocol,
                self.knows_peers(),
            )));
        }
        Ok(())
    }
}

impl Config {
    /// Returns the store's protocol, or `None` for a single-decree node.
    const fn store_protocol(&self) -> Option<Protocol> {
        if self.is_single_decree { None } else { Some(self.protocol) }
    }

    /// Converts the start mode to the form that the startup logic in `paxos-host` uses.
    pub(crate) const fn intent(&self) -> Intent {
        match self.start {
            Start::Member => Intent::Member,
            Start::NewCluster => Intent::NewCluster,
            Start::Join => Intent::Join,
            Start::FromBackup(_) => Intent::FromBackup,
        }
    }

    /// Parses `--peers`, and rejects duplicate IDs and addresses.
    fn parse_members(&self) -> Result<BTreeMap<NodeId, Address>, String> {
        let mut members = BTreeMap::new();
        for (id, address) in self.peers() {
            let address = parse_address(id, address)?;
            if members.insert(validate_id(id)?, address).is_some() {
                return Err(format!("--peers lists {id} twice"));
            }
        }
        args::check_distinct(&members)?;
        Ok(members)
    }

    /// Checks the data directory, the start mode and the timeouts, and then the protocol's options.
    fn validate(&self, has_custom_machine: bool) -> Result<(), String> {
        let heartbeat = self.heartbeat;
        let (min_election, max_election) = self.election.clone().into_inner();

        if self.data.as_os_str().is_empty() {
            Err(format!("no data directory specified\nhelp: use {DATA_SOURCES_HELP}"))
        } else if self.expect_data && self.start == Start::NewCluster {
            Err(format!(
                "cannot combine --new-cluster with --expect-data{EXPECT_DATA_SOURCES_HELP}\n\
                 note: --new-cluster is for a node without data, but --expect-data makes missing data an error"
            ))
        } else if max_election < min_election || max_election > Duration::from_hours(1) {
            Err("--election requires two times of at most one hour, with the shorter time first".into())
        } else if heartbeat.is_zero() {
            Err("--heartbeat must be greater than zero".into())
        } else if heartbeat > min_election / 2 {
            Err(format!(
                "--election {min_election:?}..{max_election:?} is too short for a --heartbeat of {heartbeat:?}\n\
                 help: make the election timeout several times as long as the heartbeat interval"
            ))
        } else {
            Ok(self.validate_protocol(has_custom_machine)?)
        }
    }

    /// Checks that the options are compatible with the protocol and the state machine.
    fn validate_protocol(&self, has_custom_machine: bool) -> Result<(), &'static str> {
        let protocol = self.protocol;
        if self.thrifty && protocol != Protocol::Multi {
            Err("--thrifty requires --protocol multi, because the other protocols always contact all nodes")
        } else if self.leases && !protocol.has_leader() {
            Err("--leases requires --protocol multi or raft, because the other protocols have no leader")
        } else if self.start == Start::Join && !protocol.has_leader() {
            Err("--join requires --protocol multi or raft, because the other protocols don't support membership \
                 changes")
        } else if has_custom_machine && !protocol.has_log() {
            Err("--protocol cas and epaxos support only the key-value store\n\
                 help: use a protocol with a log, such as multi")
        } else if has_custom_machine && self.record.is_some() {
            Err("--record supports only the key-value store")
        } else {
            Ok(())
        }
    }

    /// Merges the membership information in the data directory with that in the configuration file. A node that was
    /// down during the first membership change finds it only in the configuration file.
    fn read_members_file(&self) -> Result<Option<MembersFile>, String> {
        let read = |file: Option<PathBuf>| {
            file.map_or(Ok(None), |file| MembersFile::read(&file)).map_err(|error| format!("{error:#}"))
        };
        let in_data_dir = read(Some(self.data.join(MEMBERS_FILE)))?;
        let in_config_file = read(self.file.clone())?;

        Ok(match (in_data_dir, in_config_file) {
            (Some(stored), Some(configured)) => {
                Some(MembersFile { removed: stored.removed.union(configured.removed), ..stored })
            }
            (stored, configured) => stored.or(configured),
        })
    }
}

fn parse_address(id: NodeId, text: &str) -> Result<Address, String> {
    text.parse().map_err(|reason| format!("invalid address for {id}: {reason}"))
}

fn validate_id(id: NodeId) -> Result<NodeId, String> {
    NodeId::try_from(id.0).map_err(|error| error.to_string())
}
