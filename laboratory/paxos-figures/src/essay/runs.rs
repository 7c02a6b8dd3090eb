//! Defines the run behind each picture in the essay, by the picture's file name. A picture is a *task* that the reader
//! plays, a *script* that the reader only watches, or a static drawing. A name that is a number refers to the task in
//! that scene.

use super::{
    cluster::{
        Move::{self, Crash, Deliver, DeliverWithoutReply, Prepare, PrepareWithoutOwnVote, Propose, Restart, Timeout},
        N1, N2, N3,
    },
    decision::{DecisionGame, Goal, Links},
    design::{Design, Flaw, RULES, Rule},
    ladder::{Stage, ladder_picture},
    log::{self, LogGame},
    one_node::{OneNodeGame, problem_picture, title_picture},
    pairs::PairsGame,
    strings::{StringTable, localise},
    takeover::{self, TakeoverGame},
    tree::Run,
};

/// A single-decree game that the reader plays.
pub(super) struct Task {
    pub(super) game: DecisionGame,
    /// The moves that are made before the reader takes over.
    pub(super) setup_moves: &'static [Move],
    /// The moves with which the static picture continues.
    example_moves: &'static [Move],
}

/// A single-decree game that the reader only watches.
pub(super) struct Script {
    pub(super) game: DecisionGame,
    pub(super) moves: &'static [Move],
    /// The move to highlight, counting from 1, or [`NO_HIGHLIGHT`].
    decisive_move: usize,
}

/// Returns the runs for the picture called `name`, or `None` if there is no such picture. Only the playground has
/// several runs: one with all the rules, and then one for each rule that can be turned off.
pub(super) fn runs_for_picture(name: &str, strings: &StringTable) -> Option<Vec<Run>> {
    if let Some(takeover::Script { moves, decisive_move, setup_len }) = takeover::find_script(name) {
        return Some(vec![Run { setup_len, ..Run::script(&TakeoverGame::new(), moves, decisive_move, strings) }]);
    }
    if let Some(Task { game, setup_moves, example_moves }) = find_task(name) {
        return Some(vec![Run::task(&game, setup_moves, example_moves, strings)]);
    }
    if let Some(Script { game, moves, decisive_move }) = find_script(name) {
        let setup_len = script_setup_len(name);
        return Some(vec![Run { setup_len, ..Run::script(&game, moves, decisive_move, strings) }]);
    }

    let run = match name {
        "opening" => Run::still(title_picture(strings), localise!(strings, "about-opening")),
        "two-primaries" => Run::still(problem_picture(true, strings), localise!(strings, "about-two-primaries")),
        "who-decides" => Run::still(problem_picture(false, strings), localise!(strings, "about-two-clients")),
        "1" => Run::task(&OneNodeGame::default(), &[], &[N2], strings),
        "majorities" => Run::task(&PairsGame::default(), &[], &[[N1, N2], [N2, N3]], strings),
        "witness" => ladder_picture(Stage::Witness, strings),
        "witness-reports" => ladder_picture(Stage::Report, strings),
        "highest-report" => ladder_picture(Stage::HighestReport, strings),
        "next-ballot" => ladder_picture(Stage::NextBallot, strings),
        "all-ballots" => ladder_picture(Stage::AllBallots, strings),
        "election" => Run::script(&LogGame::without_leader(), &[log::Move::Elect], 1, strings),
        "first-write" => {
            Run::script(&LogGame::without_leader(), &[log::Move::Elect, log::Move::WriteFirst], 2, strings)
        }
        "9" => Run::task(&LogGame::new(strings), &[], &[], strings),
        "minority" => {
            let moves =
                [log::Move::Split(2), log::Move::TimeOut, log::Move::Write(log::LEFT), log::Move::Write(log::RIGHT)];
            Run::script(&LogGame::new(strings), &moves, 3, strings)
        }
        "playground" => {
            let disabled_rules = [None].into_iter().chain(RULES.map(Some));
            return Some(disabled_rules.map(|rule| Run::task(&playground(rule), &[], &[], strings)).collect());
        }
        _ => return None,
    };
    Some(vec![run])
}

