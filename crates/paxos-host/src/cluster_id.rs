//! The ID of a cluster: a set of random numbers, its *marks*.
//!
//! One number would need an agreement, and two groups of nodes that start apart could each choose their own. So each
//! first member adds a mark of its own, which is the beginning of its data ID, and nodes pass on the marks that they
//! have. A node that joins or has lost its disk only inherits marks. No mark is ever removed, so old copies of the set
//! stay valid.
//!
//! | two sets have | the nodes belong to |
//! |---|---|
//! | a common mark | the same cluster |
//! | no common mark, but marks of the same node | different clusters |
//! | marks of different nodes only | groups that have never met. They become one cluster |
//!
//! Any two majorities have a common node. So the last case ends when a majority of each cluster has met.
//!
//! After a restore, all first members also share a mark that comes from the backup. So clusters from the same backup
//! have a common mark. Their nodes refuse each other by their data IDs, and clients tell them apart by their other
//! marks.
//!
//! The marks are in the file [`FILE`] beside the log. The file is valid on every node of the cluster:
//!
//! ```text
//! paxos-cluster-id/1
//! n1 92eb5ffee6ae2fec
//! n2 0cc175b9c0f1b6a8
//! ```

use alloc::{collections::BTreeSet, format, string::String, vec::Vec};

use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use crate::hex::{from_hex, to_hex};

/// The random number of a data directory.
pub type DataId = [u8; 16];

/// The marks of a cluster that one node has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterId(BTreeSet<(NodeId, [u8; 8])>);

impl ClusterId {
    /// The ID in which all `members` have the same mark: see `Seed` in `paxos-node`.
    pub fn common(members: NodeSet, mark: [u8; 8]) -> Self {
        Self(members.iter().take(MARKS).map(|node| (node, mark)).collect())
    }

    /// Adds the mark of a node with this data ID, if there is room.
    pub fn add(&mut self, node: NodeId, data: DataId) {
        self.inherit(&Self([(node, *data.first_chunk().expect("a data ID is longer than a mark"))].into()));
    }

    /// Adds the marks of `other`, as far as there is room.
    pub fn inherit(&mut self, other: &Self) {
        let new: Vec<_> = other.0.difference(&self.0).take(MARKS.saturating_sub(self.0.len())).copied().collect();
        self.0.extend(new);
    }

    /// The nodes that have a mark.
    pub fn nodes(&self) -> NodeSet {
        self.0.iter().map(|(node, _)| *node).collect()
    }

    /// Whether both have a common mark.
    pub fn matches(&self, other: &Self) -> bool {
        !self.0.is_disjoint(&other.0)
    }

    /// Whether both certainly belong to different clusters.
    pub fn contradicts(&self, other: &Self) -> bool {
        !self.matches(other) && !self.nodes().intersection(other.nodes()).is_empty()
    }

    /// Whether there is no mark.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether both have only the mark of a backup in common, and different marks of the same node beside it.
    pub fn is_twin(&self, other: &Self) -> bool {
        let common: BTreeSet<_> = self.0.intersection(&other.0).map(|(_, mark)| mark).collect();
        let [own, its] = [(self, other), (other, self)].map(|(one, other)| Self(&one.0 - &other.0));
        common.len() == 1 && own.contradicts(&its)
    }

    /// Whether both certainly belong to the same cluster, and not only to the same backup.
    pub fn is_same(&self, other: &Self) -> bool {
        self.matches(other) && !self.is_twin(other)
    }

    /// Whether both can belong to nodes that have met. They then have a common mark, unless one had no room for it.
    pub fn may_match(&self, other: &Self) -> bool {
        if self.matches(other) {
            return self.is_same(other);
        }
        MARKS <= self.0.len().max(other.0.len()) && !self.is_empty() && !other.is_empty() && !self.contradicts(other)
    }

    /// Whether both can belong to the same cluster, also because one of the nodes has not met another one yet.
    pub fn may_join(&self, other: &Self) -> bool {
        self.may_match(other) || (self.0.len().min(other.0.len()) < 2 && !self.contradicts(other))
    }

    /// Says from which backups two clusters come, if one of them was restored. `name` and `other_name` are the
    /// subjects.
    pub fn origins(&self, name: &str, other: &Self, other_name: &str) -> Option<String> {
        Some(match (self.seed(), other.seed()) {
            (Some(own), Some(its)) if own == its => format!("both were restored from the backup {own}, but separately"),
            (Some(own), Some(its)) => {
                format!("{name} was restored from the backup {own}, and {other_name} from the backup {its}")
            }
            (Some(own), None) => format!("{name} was restored from the backup {own}, but {other_name} wasn't"),
            (None, Some(its)) => format!("{other_name} was restored from the backup {its}, but {name} wasn't"),
            (None, None) => return None,
        })
    }

    /// The mark that several nodes share, because they were restored from the same backup.
    pub fn seed(&self) -> Option<String> {
        let mut seen = BTreeSet::new();
        self.0.iter().find(|(_, mark)| !seen.insert(mark)).map(|(_, mark)| to_hex(mark))
    }

    /// The content of the file.
    pub fn text(&self) -> String {
        let lines: String = self.0.iter().map(|(node, mark)| format!("{node} {}\n", to_hex(mark))).collect();
        format!("{HEADING}\n{lines}")
    }

    /// Reads a [`text`](Self::text). `None` if it is damaged.
    pub fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        lines.next().filter(|first| *first == HEADING)?;
        let marks = lines.take(MARKS).map(|line| {
            let (node, mark) = line.strip_prefix('n')?.split_once(' ')?;
            Some((NodeId::try_from(node.parse::<u8>().ok()?).ok()?, from_hex(mark)?))
        });
        marks.collect::<Option<_>>().map(Self)
    }
}

/// The name of the file in the data directory.
pub const FILE: &str = "cluster-id";
/// The first line of the file.
const HEADING: &str = "paxos-cluster-id/1";
/// Maximum number of marks, so that they fit into a hello.
const MARKS: usize = 12;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_has_its_released_format() {
        let id = ClusterId::common(NodeSet::first(2), [0xab; 8]);
        let text = "paxos-cluster-id/1\nn1 abababababababab\nn2 abababababababab\n";
        assert_eq!(id.text(), text);
        assert_eq!(ClusterId::parse(text), Some(id));
    }
}
