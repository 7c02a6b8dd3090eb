//! Tests that quorums intersect, by trying every pair of subsets in small clusters of every family. Also tests the
//! error messages and the text form of rules.

extern crate alloc;

use alloc::{format, string::ToString, vec::Vec};

use crate::{NodeId, NodeSet, ParseRuleError, QuorumError, Quorums, Rule, Weights};

/// Whether every phase-1 quorum shares a node with every phase-2 quorum. Each phase must have at least one quorum.
fn quorums_intersect(quorums: &Quorums) -> bool {
    let members = quorums.members();
    assert!(quorums.is_phase1(members) && quorums.is_phase2(members));

    let intersects_every_phase2 = |phase1: NodeSet| {
        members.subsets().filter(|set| quorums.is_phase2(*set)).all(|phase2| !phase1.intersection(phase2).is_empty())
    };
    members.subsets().filter(|set| quorums.is_phase1(*set)).all(intersects_every_phase2)
}

#[test]
fn majorities_share_a_node_in_odd_and_even_clusters() {
    for (node_count, majority) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (6, 4)] {
        let quorums = Quorums::majority(NodeSet::first(node_count)).unwrap();
        assert!(quorums_intersect(&quorums), "{quorums}");
        assert!(quorums.is_phase1(NodeSet::first(majority)) && !quorums.is_phase1(NodeSet::first(majority - 1)));
        assert!(quorums.is_phase2(NodeSet::first(majority)) && !quorums.is_phase2(NodeSet::first(majority - 1)));
    }
}

#[test]
fn flexible_quorums_must_share_a_node() {
    for node_count in 1..=6u8 {
        for (phase1, phase2) in
            (0..=node_count + 1).flat_map(|phase1| (0..=node_count + 1).map(move |phase2| (phase1, phase2)))
        {
            let is_in_range = (1..=node_count).contains(&phase1) && (1..=node_count).contains(&phase2);
            match Quorums::flexible(NodeSet::first(node_count), phase1, phase2) {
                Ok(quorums) => assert!(is_in_range && quorums_intersect(&quorums), "{quorums}"),
                Err(QuorumError::SizeOutOfRange { .. }) => assert!(!is_in_range),
                Err(QuorumError::Disjoint { phase1: phase1_set, phase2: phase2_set, .. }) => {
                    assert!(is_in_range && phase1_set.intersection(phase2_set).is_empty(), "{phase1_set} {phase2_set}");
                    assert_eq!((phase1_set.len(), phase2_set.len()), (phase1.into(), phase2.into()));
                }
                Err(other) => panic!("{other}"),
            }
        }
    }
}

#[test]
fn rows_and_columns_of_a_full_grid_share_a_node() {
    for (node_count, columns) in [(1, 1), (4, 2), (6, 2), (6, 3), (6, 6), (6, 1)] {
        assert!(quorums_intersect(&Quorums::grid(NodeSet::first(node_count), columns).unwrap()));
    }

    // The rows of this grid:
    // n1 n2 n3
    // n4 n5 n6
    let grid = Quorums::grid(NodeSet::first(6), 3).unwrap();
    assert!(grid.is_phase1([4, 5, 6].map(NodeId).into_iter().collect()));
    assert!(grid.is_phase2([2, 5].map(NodeId).into_iter().collect()));
    assert!(!grid.is_phase2([1, 5].map(NodeId).into_iter().collect()));
    assert!(!grid.is_phase1([1, 2, 4, 5].map(NodeId).into_iter().collect()));

    assert_eq!(Quorums::grid(NodeSet::first(5), 2), Err(QuorumError::RaggedGrid { columns: 2, members: 5 }));
    assert!(Quorums::grid(NodeSet::first(5), 0).is_err());
}

