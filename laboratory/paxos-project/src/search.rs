//! A search for runs that break safety. It has no clock, and aims at no mistake.
//!
//! A run consists of *turns*. In each turn, a few nodes elect a leader, which gets commands and talks with a few nodes. All
//! other messages stay in flight, and can arrive in any later turn. The first turns make the logs differ. Then a leader
//! delivers, and another majority elects a leader that must deliver the same. Such a run has only a few hundred steps, so a
//! stage has thousands of them.
//!
//! - `turn.rs` has the kinds of turns, and their moves.
//! - `style.rs` draws the nodes of a run, its first turns, and how frequent each fault is.
//! - `moves.rs` carries out the moves.
//! - `cluster.rs` has the nodes, their disks and the messages.

mod cluster;
mod moves;
mod style;
mod turn;

pub(crate) use self::moves::walk;
use self::{
    style::{BURSTS, Random, Style},
    turn::Turn::{Decide, Probe},
};
use crate::{
    Stage,
    bounds::SEARCH,
    plan::{Method, Plan},
};

/// Selects the plans of a search, one after the other.
pub(crate) struct Search {
    stage: Stage,
    random: Random,
    /// The work of the runs with short logs, and of those with each length of long logs.
    work: u64,
    long_work: [u64; BURSTS.len()],
    /// The work of the runs in which the past returns. They follow all others.
    past_work: u64,
}

impl Search {
    pub(crate) const fn new(stage: Stage, seed: u64) -> Self {
        Self { stage, random: Random::new(seed), work: 0, long_work: [0; BURSTS.len()], past_work: 0 }
    }

    /// `None` if the work is used up.
    pub(crate) fn next_plan(&mut self) -> Option<Plan> {
        if !self.stage.is_searched() || SEARCH / PAST_SHARE <= self.past_work {
            return None;
        }
        let burst = self.long_work.iter().zip(LONG_SHARES).position(|(work, share)| *work < self.work / share);
        let method = match burst {
            _ if SEARCH <= self.work => Method::PastSearch,
            Some(_) => Method::LongSearch,
            None => Method::Search,
        };
        // The remainder of the seed selects the length of a long log.
        let seed = self.random.below(1 << 60) * BURSTS.len() as u64 + burst.unwrap_or(0) as u64;
        let mut plan = Plan { stage: self.stage, method, seed, steps: Vec::new(), noisy: None };
        let opening = self.random.one_of(Style::of(&plan).openings);
        let again = self.random.chance(15).then_some(Probe);
        let turns = opening.iter().copied().chain([Decide, Probe]).chain(again);
        plan.steps = turns.zip(0..).flat_map(|(turn, number)| turn.steps(number)).collect();
        Some(plan)
    }

    /// Notes what the run of a plan has cost.
    pub(crate) const fn note(&mut self, plan: &Plan, work: u64) {
        match plan.method {
            Method::LongSearch => self.long_work[(plan.seed % BURSTS.len() as u64) as usize] += work,
            Method::PastSearch => self.past_work += work,
            Method::Search | Method::Episodes => self.work += work,
        }
    }
}

/// The runs with each length of long logs add this part of the work.
const LONG_SHARES: [u64; BURSTS.len()] = [8, 20, 16];
/// The same for the runs in which the past returns.
const PAST_SHARE: u64 = 3;
