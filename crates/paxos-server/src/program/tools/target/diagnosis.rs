//! Explains why a command got no result from its cluster, and what the user can do about it.
//!
//! The command's own error says what happened at each node and whether the request may have been executed. The advice
//! depends on the nodes' current state, so they are inspected once more after the failure.

use std::{
    fmt::Display,
    path::Path,
    time::{Duration, Instant},
};

use paxos_host::readiness::tolerated;
use paxos_kv::{
    Ask, Reply,
    client::{Config, Error},
    members::Configuration,
};
use paxos_node::{ClientError, Mismatch};
use paxos_process::{NodeId, NodeSet};

use super::{Discovery, Target};
use crate::{
    Inspection,
    backup::BackupError,
    cluster::{Cause, LocalCluster},
    operator::{
        formatting::{clause, each_inspected},
        inspect::{Inspected, ask, inspect_members, leader, node_timeout, responding_nodes},
    },
    options::{
        args::{called, quoted},
        identity::{COORDINATION_MACHINE, program_of},
    },
    program::tools::{
        command_line::{ETCD_DIRECTORY, STORE_DIRECTORY},
        output::{Reported, invalid},
    },
};

/// The kind of operation that a command attempted, which determines the alternatives that can be suggested.
#[derive(Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Purpose {
    /// A read by a command that supports `--stale`.
    Read,
    /// A read with `--stale`, which needs only one node if the store has a log.
    StaleRead,
    /// A write, which would be executed again if the command were repeated.
    Write,
    /// A backup of the whole cluster (`None`) or of a single node.
    Backup(Option<NodeId>),
    /// A leadership transfer to this node.
    Transfer(NodeId),
    /// A membership change.
    Change,
    /// Listing the members. That command itself explains how to recover from a lost quorum.
    Members,
    /// A restore into a running cluster. This command has no `--deadline`.
    Restore,
    /// Anything else.
    Other,
}

impl Target {
    /// Reports a failed client request, with advice.
    pub fn unanswered_for(&self, purpose: Purpose, error: &Error, mismatch: Option<Mismatch>) -> Reported {
        let (outcome, help) = match purpose {
            Purpose::Write => (
                "the write may have been executed, or may still be executed later",
                "\nhelp: running this command again could execute the write twice, so read the key first",
            ),
            Purpose::Change => {
                ("the membership may have changed, or may still change", "\nhelp: it is safe to run this command again")
            }
            _ => ("the request may have been executed", ""),
        };

        match error {
            Error::Failed(_) => self.failed(error, /* is_outcome_unknown */ false),
            Error::NotDone(reason) if purpose == Purpose::Change => {
                self.unavailable(purpose, format_args!("the membership was not changed: {reason}"), mismatch)
            }
            Error::NotDone(_) => self.unavailable(purpose, error, mismatch),
            Error::Unknown(reason) => {
                let lines = self
                    .diagnose(purpose, |diagnosis| [diagnosis.silent_address_notes(), diagnosis.remedies()].concat());
                let problem = self.advice(reason);
                self.failed(
                    format_args!("the outcome is unknown: {problem}\nnote: {outcome}{}{help}", trailing_lines(&lines)),
                    /* is_outcome_unknown */ true,
                )
            }
        }
    }

    /// Reports a request that definitely wasn't executed, with advice.
    pub fn unavailable(&self, purpose: Purpose, problem: impl Display, mismatch: Option<Mismatch>) -> Reported {
        let lines = self.diagnose(purpose, |diagnosis| {
            let retry = diagnosis.retry_advice().filter(|_| mismatch.is_none());
            [diagnosis.silent_address_notes(), diagnosis.remedies(), retry.into_iter().collect()].concat()
        });
        self.not_done(format_args!("{problem}{}", trailing_lines(&lines)), mismatch)
    }

    /// Describes the state of each node and gives advice, for a command that counts its failed requests instead of
    /// reporting each one. Returns no lines if the cluster is available.
    pub fn trouble(&self) -> Vec<String> {
        self.diagnose(Purpose::Other, |diagnosis| {
            let remedies = diagnosis.remedies();
            if remedies.is_empty() {
                return remedies;
            }
            let node_states = format!("note: {}", each_inspected(diagnosis.inspections));
            [vec![node_states], diagnosis.silent_address_notes(), remedies].concat()
        })
    }

