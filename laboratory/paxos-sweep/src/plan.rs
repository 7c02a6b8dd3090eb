//! The settings that all runs of a *sweep* (a simulation of many seeds) share, and how each seed picks the rest.
//!
//! A *targeted fault* waits for a rare moment to strike. A *mutant* is a version of the code with a
//! deliberate bug, and the *host* is the logic that nodes, clients and tools run around a protocol.

use std::time::Duration;

use paxos_host_sim::FAULTS;
use paxos_messages::Tuning;
use paxos_mutants::Mutant;
use paxos_sim::timed::{Kind, TargetedFault};
use rand::{RngExt, seq::IndexedRandom};

use crate::{
    Combination, Faults, Feature, SERVICES, SweepMutant,
    combination::{RandomPart, non_majority_rules, rng_stream},
};

/// The settings that the user has fixed for a sweep. Each seed picks its own value for every setting that is `None`.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// One of the [`SERVICES`], or the name that scripts use for a store.
    pub protocol: Option<String>,
    /// The name of a [`SweepMutant`] or of a mutant from `paxos-mutants`. The latter are written for one small cluster,
    /// so they run with no features other than snapshots. They get targeted faults only if they use a real node's
    /// tuning.
    pub mutant: Option<String>,
    /// The number of initial members.
    pub nodes: Option<u8>,
    /// The number of spare nodes. Any number above 0 implies [`Feature::Members`].
    pub spare: Option<u8>,
    /// The exact features to enable, as far as the service supports them. The cluster then has the fewest nodes that
    /// these features allow.
    pub features: Option<Vec<Feature>>,
    /// The faults that a seed may pick from.
    pub faults: Option<Faults>,
    /// The maximum duration of the fault phase.
    pub max_fault_duration: Option<Duration>,
    /// Whether all runs are written to a single trace. A trace requires a fixed set of voters with majority quorums,
    /// and one step per event.
    pub is_traced: bool,
}

impl Plan {
    /// Checks that the requested features and faults are compatible with the rest of the plan.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if they aren't.
    pub fn check(&self) -> Result<(), String> {
        if let Some(fault) =
            self.faults.iter().flat_map(|faults| &faults.targeted).find(|fault| !self.allows_targeted(**fault))
        {
            return Err(format!("cannot use --faults {}: this mutant doesn't support that fault", fault.word()));
        }

        if self.protocol.as_deref() == Some("small")
            && self.faults.iter().any(|faults| faults.targeted.contains(&TargetedFault::OldCopy))
        {
            return Err("cannot use --faults old-copy: paxos-small can't detect an outdated copy of a disk".to_owned());
        }

        if self.protocol.as_deref().is_some_and(is_host)
            && let Some(Faults { kinds, targeted }) = &self.faults
            && (kinds.iter().any(|kind| !FAULTS.contains(kind))
                || targeted.iter().any(|fault| !HOST_TARGETED_FAULTS.contains(fault)))
        {
            let supported = Faults { kinds: FAULTS.into(), targeted: HOST_TARGETED_FAULTS.into() };
            return Err(format!(
                "cannot use these --faults with the host simulation\nnote: it supports only {supported}"
            ));
        }

        if self.protocol.is_none() && !SERVICES.iter().any(|(name, _)| self.is_eligible_service(name)) {
            return Err("no protocol or service supports all the features in --with\n\
                        help: specify a --protocol to see which feature it lacks"
                .to_owned());
        }

        for feature in self.features.iter().flatten() {
            if let Some(problem) = self.feature_conflict(*feature) {
                return Err(format!("cannot use --with {feature}: {problem}"));
            }
        }

        let is_ruled_out = |feature: &&Feature| self.feature_override(**feature) == Some(false);
        if let Some(feature) = self.features_needed_by_mutant().iter().find(is_ruled_out) {
            let advice = if *feature == Feature::Members { "use --spare 2" } else { "add that feature to --with" };
            return Err(format!(
                "cannot use this --mutant: exposing its bug requires the feature `{feature}`, which these runs don't \
                 have\nhelp: {advice}"
            ));
        }
        Ok(())
    }

