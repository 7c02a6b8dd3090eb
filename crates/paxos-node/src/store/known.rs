//! Detects a node that was started with a wrong data directory, for example with that of another cluster.
//!
//! Two clusters can have the same name and the same node numbers. So each data directory has a random number, its *data
//! ID*. Nodes exchange their data IDs when they connect, and store those of their peers at the first contact. If a peer
//! later has another ID, it has other data, and is refused.
//!
//! A node that has lost its disk has a new ID. It reports this to each peer until that peer has stored the new ID. The
//! peer also notes that the data with the old ID must never be used again.
//!
//! A node also sends each peer the data ID that it has stored for this peer. So if a node has lost its data and is
//! started as a member of a new cluster, its peers show it that it had data before.
//!
//! `file.rs` has the format of the file. Data IDs do not help nodes that have never met: `cluster_id.rs` has what they
//! compare, and `meeting.rs` the rules for a whole handshake.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
};

pub(crate) use paxos_host::cluster_id::ClusterId;
use paxos_host::cluster_id::DataId;
pub use paxos_host::origin::Origin;
use paxos_process::NodeId;
use paxos_wal::sync_directory;
use serde::{Deserialize, Serialize};
use tokio::sync::SetOnce;
use tracing::{info, warn};

use super::{OldCopy, cluster_file};

mod file;
mod meeting;

use file::damaged;
use meeting::Cluster;
pub(crate) use meeting::{Contact, NewDisks, Unmet};

/// The data IDs of a node and its peers, and the ID of their cluster. They are stored in the data directory of the node.
/// Clones share them.
#[derive(Clone)]
pub struct KnownNodes(Arc<Shared>);

struct Shared {
    node: NodeId,
    file: PathBuf,
    known: Mutex<Known>,
    /// A thread that needs both locks takes this one first.
    cluster: Mutex<Cluster>,
    /// The explanation, if a peer has shown that this node has lost its data.
    lost: SetOnce<String>,
}

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Known {
    own: DataId,
    origin: Origin,
    peers: BTreeMap<NodeId, Peer>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Peer {
    /// `None` if the version of the peer has no data IDs, or if its ID is not stored yet.
    data: Option<DataId>,
    /// Whether the peer has stored the new ID of this node. Only used if this node has lost its data.
    introduced: bool,
    /// Whether the peer has never known other data of this node. If no peer has, a node that was started as one that has
    /// lost its data may be new.
    knew_no_other: bool,
    /// Whether the peer has replaced an earlier ID by this one, because it has lost its data. It may have voted with its
    /// new data. So if it used the earlier data again, these votes would be missing.
    has_lost: bool,
}

/// The message about their data that two nodes exchange when they connect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Introduction {
    own: DataId,
    /// Whether the sender has a new ID because it has lost its data, and the receiver may still know the old one.
    lost: bool,
    receiver: Knowledge,
}

/// The data ID of the receiver, if the sender has stored it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Knowledge {
    /// The two nodes have never been connected.
    NeverMet,
    /// The two nodes may have been connected before, but the sender does not know the ID of the receiver.
    Unknown,
    Known(DataId),
}

/// Why a peer is refused.
#[derive(Debug, PartialEq, Eq)]
enum Rejection {
    /// This node or the peer has the wrong data, or it is not certain yet that this node is a new member.
    Wrong(String),
    /// This node has lost its data.
    Lost(String),
}

impl KnownNodes {
    /// Reads the files in the data directory of `node`. If there is none, or if `origin` is [`Origin::Lost`], creates a
    /// random ID and writes a new file.
    ///
    /// # Errors
    ///
    /// If a file cannot be read or written, or has other content, or if the directory is marked as an [`OldCopy`].
    pub fn open(directory: impl AsRef<Path>, node: NodeId, origin: Origin) -> io::Result<Self> {
        let file = directory.as_ref().join(FILE);
        if origin == Origin::Lost { OldCopy::remove(directory.as_ref()) } else { OldCopy::check(directory.as_ref()) }?;
        let known = match fs::read(&file) {
            Ok(bytes) if origin != Origin::Lost => {
                str::from_utf8(&bytes).ok().and_then(Known::read).ok_or_else(|| damaged(&file))?
            }
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            before => {
                if origin != Origin::Earlier {
                    cluster_file::remove(directory.as_ref())?; // it may contain an earlier data ID of this node
                }
                let mut own = DataId::default();
                getrandom::fill(&mut own).map_err(|error| io::Error::other(error.to_string()))?;
                // An old file proves that the node had data before. The new file shows this by a line of the node itself.
                let proof = before.ok().map(|_| (node, Peer::default()));
                let known = Known { own, origin, peers: proof.into_iter().collect() };
                known.store(&file)?;
                known
            }
        };
        let cluster = Mutex::new(Cluster::open(directory.as_ref(), node, &known)?);
        Ok(Self(Arc::new(Shared { node, file, known: Mutex::new(known), cluster, lost: SetOnce::new() })))
    }

