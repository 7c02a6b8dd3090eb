//! The model checker searches for the replicated logs: Multi-Paxos, the leaderless logs and Raft, which all accept the
//! same requests.
//!
//! Each request is paired with the ID of the node that receives it. A `Campaign` request makes that node start an
//! election.

use paxos_messages::multi::Request::{Campaign, Propose, Read};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::Bounds;

use super::{
    Claim,
    Protocol::{Multi, NoHeartbeats, OfBasic, OfFast, Raft, RaftReconfigurable, Small, Thrifty},
    full_setting, majority, request_bounds, short_crash_setting, short_setting, with_one_crash,
};

/// Returns the claims about `paxos-small`, the single-file Multi-Paxos. Its leader sends heartbeats only when a timer
/// fires.
#[must_use]
pub fn small() -> Vec<Claim> {
    let three_nodes = short_setting(majority(3));
    let three_with_crash = short_crash_setting(majority(3));

    let two_leaders = request_bounds(&[(1, Campaign), (1, Propose('a')), (2, Campaign), (2, Propose('b'))]);
    let in_order = |requests| Bounds { ahead: 1, ..request_bounds(requests) };
    let read_after_takeover = in_order(&[(1, Campaign), (2, Campaign), (2, Propose('a')), (1, Read(1))]);
    let takeover_with_gap = in_order(&[(1, Campaign), (1, Propose('a')), (1, Propose('b')), (2, Campaign)]);
    let takeover = in_order(&[(1, Campaign), (1, Propose('a')), (2, Campaign)]);
    let with_timeout = Bounds { ahead: 1, fires: 1, may_fire: NodeSet::only(NodeId(2)), ..two_leaders.clone() };

    let claim = |name, setting, bounds, states| Claim::new(name, setting, Small(bounds), states);
    vec![
        claim("small-read-short", three_nodes, read_after_takeover, 12_660)
            .about("paxos-small: 2 leaders, 1 command, 1 read *"),
        claim("small-hole-short", three_nodes, takeover_with_gap, 143_880)
            .about("paxos-small: 2 commands, then another leader *")
            .max_depth(14),
        claim("small-timer-short", three_nodes, with_timeout, 198_550)
            .about("paxos-small: 2 leaders, 1 command each, 1 timeout *")
            .max_depth(13),
        claim("small-crash-short", three_with_crash, with_one_crash(3, takeover), 531_063)
            .about("paxos-small: 2 leaders, 1 command, 1 crash *"),
        claim("small-rivals-crash-short", three_with_crash, with_one_crash(3, two_leaders), 815_372)
            .about("paxos-small: 2 leaders, 1 command each, 1 crash *")
            .max_depth(18),
    ]
}

