//! A search for runs that break safety. It has no clock, and aims at no mistake.
//!
//! A run consists of *turns*. In each turn, a few nodes elect a leader, which gets commands and talks with a few nodes.
//! All other messages stay in flight, and can arrive in any later turn. The first turns make the logs differ. Then a
//! leader delivers, and another majority elects a leader that must deliver the same. Such a run has only a few hundred
//! steps, so a stage has thousands of them.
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
    /// The work of each of the [`LATER`] methods.
    later_work: [u64; LATER.len()],
}

impl Search {
    pub(crate) const fn new(stage: Stage, seed: u64) -> Self {
        Self { stage, random: Random::new(seed), work: 0, long_work: [0; BURSTS.len()], later_work: [0; LATER.len()] }
    }

    /// `None` if the work is used up.
    pub(crate) fn next_plan(&mut self) -> Option<Plan> {
        let later = self.later_method().filter(|_| self.stage.is_searched())?;
        let burst = self.long_work.iter().zip(LONG_SHARES).position(|(work, share)| *work < self.work / share);
        let method = match burst {
            _ if SEARCH <= self.work => later,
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

    /// The first of the later methods that has work left. The search ends when none has.
    fn later_method(&self) -> Option<Method> {
        let has_work = |index: &usize| self.later_work[*index] < SEARCH / LATER[*index].1;
        (0..LATER.len()).find(has_work).map(|index| LATER[index].0)
    }

    /// Notes what the run of a plan has cost.
    pub(crate) fn note(&mut self, plan: &Plan, work: u64) {
        if let Some(later) = LATER.iter().position(|(method, _)| *method == plan.method) {
            self.later_work[later] += work;
        } else if plan.method == Method::LongSearch {
            self.long_work[(plan.seed % BURSTS.len() as u64) as usize] += work;
        } else {
            self.work += work;
        }
    }
}

/// The runs with each length of long logs add this part of the work.
const LONG_SHARES: [u64; BURSTS.len()] = [8, 20, 16];
/// These methods follow all other runs, and each adds this part of the work.
const LATER: [(Method, u64); 3] = [(Method::PastSearch, 3), (Method::RoundSearch, 6), (Method::TimeoutSearch, 6)];
