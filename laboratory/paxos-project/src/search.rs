//! A randomised search for safety violations. Its runs have no clock and don't target any particular bug.
//!
//! A run consists of *turns*. In each turn, a few nodes elect a leader, which receives commands and exchanges messages
//! with a few nodes. All other messages stay in flight and can arrive in any later turn. The opening turns make the
//! logs diverge. Then one leader delivers commands, and a different majority elects a leader that must deliver the same
//! ones. A run takes only a few hundred steps, so a stage can afford thousands of them.
//!
//! - `turn.rs` defines the kinds of turn and the *moves* that make up a turn.
//! - `profile.rs` picks a run's nodes, its opening turns and the frequency of each fault.
//! - `moves.rs` executes the moves.
//! - `cluster.rs` simulates the nodes, their disks and the messages.

mod cluster;
mod moves;
mod profile;
mod turn;

pub(crate) use self::moves::run_search;
use self::{
    profile::{BURST_SIZES, Profile, Random},
    turn::Turn::{Decide, Probe},
};
use crate::{
    Stage,
    bounds::SEARCH,
    plan::{Method, Plan},
};

/// Generates the search's plans one at a time, dividing a budget of *work* (simulated steps) among the search methods.
/// The runs with short and long logs are interleaved, and the [`FINAL_METHODS`] follow.
pub(crate) struct Search {
    stage: Stage,
    random: Random,
    /// The work spent on runs with short logs.
    short_log_work: u64,
    /// The work spent on runs with long logs, for each of the [`BURST_SIZES`].
    long_log_work: [u64; BURST_SIZES.len()],
    /// The work spent on each of the [`FINAL_METHODS`].
    final_method_work: [u64; FINAL_METHODS.len()],
}

impl Search {
    pub(crate) const fn new(stage: Stage, seed: u64) -> Self {
        Self {
            stage,
            random: Random::new(seed),
            short_log_work: 0,
            long_log_work: [0; BURST_SIZES.len()],
            final_method_work: [0; FINAL_METHODS.len()],
        }
    }

    /// Returns the next plan, or `None` if the budget is used up or the stage has no search.
    pub(crate) fn next_plan(&mut self) -> Option<Plan> {
        if !self.stage.has_search() {
            return None;
        }
        let final_method = self.next_final_method()?;

        // A long log is due if its runs have fallen behind their share of the work.
        let is_due = |index: &usize| self.long_log_work[*index] < self.short_log_work / LONG_LOG_DIVISORS[*index];
        let burst_index = (0..BURST_SIZES.len()).find(is_due);
        let method = match burst_index {
            _ if self.short_log_work >= SEARCH => final_method,
            Some(_) => Method::LongLogSearch,
            None => Method::Search,
        };

        // The seed's remainder selects the burst size, which is the length of a long log.
        let seed = self.random.below(1 << 60) * BURST_SIZES.len() as u64 + burst_index.unwrap_or(0) as u64;
        let mut plan = Plan { stage: self.stage, method, seed, steps: Vec::new(), allowed_faults: None };

        let opening = self.random.one_of(Profile::for_plan(&plan).openings);
        let mut turns = [opening, &[Decide, Probe]].concat();
        if self.random.chance(15) {
            turns.push(Probe);
        }

        plan.steps = turns.into_iter().zip(0..).flat_map(|(turn, number)| turn.steps(number)).collect();
        Some(plan)
    }

    /// Returns the first of the final methods that has budget left. The search ends when there is none.
    fn next_final_method(&self) -> Option<Method> {
        for ((method, divisor), spent) in FINAL_METHODS.into_iter().zip(self.final_method_work) {
            if spent < SEARCH / divisor {
                return Some(method);
            }
        }
        None
    }

    /// Charges the cost of a run to its method's budget.
    pub(crate) fn record_work(&mut self, plan: &Plan, work: u64) {
        if let Some(index) = FINAL_METHODS.iter().position(|(method, _)| *method == plan.method) {
            self.final_method_work[index] += work;
        } else if plan.method == Method::LongLogSearch {
            let burst_index = (plan.seed % BURST_SIZES.len() as u64) as usize;
            self.long_log_work[burst_index] += work;
        } else {
            self.short_log_work += work;
        }
    }
}

/// For each burst size, the runs with long logs get the work spent on short logs divided by this number.
const LONG_LOG_DIVISORS: [u64; BURST_SIZES.len()] = [8, 20, 16];
/// The methods that run after all the others, each with the divisor of [`SEARCH`] that gives its budget.
const FINAL_METHODS: [(Method, u64); 3] =
    [(Method::OldMessageSearch, 3), (Method::RoundSearch, 6), (Method::TimeoutSearch, 6)];
