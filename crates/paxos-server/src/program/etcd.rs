//! Options and startup for a node that serves the etcd API.
//!
//! The node's *process* (its protocol state machine) and gRPC server are in `paxos-etcd`. The options are defined here
//! so that `cargo paxos etcd` can validate them and print their help before it builds that crate.

use std::{
    any::Any,
    fmt,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    process::ExitCode,
    str::FromStr,
    sync::Arc,
    time::Duration,
};

use paxos_catalogue::{Options, StoreNode};
use paxos_node::Address;
use paxos_process::NodeId;
use paxos_quorums::Quorums;

pub use self::progress::Progress;
pub use crate::program::{
    client_port::{Retention, Running, Stop},
    flags::compaction::Compaction,
};
use crate::{
    Protocol,
    cluster::DESCRIPTION_FILE,
    node::settings::Settings,
    options::{
        args,
        options_error::{OptionsError, resolve_address},
    },
    program::{
        client_port::ClientServer,
        flags::{Flags, MergedOptions, file},
        tools::backup::{Restore, SAVE_HELP, Save},
    },
};

mod progress;

/// The subcommands of `paxos etcd`, and the commands of the program `paxos-etcd`.
#[derive(clap::Subcommand)]
#[non_exhaustive]
pub enum Commands {
    /// Run one node that serves the etcd API
    ///
    /// Nodes connect to each other at the addresses in --peers, and clients connect to this node at --listen-clients.
    /// To listen on an address other than loopback, the peer port needs a cluster key or TLS between nodes, and the
    /// client port needs --trusted-ca-file, which makes it require client certificates.
    #[command(after_help = NODE_HELP)]
    Node(Box<Node>),
    #[expect(missing_docs, reason = "clap takes the help from `Save`")]
    #[command(after_help = SAVE_HELP
        .replace("paxos backup", "paxos etcd backup")
        .replace("cluster/n3", "etcd/n3   ")
        .replace("cluster/n", "etcd/n"))]
    #[command(mut_arg("cluster", |arg| arg.help("Cluster directory, or its cluster.toml [default: paxos-etcd]")))]
    Backup(Box<Save>),
    /// Create a new cluster's data from a backup, before starting its nodes
    ///
    /// Keys keep their revisions and leases. New revisions start far above all the old ones, which are treated as
    /// compacted. With --cluster and --new-cluster, this creates a whole cluster on this machine. For a cluster on
    /// several machines, run the command on each machine with its own --id and --data, and with the same file, --peers
    /// and --name. If the command is interrupted, run it again.
    #[command(after_help = RESTORE_HELP)]
    // Rename `--port`, which everywhere else in `paxos etcd` means the client port. `paxos restore` needs the alias,
    // because it forwards its own arguments to this command.
    #[command(mut_arg("port", |arg| arg.long("peer-port").alias("port")))]
    Restore(Box<Restore>),
}

const NODE_HELP: &str = "Examples:
  To restart a stopped node of `cargo paxos etcd`, use the cluster's configuration file:
    cargo paxos etcd node --config paxos-etcd/cluster.toml --id 2
  To start the first of three machines for the first time:
    paxos-etcd node --config cluster.toml --id 1 --new-cluster
  Each machine needs this cluster.toml, a certificate for its address, and a copy of the key
  from `(umask 077; openssl rand -hex 32 > key)`. Clients need a certificate signed by ca.pem:
    cluster = \"shop\"
    machine = \"etcd/1\"
    key = \"key\"
    clients = \"0.0.0.0:2379\"
    cert-file = \"node.pem\"
    key-file = \"node.key\"
    trusted-ca-file = \"ca.pem\"
    [peers]
    1 = \"10.0.0.1:2380\"
    2 = \"10.0.0.2:2380\"
    3 = \"10.0.0.3:2380\"

Exit code: 0 stopped on request, or removed from the cluster; 2 invalid arguments; 4 the node failed,
or a key, certificate or host in its options is not available yet.";

const RESTORE_HELP: &str = "Examples:
  cargo paxos etcd restore backup --cluster new --new-cluster
  cargo paxos etcd --cluster new                   start these three nodes on this machine
  cargo paxos etcd restore backup --cluster empty  into a new cluster that is already running
  On the first of three machines (the paxos-etcd binary has the same two commands):
    PEERS=1=10.0.0.1:2380,2=10.0.0.2:2380,3=10.0.0.3:2380
    cargo paxos etcd restore backup --data n1 --id 1 --peers $PEERS --name shop-2
    cargo paxos etcd node --data n1 --id 1 --peers $PEERS --name shop-2 --key key

Exit code: 0 restored; 2 invalid arguments, or a damaged file for a running cluster; 4 the command failed.";

