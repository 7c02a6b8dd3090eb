//! The labs: for each, the clusters that are searched, and the known wrong versions of its rule.

use paxos_mistakes::Mistake;
use paxos_sim::Invariant::{self, Agreement, OneValuePerBallot, OnlyChosenIsLearned};

use crate::{Rules, answers, choose, count, notes::Cases, promise, search::Place, sequences, vote};

/// A lab, as the judge knows it.
#[derive(Debug)]
pub struct Lab {
    /// The name in commands, such as `promise`.
    pub name: &'static str,
    /// The rules of a node with the solution of this lab.
    pub solution: Rules,
    /// The known wrong versions of the rule.
    pub wrong: &'static [Version],
    /// Calls the rule in every small state.
    pub(crate) cases: fn(&'static Rules, &mut Cases),
    /// The clusters that are searched, in this order.
    pub(crate) places: &'static [Place],
    /// The invariant that the mistakes of this lab violate in the end. Others can fail earlier in a run.
    pub(crate) breaks: Invariant,
    /// Runs that show mistakes which only a long search finds, each with its cluster and the invariant that it
    /// violates.
    pub(crate) known: &'static [(Place, Invariant, &'static str)],
}

impl Lab {
    /// The number of states after which a search for the mistake of a student ends.
    pub const STATES: usize = 300_000;

    /// Calls the rule of this lab in every small state.
    pub(crate) fn ask(&self, rules: &'static Rules) -> Cases {
        let mut cases = Cases::default();
        (self.cases)(rules, &mut cases);
        crate::notes::on_case(String::new);
        cases
    }
}

/// A known wrong version of a rule.
#[derive(Debug)]
pub struct Version {
    /// The mistake. The mutant with the same name makes it too.
    pub mistake: Mistake,
    /// The rules of a node with this mistake.
    pub rules: Rules,
    /// Whether the mutant behaves in the same way. Some mutants also break the same rule in another role.
    pub is_same: bool,
    /// What the rule does, if the sentence about a wrong call does not show it. It can be empty.
    pub does: &'static str,
}

const CORRECT: Rules = Rules::CORRECT;

macro_rules! version {
    ($name:ident, $is_same:literal, $rule:ident: $function:path $(, $does:literal)?) => {
        Version {
            mistake: paxos_mistakes::$name,
            rules: Rules { $rule: $function, ..CORRECT },
            is_same: $is_same,
            does: concat!($($does)?),
        }
    };
}

/// All labs, in order.
pub static LABS: &[Lab] = &[
    Lab {
        name: "promise",
        solution: Rules { prepare: answers::promise::prepare, ..CORRECT },
        wrong: &[
            version!(A1, true, prepare: answers::promise_a1::prepare),
            version!(M4, true, prepare: answers::promise_m4::prepare),
        ],
        cases: |rules, cases| promise::cases(rules.prepare, cases),
        places: &[Place::TWO, Place::RETRY],
        breaks: Agreement,
        known: &[],
    },
    Lab {
        name: "vote",
        solution: Rules { accept: answers::vote::accept, ..CORRECT },
        wrong: &[
            version!(A2, true, accept: answers::vote_a2::accept),
            version!(M2, true, accept: answers::vote_m2::accept),
            version!(M1, false, accept: answers::vote_m1::accept),
        ],
        cases: |rules, cases| vote::cases(rules.accept, cases),
        places: &[Place::TWO, Place::RETRY, Place::CRASH],
        breaks: Agreement,
        known: &[
            (Place::CRASH, Agreement, include_str!("../labs/2-vote/lost_vote.script")),
            (Place::CRASH, Agreement, include_str!("../labs/2-vote/refused_vote.script")),
        ],
    },
    Lab {
        name: "choose",
        solution: Rules { choose: answers::choose::choose, ..CORRECT },
        wrong: &[
            version!(M3, true, choose: answers::choose_m3::choose, "it took the most frequent value"),
            version!(M3b, true, choose: answers::choose_m3b::choose),
            version!(M3c, true, choose: answers::choose_m3c::choose, "it took the value that was reported last"),
            version!(M3d, true, choose: answers::choose_m3d::choose, "it took the value of the lowest ballot"),
        ],
        cases: |rules, cases| choose::cases(rules.choose, cases),
        places: &[Place::TWO, Place::RETRY],
        breaks: Agreement,
        known: &[
            (Place::RETRY, Agreement, paxos_mistakes::M3d.script),
            (Place::RETRY, Agreement, include_str!("../labs/3-choose/own_vote.script")),
            (Place::FIVE, Agreement, include_str!("../labs/3-choose/outnumbered.script")),
        ],
    },
    Lab {
        name: "count",
        solution: Rules { count: answers::count::count, ..CORRECT },
        wrong: &[
            version!(M7, true, count: answers::count_m7::count, "it treated one vote as enough"),
            version!(M8, true, count: answers::count_m8::count),
            version!(M9, true, count: answers::count_m9::count),
            version!(M10, false, count: answers::count_m10::count, "it took half the nodes, rounded down, as enough"),
            version!(M10b, false, count: answers::count_m10b::count),
        ],
        cases: |rules, cases| count::cases(rules.count, cases),
        places: &[Place::TWO, Place::FOUR, Place::TWICE, Place::RETRY],
        breaks: OnlyChosenIsLearned,
        known: &[],
    },
    Lab {
        name: "decide",
        solution: Rules { step: answers::decide::step, replay: answers::decide::replay, ..CORRECT },
        wrong: &[version!(M6b, false, replay: answers::decide_m6b::replay)],
        cases: sequences::cases,
        places: &[Place::TWO, Place::RETRY, Place::CRASH],
        breaks: Agreement,
        known: &[
            (Place::AGAIN, OneValuePerBallot, include_str!("../labs/5-decide/reused_ballot.script")),
            (Place::AGAIN, OneValuePerBallot, include_str!("../labs/5-decide/old_promises.script")),
            (Place::CRASH, Agreement, include_str!("../labs/5-decide/lost_vote.script")),
        ],
    },
];
