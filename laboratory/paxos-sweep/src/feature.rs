//! The optional features that a simulated run can enable, the services that support them, and each service's share of
//! the seeds.

use std::{fmt, str::FromStr};

/// An optional feature that a run can enable. Each variant is named after its value for the `--with` flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Feature {
    /// Leader leases.
    Leases,
    /// Membership changes: an operator adds, replaces and removes members, and changes their quorums.
    Members,
    /// The cluster starts with quorums other than majorities.
    Quorums,
    /// Thrifty leaders, which contact only as many acceptors as they need.
    Thrifty,
    /// Batching: nodes handle several requests in one step and combine the resulting messages.
    Joined,
    /// Nodes compact their logs by taking snapshots.
    Snapshots,
    /// The nodes have different election timeouts.
    Uneven,
    /// A rolling upgrade: the nodes get a new version of their state machine, one at a time. The coordination service
    /// has no versions, and instead sends every transaction in two halves, as it does a large write.
    Updates,
    /// Operator errors: nodes are started with incorrect options or outdated membership files.
    Slips,
    /// The operator recreates the cluster, and starts other clusters at its former addresses.
    Clusters,
    /// The replicas run with `Tuning::NONE`, that is, without the tuning options that real nodes use.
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

    /// Returns the feature's name on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        let [name, _] = self.names();
        name
    }

    /// Returns the name of the counter for runs that have this feature.
    #[must_use]
    pub const fn counter_name(self) -> &'static str {
        let [_, counter_name] = self.names();
        counter_name
    }

    /// Returns the command-line name and the counter name.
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

    /// Returns the features that a protocol or service supports.
    #[must_use]
    pub fn supported_by(protocol: &str) -> &'static [Self] {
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
        f.pad(self.name())
    }
}

impl FromStr for Feature {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|feature| feature.name() == text).ok_or_else(|| format!("invalid feature {text:?}"))
    }
}

/// The protocols and services, each with a weight that determines its share of the seeds. Those with more features need
/// more seeds.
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