    /// Returns lines of advice for a command that has inspected the nodes itself and found no leader.
    pub fn remedies(
        &self,
        purpose: Purpose,
        config: &Config,
        inspections: &Inspected,
        members: Option<&Configuration>,
    ) -> Vec<String> {
        let Some(discovery) = self.options.context.discovery.get() else { return Vec::new() };
        let diagnosis = Diagnosis { target: self, discovery, purpose, config, inspections, members };

        let mut lines = diagnosis.remedies();
        if purpose != Purpose::Members && diagnosis.has_quorum() && !diagnosis.is_leaderless() {
            lines.push("help: if the leader has just failed, try again in a moment".into());
        }
        lines
    }

    /// Inspects the nodes and passes the result to `advise`. Returns no lines if the cluster was never found.
    fn diagnose(&self, purpose: Purpose, advise: impl FnOnce(&Diagnosis<'_>) -> Vec<String>) -> Vec<String> {
        let Some(discovery) = self.options.context.discovery.get() else { return Vec::new() };
        let mut config = discovery.cluster.config.clone();

        // The command's own deadline has usually passed by now, so don't wait long for nodes that hang.
        let deadline = Instant::now() + (config.deadline / 10).clamp(MIN_INSPECTION_TIMEOUT, 2 * node_timeout(&config));
        let (inspections, members) = inspect_members(&mut config, deadline);

        advise(&Diagnosis {
            target: self,
            discovery,
            purpose,
            config: &config,
            inspections: &inspections,
            members: members.as_ref(),
        })
    }

    /// Reports that the user hasn't specified a cluster, and that the default one is missing or doesn't apply.
    pub(super) fn report_no_cluster(&self) -> Reported {
        let context = &self.options.context;
        let help = if self.options.has_default_cluster {
            let command = if context.is_for_etcd { "etcd" } else { "cluster" };
            format!("run `{} {command}` in this directory, or pass `--cluster DIR` or `--to ADDR`", called())
        } else if context.needs_addresses {
            "--name and --key apply only to nodes that you specify with `--to ADDR`".into()
        } else {
            let note =
                |variable| format!("\nnote: the default cluster directory is not used because {variable} is set");
            format!("pass `--cluster DIR` or `--to ADDR`{}", context.env_variables.iter().map(note).collect::<String>())
        };
        invalid(format_args!("no cluster specified\nhelp: {help}"))
    }

    /// Returns a help line to append to an error if a node belongs to a cluster with a different name.
    pub(super) fn mismatch_help(&self, mismatch: Option<Mismatch>) -> String {
        match (mismatch, self.description()) {
            (Some(Mismatch::Name), None) => {
                "\nhelp: if these are the right nodes, specify their cluster's name with --name".into()
            }
            (Some(Mismatch::Name), Some(file)) => {
                format!("\nhelp: check the `cluster` setting and the addresses in {}", file.display())
            }
            _ => String::new(),
        }
    }
}

/// The state of a cluster after a command has failed.
struct Diagnosis<'a> {
    target: &'a Target,
    discovery: &'a Discovery,
    purpose: Purpose,
    config: &'a Config,
    /// Each node's status, or the error from querying it.
    inspections: &'a Inspected,
    /// The current membership, if a node has reported it.
    members: Option<&'a Configuration>,
}

