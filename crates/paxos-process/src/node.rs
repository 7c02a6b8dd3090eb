//! Node IDs and sets of nodes.

use core::{fmt, iter};

/// The ID of a node, from 0 to 63. Node 1 is displayed as `n1`. By convention, a cluster numbers its nodes from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(try_from = "u8", into = "u8"))]
pub struct NodeId(pub u8);

impl NodeId {
    /// The number of possible IDs, which is the number of bits in a [`NodeSet`]. A valid ID is below this number.
    pub const LIMIT: u8 = 64;
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

impl From<NodeId> for u8 {
    fn from(id: NodeId) -> Self {
        id.0
    }
}

/// Validates a number from a file, a message or a user, which must be below [`NodeId::LIMIT`].
impl TryFrom<u8> for NodeId {
    type Error = NodeIdOutOfRange;

    fn try_from(number: u8) -> Result<Self, NodeIdOutOfRange> {
        if number < Self::LIMIT { Ok(Self(number)) } else { Err(NodeIdOutOfRange(number)) }
    }
}

/// The error returned when a number is not below [`NodeId::LIMIT`] and is therefore not a valid node ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeIdOutOfRange(pub u8);

impl fmt::Display for NodeIdOutOfRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {} is out of range: nodes are numbered 0 to {}", self.0, NodeId::LIMIT - 1)
    }
}

impl core::error::Error for NodeIdOutOfRange {}

/// A set of nodes. It is stored as a bit set in which bit `i` stands for node `i`, so it is `Copy` and never allocates.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct NodeSet(u64);

impl NodeSet {
    /// The empty set.
    pub const EMPTY: Self = Self(0);

    /// The nodes 1 to `count`, as in most clusters.
    ///
    /// # Panics
    ///
    /// Panics if `count` is not below [`NodeId::LIMIT`].
    #[must_use]
    pub const fn first(count: u8) -> Self {
        assert!(count < NodeId::LIMIT, "a cluster has at most 63 nodes, numbered from 1");
        // Set the lowest `count` bits, then shift them to leave out node 0.
        Self(((1 << count) - 1) << 1)
    }

    /// A set containing only `node`.
    ///
    /// # Panics
    ///
    /// Panics if `node` is not below [`NodeId::LIMIT`].
    #[must_use]
    pub const fn only(node: NodeId) -> Self {
        Self::EMPTY.with(node)
    }

    /// This set with `node` added.
    ///
    /// # Panics
    ///
    /// Panics if `node` is not below [`NodeId::LIMIT`].
    #[must_use]
    pub const fn with(self, node: NodeId) -> Self {
        assert!(node.0 < NodeId::LIMIT, "nodes are numbered 0 to 63");
        Self(self.0 | 1 << node.0)
    }

    /// Adds `node` and returns whether it was newly added.
    ///
    /// # Panics
    ///
    /// Panics if `node` is not below [`NodeId::LIMIT`].
    pub const fn insert(&mut self, node: NodeId) -> bool {
        let old_bits = self.0;
        *self = self.with(node);
        self.0 != old_bits
    }

    /// This set without `node`.
    #[must_use]
    pub const fn without(self, node: NodeId) -> Self {
        if node.0 < NodeId::LIMIT { Self(self.0 & !(1 << node.0)) } else { self }
    }

    /// Whether `node` is in the set.
    #[must_use]
    pub const fn contains(self, node: NodeId) -> bool {
        node.0 < NodeId::LIMIT && (self.0 >> node.0) & 1 == 1
    }

    /// The number of nodes.
    #[must_use]
    pub const fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// Whether the set is empty.
    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// The nodes that are in both sets.
    #[must_use]
    pub const fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// The nodes that are in at least one of the sets.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// The nodes of this set that are not in `other`.
    #[must_use]
    pub const fn difference(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// Whether every node of this set is in `other`.
    #[must_use]
    pub const fn is_subset(self, other: Self) -> bool {
        self.0 & !other.0 == 0
    }

    /// All subsets, from the empty set to the whole set.
    pub fn subsets(self) -> impl Iterator<Item = Self> {
        // The subtraction acts as a binary counter over this set's bits, skipping the bits that are not in the set.
        let next_subset = move |subset: &Self| Self(subset.0.wrapping_sub(self.0) & self.0);
        iter::successors(Some(Self::EMPTY), move |subset| (*subset != self).then(|| next_subset(subset)))
    }

    /// The nodes in ascending order.
    #[must_use]
    pub const fn iter(self) -> NodeSetIter {
        NodeSetIter(self)
    }
}

impl fmt::Debug for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Displayed as `{n1,n2}`.
impl fmt::Display for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("{")?;
        for (position, node) in self.iter().enumerate() {
            if position > 0 {
                f.write_str(",")?;
            }
            write!(f, "{node}")?;
        }
        f.write_str("}")
    }
}

impl FromIterator<NodeId> for NodeSet {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> Self {
        nodes.into_iter().fold(Self::EMPTY, Self::with)
    }
}

impl IntoIterator for NodeSet {
    type Item = NodeId;
    type IntoIter = NodeSetIter;

    fn into_iter(self) -> NodeSetIter {
        self.iter()
    }
}

/// An iterator over the nodes of a [`NodeSet`] in ascending order.
#[derive(Clone, Debug)]
pub struct NodeSetIter(NodeSet);

impl Iterator for NodeSetIter {
    type Item = NodeId;

    fn next(&mut self) -> Option<NodeId> {
        let Self(remaining) = self;
        if remaining.is_empty() {
            return None;
        }

        // The lowest set bit is the lowest remaining ID.
        let node = NodeId(remaining.0.trailing_zeros() as u8);
        *remaining = remaining.without(node);
        Some(node)
    }
}
