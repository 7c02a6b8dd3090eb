//! Generates scripts for long runs and for runs with large numbers. The grader uses them to show a mistake that the
//! cases have found but that no stored run triggers.
//!
//! Most functions here return script commands as text, one command per line. In a script, `n1` is a node, `b2.1` a
//! ballot, `s0` a slot, and `q1` a question (a leader's request to confirm that it still leads).

use paxos_messages::Ballot;

use super::harness::{BALLOT_COUNT, nth_ballot};

/// The run sizes that the grader tries, in this order.
pub(super) const RUN_SIZES: [usize; 9] = [1, 2, 4, 8, 16, 32, 64, 128, 260];

/// Adds a script header to `commands`. `nodes` is the number of nodes, and may be followed by `option` lines.
pub(super) fn full_script(nodes: &str, commands: &str) -> String {
    format!("protocol lab\ndisk at-once\nloopback at-once\nnodes {nodes}\n\n{commands}")
}

/// Concatenates the commands for each index below `count`.
pub(super) fn repeat_indexed(count: usize, commands: impl Fn(usize) -> String) -> String {
    (0..count).map(commands).collect()
}

/// Delivers a request from `leader` to each of `nodes`, and delivers each node's reply.
pub(super) fn exchange(leader: usize, nodes: &[usize], [request, reply]: [&str; 2]) -> String {
    repeat_indexed(nodes.len(), |index| {
        format!("deliver n{leader} n{0} {request}\ndeliver n{0} n{leader} {reply}\n", nodes[index])
    })
}

/// The request and the reply of phase 2, for [`exchange`].
pub(super) const ACCEPT_EXCHANGE: [&str; 2] = ["Accept", "Accepted"];

/// Makes `leader` campaign and collect promises from `nodes`.
pub(super) fn elect(leader: usize, nodes: &[usize]) -> String {
    format!("request n{leader} campaign\n{}", exchange(leader, nodes, ["Prepare", "Promise"]))
}

/// Elects n1 and gets `count` commands chosen with votes from only n1 and n2.
pub(super) fn choose_without_n3(count: usize) -> String {
    let choose_slot =
        |slot| format!("request n1 propose {}\n{}", ['u', 'v', 'w'][slot % 3], exchange(1, &[2], ACCEPT_EXCHANGE));
    elect(1, &[2]) + &repeat_indexed(count, choose_slot)
}

/// Returns two scripts in which a new leader must take over `count` slots. In the second, n2 has already promised a
/// ballot whose `Prepare` didn't request any of these slots.
pub(super) fn takeover_scripts(count: usize) -> Vec<String> {
    let failover = format!(
        "crash n1\nrequest n3 campaign\n{}request n3 propose y\n",
        elect(3, &[2]).replace("Prepare", "Prepare b2")
    );
    [String::new(), elect(1, &[2])]
        .map(|reelection| full_script("3", &(choose_without_n3(count) + &reelection + &failover)))
        .to_vec()
}

/// Prepends some history to a run: n1 is elected in `round`, and all nodes execute `slot_count` commands. If
/// `with_reads` is set, n1 also serves a read after each command. The run's own ballots, slots and questions are
/// renumbered to match.
pub(super) fn with_history(lines: &[String], round: usize, slot_count: usize, with_reads: bool) -> Vec<String> {
    let read = |slot| if with_reads { format!("request n1 read {}\n", 100 + slot) } else { String::new() };
    let history = "request n1 campaign\nstabilize\n".repeat(round)
        + &repeat_indexed(slot_count, |slot| format!("request n1 propose w\n{}stabilize\n", read(slot)))
        + "fire n1 Heartbeat\nstabilize\n";

    // If the run starts by electing n1, skip that campaign, because n1 is already the leader.
    let skipped_campaigns = usize::from(lines.first().is_some_and(|line| line == "request n1 campaign"));
    let round_offset = (round - skipped_campaigns) as u64;

    let renumber = |word: &str| {
        let number = |prefix| word.strip_prefix(prefix)?.parse::<usize>().ok();
        let ballot = parse_ballot(word).map(|old| Ballot { round: old.round + round_offset, ..old }.to_string());
        let slot = number('s').map(|slot| format!("s{}", slot + slot_count));
        let question = number('q').filter(|_| with_reads).map(|question| format!("q{}", question + slot_count));
        ballot.or(slot).or(question)
    };

    let lines = lines[skipped_campaigns..].iter().map(|line| replace_words(line, renumber));
    history.lines().map(str::to_owned).chain(lines).collect()
}

