//! Takes a backup from the data directories of stopped nodes, without modifying them.

use std::path::{Path, PathBuf};

use paxos_kv::{Custom, Program, StateMachine};
use paxos_node::{Fingerprint, Identity, OldCopy, Store};
use paxos_process::{NodeId, NodeSet};

use super::{
    content::{BackupRecord, Content, MultiRecord, RaftRecord},
    draft::{Draft, Origin, Scope},
    error::BackupError,
    file::Backup,
    state_digest::StateDigest,
    stored_log::{Disagreement, StoredLog, index_pairs},
    summary::Summary,
    take::initial_summary,
};
use crate::{
    Protocol,
    data::{
        bookmark,
        markers::{DISAGREEMENT_FILE, DIVERGED_FILE},
        programs,
    },
};

impl Backup {
    /// Takes a backup of the key-value store from the data directory of a stopped node, without modifying the
    /// directory. Acknowledged writes may be missing.
    ///
    /// # Errors
    ///
    /// Fails if the store doesn't support backups, if the node is running, or if its log is missing, empty or damaged.
    /// Also fails for a custom state machine, which needs [`of_directory_with`](Self::of_directory_with).
    pub fn of_directory(directory: impl AsRef<Path>) -> Result<Self, BackupError> {
        Draft::of_directories(&[directory], Scope::State)?.finish()
    }

    /// Like [`of_directory`](Self::of_directory), but for a node that runs your own state machine `M`.
    ///
    /// # Errors
    ///
    /// Fails if the node is running, if its log is missing, empty or damaged, or if `M` can't execute that log
    /// with the results that the node had.
    pub fn of_directory_with<M: StateMachine>(directory: impl AsRef<Path>) -> Result<Self, BackupError> {
        Self::of_directories_with::<M>(&[directory])
    }

    /// Like [`of_directory_with`](Self::of_directory_with), but combines what several stopped nodes of one cluster
    /// know. After losing a majority, pass the directories of all the remaining nodes, in any order.
    ///
    /// # Errors
    ///
    /// Also fails if the directories belong to different clusters, or if they disagree about a slot.
    ///
    /// # Panics
    ///
    /// If `directories` is empty.
    pub fn of_directories_with<M: StateMachine>(directories: &[impl AsRef<Path>]) -> Result<Self, BackupError> {
        let nodes = StoppedNode::read_all(directories)?;
        for node in &nodes {
            node.check_machine::<M>()?;
        }

        let mut draft = combine(nodes, Scope::State)?;
        draft.execute_log::<Custom<M>>()?;
        draft.finish()
    }
}

impl Draft {
    /// Reads and combines the data of stopped nodes. `directories` must not be empty.
    pub(crate) fn of_directories(directories: &[impl AsRef<Path>], scope: Scope) -> Result<Self, BackupError> {
        combine(StoppedNode::read_all(directories)?, scope)
    }
}

/// Builds one draft from what the `nodes` know between them.
fn combine(nodes: Vec<StoppedNode>, scope: Scope) -> Result<Draft, BackupError> {
    let first_node = nodes.first().expect("a backup should have at least one directory");
    let ids: NodeSet = nodes.iter().map(|node| node.identity.node).collect();
    let combined_nodes = if ids.len() > 1 { ids } else { NodeSet::EMPTY };
    let summary = Summary { combined_nodes, ..first_node.summary.clone() };
    let program = nodes.iter().filter_map(|node| node.program.clone()).max_by_key(Program::version);

    let (directories, mut logs): (Vec<_>, Vec<_>) = nodes.into_iter().map(|node| (node.directory, node.log)).unzip();
    let to_backup_error = |Disagreement { logs, slot }| {
        let reason = format!("they have different values for slot {}", slot.0);
        BackupError::Mismatch(logs.map(|index| directories[index].clone()), reason)
    };

    StoredLog::check_agreement(&logs).map_err(to_backup_error)?;
    if summary.protocol == Protocol::Raft && logs.len() > 1 {
        // A bookmark can be ahead of its own node's log, and then only another log may have the committed entries.
        for bookmark in directories.iter().filter_map(|directory| bookmark::read(directory)) {
            for log in &mut logs {
                log.learn_from(bookmark);
            }
        }
        StoredLog::keep_most_up_to_date(&mut logs).map_err(to_backup_error)?;
    }

    let mut view = StoredLog::combine(&logs).into_view();
    view.content.program = program;
    Draft::from_log_view(summary, view, Origin::Log, scope)
}