pub(super) fn find_task(name: &str) -> Option<Task> {
    use {Goal::*, Links::*, Rule::*};
    // The number in each task is the limit on the proposers' attempts.
    let game_up_to =
        |rule, links, goal, attempts, faults| DecisionGame::new(Design::up_to(rule), links, goal, attempts, faults);

    let (game, setup_moves, example_moves): (_, &[Move], &[Move]) = match name {
        "2" => (DecisionGame::new(Design::COPIES, Working, BreakDesign, 2, &[]), &[], &[]),
        "rule-1" => {
            (game_up_to(Majority, Working, TestRepair, 2, &[]), &[], &[Propose(N1), Propose(N3), DELIVER_1, DELIVER_3])
        }
        "3" => (game_up_to(Majority, Working, BreakDesign, 2, &[Crash(N2)]), &[], DEADLOCK),
        "rule-2" => (game_up_to(VoteAgain, Working, ChooseValue, 2, &[]), DEADLOCK, &[]),
        "4" => (game_up_to(VoteAgain, Broken, BreakDesign, 2, &[]), &[], &[]),
        "rule-3" => {
            (game_up_to(AskFirst, Broken, TestRepair, 2, &[]), &[], &[PREPARE_1, DELIVER_1, PREPARE_3, DELIVER_3])
        }
        "5" => (game_up_to(AskFirst, Broken, BreakDesign, 2, &[]), &[], CONCURRENT_ATTEMPTS),
        "rule-4" => (game_up_to(OwnBallot, Broken, TestRepair, 2, &[]), &[], CONCURRENT_ATTEMPTS),
        "erased-vote" => (
            DecisionGame::new(Design::PAXOS.with_flaw(Flaw::VoteIsNoPromise), Working, BreakDesign, 3, &[]),
            N2_NEVER_ASKED,
            &[],
        ),
        "6" => (game_up_to(OwnBallot, Broken, BreakDesign, 4, &[]), &[], THREE_ATTEMPTS),
        "rule-6" => (game_up_to(HighestBallot, Broken, TestRepair, 4, &[]), &[], THREE_ATTEMPTS),
        "7" => (game_up_to(HighestBallot, Broken, BreakDesign, 3, &[Restart(N2)]), &[], RESTART_AFTER_VOTE),
        "rule-7" => (game_up_to(Disk, Broken, TestRepair, 3, &[Restart(N2)]), &[], RESTART_AFTER_VOTE),
        "8" => (
            game_up_to(Disk, Textbook, TestRepair, 3, ANY_FAULT),
            &[],
            &[PREPARE_1, DELIVER_1, Crash(N2), Prepare(N3, N1), Deliver(N3, N1)],
        ),
        "deadlock" => (
            game_up_to(Disk, Textbook, ChooseValue, 4, &[]),
            &[PREPARE_1, PREPARE_3, Crash(N2)],
            &[Deliver(N1, N3), Deliver(N3, N1)],
        ),
        "duel" => (game_up_to(Disk, Textbook, Livelock, 5, &[]), &[], &[PREPARE_1, PREPARE_3, DELIVER_1]),
        _ => return None,
    };

    Some(Task { game, setup_moves, example_moves })
}

/// Returns the playground's game, which is Paxos with at most one rule turned off.
pub(super) fn playground(disabled_rule: Option<Rule>) -> DecisionGame {
    let (design, goal) = match disabled_rule {
        Some(rule) => (Design::PAXOS.without_rule(rule), Goal::BreakDesign),
        None => (Design::PAXOS, Goal::TestRepair),
    };
    let max_attempts = 3;
    DecisionGame::new(design, Links::Unrestricted, goal, max_attempts, ANY_FAULT)
}

