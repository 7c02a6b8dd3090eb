//! The features that a seed can turn on, and the services that have them.

use std::{fmt, str::FromStr};

/// Something that a user can turn on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Feature {
    /// Leaders have leases.
    Leases,
    /// An operator adds, replaces and removes members, and changes their quorums.
    Members,
    /// The first quorums are no majorities.
    Quorums,
    /// A leader asks only as many acceptors as it needs.
    Thrifty,
    /// Nodes handle several requests at once, and join their messages.
    Joined,
    /// Nodes replace their logs by snapshots.
    Snapshots,
    /// The nodes have different election timeouts.
    Uneven,
    /// The nodes get a new version of their state machine, one by one.
    Updates,
    /// The operator starts nodes with wrong options, and with old files of members.
    Slips,
    /// The operator creates the cluster again, and other clusters at its former addresses.
    Clusters,
    /// The replicas are as `new` creates them, without the tuning of a real node.
    Untuned,
    /// Each node encodes its snapshots differently.
    Unlike,
}

impl Feature {
    /// All features.
    pub const ALL: [Self; 12] = [
        Self::Leases,
        Self::Members,
        Self::Quorums,
        Self::Thrifty,
        Self::Joined,
        Self::Snapshots,
        Self::Uneven,
        Self::Updates,
        Self::Slips,
        Self::Clusters,
        Self::Untuned,
        Self::Unlike,
    ];

    /// The name on the command line.
    #[must_use]
    pub const fn word(self) -> &'static str {
        self.names()[0]
    }

    /// The name for the number of runs with this feature.
    #[must_use]
    pub const fn runs(self) -> &'static str {
        self.names()[1]
    }

    const fn names(self) -> [&'static str; 2] {
        match self {
            Self::Leases => ["leases", "runs with leases"],
            Self::Members => ["members", "runs with changing members"],
            Self::Quorums => ["quorums", "runs with other quorums"],
            Self::Thrifty => ["thrifty", "runs with thrifty leaders"],
            Self::Joined => ["joined", "runs with joined messages"],
            Self::Snapshots => ["snapshots", "runs with snapshots"],
            Self::Uneven => ["uneven", "runs with uneven timeouts"],
            Self::Updates => ["updates", "runs with updates"],
            Self::Slips => ["slips", "runs with slips"],
            Self::Clusters => ["clusters", "runs with other clusters"],
            Self::Untuned => ["untuned", "runs without tuning"],
            Self::Unlike => ["unlike", "runs with unlike snapshots"],
        }
    }

    /// The features of a service.
    #[must_use]
    pub fn of(protocol: &str) -> &'static [Self] {
        use Feature::{
            Clusters, Joined, Leases, Members, Quorums, Slips, Snapshots, Thrifty, Uneven, Unlike, Untuned, Updates,
        };
        match protocol {
            "own" | "etcd" => &[Leases, Members, Quorums, Thrifty, Joined, Snapshots, Uneven, Updates],
            "host" => &[Leases, Members, Quorums, Thrifty, Snapshots, Slips, Clusters],
            "host-raft" => &[Leases, Members, Quorums, Snapshots, Slips, Clusters],
            "multi" => &[Leases, Members, Quorums, Thrifty, Joined, Snapshots, Uneven, Untuned, Unlike],
            "raft" => &[Leases, Members, Quorums, Joined, Snapshots, Uneven, Untuned, Unlike],
            "kv" => &[Leases, Members, Quorums, Thrifty, Joined, Snapshots, Uneven, Untuned],
            "kv-raft" => &[Leases, Members, Quorums, Joined, Snapshots, Uneven, Untuned],
            "kv-basic" => &[Quorums, Joined, Snapshots, Uneven],
            "kv-fast" => &[Joined, Snapshots, Uneven],
            "small" => &[Members, Quorums, Uneven],
            "epaxos" => &[Uneven],
            "basic" | "cas" | "kv-cas" => &[Quorums],
            _ => &[],
        }
    }
}

impl fmt::Display for Feature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.word())
    }
}

impl FromStr for Feature {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|feature| feature.word() == text).ok_or_else(|| format!("invalid feature {text:?}"))
    }
}

/// The protocols and services, each with its share of the seeds. Those with more features need more seeds.
pub const SERVICES: [(&str, u32); 16] = [
    ("multi", 5),
    ("raft", 3),
    ("kv", 4),
    ("kv-raft", 3),
    ("etcd", 3),
    ("own", 1),
    ("epaxos", 2),
    ("kv-basic", 1),
    ("kv-fast", 1),
    ("kv-cas", 1),
    ("cas", 1),
    ("basic", 1),
    ("fast", 1),
    ("small", 1),
    ("host", 2),
    ("host-raft", 2),
];
