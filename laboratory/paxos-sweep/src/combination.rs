//! The parameters that define one run of a *sweep* (a simulation of many seeds): its service, cluster size, features
//! and faults. This file also picks the run's quorums and election timeouts.

use std::{collections::BTreeMap, fmt, ops::RangeInclusive, time::Duration};

use paxos_messages::Tuning;
use paxos_mutants::Mutant;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};
use paxos_sim::timed::{Kind, TargetedFault};
use rand::{RngExt, SeedableRng, seq::IndexedRandom};
use rand_chacha::ChaCha8Rng;

use crate::Feature;

/// The parameters of one run, some fixed by the user and the rest picked by the seed. It is displayed as
/// `kv with 3 nodes and 2 spare nodes; features: leases,members; faults: lost,away`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Combination {
    /// The seed for all the run's random choices.
    pub seed: u64,
    /// The name of the protocol or service.
    pub protocol: String,
    /// The name of the *mutant* (a version with a deliberate bug) to run in place of the correct code, if any.
    pub mutant: Option<String>,
    /// The number of initial members.
    pub nodes: u8,
    /// The number of spare nodes that can join later. It is 0 without [`Feature::Members`].
    pub spare: u8,
    /// The enabled features.
    pub features: Vec<Feature>,
    /// The targeted faults to inject, and the random faults that are allowed. The seed selects a subset of the random
    /// ones.
    pub faults: Faults,
    /// The maximum duration of the fault phase. `None` leaves it to the service.
    pub max_fault_duration: Option<Duration>,
}

/// The kinds of faults to inject. They are displayed in the syntax of the `--faults` flag.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Faults {
    /// The faults that strike at random times.
    pub kinds: Vec<Kind>,
    /// The targeted faults, which strike at specific rare moments.
    pub targeted: Vec<TargetedFault>,
}

impl Combination {
    pub(crate) fn has_feature(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// Returns the tuning options for the processes. A mutant from `paxos-mutants` specifies its own.
    pub(crate) fn tuning(&self) -> Tuning {
        let mutant = self.mutant.as_deref().and_then(|name| name.parse::<Mutant>().ok());
        match mutant {
            Some(mutant) => mutant.tuning(),
            None if self.has_feature(Feature::Untuned) => Tuning::NONE,
            None => Tuning::SHIPPED,
        }
    }

    /// Returns the quorums of the initial members.
    pub(crate) fn quorums(&self) -> Quorums {
        if self.has_feature(Feature::Quorums) {
            return pick_non_majority_quorums(self.seed, self.nodes);
        }
        let rule = if self.protocol.ends_with("fast") { Rule::Fast } else { Rule::Majority };
        rule.of(NodeSet::first(self.nodes)).expect("a cluster has nodes")
    }
}

impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let random_faults = self.kinds.iter().map(|kind| kind.word());
        let targeted_faults = self.targeted.iter().map(|fault| fault.word().to_owned());
        f.write_str(&comma_separated(random_faults.chain(targeted_faults)))
    }
}

/// Joins `words` with commas, or returns `none` if there aren't any.
pub(crate) fn comma_separated(words: impl Iterator<Item = String>) -> String {
    words.reduce(|list, word| format!("{list},{word}")).unwrap_or_else(|| "none".to_owned())
}

/// Picks the initial quorums for a run with [`Feature::Quorums`].
fn pick_non_majority_quorums(seed: u64, nodes: u8) -> Quorums {
    let rule_text =
        non_majority_rules(nodes).choose(&mut rng_stream(seed, RandomPart::Quorums)).expect("there are rules");
    let rule: Rule = rule_text.parse().expect("the rule is valid");
    rule.of(NodeSet::first(nodes)).expect("the rule fits these nodes")
}

/// Picks the election timeouts for a run with [`Feature::Uneven`]. Some nodes keep following a silent leader for a long
/// time, and some also wait a long time before they help to elect another. Nodes that aren't in the result use the
/// default.
pub(crate) fn pick_election_timeouts(seed: u64, nodes: u8) -> BTreeMap<NodeId, RangeInclusive<Duration>> {
    let mut rng = rng_stream(seed, RandomPart::ElectionTimeouts);
    let ms = Duration::from_millis;
    let pick_timeout = |id| match rng.random_range(0..6) {
        0 => Some((id, ms(800)..=ms(1_600))),
        1..4 => Some((id, ms(200)..=ms(2_000))),
        _ => None,
    };
    NodeSet::first(nodes).iter().filter_map(pick_timeout).collect()
}

/// Returns the non-majority quorum rules for a cluster of this size. They all tolerate one failure, because a disk can
/// be lost in any run. With three nodes, only majorities do that.
pub(crate) const fn non_majority_rules(nodes: u8) -> &'static [&'static str] {
    match nodes {
        4 => &["flexible 3 2", "flexible 2 3", "grid 2"],
        5 => &["flexible 4 2", "flexible 2 4", "weighted 4 3:2,1,1,1,1"],
        _ => &[],
    }
}

/// The parts of a run that have their own stream of random numbers. Renumbering one changes the runs of existing seeds.
#[derive(Clone, Copy)]
pub(crate) enum RandomPart {
    Service = 0,
    FeaturesAndSize = 1,
    Faults = 2,
    Quorums = 3,
    ElectionTimeouts = 4,
    UpgradeOperator = 5,
    UpdatesFeature = 6,
    SlipsFeature = 7,
    ClustersFeature = 8,
    HostConditions = 9,
    UntunedFeature = 11,
    UnlikeFeature = 12,
}

/// Returns the random numbers for one `part` of the run with this `seed`. Stream numbers below 16 are reserved for the
/// simulation and its workload.
pub(crate) fn rng_stream(seed: u64, part: RandomPart) -> ChaCha8Rng {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(16 + part as u64);
    rng
}
