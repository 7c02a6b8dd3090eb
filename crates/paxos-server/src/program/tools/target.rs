//! The options of a client that name the cluster and limit the time for an operation. `diagnosis.rs` explains
//! why a command got no result from the cluster.

mod diagnosis;

use std::{
    collections::BTreeMap,
    fmt::Display,
    path::{Path, PathBuf},
    sync::OnceLock,
    time::{Duration, Instant},
};

use clap::{ArgMatches, FromArgMatches, error::ErrorKind, parser::ValueSource};
use paxos_host::belief::{
    NEAR_NODE, Survey,
    tool::{Rejection, Roll},
};
use paxos_kv::{
    Ask, Reply,
    client::{Client, Config, Error},
};
use paxos_node::{Address, ClientError, Key, Mismatch};

pub use self::diagnosis::Purpose;
use self::diagnosis::is_silence;
use super::{
    command_line::{ETCD_DIRECTORY, STORE_DIRECTORY, cluster_directory},
    output::{self, Reported},
};
pub use crate::operator::wording::{clause, each_inspected, each_node, names};
use crate::{
    cluster::{LocalCluster, description_at},
    operator::{
        inspect::ask,
        survey::{Contact, Handshakes},
    },
    options::{
        args::{self, called, quoted},
        tls::ClientFlags,
    },
};

/// The options that name a cluster.
///
/// A cluster is given by its directory or by the addresses of its nodes, but not by both. The environment can contain
/// either of them, and the command line has priority. So the result depends on where each option comes from. The parser
/// that clap derives does not check this, so this type does.
#[derive(Clone)]
pub struct Target(Options);

#[derive(Clone, clap::Args)]
struct Options {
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
    #[arg(skip)]
    has_default_deadline: bool,
    #[arg(skip)]
    has_default_cluster: bool,
    #[arg(skip)]
    context: Box<Context>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    tls: ClientFlags,
}

/// What the advice after an error depends on.
#[derive(Clone, Default)]
struct Context {
    /// The environment variables that have supplied an option.
    variables: Vec<&'static str>,
    /// Whether the command line has an option that works only with --to.
    needs_addresses: bool,
    /// Whether the command is only for the coordination service.
    is_for_etcd: bool,
    found: OnceLock<Found>,
}

/// The result of the search for the cluster.
#[derive(Clone)]
struct Found {
    named: Named,
    mismatch: Option<Mismatch>,
    /// Whether a program has responded at one of the silent addresses, but not as a node that this client can use.
    was_rejected: bool,
}

impl FromArgMatches for Target {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Self::from_arg_matches_mut(&mut matches.clone())
    }

    fn from_arg_matches_mut(matches: &mut ArgMatches) -> Result<Self, clap::Error> {
        let is_from = |source, option: &str| matches.value_source(option) == Some(source);
        let typed = |option| is_from(ValueSource::CommandLine, option);
        let by_address = typed("to") || typed("key_file");
        let by_directory = typed("cluster");
        let by_name = typed("name"); // a name is needed only with addresses
        let both_exported = ["to", "cluster"].into_iter().all(|option| is_from(ValueSource::EnvVariable, option));
        // A name or a key in the environment belongs to another cluster than the default one.
        let is_described = ["name", "key_file"].into_iter().any(|option| is_from(ValueSource::EnvVariable, option));
        let has_default_deadline = is_from(ValueSource::DefaultValue, "deadline");
        let variables = VARIABLES.into_iter().filter(|(option, _)| is_from(ValueSource::EnvVariable, option));
        let variables = variables.map(|(_, variable)| variable).collect();
        let context = Box::new(Context { variables, needs_addresses: by_address || by_name, ..Context::default() });
        let mut options = Options { has_default_deadline, context, ..Options::from_arg_matches_mut(matches)? };
        match (by_address, by_directory) {
            (true, true) => {
                return Err(conflict(
                    "--cluster cannot be used with --to or --key\n\
                     help: --cluster takes a directory; to specify the cluster's name, use --name",
                ));
            }
            (false, false) if both_exported && by_name => options.cluster = None,
            (false, false) if both_exported => {
                return Err(conflict("PAXOS_DIR and PAXOS_TO are both set\nhelp: choose one with --cluster or --to"));
            }
            (true, false) => options.cluster = None,
            (false, true) => options.to.clear(),
            (false, false) => {
                options.has_default_cluster =
                    !by_name && !is_described && options.cluster.is_none() && options.to.is_empty();
            }
        }
        let mut target = Self(options);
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
        Options::augment_args(command)
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        Options::augment_args_for_update(command)
    }
}

