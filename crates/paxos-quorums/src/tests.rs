//! Tests quorum intersection for every family and every pair of subsets of up to six nodes.

extern crate alloc;

use alloc::{format, string::ToString, vec::Vec};

use crate::{NoRule, NodeId, NodeSet, QuorumError, Quorums, Rule, Weights};

/// Whether every phase-1 quorum shares a node with every phase-2 quorum. Each phase must have at least one quorum.
fn meets(quorums: &Quorums) -> bool {
    let (all, is_phase2) = (quorums.members(), |two: &NodeSet| quorums.is_phase2(*two));
    assert!(quorums.is_phase1(all) && quorums.is_phase2(all));
    let meets_all = |one: NodeSet| all.subsets().filter(is_phase2).all(|two| !one.intersection(two).is_empty());
    all.subsets().filter(|one| quorums.is_phase1(*one)).all(meets_all)
}

#[test]
fn majorities_share_a_node_in_odd_and_even_clusters() {
    for (nodes, needed) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (6, 4)] {
        let quorums = Quorums::majority(NodeSet::first(nodes)).unwrap();
        assert!(meets(&quorums), "{quorums}");
        assert!(quorums.is_phase1(NodeSet::first(needed)) && !quorums.is_phase1(NodeSet::first(needed - 1)));
        assert!(quorums.is_phase2(NodeSet::first(needed)) && !quorums.is_phase2(NodeSet::first(needed - 1)));
    }
}

#[test]
fn quorums_by_count_must_share_a_node() {
    for nodes in 1..=6u8 {
        for (phase1, phase2) in (0..=nodes + 1).flat_map(|one| (0..=nodes + 1).map(move |two| (one, two))) {
            let reach = (1..=nodes).contains(&phase1) && (1..=nodes).contains(&phase2);
            match Quorums::flexible(NodeSet::first(nodes), phase1, phase2) {
                Ok(quorums) => assert!(reach && meets(&quorums), "{quorums}"),
                Err(QuorumError::OutOfReach { .. }) => assert!(!reach),
                Err(QuorumError::MayMiss { phase1: one, phase2: two, .. }) => {
                    assert!(reach && one.intersection(two).is_empty(), "{one} {two}");
                    assert_eq!((one.len(), two.len()), (phase1.into(), phase2.into()));
                }
                Err(other) => panic!("{other}"),
            }
        }
    }
}

