//! What all runs of a sweep have in common, and how a seed draws the rest.

use std::time::Duration;

use paxos_host_sim::FAULTS;
use paxos_messages::Tuning;
use paxos_mutants::Mutant;
use paxos_sim::timed::{Aim, Kind};
use rand::{RngExt, seq::IndexedRandom};

use crate::{
    Combination, Faults, Feature, SERVICES, Undone,
    combination::{rules, stream},
};

/// What the user has fixed. Each seed draws all that is `None`.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// One of [`SERVICES`], or the name of a store in scripts.
    pub protocol: Option<String>,
    /// The name of an [`Undone`] repair, or of a mutant of `paxos-mutants`. The latter is written for one small
    /// cluster, so it runs without features. It has aimed faults only if it has the tuning of a real node.
    pub mutant: Option<String>,
    /// The number of first members.
    pub nodes: Option<u8>,
    /// The number of further nodes. More than 0 means [`Feature::Members`].
    pub spare: Option<u8>,
    /// Exactly these features, as far as the service has them. The cluster then has as few nodes as they allow.
    pub features: Option<Vec<Feature>>,
    /// The faults that a seed may draw.
    pub faults: Option<Faults>,
    /// How long faults happen at most.
    pub failing: Option<Duration>,
    /// Whether the runs are written as one trace, which has one set of voters with majorities, and one step for each
    /// event.
    pub is_traced: bool,
}

impl Plan {
    /// Checks that the runs can have the features that the user has named.
    ///
    /// # Errors
    ///
    /// If they cannot. The error is for the user.
    pub fn check(&self) -> Result<(), String> {
        if let Some(aim) = self.faults.iter().flat_map(|faults| &faults.aims).find(|aim| !self.may_aim(**aim)) {
            return Err(format!("cannot use --faults {}: this mutant doesn't support that fault", aim.word()));
        }
        if self.protocol.as_deref() == Some("small") && self.faults.iter().any(|it| it.aims.contains(&Aim::OldCopy)) {
            return Err("cannot use --faults old-copy: paxos-small can't detect an outdated copy of a disk".to_owned());
        }
        if let Some(Faults { kinds, aims }) =
            self.faults.as_ref().filter(|_| self.protocol.as_deref().is_some_and(is_host))
            && (kinds.iter().any(|kind| !FAULTS.contains(kind)) || aims.iter().any(|aim| !HOST_AIMS.contains(aim)))
        {
            let possible = Faults { kinds: FAULTS.into(), aims: HOST_AIMS.into() };
            return Err(format!(
                "cannot use these --faults with the host simulation\nnote: it supports only {possible}"
            ));
        }
        if self.protocol.is_none() && !SERVICES.iter().any(|(name, _)| self.may_draw(name)) {
            return Err("no protocol or service supports all the features in --with\n\
                        help: specify a --protocol to see which feature it lacks"
                .to_owned());
        }
        for feature in self.features.iter().flatten() {
            let problem = match (feature, self.protocol.as_deref(), self.nodes) {
                (Feature::Members, ..) if self.spare.is_some_and(|spare| 0 < spare) => continue,
                _ if self.is_plain() && *feature != Feature::Snapshots => "this mutant doesn't support that feature",
                (_, Some(protocol), _) if !Feature::of(protocol).contains(feature) => {
                    "this protocol doesn't support that feature"
                }
                (Feature::Members | Feature::Quorums | Feature::Joined, ..) if self.is_traced => {
                    "the file written by --trace can't represent that feature"
                }
                (Feature::Members, ..) if self.spare == Some(0) => {
                    "membership changes require spare nodes, but --spare is 0"
                }
                (Feature::Members, _, Some(..3)) => "it requires at least 3 nodes, because a node may lose its disk",
                (Feature::Quorums, ..) if self.has(Feature::Members) == Some(true) => {
                    "runs with membership changes always start with majority quorums"
                }
                (Feature::Quorums, _, Some(nodes)) if rules(nodes).is_empty() => "it requires 4 or 5 nodes",
                _ => continue,
            };
            return Err(format!("cannot use --with {feature}: {problem}"));
        }
        Ok(())
    }

