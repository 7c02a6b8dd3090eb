//! All mutants, each with the place where its mistake can be seen.

use paxos_messages::Tuning;
use paxos_sim::Invariant::{
    Agreement, ChosenStaysChosen, DurableBeforeVote, FreshReads, LogsArePrefixes, OneValuePerBallot,
    OnlyChosenIsLearned, PromisesOnlyGrow, SameOrder, Visibility,
};

use super::{
    Entry,
    Home::{Clients, Clocks, Disk, Story, Time, World},
};
use crate::scenario::{Asks, Crash, Scenario};

const TWO: Scenario = Scenario::decision("basic", &[(1, "propose a"), (2, "propose b")]);
const RETRY: Scenario = Scenario { fires: 1, ..TWO };
const TWICE: Scenario = Scenario { duplicates: 1, ..TWO };
const CRASH: Scenario = Scenario { crash: Crash::AnyMoment, ..TWO };

const FAST: Scenario = Scenario { quorums: "fast", ..Scenario::decision("fast", &[(1, "propose a")]) };
/// Four nodes. With three nodes or fewer, a fast quorum contains all nodes. With four nodes, three are a quorum in
/// every ballot, also in the fast one.
const FAST_OF_FOUR: Scenario = Scenario { nodes: 4, requests: &[(1, "propose a"), (4, "propose b")], ..FAST };

/// Node 1 starts an election and proposes `a` and `b`.
const PAIR: Asks = &[(1, "campaign"), (1, "propose a"), (1, "propose b")];
/// The requests of `PAIR`, and then node 3 starts an election and proposes `c` and `d`.
const PAIRS: Asks =
    &[(1, "campaign"), (1, "propose a"), (1, "propose b"), (3, "campaign"), (3, "propose c"), (3, "propose d")];
/// Node 1 starts an election and proposes `a`. Then node 2 starts an election and proposes `b`.
const NEAR: Asks = &[(1, "campaign"), (1, "propose a"), (2, "campaign"), (2, "propose b")];
/// The requests of `NEAR`, and then node 2 proposes `c`. The message with this proposal also reports how far the log is
/// chosen.
const ON: Asks = &[(1, "campaign"), (1, "propose a"), (2, "campaign"), (2, "propose b"), (2, "propose c")];
/// Node 1 starts an election and proposes `a`. Then node 3 starts an election and proposes `c`.
const FAR: Asks = &[(1, "campaign"), (1, "propose a"), (3, "campaign"), (3, "propose c")];
/// Node 1 starts an election. Then node 2 starts another one, and proposes `b`. Then node 1 starts one more, and
/// proposes `a`.
const AGAIN: Asks = &[(1, "campaign"), (2, "campaign"), (2, "propose b"), (1, "campaign"), (1, "propose a")];
/// Nodes 1 and 3 start elections. Then node 1 proposes `a`, and node 3 proposes `c` and `d`.
const LATE: Asks = &[(1, "campaign"), (3, "campaign"), (1, "propose a"), (3, "propose c"), (3, "propose d")];
/// Node 3 proposes `a`, and perhaps no other node receives it. Then node 1 starts two elections.
const BACK: Asks = &[(3, "campaign"), (3, "propose a"), (1, "campaign"), (1, "campaign")];
/// Node 2 gets `b` chosen after node 1 was elected. Then a client reads at node 1.
const OUTDATED: Asks = &[(1, "campaign"), (2, "campaign"), (2, "propose b"), (1, "read 1")];
/// The requests of `OUTDATED`, but a client has also read at node 1 before the second election.
const READS_TWICE: Asks = &[(1, "campaign"), (1, "read 1"), (2, "campaign"), (2, "propose b"), (1, "read 2")];

/// Node 1 makes itself the only voter.
const ALONE: Asks = &[(1, "campaign"), (1, "propose members 1: n1")];
/// Node 1 replaces two voters by n4, and proposes `a`.
const AWAY: Asks = &[(1, "campaign"), (1, "propose members 1: n3 n4"), (1, "propose a")];
/// Node 1 removes itself, and proposes `a`.
const LEAVES: Asks = &[(1, "campaign"), (1, "propose members 1: n2 n3"), (1, "propose a")];
/// Node 1 makes n3 the only voter, and proposes `a` in a slot of the old voters. Then node 3 starts an election.
const OPEN: Asks = &[(1, "campaign"), (1, "propose members 1: n3, window 2"), (1, "propose a"), (3, "campaign")];
/// Node 1 proposes two changes for the same members, and then `a`.
const BOTH: Asks = &[
    (1, "campaign"),
    (1, "propose members 1: n1 n2, window 2"),
    (1, "propose members 1: n1, window 2"),
    (1, "propose a"),
];
/// Node 1 replaces the other two voters.
const OTHERS: Asks = &[(1, "campaign"), (1, "propose members 1: n1 n4 n5")];

/// Node 2 makes itself the only voter, and starts a second election.
const ELECTED_AGAIN: Asks = &[(2, "campaign"), (2, "propose members 1: n2"), (2, "campaign")];

