//! The features of a run. Wrong answers are most likely where two features meet, so each seed selects its own
//! combination.
//!
//! The seed selects every feature, also one that the user has set. So an option changes only its own feature.

use std::fmt;

use paxos_process::NodeSet;
use paxos_quick::flags::torture::Features;
use paxos_quorums::{Quorums, Rule, Weights};
use paxos_server::Protocol;
use rand::{RngExt, seq::IndexedRandom};
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};
use serde_json::{Value, json};

/// What is turned on in a run. `paxos torture --help` explains each feature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Combination {
    /// The protocol of the nodes.
    pub protocol: Protocol,
    /// The quorums of the first members.
    pub quorums: Rule,
    /// Whether the leader has a lease.
    pub leases: bool,
    /// Whether the leader asks only as many nodes as it needs.
    pub thrifty: bool,
    /// Whether the clients share a connection, so that the nodes join their requests.
    pub joined: bool,
    /// Whether the log grows fast enough for snapshots.
    pub snapshots: bool,
    /// Whether a change of members selects new quorums too.
    pub(crate) varies_quorums: bool,
    /// Whether nodes lose their disks. Then no single node may be a quorum.
    pub(crate) loses_disks: bool,
}

impl Combination {
    /// Selects one of `protocols`, which must not be empty. Those with a leader are more likely, because they have more
    /// features.
    pub fn protocol(seed: u64, protocols: &[Protocol]) -> Protocol {
        let weight = |protocol: &Protocol| if protocol.has_leader() { 4 } else { 1 };
        *protocols.choose_weighted(&mut random(seed, 1), weight).expect("there is a protocol")
    }

    /// Selects the features that `protocol` has, and that are not `given`.
    pub fn new(seed: u64, protocol: Protocol, nodes: u8, given: &Features, loses_disks: bool) -> Self {
        let mut rng = random(seed, 2);
        let [leases, thrifty, joined, snapshots, quorums]: [bool; 5] = rng.random();
        let has_own_quorums = matches!(protocol, Protocol::Fast | Protocol::Epaxos);
        let varies_quorums = quorums && !has_own_quorums && given.quorums.is_none();
        let rule = if varies_quorums { any_rule(&mut rng, nodes, loses_disks) } else { protocol.quorums() };
        Self {
            protocol,
            quorums: given.quorums.unwrap_or(rule),
            leases: given.leases.unwrap_or(leases && protocol.has_leader()),
            thrifty: given.thrifty.unwrap_or(thrifty && protocol == Protocol::Multi),
            joined: given.joined.unwrap_or(joined),
            snapshots: given.snapshots.unwrap_or(snapshots && protocol.has_log()),
            varies_quorums,
            loses_disks,
        }
    }

    /// The options of each node.
    pub fn options(&self) -> Vec<String> {
        let options = [(self.leases, "--leases"), (self.thrifty, "--thrifty")];
        options.into_iter().filter(|(is_on, _)| *is_on).map(|(_, option)| option.to_owned()).collect()
    }

    /// The combination as one JSON object.
    pub fn to_json(&self) -> Value {
        let Self { protocol, quorums, leases, thrifty, joined, snapshots, .. } = self;
        json!({
            "protocol": protocol.name(), "quorums": quorums.to_string(),
            "leases": leases, "thrifty": thrifty, "joined": joined, "snapshots": snapshots,
        })
    }
}

/// Shown as `multi, quorums flexible 4 2, leases, snapshots`.
impl fmt::Display for Combination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { protocol, quorums, leases, thrifty, joined, snapshots, .. } = *self;
        write!(f, "{}, quorums {quorums}", protocol.name())?;
        let features = [(leases, "leases"), (thrifty, "thrifty"), (joined, "joined"), (snapshots, "snapshots")];
        features.into_iter().filter(|(is_on, _)| *is_on).try_for_each(|(_, name)| write!(f, ", {name}"))
    }
}

/// Selects flexible quorums, a grid or weights for this many nodes. Majorities remain if no attempt fits.
pub(crate) fn any_rule(rng: &mut ChaCha8Rng, nodes: u8, loses_disks: bool) -> Rule {
    let rules = (0..100).map(|_| match rng.random_range(0..3) {
        0 => {
            let phase2 = rng.random_range(1..=nodes);
            Rule::Flexible(nodes + 1 - phase2, phase2)
        }
        1 => Rule::Grid(rng.random_range(2..nodes)),
        _ => {
            let weights: Vec<u8> = (0..nodes).map(|_| rng.random_range(1..=3)).collect();
            let most = weights.iter().sum::<u8>() / 2 + 1;
            Rule::Weighted(most, most, Weights::of(weights).expect("a cluster has few nodes"))
        }
    });
    let fits = |quorums: Quorums| !loses_disks || survives_a_lost_disk(&quorums);
    rules.into_iter().find(|rule| rule.of(NodeSet::first(nodes)).is_ok_and(fits)).unwrap_or(Rule::Majority)
}

/// Whether each promise and each chosen value is on at least two disks.
pub(crate) fn survives_a_lost_disk(quorums: &Quorums) -> bool {
    quorums.members().iter().map(NodeSet::only).all(|one| !quorums.is_phase1(one) && !quorums.is_phase2(one))
}

/// Random numbers that are independent of those of the plan.
fn random(seed: u64, stream: u64) -> ChaCha8Rng {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(stream);
    rng
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_seeds_select_all_protocols_and_all_combinations() {
        let protocols: BTreeSet<_> = (0..100).map(|seed| Combination::protocol(seed, &Protocol::ALL).name()).collect();
        assert_eq!(protocols.len(), Protocol::ALL.len());
        for (protocol, expected) in [(Protocol::Multi, 32), (Protocol::Raft, 16), (Protocol::Epaxos, 2)] {
            let all = (0..300).map(|seed| Combination::new(seed, protocol, 5, &Features::default(), false));
            let all = all.map(|it| [it.leases, it.thrifty, it.joined, it.snapshots, it.quorums == Rule::Majority]);
            assert_eq!(all.collect::<BTreeSet<_>>().len(), expected, "{protocol:?}");
        }
    }

    #[test]
    fn an_option_sets_its_own_feature_and_no_other() {
        for seed in 0..20 {
            let free = Combination::new(seed, Protocol::Multi, 5, &Features::default(), true);
            let given = Features { leases: Some(!free.leases), ..Features::default() };
            let expected = Combination { leases: !free.leases, ..free };
            assert_eq!(Combination::new(seed, Protocol::Multi, 5, &given, true), expected);
        }
    }

    #[test]
    fn a_single_node_is_a_quorum_only_if_no_disk_is_lost() {
        for (nodes, loses_disks) in (3..=10).flat_map(|nodes| [(nodes, false), (nodes, true)]) {
            let rules = (0..100).map(|seed| any_rule(&mut random(seed, 0), nodes, loses_disks));
            let all: Vec<_> = rules.map(|rule| rule.of(NodeSet::first(nodes)).unwrap()).collect();
            assert_eq!(all.iter().all(survives_a_lost_disk), loses_disks, "{nodes}");
        }
    }
}
