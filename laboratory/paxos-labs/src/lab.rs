//! The table of labs 1 to 5. Each entry lists the lab's solution, the known wrong versions of its rule, and the
//! clusters to search.
//!
//! A code such as A1 or M3b names both a bug in `paxos-mistakes` and the *mutant* that has it: a version of the real
//! protocol with that rule deliberately broken.

use paxos_mistakes::Mistake;
use paxos_sim::Invariant::{self, Agreement, OneValuePerBallot, OnlyChosenIsLearned};

use crate::{Rules, answers, choose, count, diagnostics::CaseResults, node_cases, promise, search::ClusterSpec, vote};

/// Everything that the grader needs to know about a lab.
#[derive(Debug)]
pub struct Lab {
    /// The lab's name on the command line, such as `promise`.
    pub name: &'static str,
    /// The node's rules, with this lab's solution plugged in.
    pub solution: Rules,
    /// The known wrong versions of the rule.
    pub wrong: &'static [Version],
    pub(crate) test_cases: fn(&'static Rules, &mut CaseResults),
    /// The clusters to search, in order.
    pub(crate) clusters: &'static [ClusterSpec],
    /// The invariant that this lab's bugs eventually violate. Other invariants may fail earlier in a run.
    pub(crate) target_invariant: Invariant,
    /// Scripts that expose bugs that only a long search would find, each with its cluster and the invariant that it
    /// violates.
    pub(crate) stored_runs: &'static [(ClusterSpec, Invariant, &'static str)],
}

impl Lab {
    /// The maximum number of states that each search explores when grading a student's answer.
    pub const STATES: usize = 300_000;

    pub(crate) fn run_cases(&self, rules: &'static Rules) -> CaseResults {
        let mut results = CaseResults::default();
        (self.test_cases)(rules, &mut results);
        // Clear the current case, so that a later panic or hang isn't blamed on it.
        crate::diagnostics::set_current_case(String::new);
        results
    }
}

/// A version of a rule that has a known bug.
#[derive(Debug)]
pub struct Version {
    /// The bug, which the mutant of the same name also has.
    pub mistake: Mistake,
    /// The node's rules, with this version plugged in.
    pub rules: Rules,
    /// Whether the mutant behaves exactly like this version. Some mutants also break the same rule in another role.
    pub is_same: bool,
    /// A diagnosis such as "it took the most frequent value", for a bug that isn't obvious from the description of a
    /// single call. Empty otherwise.
    pub does: &'static str,
}

const CORRECT: Rules = Rules::CORRECT;

/// Creates a [`Version`] from the bug's name, [`Version::is_same`], the rule to replace, and optionally
/// [`Version::does`].
macro_rules! version {
    ($name:ident, matches_mutant: $is_same:literal, $rule:ident: $function:path $(, $does:literal)?) => {
        Version {
            mistake: paxos_mistakes::$name,
            rules: Rules { $rule: $function, ..CORRECT },
            is_same: $is_same,
            does: concat!($($does)?),
        }
    };
}

