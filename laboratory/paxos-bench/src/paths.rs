//! The definition of each setting. The parser, `bench list` and the reference in the manual all use this table.

/// What the value of a setting is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unit {
    /// A time, such as `10ms`.
    Time,
    /// The shortest and the longest time, such as `1ms..5ms`.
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
    /// A name with a number of operations, such as `poisson:10k`.
    Arrivals,
    /// A name, or JSON.
    Other,
}

/// Each field of a [`Setting`](crate::Setting): its path for `--set`, its unit, and what it means.
pub const PATHS: &[(&str, Unit, &str)] = &[
    ("nodes", Unit::Other, "the place of each node, by its number from 0, such as [0,0,1]"),
    ("clients", Unit::Other, "the places of the clients, such as [2]. The clients are spread evenly over them"),
    (
        "leader",
        Unit::Node,
        "the first leader: a node, the name of a place, or best: the node with the shortest mean way from the clients to a quorum, unless it is slow or has a link with loss",
    ),
    (
        "pipeline",
        Unit::Count,
        "the most batches in progress, and as many confirmations of reads. Egalitarian Paxos counts them for each key, and CASPaxos ignores it",
    ),
    (
        "batch",
        Unit::Count,
        "the most commands in one slot. Egalitarian Paxos batches each key alone, and CASPaxos ignores it. Commands that arrive during a sync always share the next sync",
    ),
    ("warm_up", Unit::Time, "the time in which the clients work before the measurement begins"),
    ("length", Unit::Time, "the length of the measurement"),
    (
        "cores",
        Unit::Count,
        "the processors that all nodes and clients share. With null, each node has one, and all clients together have one",
    ),
    ("faults", Unit::Other, "the faults with their times, in JSON. A schedule is easier to write"),
    (
        "links",
        Unit::Other,
        "the values of loss and delay, as a list. They affect only messages between simulated nodes",
    ),
    ("network.regions", Unit::Other, "the names of the places"),
    (
        "network.one_way",
        Unit::Other,
        "the delay of a message between all places, with a row for each sender. Within a place, it is the delay between two machines",
    ),
    (
        "network.jitter",
        Unit::Time,
        "the mean of a random extra delay of each message between nodes, which is distributed exponentially. The messages of clients have none",
    ),
    (
        "workload.arrivals",
        Unit::Arrivals,
        "when operations are due. closed: when the client has its last answer. poisson:500 or constant:500: this many per second, at random or regular times. counted:500: as closed, but the run ends after this many",
    ),
    ("workload.clients", Unit::Count, "the number of clients in all places. Each has one operation at a time"),
    (
        "workload.ask",
        Unit::Node,
        "the node that clients ask first. With null, it is the nearest one. A follower redirects them to the leader",
    ),
    ("workload.keys", Unit::Count, "the number of keys"),
    ("workload.local", Unit::Other, "whether each place has its own workload.keys keys"),
    (
        "workload.private",
        Unit::Other,
        "whether the keys are divided among the clients, so that only workload.conflict causes conflicts",
    ),
    (
        "workload.zipf",
        Unit::Number,
        "how unevenly keys are used: the n-th key in proportion to 1 / n to this power. 0 is even, 0.99 is the value of YCSB, and it must be below 2",
    ),
    ("workload.conflict", Unit::Percent, "the percentage of operations on the one key that all clients share"),
    ("workload.reads", Unit::Percent, "the percentage of operations that are reads"),
    (
        "workload.read",
        Unit::Other,
        "how a read is answered. confirmed: after a quorum has confirmed that the state is current. leased: by a leader alone, while its lease lasts. logged: as a command in the log. stale: by any node, perhaps with an old value",
    ),
    ("workload.payload", Unit::Bytes, "the size of a value in bytes"),
    ("costs.step", Unit::Time, "the processor time to handle a message, a request or a timer"),
    ("costs.send", Unit::Time, "the processor time to send a message to one node, or an answer to a client"),
    ("costs.kilobyte", Unit::Time, "the processor time to encode or decode 1 kB"),
    (
        "costs.wire",
        Unit::Time,
        "the time that 1 kB occupies the one link through which a node sends everything. 8us is 1 Gbit/s",
    ),
    ("costs.sync", Unit::Range, "the shortest and the longest time of a disk sync"),
    ("costs.written", Unit::Time, "the extra time of a sync for each kB that it writes"),
    ("costs.flush", Unit::Time, "the part of a sync in which the processor is busy too"),
    ("costs.client", Unit::Time, "the processor time of a client to handle an answer and send the next request"),
    ("timing.heartbeat", Unit::Time, "the time between two heartbeats of a leader"),
    (
        "timing.election",
        Unit::Range,
        "the range of the random election timeout. Without a leader, a node repeats its unfinished proposals after this time",
    ),
    (
        "timing.retry",
        Unit::Range,
        "the range of the random pause after which a proposer of CASPaxos tries again, or Egalitarian Paxos repeats a request",
    ),
    (
        "timing.patience",
        Unit::Time,
        "the time after which a client without an answer asks another node. Without a leader, it later returns to its nearest one",
    ),
];

/// The unit of the setting with this path.
pub(crate) fn unit_of(path: &str) -> Unit {
    PATHS.iter().find(|(known, ..)| *known == path).map_or(Unit::Other, |(_, unit, _)| *unit)
}
