//! Explains why a command got no result from its cluster, and what the user can do about it.
//!
//! The command's error says what happened at each node, and whether the request may have been executed. The advice
//! depends on the state that the nodes are in now, so it comes from one more inspection after the failure.

use std::{
    fmt::Display,
    path::Path,
    time::{Duration, Instant},
};

use paxos_kv::{
    Ask, Reply,
    client::{Config, Error},
    members::Configuration,
};
use paxos_node::{ClientError, Mismatch};
use paxos_process::{NodeId, NodeSet};

use super::{Found, Target};
use crate::{
    Inspection,
    backup::BackupError,
    cluster::{Cause, LocalCluster},
    operator::{
        inspect::{Inspected, ask, inspect_members, leader, patience, running},
        readiness::tolerated,
        wording::{clause, each_inspected},
    },
    options::{
        args::{called, quoted},
        identity::{COORDINATION, program_of},
    },
    program::tools::{
        command_line::{ETCD_DIRECTORY, STORE_DIRECTORY},
        output::{Reported, invalid},
    },
};

/// What a command wanted from the cluster. This decides which alternatives it has.
#[derive(Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Purpose {
    /// A read by a command that has the option --stale.
    Read,
    /// A read with --stale, which needs only one node if the store has a log.
    StaleRead,
    /// A write, which a second run of the command would execute again.
    Write,
    /// A backup of the cluster, or of this node.
    Backup(Option<NodeId>),
    /// A leadership transfer to this node.
    Transfer(NodeId),
    /// A membership change.
    Change,
    /// The list of members, which itself explains how to recover from a lost quorum.
    Members,
    /// A restore into a running cluster. This command has no --deadline.
    Restore,
    /// Anything else.
    Other,
}

impl Target {
    /// Reports the error of a client's request, with advice.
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
            Error::Failed(_) => self.failed(error, false),
            Error::NotDone(why) if purpose == Purpose::Change => {
                self.unavailable(purpose, format_args!("the membership was not changed: {why}"), mismatch)
            }
            Error::NotDone(_) => self.unavailable(purpose, error, mismatch),
            Error::Unknown(why) => {
                let lines = self.diagnose(purpose, |it| [it.silent_addresses(), it.remedies()].concat());
                let problem = self.advice(why);
                self.failed(
                    format_args!("the outcome is unknown: {problem}\nnote: {outcome}{}{help}", below(&lines)),
                    true,
                )
            }
        }
    }

    /// Reports the `problem` of a request that was certainly not executed, with advice.
    pub fn unavailable(&self, purpose: Purpose, problem: impl Display, mismatch: Option<Mismatch>) -> Reported {
        let lines = self.diagnose(purpose, |it| {
            let retry = it.retry().filter(|_| mismatch.is_none());
            [it.silent_addresses(), it.remedies(), retry.into_iter().collect()].concat()
        });
        self.not_done(format_args!("{problem}{}", below(&lines)), mismatch)
    }

    /// The state of each node and advice, for a command that has counted its failed requests instead of reporting each
    /// one. There are no lines if the cluster is available.
    pub fn trouble(&self) -> Vec<String> {
        self.diagnose(Purpose::Other, |it| match it.remedies() {
            remedies if remedies.is_empty() => remedies,
            remedies => {
                [vec![format!("note: {}", each_inspected(it.inspected))], it.silent_addresses(), remedies].concat()
            }
        })
    }

    /// The lines of advice for a command that has inspected the nodes itself, and has found no leader.
    pub fn remedies(
        &self,
        purpose: Purpose,
        config: &Config,
        inspected: &Inspected,
        members: Option<&Configuration>,
    ) -> Vec<String> {
        let Some(found) = self.0.context.found.get() else { return Vec::new() };
        let diagnosis = Diagnosis { target: self, found, purpose, config, inspected, members };
        let mut lines = diagnosis.remedies();
        if purpose != Purpose::Members && diagnosis.has_quorum() && !diagnosis.is_leaderless() {
            lines.push("help: if the leader has just failed, try again in a moment".into());
        }
        lines
    }

    fn diagnose(&self, purpose: Purpose, lines: impl FnOnce(&Diagnosis<'_>) -> Vec<String>) -> Vec<String> {
        let Some(found) = self.0.context.found.get() else { return Vec::new() };
        let mut config = found.named.config.clone();
        // The command's own deadline has usually passed, so nodes that hang may delay it only a little more.
        let deadline = Instant::now() + (config.deadline / 10).clamp(SHORTEST_INSPECTION, 2 * patience(&config));
        let (inspected, members) = inspect_members(&mut config, deadline);
        lines(&Diagnosis {
            target: self,
            found,
            purpose,
            config: &config,
            inspected: &inspected,
            members: members.as_ref(),
        })
    }

    /// Reports that the user has specified no cluster, and that the default one is missing or does not apply.
    pub(super) fn no_cluster(&self) -> Reported {
        let context = &self.0.context;
        let help = if self.0.has_default_cluster {
            let command = if context.is_for_etcd { "etcd" } else { "cluster" };
            format!("run `{} {command}` in this directory, or pass `--cluster DIR` or `--to ADDR`", called())
        } else if context.needs_addresses {
            "--name and --key apply only to nodes that you specify with `--to ADDR`".into()
        } else {
            let note =
                |variable| format!("\nnote: the default cluster directory is not used because {variable} is set");
            format!("pass `--cluster DIR` or `--to ADDR`{}", context.variables.iter().map(note).collect::<String>())
        };
        invalid(format_args!("no cluster specified\nhelp: {help}"))
    }

    /// A line to append to an error, if a node belongs to a cluster with another name.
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
    found: &'a Found,
    purpose: Purpose,
    config: &'a Config,
    inspected: &'a Inspected,
    members: Option<&'a Configuration>,
}