    /// Returns the features without which the plan's mutant behaves like the correct code.
    fn features_needed_by_mutant(&self) -> &'static [Feature] {
        let Some(name) = self.mutant.as_deref() else { return &[] };
        match name.parse::<SweepMutant>() {
            Ok(SweepMutant::X1) => &[Feature::Leases, Feature::Members],
            Ok(SweepMutant::X8 | SweepMutant::X9) => &[Feature::Unlike],
            _ if name.parse().is_ok_and(Mutant::changes_members) => &[Feature::Members],
            _ => &[],
        }
    }

    /// Returns the reason why this plan can't have `feature`, if there is one.
    fn feature_conflict(&self, feature: Feature) -> Option<&'static str> {
        let problem = match (feature, self.protocol.as_deref(), self.nodes) {
            (Feature::Members, ..) if self.spare.is_some_and(|spare| spare > 0) => return None,
            _ if self.has_protocol_mutant() && feature != Feature::Snapshots => {
                "this mutant doesn't support that feature"
            }
            (_, Some(protocol), _) if !Feature::supported_by(protocol).contains(&feature) => {
                "this protocol doesn't support that feature"
            }
            (Feature::Members | Feature::Quorums | Feature::Joined, ..) if self.is_traced => {
                "the file written by --trace can't represent that feature"
            }
            (Feature::Members, ..) if self.spare == Some(0) => {
                "membership changes require spare nodes, but --spare is 0"
            }
            (Feature::Members, _, Some(..3)) => "it requires at least 3 nodes, because a node may lose its disk",
            (Feature::Quorums, ..) if self.feature_override(Feature::Members) == Some(true) => {
                "runs with membership changes always start with majority quorums"
            }
            (Feature::Quorums, _, Some(nodes)) if non_majority_rules(nodes).is_empty() => "it requires 4 or 5 nodes",
            _ => return None,
        };
        Some(problem)
    }

    /// Picks the combination for `seed`. Each part of it uses its own stream of random numbers, so fixing one part
    /// doesn't change the others, and a combination's [flags](Combination::flags) reproduce the same run.
    #[must_use]
    pub fn combination_for(&self, seed: u64) -> Combination {
        let protocol = self.protocol.clone().unwrap_or_else(|| self.pick_service(seed));

        // Make the random choices first, whether or not the plan overrides them.
        let mut rng = rng_stream(seed, RandomPart::FeaturesAndSize);
        let random_focus = FOCUS_CHOICES.choose(&mut rng).copied().flatten();
        let focus = random_focus.filter(|fault| self.allows_targeted(*fault) && !is_host(&protocol));

        // The features that only a few services support use their own streams, so that they don't affect the other
        // services' runs.
        let is_picked = Feature::ALL.map(|feature| match feature {
            Feature::Updates => rng_stream(seed, RandomPart::UpdatesFeature).random_bool(0.7),
            Feature::Slips => rng_stream(seed, RandomPart::SlipsFeature).random_bool(0.8),
            Feature::Clusters => rng_stream(seed, RandomPart::ClustersFeature).random_bool(0.6),
            Feature::Untuned => rng_stream(seed, RandomPart::UntunedFeature).random_bool(0.2),
            Feature::Unlike => rng_stream(seed, RandomPart::UnlikeFeature).random_bool(0.3),
            Feature::Members if is_host(&protocol) => rng.random_bool(0.75),
            _ => rng.random_bool(feature_probability(feature, focus)),
        });
        let random_nodes = [3, 3, 4, 5, 5][rng.random_range(0..5)];
        let random_spare = rng.random_range(2..=3);

        let mut features: Vec<_> = Feature::supported_by(&protocol).to_vec();
        features.retain(|feature| self.feature_override(*feature).unwrap_or(is_picked[*feature as usize]));
        if features.contains(&Feature::Members) {
            features.retain(|feature| *feature != Feature::Quorums);
        }

        let spare = if features.contains(&Feature::Members) { self.spare.unwrap_or(random_spare) } else { 0 };
        let min_nodes = if features.contains(&Feature::Quorums) { 4 } else { 3 };
        let can_vary_size = self.features.is_none() && !self.has_protocol_mutant() && !self.is_traced && spare == 0;
        let nodes = self.nodes.unwrap_or(if can_vary_size { random_nodes.max(min_nodes) } else { min_nodes });
        features.retain(|feature| *feature != Feature::Quorums || !non_majority_rules(nodes).is_empty());

        let mut faults = self.pick_faults(seed, focus);
        if protocol == "small" {
            faults.targeted.retain(|fault| *fault != TargetedFault::OldCopy);
        }
        if is_host(&protocol) {
            faults.kinds.retain(|kind| FAULTS.contains(kind));
            faults.targeted.retain(|fault| HOST_TARGETED_FAULTS.contains(fault));
        }

        let mutant = self.mutant.clone();
        let max_fault_duration = self.max_fault_duration;
        Combination { seed, protocol, mutant, nodes, spare, features, faults, max_fault_duration }
    }

    fn pick_service(&self, seed: u64) -> String {
        let candidates: Vec<_> = SERVICES.iter().filter(|(name, _)| self.is_eligible_service(name)).collect();
        let service = candidates.choose_weighted(&mut rng_stream(seed, RandomPart::Service), |(_, weight)| *weight);
        let (name, _) = **service.expect("`check` has found a service");
        name.to_owned()
    }

    /// Picks the targeted faults, and the kinds of random faults from which
    /// [`Conditions::swarm`](paxos_sim::timed::Conditions::swarm) later selects.
    fn pick_faults(&self, seed: u64, focus: Option<TargetedFault>) -> Faults {
        let mut rng = rng_stream(seed, RandomPart::Faults);
        let targeted_probability = if focus.is_some() { 0.1 } else { 0.3 };
        let mut targeted = TargetedFault::ALL.to_vec();
        targeted.retain(|fault| {
            (rng.random_bool(targeted_probability) && self.allows_targeted(*fault)) || focus == Some(*fault)
        });

        if let Some(allowed) = &self.faults {
            targeted.retain(|fault| allowed.targeted.contains(fault));
            return Faults { kinds: allowed.kinds.clone(), targeted };
        }

        let kind_probability = if focus.is_some() { 0.1 } else { 1.0 };
        let kinds = Kind::FAULTS.into_iter().filter(|_| rng.random_bool(kind_probability)).collect();
        Faults { kinds, targeted }
    }

    /// Returns whether the plan forces `feature` on or off in all runs, or `None` if the seed decides.
    fn feature_override(&self, feature: Feature) -> Option<bool> {
        match (feature, self.spare, &self.features) {
            (Feature::Members, Some(spare), _) => Some(spare > 0),
            (.., Some(features)) => Some(features.contains(&feature)),
            _ if self.has_protocol_mutant() => Some(feature == Feature::Snapshots),
            (Feature::Members | Feature::Quorums | Feature::Joined, ..) if self.is_traced => Some(false),
            (Feature::Members, ..) if self.nodes.is_some_and(|nodes| nodes < 3) => Some(false),
            _ => None,
        }
    }

    /// Whether `protocol` supports every feature that the plan requires.
    fn is_eligible_service(&self, protocol: &str) -> bool {
        Feature::ALL.iter().all(|feature| {
            self.feature_override(*feature) != Some(true) || Feature::supported_by(protocol).contains(feature)
        })
    }

    /// Whether the plan's mutant, if any, can run with this targeted fault. A mutant from `paxos-mutants` doesn't
    /// report what its replica has stored, so it can't detect an old copy of a disk. With disk stalls,
    /// [`SweepMutant::X2`] would lengthen all timers, which is a different bug.
    fn allows_targeted(&self, fault: TargetedFault) -> bool {
        if self.mutant.as_deref() == Some("X2") {
            return fault != TargetedFault::DiskStall;
        }

        let mutant = self.mutant.as_deref().and_then(|name| name.parse::<Mutant>().ok());
        mutant.is_none_or(|mutant| mutant.tuning() != Tuning::NONE && fault != TargetedFault::OldCopy)
    }

    /// Whether the plan runs a mutant from `paxos-mutants`, as opposed to the correct code or a [`SweepMutant`].
    fn has_protocol_mutant(&self) -> bool {
        self.mutant.as_deref().is_some_and(|name| name.parse::<SweepMutant>().is_err())
    }
}

