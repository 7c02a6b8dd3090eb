//! Shrinks a failing run to make the failure easier to understand.
//!
//! Shrinking has two stages. [`Combination::shrunk`] simplifies the run's settings, with fewer features, a smaller
//! cluster, fewer kinds of faults and a shorter fault phase. This works for any failure. [`Combination::script`] then
//! writes the run as a *script*, a list of steps that can be replayed without a clock. If the failure is an invariant
//! violation that doesn't depend on lease timing, it also removes the steps that the violation doesn't need.

use std::{collections::BTreeMap, time::Duration};

use paxos_catalogue::{Options, find, options_for};
use paxos_sim::{Header, Invariant, timed::Violation};

use crate::{
    Combination, ExtraOutputs, Feature,
    simulated::{RunScript, ScriptSize},
    systems::{process_options, with_system},
};

impl Combination {
    /// Returns the smallest combination it can find that has the same seed and still fails with the same kind of
    /// `violation`. `should_continue` is called before each run, and returns false to stop shrinking.
    #[must_use]
    pub fn shrunk(&self, violation: &Violation, should_continue: &mut dyn FnMut() -> bool) -> Self {
        let mut still_fails = |candidate: &Self| {
            should_continue()
                && candidate.run(ExtraOutputs::default()).violation.is_some_and(|found| found.is_like(violation))
        };

        // Each iteration removes a node, a feature or a targeted fault, so the loop terminates.
        let mut smallest = self.clone();
        while let Some(candidate) = smallest.smaller_combinations().into_iter().find(&mut still_fails) {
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
        // Non-majority quorums are picked for one cluster size, so such a cluster keeps its nodes.
        let can_remove_nodes = !self.has_feature(Feature::Quorums);
        let with_fewer_nodes = (3..self.nodes).filter(|_| can_remove_nodes).map(|nodes| Self { nodes, ..self.clone() });

        let with_fewer_features = self.features.iter().map(|feature| {
            let features = self.features.iter().copied().filter(|other| other != feature).collect();
            let spare = if *feature == Feature::Members { 0 } else { self.spare };
            Self { features, spare, ..self.clone() }
        });

        let with_fewer_targeted_faults = self.faults.targeted.iter().map(|fault| {
            let mut candidate = self.clone();
            candidate.faults.targeted.retain(|other| other != fault);
            candidate
        });

        with_fewer_nodes.chain(with_fewer_features).chain(with_fewer_targeted_faults).collect()
    }

    /// Writes a script for this run's `violation`, or returns `None` if a script can't express the run. `rerun_command`
    /// is the command that reproduces the run, and is quoted in the script's opening comment.
    ///
    /// `original` is the combination before it was shrunk. Although it allows more kinds of faults, it may give a
    /// simpler script, so it is tried too if it has the same number of nodes and this run's script was fully minimised.
    /// The script with fewer faults wins, or the shorter one if they tie. `should_continue` receives the length of the
    /// shortest run so far, and returns false to stop shrinking.
    #[must_use]
    pub fn script(
        &self,
        original: &Self,
        violation: &Violation,
        rerun_command: &str,
        should_continue: &mut dyn FnMut(usize) -> bool,
    ) -> Option<String> {
        // A script has no clock, so a stale read under leases isn't minimised. Without the timer that ends a lease,
        // even a correct leader would serve stale data.
        let needs_clock =
            |run: &Self| run.has_feature(Feature::Leases) && *violation == Violation::Invariant(Invariant::FreshReads);
        let mut write_script = |run: &Self| {
            let header = run.header()?;
            let should_continue = (!needs_clock(run)).then_some(&mut *should_continue as &mut dyn FnMut(usize) -> bool);
            let script =
                with_system(run, |system| system.script(run.conditions(system), run.seed, header, should_continue))?;
            Some((script, run.to_string()))
        };

        let (mut script, mut setup) = write_script(self)?;
        if script.is_minimal == Some(true)
            && original.nodes == self.nodes
            && original != self
            && let Some((original_script, original_setup)) = write_script(original)
            && original_script.size < script.size
        {
            script = original_script;
            setup = original_setup;
        }

        let RunScript { text, size: ScriptSize { steps, .. }, is_minimal } = script;
        let shrinking_note = describe_shrinking(violation, steps, is_minimal);
        let verb = if matches!(violation, Violation::Invariant(_)) { "violates the invariant" } else { "fails with" };
        let preamble = format!(
            "The run with seed {} {verb} {violation}. {shrinking_note}\nSetup of this run: {setup}.\n\
             To reproduce the failure in the simulator: {rerun_command}\n\
             That command may leave out nodes, features and faults that the failure doesn't need.",
            self.seed
        );

        Some(preamble.lines().map(|line| format!("# {line}\n")).chain([text]).collect())
    }

    /// Returns the header for this run's script, or `None` if scripts don't support its service. The header lists the
    /// processes' options, because these runs don't use the defaults.
    fn header(&self) -> Option<Header> {
        let name = if self.protocol == "epaxos" && self.mutant.is_none() { "kv-epaxos" } else { &self.protocol };
        // Scripts can't set how many responses a `kv-cas` register keeps (`answers` in `process_options`).
        let (entry, is_store) = find(name).filter(|_| self.protocol != "kv-cas")?;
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
            for (option, value, is_set) in log_options {
                if is_set {
                    option_values.insert(option, value);
                }
            }
        }

        if name == "kv-epaxos" {
            option_values.insert("pipeline", store.pipeline as u64);
            option_values.insert("batch_commands", store.batch_commands as u64);
        } else if is_store && entry.is_log() {
            let sizes = [
                ("pipeline", store.pipeline),
                ("batch_bytes", store.batch_bytes),
                ("batch_commands", store.batch_commands),
                ("queue_bytes", store.queue_bytes),
            ];
            option_values.extend(sizes.map(|(option, size)| (option, size as u64)));
            option_values.insert("compact_after", store.compact_after);
        }
        if self.spare > 0 {
            option_values.insert("members", self.nodes.into());
        }

        let process_settings = option_values.into_iter().map(|(option, value)| (option.to_owned(), value));
        let options = process_settings.chain(options_for(name, self.tuning())).collect();
        Some(Header { mutant: self.mutant.clone(), options, ..Header::new(name, self.nodes).ok()? })
    }
}

/// Tells a script's reader how far it was shrunk. `is_minimal` is `None` if no attempt was made to minimise it.
fn describe_shrinking(violation: &Violation, steps: usize, is_minimal: Option<bool>) -> String {
    let noun = if steps == 1 { "step" } else { "steps" };
    match (violation, is_minimal) {
        (_, Some(true)) => format!("The run was reduced to {steps} {noun}, none of which can be removed."),
        (_, Some(false)) => {
            format!("The run was reduced to {steps} {noun}. Shrinking stopped early, so some may be unnecessary.")
        }
        (Violation::Invariant(_), None) => {
            "No steps were removed, because the leases depend on the timing of every step.".to_owned()
        }
        (Violation::Panicked(_), None) => "The script ends where the panic occurred.".to_owned(),
        (_, None) => "Replaying this script won't report the failure, because a replay checks only invariants. \
                      The script ends where the run ended."
            .to_owned(),
    }
}