/// The options of a node.
#[derive(clap::Args)]
#[group(id = "etcd-node")]
#[command(mut_arg("protocol", |arg| arg.hide(true)), mut_arg("record", |arg| arg.hide(true)))]
#[command(mut_arg("cert_file", |arg| arg.help("Serve clients only over TLS, using this PEM certificate")))]
#[command(mut_arg("trusted_ca_file", |arg| arg.help("Accept only clients with a certificate from one of these CAs")))]
#[command(mut_arg("client_cert_auth", |arg| arg.value_parser(["true", "false"]).help("Refuse to start without --trusted-ca-file")))]
#[command(mut_arg("peer_cert_file", |arg| arg.help("Use TLS between nodes with this certificate")))]
#[command(mut_arg("peer_key_file", |arg| arg.help("Private key for the peer certificate")))]
#[command(mut_arg("peer_trusted_ca_file", |arg| arg.help("CAs trusted to sign other nodes' certificates")))]
pub struct Node {
    /// Serve clients at this address. With HOST:PORT+, node 2 uses the next port, and so on [default: port 2379 on
    /// 127.0.0.1; if the peers are on this machine, node 2 uses 22379, node 3 uses 32379, …]
    #[arg(long = "listen-clients", env = "PAXOS_CLIENTS", value_name = "ADDR")]
    clients: Option<UnresolvedClients>,
    /// Address or URL to advertise to clients, such as that of a proxy [default: the --listen-clients address, with
    /// 0.0.0.0 replaced by the host in --peers]
    #[arg(long, env = "PAXOS_ADVERTISE", value_name = "URL")]
    advertise: Option<String>,
    /// Compact the history only when a client requests it, which means that the store can fill up
    #[arg(long)]
    keep_history: bool,
    #[command(flatten)]
    compaction: Compaction,
    #[command(flatten)]
    progress: Progress,
    #[command(flatten)]
    flags: Flags,
}

/// The addresses on which a cluster's nodes serve clients.
#[derive(Clone, Copy, Debug, Default)]
pub enum Clients {
    /// The ports that etcd's examples use for a cluster on one machine: 2379, 22379, 32379 and so on.
    #[default]
    Examples,
    /// This address, whatever the node's ID.
    At(SocketAddr),
    /// This address for node 1, and consecutive ports for the other nodes.
    From(SocketAddr),
}

/// A [`Clients`] value whose host name hasn't been resolved yet.
#[derive(Clone)]
struct UnresolvedClients {
    address: Address,
    /// Whether the address ended in `+`, which selects [`Clients::From`].
    has_consecutive_ports: bool,
}

impl Node {
    /// Runs the node like [`Node::run`](crate::Node::run). `make_process` creates the node's process. Its last two
    /// arguments are the `keep-history` option and the [`Progress`] interval, which is zero if it isn't set.
    /// `start_server` starts the server, which stops when the returned value is dropped.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`Node::run`](crate::Node::run), or if `start_server` fails.
    pub fn run<R: StoreNode>(
        self,
        make_process: impl Fn(NodeId, Quorums, &Options, bool, Duration) -> R + Copy + Send + Sync + 'static,
        start_server: impl Fn(Running) -> anyhow::Result<Box<dyn Any>> + Send + Sync + 'static,
    ) -> anyhow::Result<ExitCode> {
        let Self { clients, advertise, keep_history, compaction, progress, flags } = self;
        let retention_policy = |merged: &MergedOptions| {
            compaction.clone().or(merged.compaction.clone()).retention(keep_history || merged.keep_history)
        };

        let build_client_server = |settings: &Settings, merged: &MergedOptions| {
            let listen = settings.client_listen_address(clients, merged.clients.as_deref())?;
            let tls = merged.client_tls.clone();
            settings.check_etcd_port(listen, tls.as_ref())?;

            let scheme = if tls.is_some() { "https" } else { "http" };
            let advertised_url =
                settings.advertised_client_url(advertise.or_else(|| merged.advertise.clone()), scheme, listen)?;
            Ok(Some(ClientServer {
                start: Box::new(start_server),
                tls,
                metrics_provider: Arc::default(),
                stop_sender: Arc::default(),
                leader_stats: Arc::default(),
                retention: retention_policy(merged)?,
                listen,
                advertised_url,
            }))
        };

        flags.run(Some(MACHINE), build_client_server, |host, merged| {
            let options = host.settings.process_options();
            // If a retention policy is set, the process keeps its history and the server requests compaction like a
            // client.
            let keep_history = retention_policy(merged).map_err(crate::NodeError::Config)?.is_some();
            let progress_interval =
                progress.watch_progress_notify_interval.or(merged.progress_interval).unwrap_or_default();
            host.run(move |id, quorums| make_process(id, quorums, &options, keep_history, progress_interval))
        })
    }
}

