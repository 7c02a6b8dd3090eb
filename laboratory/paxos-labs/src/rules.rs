//! The rules of the grader's node. In each of labs 1 to 5, the student's functions replace some of them.

use crate::{
    answers, choose,
    count::Count,
    decide::{Effects, Event, Parts, Record},
    promise::Prepare,
    vote::Accept,
};

/// A node's rules, as plain functions. All the nodes in a cluster use the same rules.
#[derive(Clone, Copy, Debug)]
pub struct Rules {
    /// Lab 1: how an acceptor replies to a `Prepare`.
    pub prepare: Prepare,
    /// Lab 2: how an acceptor replies to an `Accept`.
    pub accept: Accept,
    /// Lab 3: which value a proposer proposes.
    pub choose: choose::Choose,
    /// Lab 4: which value, if any, a learner reports as chosen.
    pub count: Count,
    /// Lab 5: how a node handles an event.
    pub step: fn(&mut Parts, Event, &mut Effects),
    /// Lab 5: how a node replays each record on its disk after a restart.
    pub replay: fn(&mut Parts, Record),
}

impl Rules {
    /// The correct version of every rule.
    pub const CORRECT: Self = Self {
        prepare: answers::promise::prepare,
        accept: answers::vote::accept,
        choose: choose::highest_ballot_value,
        count: answers::count::count,
        step: answers::decide::step,
        replay: answers::decide::replay,
    };
}
