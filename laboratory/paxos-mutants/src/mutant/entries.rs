//! The list of all mutants (replicas with one broken rule), and the scenarios that expose their bugs. Requests are
//! pairs of a node's number and a request in script syntax. Nodes are written as n1, n2 and so on.

use paxos_messages::Tuning;
use paxos_sim::Invariant::{
    Agreement, ChosenStaysChosen, DurableBeforeVote, FreshReads, LogsArePrefixes, OneValuePerBallot,
    OnlyChosenIsLearned, PromisesOnlyGrow, SameOrder, Visibility,
};

use super::{
    Entry,
    Exposure::{Clients, Disk, Leases, Liveness, Search, StoredRun},
};
use crate::scenario::{Crash, Requests, Scenario};

const TWO_PROPOSERS: Scenario = Scenario::decision("basic", &[(1, "propose a"), (2, "propose b")]);
const WITH_RETRY: Scenario = Scenario { fires: 1, ..TWO_PROPOSERS };
const WITH_DUPLICATE: Scenario = Scenario { duplicates: 1, ..TWO_PROPOSERS };
const WITH_CRASH: Scenario = Scenario { crash: Crash::AnyMoment, ..TWO_PROPOSERS };

const FAST_ONE_PROPOSER: Scenario = Scenario { quorums: "fast", ..Scenario::decision("fast", &[(1, "propose a")]) };
/// Two proposers among four nodes. With three nodes or fewer, a fast quorum contains every node. With four, any three
/// form a quorum in every ballot, including the fast one.
const FAST_COLLISION: Scenario =
    Scenario { nodes: 4, requests: &[(1, "propose a"), (4, "propose b")], ..FAST_ONE_PROPOSER };

/// Node 1 starts an election and proposes `a` and `b`.
const TWO_COMMANDS: Requests = &[(1, "campaign"), (1, "propose a"), (1, "propose b")];
/// Like `TWO_COMMANDS`, but node 3 then starts an election and proposes `c` and `d`.
const TWO_COMMANDS_PER_LEADER: Requests =
    &[(1, "campaign"), (1, "propose a"), (1, "propose b"), (3, "campaign"), (3, "propose c"), (3, "propose d")];
/// Node 1 starts an election and proposes `a`. Then node 2 starts an election and proposes `b`.
const N2_TAKES_OVER: Requests = &[(1, "campaign"), (1, "propose a"), (2, "campaign"), (2, "propose b")];
/// Like `N2_TAKES_OVER`, but node 2 then proposes `c`. The message with this proposal also reports which slots are
/// chosen.
const N2_TAKES_OVER_AND_CONTINUES: Requests =
    &[(1, "campaign"), (1, "propose a"), (2, "campaign"), (2, "propose b"), (2, "propose c")];
/// Node 1 starts an election and proposes `a`. Then node 3 starts an election and proposes `c`.
const N3_TAKES_OVER: Requests = &[(1, "campaign"), (1, "propose a"), (3, "campaign"), (3, "propose c")];
/// Node 1 starts an election. Node 2 then starts another and proposes `b`. Finally, node 1 starts a third and proposes
/// `a`.
const N1_CAMPAIGNS_TWICE: Requests =
    &[(1, "campaign"), (2, "campaign"), (2, "propose b"), (1, "campaign"), (1, "propose a")];
/// Nodes 1 and 3 start elections. Then node 1 proposes `a`, and node 3 proposes `c` and `d`.
const PROPOSALS_AFTER_ELECTIONS: Requests =
    &[(1, "campaign"), (3, "campaign"), (1, "propose a"), (3, "propose c"), (3, "propose d")];
/// Node 3 proposes `a`, which may not reach any other node. Node 1 then starts two elections.
const UNREPLICATED_ENTRY: Requests = &[(3, "campaign"), (3, "propose a"), (1, "campaign"), (1, "campaign")];
/// Node 2 gets `b` chosen after node 1 was elected. Then a client reads at node 1.
const READ_AT_OLD_LEADER: Requests = &[(1, "campaign"), (2, "campaign"), (2, "propose b"), (1, "read 1")];
/// Like `READ_AT_OLD_LEADER`, but a client also reads at node 1 before the second election.
const TWO_READS_AT_OLD_LEADER: Requests =
    &[(1, "campaign"), (1, "read 1"), (2, "campaign"), (2, "propose b"), (1, "read 2")];
/// Node 1 starts an election and proposes `a`. Then a client reads at node 1.
const PROPOSE_THEN_READ: Requests = &[(1, "campaign"), (1, "propose a"), (1, "read 1")];

