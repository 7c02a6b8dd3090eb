//! The run behind each picture of the chapter.

use super::{
    cluster::{
        Move::{self, Arrive, ArriveUnanswered, Ask, AskWithoutVote, Crash, Propose, Restart, Timeout},
        N1, N2, N3,
    },
    decision::{Decision, Goal, Links},
    design::{Design, Mistake, RULES, Rule},
    ladder::{Stage, ladder},
    log::{self, Log},
    one_node::{OneNode, opening, problem},
    pairs::Pairs,
    takeover::{self, Takeover},
    tree::Run,
    words::{Words, say},
};

/// The runs of the picture with this name. Only the playground has several: with all rules, and without each.
pub(super) fn runs(name: &str, words: &Words) -> Option<Vec<Run>> {
    if let Some((moves, decisive, given)) = takeover::script(name) {
        return Some(vec![Run { given, ..Run::script(&Takeover::new(), moves, decisive, words) }]);
    }
    let run = match name {
        "opening" => Run::still(opening(words), say!(words, "about-opening")),
        "two-primaries" => Run::still(problem(true, words), say!(words, "about-two-primaries")),
        "who-decides" => Run::still(problem(false, words), say!(words, "about-two-clients")),
        "1" => Run::task(&OneNode::default(), &[], &[N2], words),
        "majorities" => Run::task(&Pairs::default(), &[], &[[N1, N2], [N2, N3]], words),
        "witness" => ladder(Stage::Witness, words),
        "witness-reports" => ladder(Stage::Report, words),
        "highest-report" => ladder(Stage::Highest, words),
        "next-ballot" => ladder(Stage::NextBallot, words),
        "all-ballots" => ladder(Stage::AllBallots, words),
        "election" => Run::script(&Log::without_leader(), &[log::Move::Elect], 1, words),
        "first-write" => Run::script(&Log::without_leader(), &[log::Move::Elect, log::Move::WriteFirst], 2, words),
        "9" => Run::task(&Log::new(words), &[], &[], words),
        "minority" => {
            let moves = [log::Move::Split(2), log::Move::Wait, log::Move::Write(0), log::Move::Write(1)];
            Run::script(&Log::new(words), &moves, 3, words)
        }
        "playground" => {
            let off = [None].into_iter().chain(RULES.map(Some));
            return Some(off.map(|rule| Run::task(&playground(rule), &[], &[], words)).collect());
        }
        _ => match (task(name), script(name)) {
            (Some((play, given, shown)), _) => Run::task(&play, given, shown, words),
            (_, Some((play, moves, decisive))) => {
                Run { given: known_moves(name), ..Run::script(&play, moves, decisive, words) }
            }
            (None, None) => return None,
        },
    };
    Some(vec![run])
}