impl Diagnosis<'_> {
    /// The addresses whose nodes the command has never known, and so has not mentioned.
    fn silent_addresses(&self) -> Vec<String> {
        self.found.named.silent.iter().map(|(address, why)| format!("note: {address}: {why}")).collect()
    }

    /// What the cluster lacks, how to repair it, and what works in the meantime.
    fn remedies(&self) -> Vec<String> {
        if self.is_unsupported() {
            return vec![match self.purpose {
                Purpose::Backup(_) => format!("note: {}", BackupError::Protocol),
                _ => "note: this command works only with Multi-Paxos and Raft, and this store has no leader".into(),
            }];
        }
        let running = running(self.inspected);
        if running.is_empty() {
            return self.without_nodes();
        }
        let has_quorum = self.has_quorum();
        if has_quorum && leader(self.inspected).is_some() {
            let (Purpose::Backup(Some(node)) | Purpose::Transfer(node)) = self.purpose else { return Vec::new() };
            return self.start(self.down().intersection(NodeSet::only(node)));
        }
        let mut lines = Vec::new();
        if !has_quorum {
            let recovering = self.stuck_in_recovery();
            lines.push(if recovering.is_empty() {
                format!(
                    "note: only {}, which is not enough for a quorum",
                    clause(running, "is available", "are available")
                )
            } else {
                format!(
                    "note: {} and can't vote until all other nodes are running. The remaining nodes are not enough \
                     for a quorum",
                    clause(recovering, "has lost its data", "have lost their data")
                )
            });
        }
        lines.extend(self.start(self.down()));
        if !has_quorum && self.members.is_some() && self.purpose != Purpose::Members {
            lines.push(
                self.target
                    .advice("help: if the other nodes are gone permanently, `paxos members` shows how to recover"),
            );
        }
        lines.extend(self.alternative());
        lines
    }

    /// The advice to wait, if enough nodes are running to serve the request.
    fn retry(&self) -> Option<String> {
        let may_work = match self.purpose {
            Purpose::Backup(Some(_)) | Purpose::Transfer(_) | Purpose::Restore => false,
            Purpose::StaleRead if !self.is_leaderless() => !running(self.inspected).is_empty(),
            _ => self.has_quorum() && !self.is_unsupported(),
        };
        may_work.then(|| {
            self.target.advice(
                "help: try again in a moment or with a longer --deadline; `paxos kv status` shows the state of each \
                 node",
            )
        })
    }

    fn without_nodes(&self) -> Vec<String> {
        let errors = || self.inspected.values().filter_map(|found| found.as_ref().err());
        if self.found.was_rejected || !errors().all(is_silence) {
            return self.after_rejection();
        }
        let is_closed = errors().all(|error| matches!(error, ClientError::Unreachable(_)));
        let mut lines = match self.local() {
            Some(local) => match start_command(local).filter(|_| is_closed && !local.is_running()) {
                Some(command) => vec![format!("help: the cluster is not running; start it with `{command}`")],
                None => self.start(self.down()),
            },
            None => {
                let place = self.target.description().map_or("--to".into(), |file| file.display().to_string());
                vec![
                    "help: check that the nodes are running and that you can reach them".into(),
                    format!("help: if they have moved or been replaced, put a current member's address in {place}"),
                ]
            }
        };
        let variable = if self.found.named.by_address { "PAXOS_TO" } else { "PAXOS_DIR" };
        if self.target.0.context.variables.contains(&variable) {
            lines.push(format!("note: this cluster was selected by {variable}"));
        }
        // A node that hangs still locks its directory.
        if matches!(self.purpose, Purpose::Backup(_)) && (is_closed || self.local().is_none()) {
            let data = self
                .local()
                .and_then(|local| local.members.keys().map(|node| local.data(*node)).find(|it| it.is_dir()));
            let data = data.map_or("DIR".into(), |data| argument(&data));
            lines.push(format!(
                "help: to back up a stopped node, which may lack acknowledged writes, pass `--data {data}`"
            ));
        }
        lines
    }

    /// The advice if a program is running at one of the addresses, but does not accept this command.
    fn after_rejection(&self) -> Vec<String> {
        let reasons = || {
            self.inspected.values().filter_map(|found| match found {
                Err(ClientError::Refused(reason)) => Some(reason),
                _ => None,
            })
        };
        let mut lines = Vec::new();
        if self.purpose == Purpose::Backup(None) && reasons().next().is_some() {
            lines.push(format!("note: {}", each_inspected(self.inspected))); // its error names only one node
        }
        if reasons().chain(self.found.named.silent.values()).any(|reason| reason.contains(CLUSTER_KEY)) {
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
        self.found.named.local.as_ref().is_some_and(|local| !local.protocol.has_leader())
            || self.inspected.values().flatten().any(|found| found.status.leaderless)
    }

    /// Whether the command would fail even if all nodes were running.
    fn is_unsupported(&self) -> bool {
        matches!(self.purpose, Purpose::Backup(_) | Purpose::Transfer(_) | Purpose::Change | Purpose::Members)
            && self.is_leaderless()
    }

    /// How to get these nodes back.
    fn start(&self, nodes: NodeSet) -> Vec<String> {
        let (mut lines, mut others) = (Vec::new(), NodeSet::EMPTY);
        for node in nodes {
            let is_closed = matches!(self.inspected.get(&node), Some(Err(ClientError::Unreachable(_))));
            match self.local().filter(|local| is_closed && local.data(node).is_dir()) {
                None => _ = others.insert(node),
                Some(local)
                    if matches!(local.cause(node), Cause::OldCopy | Cause::Disagreement | Cause::NoRecovery) =>
                {
                    lines.push(format!("note: {node} cannot be restarted; {} says why", local.log(node).display()));
                }
                Some(local) => {
                    let (program, file) = (program_of(local.machine.as_deref()), argument(&local.description()));
                    lines.push(format!("help: start {node} with `{program} node --config {file} --id {}`", node.0));
                }
            }
        }
        if !others.is_empty() {
            lines.push(format!("help: check that {} running and reachable", clause(others, "is", "are")));
        }
        lines
    }

    /// How a single node can serve the command. Without a log, even a stale read needs a quorum.
    fn alternative(&self) -> Option<String> {
        let with_log = self.inspected.iter().filter_map(|(node, found)| {
            let status = found.as_ref().ok()?.status;
            (!status.leaderless).then_some((status.applied, *node))
        });
        let (applied, node) = with_log.max()?;
        match self.purpose {
            Purpose::Read if self.has_keys(node) => {
                Some("help: pass --stale to read from a single node, whose data may be out of date".into())
            }
            Purpose::Backup(failed) if 0 < applied.0 && failed != Some(node) => Some(format!(
                "help: to back up only {node}, which may lack acknowledged writes, pass `--node {}`",
                node.0
            )),
            _ => None,
        }
    }

    /// Whether `node` runs the key-value store. Any other state machine adds its name to that of the protocol.
    fn has_keys(&self, node: NodeId) -> bool {
        let founding = ask(self.config, node, &Ask::Founding, Instant::now() + patience(self.config));
        !matches!(founding, Ok(Reply::Founding { protocol, .. }) if protocol.contains(' '))
    }

    /// The nodes that have lost their data, if there is no leader and their recovery has to wait for a node that is
    /// down.
    fn stuck_in_recovery(&self) -> NodeSet {
        if self.is_leaderless() || leader(self.inspected).is_some() || self.down().is_empty() {
            return NodeSet::EMPTY;
        }
        let deadline = Instant::now() + patience(self.config);
        let is_recovering = |node: &NodeId| {
            matches!(ask(self.config, *node, &Ask::Recovery, deadline), Ok(Reply::Recovery { goes_on: true }))
        };
        running(self.inspected).iter().filter(is_recovering).collect()
    }

    /// Whether enough nodes can vote. A node that this command cannot reach counts if another node can.
    fn has_quorum(&self) -> bool {
        let found = self.inspected.values().flatten();
        let alive = found.fold(running(self.inspected), |alive, found| alive.union(self.reached_by(found)));
        let alive = alive.difference(self.stuck_in_recovery());
        match self.members {
            Some(now) => tolerated(now, alive).is_some(),
            None => self.nodes().len() < 2 * alive.len(),
        }
    }

    /// The peers that a node can reach. A node that hangs keeps its connections open, so these prove that it works only
    /// while there is a leader to follow.
    fn reached_by(&self, found: &Inspection) -> NodeSet {
        let follows = found.status.leader.is_some() && !found.status.leads;
        let hangs = |node: NodeId| matches!(self.inspected.get(&node), Some(Err(ClientError::TimedOut)));
        let peers = found.peers.iter().filter(|peer| peer.connected && (follows || !hangs(peer.node)));
        peers.map(|peer| peer.node).collect()
    }

    /// All nodes of the cluster. A store without a log reports no members, but each node knows its peers.
    fn nodes(&self) -> NodeSet {
        let peers = self.inspected.values().flatten().flat_map(|found| &found.peers).map(|peer| peer.node);
        self.members.map_or_else(|| peers.chain(self.inspected.keys().copied()).collect(), Configuration::nodes)
    }

    /// The nodes that have not responded at all. One that rejects this command is running.
    fn down(&self) -> NodeSet {
        let is_down =
            |node: &NodeId| self.inspected.get(node).is_none_or(|found| found.as_ref().is_err_and(is_silence));
        self.nodes().iter().filter(is_down).collect()
    }

    /// The cluster, if its nodes and their data are on this machine. A copy of `cluster.toml` alone is not enough,
    /// because its nodes would start without their data.
    fn local(&self) -> Option<&LocalCluster> {
        self.found.named.local.as_ref().filter(|local| {
            local.members.values().all(|address| address.ip().is_loopback())
                && local.members.keys().any(|node| local.data(*node).is_dir())
        })
    }
}

