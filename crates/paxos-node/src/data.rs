//! Opens a node's data directory at startup. [`paxos_host::start::data`] decides whether the data is new, intact or
//! lost.
//!
//! A node that has lost its data must not start as a new member. It could vote twice in the same ballot, and the
//! cluster could lose an acknowledged write.
//!
//! Two files help to detect such a loss. The *founding marker* shows that an empty log belongs to one of a new
//! cluster's initial members. `known-nodes` holds the *data IDs*, random numbers by which nodes recognise each other's
//! data directories.

use std::{
    fs, io,
    path::{self, Path, PathBuf},
};

pub use paxos_host::start::data::Beginning;
use paxos_host::start::data::{Change, Files, KnownFile, Records, change_before_opening_log, open};
use paxos_process::{NodeId, Process};
use paxos_wal::{WalError, create_directory, dangling_link, private_file, sync_directory};
use serde::{Serialize, de::DeserializeOwned};
use tracing::warn;

use crate::{
    Answers, Config, Disk as _, Node, Observer, Peers,
    store::{Identity, KnownNodes, Origin, Store, StoreError},
};

/// The data that a node found in its data directory at startup.
///
/// [`Store::open`] fails if a node's data is missing. Use this type instead if such a node should recover, which only
/// Multi-Paxos can do. It also lets peers detect a node that was started as new although it has run before. **If
/// [`is_lost`](Self::is_lost) returns true, the node must not vote**, so the following loop starts it in recovery mode:
///
/// ```no_run
/// # use std::hash::{BuildHasher, RandomState};
/// # use paxos_multi::{Options, Replica};
/// # use paxos_node::{Beginning, Config, Identity, Matching, NodeData, Peers};
/// # use paxos_process::NodeId;
/// # use paxos_quorums::Quorums;
/// # fn run(
/// #     id: NodeId, quorums: Quorums, identity: Identity,
/// #     config: impl Fn() -> Config<Replica<String>, Matching<Replica<String>>>,
/// # ) -> Result<(), Box<dyn std::error::Error>> {
/// let is_first_start = std::env::args().any(|argument| argument == "--new-cluster");
/// let mut beginning = if is_first_start { Beginning::NewCluster } else { Beginning::Member };
/// loop {
///     let data = NodeData::open("data", identity.clone(), beginning)?;
///     let log: Replica<String> = match data.is_lost() {
///         false => Replica::shipped(id, quorums),
///         true => Replica::without_memory(id, quorums, Options::default(), RandomState::new().hash_one(id)),
///     };
///     let (node, known) = data.start(Peers::default(), config(), log, ())?;
///     node.join()?; // returns when the node is stopped or learns from a peer that its data is lost
///     match known.and_then(|known| known.lost()) {
///         Some(why) => eprintln!("{why}"),
///         None => return Ok(()),
///     }
///     beginning = Beginning::Lost;
/// }
/// # }
/// ```
///
/// With any other protocol, a node that has lost its data must stay down.
pub struct NodeData<R> {
    /// The on-disk log.
    pub store: Store<R>,
    /// The records that were read from the log.
    pub records: Vec<R>,
    /// Whether the data is new, left by an earlier run, or lost.
    pub origin: Origin,
    directory: PathBuf,
    node: NodeId,
}

impl<R: Serialize + DeserializeOwned> NodeData<R> {
    /// Opens the node's data in `directory`, creating it if necessary. `beginning` is the startup mode: it says whether
    /// the cluster is new, has run before, or has reported this node's data as lost.
    ///
    /// # Errors
    ///
    /// If the log cannot be opened or the directory cannot be written to.
    pub fn open(directory: impl AsRef<Path>, identity: Identity, beginning: Beginning) -> Result<Self, StoreError> {
        Self::open_with(directory, identity, beginning, |_| false)
    }

    /// Like [`open`](Self::open), but lets a node that has only just started to recover become a member of a new
    /// cluster instead. An operator who forgot [`Beginning::NewCluster`] on the first start can then fix this by
    /// restarting the node with it. `is_recovery_record` returns whether a record was written at the start of a
    /// recovery.
    ///
    /// # Errors
    ///
    /// Same as [`open`](Self::open).
    pub fn open_with(
        directory: impl AsRef<Path>,
        identity: Identity,
        beginning: Beginning,
        is_recovery_record: impl Fn(&R) -> bool,
    ) -> Result<Self, StoreError> {
        let directory = directory.as_ref().to_owned();
        let node = identity.node;
        let marker_file = directory.join(FOUNDING_MARKER_FILE);
        let write_error = |error| WalError::Io { action: "write", path: marker_file.clone(), error };

        // Remove an outdated marker before a missing log is created.
        let has_marker = marker_file.exists();
        let has_log = directory.join("wal").exists();
        if change_before_opening_log(has_marker, has_log) == Some(Change::RemoveMarker) {
            remove_durably(&directory, FOUNDING_MARKER_FILE).map_err(write_error)?;
        }

        // A node that has lost its data needs a log too, in which it records its recovery.
        let (mut store, mut records) = if has_log {
            Store::open(&directory, identity)?
        } else {
            (Store::create(&directory, identity)?, Vec::new())
        };

        // Determine the data's origin from the files, and apply the changes that it calls for.
        let files = Files {
            records: Records::classify(&records, is_recovery_record),
            has_mark: marker_file.exists(),
            known: known_nodes_file_status(&directory),
        };
        let (changes, origin) = open(beginning, files);
        for change in changes {
            match change {
                Change::RemoveKnownFile => remove_durably(&directory, KNOWN_NODES_FILE).map_err(write_error)?,
                Change::ClearLog => {
                    store.checkpoint(Vec::new())?;
                    records.clear();
                }
                Change::RemoveMarker => remove_durably(&directory, FOUNDING_MARKER_FILE).map_err(write_error)?,
                Change::WriteMarker => create_founding_marker(&directory).map_err(write_error)?,
            }
        }

        Ok(Self { store, records, origin, directory, node })
    }