impl Settings {
    /// Returns the URL to advertise to clients. It defaults to the `listen` address, with an unspecified IP replaced by
    /// the node's host in `--peers`. The error message is meant for the user.
    fn advertised_client_url(
        &self,
        advertise: Option<String>,
        scheme: &str,
        listen: SocketAddr,
    ) -> Result<String, String> {
        let peer_address = self.own_address.to_string();
        let default_address = match peer_address.rsplit_once(':') {
            Some((host, _)) if listen.ip().is_unspecified() => format!("{host}:{}", listen.port()),
            _ => listen.to_string(),
        };
        let url = advertise.unwrap_or(default_address);

        let (scheme, address) = url.split_once("://").unwrap_or((scheme, &url));
        match address.parse::<Address>() {
            Ok(address) if ["http", "https"].contains(&scheme) => Ok(format!("{scheme}://{address}")),
            _ => {
                Err(format!("cannot advertise {url:?}: expected HOST:PORT, optionally preceded by http:// or https://"))
            }
        }
    }

    /// Checks the etcd API's extra requirements on the options, and returns the address on which to listen for clients.
    fn client_listen_address(
        &self,
        from_flags: Option<UnresolvedClients>,
        from_file: Option<&str>,
    ) -> Result<SocketAddr, OptionsError> {
        if self.protocol != Protocol::Multi {
            return Err("the etcd API requires Multi-Paxos\nhelp: remove --protocol".into());
        }
        if self.id.0 == 0 {
            return Err("cannot use the node ID 0, which etcd clients interpret as a missing member\n\
                        help: number the nodes from 1"
                .into());
        }

        let from_file = from_file.map(str::parse).transpose();
        let from_file = from_file.map_err(|error| format!("invalid `clients` in the --config file: {error}"))?;

        // By default, nodes on one machine need different ports, whereas a node on its own machine uses etcd's port.
        let is_local = args::address(&self.own_address.to_string()).is_ok_and(|address| address.ip().is_loopback());
        let default_clients = if is_local { Clients::Examples } else { Clients::At(Clients::Examples.of(NodeId(1))) };
        let clients = match from_flags.or(from_file) {
            Some(unresolved) => unresolved.resolve()?,
            None => default_clients,
        };
        Ok(clients.of(self.id))
    }
}

/// Returns the client addresses and the `keep-history` option that the cluster in `directory` was last started with.
///
/// # Errors
///
/// Fails if the directory contains a cluster whose files are invalid. The error message is meant for the user.
pub fn stored_options(directory: &Path) -> Result<(Clients, bool), String> {
    let file = directory.join(DESCRIPTION_FILE);
    let file_options = if file.exists() { file::read(&file)? } else { file::Written::default() };
    let clients = file_options.clients.map_or(Ok(Clients::Examples), |text| text.parse());
    let clients = clients.map_err(|error| format!("invalid `clients` in {}: {error}", directory.display()))?;
    Ok((clients, file_options.keep_history))
}

/// Whether `directory` contains a cluster that runs a state machine other than the coordination service.
pub fn is_other_cluster(directory: &Path) -> bool {
    file::read(&directory.join(DESCRIPTION_FILE)).is_ok_and(|options| options.machine.as_deref() != Some(MACHINE))
}

impl Clients {
    /// Returns the address on which `node` serves clients.
    #[must_use]
    pub fn of(self, node: NodeId) -> SocketAddr {
        let number = u16::from(node.0);
        match self {
            // Nodes 2 to 6 use 22379 to 62379. The next multiple isn't a valid port, so node 7 uses 62380, and so on.
            Self::Examples if (2..=6).contains(&number) => {
                (Ipv4Addr::LOCALHOST, 10_000 * number + ETCD_CLIENT_PORT).into()
            }
            Self::Examples if number < 2 => (Ipv4Addr::LOCALHOST, ETCD_CLIENT_PORT).into(),
            Self::Examples => (Ipv4Addr::LOCALHOST, 60_000 + ETCD_CLIENT_PORT + number - 6).into(),
            Self::At(address) => address,
            Self::From(first) => (first.ip(), first.port().saturating_add(number.saturating_sub(1))).into(),
        }
    }
}

impl FromStr for Clients {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.parse::<UnresolvedClients>()?
            .resolve()
            .map_err(|(OptionsError::Invalid(message) | OptionsError::NotYetAvailable(message))| message)
    }
}

impl UnresolvedClients {
    fn resolve(&self) -> Result<Clients, OptionsError> {
        let address = resolve_address("--listen-clients", &self.address)?;
        Ok(if self.has_consecutive_ports { Clients::From(address) } else { Clients::At(address) })
    }
}

impl FromStr for UnresolvedClients {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let address: Address = text.strip_suffix('+').unwrap_or(text).parse()?;
        if address.port() == 0 {
            return Err("the port can't be 0, because clients need to know it".into());
        }
        Ok(Self { address, has_consecutive_ports: text.ends_with('+') })
    }
}

/// Uses the format that [`from_str`](Self::from_str) parses. The default is written as an empty string.
impl fmt::Display for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Examples => Ok(()),
            Self::At(address) => address.fmt(f),
            Self::From(first) => write!(f, "{first}+"),
        }
    }
}

/// The state machine's name, as it appears in `cluster.toml` and in the identity stored with the data.
pub const MACHINE: &str = crate::options::identity::COORDINATION_MACHINE;
/// The client port that IANA has assigned to etcd.
const ETCD_CLIENT_PORT: u16 = 2379;
