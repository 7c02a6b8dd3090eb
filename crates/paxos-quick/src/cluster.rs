//! `paxos cluster`: runs a cluster of node processes on this machine. This file validates the options and reports what
//! happens to the nodes, while `paxos_server::cluster` manages the processes.
//!
//! `paxos etcd` runs its cluster through this file too, with the extra settings in [`etcd::NodeSettings`].

use std::{net::SocketAddr, path::PathBuf, process::ExitCode};

use anyhow::Context as _;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;
use paxos_server::{
    Key, Protocol, Tls,
    cluster::{Cause, Events, LocalCluster, MAX_NODES, NodeEvent, Restarter, Supervisor},
    lines::on_stdout,
    tls::NodeFlags,
    tools::command_line::{STORE_DIRECTORY, any_case, cluster_directory, needs_leader, protocols},
};
use serde_json::{Value, json};

use crate::{
    checks::counted,
    output::{called, invalid, quoted},
};

pub(crate) mod etcd;

/// Run a cluster of node processes on this machine and restart any that fail
///
/// Each node is a `paxos node` process with its own data directory. The cluster directory also stores the members,
/// their addresses and the cluster key, so you can start the same cluster again later.
///
/// A node that fails is restarted, even after SIGKILL, but a node that you stop with SIGTERM stays down. Ctrl-C stops
/// all nodes without losing data. Use `paxos members` to add and remove nodes while the cluster is running.
///
/// With TLS, all nodes share one certificate, which must be valid for 127.0.0.1. The TLS options are saved in
/// cluster.toml.
#[derive(Default, clap::Args)]
// Ignore environment variables, because they usually specify a client's certificate.
#[command(after_help = EXAMPLES_HELP, mut_args(|option| option.env(None::<&str>)))]
pub(crate) struct Cluster {
    /// Number of nodes in a new cluster [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=i64::from(MAX_NODES)))]
    pub(crate) nodes: Option<u8>,
    /// Protocol for a new cluster [default: multi]
    #[arg(long, value_enum, value_name = "PROTOCOL")]
    protocol: Option<Protocol>,
    /// Cluster directory. For a new cluster, it must be new or empty
    #[arg(long = "cluster", default_value = STORE_DIRECTORY, value_name = "DIR", value_parser = cluster_directory())]
    pub(crate) data: PathBuf,
    /// Port of the first node in a new cluster. The other nodes use the following ports [default: free ports]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// Quorum system for a new cluster: majority, flexible:P1,P2, grid:COLUMNS, weighted:P1,P2:W,W,... or fast
    /// [default: whatever the protocol requires]
    #[arg(long, value_name = "RULE", value_parser = any_case::<Rule>)]
    quorums: Option<Rule>,
    /// Have the leader request votes from only as many nodes as it needs. Multi-Paxos only
    #[arg(long)]
    thrifty: bool,
    #[arg(long, help = needs_leader("Let the leader serve most reads without contacting other nodes"))]
    leases: bool,
    /// Serve each node's metrics over HTTP on a free port, in the Prometheus text format
    #[arg(long)]
    pub(crate) metrics: bool,
    /// Record each node's run in this directory, for `cargo paxos trace`. The files are named n1.run, n2.run, … and use
    /// the paxos-run/1 format. Use this option from the first time you start a new cluster
    #[arg(long, value_name = "DIR")]
    record: Option<PathBuf>,
    /// Print each event as one JSON object
    #[arg(long)]
    pub(crate) json: bool,
    /// Stop when stdin is closed, so that the cluster exits with the program that started it
    #[arg(long)]
    pub(crate) stop_with_stdin: bool,
    #[command(flatten)]
    tls: NodeFlags,
    /// The extra node settings when `paxos etcd` runs the cluster, or `None` for `paxos cluster`.
    #[arg(skip)]
    pub(crate) etcd: Option<etcd::NodeSettings>,
}

