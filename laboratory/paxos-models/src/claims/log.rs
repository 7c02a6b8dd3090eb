//! The claims of logs: Multi-Paxos, logs without a leader, and Raft. All of them have the same types of requests.

use paxos_messages::multi::Request::{Campaign, Propose, Read};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::Bounds;

use super::{
    Claim,
    Protocol::{Joint, Multi, OfBasic, OfFast, Quiet, Raft, Small, Thrifty},
    asks, full, majority, one_crash, short, short_crash,
};

/// The claims of Multi-Paxos in one file. It sends heartbeats only when a timer fires.
#[must_use]
pub fn small() -> Vec<Claim> {
    let (three, crash) = (short(majority(3)), short_crash(majority(3)));
    let rivals = asks(&[(1, Campaign), (1, Propose('a')), (2, Campaign), (2, Propose('b'))]);
    let in_order = |requests| Bounds { ahead: 1, ..asks(requests) };
    let read = in_order(&[(1, Campaign), (2, Campaign), (2, Propose('a')), (1, Read(1))]);
    let hole = in_order(&[(1, Campaign), (1, Propose('a')), (1, Propose('b')), (2, Campaign)]);
    let takeover = in_order(&[(1, Campaign), (1, Propose('a')), (2, Campaign)]);
    let timer = Bounds { ahead: 1, fires: 1, may_fire: NodeSet::only(NodeId(2)), ..rivals.clone() };
    let claim = |name, setting, bounds, states| Claim::new(name, setting, Small(bounds), states);
    vec![
        claim("small-read-short", three, read, 12_660).about("paxos-small: 2 leaders, 1 command, 1 read *"),
        claim("small-hole-short", three, hole, 143_880)
            .about("paxos-small: 2 commands, then another leader *")
            .up_to(14),
        claim("small-timer-short", three, timer, 198_550)
            .about("paxos-small: 2 leaders, 1 command each, 1 timeout *")
            .up_to(13),
        claim("small-crash-short", crash, one_crash(3, takeover), 531_063)
            .about("paxos-small: 2 leaders, 1 command, 1 crash *"),
        claim("small-rivals-crash-short", crash, one_crash(3, rivals), 815_372)
            .about("paxos-small: 2 leaders, 1 command each, 1 crash *")
            .up_to(18),
    ]
}

/// The claims of Multi-Paxos, roughly in order of size. Each claim has at most two commands, and at most two nodes that
/// campaign.
///
/// Heartbeats make a search many times larger. But if no timer fires and no client reads, they only report how far the
/// log is chosen, and the next proposal reports this too. So in the claims with "no heartbeats", all heartbeats are
/// lost.
///
/// # Panics
///
/// Never, because the quorums defined here intersect.
#[must_use]
pub fn multi() -> Vec<Claim> {
    let flexible = Quorums::flexible(NodeSet::first(4), 3, 2).expect("3 + 2 > 4");
    let (three, crash) = (short(majority(3)), short_crash(majority(3)));
    let alone = asks(&[(1, Campaign)]);
    let one = asks(&[(1, Campaign), (1, Propose('a'))]);
    let two = asks(&[(1, Campaign), (1, Propose('a')), (1, Propose('b'))]);
    let campaigns = asks(&[(1, Campaign), (2, Campaign)]);
    let rivals = asks(&[(1, Campaign), (1, Propose('a')), (2, Campaign), (2, Propose('b'))]);
    let read = asks(&[(1, Campaign), (1, Propose('a')), (2, Campaign), (1, Read(1))]);
    let timer = Bounds { fires: 1, may_fire: NodeSet::only(NodeId(1)), ..one.clone() };
    let two_crash = one_crash(3, two.clone());
    // The node `node` can crash up to `crashes` times. After one of these crashes, it can lose its disk.
    let lost = |node, crashes, bounds: &Bounds<_>| Bounds {
        losses: 1,
        crashes,
        may_crash: NodeSet::only(NodeId(node)),
        ..bounds.clone()
    };
    let claim = Claim::new;
    vec![
        claim("log-two-short", three, Multi(two.clone()), 59_308).about("3-node log: 1 leader, 2 commands *"),
        claim("log-flexible-quiet-short", short(flexible), Quiet(two), 46_632)
            .about("4-node log (3 and 2): 1 leader, 2 commands, no heartbeats *"),
        claim("log-campaigns", full(majority(3)), Multi(campaigns.clone()), 127_405)
            .about("3-node log: 2 nodes campaign"),
        claim("log-crash-short", crash, Multi(one_crash(3, one.clone())), 19_276)
            .about("3-node log: 1 leader, 1 command, 1 crash *"),
        claim("log-campaigns-crash-short", crash, Multi(one_crash(3, campaigns)), 642_542)
            .about("3-node log: 2 nodes campaign, 1 crash *"),
        claim("log-timer-short", three, Multi(timer), 143_342).about("3-node log: 1 leader, 1 command, 1 timeout *"),
        claim("log-thrifty-crash-quiet-short", crash, Thrifty(two_crash.clone()), 119_980)
            .about("3-node log, thrifty: 1 leader, 2 commands, 1 crash, no heartbeats *"),
        claim("log-rivals-quiet-short", three, Quiet(rivals.clone()), 459_199)
            .about("3-node log: 2 leaders, 1 command each, no heartbeats *"),
        claim("log-two-crash-quiet-short", crash, Quiet(two_crash.clone()), 131_898)
            .about("3-node log: 1 leader, 2 commands, 1 crash, no heartbeats *"),
        claim("log-read-short", three, Multi(read), 313_708)
            .about("3-node log: 2 nodes campaign, 1 command, 1 read *")
            .up_to(12),
        claim("log-two-crash-short", crash, Multi(two_crash), 2_343_186)
            .about("3-node log: 1 leader, 2 commands, 1 crash *")
            .long(),
        claim("log-rivals-short", three, Multi(rivals.clone()), 1_442_622)
            .about("3-node log: 2 leaders, 1 command each *")
            .long()
            .up_to(14),
        claim("log-lost-short", three, Multi(lost(2, 1, &alone)), 41_914)
            .about("3-node log: 1 node campaigns, another loses its disk *"),
        claim("log-lost-crashes-short", crash, Multi(lost(1, 2, &alone)), 383_166)
            .about("3-node log: 1 node campaigns, loses its disk, 2 crashes *"),
        claim("log-one-lost-short", three, Multi(lost(2, 1, &one)), 509_077)
            .about("3-node log: 1 leader, 1 command, 1 lost disk *")
            .up_to(20),
        claim("log-rivals-quiet", full(majority(3)), Quiet(rivals), 24_373_575)
            .about("3-node log: 2 leaders, 1 command each, no heartbeats")
            .large(),
    ]
}

