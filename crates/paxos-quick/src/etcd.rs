//! `paxos etcd`: runs a local cluster of the etcd-compatible coordination service in the `paxos-etcd` crate. This file
//! translates the options, and `cluster.rs` runs the cluster just as it does for `paxos cluster`.

use std::{net::Ipv4Addr, path::PathBuf, process::ExitCode};

use paxos_server::{
    IS_OPTIMISED,
    cluster::MAX_NODES,
    etcd::{Clients, Commands, Compaction, Progress, stored_options},
    tools::command_line::{ETCD_DIRECTORY, cluster_directory},
};

use crate::{
    cluster::{
        Cluster,
        etcd::{EtcdLocation, NodeSettings},
    },
    output::invalid,
};

/// Run a coordination service on Multi-Paxos, for etcdctl and other etcd clients
///
/// The nodes provide keys with revisions, transactions, watches, leases, locks and elections through version 3 of
/// etcd's gRPC API. Any node can serve any request, and a node that fails is restarted. Ctrl-C stops all nodes without
/// losing data.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES_HELP, args_conflicts_with_subcommands = true)]
pub(crate) struct Etcd {
    #[command(subcommand)]
    command: Option<Commands>,
    /// Cluster directory. For a new cluster, it must be new or empty
    #[arg(long = "cluster", default_value = ETCD_DIRECTORY, value_name = "DIR", value_parser = cluster_directory())]
    data: PathBuf,
    /// Number of nodes in a new cluster [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=i64::from(MAX_NODES)))]
    nodes: Option<u8>,
    /// Client port of the first node. The other nodes use the following ports [default: the same as last time, or 2379,
    /// 22379, 32379, …]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..=65_000))]
    port: Option<u16>,
    /// Build the nodes with optimisations. They run many times faster, but the first build takes several minutes. An
    /// installed `paxos` already contains optimised nodes and ignores this option
    #[arg(long)]
    release: bool,
    /// Compact the history only when a client requests it, which means that the store can fill up. This option stays in
    /// effect on later starts until you remove it from options.toml
    #[arg(long)]
    keep_history: bool,
    #[command(flatten)]
    compaction: Compaction,
    #[command(flatten)]
    progress: Progress,
    /// Serve each node's metrics over HTTP on a free port, in the Prometheus text format
    #[arg(long)]
    metrics: bool,
    /// Print each event as one JSON object
    #[arg(long)]
    json: bool,
    /// Stop when stdin is closed, so that the cluster exits with the program that started it
    #[arg(long)]
    stop_with_stdin: bool,
}

const EXAMPLES_HELP: &str = "Examples:
  cargo paxos etcd                          run three nodes. Then, in another terminal:
  etcdctl put colour blue
  etcdctl --endpoints 127.0.0.1:22379 watch colour
  etcdctl lock printer echo mine
  etcdctl endpoint status --cluster -w table
  cargo paxos etcd --release                 the same nodes, optimised for benchmarking
  cargo paxos etcd --cluster two --port 4001  a second cluster, on ports 4001 to 4003

Exit code: 0 stopped on request; 2 invalid arguments; 4 the command failed.";

impl Etcd {
    /// Runs the subcommand if there is one, and the cluster otherwise. `location` says which program contains the
    /// nodes.
    pub(crate) fn run(self, location: EtcdLocation) -> anyhow::Result<ExitCode> {
        let Self {
            command,
            data,
            nodes,
            port,
            release,
            keep_history,
            compaction,
            progress,
            metrics,
            json,
            stop_with_stdin,
        } = self;

        if let Some(command) = command {
            // Skip the program's name and `etcd`.
            return location.run(command, 2);
        }

        // Combine the flags with the options that were saved when the cluster last ran.
        let (saved_addresses, saved_keep_history) = stored_options(&data).map_err(invalid)?;
        let keep_history = keep_history || saved_keep_history;
        let mut node_options = compaction.for_nodes(&data, keep_history).map_err(invalid)?;
        node_options.extend(progress.for_nodes(&data).map_err(invalid)?);
        let client_addresses = port.map_or(saved_addresses, |port| Clients::From((Ipv4Addr::LOCALHOST, port).into()));
        // `--release` has no effect if the nodes are linked into this program, because nothing is built then.
        let is_optimised = IS_OPTIMISED || (release && !location.is_linked());

        let mut cluster = Cluster::default();
        cluster.etcd =
            Some(NodeSettings { client_addresses, keep_history, options: node_options, location, is_optimised });
        cluster.data = data;
        cluster.nodes = nodes;
        cluster.metrics = metrics;
        cluster.json = json;
        cluster.stop_with_stdin = stop_with_stdin;
        cluster.run()
    }
}