#[test]
fn rows_and_columns_of_a_full_grid_share_a_node() {
    for (nodes, columns) in [(1, 1), (4, 2), (6, 2), (6, 3), (6, 6), (6, 1)] {
        assert!(meets(&Quorums::grid(NodeSet::first(nodes), columns).unwrap()));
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
    let mut below_the_sum = 0;
    for nodes in 1..=4u8 {
        // Use IDs that have gaps and don't start at 1. Weights are assigned to the members in ID order, so the IDs
        // themselves must not matter.
        let members: NodeSet = (0..nodes).map(|nth| NodeId(3 * nth + 2)).collect();
        for of in 0..4u32.pow(nodes.into()) {
            let weights: Vec<u8> = (0..nodes).map(|nth| (of >> (2 * nth) & 3) as u8 + 1).collect();
            let weigh = |set: NodeSet| -> u8 {
                members.iter().zip(&weights).filter(|(node, _)| set.contains(*node)).map(|(_, weight)| weight).sum()
            };
            let (all, packed, total) =
                (Vec::from_iter(members.subsets()), Weights::of(weights.clone()).unwrap(), weigh(members));
            for (phase1, phase2) in (1..=total).flat_map(|one| (1..=total).map(move |two| (one, two))) {
                // The weight of all members outside `one`, which is the most that a set disjoint from `one` can weigh.
                let rest = |one: NodeSet| total - weigh(one);
                let meet = all.iter().all(|one| weigh(*one) < phase1 || rest(*one) < phase2);
                match Quorums::weighted(members, packed, phase1, phase2) {
                    Ok(quorums) => {
                        assert!(meet, "{quorums}");
                        assert!(all.iter().all(|set| quorums.is_phase1(*set) == (phase1 <= weigh(*set))), "{quorums}");
                        assert!(all.iter().all(|set| quorums.is_phase2(*set) == (phase2 <= weigh(*set))), "{quorums}");
                        below_the_sum += u32::from(phase1 + phase2 <= total);
                    }
                    Err(QuorumError::MayMiss { phase1: one, phase2: two, .. }) => {
                        assert!(!meet && one.intersection(two).is_empty(), "{one} {two}");
                        assert!(phase1 <= weigh(one) && phase2 <= weigh(two) && one.union(two).is_subset(members));
                    }
                    Err(other) => panic!("{other}"),
                }
            }
        }
    }
    assert!(0 < below_the_sum, "some valid quorums do not add up to more than the total weight");
}

#[test]
fn weights_must_fit_the_members() {
    let weighted = |weights: &[u8], phase1, phase2| {
        Quorums::weighted(NodeSet::first(3), Weights::of(weights.iter().copied())?, phase1, phase2)
    };
    let pairs = weighted(&[2, 2, 2], 3, 3).unwrap();
    assert!(meets(&pairs) && !pairs.is_phase1(NodeSet::first(1)), "3 + 3 is not above 6, but all pairs share a node");
    let heavy = weighted(&[15, 15, 15], 45, 1).unwrap();
    assert!(meets(&heavy) && heavy.is_phase2(NodeSet::first(1)));
    for wrong in [&[1, 1][..], &[1, 1, 1, 1], &[1, 0, 1], &[1, 16, 1], &[1; 17]] {
        assert_eq!(weighted(wrong, 1, 1), Err(QuorumError::Weights), "{wrong:?}");
    }
    for (phase1, phase2) in [(0, 4), (4, 0), (5, 4), (4, 5)] {
        assert_eq!(weighted(&[2, 1, 1], phase1, phase2), Err(QuorumError::OutOfReach { phase1, phase2, total: 4 }));
    }
    let most = Quorums::weighted(NodeSet::first(16), Weights::of([15; 16]).unwrap(), 121, 120).unwrap();
    let (eight, nine) = (NodeSet::first(8), NodeSet::first(9));
    assert!(most.is_phase1(nine) && !most.is_phase1(eight) && most.is_phase2(eight));
}

#[test]
fn a_classic_and_two_fast_quorums_share_a_node() {
    for (nodes, classic, fast) in [(1, 1, 1), (2, 2, 2), (3, 2, 3), (4, 3, 3), (5, 3, 4), (6, 4, 5), (7, 4, 6)] {
        let quorums = Quorums::fast(NodeSet::first(nodes)).unwrap();
        assert_eq!(quorums.to_string(), format!("{classic} of {nodes}, fast {fast}"));
        assert!(quorums.is_fast(NodeSet::first(fast)) && !quorums.is_fast(NodeSet::first(fast - 1)));
    }
    // Fast quorums are rejected if and only if a classic quorum and two fast quorums have no node in common. This loop
    // tries all sizes and all sets.
    for nodes in 1..=5u8 {
        let all = Vec::from_iter(NodeSet::first(nodes).subsets());
        let of = |size: u8| all.iter().filter(move |set| set.len() == usize::from(size));
        for (classic, fast) in (1..=nodes).flat_map(|classic| (1..=nodes).map(move |fast| (classic, fast))) {
            let share = |one: &NodeSet, two: &NodeSet| {
                of(classic).all(|three| !one.intersection(*two).intersection(*three).is_empty())
            };
            let meet = of(fast).all(|one| of(fast).all(|two| share(one, two)));
            match Quorums::fast_of(NodeSet::first(nodes), classic, fast) {
                Ok(quorums) => assert!(meet, "{quorums}"),
                Err(QuorumError::MayMiss { .. }) => assert!(2 * classic <= nodes),
                Err(QuorumError::TooFast { classic: one, fast: [two, three], .. }) => {
                    assert!(!meet, "{classic} and {fast} of {nodes}");
                    assert!(one.intersection(two).intersection(three).is_empty(), "{one} {two} {three}");
                    assert_eq!([one, two, three].map(NodeSet::len), [classic, fast, fast].map(usize::from));
                }
                Err(other) => panic!("{other}"),
            }
        }
    }
    assert!(!Quorums::majority(NodeSet::first(3)).unwrap().is_fast(NodeSet::first(3)), "there is no fast ballot");
    // Some texts give the size of a fast quorum as three quarters of the nodes, rounded down. For five nodes, that is
    // one too few.
    assert!(matches!(Quorums::fast_of(NodeSet::first(5), 3, 3), Err(QuorumError::TooFast { .. })));
}

#[test]
fn nodes_that_are_not_members_do_not_count() {
    let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    let strangers: NodeSet = [NodeId(1), NodeId(7), NodeId(8)].into_iter().collect();
    assert!(!quorums.is_phase1(strangers) && !quorums.is_phase2(strangers));
}

#[test]
fn an_empty_cluster_has_no_quorums() {
    assert_eq!(Quorums::majority(NodeSet::EMPTY), Err(QuorumError::NoMembers));
    assert_eq!(Quorums::grid(NodeSet::EMPTY, 1), Err(QuorumError::NoMembers));
}

#[test]
fn errors_contain_an_example_and_a_remedy() {
    let check = |rule: &str, nodes, text| {
        let error = rule.parse::<Rule>().unwrap().of(NodeSet::first(nodes)).unwrap_err();
        assert_eq!(error.to_string(), text);
    };
    check(
        "flexible:2,2",
        4,
        "{n1,n2} could elect a proposer and {n3,n4} could choose a value, but they share no node, so two values could \
         be chosen. Increase the phase-1 or phase-2 quorum until the two add up to more than 4",
    );
    check(
        "weighted:3,3:3,1,1,1",
        4,
        "{n1} could elect a proposer and {n2,n3,n4} could choose a value, but they share no node, so two values could \
         be chosen. Increase the phase-1 or phase-2 quorum until the two add up to more than 6",
    );
    check(
        "fast:3,3",
        5,
        "{n1,n4,n5} and {n2,n3,n4} could each choose a value in a fast ballot, and {n1,n2,n3} could elect a proposer, \
         but no node is in all three sets, so the proposer could not tell which value was chosen. Increase the \
         quorums until the classic quorum plus twice the fast quorum is more than 10",
    );
    check(
        "flexible:4,0",
        3,
        "invalid quorum sizes 4 and 0: each must be between 1 and 3, the total number of votes in the cluster",
    );
    check("grid:2", 5, "a grid with 2 columns needs a multiple of 2 nodes, not 5");
    check(
        "weighted:1,1:1",
        2,
        "each member needs exactly one weight, as in weighted:2,2:1,1,1 for three members. Weights range from 1 to 15, \
         and there can be at most 16 members",
    );
}

#[test]
fn rules_can_be_parsed_from_their_text() {
    let check = |text: &str, rule: Rule| {
        assert_eq!(text.parse(), Ok(rule), "{text}");
        assert_eq!(rule.to_string().parse(), Ok(rule), "{rule}");
        assert_eq!(rule.of(NodeSet::first(4)).unwrap().rule(), rule);
    };
    check("majority", Rule::Majority);
    check("flexible:3,2", Rule::Flexible(3, 2));
    check("flexible 2 4", Rule::Flexible(2, 4));
    check("grid:2", Rule::Grid(2));
    check("fast", Rule::Fast);
    check("fast:4,3", Rule::FastOf(4, 3));
    check("weighted:4,3:2,1,1,1", Rule::Weighted(4, 3, Weights::of([2, 1, 1, 1]).unwrap()));
    let counts = ["flexible", "flexible:3", "flexible:3,x", "flexible:3,2,1", "grid:", "majority:2", "fast:3"];
    let weights = ["weighted", "weighted:4", "weighted:4,3", "weighted:4,3:0,1", "weighted:4,3:16"];
    for wrong in ["", "half"].into_iter().chain(counts).chain(weights) {
        assert!(wrong.parse::<Rule>().is_err(), "{wrong:?}");
    }
    let most = format!("weighted 9 8:{}1", "1,".repeat(15));
    assert_eq!(most.parse::<Rule>().unwrap().to_string(), most);
    assert_eq!(format!("{most},1").parse::<Rule>(), Err(NoRule));
}