impl Diagnosis<'_> {
    /// Returns a note for each address at which no node was identified. The command's own error doesn't mention these
    /// addresses.
    fn silent_address_notes(&self) -> Vec<String> {
        self.discovery.cluster.silent.iter().map(|(address, reason)| format!("note: {address}: {reason}")).collect()
    }

    /// Explains what is wrong with the cluster, how to fix it, and what works in the meantime.
    fn remedies(&self) -> Vec<String> {
        if self.is_unsupported() {
            return vec![match self.purpose {
                Purpose::Backup(_) => format!("note: {}", BackupError::Protocol),
                _ => "note: this command works only with Multi-Paxos and Raft, and this store has no leader".into(),
            }];
        }

        let running_nodes = responding_nodes(self.inspections);
        if running_nodes.is_empty() {
            return self.no_nodes_advice();
        }

        let has_quorum = self.has_quorum();
        // If the cluster is available, only a command that needs one particular node gets advice.
        if has_quorum && leader(self.inspections).is_some() {
            let (Purpose::Backup(Some(node)) | Purpose::Transfer(node)) = self.purpose else { return Vec::new() };
            return self.restart_advice(self.down_nodes().intersection(NodeSet::only(node)));
        }

        let mut lines = Vec::new();
        if !has_quorum {
            let recovering_nodes = self.stuck_in_recovery();
            lines.push(if recovering_nodes.is_empty() {
                format!(
                    "note: only {}, which is not enough for a quorum",
                    clause(running_nodes, "is available", "are available")
                )
            } else {
                format!(
                    "note: {} and can't vote until all other nodes are running. The remaining nodes are not enough \
                     for a quorum",
                    clause(recovering_nodes, "has lost its data", "have lost their data")
                )
            });
        }

        lines.extend(self.restart_advice(self.down_nodes()));
        if !has_quorum && self.members.is_some() && self.purpose != Purpose::Members {
            lines.push(
                self.target
                    .advice("help: if the other nodes are gone permanently, `paxos members` shows how to recover"),
            );
        }
        lines.extend(self.single_node_advice());
        lines
    }

    /// Suggests retrying if enough nodes are running to serve the request.
    fn retry_advice(&self) -> Option<String> {
        let may_succeed = match self.purpose {
            Purpose::Backup(Some(_)) | Purpose::Transfer(_) | Purpose::Restore => false,
            Purpose::StaleRead if !self.is_leaderless() => !responding_nodes(self.inspections).is_empty(),
            _ => self.has_quorum() && !self.is_unsupported(),
        };

        may_succeed.then(|| {
            self.target.advice(
                "help: try again in a moment or with a longer --deadline; `paxos kv status` shows the state of each \
                 node",
            )
        })
    }

    /// Returns the advice for when no node could be inspected.
    fn no_nodes_advice(&self) -> Vec<String> {
        let errors = || self.inspections.values().filter_map(|result| result.as_ref().err());
        if self.discovery.was_rejected || !errors().all(is_no_response) {
            return self.rejection_advice();
        }

        let are_all_unreachable = errors().all(|error| matches!(error, ClientError::Unreachable(_)));
        let mut lines = match self.local_cluster() {
            Some(local) => match start_command(local).filter(|_| are_all_unreachable && !local.is_running()) {
                Some(command) => vec![format!("help: the cluster is not running; start it with `{command}`")],
                None => self.restart_advice(self.down_nodes()),
            },
            None => {
                let source = self.target.description().map_or("--to".into(), |file| file.display().to_string());
                vec![
                    "help: check that the nodes are running and that you can reach them".into(),
                    format!("help: if they have moved or been replaced, put a current member's address in {source}"),
                ]
            }
        };

        let variable = if self.discovery.cluster.by_address { "PAXOS_TO" } else { "PAXOS_DIR" };
        if self.target.options.context.env_variables.contains(&variable) {
            lines.push(format!("note: this cluster was selected by {variable}"));
        }

        // A node that hangs still holds the lock on its data directory.
        if matches!(self.purpose, Purpose::Backup(_)) && (are_all_unreachable || self.local_cluster().is_none()) {
            let data_dir = self.local_cluster().and_then(|local| {
                local.members.keys().map(|node| local.data(*node)).find(|directory| directory.is_dir())
            });
            let data_dir = data_dir.map_or("DIR".into(), |data_dir| quoted_path(&data_dir));
            lines.push(format!(
                "help: to back up a stopped node, which may lack acknowledged writes, pass `--data {data_dir}`"
            ));
        }
        lines
    }

    /// Returns the advice for when something is running at one of the addresses but rejects this command.
    fn rejection_advice(&self) -> Vec<String> {
        let rejection_reasons = || {
            self.inspections.values().filter_map(|result| match result {
                Err(ClientError::Refused(reason)) => Some(reason),
                _ => None,
            })
        };

        let mut lines = Vec::new();
        if self.purpose == Purpose::Backup(None) && rejection_reasons().next().is_some() {
            // The backup's own error mentions only one node.
            lines.push(format!("note: {}", each_inspected(self.inspections)));
        }
        if rejection_reasons()
            .chain(self.discovery.cluster.silent.values())
            .any(|reason| reason.contains(KEY_REJECTION_TEXT))
        {
            lines.push(match self.target.description() {
                Some(file) => format!("help: check the `key` setting and the addresses in {}", file.display()),
                None if self.target.key().is_none() => "help: pass --key with the key file that the nodes use".into(),
                None => "help: pass --key with the key file that the nodes use, or omit it if they use none".into(),
            });
        }
        lines
    }

    /// Whether the store's protocol is known to have no leader.
    fn is_leaderless(&self) -> bool {
        self.discovery.cluster.local.as_ref().is_some_and(|local| !local.protocol.has_leader())
            || self.inspections.values().flatten().any(|inspection| inspection.status.leaderless)
    }

    /// Whether the command would fail even if all nodes were running.
    fn is_unsupported(&self) -> bool {
        matches!(self.purpose, Purpose::Backup(_) | Purpose::Transfer(_) | Purpose::Change | Purpose::Members)
            && self.is_leaderless()
    }

    /// Explains how to bring these nodes back. A stopped node on this machine gets its start command, unless it must
    /// stay down. For any other node, the user is asked to check it.
    fn restart_advice(&self, nodes: NodeSet) -> Vec<String> {
        let mut lines = Vec::new();
        let mut nodes_to_check = NodeSet::EMPTY;
        for node in nodes {
            let is_unreachable = matches!(self.inspections.get(&node), Some(Err(ClientError::Unreachable(_))));
            match self.local_cluster().filter(|local| is_unreachable && local.data(node).is_dir()) {
                None => _ = nodes_to_check.insert(node),
                Some(local)
                    if matches!(local.cause(node), Cause::OldCopy | Cause::Disagreement | Cause::NoRecovery) =>
                {
                    lines.push(format!("note: {node} cannot be restarted; {} says why", local.log(node).display()));
                }
                Some(local) => {
                    let program = program_of(local.machine.as_deref());
                    let file = quoted_path(&local.description());
                    lines.push(format!("help: start {node} with `{program} node --config {file} --id {}`", node.0));
                }
            }
        }

        if !nodes_to_check.is_empty() {
            lines.push(format!("help: check that {} running and reachable", clause(nodes_to_check, "is", "are")));
        }
        lines
    }

    /// Suggests how a single node could serve the command. Without a log, even a stale read needs a quorum.
    fn single_node_advice(&self) -> Option<String> {
        // Pick the node that has applied the most slots.
        let applied_by_node = self.inspections.iter().filter_map(|(node, result)| {
            let status = result.as_ref().ok()?.status;
            (!status.leaderless).then_some((status.applied, *node))
        });
        let (applied, node) = applied_by_node.max()?;

        match self.purpose {
            Purpose::Read if self.runs_key_value_store(node) => {
                Some("help: pass --stale to read from a single node, whose data may be out of date".into())
            }
            Purpose::Backup(failed_node) if applied.0 > 0 && failed_node != Some(node) => Some(format!(
                "help: to back up only {node}, which may lack acknowledged writes, pass `--node {}`. If the majority \
                 is lost for good, follow \"Disaster recovery\" in docs/src/backups.md instead",
                node.0
            )),
            _ => None,
        }
    }

    /// Whether `node` runs the key-value store. Any other state machine appends its own name to the protocol name.
    fn runs_key_value_store(&self, node: NodeId) -> bool {
        let reply = ask(self.config, node, &Ask::Founding, Instant::now() + node_timeout(self.config));
        !matches!(reply, Ok(Reply::Founding { protocol, .. }) if protocol.contains(' '))
    }

    /// Returns the nodes that have lost their data and whose recovery is blocked: there is no leader, and they have to
    /// wait for a node that is down.
    fn stuck_in_recovery(&self) -> NodeSet {
        if self.is_leaderless() || leader(self.inspections).is_some() || self.down_nodes().is_empty() {
            return NodeSet::EMPTY;
        }

        let deadline = Instant::now() + node_timeout(self.config);
        let is_recovering = |node: &NodeId| {
            matches!(ask(self.config, *node, &Ask::Recovery, deadline), Ok(Reply::Recovery { goes_on: true }))
        };
        responding_nodes(self.inspections).iter().filter(is_recovering).collect()
    }

    /// Whether enough nodes can vote. A node that this command can't reach still counts if another node can reach it.
    fn has_quorum(&self) -> bool {
        let mut alive_nodes = responding_nodes(self.inspections);
        for inspection in self.inspections.values().flatten() {
            alive_nodes = alive_nodes.union(self.peers_reached_by(inspection));
        }
        let voting_nodes = alive_nodes.difference(self.stuck_in_recovery());

        match self.members {
            Some(members) => tolerated(members, voting_nodes).is_some(),
            None => 2 * voting_nodes.len() > self.all_nodes().len(), // assume majority quorums
        }
    }

    /// Returns the peers that the inspected node can reach. A peer that hangs keeps its connections open, so if the
    /// peer timed out for this command, its connection counts only while the inspected node is following a leader.
    fn peers_reached_by(&self, inspection: &Inspection) -> NodeSet {
        let is_following = inspection.status.leader.is_some() && !inspection.status.leads;
        let is_hanging = |node: NodeId| matches!(self.inspections.get(&node), Some(Err(ClientError::TimedOut)));
        let peers = inspection.peers.iter().filter(|peer| peer.connected && (is_following || !is_hanging(peer.node)));
        peers.map(|peer| peer.node).collect()
    }

    /// Returns all of the cluster's nodes. A store without a log doesn't report its members, but each node knows its
    /// peers.
    fn all_nodes(&self) -> NodeSet {
        let peers = self.inspections.values().flatten().flat_map(|inspection| &inspection.peers).map(|peer| peer.node);
        self.members.map_or_else(|| peers.chain(self.inspections.keys().copied()).collect(), Configuration::nodes)
    }

    /// Returns the nodes that haven't responded at all. A node that rejects this command is running, so it isn't
    /// included.
    fn down_nodes(&self) -> NodeSet {
        let is_down =
            |node: &NodeId| self.inspections.get(node).is_none_or(|result| result.as_ref().is_err_and(is_no_response));
        self.all_nodes().iter().filter(is_down).collect()
    }

    /// Returns the cluster if its nodes and their data are on this machine. A copy of `cluster.toml` isn't enough,
    /// because the nodes would start without their data.
    fn local_cluster(&self) -> Option<&LocalCluster> {
        self.discovery.cluster.local.as_ref().filter(|local| {
            local.members.values().all(|address| address.ip().is_loopback())
                && local.members.keys().any(|node| local.data(*node).is_dir())
        })
    }
}

