//! `paxos cluster`: runs a cluster of node processes on this machine. The cluster itself is in `paxos_server::cluster`.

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
// The environment usually has the certificate of a client.
#[command(after_help = EXAMPLES, mut_args(|option| option.env(None::<&str>)))]
pub(crate) struct Cluster {
    /// Number of nodes in a new cluster [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=i64::from(MAX_NODES)))]
    pub(crate) nodes: Option<u8>,
    /// Protocol for a new cluster [default: multi]
    #[arg(long, value_enum, value_name = "PROTOCOL")]
    protocol: Option<Protocol>,
    /// Cluster directory. For a new cluster, it must be new or empty
    #[arg(long = "cluster", alias = "data", default_value = STORE_DIRECTORY, value_name = "DIR", value_parser = cluster_directory())]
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
    #[arg(long, value_name = "DIR", alias = "trace")]
    record: Option<PathBuf>,
    /// Print each event as one JSON object
    #[arg(long)]
    pub(crate) json: bool,
    /// Stop when stdin is closed, so that the cluster exits with the program that started it
    #[arg(long)]
    pub(crate) stop_with_stdin: bool,
    #[command(flatten)]
    tls: NodeFlags,
    /// For the command `etcd`.
    #[arg(skip)]
    pub(crate) etcd: Option<etcd::Nodes>,
}

