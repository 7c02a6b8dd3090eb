//! The options and the start of a node that serves the API of etcd. `paxos-etcd` has its process and its gRPC server.
//! The options are here, so that `cargo paxos etcd` can check and explain them before it builds that crate.

use std::{
    any::Any,
    fmt,
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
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
    client_port::{Port, Retention, Running, Start, Stop},
    flags::compaction::Compaction,
};
use crate::{
    Protocol,
    cluster::DESCRIPTION,
    node::settings::Settings,
    options::{
        args,
        problem::{Problem, resolved},
    },
    program::{
        client_port::Serve,
        flags::{Flags, Given, file},
        tools::backup::{Restore, SAVE, Save},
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
    /// Without --trusted-ca-file, any program that can reach that address can read and modify every key.
    #[command(after_help = NODE)]
    Node(Box<Node>),
    #[expect(missing_docs, reason = "clap takes the help from `Save`")]
    #[command(after_help = SAVE.replace("paxos backup", "paxos etcd backup").replace("cluster/n3", "etcd/n3   "))]
    #[command(mut_arg("cluster", |it| it.help("Cluster directory, or its cluster.toml [default: paxos-etcd]")))]
    Backup(Box<Save>),
    /// Create a new cluster's data from a backup, before starting its nodes
    ///
    /// Keys keep their revisions and leases. New revisions start far above all the old ones, which are treated as
    /// compacted. With --cluster and --new-cluster, this creates a whole cluster on this machine. For a cluster on
    /// several machines, run the command on each machine with its own --id and --data, and with the same file, --peers
    /// and --name. If the command is interrupted, run it again.
    #[command(after_help = RESTORE)]
    #[command(mut_arg("port", |it| it.long("peer-port").alias("port")))] // --port is always where clients connect
    Restore(Box<Restore>),
}

/// The commands of the first release. [`Commands`] has all.
#[derive(clap::Subcommand)]
pub enum Command {
    /// Run one node that serves the etcd API
    Node(Box<Node>),
    /// Load a file written by `etcdctl snapshot save` into a new cluster
    Restore {
        /// The saved file
        file: PathBuf,
        /// Cluster directory, containing cluster.toml
        #[arg(long, value_name = "DIR")]
        cluster: PathBuf,
    },
}

const NODE: &str = "Examples:
  To restart a stopped node of `cargo paxos etcd`, use the cluster's configuration file:
    cargo paxos etcd node --config paxos-etcd/cluster.toml --id 2
  To start the first of three machines for the first time:
    cargo paxos etcd node --config cluster.toml --id 1 --new-cluster
  Each machine needs this cluster.toml and the same key from `openssl rand -hex 32`:
    cluster = \"shop\"
    machine = \"etcd/1\"
    key = \"key\"
    clients = \"0.0.0.0:2379\"
    [peers]
    1 = \"10.0.0.1:2380\"
    2 = \"10.0.0.2:2380\"
    3 = \"10.0.0.3:2380\"

Exit code: 0 stopped on request, or removed from the cluster; 2 invalid arguments; 4 the node failed,
or a key, certificate or host in its options is not available yet.";

const RESTORE: &str = "Examples:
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
#[command(mut_arg("protocol", |it| it.hide(true)), mut_arg("record", |it| it.hide(true)))]
#[command(mut_arg("cert_file", |it| it.help("Serve clients only over TLS, using this PEM certificate")))]
#[command(mut_arg("trusted_ca_file", |it| it.help("Accept only clients with a certificate from one of these CAs")))]
#[command(mut_arg("client_cert_auth", |it| it.value_parser(["true", "false"]).help("Refuse to start without --trusted-ca-file")))]
#[command(mut_arg("peer_cert_file", |it| it.help("Use TLS between nodes with this certificate")))]
#[command(mut_arg("peer_key_file", |it| it.help("Private key for the peer certificate")))]
#[command(mut_arg("peer_trusted_ca_file", |it| it.help("CAs trusted to sign other nodes' certificates")))]
pub struct Node {
    /// Serve clients at this address. With HOST:PORT+, node 2 uses the next port, and so on [default: port 2379 on
    /// 127.0.0.1; if the peers are on this machine, node 2 uses 22379, node 3 uses 32379, …]
    #[arg(long = "listen-clients", alias = "clients", env = "PAXOS_CLIENTS", value_name = "ADDR")]
    clients: Option<NamedClients>,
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

/// Where nodes serve clients.
#[derive(Clone, Copy, Debug, Default)]
pub enum Clients {
    /// At the ports of etcd's examples for one machine.
    #[default]
    Examples,
    /// At this address.
    At(SocketAddr),
    /// Node 1 at this address, and the other nodes at the next ports.
    From(SocketAddr),
}

/// [`Clients`] before its host name is resolved.
#[derive(Clone)]
struct NamedClients {
    address: Address,
    is_first: bool,
}

impl Node {
    /// Runs the node like [`Node::run`](crate::Node::run). `make` creates its process, and gets the option
    /// `keep-history`.
    ///
    /// # Errors
    ///
    /// The same as for [`Node::run`](crate::Node::run), and if `start` fails.
    pub fn run<R: StoreNode>(
        self,
        make: fn(NodeId, Quorums, &Options, bool) -> R,
        start: Start,
    ) -> anyhow::Result<ExitCode> {
        let start = move |running, port: Port| {
            anyhow::ensure!(
                port.tls.is_none(),
                "this program doesn't support TLS for clients\nhelp: remove --cert-file"
            );
            let has_limit = port.retention().is_some_and(|retention| retention != Retention::All);
            anyhow::ensure!(!has_limit, "this program doesn't support --auto-compaction-retention");
            start(running)
        };
        self.run_with(move |id, quorums, options, keep_history, _| make(id, quorums, options, keep_history), start)
    }

    /// Like [`run`](Self::run), but `make` also gets the option [`Progress`], or zero, and `start` gets the [`Port`].
    ///
    /// # Errors
    ///
    /// The same as for [`run`](Self::run).
    pub fn run_with<R: StoreNode>(
        self,
        make: impl Fn(NodeId, Quorums, &Options, bool, Duration) -> R + Copy + Send + Sync + 'static,
        start: impl Fn(Running, Port) -> anyhow::Result<Box<dyn Any>> + Send + Sync + 'static,
    ) -> anyhow::Result<ExitCode> {
        let Self { clients, advertise, keep_history, compaction, progress, flags } = self;
        let retention = |given: &Given| {
            compaction.clone().or(given.compaction.clone()).retention(keep_history || given.keep_history)
        };
        let prepare = |settings: &Settings, given: &Given| {
            let listen = settings.client_address(clients, given.clients.as_deref())?;
            let tls = given.client_tls.clone();
            let scheme = if tls.is_some() { "https" } else { "http" };
            let advertised = settings.client_url(advertise.or_else(|| given.advertise.clone()), scheme, listen)?;
            Ok(Some(Serve {
                start: Box::new(start),
                tls,
                metrics: Arc::default(),
                warning: Arc::default(),
                leaders: Arc::default(),
                retention: retention(given)?,
                listen,
                advertised,
            }))
        };
        flags.run(Some(MACHINE), prepare, |host, given| {
            let options = host.settings.process_options();
            // With a retention, the server compacts as a client does.
            let keep_history = retention(given).map_err(crate::NodeError::Config)?.is_some();
            let progress = progress.watch_progress_notify_interval.or(given.progress).unwrap_or_default();
            host.run(move |id, quorums| make(id, quorums, &options, keep_history, progress))
        })
    }
}

impl Settings {
    /// The URL at which clients reach this node. The error is for the user.
    fn client_url(&self, given: Option<String>, scheme: &str, listen: SocketAddr) -> Result<String, String> {
        let own = self.own_address.to_string();
        let host = own.rsplit_once(':').filter(|_| listen.ip().is_unspecified());
        let default = host.map_or_else(|| listen.to_string(), |(host, _)| format!("{host}:{}", listen.port()));
        let url = given.unwrap_or(default);
        let (scheme, address) = url.split_once("://").unwrap_or((scheme, &url));
        match address.parse::<Address>() {
            Ok(address) if ["http", "https"].contains(&scheme) => Ok(format!("{scheme}://{address}")),
            _ => {
                Err(format!("cannot advertise {url:?}: expected HOST:PORT, optionally preceded by http:// or https://"))
            }
        }
    }

    /// Checks the options that only such a node has. The error is for the user.
    fn client_address(&self, given: Option<NamedClients>, written: Option<&str>) -> Result<SocketAddr, Problem> {
        if self.protocol != Protocol::Multi {
            return Err("the etcd API requires Multi-Paxos\nhelp: remove --protocol".into());
        }
        if self.id.0 == 0 {
            return Err("cannot use the node ID 0, which etcd clients interpret as a missing member\n\
                        help: number the nodes from 1"
                .into());
        }
        let written = written.map(str::parse).transpose();
        let written = written.map_err(|error| format!("invalid `clients` in the --config file: {error}"))?;
        let is_local = args::address(&self.own_address.to_string()).is_ok_and(|own| own.ip().is_loopback());
        let default = if is_local { Clients::Examples } else { Clients::At(Clients::Examples.of(NodeId(1))) };
        Ok(given.or(written).map_or(Ok(default), |named| named.resolved())?.of(self.id))
    }
}

/// Where the cluster in `directory` has served clients at its last start, and whether it has kept its history.
///
/// # Errors
///
/// If there is a cluster whose files are invalid. The error is for the user.
pub fn stored_options(directory: &Path) -> Result<(Clients, bool), String> {
    let file = directory.join(DESCRIPTION);
    let written = if file.exists() { file::read(&file)? } else { file::Written::default() };
    let clients = written.clients.map_or(Ok(Clients::Examples), |text| text.parse());
    Ok((
        clients.map_err(|error| format!("invalid `clients` in {}: {error}", directory.display()))?,
        written.keep_history,
    ))
}

/// Whether `directory` has a cluster with another state machine.
pub fn is_other_cluster(directory: &Path) -> bool {
    file::read(&directory.join(DESCRIPTION)).is_ok_and(|written| written.machine.as_deref() != Some(MACHINE))
}

impl Clients {
    /// The address of this node.
    #[must_use]
    pub fn of(self, node: NodeId) -> SocketAddr {
        let number = u16::from(node.0);
        match self {
            Self::Examples if (2..=6).contains(&number) => (Ipv4Addr::LOCALHOST, 10_000 * number + PORT).into(),
            Self::Examples if number < 2 => (Ipv4Addr::LOCALHOST, PORT).into(),
            Self::Examples => (Ipv4Addr::LOCALHOST, 60_000 + PORT + number - 6).into(),
            Self::At(address) => address,
            Self::From(first) => (first.ip(), first.port().saturating_add(number.saturating_sub(1))).into(),
        }
    }
}

impl FromStr for Clients {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        text.parse::<NamedClients>()?.resolved().map_err(|(Problem::Invalid(why) | Problem::NotYet(why))| why)
    }
}

impl NamedClients {
    fn resolved(&self) -> Result<Clients, Problem> {
        resolved("--listen-clients", &self.address).map(if self.is_first { Clients::From } else { Clients::At })
    }
}

impl FromStr for NamedClients {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let address: Address = text.strip_suffix('+').unwrap_or(text).parse()?;
        if address.port() == 0 {
            return Err("the port can't be 0, because clients need to know it".into());
        }
        Ok(Self { address, is_first: text.ends_with('+') })
    }
}

/// The text that [`from_str`](Self::from_str) reads. It is empty for the default.
impl fmt::Display for Clients {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Examples => Ok(()),
            Self::At(address) => address.fmt(f),
            Self::From(first) => write!(f, "{first}+"),
        }
    }
}

/// The name of the state machine, in `cluster.toml` and in the identity of the data.
pub const MACHINE: &str = crate::options::identity::COORDINATION;
/// The port that IANA has assigned to the clients of etcd.
const PORT: u16 = 2379;
