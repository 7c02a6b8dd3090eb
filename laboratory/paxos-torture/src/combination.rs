//! Selects the protocol and the optional features that a run uses. Bugs are most likely where two features interact, so
//! each seed selects its own combination.
//!
//! A random value is picked for every feature, even one that the user has set. As a result, setting one feature doesn't
//! change what the seed selects for the others.

use std::fmt;

use paxos_process::NodeSet;
use paxos_quick::flags::torture::Features;
use paxos_quorums::{Quorums, Rule, Weights};
use paxos_server::Protocol;
use rand::{RngExt, seq::IndexedRandom};
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};
use serde_json::{Value, json};

/// The protocol and features of a run. `paxos torture --help` explains each feature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Combination {
    /// The protocol that the nodes run.
    pub protocol: Protocol,
    /// The quorum rule of the initial members.
    pub quorums: Rule,
    /// Whether the leader holds a lease, which lets it serve reads without contacting other nodes.
    pub leases: bool,
    /// Whether the leader requests votes from only as many nodes as it needs.
    pub thrifty: bool,
    /// Whether the clients share one connection, so that the nodes combine their requests into one message.
    pub joined: bool,
    /// Whether an extra client writes large values, so that the log grows fast enough to trigger snapshots.
    pub snapshots: bool,
    /// Whether each membership change also picks a new quorum rule.
    pub(crate) varies_quorums: bool,
    /// Whether nodes may lose their disks. If so, no single node may form a quorum.
    pub(crate) loses_disks: bool,
}

impl Combination {
    /// Picks one of `protocols`, which must not be empty. Leader-based protocols are more likely, because they have
    /// more features to test.
    pub fn pick_protocol(seed: u64, protocols: &[Protocol]) -> Protocol {
        let weight = |protocol: &Protocol| if protocol.has_leader() { 4 } else { 1 };
        *protocols.choose_weighted(&mut seeded_rng(seed, PROTOCOL_STREAM), weight).expect("there is a protocol")
    }

    /// Picks a random subset of the features that `protocol` supports. Any feature set in `overrides` keeps that value.
    pub fn new(seed: u64, protocol: Protocol, node_count: u8, overrides: &Features, loses_disks: bool) -> Self {
        let mut rng = seeded_rng(seed, FEATURES_STREAM);
        let [leases, thrifty, joined, snapshots, wants_random_quorums]: [bool; 5] = rng.random();

        let has_fixed_quorums = matches!(protocol, Protocol::Fast | Protocol::Epaxos);
        let varies_quorums = wants_random_quorums && !has_fixed_quorums && overrides.quorums.is_none();
        let rule =
            if varies_quorums { random_quorum_rule(&mut rng, node_count, loses_disks) } else { protocol.quorums() };

        Self {
            protocol,
            quorums: overrides.quorums.unwrap_or(rule),
            leases: overrides.leases.unwrap_or(leases && protocol.has_leader()),
            thrifty: overrides.thrifty.unwrap_or(thrifty && protocol == Protocol::Multi),
            joined: overrides.joined.unwrap_or(joined),
            snapshots: overrides.snapshots.unwrap_or(snapshots && protocol.has_log()),
            varies_quorums,
            loses_disks,
        }
    }

    /// Returns the command-line options that enable these features on a node.
    pub fn node_options(&self) -> Vec<String> {
        let options = [(self.leases, "--leases"), (self.thrifty, "--thrifty")];
        options.into_iter().filter(|(is_enabled, _)| *is_enabled).map(|(_, option)| option.to_owned()).collect()
    }

    /// Returns the combination as a JSON object.
    pub fn to_json(&self) -> Value {
        let Self { protocol, quorums, leases, thrifty, joined, snapshots, .. } = self;
        json!({
            "protocol": protocol.name(), "quorums": quorums.to_string(),
            "leases": leases, "thrifty": thrifty, "joined": joined, "snapshots": snapshots,
        })
    }
}

/// Formats the combination as, for example, `multi, quorums flexible 4 2, leases, snapshots`.
impl fmt::Display for Combination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { protocol, quorums, leases, thrifty, joined, snapshots, .. } = *self;
        write!(f, "{}, quorums {quorums}", protocol.name())?;

        let features = [(leases, "leases"), (thrifty, "thrifty"), (joined, "joined"), (snapshots, "snapshots")];
        for (is_enabled, name) in features {
            if is_enabled {
                write!(f, ", {name}")?;
            }
        }
        Ok(())
    }
}