/// Returns the claims about Multi-Paxos, roughly in order of size. Each has at most two commands and at most two
/// candidates.
///
/// Heartbeats make a search many times larger. As long as no timer fires and no client reads, they only report which
/// slots are chosen, and the next proposal does that too. The claims with "no heartbeats" therefore drop them all.
///
/// # Panics
///
/// Never, because the quorums defined here intersect.
#[must_use]
pub fn multi() -> Vec<Claim> {
    let flexible = Quorums::flexible(NodeSet::first(4), 3, 2).expect("3 + 2 > 4");
    let three_nodes = short_setting(majority(3));
    let three_with_crash = short_crash_setting(majority(3));

    let one_candidate = request_bounds(&[(1, Campaign)]);
    let one_command = request_bounds(&[(1, Campaign), (1, Propose('a'))]);
    let two_commands = request_bounds(&[(1, Campaign), (1, Propose('a')), (1, Propose('b'))]);
    let two_candidates = request_bounds(&[(1, Campaign), (2, Campaign)]);
    let two_leaders = request_bounds(&[(1, Campaign), (1, Propose('a')), (2, Campaign), (2, Propose('b'))]);
    let with_read = request_bounds(&[(1, Campaign), (1, Propose('a')), (2, Campaign), (1, Read(1))]);
    let with_timeout = Bounds { fires: 1, may_fire: NodeSet::only(NodeId(1)), ..one_command.clone() };
    let two_commands_and_crash = with_one_crash(3, two_commands.clone());

    // Lets `node` crash up to `crashes` times and lose its disk in one of those crashes.
    let with_disk_loss = |node, crashes, bounds: &Bounds<_>| Bounds {
        losses: 1,
        crashes,
        may_crash: NodeSet::only(NodeId(node)),
        ..bounds.clone()
    };

    let claim = Claim::new;
    vec![
        claim("log-two-short", three_nodes, Multi(two_commands.clone()), 59_308)
            .about("3-node log: 1 leader, 2 commands *"),
        claim("log-flexible-quiet-short", short_setting(flexible), NoHeartbeats(two_commands), 46_632)
            .about("4-node log (3 and 2): 1 leader, 2 commands, no heartbeats *"),
        claim("log-campaigns", full_setting(majority(3)), Multi(two_candidates.clone()), 127_405)
            .about("3-node log: 2 nodes campaign"),
        claim("log-crash-short", three_with_crash, Multi(with_one_crash(3, one_command.clone())), 19_276)
            .about("3-node log: 1 leader, 1 command, 1 crash *"),
        claim("log-campaigns-crash-short", three_with_crash, Multi(with_one_crash(3, two_candidates)), 642_542)
            .about("3-node log: 2 nodes campaign, 1 crash *"),
        claim("log-timer-short", three_nodes, Multi(with_timeout), 143_342)
            .about("3-node log: 1 leader, 1 command, 1 timeout *"),
        claim("log-thrifty-crash-quiet-short", three_with_crash, Thrifty(two_commands_and_crash.clone()), 119_980)
            .about("3-node log, thrifty: 1 leader, 2 commands, 1 crash, no heartbeats *"),
        claim("log-rivals-quiet-short", three_nodes, NoHeartbeats(two_leaders.clone()), 459_199)
            .about("3-node log: 2 leaders, 1 command each, no heartbeats *"),
        claim("log-two-crash-quiet-short", three_with_crash, NoHeartbeats(two_commands_and_crash.clone()), 131_898)
            .about("3-node log: 1 leader, 2 commands, 1 crash, no heartbeats *"),
        claim("log-read-short", three_nodes, Multi(with_read), 313_708)
            .about("3-node log: 2 nodes campaign, 1 command, 1 read *")
            .max_depth(12),
        claim("log-two-crash-short", three_with_crash, Multi(two_commands_and_crash), 2_343_186)
            .about("3-node log: 1 leader, 2 commands, 1 crash *")
            .slow(),
        claim("log-rivals-short", three_nodes, Multi(two_leaders.clone()), 1_442_622)
            .about("3-node log: 2 leaders, 1 command each *")
            .slow()
            .max_depth(14),
        claim("log-lost-short", three_nodes, Multi(with_disk_loss(2, 1, &one_candidate)), 41_914)
            .about("3-node log: 1 node campaigns, another loses its disk *"),
        claim("log-lost-crashes-short", three_with_crash, Multi(with_disk_loss(1, 2, &one_candidate)), 383_166)
            .about("3-node log: 1 node campaigns, loses its disk, 2 crashes *"),
        claim("log-one-lost-short", three_nodes, Multi(with_disk_loss(2, 1, &one_command)), 509_077)
            .about("3-node log: 1 leader, 1 command, 1 lost disk *")
            .max_depth(20),
        claim("log-rivals-quiet", full_setting(majority(3)), NoHeartbeats(two_leaders), 24_373_575)
            .about("3-node log: 2 leaders, 1 command each, no heartbeats")
            .large(),
    ]
}