/// Whether the error means that nothing responded at the node's address.
pub(super) fn is_no_response(error: &ClientError) -> bool {
    matches!(error, ClientError::Unreachable(_) | ClientError::TimedOut)
}

/// Returns the command that starts all nodes, or `None` if they run a custom state machine.
fn start_command(local: &LocalCluster) -> Option<String> {
    let (command, default_directory) = match local.machine.as_deref() {
        None => ("cluster", STORE_DIRECTORY),
        Some(COORDINATION_MACHINE) => ("etcd", ETCD_DIRECTORY),
        Some(_) => return None,
    };

    let directory = &local.directory;
    let option = if directory == Path::new(default_directory) {
        String::new()
    } else {
        format!(" --cluster {}", quoted_path(directory))
    };
    Some(format!("{} {command}{option}", called()))
}

fn quoted_path(path: &Path) -> String {
    quoted(&path.display().to_string())
}

/// Joins `lines` for appending to an error message, with a newline before each one.
fn trailing_lines(lines: &[String]) -> String {
    lines.iter().flat_map(|line| ["\n", line.as_str()]).collect()
}

/// How long the inspection may take, unless a tenth of the command's deadline is longer.
const MIN_INSPECTION_TIMEOUT: Duration = Duration::from_millis(500);
/// The phrase that every version includes in a rejection concerning the key. The handshake carries the reason only as
/// text.
const KEY_REJECTION_TEXT: &str = "cluster key";