/// A client of the nodes that a tool has found. It resolves their host names again for each connection.
///
/// # Panics
///
/// If `config` contains no nodes.
pub fn client(config: Config) -> Client {
    Client::at(config.nodes.iter().map(|(node, found)| (*node, Address::behind(*found))).collect(), config)
}

fn conflict(problem: &str) -> clap::Error {
    clap::Error::raw(ErrorKind::ArgumentConflict, format!("{problem}\n"))
}

/// A cluster, as far as it is known.
#[derive(Clone)]
pub struct Named {
    /// The name, the key and the known nodes of the cluster. A node at --to or at a host name is known if it has
    /// reported its number.
    pub config: Config,
    /// The addresses whose nodes have not reported their numbers, each with the reason. They come from --to, or are
    /// host names in `cluster.toml`.
    pub silent: BTreeMap<String, String>,
    /// Whether the cluster is given by --to.
    pub by_address: bool,
    /// The directory of the cluster. `None` if the cluster is given by --to, or if `cluster.toml` contains host names.
    pub local: Option<LocalCluster>,
}

impl Target {
    /// If the user has named no cluster, takes the first of these directories that has one.
    pub fn default_to(&mut self, directories: &[&str]) {
        self.0.context.is_for_etcd = directories == [ETCD_DIRECTORY];
        if self.0.has_default_cluster {
            self.0.cluster = directories.iter().map(PathBuf::from).find(|directory| LocalCluster::exists(directory));
        }
    }

    pub const fn json(&self) -> bool {
        self.0.json
    }

    pub fn deadline(&self) -> Instant {
        Instant::now() + self.0.deadline
    }

    /// The value of --cluster.
    pub fn directory(&self) -> Option<&Path> {
        self.0.cluster.as_deref()
    }

    /// The file that describes the cluster, unless the cluster is given by --to.
    pub fn description(&self) -> Option<PathBuf> {
        self.directory().map(description_at)
    }

    /// The value of --key.
    pub fn key(&self) -> Option<&Path> {
        self.0.key.as_deref()
    }

    /// The options that name this cluster in a printed command.
    pub fn flags(&self) -> String {
        let path = |path: &Path| quoted(&path.display().to_string());
        if let Some(directory) = self.directory() {
            return format!("--cluster {}{}", path(directory), self.tls_flags());
        }
        let to = self.0.to.iter().flatten().map(Address::to_string).collect::<Vec<_>>().join(",");
        let name = if self.0.name == "paxos" { String::new() } else { format!(" --name {}", quoted(&self.0.name)) };
        let key = self.key().map(|key| format!(" --key {}", path(key))).unwrap_or_default() + &self.tls_flags();
        format!("--to {}{name}{key}", if to.contains('[') { quoted(&to) } else { to })
    }

    /// Completes each command in backquotes that begins with `paxos`, so that it works for this cluster as it is
    /// printed.
    pub fn advice(&self, text: impl Display) -> String {
        let with_flags = |part: &str| match part.strip_prefix("paxos ") {
            Some(rest) if ["members", "kv", "backup"].iter().any(|tool| rest.starts_with(tool)) => {
                format!("{} {rest} {}", called(), self.flags())
            }
            Some(rest) => format!("{} {rest}", called()),
            None => part.to_owned(),
        };
        text.to_string().split('`').map(with_flags).collect::<Vec<_>>().join("`")
    }

