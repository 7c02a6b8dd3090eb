//! The members of a store as text and as JSON, and how many of them may fail. For `members` and `kv status`.

use std::fmt::Write as _;

use paxos_kv::members::Configuration;
use paxos_process::NodeSet;
use paxos_quorums::{Quorums, Rule};
use serde_json::{Value, json};

/// The members in a few sentences.
pub(crate) fn summary(now: &Configuration) -> String {
    let (quorums, voters) = (now.members.quorums, now.members.voters());
    let failures = match tolerated(&quorums) {
        0 => "no failure".into(),
        1 => "1 failure".into(),
        count => format!("{count} failures"),
    };
    let mut text = format!("Voters: {}. They tolerate {failures}", names(voters));
    match quorums.rule() {
        Rule::Majority if voters.len() % 2 == 0 => {
            _ = write!(text, ": an even number tolerates no more than one voter less.");
        }
        Rule::Majority => text.push('.'),
        rule => _ = write!(text, ", with the quorums `{rule}`."),
    }
    if !now.members.learners.is_empty() {
        _ = write!(text, " Learners: {}.", names(now.members.learners));
    }
    if let Some(old) = now.old {
        _ = write!(text, " A change is in progress: the old voters {} are still needed.", names(old.members()));
    }
    text
}

/// The members as a JSON object.
pub(crate) fn to_json(now: &Configuration) -> Value {
    let list = |nodes: NodeSet| nodes.iter().map(|node| node.to_string()).collect::<Vec<_>>();
    let addresses = now.members.addresses.iter().filter(|(node, _)| now.nodes().contains(**node));
    json!({
        "changes": now.members.number, "voters": list(now.members.voters()), "learners": list(now.members.learners),
        "leaving": list(now.nodes().difference(now.members.nodes())), "may_stop": list(now.may_stop()),
        "quorums": now.members.quorums.rule().to_string(), "tolerates": tolerated(&now.members.quorums),
        "addresses": addresses.map(|(node, address)| (node.to_string(), json!(address))).collect::<Value>(),
    })
}

/// How many voters may fail, whichever they are, so that the others can still elect a leader and choose values.
fn tolerated(quorums: &Quorums) -> usize {
    let voters = quorums.members();
    let stops = |failed: &NodeSet| {
        let running = voters.difference(*failed);
        !(quorums.is_phase1(running) && quorums.is_phase2(running))
    };
    let fewest = match quorums.rule() {
        Rule::Grid(columns) => Some(usize::from(columns).min(voters.len() / usize::from(columns))),
        Rule::Weighted(..) => voters.subsets().filter(stops).map(NodeSet::len).min(),
        _ => (1..=voters.len()).find(|count| stops(&voters.iter().take(*count).collect())),
    };
    fewest.map_or(0, |fewest| fewest - 1)
}

pub(crate) fn names(nodes: NodeSet) -> String {
    nodes.iter().map(|node| node.to_string()).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_failures_count() {
        for (rule, voters, expected) in [
            ("majority", 1, 0),
            ("majority", 4, 1),
            ("majority", 5, 2),
            ("flexible:4,2", 5, 1),
            ("grid:3", 6, 1),
            ("weighted:3,3:1,1,3", 3, 0),
        ] {
            let quorums = rule.parse::<Rule>().unwrap().of(NodeSet::first(voters)).unwrap();
            assert_eq!(tolerated(&quorums), expected, "{rule} of {voters}");
        }
    }
}
