//! Defines the path, unit and description of every benchmark setting.
//!
//! The `--set` parser, `bench list` and the reference in the manual all use this table.

/// The kind of value that a setting takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unit {
    /// A time, such as `10ms`.
    Time,
    /// A range of times, such as `1ms..5ms`.
    Range,
    /// A whole number, such as `10k`.
    Count,
    /// A size, such as `4kB`.
    Bytes,
    /// A percentage, such as `5%`.
    Percent,
    /// A node, such as `n2`.
    Node,
    /// A number without a unit.
    Number,
    /// An arrival pattern with a number of operations, such as `poisson:10k`.
    Arrivals,
    /// A name, or JSON.
    Other,
}

/// The fields of a [`Setting`](crate::Setting), each with its path for `--set`, its unit and its description.
pub const PATHS: &[(&str, Unit, &str)] = &[
    ("nodes", Unit::Other, "the location of each node, as an index starting at 0, such as [0,0,1]"),
    ("clients", Unit::Other, "the locations of the clients, such as [2]. The clients are spread evenly over them"),
    (
        "leader",
        Unit::Node,
        "the initial leader: a node, the name of a location, or best, which picks the node with the lowest mean delay from the clients to a quorum, excluding nodes that are slow or have a lossy link",
    ),
    (
        "pipeline",
        Unit::Count,
        "the maximum number of batches in flight, and also of read confirmations. Egalitarian Paxos applies the limit per key, and CASPaxos ignores it",
    ),
    (
        "batch",
        Unit::Count,
        "the maximum number of commands in one slot. A batch also holds at most 256 KiB, which limits the throughput of large values on slow networks. Egalitarian Paxos batches each key separately, and CASPaxos ignores this setting. Commands that arrive during a sync always share the next sync",
    ),
    ("warm_up", Unit::Time, "how long the clients run before the measurement starts"),
    ("length", Unit::Time, "how long the measurement lasts"),
    (
        "cores",
        Unit::Count,
        "the number of CPU cores shared by all nodes and clients. With null, each node has its own core and the clients share one more",
    ),
    ("faults", Unit::Other, "the faults and their times, as JSON. A schedule file is easier to write"),
    ("links", Unit::Other, "the loss and delay settings, as a list. They affect only messages between simulated nodes"),
    ("network.regions", Unit::Other, "the names of the locations"),
    (
        "network.one_way",
        Unit::Other,
        "the matrix of one-way delays between locations, with one row per sender. Within a location, this is the delay between two machines",
    ),
    (
        "network.jitter",
        Unit::Time,
        "the mean of an exponentially distributed extra delay on each message between nodes. Client messages have no jitter",
    ),
    (
        "workload.arrivals",
        Unit::Arrivals,
        "when operations are issued. closed: as soon as the client has its previous reply. poisson:500 or constant:500: this many per second, at random or regular intervals. counted:500: like closed, but the run ends after this many operations",
    ),
    (
        "workload.clients",
        Unit::Count,
        "the total number of clients in all locations. Each has one operation in flight at a time",
    ),
    (
        "workload.ask",
        Unit::Node,
        "the node that clients contact first. With null, they use the nearest one. A follower redirects them to the leader",
    ),
    ("workload.keys", Unit::Count, "the number of keys"),
    ("workload.local", Unit::Other, "whether each location has its own set of workload.keys keys"),
    (
        "workload.private",
        Unit::Other,
        "whether the keys are divided among the clients, so that only workload.conflict causes conflicts",
    ),
    (
        "workload.zipf",
        Unit::Number,
        "the skew of the key distribution: the n-th key is used in proportion to 1 / n raised to this power. 0 is uniform, YCSB uses 0.99, and the value must be below 2",
    ),
    ("workload.conflict", Unit::Percent, "the percentage of operations that use the one key shared by all clients"),
    ("workload.reads", Unit::Percent, "the percentage of operations that are reads"),
    (
        "workload.read",
        Unit::Other,
        "how reads are served. confirmed: after a quorum has confirmed that the state is current. leased: by the leader alone, while it holds a lease. logged: as a command in the log. stale: by any node, possibly with an old value",
    ),
    ("workload.payload", Unit::Bytes, "the size of a value in bytes"),
    ("costs.step", Unit::Time, "the CPU time to handle a message, a request or a timer"),
    ("costs.send", Unit::Time, "the CPU time to send a message to one node or a reply to a client"),
    ("costs.kilobyte", Unit::Time, "the CPU time to encode or decode 1 kB"),
    (
        "costs.wire",
        Unit::Time,
        "the time to transmit 1 kB over the single link that carries all of a node's outgoing traffic. 8us corresponds to 1 Gbit/s",
    ),
    ("costs.sync", Unit::Range, "the minimum and maximum duration of a disk sync"),
    ("costs.written", Unit::Time, "the extra time that a sync takes for each kB written"),
    ("costs.flush", Unit::Time, "the part of a sync during which the CPU is also busy"),
    ("costs.client", Unit::Time, "the CPU time for a client to handle a reply and send its next request"),
    ("timing.heartbeat", Unit::Time, "the interval between a leader's heartbeats"),
    (
        "timing.election",
        Unit::Range,
        "the range of the random election timeout. Basic and Fast Paxos start a new ballot for a slot that is still open after two such timeouts, and Egalitarian Paxos uses it to detect stalled commands",
    ),
    (
        "timing.retry",
        Unit::Range,
        "the range of the random backoff before a CASPaxos proposer retries or Egalitarian Paxos retransmits a request",
    ),
    (
        "timing.patience",
        Unit::Time,
        "how long a client waits for a reply before it tries another node. In a leaderless protocol, it later returns to its nearest node",
    ),
];

/// Returns the unit of the setting at `path`.
pub(crate) fn unit_of(path: &str) -> Unit {
    PATHS.iter().find(|(known_path, ..)| *known_path == path).map_or(Unit::Other, |(_, unit, _)| *unit)
}