/// A task with one decision, the moves that are already made, and the first moves of its still picture.
pub(super) fn task(name: &str) -> Option<(Decision, &'static [Move], &'static [Move])> {
    use {Goal::*, Links::*, Rule::*};
    let of = |rule, links, goal, attempts, faults| Decision::new(Design::up_to(rule), links, goal, attempts, faults);
    Some(match name {
        "2" => (Decision::new(Design::COPIES, Working, Harm, 2, &[]), &[], &[]),
        "rule-1" => (of(Majority, Working, Hold, 2, &[]), &[], &[Propose(N1), Propose(N3), BLUE, GREEN]),
        "3" => (of(Majority, Working, Harm, 2, &[Crash(N2)]), &[], DEADLOCK),
        "rule-2" => (of(VoteAgain, Working, Decide, 2, &[]), DEADLOCK, &[]),
        "4" => (of(VoteAgain, Broken, Harm, 2, &[]), &[], &[]),
        "rule-3" => (of(AskFirst, Broken, Hold, 2, &[]), &[], &[ASK_1, BLUE, ASK_3, GREEN]),
        "5" => (of(AskFirst, Broken, Harm, 2, &[]), &[], BOTH_ASK),
        "rule-4" => (of(OwnBallot, Broken, Hold, 2, &[]), &[], BOTH_ASK),
        "erased-vote" => {
            (Decision::new(Design::PAXOS.with(Mistake::VoteIsNoPromise), Working, Harm, 3, &[]), NEVER_ASKED, &[])
        }
        "6" => (of(OwnBallot, Broken, Harm, 4, &[]), &[], THREE_ATTEMPTS),
        "rule-6" => (of(Highest, Broken, Hold, 4, &[]), &[], THREE_ATTEMPTS),
        "7" => (of(Highest, Broken, Harm, 3, &[Restart(N2)]), &[], FORGETS),
        "rule-7" => (of(Disk, Broken, Hold, 3, &[Restart(N2)]), &[], FORGETS),
        "8" => (of(Disk, Named, Hold, 3, ANY_FAULT), &[], &[ASK_1, BLUE, Crash(N2), Ask(N3, N1), Arrive(N3, N1)]),
        "deadlock" => (of(Disk, Named, Decide, 4, &[]), &[ASK_1, ASK_3, Crash(N2)], &[Arrive(N1, N3), Arrive(N3, N1)]),
        "duel" => (of(Disk, Named, Duel, 5, &[]), &[], &[ASK_1, ASK_3, BLUE]),
        _ => return None,
    })
}

/// Paxos, perhaps without one rule.
pub(super) fn playground(off: Option<Rule>) -> Decision {
    match off {
        Some(rule) => Decision::new(Design::PAXOS.without(rule), Links::Open, Goal::Harm, 3, ANY_FAULT),
        None => Decision::new(Design::PAXOS, Links::Open, Goal::Hold, 3, ANY_FAULT),
    }
}