/// Parses a word such as `b2.1`.
fn parse_ballot(word: &str) -> Option<Ballot> {
    let (round, node) = word.strip_prefix('b')?.split_once('.')?;
    Some(crate::large_cases::ballot(round.parse().ok()?, node.parse().ok()?))
}

/// Shifts a run so that its log starts at `first_slot`.
pub(super) fn starting_at(lines: &[String], node_count: usize, first_slot: usize) -> Vec<String> {
    let renumber = |word: &str| Some(format!("s{}", word.strip_prefix('s')?.parse::<usize>().ok()? + first_slot));
    let skip_requests = (1..=node_count).map(|node| format!("request n{node} {BEGIN_AT_REQUEST} s{first_slot}"));
    skip_requests.chain(lines.iter().map(|line| replace_words(line, renumber))).collect()
}

/// The request that makes a node skip slots. Either all nodes in a run get it, or none does.
pub(super) const BEGIN_AT_REQUEST: &str = "begin at";

/// Rewrites a run so that its read IDs differ only in their high bits.
pub(super) fn with_large_read_ids(lines: &[String]) -> Vec<String> {
    let shift_read_id = |line: &String| {
        let (request, read) = line.split_once(" read ")?;
        Some(format!("{request} read {}", read.parse::<u64>().ok()? << 32))
    };
    lines.iter().map(|line| shift_read_id(line).unwrap_or_else(|| line.clone())).collect()
}

/// Replaces each word of `line` for which `replacement` returns a value.
fn replace_words(line: &str, replacement: impl Fn(&str) -> Option<String>) -> String {
    line.split(' ').map(|word| replacement(word).unwrap_or_else(|| word.to_owned())).collect::<Vec<_>>().join(" ")
}

/// For each pair of ballots that the cases use, returns scripts in which a node must know which of the two is higher.
pub(super) fn ballot_order_scripts() -> impl Iterator<Item = String> {
    (1..BALLOT_COUNT).flat_map(|high| (0..high).flat_map(move |low| duel_scripts(nth_ballot(low), nth_ballot(high))))
}

/// Returns scripts in which two leaders propose different values in the same slot, and the value from the `high` ballot
/// must win.
fn duel_scripts(low: Ballot, high: Ballot) -> [String; 4] {
    let old_leader = usize::from(low.node.0);
    let new_leader = usize::from(high.node.0);
    let new_leader = if new_leader == old_leader { old_leader % 3 + 1 } else { new_leader };
    let node_count = old_leader.max(new_leader).max(3) | 1; // rounded up to an odd number
    let others: Vec<usize> = (1..=node_count).filter(|node| ![old_leader, new_leader].contains(node)).collect();

    // Each leader forms a majority with its voters, and the two groups of voters share one node.
    let old_voters = &others[..node_count / 2];
    let new_voters = &others[node_count / 2 - 1..];

    let campaign = |leader: usize, ballot: Ballot| format!("request n{leader} campaign in round {}\n", ballot.round);
    let old_campaign = campaign(old_leader, low);
    let new_campaign = campaign(new_leader, high);
    let old_promises = exchange(old_leader, old_voters, ["Prepare", "Promise"]);
    let new_promises = exchange(new_leader, new_voters, ["Prepare", "Promise"]);

    let propose_x = format!("request n{old_leader} propose x\n");
    let choose_y = format!("request n{new_leader} propose y\n{}", exchange(new_leader, new_voters, ACCEPT_EXCHANGE));
    let leader_replaced = format!("{old_campaign}{old_promises}{propose_x}{new_campaign}{new_promises}{choose_y}");

    [
        // The old leader hears from the new one which slots are chosen, or takes over again.
        format!("{leader_replaced}fire n{new_leader} Heartbeat\ndeliver n{new_leader} n{old_leader} Heartbeat\n"),
        format!("{leader_replaced}deliver n{new_leader} n{old_leader} Prepare\nrequest n{old_leader} campaign\n"),
        // The old leader's `Prepare` is delayed, or only its `Accept` is.
        format!(
            "{old_campaign}{new_campaign}{new_promises}{old_promises}{propose_x}{}{choose_y}",
            exchange(old_leader, &others, ACCEPT_EXCHANGE)
        ),
        leader_replaced,
    ]
    .map(|commands| full_script(&node_count.to_string(), &commands))
}