const EXAMPLES: &str = "Examples:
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
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        // All options are checked before anything is written, so that a refused command leaves nothing behind.
        let existing = LocalCluster::exists(&self.data).then(|| LocalCluster::open(&self.data)).transpose()?;
        existing.iter().try_for_each(LocalCluster::check_data)?;
        self.check(existing.as_ref()).map_err(invalid)?;
        let (protocol, nodes) = (self.protocol.unwrap_or_default(), self.nodes.unwrap_or(3));
        let rule = self.quorums.unwrap_or(protocol.quorums());
        protocol.entry().allows(rule).map_err(invalid)?;
        let is_new = existing.is_none();
        if is_new {
            rule.of(NodeSet::first(nodes))
                .map_err(|problem| invalid(format_args!("cannot use --quorums '{rule}': {problem}")))?;
            self.port.map_or(Ok(()), |port| LocalCluster::check_ports(nodes, port))?;
        }
        let tls = self.certificates(existing.as_ref()).map_err(invalid)?;
        let program = self.etcd.as_ref().map_or(Ok(None), |etcd| etcd.prepare(existing.as_ref(), nodes))?;
        let events = Events::with_signals(self.stop_with_stdin)?;
        let _lock = LocalCluster::lock(&self.data)?;
        let mut cluster = match existing {
            Some(cluster) => cluster,
            None => LocalCluster::create_for(self.machine(), &self.data, protocol, rule, nodes, self.port)?,
        };
        cluster.find_later_members()?;
        let options = [(self.metrics, "--metrics=127.0.0.1:0"), (self.thrifty, "--thrifty"), (self.leases, "--leases")];
        cluster.options = options.into_iter().filter(|(set, _)| *set).map(|(_, option)| option.to_owned()).collect();
        cluster.options.extend(self.etcd.iter().flat_map(etcd::Nodes::options));
        cluster.store_options()?;
        tls.map_or(Ok(()), |tls| cluster.store_tls(tls))?;
        if let Some(directory) = &self.record {
            std::fs::create_dir_all(directory).with_context(|| format!("cannot create {}", directory.display()))?;
        }
        cluster.record.clone_from(&self.record);
        self.introduce(&cluster, is_new);
        let mut supervisor = Supervisor::new(cluster, events)?;
        supervisor.program = program.unwrap_or(supervisor.program);
        supervisor.subcommand = self.etcd.as_ref().and_then(|etcd| etcd.code.is_linked().then_some("etcd"));
        let mut nodes = Restarter::start(supervisor)?;
        loop {
            match nodes.next_event()? {
                NodeEvent::Interrupted => break,
                event => self.report(&event, &nodes.supervisor),
            }
        }
        let unstopped = nodes.stop();
        for (node, why) in &unstopped.failed {
            self.tell("failed", json!({ "node": node.to_string(), "why": why }), &format!("{node} has failed: {why}"));
        }
        let killed: Vec<_> = unstopped.killed.iter().map(NodeId::to_string).collect();
        let text = if !unstopped.failed.is_empty() {
            "All nodes have stopped, but some of them failed. Check their logs before you start the cluster again."
        } else if killed.is_empty() {
            "All nodes have stopped."
        } else {
            "All nodes have stopped. Some did not stop in time and were killed, but no data was lost."
        };
        self.tell("stopped", json!({ "killed": killed }), text);
        Ok(ExitCode::SUCCESS)
    }

    /// The certificates of the flags and of `cluster.toml`. The nodes of `etcd` can be another program, and check their
    /// own.
    fn certificates(&self, existing: Option<&LocalCluster>) -> std::io::Result<Option<Tls>> {
        let key = existing.filter(|_| self.etcd.is_none()).and_then(|cluster| cluster.config().key);
        let written = key.as_ref().and_then(Key::tls).map(Tls::options);
        if written.is_some_and(|options| options.allow_plaintext) {
            crate::output::on_stderr(
                "warning: the nodes accept connections without TLS until you remove allow-plaintext from cluster.toml",
            );
        }
        self.tls.read(written)
    }

    /// The name of the state machine, if it is not the key-value store.
    fn machine(&self) -> Option<&'static str> {
        self.etcd.as_ref().map(|_| paxos_server::etcd::MACHINE)
    }

    /// Checks that all options can be used. `existing` is the cluster in the directory, if there is one. The error is
    /// for the user.
    fn check(&self, existing: Option<&LocalCluster>) -> Result<(), String> {
        existing.map_or(Ok(()), |cluster| self.check_unchanged(cluster))?;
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

    /// Checks that no option would change an existing cluster. The error is for the user.
    fn check_unchanged(&self, cluster: &LocalCluster) -> Result<(), String> {
        let (size, protocol, rule) = (cluster.members.len(), cluster.protocol, cluster.rule);
        let other = "or use another directory for --cluster";
        let first = cluster.quorums().map_or(size, |first| first.members().len());
        let change = if cluster.machine.as_deref() != self.machine() {
            let start = match cluster.machine.as_deref() {
                None => format!("is a key-value store\nhelp: start it with `{} cluster` if it is stopped", called()),
                Some(paxos_server::etcd::MACHINE) => {
                    format!("serves the etcd API\nhelp: start it with `{} etcd` if it is stopped", called())
                }
                Some(machine) => format!("runs the state machine {machine}\nhelp: start it with its own program"),
            };
            format!("{start}, {other}")
        } else if self.nodes.is_some_and(|nodes| ![size, first].contains(&usize::from(nodes))) {
            let members = if protocol.has_leader() {
                format!("\nhelp: to add or remove nodes, use `{} members` while the cluster is running", called())
            } else {
                format!("\nnote: {} doesn't support membership changes", protocol.title())
            };
            format!("already has {}\nhelp: omit --nodes, {other}{members}", counted(size, "node"))
        } else if self.protocol.is_some_and(|wanted| wanted != protocol) {
            let uses = format!("uses --protocol {}", protocol.name());
            format!("{uses}, and other protocols can't read its data\nhelp: omit --protocol, {other}")
        } else if self.quorums.is_some_and(|wanted| wanted != rule) {
            format!("was created with the quorum rule `{rule}`\nhelp: omit --quorums, {other}")
        } else if self.port.is_some() {
            "already has its ports\nhelp: omit --port, or change the addresses in cluster.toml".to_owned()
        } else {
            return Ok(());
        };
        Err(format!("the cluster in {} {change}", self.data.display()))
    }

    fn introduce(&self, cluster: &LocalCluster, is_new: bool) {
        // A path that is not UTF-8 cannot be in JSON, so its other bytes are replaced.
        let (directory, protocol) = (cluster.directory.display().to_string(), cluster.protocol);
        let addresses: Vec<_> = cluster.members.values().map(SocketAddr::to_string).collect();
        let kind = if is_new { "a new cluster" } else { "the cluster" };
        let status = || format!("{} kv status --cluster {}", called(), quoted(&directory));
        let next = self.etcd.as_ref().map_or_else(status, |etcd| etcd.first_command(cluster));
        let (count, title) = (counted(addresses.len(), "node"), protocol.title());
        let text = format!(
            "Starting {kind} of {count} in the directory {directory}, using {title}. \
             Press Ctrl-C to stop it.\nTry: {next}"
        );
        let fields = json!({
            "directory": directory, "new": is_new, "protocol": protocol.name(), "addresses": addresses,
        });
        self.tell("cluster", fields, &text);
    }

    fn report(&self, event: &NodeEvent, supervisor: &Supervisor) {
        let cluster = &supervisor.cluster;
        match event {
            NodeEvent::Ready { node, records, metrics } => {
                let (address, pid) = (cluster.members[node], supervisor.pid(*node).unwrap_or(0));
                let replayed = if *records == 0 {
                    "empty write-ahead log".into()
                } else {
                    counted(records, "record") + " replayed"
                };
                let counters = metrics.map(|at| format!(", metrics at http://{at}/metrics")).unwrap_or_default();
                let mut fields = json!({
                    "node": node.to_string(), "address": address, "pid": pid, "records": records, "metrics": metrics,
                });
                let clients = self.etcd.as_ref().map(|etcd| etcd.address(*node));
                clients.iter().for_each(|clients| fields["clients"] = json!(clients));
                let address = clients.unwrap_or(address);
                let text = format!("{node} is ready at {address}, process {pid}, {replayed}{counters}");
                self.tell("ready", fields, &text);
            }
            NodeEvent::Stopped(node) if cluster.removed().contains(*node) => {
                self.tell(
                    "removed",
                    json!({ "node": node.to_string() }),
                    &format!("{node} was removed and has stopped"),
                );
            }
            NodeEvent::Stopped(node) => {
                let text = format!("{node} was stopped on request and won't be restarted");
                self.tell("stopped on purpose", json!({ "node": node.to_string() }), &text);
            }
            NodeEvent::MustStayDown { node, why } if cluster.cause(*node) != Cause::NoRecovery => {
                let text = format!("{node} has stopped and won't be restarted: {why}");
                self.tell("stays away", json!({ "node": node.to_string(), "why": why }), &text);
            }
            NodeEvent::MustStayDown { node, why } => {
                let text = without_recovery(cluster, *node);
                self.tell("stays away", json!({ "node": node.to_string(), "why": why }), &text);
            }
            NodeEvent::Failed { node, status, why, times } => {
                // If another program uses the port of the node, only the user can free it.
                let advice = (HOPELESS <= *times && cluster.cause(*node) == Cause::PortTaken).then(|| {
                    let (address, file) = (cluster.members[node], cluster.description());
                    format!(
                        "another program is using {address}. Stop that program, or stop this cluster and change the \
                         address of {node} in {}",
                        file.display()
                    )
                });
                let colon = if why.is_empty() { "" } else { ": " };
                let text = if *times < HOPELESS || why.is_empty() {
                    format!("{node} has died ({status}) and will be restarted{colon}{why}")
                } else if *times == HOPELESS {
                    let advice = advice.as_deref().unwrap_or(why);
                    format!("{node} keeps failing to start, and further attempts won't be reported: {advice}")
                } else {
                    String::new()
                };
                let fields = json!({
                    "node": node.to_string(), "status": status.to_string(), "why": why, "advice": advice,
                });
                self.tell("died", fields, &text);
            }
            NodeEvent::Interrupted => {}
        }
    }

    /// Prints an event as JSON or as text. An empty text is not printed.
    fn tell(&self, event: &str, mut fields: Value, text: &str) {
        if self.json {
            fields["event"] = event.into();
            on_stdout(fields);
        } else if !text.is_empty() {
            on_stdout(text);
        }
    }
}

/// The report about a node that has lost its data, if the protocol has no recovery rule.
fn without_recovery(cluster: &LocalCluster, node: NodeId) -> String {
    let title = cluster.protocol.title();
    let lost = format!("{node} has lost its data and must stay down permanently, because {title} can't recover it");
    let available = "note: the cluster remains available as long as the other nodes form a quorum";
    match (cluster.protocol.has_leader(), cluster.members.len()) {
        (true, 1) => format!(
            "{lost}\nhelp: it was the only member, so restore a backup as a new cluster (see `{} restore --help`)",
            called()
        ),
        (true, _) => format!(
            "{lost}\n\
             {available}\n\
             help: to replace it with a node that has a new ID, run `{} members replace {} NEW --cluster {}`. If too \
             few members remain to form a quorum, restore a backup as a new cluster instead",
            called(),
            node.0,
            quoted(&cluster.directory.display().to_string())
        ),
        (false, 1) => format!("{lost}\nhelp: it was the only member, so create a new cluster"),
        (false, _) => format!("{lost}\n{available}"),
    }
}

/// After this many failures in a row with the same error message, the user must help. This failure gets a message with
/// the reason, and later ones get no message, except with --json.
const HOPELESS: u32 = 4;
