//! Opens the data of a node at its start. [`paxos_host::start::data`] decides whether they are new, complete or lost.
//!
//! A node that has lost its data must not start like a new member: it could vote twice in the same ballot, and an
//! acknowledged write could be lost.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

pub use paxos_host::start::data::Beginning;
use paxos_host::start::data::{Change, Files, KnownFile, Records, before_log, open};
use paxos_process::{NodeId, Process};
use paxos_wal::{WalError, create_directory, dangling_link, private_file, sync_directory};
use serde::{Serialize, de::DeserializeOwned};
use tracing::warn;

use crate::{
    Answers, Config, Disk as _, Node, Observer, Peers,
    store::{Identity, KnownNodes, Origin, Store, StoreError},
};

/// The data of a node, as it was found at its start.
///
/// This is the safe way to start a node of your own. With [`Store::open`] alone, a node that has lost its disk votes as
/// if it were new, and an acknowledged write can be lost:
///
/// ```no_run
/// # use std::hash::{BuildHasher, RandomState};
/// # use paxos_multi::{Options, Replica, Tunable, Tuning};
/// # use paxos_node::{Beginning, Config, Identity, Matching, NodeData, Peers};
/// # use paxos_process::NodeId;
/// # use paxos_quorums::Quorums;
/// # fn run(
/// #     id: NodeId, quorums: Quorums, identity: Identity, config: impl Fn() -> Config<Replica<String>, Matching<Replica<String>>>,
/// # ) -> Result<(), Box<dyn std::error::Error>> {
/// let mut beginning = Beginning::NewCluster; // or `Member`, if the cluster has run before
/// loop {
///     let data = NodeData::open("data", identity.clone(), beginning)?;
///     let log: Replica<String> = match data.is_lost() {
///         false => Replica::shipped(id, quorums),
///         true => Replica::without_memory(id, quorums, Options::default(), RandomState::new().hash_one(id))
///             .tuned(Tuning::SHIPPED),
///     };
///     let (node, known) = data.start(Peers::default(), config(), log, ())?;
///     node.join()?; // until the node is stopped, or a peer shows that it has lost its data
///     match known.and_then(|known| known.lost()) {
///         Some(why) => eprintln!("{why}"),
///         None => return Ok(()),
///     }
///     beginning = Beginning::Lost;
/// }
/// # }
/// ```
///
/// Only Multi-Paxos has a rule for a node that has lost its data. A node of another protocol must then stay down.
pub struct NodeData<R> {
    /// The log on disk.
    pub store: Store<R>,
    /// The records in the log.
    pub records: Vec<R>,
    /// Whether the data are complete.
    pub origin: Origin,
    directory: PathBuf,
    node: NodeId,
}

impl<R: Serialize + DeserializeOwned> NodeData<R> {
    /// Opens the data of a node in `directory`, or creates them.
    ///
    /// # Errors
    ///
    /// If the log cannot be opened, or if the directory cannot be written.
    pub fn open(directory: impl AsRef<Path>, identity: Identity, beginning: Beginning) -> Result<Self, StoreError> {
        Self::open_with(directory, identity, beginning, |_| false)
    }

    /// The same as [`open`](Self::open), but a node that has only begun to recover can still become a member of a new
    /// cluster. `recovers` returns whether a record belongs to the beginning of a recovery. If the operator has
    /// forgotten [`Beginning::NewCluster`] at the first start, a second start with it repairs this.
    ///
    /// # Errors
    ///
    /// The same as for [`open`](Self::open).
    pub fn open_with(
        directory: impl AsRef<Path>,
        identity: Identity,
        beginning: Beginning,
        recovers: impl Fn(&R) -> bool,
    ) -> Result<Self, StoreError> {
        let directory = directory.as_ref().to_owned();
        let node = identity.node;
        let mark = directory.join(FOUNDING);
        let failed = |error| WalError::Io { action: "write", path: mark.clone(), error };
        if before_log(mark.exists(), directory.join("wal").exists()) == Some(Change::RemoveMark) {
            remove(&directory, FOUNDING).map_err(failed)?;
        }
        let (mut store, mut records) = Store::open(&directory, identity)?;
        let files =
            Files { records: Records::of(&records, recovers), has_mark: mark.exists(), known: known_file(&directory) };
        let (changes, origin) = open(beginning, files);
        for change in changes {
            match change {
                Change::RemoveKnownFile => remove(&directory, KNOWN_NODES).map_err(failed)?,
                Change::ClearLog => {
                    store.checkpoint(Vec::new())?;
                    records.clear();
                }
                Change::RemoveMark => remove(&directory, FOUNDING).map_err(failed)?,
                Change::WriteMark => found(&directory).map_err(failed)?,
            }
        }
        Ok(Self { store, records, origin, directory, node })
    }