/// Labs 1 to 5, in order.
pub static LABS: &[Lab] = &[
    Lab {
        name: "promise",
        solution: Rules { prepare: answers::promise::prepare, ..CORRECT },
        wrong: &[
            version!(A1, matches_mutant: true, prepare: answers::promise_a1::prepare),
            version!(M4, matches_mutant: true, prepare: answers::promise_m4::prepare),
        ],
        test_cases: |rules, results| promise::run_cases(rules.prepare, results),
        clusters: &[ClusterSpec::TWO_PROPOSERS, ClusterSpec::WITH_RETRY],
        target_invariant: Agreement,
        stored_runs: &[],
    },
    Lab {
        name: "vote",
        solution: Rules { accept: answers::vote::accept, ..CORRECT },
        wrong: &[
            version!(A2, matches_mutant: true, accept: answers::vote_a2::accept),
            version!(M2, matches_mutant: true, accept: answers::vote_m2::accept),
            version!(M1, matches_mutant: false, accept: answers::vote_m1::accept),
        ],
        test_cases: |rules, results| vote::run_cases(rules.accept, results),
        clusters: &[ClusterSpec::TWO_PROPOSERS, ClusterSpec::WITH_RETRY, ClusterSpec::WITH_CRASH],
        target_invariant: Agreement,
        stored_runs: &[
            (ClusterSpec::WITH_CRASH, Agreement, include_str!("../labs/2-vote/lost_vote.script")),
            (ClusterSpec::WITH_CRASH, Agreement, include_str!("../labs/2-vote/refused_vote.script")),
        ],
    },
    Lab {
        name: "choose",
        solution: Rules { choose: answers::choose::choose, ..CORRECT },
        wrong: &[
            version!(M3, matches_mutant: true, choose: answers::choose_m3::choose, "it took the most frequent value"),
            version!(M3b, matches_mutant: true, choose: answers::choose_m3b::choose),
            version!(
                M3c, matches_mutant: true, choose: answers::choose_m3c::choose,
                "it took the value that was reported last"
            ),
            version!(
                M3d, matches_mutant: true, choose: answers::choose_m3d::choose,
                "it took the value of the lowest ballot"
            ),
        ],
        test_cases: |rules, results| choose::run_cases(rules.choose, results),
        clusters: &[ClusterSpec::TWO_PROPOSERS, ClusterSpec::WITH_RETRY],
        target_invariant: Agreement,
        stored_runs: &[
            (ClusterSpec::WITH_RETRY, Agreement, paxos_mistakes::M3d.script),
            (ClusterSpec::WITH_RETRY, Agreement, include_str!("../labs/3-choose/own_vote.script")),
            (ClusterSpec::FIVE_NODES, Agreement, include_str!("../labs/3-choose/outnumbered.script")),
        ],
    },
    Lab {
        name: "count",
        solution: Rules { count: answers::count::count, ..CORRECT },
        wrong: &[
            version!(M7, matches_mutant: true, count: answers::count_m7::count, "it treated one vote as enough"),
            version!(M8, matches_mutant: true, count: answers::count_m8::count),
            version!(M9, matches_mutant: true, count: answers::count_m9::count),
            version!(
                M10, matches_mutant: false, count: answers::count_m10::count,
                "it took half the nodes, rounded down, as enough"
            ),
            version!(M10b, matches_mutant: false, count: answers::count_m10b::count),
        ],
        test_cases: |rules, results| count::run_cases(rules.count, results),
        clusters: &[
            ClusterSpec::TWO_PROPOSERS,
            ClusterSpec::FOUR_NODES,
            ClusterSpec::WITH_DUPLICATE,
            ClusterSpec::WITH_RETRY,
        ],
        target_invariant: OnlyChosenIsLearned,
        stored_runs: &[],
    },
    Lab {
        name: "decide",
        solution: Rules { step: answers::decide::step, replay: answers::decide::replay, ..CORRECT },
        wrong: &[version!(M6b, matches_mutant: false, replay: answers::decide_m6b::replay)],
        test_cases: node_cases::run_cases,
        clusters: &[ClusterSpec::TWO_PROPOSERS, ClusterSpec::WITH_RETRY, ClusterSpec::WITH_CRASH],
        target_invariant: Agreement,
        stored_runs: &[
            (
                ClusterSpec::ONE_PROPOSER_WITH_CRASH,
                OneValuePerBallot,
                include_str!("../labs/5-decide/reused_ballot.script"),
            ),
            (
                ClusterSpec::ONE_PROPOSER_WITH_CRASH,
                OneValuePerBallot,
                include_str!("../labs/5-decide/old_promises.script"),
            ),
            (ClusterSpec::WITH_CRASH, Agreement, include_str!("../labs/5-decide/lost_vote.script")),
        ],
    },
];