    /// The combination of `seed`. Each part has its own random numbers. So fixing one part does not change the others,
    /// and the [flags](Combination::flags) of a combination lead to the same run.
    #[must_use]
    pub fn draw(&self, seed: u64) -> Combination {
        let protocol = self.protocol.clone().unwrap_or_else(|| {
            let possible = SERVICES.iter().filter(|(name, _)| self.may_draw(name)).collect::<Vec<_>>();
            possible
                .choose_weighted(&mut stream(seed, 0), |(_, share)| *share)
                .expect("`check` has found a service")
                .0
                .to_owned()
        });
        let mut rng = stream(seed, 1);
        let focus = FOCUS.choose(&mut rng).copied().flatten().filter(|aim| self.may_aim(*aim) && !is_host(&protocol));
        // Only a few services have these. With random numbers of their own, they do not affect the runs of the others.
        let drawn = Feature::ALL.map(|feature| match feature {
            Feature::Updates => stream(seed, 6).random_bool(0.7),
            Feature::Slips => stream(seed, 7).random_bool(0.8),
            Feature::Clusters => stream(seed, 8).random_bool(0.6),
            Feature::Untuned => stream(seed, 11).random_bool(0.2),
            Feature::Unlike => stream(seed, 12).random_bool(0.3),
            Feature::Members if is_host(&protocol) => rng.random_bool(0.75),
            _ => rng.random_bool(share(feature, focus)),
        });
        let (size, spare) = ([3, 3, 4, 5, 5][rng.random_range(0..5)], rng.random_range(2..=3));
        let is_free = self.features.is_none() && !self.is_plain() && !self.is_traced;
        let mut features: Vec<_> = Feature::of(&protocol).to_vec();
        features.retain(|feature| self.has(*feature).unwrap_or(drawn[*feature as usize]));
        if features.contains(&Feature::Members) {
            features.retain(|feature| *feature != Feature::Quorums);
        }
        let spare = if features.contains(&Feature::Members) { self.spare.unwrap_or(spare) } else { 0 };
        let least = if features.contains(&Feature::Quorums) { 4 } else { 3 };
        let nodes = self.nodes.unwrap_or(if is_free && spare == 0 { size.max(least) } else { least });
        features.retain(|feature| *feature != Feature::Quorums || !rules(nodes).is_empty());
        let (mutant, mut faults, failing) = (self.mutant.clone(), self.draw_faults(seed, focus), self.failing);
        faults.aims.retain(|aim| (protocol.as_str(), *aim) != ("small", Aim::OldCopy));
        if is_host(&protocol) {
            faults.kinds.retain(|kind| FAULTS.contains(kind));
            faults.aims.retain(|aim| HOST_AIMS.contains(aim));
        }
        Combination { seed, protocol, mutant, nodes, spare, features, faults, failing }
    }

    /// The aimed faults, and the random faults among which [`Conditions::swarm`](paxos_sim::timed::Conditions::swarm)
    /// selects.
    fn draw_faults(&self, seed: u64, focus: Option<Aim>) -> Faults {
        let mut rng = stream(seed, 2);
        let mut aims = Aim::ALL.to_vec();
        aims.retain(|aim| {
            rng.random_bool(if focus.is_some() { 0.1 } else { 0.3 }) && self.may_aim(*aim) || focus == Some(*aim)
        });
        if let Some(allowed) = &self.faults {
            aims.retain(|aim| allowed.aims.contains(aim));
            return Faults { kinds: allowed.kinds.clone(), aims };
        }
        let share = if focus.is_some() { 0.1 } else { 1.0 };
        Faults { kinds: Kind::FAULTS.into_iter().filter(|_| rng.random_bool(share)).collect(), aims }
    }

    /// Whether all runs have this feature, or none. `None` if the seed decides.
    fn has(&self, feature: Feature) -> Option<bool> {
        match (feature, self.spare, &self.features) {
            (Feature::Members, Some(spare), _) => Some(0 < spare),
            (.., Some(features)) => Some(features.contains(&feature)),
            _ if self.is_plain() => Some(feature == Feature::Snapshots),
            (Feature::Members | Feature::Quorums | Feature::Joined, ..) if self.is_traced => Some(false),
            (Feature::Members, ..) if self.nodes.is_some_and(|nodes| nodes < 3) => Some(false),
            _ => None,
        }
    }

    /// Whether a service has all features that the user has asked for.
    fn may_draw(&self, protocol: &str) -> bool {
        Feature::ALL.iter().all(|feature| self.has(*feature) != Some(true) || Feature::of(protocol).contains(feature))
    }

    /// The wrapper of a mutant does not report the past of its replica, so it cannot notice an old copy. With stalls of
    /// the disks, X2 would lengthen all timers, which is another mistake.
    fn may_aim(&self, aim: Aim) -> bool {
        if self.mutant.as_deref() == Some("X2") {
            return aim != Aim::DiskStall;
        }
        let mutant = self.mutant.as_deref().and_then(|name| name.parse::<Mutant>().ok());
        mutant.is_none_or(|mutant| mutant.tuning() != Tuning::NONE && aim != Aim::OldCopy)
    }

    fn is_plain(&self) -> bool {
        self.mutant.as_deref().is_some_and(|name| name.parse::<Undone>().is_err())
    }
}

fn is_host(protocol: &str) -> bool {
    protocol.starts_with("host")
}

/// The probability that a seed with this focus draws `feature`. An aimed fault is wasted without the features whose
/// moments it aims at.
const fn share(feature: Feature, focus: Option<Aim>) -> f64 {
    match (feature, focus) {
        (Feature::Snapshots, _)
        | (Feature::Leases, Some(Aim::Away | Aim::Stall))
        | (Feature::Members, Some(Aim::Away))
        | (Feature::Uneven, Some(Aim::Stall)) => 0.8,
        (Feature::Members | Feature::Uneven, Some(_)) => 0.3,
        _ => 0.5,
    }
}

/// The aimed fault on which a seed concentrates. These need a cluster that works until their moment, so such a seed has
/// only a few other faults.
const FOCUS: [Option<Aim>; 7] =
    [None, None, None, Some(Aim::Away), Some(Aim::Stall), Some(Aim::HeldAnswers), Some(Aim::DiskStall)];
/// The aimed faults of the host.
const HOST_AIMS: [Aim; 2] = [Aim::OldCopy, Aim::PowerCut];