/// A run that the reader only watches, and the number of its decisive move, or 0 without one.
pub(super) fn script(name: &str) -> Option<(Decision, &'static [Move], usize)> {
    use {Links::*, Mistake::*, Rule::*};
    let (design, links, moves, decisive): (_, _, &[Move], _) = match name {
        "proposal" => (Design::up_to(Majority), Working, &[Propose(N1)], 0),
        "chosen" => (Design::up_to(Majority), Working, &[Propose(N1), BLUE], 0),
        "report" => (Design::up_to(AskFirst), Broken, &[ASK_1, BLUE, ASK_3], 3),
        "attempt" => (Design::up_to(AskFirst), Broken, &[ASK_1], 0),
        "ballots" => (Design::up_to(OwnBallot), Broken, &[ASK_1, ASK_3], 0),
        "promise" => (Design::up_to(OwnBallot), Broken, &[ASK_3, ASK_1], 2),
        "forgotten-promise" => (Design::up_to(Highest), Broken, &[ASK_1, ASK_3, Restart(N2), BLUE], 4),
        "survives" => (Design::PAXOS, Named, &[ASK_1, BLUE, Crash(N1), ASK_3, GREEN], 4),
        "leader" | "phases" => (Design::PAXOS, Named, &[ASK_1, BLUE], 0),
        "ending" => (Design::PAXOS, Named, &[Crash(N1), ASK_3, GREEN], 0),
        "wait-for-all" => (Design::COPIES.with(WaitForAll), Working, &[Crash(N2), Propose(N1), Arrive(N1, N3)], 3),
        "skip-silent" => {
            (Design::COPIES.with(SkipSilent), Working, &[Propose(N1), Propose(N3), Timeout(N1), Timeout(N3)], 4)
        }
        "blue-wins" => {
            let moves = &[Propose(N1), Propose(N3), Arrive(N3, N1), GREEN, Crash(N2), Timeout(N1)];
            (Design::up_to(Majority).with(BlueWinsTies), Working, moves, 6)
        }
        "wait-for-n2" => (Design::up_to(Majority), Working, &[Propose(N1), Propose(N3), Crash(N2), Timeout(N1)], 4),
        "refuse-if-chosen" => {
            let moves = &[Propose(N1), ArriveUnanswered(N1, N2), Propose(N3), Arrive(N3, N1)];
            (Design::up_to(VoteAgain).with(RefuseIfLearned), Working, moves, 4)
        }
        "one-proposer" => (Design::up_to(VoteAgain).with(OneProposer), Broken, &[Crash(N1), Timeout(N3)], 2),
        "retry" => (Design::PAXOS, Named, &[ASK_1, ASK_3, BLUE, ASK_1, GREEN, ASK_3, BLUE], 7),
        "lock" => (Design::up_to(AskFirst).with(Lock), Broken, &[ASK_1, Crash(N1), ASK_3], 3),
        "lock-timeout" => (Design::up_to(AskFirst).with(Lock), Broken, SLOW_HOLDER, 5),
        "holder-lock" => (Design::up_to(AskFirst).with(HolderLock), Broken, SLOW_HOLDER, 5),
        "shared-ballot" => (Design::up_to(Promise), Broken, BOTH_ASK, 2),
        "never-asked" => (Design::PAXOS.with(VoteIsNoPromise), Working, NEVER_ASKED, 3),
        "rule-5" => (Design::PAXOS, Working, &[AskWithoutVote(N1, N3), Ask(N3, N1), GREEN, BLUE], 4),
        "most-frequent" => (Design::up_to(OwnBallot).with(MostFrequent), Broken, THREE_ATTEMPTS, 5),
        "lowest" => (Design::up_to(OwnBallot).with(Lowest), Broken, THREE_ATTEMPTS, 5),
        "two-ballots" => (Design::up_to(Highest), Working, &[ASK_1, ASK_3, Ask(N2, N1)], 3),
        "same-ballot" => {
            (Design::up_to(Highest), Working, &[ASK_1, ASK_3, Ask(N2, N1), Ask(N3, N1), Arrive(N3, N1)], 4)
        }
        "pause" => {
            let moves = &[ASK_1, BLUE, Restart(N2), ASK_3, Timeout(N2), ASK_3, GREEN];
            (Design::up_to(Highest).with(Pause), Broken, moves, 6)
        }
        "write-after" => (Design::up_to(Highest).with(WriteAfterSending), Broken, FORGETS, 3),
        _ => return None,
    };
    let goal = if name == "retry" { Goal::Duel } else { Goal::Harm };
    Some((Decision::new(design, links, goal, 0, &[]), moves, decisive))
}

/// A wrong repair begins after the moves that the reader has just made in the attack.
fn known_moves(name: &str) -> usize {
    match name {
        "most-frequent" | "lowest" => 4,
        "wait-for-n2" | "write-after" | "pause" | "retry" => 2,
        _ => 0,
    }
}

const ASK_1: Move = Ask(N1, N2);
const ASK_3: Move = Ask(N3, N2);
/// The proposal of n1 reaches n2. It is for blue, unless n1 has given this value up.
const BLUE: Move = Arrive(N1, N2);
const GREEN: Move = Arrive(N3, N2);

const DEADLOCK: &[Move] = &[Propose(N1), Propose(N3), Crash(N2)];
const BOTH_ASK: &[Move] = &[ASK_1, ASK_3, BLUE, GREEN];
const SLOW_HOLDER: &[Move] = &[ASK_1, Timeout(N2), ASK_3, GREEN, BLUE];
const THREE_ATTEMPTS: &[Move] = &[ASK_1, ASK_3, GREEN, BLUE, ASK_1, BLUE];
const NEVER_ASKED: &[Move] = &[AskWithoutVote(N1, N3), Ask(N3, N1), GREEN];
const FORGETS: &[Move] = &[ASK_1, BLUE, Restart(N2), ASK_3, GREEN];
const ANY_FAULT: &[Move] = &[Crash(N1), Crash(N2), Crash(N3), Restart(N2)];