/// Whether nothing has responded at the node's address.
pub(super) fn is_silence(error: &ClientError) -> bool {
    matches!(error, ClientError::Unreachable(_) | ClientError::TimedOut)
}

/// The command that starts all nodes. `None` if they run a state machine of the user's.
fn start_command(local: &LocalCluster) -> Option<String> {
    let (command, default) = match local.machine.as_deref() {
        None => ("cluster", STORE_DIRECTORY),
        Some(COORDINATION) => ("etcd", ETCD_DIRECTORY),
        Some(_) => return None,
    };
    let directory = &local.directory;
    let option =
        if directory == Path::new(default) { String::new() } else { format!(" --cluster {}", argument(directory)) };
    Some(format!("{} {command}{option}", called()))
}

fn argument(path: &Path) -> String {
    quoted(&path.display().to_string())
}

/// The `lines`, to be appended to an error.
fn below(lines: &[String]) -> String {
    lines.iter().flat_map(|line| ["\n", line.as_str()]).collect()
}

/// The time for the inspection, unless a tenth of the command's deadline is longer.
const SHORTEST_INSPECTION: Duration = Duration::from_millis(500);
/// All versions use these words in each rejection that is about the key. The handshake carries the reason only as text.
const CLUSTER_KEY: &str = "cluster key";
