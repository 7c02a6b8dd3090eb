//! A node's *past*: a summary of what it has stored on disk, in a few numbers that only ever increase. Nodes compare
//! these summaries to detect that one of them has lost data.

use core::{cmp::Reverse, fmt};

use crate::NodeId;

/// A summary of a node's durable state, used to detect lost data. It describes either what a node has stored or what
/// another node knows it has stored.
///
/// Every protocol assumes that synced records are never lost. A node that starts from an old copy of its data breaks
/// this assumption, and could reuse a number or deny a vote that it has cast. The copy looks valid to the node itself,
/// but its peers may know better. Drivers therefore exchange these values and stop any node whose own past
/// [lacks](Self::lacks) something that a peer knows about.
///
/// ```
/// use paxos_process::Past;
///
/// let (stored, known) = (Past::proposed(4), Past::proposed(5));
/// assert_eq!(stored.lacks(known).unwrap().to_string(), "its command number 5");
/// assert_eq!(known.lacks(stored), None);
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Past {
    // Each field holds one kind of fact, which is documented at the constructor of the same name.
    opened: Option<u64>,
    voted: VotePosition,
    proposed: u64,
    answered: u64,
    committed: u64,
    /// See [`entry`](Self::entry). Released versions cannot read this field, so a driver sends it separately.
    #[cfg_attr(feature = "serde", serde(skip))]
    entry: Option<(u64, Reverse<u64>)>,
}

impl Past {
    /// Nothing is stored, or nothing is known.
    pub const NONE: Self =
        Self { opened: None, voted: (0, None, 0), proposed: 0, answered: 0, committed: 0, entry: None };

    /// A past that lacks nothing. It is used by a node that knows it has lost its data and is following its protocol's
    /// recovery procedure.
    pub const ALL: Self = Self {
        opened: Some(u64::MAX),
        voted: (u64::MAX, Some(NodeId(NodeId::LIMIT - 1)), u64::MAX),
        proposed: u64::MAX,
        answered: u64::MAX,
        committed: u64::MAX,
        entry: None,
    };

    /// The node has opened a ballot of its own in this round.
    #[must_use]
    pub const fn opened(round: u64) -> Self {
        Self { opened: Some(round), ..Self::NONE }
    }

    /// The node has promised the ballot with this `round` and `owner`, and its votes end before slot `end`. A Raft term
    /// has no owner. A protocol whose slots don't share a ballot uses round 0 with no owner, and a protocol without
    /// slots uses `u64::MAX` as the `end` of a vote.
    ///
    /// A higher ballot covers all slots of a lower one, because a new leader can shorten the log.
    #[must_use]
    pub const fn voted(round: u64, owner: Option<NodeId>, end: u64) -> Self {
        Self { voted: (round, owner, end), ..Self::NONE }
    }

    /// The leader of `term` has put an entry into `slot`. This applies to logs in which a leader can overwrite entries
    /// from earlier terms. A node's own past contains the last entry of its log.
    ///
    /// The length of such a log proves little, because its tail may be stale. However, a node that has
    /// [voted](Self::voted) beyond `slot` in `term` must have an entry from that term. If the entry in its own past has
    /// a lower term, the node has therefore lost that vote.
    ///
    /// Merging keeps the highest term and, within that term, the lowest slot. `serde` skips this fact: see
    /// [`known_entry`](Self::known_entry).
    #[must_use]
    pub const fn entry(term: u64, slot: u64) -> Self {
        Self { entry: Some((term, Reverse(slot))), ..Self::NONE }
    }

    /// The term and the slot of the [`entry`](Self::entry) in this past.
    #[must_use]
    pub fn known_entry(self) -> Option<(u64, u64)> {
        self.entry.map(|(term, Reverse(slot))| (term, slot))
    }

    /// The node has assigned this number to one of its own commands, as in Egalitarian Paxos.
    #[must_use]
    pub const fn proposed(number: u64) -> Self {
        Self { proposed: number, ..Self::NONE }
    }

    /// The node has responded to a request about a command with this number. The command may belong to any node.
    #[must_use]
    pub const fn answered(number: u64) -> Self {
        Self { answered: number, ..Self::NONE }
    }