    /// The flags for TLS, each after a space, for a printed command of a client.
    pub fn tls_flags(&self) -> String {
        let flag = |(name, file): (_, &Path)| format!(" --{name} {}", quoted(&file.display().to_string()));
        self.0.tls.options().files().map(flag).collect()
    }

    /// Finds the cluster. Asks the nodes at --to, and at host names in `cluster.toml`, for their numbers.
    ///
    /// # Errors
    ///
    /// If no cluster is given, or its description cannot be read.
    pub fn find(&self) -> Result<Named, Reported> {
        Ok(self.find_with_mismatch()?.0)
    }

    /// The same, with the cause if one of the silent nodes has refused this client.
    ///
    /// # Errors
    ///
    /// The same as for [`find`](Self::find).
    pub fn find_with_mismatch(&self) -> Result<(Named, Option<Mismatch>), Reported> {
        if self.0.to.iter().flatten().next().is_none() && self.0.cluster.is_none() {
            return Err(self.no_cluster());
        }
        let mut found = self.search().map_err(|error| self.failed(format_args!("{error:#}"), false))?;
        // A request can need a handshake with each node until it has found the leader.
        let needed = if self.0.has_default_deadline { 3 * found.named.config.attempt } else { Duration::ZERO };
        found.named.config.deadline = self.0.deadline.max(needed);
        let _ = self.0.context.found.set(found.clone()); // the first search is enough for a diagnosis
        Ok((found.named, found.mismatch))
    }

    fn search(&self) -> anyhow::Result<Found> {
        if let Some(directory) = &self.0.cluster {
            let (mut config, names) = LocalCluster::contact(directory)?;
            config.key = self.0.tls.added_to(config.key)?;
            let mut found = self.identify(&names, config)?;
            // `LocalCluster::open` resolves all host names, which can take longer than the client wants to wait. So it
            // is called only if the cluster has no host names.
            found.named.local =
                (names.is_empty() && directory.is_dir()).then(|| LocalCluster::open(directory)).transpose()?;
            return Ok(found);
        }
        let key = self.0.tls.added_to(self.0.key.as_ref().map(Key::read).transpose()?)?;
        let config = Config { key, ..Config::new(BTreeMap::new(), self.0.name.clone()) };
        self.identify(&self.0.to.iter().flatten().cloned().collect::<Vec<_>>(), config)
    }

    /// The configuration for a client, with at least one known node.
    ///
    /// # Errors
    ///
    /// The same as for [`find`](Self::find), and if no node is known.
    pub fn config(&self) -> Result<Config, Reported> {
        let (Named { config, .. }, mismatch) = self.find_with_mismatch()?;
        if config.nodes.is_empty() {
            let problem = if self.0.context.found.get().is_some_and(|found| found.was_rejected) {
                "the request was not sent, because the handshake failed"
            } else {
                "the request was not sent, because no node accepted a connection"
            };
            return Err(self.unavailable(Purpose::Other, problem, mismatch));
        }
        Ok(config)
    }

    /// The same for a client that may change to a restored cluster, as a client of the library does.
    ///
    /// # Errors
    ///
    /// The same as for [`config`](Self::config).
    pub fn unbound_config(&self) -> Result<Config, Reported> {
        self.config().map(|config| Config { key: config.key.map(Key::unbound), ..config })
    }

    /// Reports an error in the format that the user wants.
    pub fn failed(&self, error: impl Display, is_unknown: bool) -> Reported {
        output::failed(error, is_unknown, self.json())
    }

    /// The same for an operation that was not executed, with advice if a node has refused this client.
    pub fn not_done(&self, error: impl Display, mismatch: Option<Mismatch>) -> Reported {
        self.failed(format_args!("{error}{}", self.mismatch_help(mismatch)), false)
    }