const fn log(requests: Asks) -> Scenario {
    Scenario::log("multi", requests)
}

/// A log that begins with the members n1, n2 and n3. The other nodes can join it.
const fn changing(nodes: u8, requests: Asks) -> Scenario {
    Scenario { nodes, ..log(requests) }
}

const fn raft(requests: Asks) -> Scenario {
    Scenario::log("raft", requests)
}

/// The same cluster, with the tuning of a real node.
const fn shipped(scenario: Scenario) -> Scenario {
    Scenario { tuning: Tuning::SHIPPED, ..scenario }
}

const fn epaxos(nodes: u8, requests: Asks) -> Scenario {
    Scenario { nodes, ..Scenario::log("epaxos", requests) }
}

/// Defines the type [`Mutant`] and the catalogue. Each line contains a mutant and its [`Home`](super::Home).
macro_rules! mutants {
    ($($name:ident => $home:expr,)*) => {
        /// A node with one wrong rule. The letter shows what the mistake is about:
        ///
        /// - A: an acceptor
        /// - M: a common misconception about Paxos or about a log. The book explains it under this number.
        /// - B, D: a driver and its disk
        /// - F: Fast Paxos
        /// - C: CASPaxos
        /// - E: Egalitarian Paxos
        /// - L: the implementation of a log
        /// - G: a change of the members of Multi-Paxos
        /// - R: Raft
        /// - J: a change of the members of Raft, with joint consensus
        /// - S: the service on a log
        /// - V: a rule that is needed for progress
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[expect(missing_docs, reason = "each is documented by the comment of its script, which the command prints")]
        pub enum Mutant {
            $($name),*
        }

        pub(super) static ENTRIES: &[Entry] = &[$(Entry {
            mutant: Mutant::$name,
            mistake: paxos_mistakes::$name,
            home: $home,
        }),*];
    };
}

