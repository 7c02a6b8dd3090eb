//! `paxos etcd`: a cluster like that of `paxos cluster`, whose nodes are the program `paxos-etcd`.

use std::{
    env,
    net::{Ipv4Addr, SocketAddr, TcpListener},
    path::PathBuf,
    process::ExitCode,
};

use anyhow::Context as _;
use paxos_process::{NodeId, NodeSet};
use paxos_server::{
    IS_OPTIMISED,
    cluster::{LocalCluster, MAX_NODES},
    etcd::{Clients, Command},
};

use crate::{cluster::Cluster, output::called, whole};

/// Run a coordination service on Multi-Paxos, for etcdctl and the clients of etcd
///
/// The nodes serve keys with revisions, transactions, watches, leases, locks and elections, in version 3 of etcd's gRPC
/// API. Each node answers all requests. A node that fails is restarted. Ctrl-C stops all nodes, and no data is lost.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES, args_conflicts_with_subcommands = true)]
pub(crate) struct Etcd {
    #[command(subcommand)]
    command: Option<Command>,
    /// Directory of the cluster. A new cluster needs a new or empty directory
    #[arg(long, default_value = "paxos-etcd", value_name = "DIR")]
    data: PathBuf,
    /// Number of nodes of a new cluster [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=i64::from(MAX_NODES)))]
    nodes: Option<u8>,
    /// Port at which the first node serves clients. The other nodes use the next ports [default: 2379, 22379, 32379, …]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..=65_000))]
    port: Option<u16>,
    /// Build the nodes with optimisation. They are then many times as fast, but the first build takes a few minutes
    #[arg(long)]
    release: bool,
    /// Never compact the history without a request of a client. The store can then become full
    #[arg(long)]
    keep_history: bool,
    /// Each node serves its counters over HTTP at a free port, in the Prometheus text format
    #[arg(long)]
    metrics: bool,
    /// Print each event as one JSON object
    #[arg(long)]
    json: bool,
    /// Stop when stdin is closed, so that the cluster ends together with the program that started it
    #[arg(long)]
    stop_with_stdin: bool,
}

const EXAMPLES: &str = "Examples:
  cargo paxos etcd --data here              run three nodes. Then, in another terminal:
  etcdctl put colour blue
  etcdctl --endpoints 127.0.0.1:22379 watch colour
  etcdctl lock printer echo mine
  etcdctl endpoint status --cluster -w table
  cargo paxos etcd --data here --release    the same nodes with optimisation, for measurements
  cargo paxos etcd --data two --port 4001   a second cluster, at the ports 4001 to 4003

Exit code: 0 stopped on request; 2 invalid arguments; 4 the command failed.";

/// How the nodes of the cluster differ from those of the key-value store.
pub(crate) struct Nodes {
    clients: Clients,
    keep_history: bool,
    is_optimised: bool,
}

impl Etcd {
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        let Self { command, data, nodes, port, release, keep_history, metrics, json, stop_with_stdin } = self;
        if command.is_some() {
            return whole::replace_with(&program(IS_OPTIMISED)?, env::args_os().skip(2));
        }
        let clients = port.map_or(Clients::Examples, |port| Clients::From((Ipv4Addr::LOCALHOST, port).into()));
        let mut cluster = Cluster::default();
        cluster.etcd = Some(Nodes { clients, keep_history, is_optimised: release || IS_OPTIMISED });
        (cluster.data, cluster.nodes, cluster.metrics) = (data, nodes, metrics);
        (cluster.json, cluster.stop_with_stdin) = (json, stop_with_stdin);
        cluster.run()
    }
}

impl Nodes {
    /// Checks that the ports for clients are free, and returns the program of the nodes. A new cluster has `count` nodes.
    pub(crate) fn prepare(&self, existing: Option<&LocalCluster>, count: u8) -> anyhow::Result<PathBuf> {
        let nodes = existing.map_or(NodeSet::first(count), |cluster| cluster.members.keys().copied().collect());
        // If the cluster runs, its lock gives the better message.
        for address in
            nodes.iter().map(|node| self.address(node)).filter(|_| !existing.is_some_and(LocalCluster::is_running))
        {
            let advice = "if an etcd runs there, stop it. Or choose other ports with --port";
            TcpListener::bind(address).with_context(|| format!("cannot serve clients at {address}: {advice}"))?;
        }
        program(self.is_optimised)
    }

    /// The options of each node.
    pub(crate) fn options(&self) -> impl Iterator<Item = String> {
        let clients = matches!(self.clients, Clients::From(_)).then(|| format!("--clients={}", self.clients));
        clients.into_iter().chain(self.keep_history.then(|| "--keep-history".into()))
    }

    /// The address at which a node serves clients.
    pub(crate) fn address(&self, node: NodeId) -> SocketAddr {
        self.clients.of(node)
    }

    /// A command for the user to try.
    pub(crate) fn first_command(&self, cluster: &LocalCluster) -> String {
        let first = self.address(cluster.members.keys().next().copied().unwrap_or(NodeId(1)));
        let note =
            if self.is_optimised { "" } else { "\nThese nodes are not optimised. For measurements, add --release." };
        format!("etcdctl --endpoints {first} put colour blue{note}")
    }
}

/// The program `paxos-etcd`. An installed `paxos` uses the one beside it. Otherwise, cargo builds it.
fn program(is_optimised: bool) -> anyhow::Result<PathBuf> {
    let beside = env::current_exe().map(|this| this.with_file_name(format!("paxos-etcd{}", env::consts::EXE_SUFFIX)));
    if let Some(beside) =
        beside.ok().filter(|beside| called() == "paxos" && is_optimised == IS_OPTIMISED && beside.exists())
    {
        return Ok(beside);
    }
    let built = whole::build(if is_optimised { &whole::FAST_ETCD } else { &whole::ETCD });
    built.context("the nodes need the program paxos-etcd, which `cargo install --path crates/paxos-etcd` installs")
}
