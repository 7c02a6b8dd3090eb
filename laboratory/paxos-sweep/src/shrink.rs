//! Shrinks a failing run to make the failure easier to understand.
//!
//! Shrinking has two stages. The first simplifies the run as a whole, with fewer features, a smaller cluster, fewer
//! kinds of faults and a shorter fault phase. It works for any failure and produces another combination. The second
//! stage applies only to invariant violations. It removes individual choices from the run and produces a script, which
//! needs no clock.

use std::{collections::BTreeMap, time::Duration};

use paxos_catalogue::{Options, find, options_for};
use paxos_sim::{Header, Invariant, timed::Violation};

use crate::{
    Combination, ExtraOutputs, Feature,
    simulated::RunScript,
    systems::{process_options, with_system},
};

impl Combination {
    /// Returns the smallest combination it can find that has the same seed and still fails with the same kind of
    /// `violation`. `should_continue` is called before each run, and returns false to stop shrinking.
    #[must_use]
    pub fn shrunk(&self, violation: &Violation, should_continue: &mut dyn FnMut() -> bool) -> Self {
        let mut smallest = self.clone();
        // Each iteration removes something, so the loop terminates.
        while let Some(candidate) = smallest.smaller_combinations().into_iter().find(|candidate| {
            should_continue()
                && candidate.run(ExtraOutputs::default()).violation.is_some_and(|found| found.is_like(violation))
        }) {
            smallest = candidate;
        }

        // Then reduce the random faults and the duration of the fault phase.
        let (original_duration, shrunk_conditions) = with_system(&smallest, |system| {
            let conditions = smallest.conditions(system);
            (conditions.lasting, system.shrink(conditions, smallest.seed, violation, should_continue))
        });
        smallest.faults.kinds = shrunk_conditions.faults();
        if shrunk_conditions.lasting < original_duration {
            smallest.max_fault_duration = Some(Duration::from_nanos(shrunk_conditions.lasting));
        }
        smallest
    }

    /// Returns the variations of this combination that have fewer nodes, one fewer feature or one fewer targeted fault.
    fn smaller_combinations(&self) -> Vec<Self> {
        let with_fewer_nodes =
            (3..self.nodes).filter(|_| !self.has_feature(Feature::Quorums)).map(|nodes| Self { nodes, ..self.clone() });
        let with_fewer_features = self.features.iter().map(|feature| {
            let features = self.features.iter().copied().filter(|other| other != feature).collect();
            Self { features, spare: if *feature == Feature::Members { 0 } else { self.spare }, ..self.clone() }
        });
        let with_fewer_aims = self.faults.aims.iter().map(|aim| {
            let mut candidate = self.clone();
            candidate.faults.aims.retain(|other| other != aim);
            candidate
        });
        with_fewer_nodes.chain(with_fewer_features).chain(with_fewer_aims).collect()
    }

    /// Writes a script for this run's `violation`, or returns `None` if a script can't express the run. `rerun_command`
    /// is the command that reproduces the run, and is quoted in the script's opening comment.
    ///
    /// `original` is the combination before it was shrunk. Although it has more kinds of faults, it may need fewer
    /// choices, so both runs are minimised. The script with fewer faults wins, or the shorter one if they tie.
    /// `should_continue` receives the number of remaining choices, and returns false to stop shrinking.
    #[must_use]
    pub fn script(
        &self,
        original: &Self,
        violation: &Violation,
        rerun_command: &str,
        should_continue: &mut dyn FnMut(usize) -> bool,
    ) -> Option<String> {
        // A script has no clock. If shrinking removed the timer that ends a lease, even a correct leader would serve
        // stale data.
        let needs_clock =
            |run: &Self| run.has_feature(Feature::Leases) && *violation == Violation::Invariant(Invariant::FreshReads);
        let mut write_script = |run: &Self| {
            let header = run.header()?;
            let should_continue = (!needs_clock(run)).then_some(&mut *should_continue as &mut dyn FnMut(usize) -> bool);
            let script =
                with_system(run, |system| system.script(run.conditions(system), run.seed, header, should_continue))?;
            Some((script, run.to_string()))
        };

        let (mut script, mut combination) = write_script(self)?;
        if script.is_minimal == Some(true)
            && original.nodes == self.nodes
            && original != self
            && let Some((original_script, original_combination)) = write_script(original)
            && original_script.size < script.size
        {
            script = original_script;
            combination = original_combination;
        }

        let RunScript { text, size: (_, steps), is_minimal } = script;
        let noun = if steps == 1 { "step" } else { "steps" };
        let shrinking_note = match (violation, is_minimal) {
            (_, Some(true)) => format!("The run was reduced to {steps} {noun}, none of which can be removed."),
            (_, Some(false)) => {
                format!("The run was reduced to {steps} {noun}. Shrinking stopped early, so some may be unnecessary.")
            }
            (Violation::Invariant(_), None) => {
                "No steps were removed, because the leases depend on the timing of every step.".to_owned()
            }
            (_, None) => "Replaying this script won't report the failure, because a replay checks only invariants. \
                          The script ends where the run ended."
                .to_owned(),
        };

        let verb = if matches!(violation, Violation::Invariant(_)) { "violates the invariant" } else { "fails with" };
        let preamble = format!(
            "The run with seed {} {verb} {violation}. {shrinking_note}\nSetup of this run: {combination}.\n\
             To reproduce the failure in the simulator: {rerun_command}\n\
             That command may leave out nodes, features and faults that the failure doesn't need.",
            self.seed
        );
        Some(preamble.lines().map(|line| format!("# {line}\n")).chain([text]).collect())
    }

    /// Returns the header for this run's script. It lists the processes' options, because a sweep doesn't use the
    /// defaults.
    fn header(&self) -> Option<Header> {
        let name = if self.protocol == "epaxos" && self.mutant.is_none() { "kv-epaxos" } else { &self.protocol };
        let (entry, is_store) = find(name).filter(|_| self.protocol != "kv-cas")?; // see `answers` in `process_options`
        let Options { log, thrifty, leases, store, .. } = process_options(self);

        let mut option_values = BTreeMap::new();
        if self.mutant.is_none() {
            let has_window = entry.has_limits();
            let has_retain = entry.has_limits() || entry.options.contains(&"retain");
            let log_options = [
                ("window", log.window, has_window),
                ("retain", log.retain, has_retain),
                ("thrifty", 1, thrifty),
                ("leases", 1, leases),
            ];
            option_values
                .extend(log_options.into_iter().filter_map(|(name, value, is_set)| is_set.then_some((name, value))));
        }

        if name == "kv-epaxos" {
            option_values
                .extend([("pipeline", store.pipeline as u64), ("batch_commands", store.batch_commands as u64)]);
        } else if is_store && entry.is_log() {
            let sizes = [
                ("pipeline", store.pipeline),
                ("batch_bytes", store.batch_bytes),
                ("batch_commands", store.batch_commands),
                ("queue_bytes", store.queue_bytes),
            ];
            option_values.extend(sizes.map(|(name, size)| (name, size as u64)));
            option_values.insert("compact_after", store.compact_after);
        }
        if self.spare > 0 {
            option_values.insert("members", self.nodes.into());
        }

        let options = option_values.into_iter().map(|(name, value)| (name.to_owned(), value));
        let options = options.chain(options_for(name, self.tuning())).collect();
        Some(Header { mutant: self.mutant.clone(), options, ..Header::new(name, self.nodes).ok()? })
    }
}
