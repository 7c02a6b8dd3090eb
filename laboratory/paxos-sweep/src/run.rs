//! Executes the simulated run that a [`Combination`] (a seed with its service, features and faults) defines, and
//! describes it as text or as command-line flags.

use std::fmt;

use paxos_sim::timed::Conditions;

use crate::{
    Combination, ExtraOutputs, Faults, Feature, Outcome, combination::comma_separated, simulated::Simulation,
    systems::with_system,
};

impl Combination {
    /// Simulates the run.
    ///
    /// # Panics
    ///
    /// Panics if the protocol or mutant doesn't exist.
    #[must_use]
    pub fn run(&self, extra_outputs: ExtraOutputs) -> Outcome {
        let mut outcome = with_system(self, |system| system.run(self.conditions(system), self.seed, extra_outputs));

        for feature in Feature::supported_by(&self.protocol) {
            outcome.tally.push((feature.counter_name(), u64::from(self.has_feature(*feature))));
        }
        outcome
    }

    /// Returns the flags that make `paxos sweep` reproduce this run.
    #[must_use]
    pub fn flags(&self) -> String {
        let Self { seed, protocol, mutant, nodes, spare, features, .. } = self;
        let mut flags = format!("--protocol {protocol} --seeds {seed}..{} --nodes {nodes}", seed + 1);
        if *spare > 0 {
            flags += &format!(" --spare {spare}");
        }
        if let Some(mutant) = mutant {
            flags += &format!(" --mutant {mutant}");
        }

        let feature_list = comma_separated(features.iter().map(Feature::to_string));
        flags += &format!(" --with {} --faults {}", feature_list, self.selected_faults());
        if let Some(duration) = self.max_fault_duration {
            flags += &format!(" --failing {}ms", duration.as_millis());
        }
        flags
    }

    /// Returns the faults that the seed actually selects from the allowed ones.
    pub(crate) fn selected_faults(&self) -> Faults {
        Faults {
            kinds: with_system(self, |system| self.conditions(system).faults()),
            targeted: self.faults.targeted.clone(),
        }
    }

    /// Picks the run's delays and random faults, within the limits that this combination sets.
    pub(crate) fn conditions(&self, system: &dyn Simulation) -> Conditions {
        let mut conditions = system.pick_conditions(self.seed);
        conditions.only(&self.faults.kinds);
        if let Some(limit) = self.max_fault_duration {
            let limit_nanos = u64::try_from(limit.as_nanos()).unwrap_or(u64::MAX);
            conditions.lasting = conditions.lasting.min(limit_nanos);
        }

        // Leases require clock rates that differ by less than a quarter, so halve the drift. Also disable late timers,
        // because a real node never overlooks a deadline. It can only be late in reading its clock, which is simulated
        // as a pause.
        if self.has_feature(Feature::Leases) {
            conditions.drift = conditions.drift.div_ceil(2);
            conditions.timers_late = 0;
        }
        conditions
    }
}

impl fmt::Display for Combination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = |count: u8| if count == 1 { "node" } else { "nodes" };
        write!(f, "{} with {} {}", self.protocol, self.nodes, noun(self.nodes))?;
        if self.spare > 0 {
            write!(f, " and {} spare {}", self.spare, noun(self.spare))?;
        }
        if self.has_feature(Feature::Quorums) {
            write!(f, " and `{}` quorums", self.quorums().rule())?;
        }

        let feature_list = comma_separated(self.features.iter().map(Feature::to_string));
        write!(f, "; features: {}; faults: {}", feature_list, self.selected_faults())
    }
}
