//! Takes a backup from a running cluster or a single running node.
//!
//! A node's log and snapshot hold deleted and overwritten values, so a backup is a new snapshot of the current state.
//! Writing that snapshot takes the state machine's code. This crate has the code of the key-value store, and executes
//! its log itself. For any other state machine, a running node writes the snapshot.

use std::{
    fmt::Display,
    thread,
    time::{Duration, Instant, SystemTime},
};

use paxos_kv::{Ask, Failure, Query, Reply, client::Config};
use paxos_messages::{Bytes, Slot};
use paxos_node::{Address, Client, ClientError};
use paxos_process::{NodeId, NodeSet};

use super::{
    content::{MultiRecord, RaftRecord},
    draft::{Draft, Origin, Scope},
    error::BackupError,
    file::Backup,
    receive::{BackupSource, RemoteNode, receive_records, receive_state},
    summary::Summary,
};
use crate::{
    Protocol,
    operator::{
        formatting::each_inspected,
        inspect::{self, Inspected, inspect_members, silent_leader},
        survey::bind,
        wire::{Question, SUSPENSION_REASON, WireRequest, unpack},
    },
};

impl Backup {
    /// Takes a backup from the cluster's leader. The backup includes every write that was acknowledged before this
    /// call. The deadline in `config` limits both the search for the leader and the wait for each of its responses.
    ///
    /// # Errors
    ///
    /// Fails if the store doesn't support backups, if no leader sends its data, or if the leader's state has diverged.
    /// If the cluster has no healthy quorum, use [`of_node`](Self::of_node) instead.
    pub fn of_cluster(config: &Config) -> Result<Self, BackupError> {
        Draft::of_cluster(config, Scope::State)?.finish()
    }

    /// Takes a backup from one running node. This doesn't need a quorum, so acknowledged writes may be missing.
    ///
    /// # Errors
    ///
    /// Fails if the store doesn't support backups, or if the node isn't a member, has no data or doesn't send it.
    pub fn of_node(config: &Config, node: NodeId) -> Result<Self, BackupError> {
        Draft::of_node(config, node, Scope::State)?.finish()
    }
}

impl Draft {
    /// Fetches the data for [`Backup::of_cluster`].
    pub(crate) fn of_cluster(config: &Config, scope: Scope) -> Result<Self, BackupError> {
        let mut config = config.clone();
        let deadline = Instant::now() + config.deadline;
        let mut previous_failure = None;

        // Find the leader, confirm that it still leads, and download from it. Retry until the deadline.
        loop {
            let (inspections, _) = inspect_members(&mut config, deadline);
            if inspections.values().flatten().any(|inspection| inspection.status.leaderless) {
                return Err(BackupError::Protocol);
            }

            let failure = match inspect::leader(&inspections).map(|leader| confirm_leader(&config, leader, deadline)) {
                None => no_leader_error(inspections),
                Some(Err(error)) => error,
                Some(Ok((client, confirmed_slot))) => {
                    match Self::download_over_network(&config, client, Completeness::Complete(confirmed_slot), scope) {
                        Err(error @ BackupError::Unanswered(..)) if Instant::now() + RETRY_DELAY < deadline => error,
                        result => return result,
                    }
                }
            };

            // An attempt that was cut short by the deadline reveals nothing about the nodes, so prefer the previous
            // attempt's error.
            if Instant::now() >= deadline {
                return Err(previous_failure.unwrap_or(failure));
            }
            previous_failure = Some(failure);
            thread::sleep(RETRY_DELAY);
        }
    }

    /// Fetches the data for [`Backup::of_node`].
    pub(crate) fn of_node(config: &Config, node: NodeId, scope: Scope) -> Result<Self, BackupError> {
        let mut config = config.clone();
        // If the node isn't configured, discover the other members, which adds them to `config`.
        if !config.nodes.contains_key(&node) {
            let deadline = Instant::now() + config.deadline;
            inspect_members(&mut config, deadline);
        }
        if !config.nodes.contains_key(&node) {
            return Err(BackupError::NoMember(node));
        }

        // Identify the cluster before connecting, so that a node from another cluster is rejected.
        let deadline = Instant::now() + config.deadline;
        let bind_result =
            bind(&mut config, deadline).map_err(|mut errors| errors.remove(&node).expect("it has each node"));
        let client = bind_result
            .and_then(|()| inspect::connect(&config, node, deadline))
            .map_err(|error| BackupError::Unanswered(node, error))?;
        Self::download_over_network(&config, client, Completeness::Unknown, scope)
    }

