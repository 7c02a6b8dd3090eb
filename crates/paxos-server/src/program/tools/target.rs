//! The flags that select the cluster for a client command and set its timeout, and the code that finds that cluster's
//! nodes. `diagnosis.rs` explains to the user why a command got no result.

mod diagnosis;

use std::{
    collections::BTreeMap,
    fmt::Display,
    path::{Path, PathBuf},
    sync::OnceLock,
    time::{Duration, Instant},
};

use clap::{ArgMatches, FromArgMatches, error::ErrorKind, parser::ValueSource};
use paxos_host::trust::{
    NEAR_NODE_TIMEOUT, Survey,
    tool::{DiscoveredNodes, Rejection},
};
use paxos_kv::{
    Ask, Reply,
    client::{Client, Config},
};
use paxos_node::{Address, ClientError, Key, Mismatch};

pub use self::diagnosis::Purpose;
use self::diagnosis::is_no_response;
use super::{
    command_line::{ETCD_DIRECTORY, STORE_DIRECTORY, cluster_directory},
    output::{self, Reported},
};
pub use crate::operator::formatting::{clause, each_inspected, each_node, names};
use crate::{
    cluster::{LocalCluster, client_files, description_path},
    operator::{
        inspect::ask,
        survey::{Contact, Handshakes},
    },
    options::{
        args::{self, called, quoted},
        tls::ClientFlags,
    },
};

/// The flags that select the cluster to which a command is sent.
///
/// A cluster is specified either by its directory or by its nodes' addresses, but not both. Either can also come from
/// the environment, which the command line overrides, so the result depends on where each option came from. clap's
/// derived parser doesn't check that, which is why this type wraps it.
#[derive(Clone)]
pub struct Target {
    options: TargetFlags,
}

#[derive(Clone, clap::Args)]
struct TargetFlags {
    /// Addresses of the nodes: HOST:PORT,HOST:PORT,...
    #[arg(long, env = "PAXOS_TO", value_name = "ADDR,ADDR", value_delimiter = ',')]
    #[arg(value_parser = args::listed(str::parse::<Address>))]
    to: Vec<Option<Address>>,
    /// Cluster directory, or its cluster.toml [default: paxos-cluster or paxos-etcd, if it exists]
    #[arg(long, env = "PAXOS_DIR", value_name = "DIR", value_parser = cluster_directory())]
    cluster: Option<PathBuf>,
    /// With --to: name of the cluster
    #[arg(long, env = "PAXOS_CLUSTER", default_value = "paxos", value_name = "NAME")]
    name: String,
    /// With --to: file containing the cluster key, if the cluster has one
    #[arg(id = "key_file", long = "key", env = "PAXOS_KEY", value_name = "FILE")]
    key: Option<PathBuf>,
    /// How long to keep trying, such as 500ms, 5s or 2m. The default is extended if the nodes given by --to are far
    /// away
    #[arg(long, default_value = "10s", value_name = "TIME", value_parser = args::duration)]
    deadline: Duration,
    // Whether `--deadline` was left at its default.
    #[arg(skip)]
    has_default_deadline: bool,
    // Whether the user specified no cluster at all, so that a default directory may be used.
    #[arg(skip)]
    has_default_cluster: bool,
    #[arg(skip)]
    context: Box<AdviceContext>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    tls: ClientFlags,
}

/// The facts that determine which advice accompanies an error.
#[derive(Clone, Default)]
struct AdviceContext {
    /// The environment variables that supplied an option.
    env_variables: Vec<&'static str>,
    /// Whether the command line includes an option that works only with `--to`.
    needs_addresses: bool,
    /// Whether the command applies only to the coordination service.
    is_for_etcd: bool,
    /// The result of the first attempt to find the cluster.
    discovery: OnceLock<Discovery>,
}

/// The result of contacting the cluster's nodes.
#[derive(Clone)]
struct Discovery {
    cluster: Named,
    /// Whether something responded at one of the addresses in [`Named::silent`], but wasn't a node that this client can
    /// use.
    was_rejected: bool,
}