/// Node 1 makes itself the only voter.
const SHRINK_TO_LEADER: Requests = &[(1, "campaign"), (1, "propose members 1: n1")];
/// Node 1 replaces two voters with n4 and proposes `a`.
const REPLACE_TWO_VOTERS: Requests = &[(1, "campaign"), (1, "propose members 1: n3 n4"), (1, "propose a")];
/// Node 1 removes itself and proposes `a`.
const REMOVE_LEADER: Requests = &[(1, "campaign"), (1, "propose members 1: n2 n3"), (1, "propose a")];
/// Node 1 makes n3 the only voter and proposes `a` in a slot that belongs to the old voters. Node 3 then starts an
/// election.
const LEAVE_OLD_SLOT_OPEN: Requests =
    &[(1, "campaign"), (1, "propose members 1: n3, window 2"), (1, "propose a"), (3, "campaign")];
/// Node 1 proposes two changes to the same membership, followed by `a`.
const CONCURRENT_CHANGES: Requests = &[
    (1, "campaign"),
    (1, "propose members 1: n1 n2, window 2"),
    (1, "propose members 1: n1, window 2"),
    (1, "propose a"),
];
/// Node 1 replaces the other two voters.
const REPLACE_FOLLOWERS: Requests = &[(1, "campaign"), (1, "propose members 1: n1 n4 n5")];

/// Node 2 makes itself the only voter and starts a second election.
const SHRINK_THEN_CAMPAIGN: Requests = &[(2, "campaign"), (2, "propose members 1: n2"), (2, "campaign")];

const fn multi(requests: Requests) -> Scenario {
    Scenario::log("multi", requests)
}

/// A Multi-Paxos cluster whose initial members are n1, n2 and n3. The other nodes can join later.
const fn reconfigurable(nodes: u8, requests: Requests) -> Scenario {
    Scenario { nodes, ..multi(requests) }
}

const fn raft(requests: Requests) -> Scenario {
    Scenario::log("raft", requests)
}

/// The same scenario, with the tuning that real nodes use.
const fn with_shipped_tuning(scenario: Scenario) -> Scenario {
    Scenario { tuning: Tuning::SHIPPED, ..scenario }
}

const fn epaxos(nodes: u8, requests: Requests) -> Scenario {
    Scenario { nodes, ..Scenario::log("epaxos", requests) }
}

/// Defines [`Mutant`] and the catalogue. Each line of the input gives a mutant and its [`Exposure`](super::Exposure).
macro_rules! mutants {
    ($($name:ident => $exposure:expr,)*) => {
        /// Identifies a version of a node with one broken rule. The first letter gives the kind of bug:
        ///
        /// - A: an acceptor
        /// - M: a common misconception about Paxos or about a log. The book explains it under this number.
        /// - B, D: a driver and its disk
        /// - F: Fast Paxos
        /// - C: CASPaxos
        /// - E: Egalitarian Paxos
        /// - L: the implementation of a log
        /// - G: a membership change in Multi-Paxos
        /// - R: Raft
        /// - J: a membership change in Raft, which uses joint consensus
        /// - S: the service on top of a log
        /// - V: a rule that is needed for progress
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[expect(missing_docs, reason = "each is documented by the comment of its script, which the command prints")]
        pub enum Mutant {
            $($name),*
        }

        pub(super) static ENTRIES: &[Entry] = &[$(Entry {
            mutant: Mutant::$name,
            mistake: paxos_mistakes::$name,
            exposure: $exposure,
        }),*];
    };
}