/// Weighted quorums are rejected if and only if some phase-1 quorum is disjoint from some phase-2 quorum. The test
/// tries all weights from 1 to 4 for up to four members.
#[test]
fn weights_are_accepted_only_if_quorums_share_a_node() {
    // Counts the valid quorums for which `phase1 + phase2` doesn't exceed the total weight.
    let mut valid_cases_with_low_sum = 0;
    for node_count in 1..=4u8 {
        // Use IDs that have gaps and don't start at 1. Weights are assigned to the members in ID order, so the IDs
        // themselves must not matter.
        let members: NodeSet = (0..node_count).map(|index| NodeId(3 * index + 2)).collect();

        for combination in 0..4u32.pow(node_count.into()) {
            // Each pair of bits in `combination` selects one member's weight.
            let weights: Vec<u8> = (0..node_count).map(|index| (combination >> (2 * index) & 3) as u8 + 1).collect();
            let weight_of = |set: NodeSet| -> u8 {
                members.iter().zip(&weights).filter(|(node, _)| set.contains(*node)).map(|(_, weight)| weight).sum()
            };
            let subsets = Vec::from_iter(members.subsets());
            let packed = Weights::of(weights.clone()).unwrap();
            let total = weight_of(members);

            for (phase1, phase2) in (1..=total).flat_map(|phase1| (1..=total).map(move |phase2| (phase1, phase2))) {
                // The weight of all members outside `set`, which is the most that a set disjoint from it can weigh.
                let weight_outside = |set: NodeSet| total - weight_of(set);
                let always_intersect =
                    subsets.iter().all(|set| weight_of(*set) < phase1 || weight_outside(*set) < phase2);

                match Quorums::weighted(members, packed, phase1, phase2) {
                    Ok(quorums) => {
                        assert!(always_intersect, "{quorums}");
                        for &set in &subsets {
                            assert!(quorums.is_phase1(set) == (weight_of(set) >= phase1), "{quorums}");
                            assert!(quorums.is_phase2(set) == (weight_of(set) >= phase2), "{quorums}");
                        }
                        valid_cases_with_low_sum += u32::from(phase1 + phase2 <= total);
                    }
                    Err(QuorumError::Disjoint { phase1: phase1_set, phase2: phase2_set, .. }) => {
                        assert!(
                            !always_intersect && phase1_set.intersection(phase2_set).is_empty(),
                            "{phase1_set} {phase2_set}"
                        );
                        assert!(weight_of(phase1_set) >= phase1 && weight_of(phase2_set) >= phase2);
                        assert!(phase1_set.union(phase2_set).is_subset(members));
                    }
                    Err(other) => panic!("{other}"),
                }
            }
        }
    }

    assert!(valid_cases_with_low_sum > 0, "some valid quorums do not add up to more than the total weight");
}

#[test]
fn weights_must_fit_the_members() {
    let weighted = |weights: &[u8], phase1, phase2| {
        Quorums::weighted(NodeSet::first(3), Weights::of(weights.iter().copied())?, phase1, phase2)
    };

    let any_two = weighted(&[2, 2, 2], 3, 3).unwrap();
    assert!(
        quorums_intersect(&any_two) && !any_two.is_phase1(NodeSet::first(1)),
        "3 + 3 is not above 6, but all pairs share a node"
    );

    let heaviest = weighted(&[15, 15, 15], 45, 1).unwrap();
    assert!(quorums_intersect(&heaviest) && heaviest.is_phase2(NodeSet::first(1)));

    for invalid in [&[1, 1][..], &[1, 1, 1, 1], &[1, 0, 1], &[1, 16, 1], &[1; 17]] {
        assert_eq!(weighted(invalid, 1, 1), Err(QuorumError::Weights), "{invalid:?}");
    }
    for (phase1, phase2) in [(0, 4), (4, 0), (5, 4), (4, 5)] {
        assert_eq!(weighted(&[2, 1, 1], phase1, phase2), Err(QuorumError::SizeOutOfRange { phase1, phase2, total: 4 }));
    }

    // Sixteen members of weight 15: eight weigh exactly 120, so 121 takes nine.
    let largest = Quorums::weighted(NodeSet::first(16), Weights::of([15; 16]).unwrap(), 121, 120).unwrap();
    let eight_nodes = NodeSet::first(8);
    let nine_nodes = NodeSet::first(9);
    assert!(largest.is_phase1(nine_nodes) && !largest.is_phase1(eight_nodes) && largest.is_phase2(eight_nodes));
}

#[test]
fn a_classic_and_two_fast_quorums_share_a_node() {
    for (node_count, classic, fast) in [(1, 1, 1), (2, 2, 2), (3, 2, 3), (4, 3, 3), (5, 3, 4), (6, 4, 5), (7, 4, 6)] {
        let quorums = Quorums::fast(NodeSet::first(node_count)).unwrap();
        assert_eq!(quorums.to_string(), format!("{classic} of {node_count}, fast {fast}"));
        assert!(quorums.is_fast(NodeSet::first(fast)) && !quorums.is_fast(NodeSet::first(fast - 1)));
    }

    // Fast quorums are rejected if and only if a classic quorum and two fast quorums have no node in common. This loop
    // tries all sizes and all sets.
    for node_count in 1..=5u8 {
        let subsets = Vec::from_iter(NodeSet::first(node_count).subsets());
        let sets_of_size = |size: u8| subsets.iter().filter(move |set| set.len() == usize::from(size));
        for (classic, fast) in (1..=node_count).flat_map(|classic| (1..=node_count).map(move |fast| (classic, fast))) {
            let intersect_every_classic = |first: &NodeSet, second: &NodeSet| {
                sets_of_size(classic)
                    .all(|classic_set| !first.intersection(*second).intersection(*classic_set).is_empty())
            };
            let always_intersect =
                sets_of_size(fast).all(|first| sets_of_size(fast).all(|second| intersect_every_classic(first, second)));

            match Quorums::fast_with_sizes(NodeSet::first(node_count), classic, fast) {
                Ok(quorums) => assert!(always_intersect, "{quorums}"),
                Err(QuorumError::Disjoint { .. }) => assert!(2 * classic <= node_count),
                Err(QuorumError::FastQuorumTooSmall { classic: classic_set, fast: [first, second], .. }) => {
                    assert!(!always_intersect, "{classic} and {fast} of {node_count}");
                    assert!(
                        classic_set.intersection(first).intersection(second).is_empty(),
                        "{classic_set} {first} {second}"
                    );
                    assert_eq!([classic_set, first, second].map(NodeSet::len), [classic, fast, fast].map(usize::from));
                }
                Err(other) => panic!("{other}"),
            }
        }
    }

    assert!(!Quorums::majority(NodeSet::first(3)).unwrap().is_fast(NodeSet::first(3)), "there is no fast ballot");
    // Some texts give the size of a fast quorum as three quarters of the nodes, rounded down. For five nodes, that is
    // one too few.
    assert!(matches!(Quorums::fast_with_sizes(NodeSet::first(5), 3, 3), Err(QuorumError::FastQuorumTooSmall { .. })));
}