    /// Whether this data directory has the file with the data IDs.
    #[must_use]
    pub fn exist_in(directory: impl AsRef<Path>) -> bool {
        directory.as_ref().join(FILE).exists()
    }

    /// Removes the file if the node in this directory was started without data and without --new-cluster, and no peer has
    /// shown that it had data before. Such a node may be a member of a new cluster. Returns whether the file was removed.
    ///
    /// # Errors
    ///
    /// If the file cannot be removed.
    pub fn remove_without_proof(directory: impl AsRef<Path>) -> io::Result<bool> {
        if !Self::lack_proof_in(directory.as_ref()) {
            return Ok(false);
        }
        fs::remove_file(directory.as_ref().join(FILE))?;
        sync_directory(directory.as_ref()).map(|()| true)
    }

    /// Whether [`remove_without_proof`](Self::remove_without_proof) would remove the file.
    pub(crate) fn lack_proof_in(directory: &Path) -> bool {
        let known = fs::read_to_string(directory.join(FILE)).ok().and_then(|text| Known::read(&text));
        known.is_some_and(|known| known.origin == Origin::Lost && known.peers.values().all(|peer| peer.knew_no_other))
    }

    /// Returns an explanation if a peer has shown that this node had data before, although it was started as a member
    /// of a new cluster. The node then stops. Start it again only as a node that has lost its data.
    #[must_use]
    pub fn lost(&self) -> Option<String> {
        self.0.lost.get().cloned()
    }

    /// Call this when the log of the node has a change of members. The only member of a cluster then no longer waits for a
    /// peer to confirm that it is new, because no node that joins can know this.
    pub fn members_have_changed(&self) {
        let mut known = self.known();
        if known.is_new() {
            let before = known.clone();
            known.origin = Origin::Earlier;
            self.store_if_changed(&before, &known);
        }
    }

    /// Waits until [`lost`](Self::lost) has an explanation.
    pub(crate) async fn found_lost(&self) {
        self.0.lost.wait().await;
    }

    /// Marks the data directory, so that the node does not start with it again.
    pub(crate) fn mark(&self, old_copy: &OldCopy) {
        if let Err(error) = old_copy.store(self.0.file.parent().expect("the file is in a directory")) {
            warn!(node = %self.0.node, %error, "the data directory cannot be marked as an old copy");
        }
    }

    /// The message about its data that this node sends to a peer.
    pub(crate) fn introduction(&self, to: NodeId) -> Introduction {
        self.known().introduction(to)
    }

    /// Whether this node has stored a data ID of the peer.
    pub(crate) fn has_id_of(&self, peer: NodeId) -> bool {
        self.known().peers.get(&peer).is_some_and(|peer| peer.data.is_some())
    }

    /// Checks the message of a peer about its data, and stores its ID at the first contact. The message is `None` if
    /// the version of the peer has no IDs.
    ///
    /// # Errors
    ///
    /// If the peer or this node has the wrong data, if it is not certain yet that this node is a new member, or if a
    /// new ID of the peer cannot be stored. The text explains the problem.
    fn recognize(&self, peer: NodeId, introduction: Option<&Introduction>) -> Result<(), String> {
        let mut known = self.known();
        let before = known.clone();
        match known.recognize(self.0.node, peer, introduction) {
            Ok(()) => {
                let had_id = before.peers.get(&peer).is_some_and(|peer| peer.data.is_some());
                if self.store_if_changed(&before, &known) || !had_id {
                    return Ok(());
                }
                // If the peer were accepted, it would no longer report that its ID is new. After a restart, this node
                // would only know the old ID, and refuse the peer permanently.
                *known = before;
                Err(format!("{} cannot store the new data ID of {peer}. Check the disk of {0}", self.0.node))
            }
            Err(Rejection::Wrong(why)) => Err(why),
            Err(Rejection::Lost(why)) => {
                let _ = self.0.lost.set(why.clone()); // the first explanation is enough
                Err(why)
            }
        }
    }

    /// Notes that the peer has accepted this node, and has stored the data ID of this node.
    pub(crate) fn introduced(&self, peer: NodeId) {
        let mut known = self.known();
        let before = known.clone();
        if known.origin == Origin::Lost {
            known.peers.entry(peer).or_default().introduced = true;
        }
        self.store_if_changed(&before, &known);
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.0.known.lock().expect("the lock is never poisoned")
    }

    /// Writes the file if `known` has changed. Returns false if that fails, for example because the disk is full. The
    /// node can still accept a peer that it has never met, but after a restart it will not know the ID of this peer.
    fn store_if_changed(&self, before: &Known, known: &Known) -> bool {
        let stored = if before == known { Ok(()) } else { known.store(&self.0.file) };
        if let Err(error) = &stored {
            warn!(node = %self.0.node, file = %self.0.file.display(), %error, "the data ID of a peer cannot be stored");
        }
        stored.is_ok()
    }
}