/// The claims of logs without a leader, in which each slot is a separate decision. Other claims already cover the
/// decision of one slot. These claims cover the rules between slots: which command goes into which slot, and which node
/// fills a hole.
///
/// # Panics
///
/// Never, because the quorums defined here intersect.
#[must_use]
pub fn instances() -> Vec<Claim> {
    let basic = short(majority(3));
    let fast = short(Quorums::fast(NodeSet::first(3)).expect("fast quorums"));
    let one = asks(&[(1, Propose('a'))]);
    let two = asks(&[(1, Propose('a')), (1, Propose('b'))]);
    let rivals = asks(&[(1, Propose('a')), (2, Propose('b'))]);
    let read = asks(&[(1, Propose('a')), (2, Read(1))]);
    let hole = Bounds { fires: 2, may_fire: NodeSet::only(NodeId(2)), ..one.clone() };
    let claim = Claim::new;
    vec![
        claim("instances-crash-short", short_crash(majority(3)), OfBasic(one_crash(3, one)), 4_348)
            .about("leaderless log: 1 command, 1 crash *"),
        claim("instances-read-short", basic, OfBasic(read), 7_394).about("leaderless log: 1 command, 1 read *"),
        claim("instances-two-short", basic, OfBasic(two), 247_169).about("leaderless log: 2 commands at 1 node *"),
        claim("instances-hole-short", basic, OfBasic(hole), 150_570)
            .about("leaderless log: 1 command, 2 timeouts at another node *")
            .up_to(14),
        claim("instances-rivals-short", basic, OfBasic(rivals.clone()), 182_884)
            .about("leaderless log: 2 nodes, 1 command each *")
            .up_to(14),
        claim("instances-fast-short", fast, OfFast(rivals), 92_428)
            .about("leaderless Fast Paxos log: 2 nodes, 1 command each *")
            .up_to(14),
    ]
}

/// The claims of Raft. A new leader first adds an entry of its own to the log, so a log with one command has two slots.
/// No timer fires in these claims, so the leader sends no heartbeats.
///
/// # Panics
///
/// Never, because a majority is a quorum.
#[must_use]
pub fn raft() -> Vec<Claim> {
    let alone = asks(&[(1, Campaign)]);
    let one = asks(&[(1, Campaign), (1, Propose('a'))]);
    let two = asks(&[(1, Campaign), (1, Propose('a')), (1, Propose('b'))]);
    let campaigns = asks(&[(1, Campaign), (2, Campaign)]);
    let changes = |members: &str| {
        let [change, command] = [members, "a"].map(|text| Propose(text.to_owned()));
        Joint(one_crash(2, Bounds { ahead: 1, ..asks(&[(1, Campaign), (1, change), (1, command), (2, Campaign)]) }))
    };
    let claim = |name, setting, bounds, states| Claim::new(name, setting, Raft(bounds), states);
    vec![
        claim("raft-alone-crash-short", short_crash(majority(3)), one_crash(3, alone), 1_688)
            .about("3-node Raft: 1 leader, 1 crash *"),
        claim("raft-campaigns", full(majority(3)), campaigns, 229_917).about("3-node Raft: 2 nodes campaign"),
        claim("raft-crash-short", short_crash(majority(3)), one_crash(3, one), 20_636)
            .about("3-node Raft: 1 leader, 1 command, 1 crash *"),
        claim("raft-two-short", short(majority(3)), two, 118_852).about("3-node Raft: 1 leader, 2 commands *"),
        Claim::new("raft-members-crash-short", short_crash(majority(2)), changes("members 1: n1 n2"), 107_761)
            .about("Raft: n1 adds n2, 1 command, both campaign, 1 crash *"),
        // Here, the old and the new quorum share no node. So neither set is enough in the joint phase.
        Claim::new("raft-members-apart-short", short_crash(majority(2)), changes("members 1: n2"), 506_360)
            .about("Raft: n2 replaces n1, 1 command, both campaign, 1 crash *"),
    ]
}