    /// Deletes the data if the log is empty or contains only the start of a recovery, and returns whether it was
    /// deleted. Such a log holds no promises or votes, so the node can safely start afresh with a different identity.
    ///
    /// # Errors
    ///
    /// If a file cannot be removed.
    pub fn remove_if_unused(self, is_recovery_record: impl Fn(&R) -> bool) -> io::Result<bool> {
        if !Records::classify(&self.records, is_recovery_record).are_unused() {
            return Ok(false);
        }

        // Remove the log last, so that after a crash the next start repeats the removal.
        for file in [FOUNDING_MARKER_FILE, KNOWN_NODES_FILE, "cluster-id", "lock", "wal"] {
            remove_durably(&self.directory, file)?;
        }
        Ok(true)
    }

    /// Returns whether the node has lost its data. Such a node may have made promises and cast votes that it no longer
    /// remembers, so it must not vote as if it were new.
    #[must_use]
    pub fn is_lost(&self) -> bool {
        self.origin == Origin::Lost
    }

    /// Starts a node from this data with [`Node::start_with_peers`]. Also returns the [`KnownNodes`], which you can
    /// query after the node has stopped to find out whether it has lost its data. They are `None` if their file cannot
    /// be read or written (see [`known_nodes`]).
    ///
    /// # Errors
    ///
    /// If the file that holds the data IDs is damaged, or if the node cannot listen on its address.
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
        let known_ids = known_nodes(&self.directory, self.node, self.origin)?;
        let peers = peers.known(known_ids.clone());
        let node = Node::start_with_peers(peers, config, process, self.records, self.store, observer)?;
        Ok((node, known_ids))
    }
}

/// Checks that `directory` contains a log. If the node is expected to have data, call this before writing anything to
/// the directory, because the mount point of an unmounted disk looks like an empty directory.
///
/// # Errors
///
/// If there is no log. The error message tells the operator what to do.
pub fn expect_data(directory: impl AsRef<Path>, node: NodeId) -> Result<(), String> {
    let directory = directory.as_ref();
    if directory.join("wal").exists() {
        return Ok(());
    }

    let mount_advice =
        dangling_link(directory).unwrap_or_else(|| "If the data is on another disk, mount that disk".into());
    // The protocol isn't known here, so the advice has to be valid for every protocol.
    Err(format!(
        "{node} was started with --expect-data, but found no data in {}. {mount_advice}. If the node is new, start it once \
         without --expect-data. If the data is lost, do that only if the protocol can recover the node's votes from \
         its peers, as Multi-Paxos can. Otherwise, as with Raft, never start this node again",
        path::absolute(directory).as_deref().unwrap_or(directory).display()
    ))
}

/// Writes the founding marker, which identifies `directory` as the data directory of one of a cluster's initial
/// members. Call this only on a directory that has no data.
///
/// # Errors
///
/// If the marker file cannot be written.
pub fn create_founding_marker(directory: impl AsRef<Path>) -> io::Result<()> {
    let directory = directory.as_ref();
    create_directory(directory)?;
    private_file().write(true).create(true).truncate(true).open(directory.join(FOUNDING_MARKER_FILE))?.sync_all()?;
    sync_directory(directory)
}

/// Opens the file that holds the nodes' data IDs. Returns `None` if the file cannot be read or written, for example
/// because the disk is full. The node then runs without data IDs and cannot detect that it has the wrong data
/// directory.
///
/// # Errors
///
/// If the file is damaged.
pub fn known_nodes(directory: impl AsRef<Path>, node: NodeId, origin: Origin) -> io::Result<Option<KnownNodes>> {
    match KnownNodes::open(directory, node, origin) {
        Ok(known_ids) => Ok(Some(known_ids)),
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

/// Returns whether the `known-nodes` file exists, and if so, whether it records a data loss that no peer has confirmed.
fn known_nodes_file_status(directory: &Path) -> KnownFile {
    match KnownNodes::exist_in(directory) {
        false => KnownFile::Absent,
        true if KnownNodes::is_loss_unproved_in(directory) => KnownFile::LossUnproved,
        true => KnownFile::Present,
    }
}

/// Removes `file` if it exists, and syncs the directory to make the removal durable.
fn remove_durably(directory: &Path, file: &str) -> io::Result<()> {
    match fs::remove_file(directory.join(file)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => sync_directory(directory),
    }
}

/// The marker file that identifies a founding member's data directory.
const FOUNDING_MARKER_FILE: &str = "founding-member";
/// The file in which [`KnownNodes`] is stored.
const KNOWN_NODES_FILE: &str = "known-nodes";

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
