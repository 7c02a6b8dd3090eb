//! Runs of any length and with large numbers, for a mistake that the cases have found, but that no stored run shows.

use paxos_messages::Ballot;

use super::remarks::{ALL_BALLOTS, nth_ballot};

/// The sizes that are tried, in this order.
pub(super) const SIZES: [usize; 9] = [1, 2, 4, 8, 16, 32, 64, 128, 260];

/// A script for a cluster. `nodes` is the number of nodes, and can go on with options.
pub(super) fn script(nodes: &str, commands: &str) -> String {
    format!("protocol lab\ndisk at-once\nloopback at-once\nnodes {nodes}\n\n{commands}")
}

/// The commands for each number below `many`.
pub(super) fn each(many: usize, commands: impl Fn(usize) -> String) -> String {
    (0..many).map(commands).collect()
}

/// A message from `leader` arrives at each of these nodes, and its answer comes back.
pub(super) fn exchange(leader: usize, nodes: &[usize], [there, back]: [&str; 2]) -> String {
    each(nodes.len(), |at| format!("deliver n{leader} n{0} {there}\ndeliver n{0} n{leader} {back}\n", nodes[at]))
}

pub(super) const VOTE: [&str; 2] = ["Accept", "Accepted"];

pub(super) fn elect(leader: usize, nodes: &[usize]) -> String {
    format!("request n{leader} campaign\n{}", exchange(leader, nodes, ["Prepare", "Promise"]))
}

/// n1 executes `many` commands, for which only n2 has voted too.
pub(super) fn without_n3(many: usize) -> String {
    let choose = |slot| format!("request n1 propose {}\n{}", ['u', 'v', 'w'][slot % 3], exchange(1, &[2], VOTE));
    elect(1, &[2]) + &each(many, choose)
}

/// A new leader must take over `many` slots. In the second run, n2 has already promised a ballot that asked for none of
/// them.
pub(super) fn takeovers(many: usize) -> Vec<String> {
    let end = format!(
        "crash n1\nrequest n3 campaign\n{}request n3 propose y\n",
        elect(3, &[2]).replace("Prepare", "Prepare b2")
    );
    [String::new(), elect(1, &[2])].map(|between| script("3", &(without_n3(many) + &between + &end))).to_vec()
}

/// The same run, after n1 has been elected in `round`, and all nodes have executed `slots` commands. With `reads`, n1
/// has also answered a read after each of them.
pub(super) fn later(lines: &[String], round: usize, slots: usize, reads: bool) -> Vec<String> {
    let read = |slot| if reads { format!("request n1 read {}\n", 100 + slot) } else { String::new() };
    let before = "request n1 campaign\nstabilize\n".repeat(round)
        + &each(slots, |slot| format!("request n1 propose w\n{}stabilize\n", read(slot)))
        + "fire n1 Heartbeat\nstabilize\n";
    // If the run begins with the election of n1, this leader goes on.
    let goes_on = usize::from(lines.first().is_some_and(|line| line == "request n1 campaign"));
    let moved = |word: &str| {
        let number = |prefix| word.strip_prefix(prefix)?.parse::<usize>().ok();
        let ballot = word.strip_prefix('b').and_then(|ballot| ballot.split_once('.'));
        let ballot = ballot.and_then(|(old, node)| Some(crate::far::ballot(old.parse().ok()?, node.parse().ok()?)));
        let ballot = ballot.map(|old| Ballot { round: old.round + (round - goes_on) as u64, ..old }.to_string());
        let slot = number('s').map(|slot| format!("s{}", slot + slots));
        let question = number('q').filter(|_| reads).map(|question| format!("q{}", question + slots));
        ballot.or(slot).or(question)
    };
    let lines = lines[goes_on..].iter().map(|line| replaced(line, moved));
    before.lines().map(str::to_owned).chain(lines).collect()
}

/// The same run in a log that begins at `slot`.
pub(super) fn begun_at(lines: &[String], nodes: usize, slot: usize) -> Vec<String> {
    let moved = |word: &str| Some(format!("s{}", word.strip_prefix('s')?.parse::<usize>().ok()? + slot));
    let begins = (1..=nodes).map(|node| format!("request n{node} {BEGIN} s{slot}"));
    begins.chain(lines.iter().map(|line| replaced(line, moved))).collect()
}

/// The request with which a node skips slots. All nodes of a run have it, or none.
pub(super) const BEGIN: &str = "begin at";

/// The same run, in which the names of the reads differ only in their high bits.
pub(super) fn with_large_reads(lines: &[String]) -> Vec<String> {
    let large = |line: &String| {
        let (request, read) = line.split_once(" read ")?;
        Some(format!("{request} read {}", read.parse::<u64>().ok()? << 32))
    };
    lines.iter().map(|line| large(line).unwrap_or_else(|| line.clone())).collect()
}

fn replaced(line: &str, other: impl Fn(&str) -> Option<String>) -> String {
    line.split(' ').map(|word| other(word).unwrap_or_else(|| word.to_owned())).collect::<Vec<_>>().join(" ")
}

/// For each two ballots of the cases, the runs in which a node must know their order.
pub(super) fn rivals() -> impl Iterator<Item = String> {
    (1..ALL_BALLOTS).flat_map(|high| (0..high).flat_map(move |low| duels(nth_ballot(low), nth_ballot(high))))
}

/// Two leaders propose different values in one slot, and that of the `high` ballot must win.
fn duels(low: Ballot, high: Ballot) -> [String; 4] {
    let (old, new) = (usize::from(low.node.0), usize::from(high.node.0));
    let new = if new == old { old % 3 + 1 } else { new };
    let nodes = old.max(new).max(3) | 1;
    let others: Vec<usize> = (1..=nodes).filter(|node| ![old, new].contains(node)).collect();
    let [(opens, elects), (opens_new, elects_new)] =
        [(old, low, &others[..nodes / 2]), (new, high, &others[nodes / 2 - 1..])].map(|(leader, ballot, voters)| {
            let opens = format!("request n{leader} campaign in round {}\n", ballot.round);
            (opens, exchange(leader, voters, ["Prepare", "Promise"]))
        });
    let proposes = format!("request n{old} propose x\n");
    let chooses = format!("request n{new} propose y\n{}", exchange(new, &others[nodes / 2 - 1..], VOTE));
    let replaced = format!("{opens}{elects}{proposes}{opens_new}{elects_new}{chooses}");
    [
        // The old leader gets a mark, or takes over again.
        format!("{replaced}fire n{new} Heartbeat\ndeliver n{new} n{old} Heartbeat\n"),
        format!("{replaced}deliver n{new} n{old} Prepare\nrequest n{old} campaign\n"),
        // Its `Prepare` is late, or only its `Accept`.
        format!("{opens}{opens_new}{elects_new}{elects}{proposes}{}{chooses}", exchange(old, &others, VOTE)),
        replaced,
    ]
    .map(|commands| script(&nodes.to_string(), &commands))
}
