//! Faults that aim at rare moments.
//!
//! A random fault hits a random node at a random time. Some mistakes need several events in one order, such as a node
//! that misses two changes of members and then cannot reach the leader. Thousands of random runs do not have this
//! order. So these faults look at the run: which node leads, and how often the voters have changed. All else about them
//! is random.

/// A kind of fault that aims at a rare moment. [`System::aims`](super::System::aims) selects them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Aim {
    /// A voter is down or cut off while the voters change several times. It returns behind a partition. When it opens a
    /// ballot, the leader can lose its other links too, so that it does not learn of this ballot while its lease lasts.
    Away,
    /// The leader pauses, usually for longer than its lease. It can be cut off at the same time, with some of its
    /// followers.
    Stall,
    /// Several nodes pause together, as if they shared a machine or a disk. Afterwards all their timers are overdue.
    Freeze,
    /// A node restarts with an old copy of its disk, while a peer that knows its missing past can reach it.
    OldCopy,
    /// The disk of the leader becomes slow, so that the leader delivers commands that its own disk lacks. Then this
    /// node loses its power, or all nodes do. Without a leader, this hits the node that has proposed last, or any node.
    PowerCut,
    /// The messages to the leader are held back, and a little later its own messages are lost. The held ones arrive
    /// just after its successor has had a slot chosen. So the old leader gets answers from a time at which it did lead.
    HeldAnswers,
    /// The disks of several nodes end no sync for up to some seconds, as on shared storage. Often these are all nodes,
    /// all except the leader, or only the leader.
    DiskStall,
}

impl Aim {
    /// All kinds.
    pub const ALL: &[Self] =
        &[Self::Away, Self::Stall, Self::Freeze, Self::OldCopy, Self::PowerCut, Self::HeldAnswers, Self::DiskStall];

    /// The name on a command line.
    #[must_use]
    pub const fn word(self) -> &'static str {
        self.names()[0]
    }

    /// The name in reports. It is also a key in their JSON, by which `paxos merge` adds up saved results, so it must
    /// not change.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.names()[1]
    }

    const fn names(self) -> [&'static str; 2] {
        match self {
            Self::Away => ["away", "returns behind a partition"],
            Self::Stall => ["stall", "leaders stalled"],
            Self::Freeze => ["freeze", "pauses of several nodes"],
            Self::OldCopy => ["old-copy", "old copies"],
            Self::PowerCut => ["power-cut", "power cuts during a sync"],
            Self::HeldAnswers => ["held-answers", "answers held across an election"],
            Self::DiskStall => ["disk-stall", "stalls of disks"],
        }
    }
}