fn is_host(protocol: &str) -> bool {
    protocol.starts_with("host")
}

/// Returns the probability that a seed with this `focus` enables `feature`. A targeted fault is wasted unless the
/// features that it targets are enabled.
const fn feature_probability(feature: Feature, focus: Option<TargetedFault>) -> f64 {
    match (feature, focus) {
        (Feature::Snapshots, _)
        | (Feature::Leases, Some(TargetedFault::Away | TargetedFault::Stall))
        | (Feature::Members, Some(TargetedFault::Away))
        | (Feature::Uneven, Some(TargetedFault::Stall)) => 0.8,
        (Feature::Members | Feature::Uneven, Some(_)) => 0.3,
        _ => 0.5,
    }
}

/// The targeted faults that a seed can focus on, where `None` means no focus. These faults need the cluster to keep
/// working until they strike, so a focused seed has only a few other faults.
const FOCUS_CHOICES: [Option<TargetedFault>; 7] = [
    None,
    None,
    None,
    Some(TargetedFault::Away),
    Some(TargetedFault::Stall),
    Some(TargetedFault::HeldAnswers),
    Some(TargetedFault::DiskStall),
];
/// The targeted faults that the host simulation supports.
const HOST_TARGETED_FAULTS: [TargetedFault; 2] = [TargetedFault::OldCopy, TargetedFault::PowerCut];