    /// Like [`download`](Self::download), but sends the requests over the network through `client`.
    fn download_over_network(
        config: &Config,
        client: OperatorClient,
        completeness: Completeness,
        scope: Scope,
    ) -> Result<Self, BackupError> {
        let node = client.node();
        let mut connection = RemoteNode { client, response_timeout: config.deadline };
        Self::download(&config.cluster, node, completeness, scope, &mut connection)
    }

    /// Downloads a backup from `node`, sending all requests through `connection`.
    pub(crate) fn download(
        cluster: &str,
        node: NodeId,
        completeness: Completeness,
        scope: Scope,
        connection: &mut dyn BackupSource,
    ) -> Result<Self, BackupError> {
        let to_backup_error = |error| BackupError::Unanswered(node, error);

        // The response to `Founding` names the node's protocol and state machine.
        let Reply::Founding { protocol: protocol_id, .. } =
            connection.send_once(Ask::Founding.into()).map_err(to_backup_error)?
        else {
            return Err(BackupError::Protocol);
        };
        let summary = Summary {
            is_complete: matches!(completeness, Completeness::Complete(_)),
            ..initial_summary(cluster, node, &protocol_id)?
        };

        // The status is needed because Raft's records don't show which entries are chosen.
        let Reply::Status(status) = connection.send_once(Ask::Status.into()).map_err(to_backup_error)? else {
            return Err(to_backup_error(ClientError::InvalidResponse("unexpected response".into())));
        };
        if matches!(completeness, Completeness::Complete(confirmed_slot) if status.applied < confirmed_slot) {
            return Err(to_backup_error(ClientError::Unsent(
                "the node has restarted and has not caught up yet".into(),
            )));
        }

        // Ask this before the download, because decoding many records takes seconds and a node closes idle connections.
        let program =
            connection.send_once(Question::Program.into()).and_then(|reply| unpack(&reply)).map_err(to_backup_error)?;
        let origin = if scope == Scope::State && summary.machine.is_some() { Origin::State } else { Origin::Log };
        let mut view = if origin == Origin::State {
            let with_unconfirmed = !summary.is_complete;
            receive_state(connection, with_unconfirmed).map_err(to_backup_error)?.map_err(BackupError::State)?
        } else if summary.protocol == Protocol::Raft {
            receive_records::<RaftRecord>(connection).map_err(to_backup_error)?
        } else {
            receive_records::<MultiRecord>(connection).map_err(to_backup_error)?
        };
        view.content.program = program;

        // A state doesn't show the ballots of its entries. Nodes up to 0.15.0 can't be asked for them, and the data of
        // a last survivor is worth saving even if its ballot stays unknown.
        if origin == Origin::State && !summary.is_complete {
            let reply = connection.send_once(Question::LastBallot.into());
            view.last_ballot = reply.and_then(|reply| unpack(&reply)).unwrap_or(None);
        }

        // A complete backup must contain every slot that the node has applied.
        if summary.is_complete && view.content.end() < status.applied.0 {
            let reason = format!(
                "its data is incomplete (slots applied: {}, slots sent: {})",
                status.applied.0,
                view.content.end()
            );
            return Err(to_backup_error(ClientError::InvalidResponse(reason)));
        }

        view.chosen_below = view.chosen_below.max(status.applied.0);
        Self::from_log_view(summary, view, origin, scope)
    }
}

/// Whether the node that is being backed up has all acknowledged writes, according to the leader.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Completeness {
    /// All acknowledged writes are below this slot, and the node has applied them.
    Complete(Slot),
    /// No leader was asked.
    Unknown,
}

/// An operator connection, which a node accepts even when it has reached its client limit.
type OperatorClient = Client<WireRequest, Reply>;

