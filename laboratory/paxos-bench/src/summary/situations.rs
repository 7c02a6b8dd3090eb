//! The rows of the summary table, and the rule that decides whether two results are tied.

use crate::Estimate;

/// One point of one scenario, at which the summary compares the protocols.
pub(super) struct Situation {
    pub(super) name: &'static str,
    /// The quantity and its unit.
    pub(super) measure: &'static str,
    pub(super) scenario: &'static str,
    pub(super) panel: &'static str,
    /// The position on the scenario's axis, or `None` for each curve's largest value.
    pub(super) position: Option<f64>,
    pub(super) statistic: &'static str,
    pub(super) figure: &'static str,
    /// Results within this factor are tied. A single run has no confidence interval, so the factor must cover the
    /// variation between seeds.
    tie_factor: f64,
    /// With fewer runs of any protocol, the order could be noise, so the row has no winners.
    pub(super) min_runs: usize,
    /// The outcome that `reasons` explain. The table marks the measured winners, whichever they are.
    pub(super) expected_winners: &'static [&'static str],
    /// Sentences that say why those protocols win, and what would change that. A sentence is shown only if all the
    /// protocols that it names were measured. A name in backticks refers to a scenario.
    pub(super) reasons: &'static [&'static str],
}

impl Situation {
    /// Whether higher values are better. All the other statistics are times.
    pub(super) fn is_throughput(&self) -> bool {
        self.statistic == "answered"
    }

    /// Whether `one` is better than `other` by more than the tie factor, and their confidence intervals don't overlap.
    pub(super) fn clearly_beats(&self, one: Estimate, other: Estimate) -> bool {
        let (larger, smaller) = if self.is_throughput() { (one, other) } else { (other, one) };
        let is_noticeable = self.statistic != "gap-mean" || larger.value > NEGLIGIBLE_PAUSE_MS;
        is_noticeable && larger.value > self.tie_factor * smaller.value && larger.low > smaller.high
    }
}

/// A pause this short is comparable to the latency of a retried request, so all such pauses are tied.
const NEGLIGIBLE_PAUSE_MS: f64 = 10.0;

pub(super) const SITUATIONS: &[Situation] = &[
    Situation {
        name: "light load",
        measure: "median, ms",
        scenario: "rate",
        panel: "3 nodes",
        position: Some(2_000.0),
        statistic: "p50",
        figure: "rate-3",
        tie_factor: 1.05,
        min_runs: 1,
        expected_winners: &["multi", "raft", "fast"],
        reasons: &[
            "Basic Paxos repeats phase 1 for every write.",
            "With several proposers, Fast Paxos has a slower tail.",
        ],
    },
    Situation {
        name: "peak load, no batching",
        measure: "writes/s",
        scenario: "rate",
        panel: "3 nodes",
        position: None,
        statistic: "answered",
        figure: "rate-3",
        tie_factor: 1.05,
        min_runs: 1,
        expected_winners: &["epaxos"],
        reasons: &[
            "EPaxos wins because the simulator charges every message the same.",
            "Our busiest EPaxos node really needs twice a leader's CPU time.",
        ],
    },
    Situation {
        name: "300 clients, with batching",
        measure: "writes/s",
        scenario: "hot",
        panel: "",
        position: Some(0.0),
        statistic: "answered",
        figure: "hot",
        tie_factor: 1.05,
        min_runs: 1,
        expected_winners: &["multi", "raft"],
        reasons: &["A log batches any writes.", "Our CASPaxos and EPaxos batch only those to one key."],
    },
    Situation {
        name: "five regions, no conflicts",
        measure: "mean, ms",
        scenario: "regions",
        panel: "",
        position: Some(0.0),
        statistic: "mean",
        figure: "regions",
        tie_factor: 1.05,
        min_runs: 1,
        expected_winners: &["cas", "epaxos"],
        reasons: &[
            "Without a leader, a write needs only the nearest nodes.",
            "With many keys per client, CASPaxos needs phase 1 and comes last.",
        ],
    },
    Situation {
        name: "one writer, far from the leader",
        measure: "median, ms",
        scenario: "distant",
        panel: "",
        position: Some(0.0),
        statistic: "p50",
        figure: "distant",
        tie_factor: 1.05,
        min_runs: 1,
        expected_winners: &["cas", "epaxos"],
        reasons: &[
            "Fast Paxos also beats the leader, unless writers compete (`duel`).",
            "A nearby leader would tie for best.",
            "With many keys, CASPaxos takes twice as long.",
        ],
    },
    Situation {
        name: "popular keys",
        measure: "p99, ms",
        scenario: "skew",
        panel: "",
        position: Some(1.2),
        statistic: "p99",
        figure: "skew",
        tie_factor: 1.3,
        min_runs: 1,
        expected_winners: &["multi", "raft", "fast"],
        reasons: &[
            "CASPaxos is this slow only if several nodes write the same key.",
            "Fast Paxos ties only if a single node proposes.",
        ],
    },
    Situation {
        name: "128 KiB values",
        measure: "writes/s",
        scenario: "payload",
        panel: "",
        position: Some(131_072.0),
        statistic: "answered",
        figure: "payload",
        tie_factor: 1.05,
        min_runs: 1,
        expected_winners: &["cas"],
        reasons: &[
            "The winners use every node's link, but only if clients spread over the nodes.",
            "Our Basic and Fast Paxos repeat the value in more messages.",
        ],
    },
    Situation {
        name: "leader's process crashes",
        measure: "mean pause, ms",
        scenario: "crash",
        panel: "leader crashes",
        position: Some(0.0),
        statistic: "gap-mean",
        figure: "crash-leader",
        tie_factor: 2.0,
        min_runs: 5,
        expected_winners: &["cas", "epaxos"],
        reasons: &[
            "Independent keys carry on.",
            "Closed connections speed up our Multi-Paxos.",
            "Basic Paxos pauses only if that node had slots open.",
        ],
    },
    Situation {
        name: "10% of messages lost",
        measure: "writes/s",
        scenario: "loss",
        panel: "all links",
        position: Some(10.0),
        statistic: "answered",
        figure: "loss-throughput",
        tie_factor: 1.18,
        min_runs: 5,
        expected_winners: &["multi", "raft", "cas", "epaxos"],
        reasons: &[
            "Basic Paxos needs two rounds of replies.",
            "Fast Paxos needs a larger quorum.",
            "With many keys, CASPaxos needs two rounds too.",
        ],
    },
];