const EXAMPLES_HELP: &str = "Examples:
  cargo paxos cluster                                 run three nodes in ./paxos-cluster
  cargo paxos kv put colour blue                      write a value, from another terminal
  kill -9 PID                                         kill a node (the output shows its PID):
                                                      the cluster restarts it
  kill PID                                            stop a node: it stays down. To start it:
  cargo paxos node --config paxos-cluster/cluster.toml --id 2
  cargo paxos cluster --cluster five --nodes 5 --port 7001
  cargo paxos cluster --cluster five                  start the same five nodes again
  cargo paxos kv put --cluster five colour blue
  cargo paxos cluster --cluster raft --protocol raft  use Raft
  cargo paxos cluster --cluster cas --protocol cas    no log or leader: any node serves requests
  cargo paxos cluster --cluster two --nodes 5 --quorums flexible:4,2 --thrifty
                                                      two nodes decide, and four elect a leader
  cargo paxos cluster --cluster here --record runs    record the run. After it stops:
  cargo paxos trace runs/*.run --format script -o here.script

Exit code: 0 stopped on request; 2 invalid arguments; 4 the command failed.";

impl Cluster {
    /// Creates or opens the cluster and runs its nodes until the command is interrupted.
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        // Validate all options before writing anything, so that a rejected command leaves no files behind.
        let existing = LocalCluster::exists(&self.data).then(|| LocalCluster::open(&self.data)).transpose()?;
        existing.iter().try_for_each(LocalCluster::check_data)?;
        self.check_options(existing.as_ref()).map_err(invalid)?;
        let protocol = self.protocol.unwrap_or_default();
        let node_count = self.nodes.unwrap_or(DEFAULT_NODE_COUNT);
        let quorum_rule = self.quorums.unwrap_or(protocol.quorums());
        protocol.entry().allows(quorum_rule).map_err(invalid)?;

        let is_new = existing.is_none();
        if is_new {
            quorum_rule
                .of(NodeSet::first(node_count))
                .map_err(|problem| invalid(format_args!("cannot use --quorums '{quorum_rule}': {problem}")))?;
            if let Some(port) = self.port {
                LocalCluster::check_ports(node_count, port)?;
            }
            if let Some(directory) = &self.record {
                LocalCluster::check_recordings(node_count, directory)?;
            }
        }
        let tls = self.tls_settings(existing.as_ref()).map_err(invalid)?;
        let etcd_program = self.etcd.as_ref().map_or(Ok(None), |etcd| etcd.prepare(existing.as_ref(), node_count))?;

        // Open or create the cluster, and save its options.
        let events = Events::with_signals(self.stop_with_stdin)?;
        let _lock = LocalCluster::lock(&self.data)?;
        let mut cluster = match existing {
            Some(cluster) => cluster,
            None => {
                LocalCluster::create(self.machine_name(), &self.data, protocol, quorum_rule, node_count, self.port)?
            }
        };
        cluster.find_later_members()?; // `cluster.toml` may have missed a membership change
        let flags = [(self.metrics, "--metrics=127.0.0.1:0"), (self.thrifty, "--thrifty"), (self.leases, "--leases")];
        cluster.options = flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag.to_owned()).collect();
        cluster.options.extend(self.etcd.iter().flat_map(etcd::NodeSettings::node_options));
        cluster.store_options()?;
        if let Some(tls) = tls {
            cluster.store_tls(tls)?;
        }
        if let Some(directory) = &self.record {
            std::fs::create_dir_all(directory).with_context(|| format!("cannot create {}", directory.display()))?;
        }
        cluster.record.clone_from(&self.record);

        // Run the nodes, restarting any that fail.
        self.print_introduction(&cluster, is_new);
        let mut supervisor = Supervisor::new(cluster, events)?;
        supervisor.program = etcd_program.unwrap_or(supervisor.program);
        // If this program contains the etcd nodes itself, it runs them through its `etcd` subcommand.
        supervisor.subcommand = self.etcd.as_ref().and_then(|etcd| etcd.location.is_linked().then_some("etcd"));
        let mut restarter = Restarter::start(supervisor)?;
        loop {
            match restarter.next_event()? {
                NodeEvent::Interrupted => break,
                event => self.report_event(&event, &restarter.supervisor),
            }
        }

        // Shut down.
        let shutdown = restarter.stop();
        for (node, reason) in &shutdown.failed {
            self.print_event(
                "failed",
                json!({ "node": node.to_string(), "why": reason }),
                &format!("{node} has failed: {reason}"),
            );
        }
        let killed: Vec<_> = shutdown.killed.iter().map(NodeId::to_string).collect();
        let text = if !shutdown.failed.is_empty() {
            "All nodes have stopped, but some of them failed. Check their logs before you start the cluster again."
        } else if killed.is_empty() {
            "All nodes have stopped."
        } else {
            "All nodes have stopped. Some did not stop in time and were killed, but no data was lost."
        };
        self.print_event("stopped", json!({ "killed": killed }), text);
        Ok(ExitCode::SUCCESS)
    }

    /// Reads the TLS settings from the flags and from `cluster.toml`. The file is ignored for `paxos etcd`, whose nodes
    /// may be a separate program and check their own certificates.
    fn tls_settings(&self, existing: Option<&LocalCluster>) -> std::io::Result<Option<Tls>> {
        let key = existing.filter(|_| self.etcd.is_none()).and_then(|cluster| cluster.config().key);
        let saved_options = key.as_ref().and_then(Key::tls).map(Tls::options);
        if saved_options.is_some_and(|options| options.allow_plaintext) {
            crate::output::on_stderr(
                "warning: the nodes accept connections without TLS until you remove allow-plaintext from cluster.toml",
            );
        }
        self.tls.read(saved_options)
    }

    /// Returns the name of the state machine, or `None` for the key-value store.
    fn machine_name(&self) -> Option<&'static str> {
        self.etcd.as_ref().map(|_| paxos_server::etcd::MACHINE)
    }

    /// Checks that the options are compatible with each other and with the `existing` cluster, if there is one. The
    /// error is a message for the user.
    fn check_options(&self, existing: Option<&LocalCluster>) -> Result<(), String> {
        if let Some(cluster) = existing {
            self.check_unchanged(cluster)?;
        }

        let protocol = existing.map_or(self.protocol.unwrap_or_default(), |cluster| cluster.protocol);
        let conflict = if self.record.as_deref().is_some_and(|directory| directory.exists() && !directory.is_dir()) {
            "--record requires a directory, but this path is a file"
        } else if self.thrifty && protocol != Protocol::Multi {
            "--thrifty requires --protocol multi, because the other protocols always contact all nodes"
        } else if self.leases && !protocol.has_leader() {
            &format!(
                "--leases requires --protocol {}, because the other protocols have no leader",
                protocols(Protocol::has_leader)
            )
        } else {
            return Ok(());
        };
        Err(conflict.to_owned())
    }

    /// Checks that no option would change an existing cluster. The error is a message for the user.
    fn check_unchanged(&self, cluster: &LocalCluster) -> Result<(), String> {
        let size = cluster.members.len();
        let protocol = cluster.protocol;
        let quorum_rule = cluster.rule;
        let alternative = "or use another directory for --cluster";
        // `--nodes` may give either the current size or the size that the cluster was created with.
        let initial_size = cluster.quorums().map_or(size, |quorums| quorums.members().len());

        let problem = if cluster.machine.as_deref() != self.machine_name() {
            let mismatch = match cluster.machine.as_deref() {
                None => format!("is a key-value store\nhelp: start it with `{} cluster` if it is stopped", called()),
                Some(paxos_server::etcd::MACHINE) => {
                    format!("serves the etcd API\nhelp: start it with `{} etcd` if it is stopped", called())
                }
                Some(machine) => format!("runs the state machine {machine}\nhelp: start it with its own program"),
            };
            format!("{mismatch}, {alternative}")
        } else if self.nodes.is_some_and(|nodes| ![size, initial_size].contains(&usize::from(nodes))) {
            let members_hint = if protocol.has_leader() {
                format!("\nhelp: to add or remove nodes, use `{} members` while the cluster is running", called())
            } else {
                format!("\nnote: {} doesn't support membership changes", protocol.title())
            };
            format!("already has {}\nhelp: omit --nodes, {alternative}{members_hint}", counted(size, "node"))
        } else if self.protocol.is_some_and(|requested| requested != protocol) {
            let current_protocol = format!("uses --protocol {}", protocol.name());
            format!("{current_protocol}, and other protocols can't read its data\nhelp: omit --protocol, {alternative}")
        } else if self.quorums.is_some_and(|requested| requested != quorum_rule) {
            format!("was created with the quorum rule `{quorum_rule}`\nhelp: omit --quorums, {alternative}")
        } else if self.port.is_some() {
            "already has its ports\nhelp: omit --port, or change the addresses in cluster.toml".to_owned()
        } else {
            return Ok(());
        };
        Err(format!("the cluster in {} {problem}", self.data.display()))
    }

    /// Prints a description of the cluster that is about to start, and a command to try.
    fn print_introduction(&self, cluster: &LocalCluster, is_new: bool) {
        // JSON can't represent a path that isn't valid UTF-8, so `display` replaces any invalid bytes.
        let directory = cluster.directory.display().to_string();
        let protocol = cluster.protocol;
        let addresses: Vec<_> = cluster.members.values().map(SocketAddr::to_string).collect();

        let kind = if is_new { "a new cluster" } else { "the cluster" };
        let status_command = || format!("{} kv status --cluster {}", called(), quoted(&directory));
        let example_command = self.etcd.as_ref().map_or_else(status_command, |etcd| etcd.example_command(cluster));
        let count = counted(addresses.len(), "node");
        let title = protocol.title();
        let text = format!(
            "Starting {kind} of {count} in the directory {directory}, using {title}. \
             Press Ctrl-C to stop it.\nTry: {example_command}"
        );

        let fields = json!({
            "directory": directory, "new": is_new, "protocol": protocol.name(), "addresses": addresses,
        });
        self.print_event("cluster", fields, &text);
    }

    /// Tells the user what has happened to a node.
    fn report_event(&self, event: &NodeEvent, supervisor: &Supervisor) {
        let cluster = &supervisor.cluster;
        match event {
            NodeEvent::Ready { node, records, metrics } => {
                let address = cluster.members[node];
                let pid = supervisor.pid(*node).unwrap_or(0);
                let replay_note = if *records == 0 {
                    "empty write-ahead log".into()
                } else {
                    counted(records, "record") + " replayed"
                };
                let metrics_note =
                    metrics.map(|endpoint| format!(", metrics at http://{endpoint}/metrics")).unwrap_or_default();

                let mut fields = json!({
                    "node": node.to_string(), "address": address, "pid": pid, "records": records, "metrics": metrics,
                });
                let client_address = self.etcd.as_ref().map(|etcd| etcd.client_address(*node));
                if let Some(client_address) = client_address {
                    fields["clients"] = json!(client_address);
                }

                let address = client_address.unwrap_or(address);
                let text = format!("{node} is ready at {address}, process {pid}, {replay_note}{metrics_note}");
                self.print_event("ready", fields, &text);
            }
            NodeEvent::Stopped(node) if cluster.removed().contains(*node) => {
                self.print_event(
                    "removed",
                    json!({ "node": node.to_string() }),
                    &format!("{node} was removed and has stopped"),
                );
            }
            NodeEvent::Stopped(node) => {
                let text = format!("{node} was stopped on request and won't be restarted");
                self.print_event("stopped on purpose", json!({ "node": node.to_string() }), &text);
            }
            // The node can't be restarted. A protocol without a recovery rule gets its own advice, in the next arm.
            NodeEvent::MustStayDown { node, why: reason } if !cluster.lacks_recovery_rule(*node) => {
                let text = format!("{node} has stopped and won't be restarted: {reason}");
                self.print_event("stays away", json!({ "node": node.to_string(), "why": reason }), &text);
            }
            NodeEvent::MustStayDown { node, why: reason } => {
                let text = data_loss_message(cluster, *node);
                self.print_event("stays away", json!({ "node": node.to_string(), "why": reason }), &text);
            }
            NodeEvent::Failed { node, status, why: reason, times: failures } => {
                // If another program has taken the node's port, only the user can free it.
                let advice = (*failures >= MAX_REPORTED_FAILURES && cluster.cause(*node) == Cause::PortTaken).then(|| {
                    let address = cluster.members[node];
                    let config_file = cluster.description(); // `cluster.toml`
                    format!(
                        "another program is using {address}. Stop that program, or stop this cluster and change the \
                         address of {node} in {}",
                        config_file.display()
                    )
                });

                let separator = if reason.is_empty() { "" } else { ": " };
                let text = if *failures < MAX_REPORTED_FAILURES || reason.is_empty() {
                    format!("{node} has died ({status}) and will be restarted{separator}{reason}")
                } else if *failures == MAX_REPORTED_FAILURES {
                    let advice = advice.as_deref().unwrap_or(reason);
                    format!("{node} keeps failing to start, and further attempts won't be reported: {advice}")
                } else {
                    String::new() // an empty text isn't printed
                };

                let fields = json!({
                    "node": node.to_string(), "status": status.to_string(), "why": reason, "advice": advice,
                });
                self.print_event("died", fields, &text);
            }
            NodeEvent::Interrupted => {}
        }
    }

    /// Prints an event: its `fields` with `--json`, and otherwise its `text`, unless that is empty.
    fn print_event(&self, event: &str, mut fields: Value, text: &str) {
        if self.json {
            fields["event"] = event.into();
            on_stdout(fields);
        } else if !text.is_empty() {
            on_stdout(text);
        }
    }
}

/// Returns the message for a node that has lost its data, when its protocol has no way to recover it.
fn data_loss_message(cluster: &LocalCluster, node: NodeId) -> String {
    let title = cluster.protocol.title();
    let problem = format!("{node} has lost its data and must stay down permanently, because {title} can't recover it");
    let availability_note = "note: the cluster remains available as long as the other nodes form a quorum";

    let supports_membership_changes = cluster.protocol.has_leader();
    match (supports_membership_changes, cluster.members.len()) {
        (true, 1) => format!(
            "{problem}\nhelp: it was the only member, so restore a backup as a new cluster (see `{} restore --help`)",
            called()
        ),
        (true, _) => format!(
            "{problem}\n\
             {availability_note}\n\
             help: to replace it with a node that has a new ID, run `{} members replace {} NEW --cluster {}`. If too \
             few members remain to form a quorum, restore a backup as a new cluster instead",
            called(),
            node.0,
            quoted(&cluster.directory.display().to_string())
        ),
        (false, 1) => format!("{problem}\nhelp: it was the only member, so create a new cluster"),
        (false, _) => format!("{problem}\n{availability_note}"),
    }
}

const DEFAULT_NODE_COUNT: u8 = 3;

/// The number of consecutive failures with the same error after which a node is assumed to need the user's help. That
/// failure is reported with its reason, and later ones are reported only with `--json`.
const MAX_REPORTED_FAILURES: u32 = 4;