/// Confirms with a linearizable read that `leader` still leads. Returns an operator connection to it, and the slot that
/// it had reached after the read. That connection is opened last, because a node closes an operator's idle connection
/// after a few seconds.
fn confirm_leader(config: &Config, leader: NodeId, deadline: Instant) -> Result<(OperatorClient, Slot), BackupError> {
    let unconfirmed_error = |reason: &dyn Display| {
        BackupError::NoLeader(format!("{leader} reports that it is the leader, but the check failed: {reason}"))
    };
    let connect = |address| {
        let client = Client::connect(address, &config.cluster, config.key.as_ref(), deadline)
            .map_err(|error| unconfirmed_error(&error))?;
        if client.node() == leader {
            Ok(client)
        } else {
            Err(unconfirmed_error(&format_args!("the node at {address} is {}", client.node())))
        }
    };

    let mut client = Address::follow(config.nodes[&leader], deadline, connect)?;
    let mut send = |request: Ask| match client.ask(&request, deadline) {
        Ok(Reply::Busy) => Err(unconfirmed_error(&ClientError::Busy)),
        response => response.map_err(|error| unconfirmed_error(&error)),
    };

    // A custom state machine rejects this query, but only after a quorum has confirmed the leader.
    let read_response = send(Ask::Read(Query::Get { key: Bytes::default() }))?;
    if !matches!(read_response, Reply::Found(_) | Reply::Failed(Failure::Unreadable)) {
        return Err(unconfirmed_error(&"no quorum confirmed its leadership"));
    }
    let Reply::Status(status) = send(Ask::Status)? else {
        return Err(unconfirmed_error(&"it did not send its status"));
    };

    // A suspended leader confirms its leadership too, but it rejects every stale read.
    match client.ask(&Ask::ReadStale(Query::Get { key: Bytes::default() }), deadline) {
        Ok(Reply::Busy) => return Err(unconfirmed_error(&ClientError::Busy)),
        Ok(_) => {}
        Err(ClientError::Refused(reason)) if reason.contains(SUSPENSION_REASON) => {
            return Err(BackupError::Diverged(leader));
        }
        Err(error) => return Err(unconfirmed_error(&error)),
    }

    let operator_client = inspect::connect(config, leader, deadline).map_err(|error| unconfirmed_error(&error))?;
    Ok((operator_client, status.applied))
}

/// The error to report when none of the inspected nodes is the leader.
fn no_leader_error(mut inspections: Inspected) -> BackupError {
    // If some nodes reject this client and none accepts it, the cluster may well have a leader. Report the rejection
    // instead.
    let rejecting_node =
        inspections.iter().find(|(_, result)| matches!(result, Err(ClientError::Refused(_)))).map(|(node, _)| *node);
    if let Some(node) = rejecting_node
        && inspections.values().all(Result::is_err)
        && let Some(Err(rejection)) = inspections.remove(&node)
    {
        return BackupError::Unanswered(node, rejection);
    }

    let hint = silent_leader(&inspections).map(|hint| format!(". {hint}")).unwrap_or_default();
    BackupError::NoLeader(each_inspected(&inspections) + &hint)
}

/// Creates the summary of a backup that has no slots yet. `protocol_id` is the protocol in the node's identity, such as
/// `paxos-log/1`, and may be followed by the name of a state machine.
pub(super) fn initial_summary(cluster: &str, node: NodeId, protocol_id: &str) -> Result<Summary, BackupError> {
    let (format_name, machine) = match protocol_id.split_once(' ') {
        Some((format_name, machine)) => (format_name, Some(machine)),
        None => (protocol_id, None),
    };
    let protocol = [Protocol::Multi, Protocol::Raft].into_iter().find(|protocol| protocol.format_id() == format_name);

    Ok(Summary {
        cluster: cluster.to_owned(),
        node,
        protocol: protocol.ok_or(BackupError::Protocol)?,
        machine: machine.map(str::to_owned),
        time: SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs(),
        slots: 0,
        is_complete: false,
        unconfirmed: 0,
        left_out: 0,
        is_behind: false,
        last_term: None,
        last_ballot: None,
        combined_nodes: NodeSet::EMPTY,
    })
}

/// The delay between attempts to find the leader.
const RETRY_DELAY: Duration = Duration::from_millis(100);
