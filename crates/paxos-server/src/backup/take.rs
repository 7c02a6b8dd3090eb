//! Takes a backup from a running cluster, from one running node, or from the directory of a stopped node.

use std::{
    fmt::Display,
    path::Path,
    thread,
    time::{Duration, Instant, SystemTime},
};

use paxos_kv::{Ask, Failure, Query, Reply, client::Config};
use paxos_messages::{Bytes, Slot};
use paxos_node::{Address, Client, ClientError, OldCopy, Store};
use paxos_process::NodeId;

use super::{
    content::{Knowledge, MultiRecord, RaftRecord, Record},
    error::BackupError,
    file::Backup,
    receive::{Asking, Remote, receive},
    summary::Summary,
};
use crate::{
    Protocol,
    data::programs,
    operator::{
        inspect::{self, Inspected, inspect_members, silent_leader},
        survey::bind,
        wire::{Question, WireAsk, unpack},
        wording::each_inspected,
    },
};

impl Backup {
    /// Takes a backup from the leader. It has every write that was acknowledged before this call. The deadline in
    /// `config` limits the search for the leader, and each pause in its answers.
    ///
    /// # Errors
    ///
    /// If the store has no backups, or if no leader sends its data. Without a quorum, use [`of_node`](Self::of_node).
    pub fn of_cluster(config: &Config) -> Result<Self, BackupError> {
        let mut config = config.clone();
        let deadline = Instant::now() + config.deadline;
        let mut last = None;
        loop {
            let (inspected, _) = inspect_members(&mut config, deadline);
            if inspected.values().flatten().any(|found| found.status.leaderless) {
                return Err(BackupError::Protocol);
            }
            let failure = match inspect::leader(&inspected).map(|leader| confirmed(&config, leader, deadline)) {
                None => without_leader(inspected),
                Some(Err(error)) => error,
                Some(Ok((operator, slot))) => match Self::over_network(&config, operator, Claim::Complete(slot)) {
                    Err(error @ BackupError::Unanswered(..)) if Instant::now() + PAUSE < deadline => error,
                    result => return result,
                },
            };
            // An attempt that the deadline has cut off says nothing about the nodes.
            if deadline <= Instant::now() {
                return Err(last.unwrap_or(failure));
            }
            last = Some(failure);
            thread::sleep(PAUSE);
        }
    }

    /// Takes a backup of what one running node knows. This needs no quorum, so writes may be missing.
    ///
    /// # Errors
    ///
    /// If the store has no backups, or if the node has no data or does not send them.
    pub fn of_node(config: &Config, node: NodeId) -> Result<Self, BackupError> {
        let mut config = config.clone();
        if !config.nodes.contains_key(&node) {
            let deadline = Instant::now() + config.deadline;
            inspect_members(&mut config, deadline);
        }
        if !config.nodes.contains_key(&node) {
            return Err(BackupError::NoMember(node));
        }
        let deadline = Instant::now() + config.deadline;
        let bound = bind(&mut config, deadline).map_err(|mut errors| errors.remove(&node).expect("it has each node"));
        let operator = bound.and_then(|()| inspect::connect(&config, node, deadline));
        Self::over_network(&config, operator.map_err(|error| BackupError::Unanswered(node, error))?, Claim::Unknown)
    }

    /// Takes a backup of what a stopped node knows, so writes may be missing. The directory is only read.
    ///
    /// # Errors
    ///
    /// If the store has no backups, if the node runs, or if its log is missing, empty or damaged.
    pub fn of_directory(directory: impl AsRef<Path>) -> Result<Self, BackupError> {
        fn replay<R: Record>(directory: &Path, node: NodeId) -> Result<Knowledge, BackupError> {
            Ok(Knowledge::of(R::checkpoint(node, Store::read(directory)?)))
        }
        let directory = directory.as_ref();
        if matches!(directory.join("wal").try_exists(), Ok(false)) {
            return Err(BackupError::NoLog(directory.to_owned()));
        }
        let owner = paxos_node::Identity::read(directory)?;
        let source = source(&owner.cluster, owner.node, &owner.protocol)?;
        let replay = if source.protocol == Protocol::Raft { replay::<RaftRecord> } else { replay::<MultiRecord> };
        let mut known = replay(directory, owner.node)?;
        known.content.program = programs::last_program(directory, owner.node);
        known.is_behind |= OldCopy::check(directory).is_err();
        Self::of_knowledge(source, known)
    }

    fn over_network(config: &Config, operator: Operator, claim: Claim) -> Result<Self, BackupError> {
        Self::download(&config.cluster, operator.node(), claim, &mut Remote { operator, patience: config.deadline })
    }

    /// Takes a backup from the node that `asking` reaches.
    pub(crate) fn download(
        cluster: &str,
        node: NodeId,
        claim: Claim,
        asking: &mut dyn Asking,
    ) -> Result<Self, BackupError> {
        let failed = |error| match error {
            // A node also closes a connection for other reasons, such as a timeout.
            ClientError::Dismissed(reason) if reason.contains(UNKNOWN_REQUEST) => BackupError::Outdated(node),
            error => BackupError::Unanswered(node, error),
        };
        let Reply::Founding { protocol, .. } = asking.ask(Ask::Founding.into()).map_err(failed)? else {
            return Err(BackupError::Protocol);
        };
        let source = Summary { is_complete: matches!(claim, Claim::Complete(_)), ..source(cluster, node, &protocol)? };
        // The records of Raft do not show which entries are chosen.
        let Reply::Status(status) = asking.ask(Ask::Status.into()).map_err(failed)? else {
            return Err(failed(ClientError::Misunderstood("unexpected response".into())));
        };
        if matches!(claim, Claim::Complete(confirmed) if status.applied < confirmed) {
            return Err(failed(ClientError::Unsent("the node has restarted and has not caught up yet".into())));
        }
        let receive = if source.protocol == Protocol::Raft { receive::<RaftRecord> } else { receive::<MultiRecord> };
        // The node closes an idle connection, and to decode a large backup takes seconds. So the pages come last.
        let program = asking.ask(Question::Program.into()).and_then(|reply| unpack(&reply)).map_err(failed)?;
        let mut known = receive(asking).map_err(failed)?;
        known.content.program = program;
        if source.is_complete && known.content.end() < status.applied.0 {
            let why = format!(
                "its data is incomplete (slots applied: {}, slots sent: {})",
                status.applied.0,
                known.content.end()
            );
            return Err(failed(ClientError::Misunderstood(why)));
        }
        known.chosen = known.chosen.max(status.applied.0);
        known.is_behind |= claim == Claim::Behind;
        Self::of_knowledge(source, known)
    }