    /// The node has stored this many committed commands.
    #[must_use]
    pub const fn committed(count: u64) -> Self {
        Self { committed: count, ..Self::NONE }
    }

    /// The smallest past that contains both this one and `other`.
    #[must_use]
    #[inline]
    pub fn merge(self, other: Self) -> Self {
        Self {
            opened: self.opened.max(other.opened),
            voted: self.voted.max(other.voted),
            proposed: self.proposed.max(other.proposed),
            answered: self.answered.max(other.answered),
            committed: self.committed.max(other.committed),
            entry: self.entry.max(other.entry),
        }
    }

    /// Returns the first fact in `required` that is missing from this past, or `None` if this past contains all of
    /// them.
    #[must_use]
    pub fn lacks(self, required: Self) -> Option<MissingPast> {
        let missing_facts = [
            required.opened.filter(|_| self.opened < required.opened).map(Fact::Opened),
            (self.voted < required.voted || self.lacks_entry_of_current_term(required))
                .then_some(Fact::Voted(required.voted)),
            (self.proposed < required.proposed).then_some(Fact::Proposed(required.proposed)),
            (self.answered < required.answered).then_some(Fact::Answered(required.answered)),
            (self.committed < required.committed).then_some(Fact::Committed(required.committed)),
        ];
        missing_facts.into_iter().flatten().next().map(MissingPast)
    }

    /// Whether this node's log has no entry from its current term, even though `required` shows that it voted for one.
    fn lacks_entry_of_current_term(self, required: Self) -> bool {
        let (own_term, ..) = self.voted;
        let (term, _, votes_end) = required.voted;

        let votes_include_entry =
            required.known_entry().is_some_and(|(entry_term, slot)| entry_term == term && slot < votes_end);
        let last_entry_is_older = self.known_entry().is_some_and(|(entry_term, _)| entry_term < term);
        votes_include_entry && own_term == term && last_entry_is_older
    }
}

/// Something that a node once stored but that is no longer in its data. Displayed as
/// `its vote for slot 7 in ballot b3.1`, for example.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct MissingPast(Fact);

impl MissingPast {
    /// Reports that the node has lost the command to which it assigned this number.
    #[must_use]
    pub const fn command(number: u64) -> Self {
        Self(Fact::Proposed(number))
    }
}

impl fmt::Display for MissingPast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Fact::Opened(round) => write!(f, "its own ballot in round {round}"),
            // A ballot with an owner. An `end` of 0 means a promise, and `u64::MAX` a protocol without slots.
            Fact::Voted((round, Some(owner), 0)) => write!(f, "its promise of ballot b{round}.{}", owner.0),
            Fact::Voted((round, Some(owner), u64::MAX)) => write!(f, "its vote in ballot b{round}.{}", owner.0),
            Fact::Voted((round, Some(owner), end)) => {
                write!(f, "its vote for slot {} in ballot b{round}.{}", end - 1, owner.0)
            }
            // No owner: a Raft term or, in round 0, a protocol whose slots don't share a ballot.
            Fact::Voted((term, None, 0)) => write!(f, "its term {term}"),
            Fact::Voted((0, None, end)) => write!(f, "its promise or vote for slot {}", end - 1),
            Fact::Voted((term, None, end)) => write!(f, "its entry for slot {} in term {term}", end - 1),
            Fact::Proposed(number) => write!(f, "its command number {number}"),
            Fact::Answered(number) => write!(f, "its reply to a command numbered {number}"),
            Fact::Committed(1) => f.write_str("its first committed command"),
            Fact::Committed(count) => write!(f, "the last of its {count} committed commands"),
        }
    }
}

/// One fact from a [`Past`]. Each variant corresponds to the constructor of the same name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Fact {
    Opened(u64),
    Voted(VotePosition),
    Proposed(u64),
    Answered(u64),
    Committed(u64),
}

/// A ballot's round and owner, and the slot after the last vote, compared in that order.
type VotePosition = (u64, Option<NodeId>, u64);