impl Known {
    fn introduction(&self, to: NodeId) -> Introduction {
        let receiver = match self.peers.get(&to).map(|peer| peer.data) {
            Some(Some(data)) => Knowledge::Known(data),
            None if self.origin == Origin::NewCluster => Knowledge::NeverMet,
            Some(None) | None => Knowledge::Unknown,
        };
        Introduction { own: self.own, lost: self.is_changed_for(to), receiver }
    }

    /// Whether the peer may still know the ID that this node had before it lost its data.
    fn is_changed_for(&self, peer: NodeId) -> bool {
        self.origin == Origin::Lost && !self.peers.get(&peer).is_some_and(|peer| peer.introduced)
    }

    /// Whether this node was started as a member of a new cluster, and has not been connected to any peer yet. Only
    /// then is it certain that it has promised nothing, so that its data can be removed.
    fn is_new(&self) -> bool {
        self.origin == Origin::NewCluster && self.peers.is_empty()
    }

    fn recognize(&mut self, own: NodeId, id: NodeId, introduction: Option<&Introduction>) -> Result<(), Rejection> {
        match introduction.map(|introduction| introduction.receiver) {
            Some(Knowledge::Known(data)) if data != self.own && !self.is_changed_for(id) => {
                return Err(if self.is_new() {
                    Rejection::Lost(format!(
                        "{own} was started as a member of a new cluster, but {id} knows earlier data of it. So {own} \
                         has lost its data"
                    ))
                } else {
                    Rejection::Wrong(format!(
                        "{id} knows other data of {own}: one of the two nodes uses a data directory of another \
                         cluster, or an old copy. Start it with its own data directory"
                    ))
                });
            }
            // The peer does not know whether this node had data before, for example because the peer has lost its own
            // data. So it is still unknown whether this node is new or has lost its data.
            Some(Knowledge::Unknown) if self.is_new() => {
                return Err(Rejection::Wrong(format!(
                    "{own} was started as a member of a new cluster, but {id} does not know whether this is true. So \
                     {own} waits for a node that knows. If there is none, and {own} has never been started before, \
                     stop {own}, remove `known-nodes` from its data directory, and start it again"
                )));
            }
            // The peer may be a new member that waits until another node confirms that it is new. If this node stored
            // the ID of the peer now, it would send the ID back at the next contact. The peer would take that as proof
            // that it has lost nothing. So this node stores the ID only after the peer has accepted this node.
            Some(Knowledge::NeverMet) if self.introduction(id).receiver == Knowledge::Unknown => return Ok(()),
            _ => {}
        }
        let knew_no_other = self.peers.get(&id).is_none_or(|peer| peer.knew_no_other)
            && introduction.is_some_and(|it| !matches!(it.receiver, Knowledge::Known(data) if data != self.own));
        let peer = self.peers.entry(id).or_default();
        peer.knew_no_other = knew_no_other;
        // If the peer sends no ID, the stored one stays. An attacker who can change the traffic can pretend that the
        // peer has an old version. Without a key, every program can.
        let Some(&Introduction { own: data, lost, .. }) = introduction else { return Ok(()) };
        if peer.data.is_some_and(|before| before != data) {
            if !lost {
                return Err(Rejection::Wrong(if peer.has_lost { never_again(id) } else { other_data(id) }));
            }
            info!(node = %own, peer = %id, "the peer has lost its data, and has a new data ID");
            peer.has_lost = true;
        }
        peer.data = Some(data);
        Ok(())
    }
}

/// Why a node with other data than before is refused, if it has never reported a loss.
fn other_data(node: NodeId) -> String {
    format!(
        "{node} {OTHER_DATA}: it uses a data directory of another cluster, or an old copy. Start it with \
         its own data directory. Only if {node} has never used another one, and just its `known-nodes` was removed: \
         remove the line of {node} from `known-nodes` on each other node, one node after the other, and restart that node"
    )
}

/// Why a node is refused that has reported the loss of its data, and then has other data again.
fn never_again(node: NodeId) -> String {
    format!(
        "{node} {OTHER_DATA}. It had lost its data and started with a new directory, and may have voted \
         since then. So data from before the loss must never be used again. Start {node} with the directory that it used \
         last. If that is lost too, start {node} with an empty directory, and without --new-cluster"
    )
}

/// The words after the name of a node that is refused because of its data ID. This node compares them, so they cannot
/// change.
const OTHER_DATA: &str = "has other data than before";
/// The name of the file in the data directory.
const FILE: &str = "known-nodes";

#[cfg(test)]
mod tests;