pub(super) fn find_script(name: &str) -> Option<Script> {
    use {Flaw::*, Links::*, Rule::*};

    let (design, links, moves, decisive_move): (_, _, &[Move], _) = match name {
        "proposal" => (Design::up_to(Majority), Working, &[Propose(N1)], NO_HIGHLIGHT),
        "chosen" => (Design::up_to(Majority), Working, &[Propose(N1), DELIVER_1], NO_HIGHLIGHT),
        "report" => (Design::up_to(AskFirst), Broken, &[PREPARE_1, DELIVER_1, PREPARE_3], 3),
        "attempt" => (Design::up_to(AskFirst), Broken, &[PREPARE_1], NO_HIGHLIGHT),
        "ballots" => (Design::up_to(OwnBallot), Broken, &[PREPARE_1, PREPARE_3], NO_HIGHLIGHT),
        "promise" => (Design::up_to(OwnBallot), Broken, &[PREPARE_3, PREPARE_1], 2),
        "forgotten-promise" => {
            (Design::up_to(HighestBallot), Broken, &[PREPARE_1, PREPARE_3, Restart(N2), DELIVER_1], 4)
        }
        "survives" => (Design::PAXOS, Textbook, &[PREPARE_1, DELIVER_1, Crash(N1), PREPARE_3, DELIVER_3], 4),
        "leader" | "phases" => (Design::PAXOS, Textbook, &[PREPARE_1, DELIVER_1], NO_HIGHLIGHT),
        "ending" => (Design::PAXOS, Textbook, &[Crash(N1), PREPARE_3, DELIVER_3], NO_HIGHLIGHT),
        "wait-for-all" => {
            (Design::COPIES.with_flaw(WaitForAll), Working, &[Crash(N2), Propose(N1), Deliver(N1, N3)], 3)
        }
        "skip-silent" => {
            (Design::COPIES.with_flaw(SkipSilent), Working, &[Propose(N1), Propose(N3), Timeout(N1), Timeout(N3)], 4)
        }
        "blue-wins" => {
            let moves = &[Propose(N1), Propose(N3), Deliver(N3, N1), DELIVER_3, Crash(N2), Timeout(N1)];
            (Design::up_to(Majority).with_flaw(BlueWinsTies), Working, moves, 6)
        }
        "wait-for-n2" => (Design::up_to(Majority), Working, &[Propose(N1), Propose(N3), Crash(N2), Timeout(N1)], 4),
        "refuse-if-chosen" => {
            let moves = &[Propose(N1), DeliverWithoutReply(N1, N2), Propose(N3), Deliver(N3, N1)];
            (Design::up_to(VoteAgain).with_flaw(RefuseIfLearned), Working, moves, 4)
        }
        "one-proposer" => (Design::up_to(VoteAgain).with_flaw(OneProposer), Broken, &[Crash(N1), Timeout(N3)], 2),
        "retry" => {
            (Design::PAXOS, Textbook, &[PREPARE_1, PREPARE_3, DELIVER_1, PREPARE_1, DELIVER_3, PREPARE_3, DELIVER_1], 7)
        }
        "lock" => (Design::up_to(AskFirst).with_flaw(Lock), Broken, &[PREPARE_1, Crash(N1), PREPARE_3], 3),
        "lock-timeout" => (Design::up_to(AskFirst).with_flaw(Lock), Broken, EXPIRED_LOCK, 5),
        "holder-lock" => (Design::up_to(AskFirst).with_flaw(HolderLock), Broken, EXPIRED_LOCK, 5),
        "shared-ballot" => (Design::up_to(Promise), Broken, CONCURRENT_ATTEMPTS, 2),
        "never-asked" => (Design::PAXOS.with_flaw(VoteIsNoPromise), Working, N2_NEVER_ASKED, 3),
        "rule-5" => {
            (Design::PAXOS, Working, &[PrepareWithoutOwnVote(N1, N3), Prepare(N3, N1), DELIVER_3, DELIVER_1], 4)
        }
        "most-frequent" => (Design::up_to(OwnBallot).with_flaw(MostFrequent), Broken, THREE_ATTEMPTS, 5),
        "lowest" => (Design::up_to(OwnBallot).with_flaw(LowestBallot), Broken, THREE_ATTEMPTS, 5),
        "two-ballots" => (Design::up_to(HighestBallot), Working, &[PREPARE_1, PREPARE_3, Prepare(N2, N1)], 3),
        "same-ballot" => (
            Design::up_to(HighestBallot),
            Working,
            &[PREPARE_1, PREPARE_3, Prepare(N2, N1), Prepare(N3, N1), Deliver(N3, N1)],
            4,
        ),
        "pause" => {
            let moves = &[PREPARE_1, DELIVER_1, Restart(N2), PREPARE_3, Timeout(N2), PREPARE_3, DELIVER_3];
            (Design::up_to(HighestBallot).with_flaw(PauseAfterRestart), Broken, moves, 6)
        }
        "write-after" => (Design::up_to(HighestBallot).with_flaw(WriteAfterSending), Broken, RESTART_AFTER_VOTE, 3),
        _ => return None,
    };

    let goal = if name == "retry" { Goal::Livelock } else { Goal::BreakDesign };
    let game = DecisionGame::new(design, links, goal, 0, &[]);
    Some(Script { game, moves, decisive_move })
}

/// Returns how many of a script's moves are already made when it starts. The script for a flawed repair skips the moves
/// that the reader has just made in the attack.
fn script_setup_len(name: &str) -> usize {
    match name {
        "most-frequent" | "lowest" => 4,
        "wait-for-n2" | "write-after" | "pause" | "retry" => 2,
        _ => 0,
    }
}

const NO_HIGHLIGHT: usize = 0;

// The most common moves, in which n1 or n3 runs phase 1 with n2, or delivers its proposal to n2.
const PREPARE_1: Move = Prepare(N1, N2);
const PREPARE_3: Move = Prepare(N3, N2);
const DELIVER_1: Move = Deliver(N1, N2);
const DELIVER_3: Move = Deliver(N3, N2);

/// Each proposer votes for its own value, and the node that could break the tie crashes.
const DEADLOCK: &[Move] = &[Propose(N1), Propose(N3), Crash(N2)];
/// Both proposers finish phase 1 before either proposal arrives.
const CONCURRENT_ATTEMPTS: &[Move] = &[PREPARE_1, PREPARE_3, DELIVER_1, DELIVER_3];
/// n1's lock expires while its proposal is still in flight.
const EXPIRED_LOCK: &[Move] = &[PREPARE_1, Timeout(N2), PREPARE_3, DELIVER_3, DELIVER_1];
/// Green is chosen, and then n1 retries while it still has its own vote for blue.
const THREE_ATTEMPTS: &[Move] = &[PREPARE_1, PREPARE_3, DELIVER_3, DELIVER_1, PREPARE_1, DELIVER_1];
/// n1 and n3 run phase 1 with each other, so n2 votes without having promised anything.
const N2_NEVER_ASKED: &[Move] = &[PrepareWithoutOwnVote(N1, N3), Prepare(N3, N1), DELIVER_3];
/// n2 restarts between the two attempts.
const RESTART_AFTER_VOTE: &[Move] = &[PREPARE_1, DELIVER_1, Restart(N2), PREPARE_3, DELIVER_3];
/// The faults that the reader can choose from once the design is complete.
const ANY_FAULT: &[Move] = &[Crash(N1), Crash(N2), Crash(N3), Restart(N2)];