/// The contents of one data directory.
struct StoppedNode {
    directory: PathBuf,
    identity: Identity,
    summary: Summary,
    log: StoredLog,
    program: Option<Program>,
}

impl StoppedNode {
    /// Reads the directories and checks that they belong together. The result doesn't depend on their order.
    fn read_all(directories: &[impl AsRef<Path>]) -> Result<Vec<Self>, BackupError> {
        let mut nodes = directories.iter().map(|path| Self::read(path.as_ref())).collect::<Result<Vec<_>, _>>()?;
        nodes.sort_by_key(|node| (node.identity.node, node.directory.clone()));

        for [first, second] in index_pairs(nodes.len()).map(|indices| indices.map(|index| &nodes[index])) {
            if let Some(reason) = first.mismatch(second) {
                return Err(BackupError::Mismatch([first.directory.clone(), second.directory.clone()], reason));
            }
        }
        Ok(nodes)
    }

    fn read(directory: &Path) -> Result<Self, BackupError> {
        directory.metadata().map_err(|error| BackupError::Read(directory.to_owned(), error))?;
        if matches!(directory.join("wal").try_exists(), Ok(false)) {
            return Err(BackupError::NoLog(directory.to_owned()));
        }

        let identity = Identity::read(directory)?;
        let summary = initial_summary(&identity.cluster, identity.node, &identity.protocol)?;
        let read_log =
            if summary.protocol == Protocol::Raft { read_log::<RaftRecord> } else { read_log::<MultiRecord> };
        let mut log = read_log(directory, identity.node)?;
        log.has_lost_data |= OldCopy::check(directory).is_err();

        let program = programs::last_program(directory, identity.node)
            .map_err(|error| BackupError::Read(directory.join(programs::PROGRAMS_FILE), error))?;
        Ok(Self { directory: directory.to_owned(), identity, summary, log, program })
    }

    /// Returns the reason why the two nodes' data can't be combined, if there is one.
    fn mismatch(&self, other: &Self) -> Option<String> {
        let [ours, theirs] = [self, other].map(|node| &node.identity);
        if ours.cluster != theirs.cluster {
            return Some(format!("they belong to the clusters {:?} and {:?}", ours.cluster, theirs.cluster));
        }
        if ours.protocol != theirs.protocol {
            return Some(format!("they run {:?} and {:?}", ours.protocol, theirs.protocol));
        }

        // A directory from before cluster IDs has only its initial members to identify it.
        let [our_id, their_id] = [self, other].map(|node| Fingerprint::of_directory(&node.directory).claim().0);
        let may_be_same_cluster = our_id.may_be_same_cluster(&their_id) && ours.membership == theirs.membership;
        if !our_id.is_same_cluster(&their_id) && !may_be_same_cluster {
            return Some(format!("they belong to different clusters, although both are called {:?}", ours.cluster));
        }

        // A snapshot can hide such a difference from the comparison of the logs.
        for directory in [&self.directory, &other.directory] {
            if directory.join(DIVERGED_FILE).exists() {
                return Some(format!("the state in {} has diverged", directory.display()));
            }
            if directory.join(DISAGREEMENT_FILE).exists() {
                return Some(format!("the node in {} has disagreed with its peers about the log", directory.display()));
            }
        }
        self.program.as_ref()?.conflict(other.program.as_ref()?)
    }

    /// Checks that the node ran `M`, and that `M` gives its log the same meaning as it did then.
    fn check_machine<M: StateMachine>(&self) -> Result<(), BackupError> {
        if self.summary.machine.as_deref() != Some(M::NAME) {
            return Err(BackupError::NeedsCode(self.summary.machine.clone()));
        }

        let content = Content { program: self.program.clone(), ..self.log.clone().into_view().content };
        content.check_types(&Program::of::<M>())?;
        StateDigest::check::<M>(&self.directory, &content).map_err(|error| BackupError::State(error.to_string()))?;
        Ok(())
    }
}

fn read_log<R: BackupRecord>(directory: &Path, node: NodeId) -> Result<StoredLog, BackupError> {
    Ok(StoredLog::from_checkpoint::<R::Process>(&R::replay(node, Store::read(directory)?)))
}
