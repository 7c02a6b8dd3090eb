//! The cluster ID, which lets nodes and clients tell clusters apart. It is a set of random numbers called *marks*.
//!
//! A single number would require agreement, and two groups of nodes that start out of contact could each choose their
//! own. Instead, each initial member contributes its own mark, which is a prefix of its [`DataId`], and nodes pass on
//! the marks that they hold. A node that joins later or has lost its disk only inherits marks. Marks are never removed,
//! so old copies of the set stay valid.
//!
//! | two sets have | the nodes belong to |
//! |---|---|
//! | a common mark | the same cluster |
//! | no common mark, but marks of the same node | different clusters |
//! | marks of different nodes only | groups that have never met. They become one cluster |
//!
//! Any two majorities overlap, so the last case no longer arises once a majority of each cluster has been in contact.
//!
//! After a restore, all initial members also share a mark that is derived from the backup. Two clusters restored from
//! the same backup therefore have a mark in common. Their nodes reject each other because of their data IDs, and
//! clients tell the clusters apart by their other marks.
//!
//! The marks are stored next to the log, in [`CLUSTER_ID_FILE`]. The same file is valid on every node of the cluster:
//!
//! ```text
//! paxos-cluster-id/1
//! n1 92eb5ffee6ae2fec
//! n2 0cc175b9c0f1b6a8
//! ```

use alloc::{collections::BTreeSet, format, string::String, vec::Vec};

use hex::FromHex;
use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

/// A random number that identifies one data directory.
pub type DataId = [u8; 16];

/// A cluster's ID as one node knows it: a set of marks, each paired with the node that it belongs to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterId(BTreeSet<(NodeId, [u8; 8])>);

impl ClusterId {
    /// Creates an ID in which all `members` have the same mark, as they do after a restore from a backup. `Seed` in
    /// `paxos-node` derives that mark.
    pub fn with_shared_mark(members: NodeSet, mark: [u8; 8]) -> Self {
        Self(members.iter().take(MAX_MARKS).map(|node| (node, mark)).collect())
    }

    /// Adds the mark that `node` derives from its data ID, unless the set is full.
    pub fn add_mark(&mut self, node: NodeId, data_id: DataId) {
        let mark = *data_id.first_chunk().expect("a data ID is longer than a mark");
        self.merge(&Self([(node, mark)].into()));
    }

    /// Adds as many of the marks in `other` as fit.
    pub fn merge(&mut self, other: &Self) {
        let free_space = MAX_MARKS.saturating_sub(self.0.len());
        let new_marks: Vec<_> = other.0.difference(&self.0).take(free_space).copied().collect();
        self.0.extend(new_marks);
    }

    /// The nodes that have a mark in this ID.
    pub fn nodes(&self) -> NodeSet {
        self.0.iter().map(|(node, _)| *node).collect()
    }

    /// Whether the two IDs have a mark in common.
    pub fn shares_mark_with(&self, other: &Self) -> bool {
        !self.0.is_disjoint(&other.0)
    }

    /// Whether the two IDs definitely belong to different clusters: they share no mark, although both have a mark for
    /// the same node.
    pub fn contradicts(&self, other: &Self) -> bool {
        !self.shares_mark_with(other) && !self.nodes().intersection(other.nodes()).is_empty()
    }

    /// Whether this ID has no marks.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the two IDs belong to separate clusters that were restored from the same backup. Such IDs share only the
    /// backup's mark, and their remaining marks contradict each other.
    pub fn is_separate_restore(&self, other: &Self) -> bool {
        let shared_marks: BTreeSet<_> = self.0.intersection(&other.0).map(|(_, mark)| mark).collect();
        let our_other_marks = Self(&self.0 - &other.0);
        let their_other_marks = Self(&other.0 - &self.0);
        shared_marks.len() == 1 && our_other_marks.contradicts(&their_other_marks)
    }