/// Returns the claims about the leaderless logs, in which each slot is a separate consensus instance. Other claims
/// already cover a single instance, so these cover the rules that span slots: which command goes into which slot, and
/// which node fills a gap.
///
/// # Panics
///
/// Never, because the quorums defined here intersect.
#[must_use]
pub fn instances() -> Vec<Claim> {
    let basic_setting = short_setting(majority(3));
    let fast_setting = short_setting(Quorums::fast(NodeSet::first(3)).expect("fast quorums"));

    let one_command = request_bounds(&[(1, Propose('a'))]);
    let two_commands = request_bounds(&[(1, Propose('a')), (1, Propose('b'))]);
    let two_proposers = request_bounds(&[(1, Propose('a')), (2, Propose('b'))]);
    let with_read = request_bounds(&[(1, Propose('a')), (2, Read(1))]);
    // The reads' IDs decrease, because a node must not rely on their order.
    let overlapping_reads = Bounds { ahead: 1, ..request_bounds(&[(2, Read(2)), (1, Propose('a')), (2, Read(1))]) };
    let with_timeouts = Bounds { fires: 2, may_fire: NodeSet::only(NodeId(2)), ..one_command.clone() };

    let claim = Claim::new;
    vec![
        claim(
            "instances-crash-short",
            short_crash_setting(majority(3)),
            OfBasic(with_one_crash(3, one_command)),
            4_348,
        )
        .about("leaderless log: 1 command, 1 crash *"),
        claim("instances-read-short", basic_setting, OfBasic(with_read), 7_394)
            .about("leaderless log: 1 command, 1 read *"),
        claim("instances-overlap-short", basic_setting, OfBasic(overlapping_reads), 57_752)
            .about("leaderless log, tuned as in real nodes: 1 command between 2 reads *")
            .with_shipped_tuning()
            .max_depth(13),
        claim("instances-two-short", basic_setting, OfBasic(two_commands), 247_169)
            .about("leaderless log: 2 commands at 1 node *"),
        claim("instances-hole-short", basic_setting, OfBasic(with_timeouts), 150_570)
            .about("leaderless log: 1 command, 2 timeouts at another node *")
            .max_depth(14),
        claim("instances-rivals-short", basic_setting, OfBasic(two_proposers.clone()), 182_884)
            .about("leaderless log: 2 nodes, 1 command each *")
            .max_depth(14),
        claim("instances-fast-short", fast_setting, OfFast(two_proposers), 92_428)
            .about("leaderless Fast Paxos log: 2 nodes, 1 command each *")
            .max_depth(14),
    ]
}

/// Returns the claims about Raft. A new leader first appends an entry of its own, so a log with one command has two
/// slots. No timer fires in these claims, so the leader sends no heartbeats.
///
/// # Panics
///
/// Never, because a majority is a quorum.
#[must_use]
pub fn raft() -> Vec<Claim> {
    let one_candidate = request_bounds(&[(1, Campaign)]);
    let one_command = request_bounds(&[(1, Campaign), (1, Propose('a'))]);
    let two_commands = request_bounds(&[(1, Campaign), (1, Propose('a')), (1, Propose('b'))]);
    let two_candidates = request_bounds(&[(1, Campaign), (2, Campaign)]);

    let change_members_to = |members: &str| {
        let [change, command] = [members, "a"].map(|text| Propose(text.to_owned()));
        RaftReconfigurable(with_one_crash(
            2,
            Bounds { ahead: 1, ..request_bounds(&[(1, Campaign), (1, change), (1, command), (2, Campaign)]) },
        ))
    };

    let claim = |name, setting, bounds, states| Claim::new(name, setting, Raft(bounds), states);
    vec![
        claim("raft-alone-crash-short", short_crash_setting(majority(3)), with_one_crash(3, one_candidate), 1_688)
            .about("3-node Raft: 1 leader, 1 crash *"),
        claim("raft-campaigns", full_setting(majority(3)), two_candidates, 229_917)
            .about("3-node Raft: 2 nodes campaign"),
        claim("raft-crash-short", short_crash_setting(majority(3)), with_one_crash(3, one_command), 20_636)
            .about("3-node Raft: 1 leader, 1 command, 1 crash *"),
        claim("raft-two-short", short_setting(majority(3)), two_commands, 118_852)
            .about("3-node Raft: 1 leader, 2 commands *"),
        Claim::new(
            "raft-members-crash-short",
            short_crash_setting(majority(2)),
            change_members_to("members 1: n1 n2"),
            107_761,
        )
        .about("Raft: n1 adds n2, 1 command, both campaign, 1 crash *"),
        // Here the old and new voters are disjoint, so neither set is enough by itself during joint consensus.
        Claim::new(
            "raft-members-apart-short",
            short_crash_setting(majority(2)),
            change_members_to("members 1: n2"),
            506_360,
        )
        .about("Raft: n2 replaces n1, 1 command, both campaign, 1 crash *"),
    ]
}
