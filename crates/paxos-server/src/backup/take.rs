//! Takes a backup from a running cluster, from one running node, or from the directory of a stopped node.

use std::{
    fmt::Display,
    path::Path,
    thread,
    time::{Duration, Instant, SystemTime},
};

use paxos_codec::decode_first;
use paxos_kv::{Ask, Failure, Query, Reply, client::Config};
use paxos_messages::Bytes;
use paxos_node::{Client, ClientError, OldCopy, Store};
use paxos_process::NodeId;

use super::{
    content::{Knowledge, MultiRecord, RaftRecord, Record},
    error::BackupError,
    file::Backup,
    summary::Summary,
};
use crate::{
    Protocol,
    data::programs,
    operator::{
        inspect::{self, Inspected, inspect_members, silent_leader},
        survey::bind,
        wire::{Question, WireAsk, unpack},
    },
};

impl Backup {
    /// Takes a backup from the leader. It has every write that was acknowledged before this call. The deadline in
    /// `config` limits the search for the leader, and each of its answers.
    ///
    /// # Errors
    ///
    /// If the store has no backups, or if no leader sends its data. Without a quorum, use [`of_node`](Self::of_node).
    pub fn of_cluster(config: &Config) -> Result<Self, BackupError> {
        let mut config = config.clone();
        let deadline = Instant::now() + config.deadline;
        let mut last = None;
        loop {
            let (mut inspected, members) = inspect_members(&mut config, deadline);
            if let (None, Some(now)) = (inspect::leader(&inspected), members) {
                inspect::inspect_others(&mut config, &mut inspected, &now, deadline); // only followers may be named
            }
            if inspected.values().flatten().any(|found| found.status.leaderless) {
                return Err(BackupError::Protocol);
            }
            let failure = match inspect::leader(&inspected).map(|leader| confirmed(&config, leader, deadline)) {
                None => without_leader(inspected),
                Some(Err(error)) => error,
                Some(Ok(operator)) => match Self::over_network(&config, operator, Claim::Complete) {
                    Err(error @ BackupError::Unanswered(..)) if Instant::now() + PAUSE < deadline => error,
                    // A leader that stops closes its connections, as an old one does after an unknown request.
                    Err(BackupError::Outdated(leader)) if let Err(error) = confirmed(&config, leader, deadline) => {
                        error
                    }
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
        let address = *config.nodes.get(&node).ok_or(BackupError::NoMember(node))?;
        let mut config = config.clone();
        let deadline = Instant::now() + config.deadline;
        let bound = bind(&mut config, deadline).map_err(|mut errors| errors.remove(&node).expect("it has each node"));
        let operator = bound.and_then(|()| Client::operate(address, &config.cluster, config.key.as_ref(), deadline));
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
        known.content.program = programs::program_in(directory, owner.node);
        known.is_behind |= OldCopy::check(directory).is_err();
        Self::of_knowledge(source, known)
    }

    fn over_network(config: &Config, mut operator: Client<WireAsk, Reply>, claim: Claim) -> Result<Self, BackupError> {
        let deadline = || Instant::now() + config.deadline;
        Self::download(&config.cluster, operator.node(), claim, &mut |ask| operator.ask(&ask, deadline()))
    }

    /// Takes a backup from the node that answers `ask`.
    pub(crate) fn download(cluster: &str, node: NodeId, claim: Claim, ask: Asking<'_>) -> Result<Self, BackupError> {
        let unanswered = |error| BackupError::Unanswered(node, error);
        let unknown = |error| match error {
            ClientError::Dismissed(_) => BackupError::Outdated(node),
            error => unanswered(error),
        };
        let Reply::Founding { protocol, .. } = ask(Ask::Founding.into()).map_err(unknown)? else {
            return Err(BackupError::Protocol);
        };
        let source = Summary { is_complete: claim == Claim::Complete, ..source(cluster, node, &protocol)? };
        // The records of Raft do not show which entries are chosen.
        let Reply::Status(status) = ask(Ask::Status.into()).map_err(unanswered)? else {
            return Err(unanswered(ClientError::Misunderstood("unexpected answer".into())));
        };
        let id = ask(Question::Backup.into()).and_then(|reply| unpack(&reply)).map_err(unknown)?;
        let receive = if source.protocol == Protocol::Raft { receive::<RaftRecord> } else { receive::<MultiRecord> };
        let mut known = receive(id, ask).map_err(unanswered)?;
        known.content.program = ask(Question::Program.into()).and_then(|reply| unpack(&reply)).map_err(unanswered)?;
        if claim == Claim::Complete && known.content.end() < status.applied.0 {
            let why = format!("it has applied {} slots, but has sent {}", status.applied.0, known.content.end());
            return Err(unanswered(ClientError::Misunderstood(why)));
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
    /// The node has applied all acknowledged writes.
    Complete,
    /// The leader has slots that the node has not applied in time.
    Behind,
    /// No leader has answered, or none was asked.
    Unknown,
}

/// Sends a request to one node, and waits for the answer.
type Asking<'a> = &'a mut dyn FnMut(WireAsk) -> Result<Reply, ClientError>;

/// A connection to `leader`, after which it has answered a linearizable read. The connection comes first, because a node that
/// restarts after the read can have applied fewer slots.
fn confirmed(config: &Config, leader: NodeId, deadline: Instant) -> Result<Client<WireAsk, Reply>, BackupError> {
    let failed = |why: &dyn Display| BackupError::NoLeader(format!("{leader} has reported that it leads, but: {why}"));
    let address = config.nodes[&leader];
    let key = config.key.as_ref();
    let operator = Client::operate(address, &config.cluster, key, deadline).map_err(|error| failed(&error))?;
    let read = Ask::Read(Query::Get { key: Bytes::default() });
    match Client::connect(address, &config.cluster, key, deadline).and_then(|mut client| client.ask(&read, deadline)) {
        // An own state machine refuses this query, but only after the confirmation.
        Ok(Reply::Found(_) | Reply::Failed(Failure::Unreadable)) => Ok(operator),
        Ok(Reply::Busy) => Err(failed(&ClientError::Busy)),
        Ok(_) => Err(failed(&"no quorum has confirmed this")),
        Err(error) => Err(failed(&error)),
    }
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
    let lines = answers.iter().map(|(node, answer)| match answer {
        Ok(_) => format!("{node} runs"),
        Err(error) => format!("{node}: {error}"),
    });
    BackupError::NoLeader(lines.chain(silent_leader(&answers)).collect::<Vec<_>>().join("; "))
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

/// Receives all pages of the download with this ID.
fn receive<R: Record>(id: u64, ask: Asking<'_>) -> Result<Knowledge, ClientError> {
    let mut bytes = Vec::new();
    loop {
        match unpack::<Option<Bytes>>(&ask(Question::BackupPage(id).into())?)? {
            None => {
                return Err(ClientError::Refused("too many backups are in progress, or this one has paused".into()));
            }
            Some(page) if page.is_empty() => break,
            Some(page) => bytes.extend_from_slice(page.as_slice()),
        }
    }
    let mut unread = &bytes[..];
    let mut records = Vec::<R>::new();
    while !unread.is_empty() {
        records.push(decode_first(&mut unread).map_err(|error| ClientError::Misunderstood(error.to_string()))?);
    }
    drop(bytes);
    Ok(Knowledge::of(records))
}

/// The pause between two searches for the leader.
const PAUSE: Duration = Duration::from_millis(100);