mutants! {
    // Basic Paxos. In A1 and A2, the acceptor is missing one of its two rules. The M mutants are common misconceptions
    // about Paxos. B1 and B2 are bugs in how the driver uses the disk.
    A1 => Search(TWO_PROPOSERS, Agreement),
    A2 => Search(TWO_PROPOSERS, Agreement),
    M1 => Search(WITH_CRASH, Agreement),
    M2 => Search(WITH_RETRY, Agreement),
    M2b => Search(WITH_RETRY, Agreement),
    M3 => Search(WITH_RETRY, Agreement),
    M3b => Search(TWO_PROPOSERS, Agreement),
    M3c => Search(WITH_RETRY, Agreement),
    M3d => Search(WITH_RETRY, Agreement),
    M4 => Search(WITH_RETRY, Agreement),
    M5 => Search(WITH_RETRY, Agreement),
    M6 => Search(TWO_PROPOSERS, OneValuePerBallot),
    M6b => Search(Scenario { requests: &[(1, "propose a"), (1, "propose b")], ..WITH_CRASH }, OneValuePerBallot),
    M7 => Search(TWO_PROPOSERS, OnlyChosenIsLearned),
    M8 => Search(WITH_RETRY, OnlyChosenIsLearned),
    M9 => Search(WITH_DUPLICATE, OnlyChosenIsLearned),
    M9b => Search(Scenario { loopback_in_flight: true, ..WITH_DUPLICATE }, ChosenStaysChosen),
    M10 => Search(TWO_PROPOSERS, Agreement),
    M10b => Search(Scenario { nodes: 4, ..TWO_PROPOSERS }, OnlyChosenIsLearned),
    M22 => Search(TWO_PROPOSERS, Agreement),
    B1 => Search(WITH_CRASH, Agreement),
    B2 => Search(Scenario { duplicates: 1, ..WITH_CRASH }, Agreement),

    // Fast Paxos. Every node can propose in the fast ballot, so that ballot needs larger quorums, and the next ballot
    // needs a different rule for picking its value.
    F1 => Search(FAST_ONE_PROPOSER, OnlyChosenIsLearned),
    F2 => Search(FAST_COLLISION, Agreement),

    // CASPaxos. C1 and C2 remove a register and lose information that a node still needs. C3 relies on a promise that
    // no acceptor has given.
    C1 => StoredRun(Scenario::log("cas", &[]), Agreement),
    C2 => Search(Scenario::log("cas", &[(1, "x put a"), (1, "x delete"), (1, "collect x")]), PromisesOnlyGrow),
    C3 => Search(Scenario::log("cas", &[(1, "x put a"), (2, "x put b"), (1, "x put c")]), ChosenStaysChosen),

    // Egalitarian Paxos. Validation can't fail with three nodes, so the bugs in validation need five.
    E1 => Search(
        epaxos(3, &[(1, "x append a"), (3, "x append b"), (2, "recover c1.3"), (3, "recover c1.3")]),
        ChosenStaysChosen
    ),
    E2 => Search(epaxos(3, &[(3, "x append b"), (1, "x append a"), (2, "recover c1.1")]), Agreement),
    E3 => StoredRun(epaxos(5, &[]), Visibility),
    E4 => StoredRun(epaxos(5, &[]), Agreement),
    E5 => Search(Scenario { crash: Crash::AnyMoment, ..epaxos(3, &[(1, "x append a")]) }, Agreement),
    E6 => StoredRun(Scenario { crash: Crash::AnyMoment, ..epaxos(5, &[]) }, Agreement),
    E7 => StoredRun(epaxos(5, &[]), Agreement),
    E8 => Search(epaxos(3, &[(1, "x append a"), (2, "compact"), (3, "x append b")]), Visibility),
    E9 => StoredRun(epaxos(3, &[]), SameOrder),
    E10 => Search(epaxos(3, &[(1, "x append a"), (3, "x append b")]), SameOrder),
    E11 => Search(epaxos(3, &[(1, "x append a"), (1, "x append b")]), SameOrder),
    E12 => StoredRun(epaxos(5, &[]), Agreement),

    // Multi-Paxos. The M mutants are common misconceptions about a log, and L1 to L9 are bugs in its implementation.
    M13 => Search(multi(N2_TAKES_OVER), Agreement),
    M14 => Search(multi(TWO_COMMANDS), LogsArePrefixes),
    M15 => Search(multi(&[(1, "campaign"), (1, "propose a"), (2, "campaign"), (2, "read 1")]), FreshReads),
    M16 => Search(multi(READ_AT_OLD_LEADER), FreshReads),
    M17 => Search(multi(N2_TAKES_OVER_AND_CONTINUES), OnlyChosenIsLearned),
    M19 => Search(Scenario { crash: Crash::LosesDisk, ..multi(N3_TAKES_OVER) }, Agreement),
    M21 => Search(multi(N3_TAKES_OVER), Agreement),
    L1 => Search(Scenario { crash: Crash::Synced, ..multi(N3_TAKES_OVER) }, Agreement),
    L2 => Search(multi(N1_CAMPAIGNS_TWICE), Agreement),
    L3 => Search(multi(TWO_COMMANDS_PER_LEADER), Agreement),
    L4 => Search(multi(N3_TAKES_OVER), Agreement),
    L5 => Search(Scenario { fires: 1, ..multi(TWO_COMMANDS) }, OnlyChosenIsLearned),
    L6 => Search(multi(N2_TAKES_OVER_AND_CONTINUES), OnlyChosenIsLearned),
    L7 => Search(multi(PROPOSALS_AFTER_ELECTIONS), OnlyChosenIsLearned),
    L8 => StoredRun(Scenario { crash: Crash::AnyMoment, ..multi(N3_TAKES_OVER) }, OneValuePerBallot),
    L9 => Search(multi(READ_AT_OLD_LEADER), FreshReads),
    // Reads whose confirmation rounds overlap, as they do in a real node.
    L12 => Search(with_shipped_tuning(multi(READ_AT_OLD_LEADER)), FreshReads),
    L13 => Search(with_shipped_tuning(multi(TWO_READS_AT_OLD_LEADER)), FreshReads),

    // Membership changes in Multi-Paxos.
    G1 => Search(reconfigurable(3, SHRINK_TO_LEADER), OnlyChosenIsLearned),
    G2 => Search(reconfigurable(4, REPLACE_TWO_VOTERS), OnlyChosenIsLearned),
    G3 => StoredRun(reconfigurable(5, REPLACE_FOLLOWERS), Agreement),
    G4 => Search(reconfigurable(3, LEAVE_OLD_SLOT_OPEN), Agreement),
    G5 => Search(reconfigurable(3, REMOVE_LEADER), OnlyChosenIsLearned),
    G6 => StoredRun(reconfigurable(4, REPLACE_TWO_VOTERS), OnlyChosenIsLearned),
    G7 => Search(reconfigurable(3, CONCURRENT_CHANGES), OnlyChosenIsLearned),
    G8 => Search(reconfigurable(4, &[(1, "campaign"), (1, "propose members 1: n1 n2 n4")]), DurableBeforeVote),
    G9 => StoredRun(reconfigurable(5, REPLACE_FOLLOWERS), FreshReads),

    // Raft. R1 to R6 each leave out a rule that takes only one line in Figure 2 of the Raft paper. R7 and R8 each leave
    // out a rule for reads (§8 of the paper).
    R1 => Search(Scenario { crash: Crash::Synced, ..raft(N3_TAKES_OVER) }, OneValuePerBallot),
    R2 => Search(raft(N3_TAKES_OVER), Agreement),
    R3 => Search(Scenario { fires: 1, ..raft(&[(1, "campaign"), (1, "campaign")]) }, OnlyChosenIsLearned),
    R4 => Search(Scenario { fires: 1, ..raft(UNREPLICATED_ENTRY) }, OneValuePerBallot),
    R5 => Search(Scenario { duplicates: 1, ..raft(&[(1, "campaign"), (1, "propose a"), (3, "campaign")]) }, Agreement),
    R6 => Search(raft(&[(3, "campaign"), (3, "propose a"), (1, "campaign"), (1, "read 1")]), OnlyChosenIsLearned),
    R7 => Search(raft(&[(1, "campaign"), (2, "campaign"), (1, "read 1")]), FreshReads),
    R8 => Search(raft(&[(1, "campaign"), (2, "campaign"), (2, "read 1")]), FreshReads),
    // This bug is in the early replies that a real node sends during a sync. The read makes the leader send a
    // heartbeat.
    R9 => Search(
        Scenario { crash: Crash::AnyMoment, ..with_shipped_tuning(raft(PROPOSE_THEN_READ)) },
        DurableBeforeVote
    ),

    // Membership changes in Raft.
    J1 => Search(Scenario { crash: Crash::Synced, ..raft(SHRINK_THEN_CAMPAIGN) }, OnlyChosenIsLearned),
    J2 => Search(raft(&[(1, "campaign"), (1, "propose members 1: n1"), (2, "campaign")]), ChosenStaysChosen),
    J3 => Search(raft(&[(1, "campaign"), (1, "propose members 1: n1")]), OnlyChosenIsLearned),

    // The service on top of a log. Clients receive incorrect or premature responses.
    S1 => Clients,
    S2 => Clients,
    S3 => Clients,

    // Disk storage.
    D1 => Disk,
    D2 => Disk,
    D2b => Disk,
    D3 => Disk,
    D4 => Disk,

    // Bugs that appear only in timed runs. L10 and L11 break a rule for leases. The others only prevent progress, and
    // never send an incorrect message.
    L10 => Leases("multi"),
    L11 => Leases("multi"),
    M11 => Liveness("basic"),
    M12 => Liveness("basic"),
    V1 => Liveness("multi"),
    V2 => Liveness("basic"),
    V3 => Liveness("multi"),
}