/// Picks a random quorum rule that fits `node_count` nodes and, if `loses_disks` is set, survives the loss of a disk.
/// Falls back to majority quorums if no attempt produces such a rule.
pub(crate) fn random_quorum_rule(rng: &mut ChaCha8Rng, node_count: u8, loses_disks: bool) -> Rule {
    let is_suitable = |quorums: Quorums| !loses_disks || survives_disk_loss(&quorums);

    for _ in 0..MAX_RULE_ATTEMPTS {
        let rule = random_candidate_rule(rng, node_count);
        if rule.of(NodeSet::first(node_count)).is_ok_and(is_suitable) {
            return rule;
        }
    }
    Rule::Majority
}

/// Picks a flexible, grid or weighted rule, which may be invalid for `node_count` nodes.
fn random_candidate_rule(rng: &mut ChaCha8Rng, node_count: u8) -> Rule {
    match rng.random_range(0..3) {
        0 => {
            // The two sizes add up to more than `node_count`, so the quorums of the two phases intersect.
            let phase2_size = rng.random_range(1..=node_count);
            Rule::Flexible(node_count + 1 - phase2_size, phase2_size)
        }
        1 => Rule::Grid(rng.random_range(2..node_count)),
        _ => {
            let weights: Vec<u8> = (0..node_count).map(|_| rng.random_range(1..=3)).collect();
            let majority_weight = weights.iter().sum::<u8>() / 2 + 1;
            Rule::Weighted(majority_weight, majority_weight, Weights::of(weights).expect("a cluster has few nodes"))
        }
    }
}

/// Whether every quorum has at least two nodes, so that each promise and each chosen value is on at least two disks.
pub(crate) fn survives_disk_loss(quorums: &Quorums) -> bool {
    let mut singletons = quorums.members().iter().map(NodeSet::only);
    singletons.all(|singleton| !quorums.is_phase1(singleton) && !quorums.is_phase2(singleton))
}

/// Creates a random number generator for one stream of `seed`. Different streams are independent of each other, and the
/// fault plan uses stream 0.
fn seeded_rng(seed: u64, stream: u64) -> ChaCha8Rng {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(stream);
    rng
}

const PROTOCOL_STREAM: u64 = 1;
const FEATURES_STREAM: u64 = 2;
const MAX_RULE_ATTEMPTS: usize = 100;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn seeds_cover_every_protocol_and_feature_combination() {
        let protocols: BTreeSet<_> =
            (0..100).map(|seed| Combination::pick_protocol(seed, &Protocol::ALL).name()).collect();
        assert_eq!(protocols.len(), Protocol::ALL.len());

        // Each feature that a protocol supports doubles its number of combinations.
        for (protocol, expected_count) in [(Protocol::Multi, 32), (Protocol::Raft, 16), (Protocol::Epaxos, 2)] {
            let combinations = (0..300).map(|seed| Combination::new(seed, protocol, 5, &Features::default(), false));
            let feature_sets: BTreeSet<_> = combinations
                .map(|Combination { leases, thrifty, joined, snapshots, quorums, .. }| {
                    [leases, thrifty, joined, snapshots, quorums == Rule::Majority]
                })
                .collect();
            assert_eq!(feature_sets.len(), expected_count, "{protocol:?}");
        }
    }

    #[test]
    fn overriding_one_feature_leaves_the_others_unchanged() {
        for seed in 0..20 {
            let original = Combination::new(seed, Protocol::Multi, 5, &Features::default(), true);
            let overrides = Features { leases: Some(!original.leases), ..Features::default() };
            let expected = Combination { leases: !original.leases, ..original };

            assert_eq!(Combination::new(seed, Protocol::Multi, 5, &overrides, true), expected);
        }
    }

    #[test]
    fn single_node_quorums_occur_only_without_disk_loss() {
        for (node_count, loses_disks) in (3..=10).flat_map(|node_count| [(node_count, false), (node_count, true)]) {
            let rules = (0..100).map(|seed| random_quorum_rule(&mut seeded_rng(seed, 0), node_count, loses_disks));
            let quorum_systems: Vec<_> = rules.map(|rule| rule.of(NodeSet::first(node_count)).unwrap()).collect();
            assert_eq!(quorum_systems.iter().all(survives_disk_loss), loses_disks, "{node_count}");
        }
    }
}
