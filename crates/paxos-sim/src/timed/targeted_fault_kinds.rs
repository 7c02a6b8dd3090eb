//! Defines [`TargetedFault`], the kinds of faults that deliberately create rare situations.
//!
//! A random fault hits a random node at a random time. Some bugs only show up after several events in a particular
//! order, for example when a node misses two membership changes and then can't reach the leader. Even thousands of
//! random runs don't produce that order. Targeted faults therefore take the state of the run into account, namely which
//! node leads and how often the voters have changed. Everything else about them is random.

/// A kind of targeted fault, which deliberately creates a rare situation.
/// [`System::targeted_faults`](super::System::targeted_faults) selects the kinds to inject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TargetedFault {
    /// A voter is down or isolated during several membership changes, and then returns behind a partition. When it
    /// opens a ballot, the leader may lose its remaining links too. The leader then doesn't learn of the ballot while
    /// its lease (its permission to serve reads on its own) is still valid.
    Away,
    /// The leader pauses, usually for longer than its lease. At the same time, it may be partitioned from the rest of
    /// the cluster together with some of its followers.
    Stall,
    /// Several nodes pause together, as if they shared a machine or a disk. When they resume, all their timers are
    /// overdue.
    Freeze,
    /// A node restarts from an outdated backup of its disk, while it can be reached by a peer that has seen a promise,
    /// vote or command that the backup lacks.
    OldCopy,
    /// The leader's disk becomes slow, so the leader delivers commands that aren't on its own disk yet. Then either
    /// that node or the whole cluster loses power. In a protocol without a leader, the target is the node that proposed
    /// last, or else any node.
    PowerCut,
    /// Messages to the leader are held back, and shortly afterwards its outgoing links are cut. The held messages
    /// arrive just after its successor gets a slot chosen, so the old leader receives replies from the time when it
    /// really was the leader.
    HeldAnswers,
    /// The disks of several nodes stop completing syncs for up to a few seconds, as can happen on shared storage. The
    /// stall often affects all nodes, all nodes except the leader, or only the leader.
    DiskStall,
}

impl TargetedFault {
    /// All kinds.
    pub const ALL: &[Self] =
        &[Self::Away, Self::Stall, Self::Freeze, Self::OldCopy, Self::PowerCut, Self::HeldAnswers, Self::DiskStall];

    /// The name used on the command line.
    #[must_use]
    pub const fn word(self) -> &'static str {
        let [command_line_name, _] = self.names();
        command_line_name
    }

    /// The name used in reports. It must not change, because it is also the JSON key by which `paxos merge` adds up
    /// saved results.
    #[must_use]
    pub const fn name(self) -> &'static str {
        let [_, report_name] = self.names();
        report_name
    }

    /// The command-line name and the report name.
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