    /// Removes these data if the node has at most begun to recover, and returns whether it has done so. Such a log has
    /// no promise and no vote, so the node can start again with another identity, as one without data.
    ///
    /// # Errors
    ///
    /// If a file cannot be removed.
    pub fn remove_if_unused(self, recovers: impl Fn(&R) -> bool) -> io::Result<bool> {
        if !Records::of(&self.records, recovers).are_unused() {
            return Ok(false);
        }
        // The log is the last one, so that the next start repeats this after a crash.
        for file in [FOUNDING, KNOWN_NODES, "cluster-id", "lock", "wal"] {
            remove(&self.directory, file)?;
        }
        Ok(true)
    }

    /// Whether the node has lost its data. Then it may have promised and voted before, and must not vote as if it were
    /// new.
    #[must_use]
    pub fn is_lost(&self) -> bool {
        self.origin == Origin::Lost
    }

    /// Starts a node with these data, as [`Node::start_among`] does. Also returns the data IDs of the nodes. When the
    /// node has ended, they show whether it has lost its data.
    ///
    /// # Errors
    ///
    /// If the file with the data IDs is damaged, or if the node cannot listen.
    pub fn start<P, A>(
        self,
        peers: Peers,
        config: Config<P, A>,
        process: P,
        observer: impl Observer<P> + Send + 'static,
    ) -> io::Result<(Node<P, A>, Option<KnownNodes>)>
    where
        P: Process<Message: Serialize + DeserializeOwned + Send, Record = R, Timer: Send, Request: Send, Output: Send>
            + Send
            + 'static,
        A: Answers<P> + Send + 'static,
        R: Send + 'static,
    {
        let known = known_nodes(&self.directory, self.node, self.origin)?;
        let peers = peers.known(known.clone());
        let node = Node::start_among(peers, config, process, self.records, self.store, observer)?;
        Ok((node, known))
    }
}

/// Checks that the node in `directory` has data. Call this before anything is written there, if the node must have
/// data: the operating system shows an empty directory in the place of a disk that is not mounted.
///
/// # Errors
///
/// If there is no log. The text says what to do.
pub fn expect_data(directory: impl AsRef<Path>, node: NodeId) -> Result<(), String> {
    let directory = directory.as_ref();
    if directory.join("wal").exists() {
        return Ok(());
    }
    let mount = dangling_link(directory).unwrap_or_else(|| "If the data is on another disk, mount that disk".into());
    // The protocol is unknown here, so the advice must be true for all of them.
    Err(format!(
        "{node} was started with --expect-data, but found no data in {}. {mount}. If the node is new, start it once \
         without --expect-data. If the data is lost, do that only if the protocol can recover the node's votes from \
         its peers, as Multi-Paxos can. Otherwise, as with Raft, never start this node again",
        directory.display()
    ))
}

/// Marks `directory` as the data directory of a founding member of a cluster. Call it only for a directory without
/// data.
///
/// # Errors
///
/// If the mark cannot be written.
pub fn found(directory: impl AsRef<Path>) -> io::Result<()> {
    let directory = directory.as_ref();
    create_directory(directory)?;
    private_file().write(true).create(true).truncate(true).open(directory.join(FOUNDING))?.sync_all()?;
    sync_directory(directory)
}

/// Opens the file with the data IDs of the nodes. If the file cannot be read or written, for example because the disk
/// is full, the node starts without data IDs, and cannot detect a wrong data directory.
///
/// # Errors
///
/// If the file is damaged.
pub fn known_nodes(directory: impl AsRef<Path>, node: NodeId, origin: Origin) -> io::Result<Option<KnownNodes>> {
    match KnownNodes::open(directory, node, origin) {
        Ok(known) => Ok(Some(known)),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(error),
        Err(error) => {
            warn!(
                target: "paxos::node", %node, %error,
                "cannot read or store this node's data ID. Running without one, so a wrong data directory won't be \
                 detected"
            );
            Ok(None)
        }
    }
}

fn known_file(directory: &Path) -> KnownFile {
    match KnownNodes::exist_in(directory) {
        false => KnownFile::Absent,
        true if KnownNodes::lack_proof_in(directory) => KnownFile::WithoutProof,
        true => KnownFile::Present,
    }
}

fn remove(directory: &Path, file: &str) -> io::Result<()> {
    match fs::remove_file(directory.join(file)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => sync_directory(directory),
    }
}

/// The file that marks the data of a founding member.
const FOUNDING: &str = "founding-member";
/// The file of [`KnownNodes`].
const KNOWN_NODES: &str = "known-nodes";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_for_missing_data_covers_protocols_that_cannot_recover() {
        let directory = tempfile::tempdir().unwrap();
        let error = expect_data(directory.path(), NodeId(1)).unwrap_err();
        for advice in ["mount that disk", "If the node is new", "with Raft, never start this node again"] {
            assert!(error.contains(advice), "{error}");
        }
    }
}