    fn of_knowledge(mut summary: Summary, known: Knowledge) -> Result<Self, BackupError> {
        let Knowledge { mut content, chosen, after_gap, is_behind, .. } = known;
        if summary.is_complete {
            content.entries.truncate(chosen.saturating_sub(content.upto) as usize);
        } else if content.end() == 0 {
            return Err(BackupError::Empty(summary.node));
        } else {
            (summary.left_out, summary.is_behind) = (after_gap.len() as u64, is_behind);
        }
        (summary.slots, summary.unconfirmed) = (content.end(), content.end().saturating_sub(chosen));
        Self::new(&summary, content)
    }
}

/// What a leader has shown about the node that sends a backup.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Claim {
    /// All acknowledged writes are below this slot, and the node has applied them.
    Complete(Slot),
    /// The leader has slots that the node has not applied in time.
    Behind,
    /// No leader has answered, or none was asked.
    Unknown,
}

type Operator = Client<WireAsk, Reply>;

/// A connection to `leader`, and a slot that it has reached after a linearizable read. The connection comes last,
/// because a node closes the idle connection of an operator after a few seconds.
fn confirmed(config: &Config, leader: NodeId, deadline: Instant) -> Result<(Operator, Slot), BackupError> {
    let failed = |why: &dyn Display| {
        BackupError::NoLeader(format!("{leader} reports that it is the leader, but the check failed: {why}"))
    };
    let connect = |at| {
        let client = Client::connect(at, &config.cluster, config.key.as_ref(), deadline).map_err(|it| failed(&it))?;
        if client.node() == leader {
            Ok(client)
        } else {
            Err(failed(&format_args!("the node at {at} is {}", client.node())))
        }
    };
    let mut client = Address::follow(config.nodes[&leader], deadline, connect)?;
    let mut ask = |ask: Ask| match client.ask(&ask, deadline) {
        Ok(Reply::Busy) => Err(failed(&ClientError::Busy)),
        answer => answer.map_err(|error| failed(&error)),
    };
    // An own state machine refuses this query, but only after the confirmation.
    let (Reply::Found(_) | Reply::Failed(Failure::Unreadable)) = ask(Ask::Read(Query::Get { key: Bytes::default() }))?
    else {
        return Err(failed(&"no quorum confirmed its leadership"));
    };
    let Reply::Status(status) = ask(Ask::Status)? else { return Err(failed(&"it did not send its status")) };
    let operator = inspect::connect(config, leader, deadline).map_err(|error| failed(&error))?;
    Ok((operator, status.applied))
}

/// Why there is no backup, if none of these `answers` comes from a leader.
fn without_leader(mut answers: Inspected) -> BackupError {
    // If nodes refuse this client and none accepts it, the cluster may well have a leader.
    let refuses = answers.iter().find(|(_, answer)| matches!(answer, Err(ClientError::Refused(_))));
    if let Some(node) = refuses.map(|(node, _)| *node).filter(|_| answers.values().all(Result::is_err))
        && let Some(Err(refusal)) = answers.remove(&node)
    {
        return BackupError::Unanswered(node, refusal);
    }
    let silent = silent_leader(&answers).map(|silent| format!(". {silent}")).unwrap_or_default();
    BackupError::NoLeader(each_inspected(&answers) + &silent)
}

/// A summary without slots. `words` is the protocol in the identity of the node.
pub(super) fn source(cluster: &str, node: NodeId, words: &str) -> Result<Summary, BackupError> {
    let (words, machine) = words.split_once(' ').map_or((words, None), |(words, machine)| (words, Some(machine)));
    let protocol = [Protocol::Multi, Protocol::Raft].into_iter().find(|protocol| protocol.words() == words);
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
    })
}

/// Released nodes put these words, which come from `paxos-codec`, in their reason when they close a connection because
/// they cannot decode a request. They are part of the protocol, so never reword them.
const UNKNOWN_REQUEST: &str = "value of the expected type";
/// The pause between two searches for the leader.
const PAUSE: Duration = Duration::from_millis(100);

#[cfg(test)]
mod tests {
    use paxos_codec::{decode, encode_long};

    use super::*;

    #[test]
    fn only_a_node_that_cannot_decode_a_request_is_called_old() {
        let is_old = |reason: &str| {
            let mut node = |_: WireAsk| Err(ClientError::Dismissed(reason.into()));
            matches!(Backup::download("paxos", NodeId(1), Claim::Unknown, &mut node), Err(BackupError::Outdated(_)))
        };
        let unknown = decode::<Ask>(&encode_long(&WireAsk::from(Question::Backup)).unwrap()).unwrap_err();
        assert!(is_old(&unknown.to_string()));
        assert!(is_old("value of the expected type"), "released nodes send exactly these words");
        assert!(!is_old("the client has sent nothing for 5s"));
        assert!(!is_old("the client has not read its responses for 30s"));
    }
}