    /// Reports the `problem` of a restore into the running cluster in `directory`, with advice.
    pub fn unrestored(directory: &Path, tls: &ClientFlags, json: bool, problem: impl Display) -> Reported {
        let target = Self(Options {
            to: Vec::new(),
            cluster: Some(directory.to_owned()),
            name: String::new(),
            key: None,
            deadline: NEAR_NODE,
            has_default_deadline: false,
            has_default_cluster: false,
            context: Box::default(),
            json,
            tls: tls.clone(),
        });
        if let Ok(found) = target.search() {
            let _ = target.0.context.found.set(found); // it is still empty
        }
        target.unavailable(Purpose::Restore, problem, None)
    }

    /// Adds the nodes at `names` to `config`, and binds it to their cluster. Notes the reason for each name without
    /// such a node.
    fn identify(&self, names: &[Address], mut config: Config) -> anyhow::Result<Found> {
        let named = |config, silent| Named { config, silent, by_address: self.0.cluster.is_none(), local: None };
        if names.is_empty() {
            // The client or the tool finds its cluster when it connects.
            return Ok(Found { named: named(config, BTreeMap::new()), mismatch: None, was_rejected: false });
        }
        // The nodes whose numbers are known have a vote too.
        let all: Vec<_> = names.iter().cloned().chain(config.nodes.values().copied().map(Address::from)).collect();
        let handshakes = Handshakes::run(Survey::roll_call(0..all.len(), self.0.deadline), &all, &config);
        let unbound = config.clone();
        let _ = handshakes.bind(&mut config); // without a cluster, the roll rejects each node with the same reason
        let mut roll = Roll::new(&handshakes.survey);
        let (mut silent, mut was_rejected) = (BTreeMap::new(), false);
        let mismatch = handshakes.results.iter().find_map(|result| result.as_ref().err()?.mismatch());
        for (name, result) in names.iter().zip(handshakes.results) {
            let has_responded = !result.as_ref().is_err_and(is_silence);
            let why = match result {
                Err(error) => unreached(&error),
                Ok(it) => match roll.admit(it.node, &it.address, &it.fingerprint.claim(), it.fingerprint.run()) {
                    Ok(()) => {
                        config.nodes.insert(it.node, it.address);
                        continue;
                    }
                    Err(Rejection::Stranger(why)) => format!("{why}. {}", introduction(&it, &unbound)),
                    Err(Rejection::Copy(problem)) => anyhow::bail!(problem),
                },
            };
            silent.insert(name.to_string(), why);
            was_rejected |= has_responded;
        }
        Ok(Found { named: named(config, silent), mismatch, was_rejected })
    }

    /// Reports why a client has no answer, without advice.
    #[deprecated = "use `unanswered_at`, which also gives advice"]
    pub fn unanswered(&self, error: &Error) -> Reported {
        self.failed(error, matches!(error, Error::Unknown(_)))
    }

    /// Reports why a client has no answer.
    pub fn unanswered_at(&self, client: &Client, error: &Error) -> Reported {
        self.unanswered_for(Purpose::Other, error, client.mismatch())
    }
}

fn unreached(error: &ClientError) -> String {
    match error {
        ClientError::Lost(_) | ClientError::Misunderstood(_) => format!("{error}. {OTHER_PORT}"),
        ClientError::TimedOut => "did not respond in time".into(),
        _ => error.to_string(),
    }
}

/// A sentence that helps the user to recognise a node of another cluster.
fn introduction(&Contact { node, address, .. }: &Contact, config: &Config) -> String {
    let one = Config { nodes: [(node, address)].into(), ..config.clone() };
    let members = match ask(&one, node, &Ask::Members, Instant::now() + NEAR_NODE) {
        Ok(Reply::Members(report)) => {
            format!(", whose cluster has the members {}", names(report.configuration.nodes()))
        }
        _ => String::new(),
    };
    format!("This is {node}{members}")
}

/// The advice if a program accepts the connection, but does not complete the handshake.
const OTHER_PORT: &str = "If this is the node's etcd client port or metrics port, use its address from --peers instead";
/// The options that specify a cluster, and their environment variables.
const VARIABLES: [(&str, &str); 4] =
    [("to", "PAXOS_TO"), ("cluster", "PAXOS_DIR"), ("name", "PAXOS_CLUSTER"), ("key_file", "PAXOS_KEY")];