impl FromArgMatches for Target {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Self::from_arg_matches_mut(&mut matches.clone())
    }

    fn from_arg_matches_mut(matches: &mut ArgMatches) -> Result<Self, clap::Error> {
        let is_from = |source, option: &str| matches.value_source(option) == Some(source);
        let is_on_command_line = |option| is_from(ValueSource::CommandLine, option);
        let has_address_flags = is_on_command_line("to") || is_on_command_line("key_file");
        let has_directory_flag = is_on_command_line("cluster");
        let has_name_flag = is_on_command_line("name"); // a name is needed only with `--to`
        let are_both_in_env = ["to", "cluster"].into_iter().all(|option| is_from(ValueSource::EnvVariable, option));
        // A name or key in the environment implies some cluster other than the default one.
        let has_name_or_key_in_env =
            ["name", "key_file"].into_iter().any(|option| is_from(ValueSource::EnvVariable, option));
        let has_default_deadline = is_from(ValueSource::DefaultValue, "deadline");

        let env_variables = ENV_VARIABLES.into_iter().filter(|(option, _)| is_from(ValueSource::EnvVariable, option));
        let env_variables = env_variables.map(|(_, variable)| variable).collect();
        let context = Box::new(AdviceContext {
            env_variables,
            needs_addresses: has_address_flags || has_name_flag,
            ..AdviceContext::default()
        });
        let mut options = TargetFlags { has_default_deadline, context, ..TargetFlags::from_arg_matches_mut(matches)? };

        // Whichever way of selecting the cluster is used on the command line overrides the other in the environment.
        match (has_address_flags, has_directory_flag) {
            (true, true) => {
                return Err(conflict_error(
                    "--cluster cannot be used with --to or --key\n\
                     help: --cluster takes a directory; to specify the cluster's name, use --name",
                ));
            }
            (false, false) if are_both_in_env && has_name_flag => options.cluster = None,
            (false, false) if are_both_in_env => {
                return Err(conflict_error(
                    "PAXOS_DIR and PAXOS_TO are both set\nhelp: choose one with --cluster or --to",
                ));
            }
            (true, false) => options.cluster = None,
            (false, true) => options.to.clear(),
            (false, false) => {
                options.has_default_cluster =
                    !has_name_flag && !has_name_or_key_in_env && options.cluster.is_none() && options.to.is_empty();
            }
        }

        let mut target = Self { options };
        target.default_to(&[STORE_DIRECTORY, ETCD_DIRECTORY]);
        Ok(target)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl clap::Args for Target {
    fn augment_args(command: clap::Command) -> clap::Command {
        TargetFlags::augment_args(command)
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        TargetFlags::augment_args_for_update(command)
    }
}

/// Creates a client for the nodes that a tool has found. It resolves their host names again for each connection.
///
/// # Panics
///
/// Panics if `config` contains no nodes.
pub fn client(config: Config) -> Client {
    Client::at(config.nodes.iter().map(|(node, address)| (*node, Address::behind(*address))).collect(), config)
}

fn conflict_error(message: &str) -> clap::Error {
    clap::Error::raw(ErrorKind::ArgumentConflict, format!("{message}\n"))
}

/// The selected cluster, and what is known about its nodes.
#[derive(Clone)]
pub struct Named {
    /// The cluster's name, key and known nodes. A node that is given by `--to` or by host name is known only once it
    /// has reported its ID.
    pub config: Config,
    /// The addresses at which no node has reported its ID, each with the reason. They come from `--to` or are host
    /// names in `cluster.toml`.
    pub silent: BTreeMap<String, String>,
    /// Set if a node at one of the `silent` addresses rejected this client because of its certificates or its cluster
    /// name.
    pub mismatch: Option<Mismatch>,
    /// Whether the cluster was specified with `--to`.
    pub by_address: bool,
    /// The cluster's local directory. `None` if the cluster was specified with `--to`, or if `cluster.toml` contains
    /// host names.
    pub local: Option<LocalCluster>,
}

impl Target {
    /// If the user hasn't specified a cluster, selects the first of these directories that contains one.
    pub fn default_to(&mut self, directories: &[&str]) {
        self.options.context.is_for_etcd = directories == [ETCD_DIRECTORY];
        if self.options.has_default_cluster {
            self.options.cluster =
                directories.iter().map(PathBuf::from).find(|directory| LocalCluster::exists(directory));
        }
    }

    /// Whether the user has requested JSON output.
    pub const fn json(&self) -> bool {
        self.options.json
    }

    /// Returns the deadline for an operation that starts now.
    pub fn deadline(&self) -> Instant {
        Instant::now() + self.options.deadline
    }

    /// Returns the value of `--cluster`.
    pub fn directory(&self) -> Option<&Path> {
        self.options.cluster.as_deref()
    }

    /// Returns the path of the cluster's configuration file, or `None` if the cluster was specified with `--to`.
    pub fn description(&self) -> Option<PathBuf> {
        self.directory().map(description_path)
    }

    /// Returns the files that the command reads because of `--cluster` or its default.
    pub fn cluster_files(&self) -> Vec<PathBuf> {
        self.directory().map(client_files).unwrap_or_default()
    }

    /// Returns the value of `--key`.
    pub fn key(&self) -> Option<&Path> {
        self.options.key.as_deref()
    }

    /// Returns the flags that select this cluster, for use in a suggested command.
    pub fn flags(&self) -> String {
        let quote_path = |path: &Path| quoted(&path.display().to_string());
        if let Some(directory) = self.directory() {
            return format!("--cluster {}{}", quote_path(directory), self.tls_flags());
        }

        let to = self.options.to.iter().flatten().map(Address::to_string).collect::<Vec<_>>().join(",");
        let name = if self.options.name == "paxos" {
            String::new()
        } else {
            format!(" --name {}", quoted(&self.options.name))
        };
        let credentials =
            self.key().map(|key| format!(" --key {}", quote_path(key))).unwrap_or_default() + &self.tls_flags();
        format!("--to {}{name}{credentials}", if to.contains('[') { quoted(&to) } else { to })
    }

    /// Completes every backquoted `paxos` command in `text`, so that the user can run it against this cluster exactly
    /// as printed.
    pub fn advice(&self, text: impl Display) -> String {
        // Splitting at the backquotes makes each command a part of its own. Only some commands take the cluster's
        // flags.
        let complete_command = |part: &str| match part.strip_prefix("paxos ") {
            Some(rest) if ["members", "kv", "backup"].iter().any(|tool| rest.starts_with(tool)) => {
                format!("{} {rest} {}", called(), self.flags())
            }
            Some(rest) => format!("{} {rest}", called()),
            None => part.to_owned(),
        };
        text.to_string().split('`').map(complete_command).collect::<Vec<_>>().join("`")
    }

    /// Returns the TLS flags for a suggested client command, each preceded by a space.
    pub fn tls_flags(&self) -> String {
        let flag = |(name, file): (_, &Path)| format!(" --{name} {}", quoted(&file.display().to_string()));
        self.options.tls.options().files().map(flag).collect()
    }

    /// Finds the cluster, asking the nodes given by `--to` or by host name in `cluster.toml` for their IDs.
    ///
    /// # Errors
    ///
    /// Fails if no cluster is specified or its configuration file can't be read.
    pub fn find(&self) -> Result<Named, Reported> {
        if self.options.to.iter().flatten().next().is_none() && self.options.cluster.is_none() {
            return Err(self.report_no_cluster());
        }

        let mut discovery = self
            .discover()
            .map_err(|error| self.failed(format_args!("{error:#}"), /* is_outcome_unknown */ false))?;
        // A request may need a handshake with each node before it finds the leader.
        let min_deadline =
            if self.options.has_default_deadline { 3 * discovery.cluster.config.attempt } else { Duration::ZERO };
        discovery.cluster.config.deadline = self.options.deadline.max(min_deadline);

        let _ = self.options.context.discovery.set(discovery.clone()); // a diagnosis needs only the first result
        Ok(discovery.cluster)
    }

    /// Loads the cluster's settings from its directory or from the flags, and identifies its nodes.
    fn discover(&self) -> anyhow::Result<Discovery> {
        if let Some(directory) = &self.options.cluster {
            let (mut config, host_names) = LocalCluster::contact(directory)?;
            config.key = self.options.tls.added_to(config.key)?;
            let mut discovery = self.identify_nodes(&host_names, config)?;
            // `LocalCluster::open` resolves all host names, which can take longer than the client is willing to wait,
            // so call it only if there are none.
            discovery.cluster.local =
                (host_names.is_empty() && directory.is_dir()).then(|| LocalCluster::open(directory)).transpose()?;
            return Ok(discovery);
        }

        let key = self.options.tls.added_to(self.options.key.as_ref().map(Key::read).transpose()?)?;
        let config = Config { key, ..Config::new(BTreeMap::new(), self.options.name.clone()) };
        self.identify_nodes(&self.options.to.iter().flatten().cloned().collect::<Vec<_>>(), config)
    }

    /// Returns a client configuration with at least one known node.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`find`](Self::find), or if no node is known.
    pub fn config(&self) -> Result<Config, Reported> {
        let Named { config, mismatch, .. } = self.find()?;
        if config.nodes.is_empty() {
            let problem = if self.options.context.discovery.get().is_some_and(|discovery| discovery.was_rejected) {
                "the request was not sent, because the handshake failed"
            } else {
                "the request was not sent, because no node accepted a connection"
            };
            return Err(self.unavailable(Purpose::Other, problem, mismatch));
        }
        Ok(config)
    }

    /// Like [`config`](Self::config), but lets the client switch to a restored cluster, as library clients do.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`config`](Self::config).
    pub fn unbound_config(&self) -> Result<Config, Reported> {
        self.config().map(|config| Config { key: config.key.map(Key::unbound), ..config })
    }

    /// Reports an error in the output format that the user has requested.
    pub fn failed(&self, error: impl Display, is_outcome_unknown: bool) -> Reported {
        output::failed(error, is_outcome_unknown, self.json())
    }

    /// Reports an operation that wasn't executed, with advice if a node has rejected this client.
    pub fn not_done(&self, error: impl Display, mismatch: Option<Mismatch>) -> Reported {
        self.failed(format_args!("{error}{}", self.mismatch_help(mismatch)), /* is_outcome_unknown */ false)
    }

    /// Reports a failed restore into the running cluster in `directory`, with advice.
    pub fn unrestored(directory: &Path, tls: &ClientFlags, json: bool, problem: impl Display) -> Reported {
        let options = TargetFlags {
            to: Vec::new(),
            cluster: Some(directory.to_owned()),
            name: String::new(),
            key: None,
            deadline: NEAR_NODE_TIMEOUT,
            has_default_deadline: false,
            has_default_cluster: false,
            context: Box::default(),
            json,
            tls: tls.clone(),
        };
        let target = Self { options };

        if let Ok(discovery) = target.discover() {
            let _ = target.options.context.discovery.set(discovery); // always succeeds, because the cell is still empty
        }
        target.unavailable(Purpose::Restore, problem, None)
    }

    /// Asks the node at each of `addresses` for its ID, adds the nodes to `config`, and *binds* `config` to their
    /// cluster, so that it rejects nodes of any other. Each address without a usable node is recorded with the reason.
    fn identify_nodes(&self, addresses: &[Address], mut config: Config) -> anyhow::Result<Discovery> {
        let to_cluster = |config, silent, mismatch| Named {
            config,
            silent,
            mismatch,
            by_address: self.options.cluster.is_none(),
            local: None,
        };
        if addresses.is_empty() {
            // The client or tool identifies its cluster later, when it connects.
            return Ok(Discovery { cluster: to_cluster(config, BTreeMap::new(), None), was_rejected: false });
        }

        // Nodes whose IDs are already known also count towards deciding which cluster is meant.
        let all_addresses: Vec<_> =
            addresses.iter().cloned().chain(config.nodes.values().copied().map(Address::from)).collect();
        let handshakes = Handshakes::run(
            Survey::for_discovery(0..all_addresses.len(), self.options.deadline),
            &all_addresses,
            &config,
        );
        let unbound_config = config.clone();
        let _ = handshakes.bind(&mut config); // on failure, `admit` rejects every node for the same reason

        // Add each node that belongs to the cluster, and note why every other address is unusable.
        let mut discovered = DiscoveredNodes::new(&handshakes.survey);
        let mut unusable_addresses = BTreeMap::new();
        let mut was_rejected = false;
        let mismatch = handshakes.results.iter().find_map(|result| result.as_ref().err()?.mismatch());
        for (address, result) in addresses.iter().zip(handshakes.results) {
            let has_responded = !result.as_ref().is_err_and(is_no_response);
            let reason = match result {
                Err(error) => describe_handshake_error(&error),
                Ok(peer) => {
                    match discovered.admit(peer.node, &peer.address, &peer.fingerprint.claim(), peer.fingerprint.run())
                    {
                        Ok(()) => {
                            config.nodes.insert(peer.node, peer.address);
                            continue;
                        }
                        Err(Rejection::ForeignCluster(reason)) => {
                            format!("{reason}. {}", describe_foreign_node(&peer, &unbound_config))
                        }
                        Err(Rejection::DuplicateNode(problem)) => anyhow::bail!(problem),
                    }
                }
            };
            unusable_addresses.insert(address.to_string(), reason);
            was_rejected |= has_responded;
        }

        Ok(Discovery { cluster: to_cluster(config, unusable_addresses, mismatch), was_rejected })
    }
}

/// Explains to the user why the handshake with a node failed.
fn describe_handshake_error(error: &ClientError) -> String {
    match error {
        ClientError::Lost(_) | ClientError::InvalidResponse(_) => format!("{error}. {WRONG_PORT_ADVICE}"),
        ClientError::TimedOut => "did not respond in time".into(),
        _ => error.to_string(),
    }
}

/// Describes a node of another cluster, to help the user recognise it.
fn describe_foreign_node(&Contact { node, address, .. }: &Contact, config: &Config) -> String {
    let single_node_config = Config { nodes: [(node, address)].into(), ..config.clone() };
    let members = match ask(&single_node_config, node, &Ask::Members, Instant::now() + NEAR_NODE_TIMEOUT) {
        Ok(Reply::Members(report)) => {
            format!(", whose cluster has the members {}", names(report.configuration.nodes()))
        }
        _ => String::new(),
    };
    format!("This is {node}{members}")
}

/// Advice for when something accepts the connection but doesn't complete the handshake.
const WRONG_PORT_ADVICE: &str =
    "If this is the node's etcd client port or metrics port, use its address from --peers instead";
/// The options that select a cluster, each with its environment variable.
const ENV_VARIABLES: [(&str, &str); 4] =
    [("to", "PAXOS_TO"), ("cluster", "PAXOS_DIR"), ("name", "PAXOS_CLUSTER"), ("key_file", "PAXOS_KEY")];
