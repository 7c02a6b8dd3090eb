//! Runs a combination, and describes it.

use std::fmt;

use paxos_sim::timed::Conditions;

use crate::{
    Combination, Faults, Feature, Outcome, Wanted, combination::list, simulated::Simulated, systems::with_system,
};

impl Combination {
    /// Simulates the run.
    ///
    /// # Panics
    ///
    /// If there is no such protocol or mutant.
    #[must_use]
    pub fn run(&self, wanted: Wanted) -> Outcome {
        let mut outcome = with_system(self, |system| system.run(self.conditions(system), self.seed, wanted));
        outcome.tally.extend(Feature::of(&self.protocol).iter().map(|it| (it.runs(), self.has(*it).into())));
        outcome
    }

    /// The flags with which `paxos sweep` repeats this run.
    #[must_use]
    pub fn flags(&self) -> String {
        let Self { seed, protocol, mutant, nodes, spare, features, failing, .. } = self;
        let mut flags = format!("--protocol {protocol} --seeds {seed}..{} --nodes {nodes}", seed + 1);
        flags.extend((0 < *spare).then(|| format!(" --spare {spare}")));
        flags.extend(mutant.iter().map(|mutant| format!(" --mutant {mutant}")));
        flags += &format!(" --with {} --faults {}", list(features.iter().map(Feature::to_string)), self.selected());
        flags.extend(failing.map(|failing| format!(" --failing {}ms", failing.as_millis())));
        flags
    }

    /// The faults that the seed has selected.
    pub(crate) fn selected(&self) -> Faults {
        Faults { kinds: with_system(self, |system| self.conditions(system).faults()), aims: self.faults.aims.clone() }
    }

    pub(crate) fn conditions(&self, system: &dyn Simulated) -> Conditions {
        let mut conditions = system.swarm(self.seed);
        conditions.only(&self.faults.kinds);
        if let Some(failing) = self.failing {
            conditions.lasting = conditions.lasting.min(u64::try_from(failing.as_nanos()).unwrap_or(u64::MAX));
        }
        // Leases need clocks that differ by less than a quarter. And a real node never sees a deadline late: it can
        // only be late to look at its clock, which is a pause.
        if self.has(Feature::Leases) {
            (conditions.drift, conditions.timers_late) = (conditions.drift.div_ceil(2), 0);
        }
        conditions
    }
}

impl fmt::Display for Combination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = |count: u8| if count == 1 { "node" } else { "nodes" };
        write!(f, "{} with {} {}", self.protocol, self.nodes, noun(self.nodes))?;
        if 0 < self.spare {
            write!(f, " and {} spare {}", self.spare, noun(self.spare))?;
        }
        if self.has(Feature::Quorums) {
            write!(f, " and `{}` quorums", self.quorums().rule())?;
        }
        write!(f, "; features: {}; faults: {}", list(self.features.iter().map(Feature::to_string)), self.selected())
    }
}
