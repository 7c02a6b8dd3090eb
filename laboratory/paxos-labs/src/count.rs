//! Lab 4: when a learner may report a value as chosen.

use std::collections::BTreeMap;

use paxos_process::NodeSet;

pub use crate::types::Vote;
pub use paxos_messages::Ballot;
pub use paxos_process::NodeId;

use crate::{
    far::{self, Draw},
    notes::{Cases, listed, named, names, only},
    story::Story,
};

/// The rule of this lab.
pub type Count = fn(&[(NodeId, Vote)], usize) -> Option<char>;

/// The mistake in what `node` reports, if there is one. `arrived` are the messages with votes, each with its sender.
pub(crate) fn fault(node: NodeId, arrived: &[(NodeId, Vote)], nodes: usize, chosen: Option<char>) -> Option<String> {
    let mut voters = BTreeMap::<&Vote, NodeSet>::new();
    for (from, vote) in arrived {
        voters.entry(vote).or_insert(NodeSet::EMPTY).insert(*from);
    }
    let most =
        |value: char| voters.iter().filter(|(vote, _)| vote.value == value).max_by_key(|(_, voters)| voters.len());
    let mut decided = voters.iter().filter(|(_, voters)| nodes < 2 * voters.len());
    match (chosen, decided.next()) {
        (None, None) => None,
        (Some(value), Some((vote, _))) if vote.value == value || decided.any(|(vote, _)| vote.value == value) => None,
        (None, Some((Vote { ballot, value }, voters))) => {
            let voted = format!("{} of {nodes} nodes ({}) had voted for it in {ballot}", voters.len(), names(*voters));
            Some(format!("{node} did not report `{value}` as chosen, although {voted}"))
        }
        (Some(value), _) => {
            let reason = most(value).map_or("no vote for it had arrived".to_owned(), |(vote, voters)| {
                let (many, who) = (voters.len(), names(*voters));
                let messages = arrived.iter().filter(|(_, arrived)| arrived == *vote).count();
                let twice = if many < messages { ", and the same vote had arrived twice" } else { "" };
                format!("it had votes from only {many} of {nodes} nodes ({who}) in {}{twice}", vote.ballot)
            });
            Some(format!("{node} reported `{value}` as chosen, although {reason}"))
        }
    }
}

/// Calls the rule with every small list of messages, in clusters of several sizes, and with some long lists.
pub(crate) fn cases(count: Count, cases: &mut Cases) {
    // Three ballots have the same value, and two of these have the same round.
    let ballots = [(1, 1, 'a'), (2, 1, 'a'), (2, 2, 'a'), (9, 4, 'x')];
    let votes = ballots.map(|(round, node, value)| Vote { ballot: Ballot { round, node: NodeId(node) }, value });
    for nodes in [3, 4, 5, 7] {
        let messages: Vec<(NodeId, Vote)> =
            (1..=nodes).flat_map(|from| votes.iter().map(move |vote| (NodeId(from), vote.clone()))).collect();
        let mut lists = vec![Vec::new()];
        for first in 0..messages.len() {
            // Up to four messages. The same message can arrive twice. With four messages in a cluster of three nodes,
            // two values could be chosen. No run reaches such a state, and two correct rules can differ there.
            for second in first..messages.len() {
                lists.push(vec![first, second]);
                for third in second..messages.len().min(second + 9) {
                    lists.push(vec![first, second, third]);
                    if 3 < nodes {
                        lists.push(vec![first, second, third, (third + 4) % messages.len()]);
                    }
                }
            }
            lists.push(vec![first]);
        }
        for list in lists {
            ask(count, list.into_iter().map(|position| messages[position].clone()).collect(), nodes, cases);
        }
    }
    for (length, mut draw) in Draw::for_lengths(80) {
        let (nodes, mut arrived) = (3 + draw.below(length.min(13)) as u8, Vec::new());
        let rounds =
            if draw.below(4) == 0 { vec![1, 257, 65_537, (1 << 32) + 1] } else { (1..=length as u64 / 6).collect() };
        // In one ballot, the votes are just enough or just too few. In all others, they are too few.
        let best = draw.pick(&rounds);
        for round in rounds {
            let many = if round == best {
                nodes / 2 + draw.pick(&[0, 1])
            } else {
                draw.below(usize::from(nodes / 2 + 1)) as u8
            };
            let (first, vote) = (draw.below(nodes.into()) as u8, Vote { ballot: far::ballot(round, 1), value: 'a' });
            for from in (first..first + many).map(|from| NodeId(1 + from % nodes)) {
                arrived.extend(vec![(from, vote.clone()); draw.pick(&[1, 1, 2, 4])]);
            }
        }
        ask(count, arrived, nodes, cases);
    }
}

fn ask(count: Count, mut arrived: Vec<(NodeId, Vote)>, nodes: u8, cases: &mut Cases) {
    arrived.sort();
    let story = |chosen: &Option<char>| Vec::from_iter(Story::of_learner(&arrived, nodes, chosen.is_some()));
    let nodes = usize::from(nodes);
    let votes = || listed(arrived.iter().map(|(from, vote)| format!("{from} for {}", named(vote))), ", ", "none");
    let describe = || format!("the cluster has {nodes} nodes and the votes received are: {}", votes());
    cases.ask(describe, || count(&arrived, nodes), |chosen| only(fault(NodeId(1), &arrived, nodes, *chosen)), story);
}