mutants! {
    // Basic Paxos. In A1 and A2, an acceptor lacks one of its two rules. The mutants with an M are common
    // misconceptions about Paxos. B1 and B2 are mistakes that drivers make with the disk.
    A1 => World(TWO, Agreement),
    A2 => World(TWO, Agreement),
    M1 => World(CRASH, Agreement),
    M2 => World(RETRY, Agreement),
    M2b => World(RETRY, Agreement),
    M3 => World(RETRY, Agreement),
    M3b => World(TWO, Agreement),
    M3c => World(RETRY, Agreement),
    M3d => World(RETRY, Agreement),
    M4 => World(RETRY, Agreement),
    M5 => World(RETRY, Agreement),
    M6 => World(TWO, OneValuePerBallot),
    M6b => World(Scenario { requests: &[(1, "propose a"), (1, "propose b")], ..CRASH }, OneValuePerBallot),
    M7 => World(TWO, OnlyChosenIsLearned),
    M8 => World(RETRY, OnlyChosenIsLearned),
    M9 => World(TWICE, OnlyChosenIsLearned),
    M9b => World(Scenario { own_words_fly: true, ..TWICE }, ChosenStaysChosen),
    M10 => World(TWO, Agreement),
    M10b => World(Scenario { nodes: 4, ..TWO }, OnlyChosenIsLearned),
    M22 => World(TWO, Agreement),
    B1 => World(CRASH, Agreement),
    B2 => World(Scenario { duplicates: 1, ..CRASH }, Agreement),
    // Fast Paxos. In the fast ballot, every node can propose. So this ballot needs larger quorums, and the next ballot
    // needs another rule for its value.
    F1 => World(FAST, OnlyChosenIsLearned),
    F2 => World(FAST_OF_FOUR, Agreement),
    // CASPaxos. C1 and C2 remove a register and lose information that a node still needs. C3 relies on a promise that
    // no acceptor has given.
    C1 => Story(Scenario::log("cas", &[]), Agreement),
    C2 => World(Scenario::log("cas", &[(1, "x put a"), (1, "x delete"), (1, "collect x")]), PromisesOnlyGrow),
    C3 => World(Scenario::log("cas", &[(1, "x put a"), (2, "x put b"), (1, "x put c")]), ChosenStaysChosen),
    // Egalitarian Paxos. With three nodes, a validation cannot fail, so its mistakes need five.
    E1 => World(epaxos(3, &[(1, "x append a"), (3, "x append b"), (2, "recover c1.3"), (3, "recover c1.3")]), ChosenStaysChosen),
    E2 => World(epaxos(3, &[(3, "x append b"), (1, "x append a"), (2, "recover c1.1")]), Agreement),
    E3 => Story(epaxos(5, &[]), Visibility),
    E4 => Story(epaxos(5, &[]), Agreement),
    E5 => World(Scenario { crash: Crash::AnyMoment, ..epaxos(3, &[(1, "x append a")]) }, Agreement),
    E6 => Story(Scenario { crash: Crash::AnyMoment, ..epaxos(5, &[]) }, Agreement),
    E7 => Story(epaxos(5, &[]), Agreement),
    E8 => World(epaxos(3, &[(1, "x append a"), (2, "compact"), (3, "x append b")]), Visibility),
    E9 => Story(epaxos(3, &[]), SameOrder),
    E10 => World(epaxos(3, &[(1, "x append a"), (3, "x append b")]), SameOrder),
    E11 => World(epaxos(3, &[(1, "x append a"), (1, "x append b")]), SameOrder),
    E12 => Story(epaxos(5, &[]), Agreement),
    // A log. The mutants with an M are common misconceptions about a log. L1 to L9 are mistakes in its implementation.
    M13 => World(log(NEAR), Agreement),
    M14 => World(log(PAIR), LogsArePrefixes),
    M15 => World(log(&[(1, "campaign"), (1, "propose a"), (2, "campaign"), (2, "read 1")]), FreshReads),
    M16 => World(log(OUTDATED), FreshReads),
    M17 => World(log(ON), OnlyChosenIsLearned),
    M19 => World(Scenario { crash: Crash::LosesDisk, ..log(FAR) }, Agreement),
    M21 => World(log(FAR), Agreement),
    L1 => World(Scenario { crash: Crash::Synced, ..log(FAR) }, Agreement),
    L2 => World(log(AGAIN), Agreement),
    L3 => World(log(PAIRS), Agreement),
    L4 => World(log(FAR), Agreement),
    L5 => World(Scenario { fires: 1, ..log(PAIR) }, OnlyChosenIsLearned),
    L6 => World(log(ON), OnlyChosenIsLearned),
    L7 => World(log(LATE), OnlyChosenIsLearned),
    L8 => Story(Scenario { crash: Crash::AnyMoment, ..log(FAR) }, OneValuePerBallot),
    L9 => World(log(OUTDATED), FreshReads),
    // Reads whose rounds overlap, as in a real node.
    L12 => World(shipped(log(OUTDATED)), FreshReads),
    L13 => World(shipped(log(READS_TWICE)), FreshReads),
    // A change of the members of Multi-Paxos.
    G1 => World(changing(3, ALONE), OnlyChosenIsLearned),
    G2 => World(changing(4, AWAY), OnlyChosenIsLearned),
    G3 => Story(changing(5, OTHERS), Agreement),
    G4 => World(changing(3, OPEN), Agreement),
    G5 => World(changing(3, LEAVES), OnlyChosenIsLearned),
    G6 => Story(changing(4, AWAY), OnlyChosenIsLearned),
    G7 => World(changing(3, BOTH), OnlyChosenIsLearned),
    G8 => World(changing(4, &[(1, "campaign"), (1, "propose members 1: n1 n2 n4")]), DurableBeforeVote),
    G9 => Story(changing(5, OTHERS), FreshReads),
    // Raft. R1 to R6 each leave out a rule that takes only one line in Figure 2 of the Raft paper. R7 and R8 each leave
    // out a rule for reads (§8 of the paper).
    R1 => World(Scenario { crash: Crash::Synced, ..raft(FAR) }, OneValuePerBallot),
    R2 => World(raft(FAR), Agreement),
    R3 => World(Scenario { fires: 1, ..raft(&[(1, "campaign"), (1, "campaign")]) }, OnlyChosenIsLearned),
    R4 => World(Scenario { fires: 1, ..raft(BACK) }, OneValuePerBallot),
    R5 => World(Scenario { duplicates: 1, ..raft(&[(1, "campaign"), (1, "propose a"), (3, "campaign")]) }, Agreement),
    R6 => World(raft(&[(3, "campaign"), (3, "propose a"), (1, "campaign"), (1, "read 1")]), OnlyChosenIsLearned),
    R7 => World(raft(&[(1, "campaign"), (2, "campaign"), (1, "read 1")]), FreshReads),
    R8 => World(raft(&[(1, "campaign"), (2, "campaign"), (2, "read 1")]), FreshReads),
    // The early answers of a real node. The read makes the leader send a heartbeat.
    R9 => World(
        Scenario { crash: Crash::AnyMoment, ..shipped(raft(&[(1, "campaign"), (1, "propose a"), (1, "read 1")])) },
        DurableBeforeVote
    ),
    // A change of the members of Raft.
    J1 => World(Scenario { crash: Crash::Synced, ..raft(ELECTED_AGAIN) }, OnlyChosenIsLearned),
    J2 => World(raft(&[(1, "campaign"), (1, "propose members 1: n1"), (2, "campaign")]), ChosenStaysChosen),
    J3 => World(raft(&[(1, "campaign"), (1, "propose members 1: n1")]), OnlyChosenIsLearned),
    // The service on a log: clients get wrong answers, or get them too early.
    S1 => Clients,
    S2 => Clients,
    S3 => Clients,
    // Stable storage.
    D1 => Disk,
    D2 => Disk,
    D2b => Disk,
    D3 => Disk,
    D4 => Disk,
    // The mutants that only runs with clocks can show. L10 and L11 break a rule for leases. The others only prevent
    // progress, and send no wrong message.
    L10 => Clocks("multi"),
    L11 => Clocks("multi"),
    M11 => Time("basic"),
    M12 => Time("basic"),
    V1 => Time("multi"),
    V2 => Time("basic"),
    V3 => Time("multi"),
}
