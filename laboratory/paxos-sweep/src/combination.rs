//! All that defines one run of a sweep.

use std::{collections::BTreeMap, fmt, ops::RangeInclusive, time::Duration};

use paxos_messages::Tuning;
use paxos_mutants::Mutant;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};
use paxos_sim::timed::{Aim, Kind};
use rand::{RngExt, SeedableRng, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;

use crate::Feature;

/// One run: what a seed has drawn, and what the user has fixed. It is shown as
/// `kv with 3 nodes and 2 spare nodes; features: leases, members; faults: lost, away`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Combination {
    /// The seed.
    pub seed: u64,
    /// The protocol or service.
    pub protocol: String,
    /// The name of its mutant.
    pub mutant: Option<String>,
    /// The number of first members.
    pub nodes: u8,
    /// The number of further nodes. It is 0 without [`Feature::Members`].
    pub spare: u8,
    /// The features that are on.
    pub features: Vec<Feature>,
    /// The aimed faults, and the random faults that are allowed. The seed selects some of the latter.
    pub faults: Faults,
    /// How long faults happen, if not as long as the service allows.
    pub failing: Option<Duration>,
}

/// Kinds of faults. They are shown as on the command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Faults {
    /// Those that hit at random.
    pub kinds: Vec<Kind>,
    /// Those that aim at rare moments.
    pub aims: Vec<Aim>,
}

impl Combination {
    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// The switches of the processes. A mutant of `paxos-mutants` has its own.
    pub(crate) fn tuning(&self) -> Tuning {
        let mutant = self.mutant.as_deref().and_then(|name| name.parse::<Mutant>().ok());
        mutant.map_or(if self.has(Feature::Untuned) { Tuning::NONE } else { Tuning::SHIPPED }, Mutant::tuning)
    }

    /// The quorums of the first members.
    pub(crate) fn quorums(&self) -> Quorums {
        if self.has(Feature::Quorums) {
            return other_quorums(self.seed, self.nodes);
        }
        let rule = if self.protocol.ends_with("fast") { Rule::Fast } else { Rule::Majority };
        rule.of(NodeSet::first(self.nodes)).expect("a cluster has nodes")
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let aims = self.aims.iter().map(|aim| aim.word().to_owned());
        f.write_str(&list(self.kinds.iter().map(|kind| kind.word()).chain(aims)))
    }
}

/// Words with commas between them, or `none`.
pub(crate) fn list(words: impl Iterator<Item = String>) -> String {
    words.reduce(|list, word| format!("{list},{word}")).unwrap_or_else(|| "none".to_owned())
}

/// The first quorums of a run with [`Feature::Quorums`].
fn other_quorums(seed: u64, nodes: u8) -> Quorums {
    let rule: Rule =
        rules(nodes).choose(&mut stream(seed, 3)).expect("there are rules").parse().expect("the rule is valid");
    rule.of(NodeSet::first(nodes)).expect("the rule fits these nodes")
}

/// The election timeouts of a run with [`Feature::Uneven`]. Some nodes follow a silent leader for long, and some also
/// wait for long before they help to elect another one.
pub(crate) fn uneven_elections(seed: u64, nodes: u8) -> BTreeMap<NodeId, RangeInclusive<Duration>> {
    let (mut rng, ms) = (stream(seed, 4), Duration::from_millis);
    let election = |id| match rng.random_range(0..6) {
        0 => Some((id, ms(800)..=ms(1_600))),
        1..4 => Some((id, ms(200)..=ms(2_000))),
        _ => None,
    };
    NodeSet::first(nodes).iter().filter_map(election).collect()
}

/// Rules that tolerate one failure, because one disk can be lost in each run. For three nodes, only majorities do.
pub(crate) const fn rules(nodes: u8) -> &'static [&'static str] {
    match nodes {
        4 => &["flexible 3 2", "flexible 2 3", "grid 2"],
        5 => &["flexible 4 2", "flexible 2 4", "weighted 4 3:2,1,1,1,1"],
        _ => &[],
    }
}

/// The simulation and its load use the streams below 16.
pub(crate) fn stream(seed: u64, part: u64) -> ChaCha8Rng {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(16 + part);
    rng
}