    /// Whether the two IDs definitely belong to the same cluster. Sharing a backup isn't enough.
    pub fn is_same_cluster(&self, other: &Self) -> bool {
        self.shares_mark_with(other) && !self.is_separate_restore(other)
    }

    /// Whether the two IDs could belong to nodes that have been in contact. Such IDs share a mark, unless one of them
    /// was already full.
    pub fn may_have_met(&self, other: &Self) -> bool {
        if self.shares_mark_with(other) {
            return self.is_same_cluster(other);
        }

        let is_either_full = self.0.len().max(other.0.len()) >= MAX_MARKS;
        is_either_full && !self.is_empty() && !other.is_empty() && !self.contradicts(other)
    }

    /// Whether the two IDs could belong to the same cluster, allowing for a node that hasn't contacted any peer yet.
    pub fn may_be_same_cluster(&self, other: &Self) -> bool {
        // A node that hasn't contacted a peer has at most its own mark.
        let is_either_isolated = self.0.len().min(other.0.len()) < 2;
        self.may_have_met(other) || (is_either_isolated && !self.contradicts(other))
    }

    /// Describes which backups two clusters were restored from, or returns `None` if neither was restored. The message
    /// refers to the clusters as `name` and `other_name`.
    pub fn describe_backups(&self, name: &str, other: &Self, other_name: &str) -> Option<String> {
        Some(match (self.backup_mark(), other.backup_mark()) {
            (Some(ours), Some(theirs)) if ours == theirs => {
                format!("both were restored from the backup {ours}, but separately")
            }
            (Some(ours), Some(theirs)) => {
                format!("{name} was restored from the backup {ours}, and {other_name} from the backup {theirs}")
            }
            (Some(ours), None) => format!("{name} was restored from the backup {ours}, but {other_name} wasn't"),
            (None, Some(theirs)) => format!("{other_name} was restored from the backup {theirs}, but {name} wasn't"),
            (None, None) => return None,
        })
    }

    /// The mark that several nodes share because they were restored from the same backup, in hexadecimal.
    pub fn backup_mark(&self) -> Option<String> {
        let mut seen_marks = BTreeSet::new();
        let (_, repeated_mark) = self.0.iter().find(|(_, mark)| !seen_marks.insert(mark))?;
        Some(hex::encode(repeated_mark))
    }

    /// Formats this ID as the contents of its file.
    pub fn to_text(&self) -> String {
        let lines: String = self.0.iter().map(|(node, mark)| format!("{node} {}\n", hex::encode(mark))).collect();
        format!("{FILE_HEADER}\n{lines}")
    }

    /// Parses the output of [`to_text`](Self::to_text). Returns `None` if the text is damaged. Marks beyond the size
    /// limit are ignored.
    pub fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        if lines.next()? != FILE_HEADER {
            return None;
        }

        let marks = lines.take(MAX_MARKS).map(|line| {
            let (number, mark) = line.strip_prefix('n')?.split_once(' ')?;
            let node_id = NodeId::try_from(number.parse::<u8>().ok()?).ok()?;
            Some((node_id, FromHex::from_hex(mark).ok()?))
        });
        marks.collect::<Option<_>>().map(Self)
    }
}

/// The name of the file in the data directory that stores the cluster ID.
pub const CLUSTER_ID_FILE: &str = "cluster-id";
/// The first line of the file.
const FILE_HEADER: &str = "paxos-cluster-id/1";
/// The maximum number of marks in an ID, so that it fits in the first message of a handshake.
const MAX_MARKS: usize = 12;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_format_matches_released_versions() {
        let id = ClusterId::with_shared_mark(NodeSet::first(2), [0xab; 8]);
        let text = "paxos-cluster-id/1\nn1 abababababababab\nn2 abababababababab\n";
        assert_eq!(id.to_text(), text);
        assert_eq!(ClusterId::parse(text), Some(id));
    }
}