#[test]
fn nodes_that_are_not_members_do_not_count() {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let mostly_non_members: NodeSet = [NodeId(1), NodeId(7), NodeId(8)].into_iter().collect();
    assert!(!quorums.is_phase1(mostly_non_members) && !quorums.is_phase2(mostly_non_members));
}

#[test]
fn an_empty_cluster_has_no_quorums() {
    assert_eq!(Quorums::majority(NodeSet::EMPTY), Err(QuorumError::NoMembers));
    assert_eq!(Quorums::grid(NodeSet::EMPTY, 1), Err(QuorumError::NoMembers));
}

#[test]
fn errors_contain_an_example_and_a_remedy() {
    let assert_error_message = |rule: &str, node_count, message| {
        let error = rule.parse::<Rule>().unwrap().of(NodeSet::first(node_count)).unwrap_err();
        assert_eq!(error.to_string(), message);
    };

    assert_error_message(
        "flexible:2,2",
        4,
        "{n1,n2} could elect a proposer and {n3,n4} could choose a value, but they share no node, so two values could \
         be chosen. Increase the phase-1 or phase-2 quorum until the two add up to more than 4",
    );
    assert_error_message(
        "weighted:3,3:3,1,1,1",
        4,
        "{n1} could elect a proposer and {n2,n3,n4} could choose a value, but they share no node, so two values could \
         be chosen. Increase the phase-1 or phase-2 quorum until the two add up to more than 6",
    );
    assert_error_message(
        "fast:3,3",
        5,
        "{n1,n4,n5} and {n2,n3,n4} could each choose a value in a fast ballot, and {n1,n2,n3} could elect a proposer, \
         but no node is in all three sets, so the proposer could not tell which value was chosen. Increase the \
         quorums until the classic quorum plus twice the fast quorum is more than 10",
    );
    assert_error_message(
        "flexible:4,0",
        3,
        "invalid quorum sizes 4 and 0: each must be between 1 and 3, the total number of votes in the cluster",
    );
    assert_error_message("grid:2", 5, "a grid with 2 columns needs a multiple of 2 nodes, not 5");
    assert_error_message(
        "weighted:1,1:1",
        2,
        "each member needs exactly one weight, as in weighted:2,2:1,1,1 for three members. Weights range from 1 to 15, \
         and there can be at most 16 members",
    );
}

#[test]
fn rules_can_be_parsed_from_their_text() {
    let assert_round_trip = |text: &str, rule: Rule| {
        assert_eq!(text.parse(), Ok(rule), "{text}");
        assert_eq!(rule.to_string().parse(), Ok(rule), "{rule}");
        assert_eq!(rule.of(NodeSet::first(4)).unwrap().rule(), rule);
    };

    assert_round_trip("majority", Rule::Majority);
    assert_round_trip("flexible:3,2", Rule::Flexible(3, 2));
    assert_round_trip("flexible 2 4", Rule::Flexible(2, 4));
    assert_round_trip("grid:2", Rule::Grid(2));
    assert_round_trip("fast", Rule::Fast);
    assert_round_trip("fast:4,3", Rule::FastOf(4, 3));
    assert_round_trip("weighted:4,3:2,1,1,1", Rule::Weighted(4, 3, Weights::of([2, 1, 1, 1]).unwrap()));

    let invalid_sizes = ["flexible", "flexible:3", "flexible:3,x", "flexible:3,2,1", "grid:", "majority:2", "fast:3"];
    let invalid_weights = ["weighted", "weighted:4", "weighted:4,3", "weighted:4,3:0,1", "weighted:4,3:16"];
    for invalid in ["", "half"].into_iter().chain(invalid_sizes).chain(invalid_weights) {
        assert!(invalid.parse::<Rule>().is_err(), "{invalid:?}");
    }

    // A rule can have 16 weights, but not 17.
    let longest_rule = format!("weighted 9 8:{}1", "1,".repeat(15));
    assert_eq!(longest_rule.parse::<Rule>().unwrap().to_string(), longest_rule);
    assert_eq!(format!("{longest_rule},1").parse::<Rule>(), Err(ParseRuleError));
}
